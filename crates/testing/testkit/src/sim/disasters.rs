//! Simulates disasters with the real server, store and backup code: crashes, reverted snapshots, clones,
//! restores, promotions, and targets that fail, are replaced or are copied (docs/design/proof.md).
//!
//! The seed decides every step and every round of a worker. An operator follows the remedies that the
//! server prints, and a ledger holds the server to all that it has acknowledged.

mod calls;
mod copies;
mod events;
mod holds;
mod ledger;
mod operator;
mod revocations;
mod second_site;
mod server;
mod target;
mod values;
mod world;

use std::panic::catch_unwind;

use super::chance::Chance;
use super::{Failure, History};
pub use revocations::tables_whose_deletions_a_revert_undoes;
pub use target::TargetState;
pub use world::PACKAGED_KEEP;
use world::World;

/// One event. The seed decides its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// A client creates a key, and encrypts under it.
    CreateKey,
    /// A client rotates a key, and encrypts under it.
    RotateKey,
    /// A client stores a secret or parameter, a snapshot is taken, and the client stores a later value.
    /// No earlier snapshot remains. Only scripts have this step, but `RotateKey` includes it.
    StoreValue,
    /// A client disables a key.
    DisableKey,
    /// A client gives some access, a snapshot is taken, and the client revokes that access.
    Revoke,
    /// A client creates a key, and schedules its deletion.
    ScheduleDeletion,
    /// A client cancels a deletion.
    CancelDeletion,
    /// The operator replaces the slot with a new one.
    ReplaceSlot,
    /// The operator rotates the domain key, and retires the former one.
    RotateDomain,
    /// The journal's writer and the standby run.
    Copy,
    /// A day passes, and a scheduled backup replaces older files.
    BackUp,
    /// The waiting periods pass, and the timers run.
    Wait,
    /// The server stops in order, and starts again.
    Restart,
    /// It crashes, perhaps between the copy of a key and its commit.
    Crash,
    /// The data folder is copied with its anchor, running or stopped.
    Snapshot,
    /// The machine goes back to a snapshot.
    Revert,
    /// It does so once or twice while the target is empty or damaged, whose files return later.
    RevertWithoutEvidence,
    /// It lacks only the last file, which is damaged at the start and repaired before the operator keeps
    /// the store. Only scripts have this step.
    RevertBeforeDamage,
    /// It crashes while it creates a key, and starts before its target does.
    LosePower,
    /// A copy of the data folder runs beside the server for a while.
    Clone,
    /// A copied or recovered server is resumed beside it, and makes changes of its own.
    Stage,
    /// The disk is lost, and the journal is restored to its end.
    LoseDisk,
    /// The disk of a healthy server is lost, and it recovers by itself, as with the Helm chart.
    RecoverUnattended,
    /// The recovered server takes keys and revocations on hold, and its disk is lost too.
    LoseDiskOnHold,
    /// The server is paused while another is recovered, resumed and revokes. Only scripts have this
    /// step, and the next six.
    Pause,
    /// A replaced server returns, and one request of its comparison fails.
    FailOneRead,
    /// A server is killed on hold, and returns after another has gone on.
    KillOnHold,
    /// A server on hold goes back to a snapshot that includes its memory.
    RevertMemoryOnHold,
    /// An original returns beside the server that has taken its place, and its operator keeps its store.
    KeepStoreBesideHold,
    /// A server that has recovered beside its original takes a revocation, and the original is replaced.
    ForkRecoveredCopy,
    /// The server becomes a cluster, which goes on hold.
    HoldCluster,
    /// An original with a key of its own revokes beside its successor, and again after it was chosen.
    /// Only scripts have this step, and the next.
    Contest,
    /// A clone is resumed while the target is down.
    ResumeCloneBlindly,
    /// A healthy server is lost, and the steps of `strongroom recover` need no choice.
    RecoverLost,
    /// The server restarts with another backup folder.
    ChangeTarget,
    /// The journal is restored on another machine, while the original still takes calls.
    Move,
    /// The data folder is moved, and the server runs for years there. Only scripts have this step.
    MoveFolder,
    /// The server goes on as another machine, revokes, and then returns to a snapshot from before.
    /// Only scripts have this step.
    RevertMove,
    /// An earlier journal file is restored.
    RestorePoint,
    /// One backup file is restored.
    RestoreFile,
    /// A standby is created.
    CreateStandby,
    /// Another standby is created, which serves. Only scripts have this step.
    CreateSecondSite,
    /// The main site is lost, such a standby is promoted and revokes, and the former server returns.
    ReturnFormerSite,
    /// The first is promoted, through a slow link to the target.
    Promote,
    /// The server becomes a cluster, of which only a node that lags survives.
    LoseCluster,
    /// The target changes its state.
    Target(TargetState),
    /// A journal file is emptied, and the server reads its target back.
    DamageFile,
    /// The target's disk is replaced with an empty one.
    ReplaceTarget,
    /// The target is copied over its earlier copy, as by `rsync -a`.
    CopyTarget,
    /// The server and its target are lost just after such a copy.
    LoseSite,
    /// The target is repaired, and the operator follows the remedies until the server is healthy.
    Recover,
}

