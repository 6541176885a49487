//! Keeps etcd from filling up. The leader discards old revisions. Ordinary changes are refused
//! early, while etcd still has room for the election of a new leader and for nodes to join and
//! leave.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use strongroom_store::{SharedUsage, StoreError};
use tokio::time::sleep;

use super::Nodes;
use super::status::Problem;
use crate::threads::sharded::locked;

const USAGE_INTERVAL: Duration = Duration::from_secs(2);
const FIRST_USAGE_INTERVAL: Duration = Duration::from_millis(100);
/// After so many failed measurements in a row while etcd answers, its usage is unknown.
const FAILURES_MAX: u32 = 3;
/// How many usage intervals pass between compactions: one minute.
const INTERVALS_PER_COMPACTION: u32 = 30;
/// How many minutes of old revisions are kept. A node that was away longer reloads its whole copy
/// of the store.
const MINUTES_KEPT: usize = 5;
/// Once this percentage of etcd's quota is used, operators are warned.
pub(super) const FILLING_PERCENT: u64 = 60;
/// Once this percentage of etcd's quota is used, the remaining space is rationed, so that each
/// account can use only a part of it.
pub(crate) const RATIONED_PERCENT: u64 = 72;
/// Once this percentage of etcd's quota is used, ordinary changes are refused.
pub(crate) const USED_PERCENT_MAX: u64 = 80;
/// Once this percentage of etcd's quota is used, even changes that end access or free space are
/// refused.
const RESERVE_PERCENT_MAX: u64 = 90;

pub(super) async fn run(nodes: Arc<Nodes>) {
    let shared = &nodes.options.shared;
    let (mut revisions, mut failures) = (VecDeque::new(), 0);
    loop {
        for _ in 0..INTERVALS_PER_COMPACTION {
            nodes.measure_usage(&mut failures).await;
            let has_result = nodes.usage().is_some() || nodes.is_usage_unknown();
            sleep(if has_result {
                USAGE_INTERVAL
            } else {
                FIRST_USAGE_INTERVAL
            })
            .await;
        }
        let confirmation = *nodes.confirmation.borrow();
        revisions.extend(confirmation.map(|it| it.revision));
        // Old revisions count towards the quota, so less is kept when room is short.
        let room = nodes.check_room().and(nodes.check_usage(RATIONED_PERCENT));
        let kept = room.map_or(0, |()| MINUTES_KEPT);
        let expired = revisions.len().saturating_sub(kept);
        let newest_expired = revisions.drain(..expired).next_back();
        let is_leading = nodes.replica.progress().is_leading;
        let failure = match newest_expired.filter(|_| is_leading) {
            Some(revision) => shared.compact(revision).await.err(),
            None => None,
        };
        let problem = failure.map(|error| Problem::transient(error.to_string()));
        nodes.set_problem(|problems| &mut problems.compaction, problem);
    }
}

impl Nodes {
    /// Returns how much space etcd used when it was last measured, or `None` if it has not been
    /// measured or its measurements keep failing.
    pub fn usage(&self) -> Option<SharedUsage> {
        let usage = *locked(&self.usage);
        usage.filter(|_| !self.is_usage_unknown())
    }

    fn is_usage_unknown(&self) -> bool {
        locked(&self.problems).usage.is_some()
    }

    async fn measure_usage(&self, failures: &mut u32) {
        match self.options.shared.usage().await {
            Ok(usage) => {
                (*locked(&self.usage), *failures) = (Some(usage), 0);
                self.set_problem(|problems| &mut problems.usage, None);
            }
            // Failures during an outage of etcd are not counted. The outage has its own health
            // condition, and stops all changes anyway.
            Err(_) if self.confirmation.borrow().is_none() => *failures = 0,
            Err(error) => {
                *failures = failures.saturating_add(1);
                if *failures >= FAILURES_MAX {
                    let problem = Problem::lasting(error.to_string());
                    self.set_problem(|problems| &mut problems.usage, Some(problem));
                }
            }
        }
    }

    /// Fails if etcd is too full for an ordinary change, or its usage is unknown.
    pub(crate) fn check_room(&self) -> Result<(), StoreError> {
        if self.is_usage_unknown() {
            return Err(StoreError::SharedUnmeasured);
        }
        self.check_usage(USED_PERCENT_MAX)
    }

    /// Fails if etcd is too full even for a change that ends access or frees space.
    pub(crate) fn check_reserve(&self) -> Result<(), StoreError> {
        self.check_usage(RESERVE_PERCENT_MAX)
    }

    /// Returns whether etcd may have reached its quota, at which it refuses every change.
    pub(crate) fn is_full(&self) -> bool {
        self.is_usage_unknown() || self.check_usage(100).is_err()
    }

    pub(super) fn check_usage(&self, percent_max: u64) -> Result<(), StoreError> {
        match *locked(&self.usage) {
            Some(usage) if usage.used_bytes >= usage.quota_bytes / 100 * percent_max => {
                Err(StoreError::SharedFull)
            }
            _ => Ok(()),
        }
    }
}
