//! Remembers that a server has ended access without a copy in its backup journal. A command makes many
//! calls through many clients, and must finish them all before it reports that.

use std::sync::atomic::{AtomicBool, Ordering};

static IS_NOTED: AtomicBool = AtomicBool::new(false);

/// Notes a response that says so.
pub fn note() {
    IS_NOTED.store(true, Ordering::Relaxed);
}

/// Returns and clears that note.
pub fn take() -> bool {
    IS_NOTED.swap(false, Ordering::Relaxed)
}
