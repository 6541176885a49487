//! The failures of a supervised process, for `strongroom status` and the metrics.

#[cfg(test)]
mod tests;

use std::time::Duration;

use tokio::time::Instant;

/// A process is in a crash loop if it failed this often within [`CRASH_LOOP_WINDOW`].
const CRASH_LOOP_FAILURES: usize = 3;
const CRASH_LOOP_WINDOW: Duration = Duration::from_secs(60);

/// The unexpected exits and failed starts of one process.
#[derive(Clone, Debug, Default)]
pub struct Failures {
    pub count: u64,
    /// The cause and remedy of the most recent failure.
    pub last: Option<String>,
    /// The times of the most recent failures, newest first.
    recent: [Option<Instant>; CRASH_LOOP_FAILURES],
}

impl Failures {
    pub fn record(&mut self, explanation: String) {
        self.count += 1;
        self.last = Some(explanation);
        self.recent.rotate_right(1);
        self.recent[0] = Some(Instant::now());
    }

    pub fn is_crash_loop(&self) -> bool {
        let [.., oldest] = self.recent;
        oldest.is_some_and(|time| time.elapsed() < CRASH_LOOP_WINDOW)
    }

    pub fn time_since_last(&self) -> Option<Duration> {
        self.recent[0].map(|time| time.elapsed())
    }
}
