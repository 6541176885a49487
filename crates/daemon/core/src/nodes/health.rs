//! The health conditions of a node.

use std::sync::Arc;
use std::time::Duration;

use strongroom_health::{Condition, Finding};
use tokio::time::sleep;

use super::Nodes;
use super::upkeep::{FILLING_PERCENT, RATIONED_PERCENT, USED_PERCENT_MAX};
use crate::threads::sharded::locked;

const SETTINGS_INTERVAL: Duration = Duration::from_secs(10);

const NO_ETCD: &str = "this node cannot reach a quorum of etcd, or is refused";
const SEE_ALL: &str = "run `strongroom status --all`, and read the log of each node";
const SET_CLOCKS: &str = "correct the wrong system clock, and synchronize all nodes with NTP";
const MAKE_ROOM: &str = "delete unused resources, or raise etcd's --quota-backend-bytes and \
    [cluster.etcd] quota_bytes";

/// Keeps the list of settings that differ between nodes up to date.
pub(super) async fn compare_settings(nodes: Arc<Nodes>) {
    loop {
        sleep(SETTINGS_INTERVAL).await;
        let differences = nodes.cluster_status().await.differences;
        *locked(&nodes.differences) = differences;
    }
}

impl Nodes {
    /// Returns the problems of this node, its peers and the shared store that need an operator.
    pub fn health(&self) -> Vec<Finding> {
        let mut findings = self.task_findings();
        findings.extend(self.duplicate_findings());
        // A duplicate no longer talks to the other nodes.
        if !self.is_duplicate() {
            findings.extend(self.peer_findings());
        }
        findings.extend(self.clock_finding());
        findings.extend(self.usage_finding());
        findings.extend(self.options.shared.health());
        findings
    }

    fn task_findings(&self) -> Vec<Finding> {
        let problems = locked(&self.problems).clone();
        let is_confirmed = self.confirmation.borrow().is_some();
        let store = problems
            .store
            .as_ref()
            .and_then(|it| match it.is_history_lost {
                true => Some(explained(Condition::EtcdHistoryLost, &it.text)),
                // The error text varies from call to call, but a finding's cause must be stable.
                false => self
                    .is_without_store()
                    .then(|| Condition::EtcdUnavailable.found(NO_ETCD, it.text.as_str())),
            });
        let election = problems.election.as_ref().filter(|_| is_confirmed);
        let others = [
            (Condition::NoLeader, election),
            (Condition::EtcdUsageUnknown, problems.usage.as_ref()),
            (Condition::EtcdRecordsAltered, problems.rows.as_ref()),
            (
                Condition::EtcdCompactionFailing,
                problems.compaction.as_ref(),
            ),
        ];
        let others = others
            .into_iter()
            .filter_map(|(it, by)| Some(explained(it, &by?.text)));
        let mut findings: Vec<_> = store.into_iter().chain(others).collect();
        if !self.check_lease() {
            findings.push(explained(
                Condition::NodeNotServing,
                &self.why_not_serving(),
            ));
        }
        if locked(&self.waived_nodes).is_some() {
            findings.push(Condition::NodeReadOnly.found(
                "this node serves by `strongroom node serve-read-only`, and does not see \
                 revocations that missing nodes have or make",
                "repair etcd, and keep the missing nodes off until then; if they are at least \
                 half of all nodes, also run `strongroom node resume`",
            ));
        }
        findings
    }

    fn peer_findings(&self) -> Vec<Finding> {
        let roster = self.roster();
        let silent = roster
            .joined()
            .filter(|it| self.is_silent(&self.peer(it.id)));
        let unreachable = silent.map(|member| {
            let (name, address) = (&member.name, self.locate(member).address);
            Condition::NodeUnreachable.found(
                format!("node {name} at {address} does not answer"),
                format!(
                    "start and unseal it, or if it is lost, run `strongroom node remove {name}`; \
                     until then, an outage of etcd stops all calls"
                ),
            )
        });
        let differences = locked(&self.differences).clone().into_iter();
        let next_step = "give all nodes the same version and settings, and restart them in turn";
        let differences = differences.map(|it| Condition::NodeSettingsDiffer.found(it, next_step));
        unreachable.chain(differences).collect()
    }

    fn clock_finding(&self) -> Option<Finding> {
        let names = Some(self.disagreeing_clocks()).filter(|names| !names.is_empty())?;
        let condition = match self.is_clock_wrong() {
            true => Condition::NodeClockWrong,
            false => Condition::NodeClocksDiffer,
        };
        let cause = format!(
            "this node's clock differs by more than five minutes from that of {}",
            names.join(", ")
        );
        Some(condition.found(cause, SET_CLOCKS))
    }

    fn usage_finding(&self) -> Option<Finding> {
        let levels = [
            (Condition::EtcdFull, USED_PERCENT_MAX),
            (Condition::EtcdFilling, FILLING_PERCENT),
        ];
        let mut levels = levels.into_iter();
        let (condition, percent) = levels.find(|(_, it)| self.check_usage(*it).is_err())?;
        let cause = format!(
            "etcd uses at least {percent}% of its quota, and most changes are refused from {USED_PERCENT_MAX}% (those of busy accounts from {RATIONED_PERCENT}%)"
        );
        Some(condition.found(cause, MAKE_ROOM))
    }
}

/// Returns the finding for a problem's text, which has the form "cause; remedy".
pub(super) fn explained(condition: Condition, text: &str) -> Finding {
    let (cause, next_step) = text.split_once("; ").unwrap_or((text, SEE_ALL));
    condition.found(cause, next_step)
}
