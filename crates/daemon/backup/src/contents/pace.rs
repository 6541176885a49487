//! Limits the processor time of a thread that reads in the background.
//!
//! A low priority is not enough: the kernel counts the thread's core as busy, and wakes the
//! workers on the others. Priorities also do not protect a container's CPU quota.

use std::io::{self, Read};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The processor time before the first pause. It suffices for a small store.
const ALLOWANCE: Duration = Duration::from_millis(200);
/// The least processor time between pauses.
const SLICE: Duration = Duration::from_millis(1);
/// Leaves the thread 4% of a core.
const PAUSE_FACTOR: u32 = 24;
/// A bucket may close a connection that is idle for long.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Limits the sum of the pauses, because they delay the discovery of damage.
const DELAY_MAX: Duration = Duration::from_mins(1);

/// The account of one thread.
pub(crate) struct Pace {
    /// The thread's processor time that needs no further pause.
    settled: Duration,
    delay_left: Duration,
}

impl Pace {
    pub(super) fn start() -> Self {
        Self {
            settled: thread_time() + ALLOWANCE,
            delay_left: DELAY_MAX,
        }
    }

    fn pause_at(&mut self, thread_time: Duration) -> Option<Duration> {
        let used = thread_time
            .checked_sub(self.settled)
            .filter(|used| *used >= SLICE)?;
        self.settled = thread_time;
        let pause = (used * PAUSE_FACTOR).min(PAUSE_MAX).min(self.delay_left);
        self.delay_left = self.delay_left.saturating_sub(pause);
        Some(pause)
    }
}

/// A reader that pauses in proportion to the work since the last pause, if it has a [`Pace`].
pub(super) struct Paced<'p, R> {
    pub(super) source: R,
    pub(super) pace: Option<&'p mut Pace>,
}

impl<R: Read> Read for Paced<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some(pause) = self
            .pace
            .as_mut()
            .and_then(|pace| pace.pause_at(thread_time()))
        {
            #[expect(
                clippy::disallowed_methods,
                reason = "the pause frees a real processor"
            )]
            std::thread::sleep(pause);
        }
        self.source.read(buffer)
    }
}

fn thread_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime)
        .try_into()
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_beyond_the_allowance_earns_one_bounded_pause() {
        let mut pace = Pace {
            settled: ALLOWANCE,
            delay_left: DELAY_MAX,
        };
        let pauses = [150_000, 200_600, 202_000, 202_900, 203_000, 900_000].map(|micros| {
            pace.pause_at(Duration::from_micros(micros))
                .map(|pause| pause.as_millis())
        });
        assert_eq!(pauses, [None, None, Some(48), None, Some(24), Some(1000)]);
    }

    #[test]
    fn a_large_store_is_delayed_by_at_most_a_minute() {
        let mut pace = Pace::start();
        let pauses = (0..100_000).filter_map(|slices| pace.pause_at(SLICE * slices));
        assert_eq!(pauses.sum::<Duration>(), Duration::from_mins(1));
    }
}
