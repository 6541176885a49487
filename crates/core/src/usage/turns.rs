//! Decides which part of a usage buffer a periodic flush stores.
//!
//! Storing an entry costs several times as much as the request that changed it. When many keys are
//! in use, the shards of a buffer therefore take turns, and one write covers many requests.

use strongroom_base::memory;
use tokio::time::Instant;

use crate::threads::sharded::SHARDS;

/// A flush stores at least this many entries, so a buffer of this size is always stored whole.
pub const FLUSH_ENTRIES_MIN: usize = 2_048;
/// A shard with more entries is stored out of turn, which leaves room for new ones.
pub const SHARD_ENTRIES_DEFERRED_MAX: usize = 8_192;

/// The memory of a buffered series that is stored each minute.
const ENTRY_BYTES: usize = 512;
/// A series that waits for its turn grows to at most this many times that size.
const DEFERRED_GROWTH: usize = 4;

/// Returns the size of a shard at which its buffer takes an eighth of the memory limit.
pub(super) fn shard_entries_in_limit() -> usize {
    memory::limit() / 8 / ENTRY_BYTES / SHARDS
}

/// The time after which a flush starts no further commit. By default there is none.
#[derive(Clone, Copy, Default)]
pub struct Deadline(pub Option<Instant>);

impl Deadline {
    pub(crate) fn has_passed(self) -> bool {
        self.0.is_some_and(|deadline| Instant::now() >= deadline)
    }
}

/// The order in which shards are stored. Each is stored at least once in [`SHARDS`] flushes.
#[derive(Default)]
pub(super) struct Turns {
    next: usize,
}

impl Turns {
    /// Returns which of the shards with these `sizes` the current flush stores.
    pub(super) fn advance(&mut self, sizes: impl Iterator<Item = usize>) -> [bool; SHARDS] {
        let mut due = [false; SHARDS];
        let mut shards: Vec<_> = due.iter_mut().zip(sizes).collect();
        shards.rotate_left(self.next);
        let mut entries = 0;
        for (is_due, size) in shards {
            let has_turn = entries <= FLUSH_ENTRIES_MIN;
            if has_turn {
                entries += size;
                self.next = (self.next + 1) % SHARDS;
            }
            *is_due = has_turn
                || size
                    > SHARD_ENTRIES_DEFERRED_MAX.min(shard_entries_in_limit() / DEFERRED_GROWTH);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::{FLUSH_ENTRIES_MIN, SHARD_ENTRIES_DEFERRED_MAX, SHARDS, Turns};

    fn advance(turns: &mut Turns, sizes: [usize; SHARDS]) -> Vec<usize> {
        let due = turns.advance(sizes.into_iter());
        (0..SHARDS).filter(|shard| due[*shard]).collect()
    }

    #[test]
    fn a_small_buffer_is_stored_whole() {
        let mut uneven = [0; SHARDS];
        uneven[3] = FLUSH_ENTRIES_MIN;
        for sizes in [[0; SHARDS], [FLUSH_ENTRIES_MIN / SHARDS; SHARDS], uneven] {
            assert_eq!(advance(&mut Turns::default(), sizes).len(), SHARDS);
        }
    }

    #[test]
    fn the_shards_of_a_large_buffer_take_turns() {
        let mut turns = Turns::default();
        for flush in 0..2 * SHARDS {
            let due = advance(&mut turns, [SHARD_ENTRIES_DEFERRED_MAX; SHARDS]);
            assert_eq!(due, [flush % SHARDS]);
        }
        let third = [FLUSH_ENTRIES_MIN / 3 + 1; SHARDS];
        assert_eq!(advance(&mut turns, third), [0, 1, 2]);
        assert_eq!(advance(&mut turns, third), [3, 4, 5]);
    }

    #[test]
    fn a_crowded_shard_is_stored_out_of_turn() {
        let mut sizes = [SHARD_ENTRIES_DEFERRED_MAX; SHARDS];
        sizes[9] += 1;
        let mut turns = Turns::default();
        assert_eq!(advance(&mut turns, sizes), [0, 9]);
        assert_eq!(advance(&mut turns, sizes), [1, 9]);
    }
}
