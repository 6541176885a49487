//! Moves long reads to a separate thread, so that short requests never wait behind another client's
//! list call. Long work is split into short parts. It yields after each part, so that it does not
//! block the other long work on that thread either.

use std::cell::{Cell, OnceCell};

use tokio::runtime::Handle;

use super::queue::{Queue, Resource};
use super::scope::{self, Wait};

thread_local! {
    /// The runtime to which this thread hands its long work. Unset on a thread that runs such work
    /// itself.
    static LONG_WORK_RUNTIME: OnceCell<Handle> = const { OnceCell::new() };
    /// Whether the task that is being polled has asked to move to that runtime.
    static IS_WANTED: Cell<bool> = const { Cell::new(false) };
    /// The queue for parts of long work, on the thread that runs them.
    static PARTS: OnceCell<Queue> = const { OnceCell::new() };
}

/// Makes this thread schedule the parts of long work through a fair queue.
pub(super) fn share_thread() {
    let _ = PARTS.with(|parts| parts.set(Queue::new(Resource::ReadParts)));
}

/// Makes this thread hand its long work to the runtime `elsewhere`.
pub(super) fn set(elsewhere: Handle) {
    // This is called once, when the thread starts.
    let _ = LONG_WORK_RUNTIME.with(|known| known.set(elsewhere));
}

/// Returns the runtime to which this thread hands its long work, if there is one.
pub(super) fn long_work_runtime() -> Option<Handle> {
    LONG_WORK_RUNTIME.with(|known| known.get().cloned())
}

/// Returns the runtime for long work, if the task that was just polled has asked to move there
/// since the last call of [`clear_move_request`].
pub(super) fn requested_runtime() -> Option<Handle> {
    IS_WANTED.take().then(long_work_runtime).flatten()
}

/// Clears a request to move that an earlier task has left.
pub(super) fn clear_move_request() {
    IS_WANTED.set(false);
}

/// Returns whether this thread serves short requests, and therefore must not run long work.
pub(crate) fn is_request_thread() -> bool {
    LONG_WORK_RUNTIME.with(|known| known.get().is_some())
}

/// Moves the task to the thread for long reads, and yields to the other tasks there. Call it before
/// each part of long work, which should take less than a millisecond.
///
/// A task that does not run in a [`RunToCompletion`](super::unbroken::RunToCompletion) stays on its
/// thread, and only yields.
pub async fn aside() {
    if is_request_thread() {
        IS_WANTED.set(true);
        tokio::task::yield_now().await;
    } else {
        // Also yield to other threads, in case there are fewer processors than threads.
        std::thread::yield_now();
    }
    let parts = PARTS.with(|parts| parts.get().cloned());
    if let Some(parts) = parts
        && let Some(turn) = parts.assured_turn().await
    {
        scope::hold(turn);
    }
    // Yield, so that new calls can join the queue and background jobs can run before the next part.
    scope::waiting_for(Wait::Yield, tokio::task::yield_now()).await;
}

#[cfg(test)]
mod tests;
