//! Decides which part of a usage buffer a periodic flush stores.
//!
//! Storing an entry costs several times as much as the request that changed it. When many keys are
//! in use, the shards of a buffer therefore take turns, and one write covers many requests.

use strongroom_base::memory;
use tokio::time::Instant;

use crate::threads::sharded::SHARDS;

/// A flush stores at least this many entries, so a buffer of this size is always stored whole.
pub const FLUSH_ENTRIES_MIN: usize = 2_048;
/// A shard with more entries than this is stored without waiting for its turn, which leaves room
/// for new entries.
pub const SHARD_ENTRIES_DEFERRED_MAX: usize = 8_192;

/// On a server with a backup journal, a flush stores the whole buffer of last uses only if it has
/// at most this many entries.
pub(super) const JOURNALED_ENTRIES_MAX: usize = 16;
/// With a journal and more than `JOURNALED_ENTRIES_MAX` buffered uses, only one in this many
/// flushes gives a shard its turn.
const JOURNALED_FLUSHES_PER_TURN: usize = 7;

/// The memory of a buffered series that is stored each minute.
const ENTRY_BYTES: usize = 512;
/// While a series waits for its turn, it grows to at most this many times [`ENTRY_BYTES`].
const DEFERRED_GROWTH: usize = 4;

/// Returns the number of entries in each shard at which the whole buffer takes an eighth of the
/// memory limit.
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

/// The order in which shards are stored.
#[derive(Default)]
pub(super) struct Turns {
    next: usize,
    /// The number of flushes since [`Self::advance_slowly`] last gave a shard its turn.
    flushes: usize,
}

impl Turns {
    /// Returns which of the shards with these `sizes` the current flush stores. Each is stored at
    /// least once in [`SHARDS`] flushes.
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
            *is_due = has_turn || is_crowded(size);
        }
        due
    }

    /// As [`Self::advance`], but gives only one shard its turn in [`JOURNALED_FLUSHES_PER_TURN`]
    /// flushes. It is for entries that the journal copies each time they are stored.
    pub(super) fn advance_slowly(&mut self, sizes: impl Iterator<Item = usize>) -> [bool; SHARDS] {
        let sizes = Vec::from_iter(sizes);
        self.flushes = (self.flushes + 1) % JOURNALED_FLUSHES_PER_TURN;
        let turn = (self.flushes == 0).then(|| {
            self.next = (self.next + 1) % SHARDS;
            self.next
        });
        std::array::from_fn(|shard| {
            turn == Some(shard) || sizes.get(shard).copied().is_some_and(is_crowded)
        })
    }
}

fn is_crowded(shard_entries: usize) -> bool {
    shard_entries > SHARD_ENTRIES_DEFERRED_MAX.min(shard_entries_in_limit() / DEFERRED_GROWTH)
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
    fn with_a_journal_each_shard_of_a_busy_buffer_is_stored_once_an_hour() {
        let flushes = 3600 / crate::usage::last_use::FLUSH_INTERVAL.as_secs();
        for (size, times) in [
            (64, 1..=2),
            (SHARD_ENTRIES_DEFERRED_MAX + 1, flushes..=flushes),
        ] {
            let (mut turns, mut stored) = (Turns::default(), [0; SHARDS]);
            for _ in 0..flushes {
                let due = turns.advance_slowly([size; SHARDS].into_iter());
                (0..SHARDS).for_each(|shard| stored[shard] += u64::from(due[shard]));
            }
            assert!(
                stored.iter().all(|count| times.contains(count)),
                "{size}: {stored:?}"
            );
        }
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
