//! Lets a search find changes whose records are still in the outbox.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use strongroom_core::audit::outbox;
use strongroom_core::unsealed::Core;
use tokio::sync::Mutex;

/// How long a search waits for the records of recent changes.
const OUTBOX_WAIT_MAX: Duration = Duration::from_secs(1);

/// Lets searches empty the outbox in a task that can outlast their call, one at a time.
#[derive(Default)]
struct OutboxMover {
    core: OnceLock<Weak<Core>>,
    turn: Arc<Mutex<()>>,
}

/// Prepares [`log_recent_changes`].
pub(crate) fn register(core: &Arc<Core>) {
    let mover = core.extensions.get::<OutboxMover>();
    mover.core.get_or_init(|| Arc::downgrade(core));
}

/// Moves the records of changes to the log, unless the store or the disk stalls or fails. The timers
/// then retry and report it.
pub(crate) async fn log_recent_changes(core: &Core) {
    let mover = core.extensions.get::<OutboxMover>();
    let core = mover.core.get().and_then(Weak::upgrade);
    let Some(core) = core.filter(|core| core.is_current()) else {
        return;
    };
    let turn = Arc::clone(&mover.turn);
    let moving = async move {
        let turn = turn.lock_owned().await;
        // In a task of its own, because a move that is cancelled halfway would repeat records.
        let task = strongroom_workers::spawn(async move {
            let _turn = turn;
            outbox::empty(&core, &core.audit, &core.outbox)
                .await
                .is_ok()
        });
        task.await
    };
    let _ = tokio::time::timeout(OUTBOX_WAIT_MAX, moving).await;
}
