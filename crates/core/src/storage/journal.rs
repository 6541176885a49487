//! Where commits with key material wait for the writer of the backup journal
//! (docs/design/journal.md).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::{Clock, Instant, UnixMillis};
use strongroom_store::{ChangeLog, Commit, Table};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

/// How long a commit waits for its copy.
pub const WAIT_MAX: Duration = Duration::from_secs(5);
/// Further intents wait while the others have this many bytes.
const INTENT_BYTES_MAX: usize = 8 << 20;

/// The tables that a server updates by itself, and whose last minute can be lost without harm.
const BOOKKEEPING: [Table; 18] = [
    Table::AlarmProgress,
    Table::AuditLogs,
    Table::Backups,
    Table::Clock,
    Table::CredentialUsage,
    Table::Head,
    Table::Journal,
    Table::KeyUsage,
    Table::Nodes,
    Table::OidcKeySets,
    Table::SpaceShares,
    Table::Outbox,
    Table::Samples,
    Table::Series,
    Table::Stream,
    Table::Terms,
    Table::TrailDeliveries,
    Table::Uncopied,
];

/// Returns whether the table with this number holds only bookkeeping.
pub(super) fn is_bookkeeping(table: u8) -> bool {
    BOOKKEEPING.iter().any(|known| *known as u8 == table)
}

/// Further tables that a server fills by itself, and that hold no user's key or permission.
const DERIVED: [Table; 6] = [
    Table::AlarmHistory,
    Table::AlarmNotifications,
    Table::AuditKeys,
    Table::ObjectStore,
    Table::Restores,
    Table::Version,
];

/// Returns whether only an operator may discard a write to the table with this number.
pub fn holds_changes(table: u8) -> bool {
    !is_bookkeeping(table) && !DERIVED.iter().any(|known| *known as u8 == table)
}

/// A reading of both clocks. After a suspension or a reverted snapshot, only one of them may jump.
#[derive(Clone, Copy)]
pub struct Moment(UnixMillis, Instant);

impl Moment {
    /// Reads `clock`.
    pub fn now(clock: &dyn Clock) -> Self {
        Self(clock.now(), clock.monotonic())
    }

    /// Returns how far the clock that moved more has moved since.
    pub fn age(self, clock: &dyn Clock) -> Duration {
        let system = Duration::from_millis(clock.now().0.abs_diff(self.0.0));
        system.max(clock.monotonic().since(self.1))
    }
}

/// The writer's last finding that the store is current.
#[derive(Clone, Copy)]
pub struct Confirmation {
    /// When it began to look.
    pub time: Moment,
    /// Whether the target has a competing history.
    pub has_other_history: bool,
}

/// What happens to key material that cannot be copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// It is refused.
    Required,
    /// It is committed, and counted.
    Preferred,
}

/// The state that commits share with the journal's writer.
pub struct Journal {
    /// What happens while the target is unusable.
    pub mode: Mode,
    /// The transactions that the journal may lack.
    pub changes: Arc<ChangeLog>,
    /// Notified when the writer should store a file at once.
    pub wake: Notify,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    /// By ticket.
    intents: BTreeMap<u64, Arc<Commit>>,
    last_ticket: u64,
    /// A stored file was begun after all tickets up to this one.
    copied_ticket: u64,
    /// Set by a failure or a timeout, until a file is stored.
    is_down: bool,
    /// Whether the writer has tried to learn if a standby was promoted.
    is_checked: bool,
    confirmation: Option<Confirmation>,
}

/// A commit that every file repeats until this value is dropped.
pub(super) struct Intent {
    journal: Arc<Journal>,
    ticket: u64,
}

/// The intents of one file.
pub struct Intents {
    /// Their commits, none of which overlaps another.
    pub commits: Vec<Arc<Commit>>,
    ticket: u64,
}

impl Journal {
    /// Returns a journal that has no writer yet.
    pub fn new(mode: Mode) -> Self {
        Self {
            mode,
            changes: Arc::default(),
            wake: Notify::new(),
            state: watch::Sender::default(),
        }
    }

    /// Waits until a stored file has `commit`. Returns `None` if the target is unusable or too slow.
    pub(super) async fn copy(self: &Arc<Self>, commit: Commit) -> Option<Intent> {
        let mut states = self.state.subscribe();
        let commit = Arc::new(commit);
        let copying = async {
            let intent = loop {
                if states.borrow_and_update().is_down {
                    return None;
                }
                match self.admit(&commit) {
                    Some(intent) => break intent,
                    None => states.changed().await.ok()?,
                }
            };
            self.wake.notify_one();
            let is_copied = |state: &State| state.copied_ticket >= intent.ticket;
            let state = states
                .wait_for(|state| is_copied(state) || state.is_down)
                .await;
            let is_durable = state.is_ok_and(|state| is_copied(&state));
            is_durable.then_some(intent)
        };
        timeout(WAIT_MAX, copying).await.unwrap_or_else(|_| {
            self.set_down(true);
            None
        })
    }

