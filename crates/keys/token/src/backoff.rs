//! The growing delay after logins that the token may have counted as wrong PINs.

use std::time::Duration;

use strongroom_base::env::UnixMillis;
use strongroom_token_api::refusal::Refusal;

/// The first byte of the encoding.
const FORMAT: u8 = 2;

#[derive(Clone, Copy, Default)]
pub(crate) struct Backoff {
    failures: u8,
    /// The time of the last failure, in milliseconds since 1970.
    failed_at: i64,
    /// Whether an attempt has begun since then, and has had no answer.
    is_unanswered: bool,
}

impl Backoff {
    /// An empty record stands for an unanswered attempt, and one of another kind for no attempt.
    pub(crate) fn decode(record: &[u8]) -> Self {
        match <[u8; 11]>::try_from(record) {
            Ok([FORMAT, failures, unanswered, time @ ..]) => Self {
                failures,
                failed_at: i64::from_be_bytes(time),
                is_unanswered: unanswered != 0,
            },
            _ => Self::default().with_unanswered(record.is_empty()),
        }
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let header = [FORMAT, self.failures, self.is_unanswered.into()];
        [header.as_slice(), &self.failed_at.to_be_bytes()].concat()
    }

    pub(crate) fn is_unanswered(self) -> bool {
        self.is_unanswered
    }

    pub(crate) fn with_unanswered(self, is_unanswered: bool) -> Self {
        Self {
            is_unanswered,
            ..self
        }
    }

    pub(crate) fn after_failure(self, now: UnixMillis) -> Self {
        Self {
            failures: self.failures.saturating_add(1),
            failed_at: now.0,
            is_unanswered: false,
        }
    }

    /// Restarts the delay if the clock was set back to before the failure, and returns whether so.
    pub(crate) fn follow_clock(&mut self, now: UnixMillis) -> bool {
        let was_set_back = now.0 < self.failed_at;
        self.failed_at = self.failed_at.min(now.0);
        was_set_back
    }

    pub(crate) fn is_waiting(self, now: UnixMillis, minutes_max: u32) -> bool {
        now.since(UnixMillis(self.failed_at))
            < Duration::from_secs(60) * self.minutes().min(minutes_max)
    }

    pub(crate) fn refusal(self, cause: &str, minutes_max: u32) -> Refusal {
        Refusal::login_pause(cause, self.minutes().min(minutes_max))
    }

    /// Allows one attempt. The count stays, so a wrong PIN is not retried sooner by itself.
    pub(crate) fn elapsed(self) -> Self {
        Self {
            failed_at: 0,
            ..self
        }
    }

    /// Many tokens lock at the third wrong PIN, so an operator gets an hour before that attempt.
    fn minutes(self) -> u32 {
        match self.failures {
            0 => 0,
            1 => 1,
            2 => 60,
            _ => u32::MAX,
        }
    }
}
