//! Decides how long a webhook receives nothing after it has refused a request.

use std::time::Duration;

use http::StatusCode;
use strongroom_aws::time::parse_iso8601;
use strongroom_base::{Instant, UnixMillis};

use super::DeliveryError;

/// The pause after the first failure that is not temporary. It doubles with each further such
/// failure.
const REJECTION_MIN: Duration = Duration::from_secs(5);
const REJECTION_MAX: Duration = Duration::from_secs(10 * 60);
/// The same limit after a mail server has asked for a later attempt (RFC 5321 §4.2.1).
const DEFERRAL_MAX: Duration = Duration::from_secs(45);
/// Keeps a mistaken `Retry-After` from silencing a webhook for days.
const REQUESTED_MAX: Duration = Duration::from_secs(60 * 60);
/// For this long after a pause begins, `Webhooks::is_pausing` tells callers to skip their attempts,
/// so that those do not count as further failures.
const RECENT: Duration = Duration::from_secs(60);
const MONTHS: [&str; 12] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
];

#[derive(Default)]
pub(super) struct Pause {
    /// The end of the pause, and the error that began it.
    current: Option<(Instant, DeliveryError)>,
    /// The time of that error.
    start: Option<Instant>,
    /// The length of the pause after the latest failure that was not temporary, or zero after a
    /// success.
    backoff: Duration,
}

impl Pause {
    /// Returns the error that began the pause, until the pause is over.
    pub(super) fn check(&self, now: Instant) -> Result<(), DeliveryError> {
        match self.current {
            Some((end, error)) if now < end => Err(error),
            _ => Ok(()),
        }
    }

    pub(super) fn is_recent(&self, now: Instant) -> bool {
        self.check(now).is_err() && self.start.is_some_and(|start| now.since(start) < RECENT)
    }

    /// Resets the backoff. A pause that a concurrent request has begun still applies.
    pub(super) fn count_success(&mut self) {
        self.backoff = Duration::ZERO;
    }

    /// Records a failure. A temporary failure causes no pause, unless the receiver has `requested`
    /// a pause with `Retry-After`.
    pub(super) fn count_failure(
        &mut self,
        now: Instant,
        error: DeliveryError,
        requested: Option<Duration>,
    ) {
        // INVARIANT: a final error begins no pause. `check` would return that error for other
        // messages, and their callers would abandon them although they were never sent.
        if error.is_final() {
            return;
        }
        let is_temporary = match error {
            // 403 counts as temporary, because a firewall can return it for the content of one
            // message, and that must not hold up the other messages.
            DeliveryError::Status(status) => {
                status.is_server_error()
                    || status == StatusCode::FORBIDDEN
                    || status == StatusCode::REQUEST_TIMEOUT
                    || status == StatusCode::TOO_MANY_REQUESTS && requested.is_some()
            }
            // These failures cause a pause, because mail servers block a sender who repeats a
            // refused login or ignores greylisting.
            DeliveryError::MailRefused(_) | DeliveryError::MailInsecure => false,
            _ => return,
        };
        let mut length = requested.unwrap_or_default().min(REQUESTED_MAX);
        if !is_temporary {
            let limit = match error {
                DeliveryError::MailRefused(..500) => DEFERRAL_MAX,
                _ => REJECTION_MAX,
            };
            self.backoff = (self.backoff * 2).clamp(REJECTION_MIN, limit);
            length = length.max(self.backoff);
        }
        let end = Instant(now.0.saturating_add(length));
        if self.current.is_none_or(|(known, _)| known < end) {
            (self.current, self.start) = (Some((end, error)), Some(now));
        }
    }
}

/// Parses `Retry-After`: seconds, or a date such as `Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110 §10.2.3).
pub(super) fn requested(value: &str, now: UnixMillis) -> Option<Duration> {
    match Vec::from_iter(value.split_whitespace())[..] {
        [seconds] => Duration::try_from_secs_f64(seconds.parse().ok()?).ok(),
        [_, day, month, year, time, "GMT"] => {
            let month = MONTHS.iter().position(|name| *name == month)? + 1;
            Some(parse_iso8601(&format!("{year}-{month:02}-{day}T{time}Z"))?.since(now))
        }
        _ => None,
    }
}