    /// A restore could not tell which of two overlapping intents has won, so they take turns.
    fn admit(self: &Arc<Self>, commit: &Arc<Commit>) -> Option<Intent> {
        let mut ticket = None;
        self.state.send_if_modified(|state| {
            let bytes: usize = state.intents.values().map(|other| other.size()).sum();
            if bytes < INTENT_BYTES_MAX && !state.intents.values().any(|it| it.overlaps(commit)) {
                state.last_ticket += 1;
                state.intents.insert(state.last_ticket, Arc::clone(commit));
                ticket = Some(state.last_ticket);
            }
            false
        });
        ticket.map(|ticket| Intent {
            journal: Arc::clone(self),
            ticket,
        })
    }

    /// Returns the intents for the next file. Take its snapshot afterwards.
    pub fn intents(&self) -> Intents {
        let state = self.state.borrow();
        Intents {
            commits: state.intents.values().cloned().collect(),
            ticket: state.last_ticket,
        }
    }

    /// Releases the commits of `intents`, whose file is durable.
    pub fn confirm(&self, intents: &Intents) {
        self.state.send_modify(|state| {
            state.copied_ticket = intents.ticket;
            state.is_down = false;
        });
    }

    /// Returns whether the journal lacks a commit other than bookkeeping.
    pub fn lacks_changes(&self) -> bool {
        self.changes
            .has_key(|key| !key.first().copied().is_some_and(is_bookkeeping))
    }

    /// Records that the store is current, or that this is unknown.
    pub fn set_confirmation(&self, confirmation: Option<Confirmation>) {
        self.state.send_if_modified(|state| {
            state.confirmation = confirmation;
            false
        });
    }

    pub(super) fn confirmation(&self) -> Option<Confirmation> {
        self.state.borrow().confirmation
    }

    /// Returns whether a commit has asked for a file.
    pub fn is_awaited(&self) -> bool {
        let state = self.state.borrow();
        state.copied_ticket < state.last_ticket
    }

    /// Returns whether commits have stopped waiting for the target.
    pub fn is_down(&self) -> bool {
        self.state.borrow().is_down
    }

    /// Sets [`Self::is_down`].
    pub fn set_down(&self, is_down: bool) {
        self.state
            .send_if_modified(|state| std::mem::replace(&mut state.is_down, is_down) != is_down);
    }

    /// Sets whether the writer has looked for a promoted standby since it last rested.
    pub fn set_checked(&self, is_checked: bool) {
        self.state.send_if_modified(|state| {
            std::mem::replace(&mut state.is_checked, is_checked) != is_checked
        });
    }

    /// Waits until the writer has looked for a promoted standby, or has taken too long.
    pub(super) async fn wait_until_checked(&self) {
        let mut states = self.state.subscribe();
        drop(timeout(WAIT_MAX, states.wait_for(|state| state.is_checked)).await);
        self.set_checked(true);
    }
}

impl Drop for Intent {
    fn drop(&mut self) {
        self.journal
            .state
            .send_modify(|state| drop(state.intents.remove(&self.ticket)));
    }
}

#[cfg(test)]
mod tests {
    use strongroom_store::{Change, Expect, Write};
    use tokio::task::JoinHandle;

    use super::*;

    async fn start_copy(journal: &Arc<Journal>, key: u8) -> JoinHandle<Option<Intent>> {
        let write = Write {
            key: vec![key],
            expect: Expect::Absent,
            change: Change::Delete,
        };
        let commit = Commit {
            reads: Vec::new(),
            writes: vec![write],
        };
        let journal = Arc::clone(journal);
        let copying = tokio::spawn(async move { journal.copy(commit).await });
        settle().await;
        copying
    }

    async fn settle() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_waits_for_a_file_that_has_it_and_for_overlapping_commits() {
        let journal = Arc::new(Journal::new(Mode::Required));
        let first = start_copy(&journal, 1).await;
        let overlapping = start_copy(&journal, 1).await;
        let file = journal.intents();
        assert_eq!(file.commits.len(), 1);
        let late = start_copy(&journal, 2).await;
        assert!(!first.is_finished());

        journal.confirm(&file);
        let intent = first.await.unwrap().unwrap();
        assert_eq!(journal.intents().commits.first(), file.commits.first());
        drop(intent);
        settle().await;
        assert!(!overlapping.is_finished() && !late.is_finished());
        journal.confirm(&journal.intents());
        assert!(overlapping.await.unwrap().is_some() && late.await.unwrap().is_some());
        assert!(journal.intents().commits.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn after_one_timeout_commits_do_not_wait_until_a_file_is_stored() {
        let journal = Arc::new(Journal::new(Mode::Required));
        assert!(start_copy(&journal, 1).await.await.unwrap().is_none());
        assert!(start_copy(&journal, 1).await.is_finished());
        journal.confirm(&journal.intents());
        assert!(!start_copy(&journal, 1).await.is_finished());
    }
}
