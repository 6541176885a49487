//! One node's copy of a shared store. Reads are local. The leader commits to the shared store
//! first, and every node applies the commits in order.
//!
//! Here, the *history* is the sequence of commits in the shared store, and a *term* is one period
//! in which one node leads. Each transaction rewrites the *head*, an authenticated row that names
//! the previous head and covers all other rows. Nothing enters the copy unless a head covers it and
//! continues the copy's history.

pub mod addresses;
mod fault;
mod following;
mod head;
mod layout;
mod leading;
pub mod owners;
mod reloading;
mod repairing;
mod terms;
pub mod transfer;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use strongroom_base::{Random, Secret};
use tokio::sync::{Notify, mpsc, watch};

pub use fault::Fault;
pub use head::Position;
pub use terms::Relation;

use crate::anchor::{Anchor, Measured, Statement};
use crate::engine::{
    Commit, Engine, Entry, Health, Page, Pending, QUEUE_COMMITS_MAX, Room, StoreError,
};
use crate::sealed::{SealedStore, StoreKeys, Table};
use crate::shared::{Revision, SharedRow, SharedStore};
use head::Head;
use leading::Proposal;
use terms::Terms;

/// The number of a node. No two nodes of one history ever have the same.
pub type NodeId = u32;

/// Identifies a history: the commits in one shared store since the rows were uploaded to it. Each
/// upload has a new identifier, even within one domain.
pub type HistoryId = [u8; 16];

/// The arguments of [`Replica::open`].
pub struct ReplicaParts {
    /// The local copy, already anchored. Only the replica may change it.
    pub copy: Arc<dyn Engine>,
    /// The shared store.
    pub shared: Arc<dyn SharedStore>,
    /// The history that the shared store must hold.
    pub history: HistoryId,
    /// This node.
    pub node: NodeId,
    /// The node's lease duration, which scales the timeouts for the shared store.
    pub lease: Duration,
    /// The keys of the records.
    pub keys: StoreKeys,
    /// The key of the copy's root, which was passed to [`Engine::measure`].
    pub root_key: Secret<[u8; 32]>,
    /// The source of salts and term identifiers.
    pub random: Arc<dyn Random>,
}

/// A change of the copy.
pub struct Applied<'a> {
    /// The new position.
    pub position: Position,
    /// The notes of the applied commits (see [`Engine::commit_with_note`]), or `None` if anything
    /// may have changed.
    pub notes: Option<&'a [Vec<u8>]>,
    /// The numbers of the tables that it wrote, or `None` if any may have changed.
    pub tables: Option<&'a [u8]>,
    /// Whether this node made the change as the leader. This is `false` for the commit that begins
    /// its term.
    pub is_own: bool,
}

impl Applied<'_> {
    /// Returns whether `table` may have changed.
    pub fn touches(&self, table: Table) -> bool {
        self.tables.is_none_or(|it| it.contains(&table.number()))
    }
}

/// Called after each change of the copy, before [`Replica::progress`] shows it.
pub type Observer = Box<dyn Fn(&Applied<'_>) + Send + Sync>;

/// The replication progress of a copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Its last commit.
    pub position: Position,
    /// The node that made that commit.
    pub leader: Option<NodeId>,
    /// Whether this node accepts commits.
    pub is_leading: bool,
}

/// The state of the shared store at a moment after [`Replica::confirm`] was called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Confirmation {
    /// Its last commit.
    pub position: Position,
    /// Its revision.
    pub revision: Revision,
    /// The revision of the leader's heartbeat. It changes with each [`Replica::pulse`], and is zero
    /// after [`Replica::hand_over`]. It is not authenticated, so use it only to decide when to
    /// attempt a takeover.
    pub pulse: Revision,
    /// The process that may act as this node, and the revision at which the shared store's row that
    /// names this process was last written.
    pub owner: Option<(owners::Owner, Revision)>,
}

/// One node's copy of a shared store. It commits and follows only while [`Replica::run`] is
/// running.
pub struct Replica {
    copy: Arc<dyn Engine>,
    shared: Arc<dyn SharedStore>,
    records: SealedStore,
    history: HistoryId,
    node: NodeId,
    lease: Duration,
    root_key: Secret<[u8; 32]>,
    random: Arc<dyn Random>,
    /// Held from the decision to change the copy until `progress` shows the change.
    writing: tokio::sync::Mutex<()>,
    /// Taken while `writing` is held. It is held from before the copy shows a change until the
    /// observer and the subscribers have been notified of that change.
    applying: tokio::sync::Mutex<()>,
    held: Mutex<Held>,
    progress: watch::Sender<Progress>,
    index: AtomicU64,
    /// The highest commit index that [`Replica::confirm`] has found in the shared store.
    confirmed: watch::Sender<u64>,
    /// Why the copy last failed to follow the shared store. It is cleared when the copy follows
    /// again.
    lag: Mutex<Option<Fault>>,
    altered: Mutex<repairing::Altered>,
    proposals: mpsc::Sender<Proposal>,
    queue: Mutex<Option<mpsc::Receiver<Proposal>>>,
    observer: std::sync::OnceLock<Observer>,
}

