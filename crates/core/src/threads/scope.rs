//! The party that the current task works for, and its turn on the thread that runs it.
//!
//! That turn ends when the call waits for anything, unless the wait asks to keep it. A call that
//! waits for a lock, a disk or another machine therefore blocks no other call.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::{Pin, pin};

use super::queue::{Party, QueueTurn, Resource};

tokio::task_local! {
    static SCOPE: Scope;
}

struct Scope {
    party: Party,
    turn: Cell<Option<QueueTurn>>,
    /// The resource whose turn survives the current wait.
    kept: Cell<Option<Resource>>,
    has_committed: Cell<bool>,
}

/// Runs `work` for `party`. It is pinned by the caller, so that its future is not stored twice.
pub async fn run<F: Future>(party: Party, mut work: Pin<&mut F>) -> F::Output {
    let scope = Scope {
        party,
        turn: Cell::new(None),
        kept: Cell::new(None),
        has_committed: Cell::new(false),
    };
    let polling = poll_fn(|context| {
        let polled = work.as_mut().poll(context);
        drop(SCOPE.try_with(Scope::take_unkept));
        polled
    });
    SCOPE.scope(scope, polling).await
}

/// Returns the party of the current call, or [`Party::Server`] outside a call.
pub fn party() -> Party {
    SCOPE.try_with(|scope| scope.party).unwrap_or(Party::Server)
}

/// Holds `turn` until the call waits, enters a queue or ends.
pub fn hold(turn: QueueTurn) {
    drop(SCOPE.try_with(|scope| scope.turn.replace(Some(turn))));
}

/// Keeps a held turn of `resource` during the wait that follows the current poll.
pub(crate) fn keep(resource: Resource) {
    let _ = SCOPE.try_with(|scope| scope.kept.set(Some(resource)));
}

/// Awaits `wait` without ending a held turn of `resource`.
pub(crate) async fn keeping<F: Future>(resource: Resource, wait: F) -> F::Output {
    let mut wait = pin!(wait);
    poll_fn(|context| {
        let polled = wait.as_mut().poll(context);
        if polled.is_pending() {
            keep(resource);
        }
        polled
    })
    .await
}

/// Ends the held turn.
pub(crate) fn release() {
    drop(SCOPE.try_with(|scope| scope.turn.take()));
}

/// Notes that the call has changed something. No queue refuses the rest of it.
pub(crate) fn note_commit() {
    let _ = SCOPE.try_with(|scope| scope.has_committed.set(true));
}

pub(super) fn has_committed() -> bool {
    SCOPE
        .try_with(|scope| scope.has_committed.get())
        .unwrap_or(false)
}

impl Scope {
    fn take_unkept(&self) -> Option<QueueTurn> {
        let kept = self.kept.take();
        let turn = self.turn.take()?;
        match kept == Some(turn.resource()) {
            true => self.turn.replace(Some(turn)),
            false => Some(turn),
        }
    }
}
