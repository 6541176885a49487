//! Logs failed operations with the module's return code, without flooding the log.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Instant};
use strongroom_token_api::refusal::Refusal;

use crate::lock;

/// The same failure is logged once in this time.
const INTERVAL: Duration = Duration::from_secs(10);
/// The most different failures in one interval.
const ENTRIES_MAX: usize = 256;

/// The recent messages, each with its time.
#[derive(Default)]
pub(crate) struct FailureLog(Mutex<HashMap<String, Instant>>);

impl FailureLog {
    pub(crate) fn record(&self, refusal: &Refusal) {
        let (now, message) = (SystemClock.monotonic(), refusal.to_string());
        let mut recent = lock(&self.0);
        recent.retain(|_, time| now.since(*time) < INTERVAL);
        if recent.len() < ENTRIES_MAX && !recent.contains_key(&message) {
            tracing::warn!(transient = refusal.code.is_transient(), "{message}");
            recent.insert(message, now);
        }
    }
}
