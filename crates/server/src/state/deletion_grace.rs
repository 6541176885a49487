//! A full store refuses the calls that cancel a deletion. A waiting period that ends while the
//! store is full, or shortly after, is therefore extended.

use std::ops::Range;
use std::time::Duration;

use strongroom_base::UnixMillis;

/// How long a deletion can be cancelled after the store was last full. AWS KMS also allows a
/// waiting period to last up to 24 hours longer than scheduled.
const GRACE: Duration = Duration::from_secs(24 * 60 * 60);

/// The deadlines that move to the end of this range, in domain time.
#[derive(Default)]
pub(super) struct DeletionGrace(Option<Range<UnixMillis>>);

impl DeletionGrace {
    /// Notes that the store is full at `now`, and was last known to accept a write at `writable`.
    pub(super) fn note_full(&mut self, writable: UnixMillis, now: UnixMillis) {
        let running = self.0.as_ref().filter(|range| now < range.end);
        self.0 = Some(running.map_or(writable, |range| range.start)..now.plus(GRACE));
    }

    /// Returns the later deadline that replaces `deadline`, unless that has passed too.
    pub(super) fn extension(&self, deadline: UnixMillis, now: UnixMillis) -> Option<UnixMillis> {
        let range = self.0.as_ref()?;
        (range.contains(&deadline) && now < range.end).then_some(range.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hour(number: i64) -> UnixMillis {
        UnixMillis(number * 3_600_000)
    }

    #[test]
    fn deadlines_from_the_last_write_move_to_a_day_after_the_last_refusal() {
        let mut grace = DeletionGrace::default();
        assert_eq!(grace.extension(hour(10), hour(10)), None);
        grace.note_full(hour(9), hour(10));
        grace.note_full(hour(19), hour(20));
        for (deadline, now, expected) in [
            (8, 21, None),
            (9, 21, Some(44)),
            (43, 43, Some(44)),
            (9, 44, None),
            (44, 44, None),
        ] {
            let extension = grace.extension(hour(deadline), hour(now));
            assert_eq!(extension, expected.map(hour), "{deadline} at {now}");
        }
        grace.note_full(hour(49), hour(50));
        assert_eq!(grace.extension(hour(44), hour(50)), None);
    }
}
