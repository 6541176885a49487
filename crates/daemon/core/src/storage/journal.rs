//! The queue in which key material and revocations wait for the writer of the backup journal
//! (docs/design/journal.md).
//!
//! The *writer* stores the journal as numbered files in the backup target. A commit that adds key
//! material must be in a file before it is made, and is called an *intent* until it is made. Each
//! intent gets a *ticket*, an increasing number that shows whether a stored file includes it. A
//! revocation is committed first, and only its response waits for a file.

use std::collections::{BTreeMap, HashSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_base::{Clock, Instant, UnixMillis};
use strongroom_store::{ChangeLog, Commit, Table, read_file, remove_file, replace_file};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use crate::threads::locks::{LockClass, LockTable};
use crate::threads::queue::{Party, Throttled};
use crate::threads::sharded::locked;

/// How long a commit waits to be admitted as an intent, and then for each file to be stored.
pub const WAIT_MAX: Duration = Duration::from_secs(5);
/// New intents wait while the admitted ones total this many bytes.
const INTENT_BYTES_MAX: usize = 8 << 20;
/// The total bytes of intents that the [`Party`]s share equally. A party may exceed its share with
/// a single intent. This limit keeps files small enough for a slow link.
const SHARED_BYTES: usize = 256 << 10;
/// Admits the commits of each party in order.
const ADMISSION_LOCK: LockClass = LockClass("journal admission");
/// The file that holds the number of acknowledged revocations that the journal lacks. It is absent
/// if that number is 0. The number is not kept in a record, because a record would be copied into
/// every restored store.
const REVOCATIONS_FILE: &str = "journal-uncopied";

/// The *bookkeeping* tables: a server updates them by itself, and losing their last minute of
/// writes does no harm.
const BOOKKEEPING: [Table; 22] = [
    Table::AlarmProgress,
    Table::AuditLogs,
    Table::Backups,
    Table::Clock,
    Table::CredentialUsage,
    Table::DeferredUses,
    Table::Head,
    Table::HsmKeyUsage,
    Table::HsmUseCoverage,
    Table::Journal,
    Table::KeyUsage,
    Table::Nodes,
    Table::OidcKeySets,
    Table::SpaceShares,
    Table::Outbox,
    Table::Samples,
    Table::Series,
    Table::Standbys,
    Table::Stream,
    Table::Terms,
    Table::TrailDeliveries,
    Table::Uncopied,
];

/// Returns whether the table with this number holds only bookkeeping.
pub(super) fn is_bookkeeping(table: u8) -> bool {
    BOOKKEEPING.iter().any(|known| known.number() == table)
}

/// Further tables that a server fills by itself, and that hold no user's key or permission.
const DERIVED: [Table; 9] = [
    Table::AlarmHistory,
    Table::AlarmNotifications,
    Table::AuditKeys,
    Table::ExpiredKeys,
    Table::NeededKeys,
    Table::ObjectStore,
    Table::Restores,
    Table::UsedKeys,
    Table::Version,
];

/// Returns whether a write to the table with this number counts as a *change* of the store, which
/// only an operator may discard. That is true of all tables except those in `BOOKKEEPING` and
/// `DERIVED`.
pub fn holds_changes(table: u8) -> bool {
    !is_bookkeeping(table) && !DERIVED.iter().any(|known| known.number() == table)
}

/// Tables that only index other tables, or that no authorization reads.
const WITHOUT_ACCESS: [Table; 23] = [
    Table::AccountAliases,
    Table::Alarms,
    Table::CertificateAuthorityIds,
    Table::CertificateRequests,
    Table::Certificates,
    Table::CloudWatchCounts,
    Table::CustomMetrics,
    Table::DashboardBodies,
    Table::Dashboards,
    Table::DeletedAccessKeys,
    Table::DiscardedSecretValues,
    Table::Entities,
    Table::GrantCounts,
    Table::GranteeGrants,
    Table::KeyAliases,
    Table::KeyStoreKeys,
    Table::Materials,
    Table::NamedGrants,
    Table::OwnedBuckets,
    Table::RetirableGrants,
    Table::SecretTimers,
    Table::SecretValues,
    Table::Timers,
];

/// Returns whether a write to the table with this number can revoke access. That is assumed of
/// every table that is not listed above, so that a new table cannot be forgotten.
pub fn holds_access(table: u8) -> bool {
    holds_changes(table) && !WITHOUT_ACCESS.iter().any(|known| known.number() == table)
}

/// A reading of the system clock and the monotonic clock. Both are kept because a suspension or a
/// reverted snapshot may show on only one of them.
#[derive(Clone, Copy)]
pub struct Moment(UnixMillis, Instant);

impl Moment {
    /// Reads `clock`.
    pub fn now(clock: &dyn Clock) -> Self {
        Self(clock.now(), clock.monotonic())
    }

    /// Returns the elapsed time according to the clock that has moved more.
    pub fn age(self, clock: &dyn Clock) -> Duration {
        let system = Duration::from_millis(clock.now().0.abs_diff(self.0.0));
        system.max(clock.monotonic().since(self.1))
    }
}

/// The result of the writer's last successful check that the store lacks no change of the journal.
#[derive(Clone, Copy)]
pub struct Confirmation {
    /// When the check began.
    pub time: Moment,
    /// Whether the backup target also has another history that competes with this store's history.
    pub has_other_history: bool,
}

/// The state that commits share with the journal's writer.
#[derive(Default)]
pub struct Journal {
    /// The transactions that the journal may lack.
    pub changes: Arc<ChangeLog>,
    /// Notified when the writer should store a file at once.
    pub wake: Notify,
    state: watch::Sender<State>,
    locks: LockTable,
    /// The data folder that contains [`REVOCATIONS_FILE`]. The lock serializes writes to that file.
    data: Mutex<Option<PathBuf>>,
}

#[derive(Default)]
struct State {
    /// The admitted intents, by ticket.
    intents: BTreeMap<u64, Admitted>,
    last_ticket: u64,
    /// The last ticket that was issued before the newest stored file was begun.
    copied_ticket: u64,
    /// Counts the calls of [`Journal::restart_waits`].
    restarts: u64,
    /// Whether commits have stopped waiting for the backup target. A failure or a timeout sets this
    /// flag, and the next stored file clears it.
    is_down: bool,
    /// Whether the writer has tried to learn if a standby was promoted.
    is_checked: bool,
    confirmation: Option<Confirmation>,
    /// Whether the backup target names the journal of another store as the one to recover from, so
    /// that a recovery would ignore this journal's files.
    is_passed_over: bool,
    /// The number of revocations that were acknowledged before they were copied.
    /// `copied_revocations` is how many of those have been copied since.
    late_revocations: u64,
    copied_revocations: u64,
}

struct Admitted {
    commit: Arc<Commit>,
    bytes: usize,
    payer: Option<Party>,
}

/// A commit that is included in every journal file until this value is dropped.
pub(super) struct Intent {
    journal: Arc<Journal>,
    ticket: u64,
}

/// The intents of one file.
pub struct Intents {
    /// Their commits, none of which overlaps another.
    pub commits: Vec<Arc<Commit>>,
    ticket: u64,
    late_revocations: u64,
}

impl Journal {
    /// Waits until a stored journal file contains `commit`. Returns `None` if the backup target is
    /// unusable or too slow.
    ///
    /// # Errors
    /// Fails if earlier intents do not free enough space in time. If there is a `payer`, the commit
    /// must also fit into that party's share of the space.
    pub(super) async fn copy(
        self: &Arc<Self>,
        payer: Option<Party>,
        commit: Commit,
    ) -> Result<Option<Intent>, Throttled> {
        let admitted = timeout(WAIT_MAX, self.wait_for_room(payer, commit)).await;
        let Some(intent) = admitted.map_err(|_| Throttled)? else {
            return Ok(None);
        };
        self.wake.notify_one();
        Ok(self.wait_for_file(intent.ticket).await.then_some(intent))
    }

    async fn wait_for_room(
        self: &Arc<Self>,
        payer: Option<Party>,
        commit: Commit,
    ) -> Option<Intent> {
        let _first = match payer {
            Some(party) => Some(self.locks.write(ADMISSION_LOCK, &party).await),
            None => None,
        };
        let (mut states, commit) = (self.state.subscribe(), Arc::new(commit));
        while !states.borrow_and_update().is_down {
            if let Some(intent) = self.admit(payer, &commit) {
                return Some(intent);
            }
            states.changed().await.ok()?;
        }
        None
    }

    /// Waits until a stored file includes `ticket`, and returns false if the journal goes down
    /// first. The writer may still be storing a file with only earlier intents, so the time limit
    /// restarts whenever a file is stored.
    async fn wait_for_file(&self, ticket: u64) -> bool {
        let mut states = self.state.subscribe();
        loop {
            let before = match &*states.borrow() {
                state if state.copied_ticket >= ticket => return true,
                state if state.is_down => return false,
                state => (state.copied_ticket, state.restarts),
            };
            let stored = states
                .wait_for(|state| (state.copied_ticket, state.restarts) != before || state.is_down);
            if timeout(WAIT_MAX, stored).await.is_err() {
                self.set_down(true);
            }
        }
    }

    /// Asks the writer for a file that begins after this call, and returns whether the file was
    /// stored within `limit`. Unlike a commit, this function also waits while the journal is down,
    /// and its timeout does not mark the journal as down.
    pub async fn wait_for_next_file(&self, limit: Duration) -> bool {
        let (mut states, mut ticket) = (self.state.subscribe(), 0);
        self.state.send_if_modified(|state| {
            state.last_ticket += 1;
            ticket = state.last_ticket;
            false
        });
        self.wake.notify_one();
        let stored = states.wait_for(|state| state.copied_ticket >= ticket);
        timeout(limit, stored).await.is_ok()
    }

    /// Admits `commit` if there is room and it overlaps no other intent. A restore could not
    /// determine which of two overlapping intents was committed.
    fn admit(self: &Arc<Self>, payer: Option<Party>, commit: &Arc<Commit>) -> Option<Intent> {
        let (mut ticket, bytes) = (None, commit.size());
        self.state.send_if_modified(|state| {
            let overlaps = |other: &Admitted| other.commit.overlaps(commit);
            if state.has_room(payer, bytes) && !state.intents.values().any(overlaps) {
                let commit = Arc::clone(commit);
                state.last_ticket += 1;
                state.intents.insert(
                    state.last_ticket,
                    Admitted {
                        commit,
                        bytes,
                        payer,
                    },
                );
                ticket = Some(state.last_ticket);
            }
            false
        });
        ticket.map(|ticket| Intent {
            journal: Arc::clone(self),
            ticket,
        })
    }

    /// Returns the intents for the next file. Take the file's snapshot of the store after this
    /// call, so that an intent that is committed in between is in at least one of the two.
    pub fn intents(&self) -> Intents {
        let state = self.state.borrow();
        Intents {
            commits: state
                .intents
                .values()
                .map(|intent| Arc::clone(&intent.commit))
                .collect(),
            ticket: state.last_ticket,
            late_revocations: state.late_revocations,
        }
    }

    /// Records that the file with `intents` is durable, which lets their commits proceed.
    pub fn confirm(&self, intents: &Intents) {
        self.state.send_modify(|state| {
            state.copied_ticket = intents.ticket;
            state.is_down = false;
            state.copied_revocations = intents.late_revocations;
        });
    }

    pub(super) fn count_uncopied_revocation(&self) {
        self.state.send_if_modified(|state| {
            state.late_revocations += 1;
            false
        });
    }

    /// Loads the count of uncopied revocations from the folder `data`, where later counts are also
    /// saved. This function blocks.
    pub fn recall_revocation_count(&self, data: &Path) {
        let count = match read_file(&data.join(REVOCATIONS_FILE), 8) {
            Ok(None) => 0,
            Ok(Some(bytes)) => <[u8; 8]>::try_from(bytes).map_or(1, u64::from_be_bytes),
            // The file is unreadable, but it exists only while at least one revocation is uncopied.
            Err(_) => 1,
        };
        self.state
            .send_modify(|state| state.late_revocations = count.min(u32::MAX.into()));
        *locked(&self.data) = Some(data.to_owned());
    }

    /// Saves the current count, so that it survives a restart.
    pub async fn save_revocation_count(self: &Arc<Self>) {
        let journal = Arc::clone(self);
        let save = move || match (&*locked(&journal.data), journal.uncopied_revocations()) {
            (None, _) => Ok(()),
            (Some(data), 0) => remove_file(data, REVOCATIONS_FILE),
            (Some(data), count) => replace_file(data, REVOCATIONS_FILE, &count.to_be_bytes()),
        };
        if let Ok(Err(error)) = strongroom_workers::spawn_blocking(save).await
            && error.kind() != ErrorKind::NotFound
        {
            tracing::warn!(%error, "cannot update {REVOCATIONS_FILE} in the data folder");
        }
    }

    /// Returns the number of acknowledged calls that may have revoked access and that no journal
    /// file contains.
    pub fn uncopied_revocations(&self) -> u64 {
        let state = self.state.borrow();
        state.late_revocations - state.copied_revocations
    }

    /// Restarts the time limit of the waiting commits. Call it after a delay that was not the
    /// target's fault.
    pub fn restart_waits(&self) {
        self.state.send_modify(|state| state.restarts += 1);
    }

    /// Returns whether the journal lacks a commit other than bookkeeping.
    ///
    /// A write of an identity provider's key set also gives `true`, although its table is
    /// bookkeeping, because the provider may have withdrawn a key.
    pub fn lacks_changes(&self) -> bool {
        let can_wait = |table| is_bookkeeping(table) && table != Table::OidcKeySets.number();
        self.changes
            .has_key(|key| !key.first().copied().is_some_and(can_wait))
    }

    /// Records a successful check that the store lacks no change of the journal. `None` records
    /// that this is unknown.
    pub fn set_confirmation(&self, confirmation: Option<Confirmation>) {
        self.state.send_if_modified(|state| {
            state.confirmation = confirmation;
            false
        });
    }

    pub(super) fn confirmation(&self) -> Option<Confirmation> {
        self.state.borrow().confirmation
    }

    /// Records whether a recovery would choose another history over that of this journal.
    pub fn set_passed_over(&self, is_passed_over: bool) {
        self.state.send_if_modified(|state| {
            state.is_passed_over = is_passed_over;
            false
        });
    }

    pub(super) fn is_passed_over(&self) -> bool {
        self.state.borrow().is_passed_over
    }

    /// Returns whether a commit or another caller has asked for a file that is not stored yet.
    pub fn is_awaited(&self) -> bool {
        let state = self.state.borrow();
        state.copied_ticket < state.last_ticket
    }

    /// Returns whether commits have stopped waiting for the backup target, after a failure or a
    /// timeout.
    pub fn is_down(&self) -> bool {
        self.state.borrow().is_down
    }

    /// Makes commits stop waiting for the backup target, or with `false` makes them wait again.
    pub fn set_down(&self, is_down: bool) {
        self.state
            .send_if_modified(|state| std::mem::replace(&mut state.is_down, is_down) != is_down);
    }

    /// Sets whether the writer has checked for a promoted standby since it was last idle.
    pub fn set_checked(&self, is_checked: bool) {
        self.state.send_if_modified(|state| {
            std::mem::replace(&mut state.is_checked, is_checked) != is_checked
        });
    }

    /// Waits until the writer has checked for a promoted standby, for at most [`WAIT_MAX`].
    pub(super) async fn wait_until_checked(&self) {
        let mut states = self.state.subscribe();
        drop(timeout(WAIT_MAX, states.wait_for(|state| state.is_checked)).await);
        self.set_checked(true);
    }
}

impl State {
    fn has_room(&self, payer: Option<Party>, bytes: usize) -> bool {
        let (mut total, mut own, mut payers) = (0, 0, HashSet::new());
        for intent in self.intents.values() {
            total += intent.bytes;
            match intent.payer {
                Some(_) if intent.payer == payer => own += intent.bytes,
                other => payers.extend(other),
            }
        }
        let share = SHARED_BYTES / (payers.len() + 1);
        total < INTENT_BYTES_MAX && (own == 0 || own + bytes <= share)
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
        let copying =
            strongroom_workers::spawn(async move { journal.copy(None, commit).await.unwrap() });
        settle().await;
        copying
    }

    /// Stores a secret of the largest size, and returns whether it was copied.
    async fn copy_secret(journal: Arc<Journal>, account: &str, key: u8) -> Result<bool, Throttled> {
        let write = Write {
            key: vec![key],
            expect: Expect::Absent,
            change: Change::Put(vec![0; 64 << 10]),
        };
        let commit = Commit {
            reads: Vec::new(),
            writes: vec![write],
        };
        let payer = Party::Account(account.parse().unwrap());
        Ok(journal.copy(Some(payer), commit).await?.is_some())
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_is_throttled_while_other_accounts_are_copied() {
        const BYTES_PER_MILLI: usize = 64;
        let journal = Arc::new(Journal::default());
        let start = |account, key| {
            strongroom_workers::spawn(copy_secret(Arc::clone(&journal), account, key))
        };
        let burst = Vec::from_iter((1..=200).map(|key| start("111111111111", key)));
        settle().await;
        let mut other = None;
        while journal.is_awaited() {
            let file = journal.intents();
            other.get_or_insert_with(|| start("222222222222", 0));
            let bytes: usize = file.commits.iter().map(|commit| commit.size()).sum();
            tokio::time::sleep(Duration::from_millis((bytes / BYTES_PER_MILLI) as u64)).await;
            assert!(!journal.is_down());
            journal.confirm(&file);
            settle().await;
        }
        assert_eq!(other.unwrap().await.unwrap(), Ok(true));
        let mut outcomes = Vec::new();
        for call in burst {
            outcomes.push(call.await.unwrap());
        }
        outcomes.dedup();
        assert_eq!(outcomes, [Ok(true), Err(Throttled)]);
    }

    async fn settle() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_waits_for_a_file_that_has_it_and_for_overlapping_commits() {
        let journal = Arc::new(Journal::default());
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
    async fn a_wait_for_the_next_file_needs_a_later_one_and_refuses_no_commit() {
        let journal = Arc::new(Journal::default());
        assert!(!journal.wait_for_next_file(WAIT_MAX).await && !journal.is_down());

        let (earlier, shared) = (journal.intents(), Arc::clone(&journal));
        let waiting =
            strongroom_workers::spawn(async move { shared.wait_for_next_file(WAIT_MAX).await });
        settle().await;
        journal.confirm(&earlier);
        settle().await;
        assert!(journal.is_awaited() && !waiting.is_finished());
        journal.confirm(&journal.intents());
        assert!(waiting.await.unwrap());
    }

    #[test]
    fn only_a_file_that_began_after_a_revocation_has_it() {
        let journal = Journal::default();
        let earlier = journal.intents();
        journal.count_uncopied_revocation();
        journal.confirm(&earlier);
        assert_eq!(journal.uncopied_revocations(), 1);
        journal.confirm(&journal.intents());
        assert_eq!(journal.uncopied_revocations(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn after_one_timeout_commits_do_not_wait_until_a_file_is_stored() {
        let journal = Arc::new(Journal::default());
        assert!(start_copy(&journal, 1).await.await.unwrap().is_none());
        assert!(start_copy(&journal, 1).await.is_finished());
        journal.confirm(&journal.intents());
        assert!(!start_copy(&journal, 1).await.is_finished());
    }
}
