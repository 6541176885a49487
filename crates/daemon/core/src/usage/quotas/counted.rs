//! Counts calls in fixed windows of one second, the unit in which AWS states its quotas. Unlike
//! with a token bucket, a quota of 5 admits exactly 5 calls in each window, which is easy to test
//! against. An idle account also needs no state.

use std::collections::HashMap;
use std::hash::Hash;

use crate::threads::sharded::Shards;

/// The maximum number of counters in a shard. A call that would need a further counter is
/// throttled.
const COUNTED_MAX: usize = 8192;

/// Call counts by `K`, in shards that each have their own lock.
pub(super) struct Counted<K>(Shards<Second<K>>);

struct Second<K> {
    number: u64,
    calls: HashMap<K, u32>,
}

impl<K> Default for Counted<K> {
    fn default() -> Self {
        Self(Shards::new(Second::default))
    }
}

impl<K> Default for Second<K> {
    fn default() -> Self {
        Self {
            number: 0,
            calls: HashMap::new(),
        }
    }
}

impl<K: Hash + Eq> Counted<K> {
    /// Counts `calls` for `who` in `second`. Returns `false`, and counts nothing, if that would
    /// exceed `quota`.
    pub(super) fn spend(&self, who: K, calls: u32, quota: u32, second: u64) -> bool {
        let mut counted = self.0.of(&who);
        // The window only moves forward: a thread that read the clock later may have taken the lock
        // first.
        if counted.number < second {
            counted.number = second;
            counted.calls.clear();
        }
        if counted.calls.len() >= COUNTED_MAX && !counted.calls.contains_key(&who) {
            return false;
        }
        let spent = counted.calls.entry(who).or_default();
        let after = spent.saturating_add(calls);
        let is_within = after <= quota;
        if is_within {
            *spent = after;
        }
        is_within
    }
}

#[cfg(test)]
mod tests {
    use super::{COUNTED_MAX, Counted};
    use crate::threads::sharded::SHARDS;

    #[test]
    fn counts_are_bounded_and_begin_anew_each_second() {
        let counted = Counted::default();
        let crowd = 0..2 * COUNTED_MAX * SHARDS;
        let let_through = |second| {
            let calls = crowd
                .clone()
                .filter(|who| counted.spend(*who, 1, 1, second));
            calls.count()
        };
        assert_eq!(let_through(1), COUNTED_MAX * SHARDS);
        // No caller is admitted twice, even if its thread read the clock in an earlier second.
        assert_eq!(let_through(1), 0);
        assert_eq!(let_through(0), 0);
        assert_eq!(let_through(2), COUNTED_MAX * SHARDS);
        assert!(!counted.spend(usize::MAX, 1, 0, 3));
    }
}
