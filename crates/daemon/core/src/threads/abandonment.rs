//! Lets running work check whether its client has disconnected.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

tokio::task_local! {
    pub(super) static IS_ABANDONED: Arc<AtomicBool>;
}

/// Returns whether the client of the current request has disconnected.
pub(crate) fn is_abandoned() -> bool {
    let found = IS_ABANDONED.try_with(|abandoned| abandoned.load(Ordering::Relaxed));
    found.unwrap_or(false)
}
