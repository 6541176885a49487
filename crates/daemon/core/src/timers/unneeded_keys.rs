//! Deletes the keys whose deletion date has passed, once no data of their own account needs them.
//! The search reads all of an account's resources, so it runs beside the other timers and cannot
//! delay them.
//!
//! INVARIANT: a key is kept if its search fails or is incomplete.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::id::AccountId;
use tokio::time::Instant;

use super::{TICK, delete, log_failure, note_outcome};
use crate::dependents;
use crate::failure::{Failure, skip_damage};
use crate::restriction::Activity;
use crate::runner::{self, Next, Routine};
use crate::storage::key::{Key, KeyName};
use crate::storage::records::TimerKind;
use crate::threads::aside::aside;
use crate::unsealed::Core;

/// The name of the job.
pub const JOB: &str = "the deletion of keys that are no longer needed";

/// The pause after a round is this multiple of the time that it spent searching accounts in which a
/// due key had to be kept. Such a search repeats in every round, so the pause limits its share of
/// the server's time.
const PAUSE_FACTOR: u32 = 100;
const PAUSE_MAX: Duration = Duration::from_secs(10 * 60);

/// Deletes the due keys that have no dependents.
#[derive(Default)]
pub struct Deletion;

impl Routine for Deletion {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        core.records.wait_for_journal_check().await;
        let searched = runner::unless_closed(&core, delete_due(&core)).await;
        let pause = searched.unwrap_or_default().saturating_mul(PAUSE_FACTOR);
        Next::After(pause.clamp(TICK, PAUSE_MAX))
    }
}

/// Does one round, and returns the time that it spent searching the accounts in which a due key
/// could not be deleted.
pub(super) async fn delete_due(core: &Core) -> Duration {
    let (due, mut result) = match due_keys(core).await {
        Ok(due) => (due, Ok(())),
        Err(failure) => (BTreeMap::new(), Err(failure)),
    };
    let mut searched = Duration::ZERO;
    for (account, keys) in due {
        let (start, count) = (Instant::now(), keys.len());
        let unneeded = match dependents::unneeded(core, account, keys).await {
            Ok(unneeded) => unneeded,
            Err(failure) => {
                result = Err(failure);
                Vec::new()
            }
        };
        if unneeded.len() < count {
            searched += start.elapsed();
        }
        for key in unneeded {
            match delete_if_still_due(core, &key.name).await {
                // The key changed concurrently, perhaps by a cancellation. The next round checks it
                // again.
                Ok(()) | Err(Failure::Conflict) => {}
                Err(failure) => result = Err(failure),
            }
        }
        log_failure(
            "the timer index",
            core.records.timers.refresh(&core.records),
        );
    }
    note_outcome(core, JOB, result);
    searched
}

/// Reads the key again, and deletes it if it is still due and this node still leads. During the
/// search, the node may have lost the lead, a hold may have begun, or the deletion of a replica may
/// have changed the key.
///
/// The search is not repeated, because a key that is still due has gained no dependents since. The
/// key could have been used only if its deletion had been cancelled, and a deletion that was
/// scheduled again would have a later date.
async fn delete_if_still_due(core: &Core, name: &KeyName) -> Result<(), Failure> {
    let key = core.records.key(name)?.filter(|key| is_due(core, key));
    let (Some(_lead), Some(key)) = (core.lead(), key) else {
        return Ok(());
    };
    delete(core, &key).await
}

async fn due_keys(core: &Core) -> Result<BTreeMap<AccountId, Vec<Arc<Key>>>, Failure> {
    let mut due: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let timers = &core.records.timers;
    if timers.is_incomplete() || !core.may(Activity::Destroy) || core.lead().is_none() {
        return Ok(due);
    }
    let end = (TimerKind::Deletion, core.deletion_time());
    for (name, _) in timers.first_due(end, None, usize::MAX) {
        aside().await;
        // A damaged key is skipped, because the health condition `record_damaged` reports it.
        let key = skip_damage(core.records.key(&name))?.flatten();
        if let Some(key) = key.filter(|key| is_due(core, key)) {
            due.entry(name.account).or_default().push(key);
        }
    }
    Ok(due)
}

fn is_due(core: &Core, key: &Key) -> bool {
    let record = &key.record;
    dependents::can_postpone_deletion(core, record)
        && record
            .deletion
            .is_some_and(|date| core.is_window_over(date))
}