const WEIGHTS: [(Step, usize); 39] = [
    (Step::ReturnFormerSite, 1),
    (Step::Revoke, 5),
    (Step::Stage, 2),
    (Step::RecoverLost, 1),
    (Step::ChangeTarget, 1),
    (Step::CreateKey, 10),
    (Step::RotateKey, 4),
    (Step::DisableKey, 7),
    (Step::ScheduleDeletion, 2),
    (Step::CancelDeletion, 4),
    (Step::ReplaceSlot, 2),
    (Step::RotateDomain, 1),
    (Step::Copy, 14),
    (Step::BackUp, 2),
    (Step::Wait, 4),
    (Step::Restart, 1),
    (Step::Crash, 3),
    (Step::Snapshot, 5),
    (Step::Revert, 7),
    (Step::RevertWithoutEvidence, 2),
    (Step::LosePower, 1),
    (Step::Clone, 2),
    (Step::LoseDisk, 1),
    (Step::LoseDiskOnHold, 1),
    (Step::Move, 2),
    (Step::RestorePoint, 1),
    (Step::RestoreFile, 1),
    (Step::CreateStandby, 2),
    (Step::Promote, 3),
    (Step::LoseCluster, 1),
    (Step::Target(TargetState::Down), 3),
    (Step::Target(TargetState::Full), 1),
    (Step::Target(TargetState::LosesReplies), 1),
    (Step::Target(TargetState::Working), 5),
    (Step::DamageFile, 1),
    (Step::ReplaceTarget, 2),
    (Step::CopyTarget, 3),
    (Step::LoseSite, 1),
    (Step::Recover, 6),
];

/// Returns the history of `seed` with so many steps.
pub fn history(seed: u64, steps: usize) -> History<Step> {
    let mut chance = Chance::new(seed).apart(3);
    let weights = WEIGHTS.map(|(_, weight)| weight);
    let steps = (0..steps).map(|number| (number, WEIGHTS[chance.weighed(&weights)].0));
    History {
        seed,
        steps: steps.collect(),
    }
}

/// Runs `history` and a final recovery, and returns the notable outcomes in their order.
pub fn run(history: &History<Step>) -> Result<Vec<&'static str>, Failure> {
    let outcome = catch_unwind(|| {
        let mut world = World::new(history.seed);
        for &(number, step) in history.steps.iter().chain(&[(usize::MAX, Step::Recover)]) {
            world.take(number, step);
        }
        world.outcomes
    });
    outcome.map_err(|panic| {
        let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
        Failure(
            text.or_else(|| panic.downcast_ref().cloned())
                .unwrap_or_default(),
        )
    })
}
