//! Decides when this node tries to become the leader. Clocks only time the attempt: the shared
//! store's order decides who leads.

use std::sync::Arc;
use std::time::Duration;

use strongroom_store::replica::Confirmation;
use tokio::time::timeout;

use super::Nodes;
use super::status::Problem;

/// A leader whose pulse has not changed for this long, while etcd answered, is replaced.
const PULSE_SILENCE_MAX: Duration = Duration::from_secs(2);
const PULSE_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn run(nodes: Arc<Nodes>) {
    let mut confirmations = nodes.confirmation.subscribe();
    let mut last_pulse = None;
    while confirmations.changed().await.is_ok() {
        let Some(Confirmation { pulse, .. }) = *confirmations.borrow_and_update() else {
            last_pulse = None;
            continue;
        };
        let now = nodes.now();
        let unchanged = last_pulse.filter(|(last, _)| *last == pulse);
        let (_, since) = *last_pulse.insert(unchanged.unwrap_or((pulse, now)));
        let is_vacant = pulse == 0
            || nodes.leader() == Some(nodes.id())
            || now.since(since) >= PULSE_SILENCE_MAX;
        let mut fault = None;
        if nodes.replica.progress().is_leading {
            // A missed pulse only risks a takeover.
            let _sent = timeout(PULSE_TIMEOUT, nodes.replica.pulse()).await;
            if nodes.replica.is_altered() {
                let repaired = timeout(PULSE_TIMEOUT, nodes.replica.repair()).await;
                let is_done = matches!(repaired, Ok(Ok(())));
                tracing::warn!(
                    is_done,
                    "restoring records that something else changed in etcd"
                );
            }
        } else if is_vacant && nodes.may_lead() {
            match nodes.replica.take_over().await {
                Ok(true) => tracing::info!(index = nodes.index(), "this node is the leader"),
                result => fault = result.err(),
            }
        }
        nodes.set_problem(|problems| &mut problems.election, fault.map(Problem::from));
    }
}

impl Nodes {
    fn may_lead(&self) -> bool {
        let roster = self.roster();
        let own = roster.member(self.id());
        own.is_some_and(|own| own.has_joined() && own.key == self.keys.own.public)
            && self.may_act()
            // Work of an earlier term must end first.
            && Arc::strong_count(&self.leads) == 1
    }
}
