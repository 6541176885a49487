//! Change counters for named groups of records, so that a value derived from a whole group can be
//! cached and updated. They are kept in memory, and each node counts for itself.
//!
//! A group's counter is its *revision*. A change can name the *member* of the group that it
//! affects.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::threads::sharded::locked;

/// Groups share this many counters. A collision only makes a cached value look stale.
const COUNTERS: usize = 4_096;
/// The number of recent changes whose members are remembered.
const CHANGES_MAX: usize = 4_096;

/// The counters.
pub(super) struct Revisions {
    hasher: RandomState,
    counters: Vec<AtomicU64>,
    recent: Mutex<VecDeque<Change>>,
}

/// The change that raised a group's counter to `revision`.
struct Change {
    group: String,
    revision: u64,
    member: Vec<u8>,
}

impl Default for Revisions {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            counters: (0..COUNTERS).map(|_| AtomicU64::new(0)).collect(),
            recent: Mutex::default(),
        }
    }
}

impl Revisions {
    pub(super) fn get(&self, group: &str) -> u64 {
        self.counter(group)
            .map_or(0, |it| it.load(Ordering::Acquire))
    }

    pub(super) fn increment(&self, group: &str, member: Option<&[u8]>) {
        let Some(counter) = self.counter(group) else {
            return;
        };
        let mut recent = locked(&self.recent);
        let revision = counter.fetch_add(1, Ordering::Release) + 1;
        recent.extend(member.map(|member| Change {
            group: group.to_owned(),
            revision,
            member: member.to_vec(),
        }));
        if recent.len() > CHANGES_MAX {
            recent.pop_front();
        }
    }

    /// Returns the changed member of each revision in `from + 1..=to`, or `None` if the member of
    /// any of those revisions is unknown.
    pub(super) fn members(&self, group: &str, from: u64, to: u64) -> Option<Vec<Vec<u8>>> {
        let recent = locked(&self.recent);
        let is_wanted = |it: &&Change| it.group == group && from < it.revision && it.revision <= to;
        let members: Vec<_> = recent
            .iter()
            .filter(is_wanted)
            .map(|it| it.member.clone())
            .collect();
        (to.checked_sub(from) == u64::try_from(members.len()).ok()).then_some(members)
    }

    pub(super) fn increment_all(&self) {
        for counter in &self.counters {
            counter.fetch_add(1, Ordering::Release);
        }
    }

    fn counter(&self, group: &str) -> Option<&AtomicU64> {
        let hash = usize::try_from(self.hasher.hash_one(group) % COUNTERS as u64);
        self.counters.get(hash.ok()?)
    }
}

#[cfg(test)]
mod tests {
    use super::{CHANGES_MAX, Revisions};

    /// Returns the members of the group "a" that are reported as changed by `change`. The group
    /// also changes before and after `change`, and those members must not be reported.
    fn members_after(change: impl Fn(&Revisions)) -> Option<Vec<Vec<u8>>> {
        let revisions = Revisions::default();
        revisions.increment("a", Some(&[0]));
        let from = revisions.get("a");
        change(&revisions);
        let to = revisions.get("a");
        revisions.increment("a", Some(&[9]));
        revisions.members("a", from, to)
    }

    #[test]
    fn members_are_returned_only_if_all_are_known() {
        let add = |it: &Revisions| it.increment("a", Some(&[1]));
        assert_eq!(members_after(|_| {}), Some(Vec::new()));
        assert_eq!(members_after(add), Some(vec![vec![1]]));
        assert_eq!(members_after(|it| it.increment("a", None)), None);
        assert_eq!(members_after(Revisions::increment_all), None);
        assert_eq!(
            members_after(|it| (0..CHANGES_MAX).for_each(|_| add(it))),
            None
        );
        let collide = |it: &Revisions| {
            let mut groups = (0_u64..).map(|number| number.to_string());
            let shares_counter =
                |group: &String| std::ptr::eq(it.counter(group).unwrap(), it.counter("a").unwrap());
            it.increment(&groups.find(shares_counter).unwrap(), Some(&[1]));
        };
        assert_eq!(members_after(collide), None);
    }
}
