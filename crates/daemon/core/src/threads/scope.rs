//! The [`Party`] that the current task works for, and the *turn* that the task holds: its use of a
//! worker thread, the thread for long reads or the key process, as granted by a fair queue.
//!
//! A call holds at most one turn here. The turn ends when the call waits for anything but the
//! turn's resource. A call that waits for a lock, a queue, a disk or another machine therefore
//! blocks no other call.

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
    /// The wait that the current poll has reported.
    wait: Cell<Option<Wait>>,
    has_committed: Cell<bool>,
    has_revoked: Cell<bool>,
}

/// The only waits that a turn can survive.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Wait {
    KeyProcess,
    /// A write to the audit log, without a sync.
    AuditWrite,
    /// A yield that lets the other tasks on the thread for long reads run once.
    Yield,
}

impl Wait {
    fn is_part_of(self, resource: Resource) -> bool {
        use Resource::{PrivateKeys, ReadParts, RsaGeneration, Workers};
        match self {
            Self::KeyProcess => matches!(resource, Workers | PrivateKeys | RsaGeneration),
            Self::AuditWrite => resource == Workers,
            Self::Yield => resource == ReadParts,
        }
    }
}

/// Runs `work` for `party`. The caller pins `work`, so that the future is not stored twice.
pub async fn run<F: Future>(party: Party, mut work: Pin<&mut F>) -> F::Output {
    let scope = Scope {
        party,
        turn: Cell::new(None),
        wait: Cell::new(None),
        has_committed: Cell::new(false),
        has_revoked: Cell::new(false),
    };
    let polling = poll_fn(|context| {
        let polled = work.as_mut().poll(context);
        drop(SCOPE.try_with(Scope::take_ended_turn));
        polled
    });
    SCOPE.scope(scope, polling).await
}

/// Returns the party of the current call, or [`Party::Server`] outside a call.
pub fn party() -> Party {
    SCOPE.try_with(|scope| scope.party).unwrap_or(Party::Server)
}

/// Holds `turn` until the call waits for something other than the turn's resource, enters a queue
/// or ends. Outside a call, the turn ends at once.
pub(super) fn hold(turn: QueueTurn) {
    drop(SCOPE.try_with(|scope| scope.turn.replace(Some(turn))));
}

/// Records what the call waits for if the current poll returns `Pending`.
pub(crate) fn note_wait(wait: Wait) {
    let _ = SCOPE.try_with(|scope| scope.wait.set(Some(wait)));
}

/// Awaits `future`, which waits for nothing but `wait`.
pub(crate) async fn waiting_for<F: Future>(wait: Wait, future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|context| {
        let polled = future.as_mut().poll(context);
        if polled.is_pending() {
            note_wait(wait);
        }
        polled
    })
    .await
}

/// Ends the held turn.
pub(crate) fn release() {
    drop(SCOPE.try_with(|scope| scope.turn.take()));
}

/// Records that the call has committed a change. From then on, no queue throttles it.
pub(crate) fn note_commit() {
    let _ = SCOPE.try_with(|scope| scope.has_committed.set(true));
}

/// Notes that the call has made a commit that may revoke access, and that the backup journal does
/// not contain yet.
pub(crate) fn note_revocation() {
    let _ = SCOPE.try_with(|scope| scope.has_revoked.set(true));
}

/// Returns whether the call has made a commit that may revoke access and that still has to be
/// copied to the backup journal. Clears that flag, which `note_revocation` sets.
pub fn take_revocation() -> bool {
    SCOPE
        .try_with(|scope| scope.has_revoked.take())
        .unwrap_or(false)
}

pub(super) fn has_committed() -> bool {
    SCOPE
        .try_with(|scope| scope.has_committed.get())
        .unwrap_or(false)
}

impl Scope {
    fn take_ended_turn(&self) -> Option<QueueTurn> {
        let wait = self.wait.take();
        let turn = self.turn.take()?;
        match wait.is_some_and(|wait| wait.is_part_of(turn.resource())) {
            true => self.turn.replace(Some(turn)),
            false => Some(turn),
        }
    }
}
