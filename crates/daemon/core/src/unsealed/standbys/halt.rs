//! Stops the serving standbys when an operator seals the main site with `strongroom seal`. A load
//! balancer would otherwise send them the calls that the operator wants to end. The *halt* is a
//! mark in the stored list of standbys, which reaches them through the journal.

use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use tokio::time::timeout;

use crate::failure::Failure;
use crate::nodes::Message;
use crate::storage::records::standbys::ServingStandby;
use crate::unsealed::Core;

/// How long sealing waits for the halt to reach the journal before it stops the key process. Calls
/// already fail during that wait.
const WAIT_MAX: Duration = Duration::from_secs(3);
/// How often the commit is tried. A few attempts are enough, because it can conflict only with a
/// final round of the task that reads the standbys' reports.
const ATTEMPTS_MAX: usize = 3;

/// Asks the node that writes the journal to halt the standbys.
#[derive(Encode, Decode)]
struct Halt;

impl Message for Halt {
    const KIND: &'static str = "halt-standbys";
    /// Whether the journal has the halt.
    type Reply = Option<bool>;
}

pub(crate) fn register(core: &Arc<Core>) {
    core.handle(|core, Halt| async move { Some(halt_as_writer(&core).await) });
}

impl Core {
    /// Asks the standbys to stop until this site serves again. Returns whether the request has
    /// reached the journal.
    pub async fn halt_standbys(&self) -> bool {
        let halting = async {
            match self.nodes() {
                Some(nodes) if !self.records.writes_journal() => {
                    let replies = nodes.ask_others(&Halt, WAIT_MAX).await;
                    replies
                        .iter()
                        .any(|(_, reply)| matches!(reply, Ok(Some(true))))
                }
                _ => halt_as_writer(self).await,
            }
        };
        timeout(WAIT_MAX, halting).await.unwrap_or(false)
    }
}

async fn halt_as_writer(core: &Core) -> bool {
    if !core.records.writes_journal() {
        return false;
    }
    let now = core.env.clock.now();
    let halt = |standbys: &mut Vec<ServingStandby>| {
        for standby in standbys {
            standby.halted.get_or_insert(now.into());
        }
    };
    for _ in 0..ATTEMPTS_MAX {
        match core.update_standbys(halt).await {
            Ok(()) => return core.records.copy_to_journal().await,
            Err(Failure::Conflict) => {}
            Err(failure) => {
                tracing::warn!(%failure, "cannot tell the standbys to stop");
                break;
            }
        }
    }
    false
}
