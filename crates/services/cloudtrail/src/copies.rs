//! Every node keeps a copy of every other node's audit log (docs/design/audit.md). A copy has the
//! same bytes as its log, so signatures, cursors and delivery positions apply to both.

pub mod archived;
pub mod ending;
pub mod files;
pub(crate) mod forks;
mod health;
pub mod mirror;
pub mod registry;
mod shipping;
pub mod sources;
mod upkeep;

use std::io;
use std::sync::Arc;

use strongroom_core::unsealed::Core;

pub use forks::note_longer_copy;
pub(crate) use health::announce_gap;
pub(crate) use upkeep::run;
pub use upkeep::{accept_gaps, hand_over, serve_again};

/// The ID of a log.
pub type LogId = [u8; 16];

pub(crate) fn register(core: &Arc<Core>) {
    upkeep::refuse_calls(core);
    shipping::register(core);
    sources::register(core);
    forks::register(core);
}

/// Waits briefly until the other nodes have all that this one has written.
pub(crate) async fn flush(core: &Core) {
    if core.nodes().is_some_and(|nodes| nodes.copies_audit_log()) {
        // After a failure, the durable part is still sent.
        let _ = core.audit.settle().await;
        core.wait_for_audit_copies().await;
    }
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    strongroom_workers::spawn_blocking(work).await?
}

#[cfg(test)]
mod tests;