/// The copy's view of the history.
#[derive(Default)]
struct Held {
    head: Option<Arc<Head>>,
    /// The revision that wrote `head`, if known.
    revision: Option<Revision>,
    terms: Terms,
}

impl Replica {
    /// Opens the copy. If the copy holds nothing of this history, [`Replica::run`] loads it from
    /// the shared store.
    pub fn open(parts: ReplicaParts) -> Result<Self, StoreError> {
        let random = Arc::clone(&parts.random);
        let (proposals, queue) = mpsc::channel(QUEUE_COMMITS_MAX);
        let replica = Self {
            records: SealedStore::new(Arc::clone(&parts.copy), &parts.keys, random),
            copy: parts.copy,
            shared: parts.shared,
            history: parts.history,
            node: parts.node,
            lease: parts.lease,
            root_key: parts.root_key,
            random: parts.random,
            writing: tokio::sync::Mutex::default(),
            applying: tokio::sync::Mutex::default(),
            held: Mutex::default(),
            progress: watch::Sender::default(),
            index: AtomicU64::new(0),
            confirmed: watch::Sender::default(),
            lag: Mutex::default(),
            altered: Mutex::default(),
            proposals,
            queue: Mutex::new(Some(queue)),
            observer: std::sync::OnceLock::new(),
        };
        let stored = replica.copy.get(layout::COPY_HEAD)?;
        // The anchor protects the copy's head row against changes. So a head that fails to decrypt
        // is not damaged: it belongs to an earlier history, and is ignored.
        if let Some(Ok(head)) = stored.map(|entry| replica.open_head(&entry.value)) {
            locked(&replica.held).terms = replica.read_terms()?;
            replica.publish(head, None);
        }
        Ok(replica)
    }

    /// Commits the queued changes and follows the shared store, until the future is dropped. A
    /// second call returns at once.
    pub async fn run(&self, observer: Observer) {
        let queue = locked(&self.queue).take();
        if let (Some(queue), Ok(())) = (queue, self.observer.set(observer)) {
            tokio::join!(self.commit_proposals(queue), self.follow());
        }
    }

    /// Returns a view of the records of the copy. Do not commit through it.
    pub fn records(&self) -> &SealedStore {
        &self.records
    }

    /// Returns the history that the copy belongs to.
    pub fn history(&self) -> HistoryId {
        self.history
    }

    /// Returns the copy's replication progress.
    pub fn progress(&self) -> Progress {
        *self.progress.borrow()
    }

    /// Returns the index of the copy's last commit, as in [`Replica::progress`], but without a
    /// lock.
    pub fn index(&self) -> u64 {
        self.index.load(Ordering::Acquire)
    }

    /// Returns a receiver that is notified of each change of [`Replica::progress`].
    pub fn subscribe(&self) -> watch::Receiver<Progress> {
        self.progress.subscribe()
    }

    /// Returns why the copy does not follow the shared store, if it does not.
    pub fn lag(&self) -> Option<Fault> {
        locked(&self.lag).clone()
    }

    /// Waits until the [`Observer`] has been called for every change that the copy shows. It never
    /// waits for the shared store.
    pub async fn quiesce(&self) {
        drop(self.applying.lock().await);
    }

    /// Returns how `position` relates to the history of the copy.
    pub fn relation_to(&self, position: Position) -> Relation {
        let held = locked(&self.held);
        let own = held.head.as_ref().map(|head| head.position);
        held.terms.relate(own.unwrap_or_default(), position)
    }

    /// Returns the index of the last commit before the present term.
    pub fn index_before_term(&self) -> u64 {
        locked(&self.held).terms.index_before_last()
    }

    /// Reads the head of the shared store, and checks that it is neither older than the copy nor
    /// from another history.
    pub async fn confirm(&self) -> Result<Confirmation, Fault> {
        let before = self.progress().position;
        let owner = owners::key(self.node);
        let page = self
            .shared
            .confirm(&[layout::HEAD, layout::PULSE, &owner])
            .await?;
        let find = |key: &[u8]| page.rows.iter().find(|row| row.key == key);
        let row = find(layout::HEAD).ok_or(Fault::Empty)?;
        let position = self.open_head(&row.value)?.position;
        self.check_continues(before, position)?;
        self.note_revision(position, row);
        self.confirmed.send_if_modified(|index| {
            std::mem::replace(index, position.index.max(*index)) < position.index
        });
        Ok(Confirmation {
            position,
            revision: page.revision,
            pulse: find(layout::PULSE).map_or(0, |pulse| pulse.revision),
            owner: find(&owner).map(owners::decode),
        })
    }

