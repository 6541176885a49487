//! Which failures another attempt can overcome, and how long to wait for it (AWS SDKs and Tools
//! Reference Guide, "Retry behavior").

use std::time::Duration;

use http::StatusCode;
use strongroom_base::Random;
use strongroom_base::env::SystemRandom;

use crate::endpoint::Unreachable;
use crate::tls::TlsFault;

/// The retries of a request that has no deadline of its own.
const RETRIES_MAX: u32 = 3;
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Exponential backoff with jitter, for the attempts of one request.
#[derive(Default)]
pub struct Backoff {
    retries: u32,
}

impl Backoff {
    /// Returns whether the usual number of retries is used up.
    pub fn is_exhausted(&self) -> bool {
        self.retries >= RETRIES_MAX
    }

    /// Counts a retry, and returns the pause before it.
    pub fn next_pause(&mut self) -> Duration {
        let longest = FIRST_PAUSE.saturating_mul(3_u32.saturating_pow(self.retries));
        let half = longest.min(PAUSE_MAX) / 2;
        self.retries = self.retries.saturating_add(1);
        let mut random = [0];
        SystemRandom.fill(&mut random);
        half + half * u32::from(u8::from_be_bytes(random)) / u32::from(u8::MAX)
    }

    /// Waits for the next attempt. Returns false at once if the retries are used up.
    pub async fn wait(&mut self) -> bool {
        if self.is_exhausted() {
            return false;
        }
        tokio::time::sleep(self.next_pause()).await;
        true
    }
}

/// Returns whether a response with `status` invites another attempt.
pub fn is_transient(status: StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 429 | 500 | 502..=504)
}

impl Unreachable {
    /// Returns whether a new connection may succeed. A timeout does not count, because it has used
    /// up the caller's time.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Proxy(_) | Self::Ended(_) => true,
            Self::Tls(error) => matches!(TlsFault::of(error), Some(TlsFault::Closed)),
            Self::Timeout => false,
        }
    }
}
