//! Work that reads much goes on aside, on a thread of its own: whoever asks for little never waits for somebody else's list. There,
//! too, others get their turn after every part of it.

use std::cell::{Cell, OnceCell};

use tokio::runtime::Handle;

use super::queue::{Queue, Resource};
use super::scope::{self, Wait};

thread_local! {
    /// Where long work of this thread goes on. Nothing on a thread that keeps it.
    static ELSEWHERE: OnceCell<Handle> = const { OnceCell::new() };
    /// Whether the work that this thread is at wants to go on there.
    static IS_WANTED: Cell<bool> = const { Cell::new(false) };
    /// The queue for parts of long work, on the thread that runs them.
    static PARTS: OnceCell<Queue> = const { OnceCell::new() };
}

/// Makes this thread run the parts of calls by fair shares.
pub(super) fn share_thread() {
    let _ = PARTS.with(|parts| parts.set(Queue::new(Resource::ReadParts)));
}

/// From now on long work of this thread goes on at `elsewhere`.
pub(super) fn set(elsewhere: Handle) {
    // A thread says so once, when it begins.
    let _ = ELSEWHERE.with(|known| known.set(elsewhere));
}

/// Where long work of this thread goes on, unless it stays.
pub(super) fn elsewhere() -> Option<Handle> {
    ELSEWHERE.with(|known| known.get().cloned())
}

/// Where the work that this thread has just been at goes on, if it asked for that since [`stay`].
pub(super) fn wanted() -> Option<Handle> {
    IS_WANTED.take().then(elsewhere).flatten()
}

/// Forgets what other work asked for.
pub(super) fn stay() {
    IS_WANTED.set(false);
}

/// Whether this thread serves those who ask for little: nothing long may be done on it.
pub(crate) fn is_needed() -> bool {
    ELSEWHERE.with(|known| known.get().is_some())
}

/// Comes before each part of long work, of less than a millisecond: the part is done aside, after whatever else is to be done there.
/// What no [`Unbroken`](super::unbroken::Unbroken) carries out stays where it is, and lets others go first.
pub async fn aside() {
    if is_needed() {
        IS_WANTED.set(true);
        tokio::task::yield_now().await;
    } else {
        // Threads that have little to do go first, too, where there are fewer processors than threads.
        std::thread::yield_now();
    }
    let parts = PARTS.with(|parts| parts.get().cloned());
    if let Some(parts) = parts
        && let Some(turn) = parts.assured_turn().await
    {
        scope::hold(turn);
    }
    // Meanwhile new calls reach the queue, and background jobs run.
    scope::waiting_for(Wait::Yield, tokio::task::yield_now()).await;
}

#[cfg(test)]
mod tests;