    /// Fails if `found`, the position just read from the shared store, contradicts the copy's
    /// history or precedes `before`, the position that the copy had before that read.
    fn check_continues(&self, before: Position, found: Position) -> Result<(), Fault> {
        if self.relation_to(found) == Relation::Diverged {
            return Err(Fault::Diverged);
        }
        if found.index < before.index {
            return Err(Fault::RolledBack {
                shared: found.index,
                copy: before.index,
            });
        }
        Ok(())
    }

    fn note_revision(&self, position: Position, row: &SharedRow) {
        let mut held = locked(&self.held);
        if held.head.as_ref().is_some_and(|it| it.position == position) {
            held.revision = Some(row.revision);
        }
    }

    fn open_head(&self, sealed: &[u8]) -> Result<Head, Fault> {
        if sealed.starts_with(layout::MOVED) {
            return Err(Fault::Moved);
        }
        Head::open(&self.records, &self.history, sealed)
    }

    fn read_terms(&self) -> Result<Terms, StoreError> {
        let entry = self.copy.get(layout::TERMS)?;
        Terms::open(&self.records, &entry.ok_or(StoreError::Damaged)?)
    }

    /// Writes one verified commit to the copy. The caller holds `writing`.
    async fn apply(
        &self,
        mut rows: Vec<(Vec<u8>, Option<Entry>)>,
        (head, sealed): (Head, Vec<u8>),
        revision: Revision,
    ) -> Result<(), StoreError> {
        let mut tables: Vec<u8> = rows.iter().filter_map(|it| it.0.first().copied()).collect();
        tables.dedup();
        rows.push(layout::head_row(&head, sealed));
        let rows = Box::new(rows.into_iter().map(Ok));
        let _applying = self.applying.lock().await;
        self.copy.overwrite(rows).await?;
        self.announce(head, revision, Some(&tables))
    }

    /// Notifies the observer, and then the subscribers, that the copy has reached `head`.
    fn announce(
        &self,
        head: Head,
        revision: Revision,
        tables: Option<&[u8]>,
    ) -> Result<(), StoreError> {
        let before = self.progress();
        let is_same_term = before.position.term == head.position.term;
        let terms = match is_same_term {
            true => None,
            false => Some(self.read_terms()?),
        };
        if let Some(observe) = self.observer.get() {
            observe(&Applied {
                position: head.position,
                notes: tables.and(head.notes.as_deref()),
                tables,
                is_own: is_same_term && before.is_leading,
            });
        }
        if let Some(terms) = terms {
            let mut held = locked(&self.held);
            // Both are replaced under one lock, so that `relation_to` never sees a head with the
            // terms of another head.
            (held.terms, held.head) = (terms, Some(Arc::new(head.clone())));
        }
        self.publish(head, Some(revision));
        Ok(())
    }

    fn publish(&self, head: Head, revision: Option<Revision>) {
        let (position, leader) = (head.position, head.leader);
        let mut held = locked(&self.held);
        (held.head, held.revision) = (Some(Arc::new(head)), revision);
        drop(held);
        self.index.store(position.index, Ordering::Release);
        self.progress.send_modify(|progress| {
            progress.is_leading &= progress.position.term == position.term;
            (progress.position, progress.leader) = (position, Some(leader));
        });
    }
}

impl Engine for Replica {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        self.copy.get(key)
    }

    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError> {
        self.copy.scan(prefix, after, limit)
    }

    fn scan_each(
        &self,
        prefix: &[u8],
        after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Page<Option<Entry>>, StoreError> {
        self.copy.scan_each(prefix, after, limit)
    }

    fn commit(&self, commit: Commit) -> Pending {
        self.propose(commit, None, Room::Ordinary)
    }

    fn commit_with_note(&self, commit: Commit, note: &dyn Fn() -> Vec<u8>) -> Pending {
        self.propose(commit, Some(note()), Room::Ordinary)
    }

    fn commit_with_reserve(&self, commit: Commit, note: &dyn Fn() -> Vec<u8>) -> Pending {
        self.propose(commit, Some(note()), Room::Reserved)
    }

    fn health(&self) -> Health {
        self.copy.health()
    }

    fn is_full(&self) -> bool {
        self.copy.is_full()
    }

    fn measure(&self, key: &Secret<[u8; 32]>) -> Result<Measured, StoreError> {
        self.copy.measure(key)
    }

    fn attach_anchor(&self, anchor: Arc<dyn Anchor>, statement: Statement) -> Pending {
        self.copy.attach_anchor(anchor, statement)
    }

    fn alarm(&self) -> Arc<Notify> {
        self.copy.alarm()
    }

    fn renew_statement(&self) -> Pending {
        self.copy.renew_statement()
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
