//! Changes on their way to the disk. The service is asked to store them and says when it did; only then do they take effect,
//! and only then is anybody answered. What came meanwhile goes in the next transaction, together.

mod draft;
mod head;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, RwLock};

use strongroom_base::{Clock, Random};
use strongroom_hsm_api::Code;
use strongroom_hsm_api::application::Service;
use strongroom_hsm_api::control as api;
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::Malformed;

use crate::cluster::Cluster;
use crate::objects::Object;
use crate::read_set::ReadSet;
use crate::records::{Identity, Record, Records, Root, identity};
use crate::sealing::IDENTITY_LENGTH;
use draft::Draft;

pub(crate) use head::Head;

/// The most changes that wait.
const WAITING_MAX: usize = 4096;
/// No content has this identity.
const NOTHINGS: Identity = [0; IDENTITY_LENGTH];

/// A new state of one record.
pub(crate) struct Edit {
    /// The name of the record.
    id: u64,
    /// What the change was worked out from; nothing of a new record. If the record is another one by then, the change is
    /// worked out again.
    follows: Option<Identity>,
    /// The record; nothing when it ends.
    record: Option<Record>,
}

impl Edit {
    /// A new record.
    pub(crate) fn create(record: Record) -> Self {
        Self {
            id: record.id(),
            follows: None,
            record: Some(record),
        }
    }

    /// A record that was worked out from what `records` have now: they must not have been let go since.
    pub(crate) fn put(records: &Records, record: Record) -> Self {
        let id = record.id();
        Self {
            id,
            follows: records.identity(id).copied(),
            record: Some(record),
        }
    }

    /// An object that was worked out from `base`, or its end.
    pub(crate) fn replace(records: &Records, base: &Arc<Object>, object: Option<Object>) -> Self {
        let id = base.handle;
        let present = records.object(id);
        let is_present = present.is_some_and(|present| Arc::ptr_eq(present, base));
        let identity = records.identity(id).filter(|_| is_present);
        Self {
            id,
            follows: Some(identity.copied().unwrap_or(NOTHINGS)),
            record: object.map(|object| Record::Object(Arc::new(object))),
        }
    }

    /// The end of a record that `records` have now.
    pub(crate) fn end(records: &Records, id: u64) -> Self {
        Self {
            id,
            follows: records.identity(id).copied(),
            record: None,
        }
    }

    /// Whether the edit changes users, policies or trust anchors.
    pub(crate) fn affects_access(&self, records: &Records) -> bool {
        records.affects_access(self.id, self.record.as_ref())
    }

    /// Whether the edit writes a key whose quorum relies on other users.
    pub(crate) fn writes_quorum_key(&self) -> bool {
        matches!(&self.record, Some(Record::Object(key)) if key.quorum(Service::KeyManagement) > 0)
    }

    fn creates_object(&self) -> bool {
        self.follows.is_none() && matches!(self.record, Some(Record::Object(_)))
    }
}

/// Something for the audit log.
pub(crate) struct Happened {
    /// As AWS CloudHSM's log names it.
    pub(crate) operation: &'static str,
    pub(crate) outcome: u16,
    pub(crate) user: String,
    pub(crate) subject: String,
    pub(crate) object: u64,
}

/// What belongs together: all of it is stored, or nothing.
pub(crate) struct Change {
    pub(crate) edits: Vec<Edit>,
    pub(crate) reads: ReadSet,
    pub(crate) event: Option<Happened>,
    /// Told how it went.
    pub(crate) done: Box<dyn FnOnce(Result<(), Undone>) + Send>,
}

impl Change {
    /// A change that only adds `event` to the audit log.
    pub(crate) fn audit(
        event: Happened,
        done: impl FnOnce(Result<(), Undone>) + Send + 'static,
    ) -> Self {
        Self {
            edits: Vec::new(),
            reads: ReadSet::default(),
            event: Some(event),
            done: Box::new(done),
        }
    }
}

/// Why a change did not happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Undone {
    /// A record was changed by somebody else: work the change out again.
    Overtaken,
    /// It could not be stored.
    NotStored,
}

impl From<Undone> for ErrorCode {
    fn from(_: Undone) -> Self {
        Self::DeviceError
    }
}

/// The changes of a cluster.
pub(crate) struct Changes {
    desk: Mutex<Desk>,
    came: Condvar,
    /// Set under the lock of the desk. From then on only the zeroization is committed.
    is_zeroized: AtomicBool,
    is_over: AtomicBool,
}

struct Desk {
    head: Head,
    waiting: VecDeque<Change>,
    /// Requests to zeroize. They are offered to the service until it confirms them.
    zeroizations: VecDeque<Change>,
    /// What the service has and has not confirmed.
    given: Option<Given>,
}

impl Desk {
    fn settle(&mut self, sequence: u64) -> Result<Given, Code> {
        let given = self.given.take_if(|given| given.head.sequence == sequence);
        given.ok_or(Code::NothingPending)
    }

    /// Puts the changes of an uncommitted transaction back at the front of their queue.
    fn requeue(&mut self, given: Given) {
        let queue = match given.is_last {
            true => &mut self.zeroizations,
            false => &mut self.waiting,
        };
        for change in given.changes.into_iter().rev() {
            queue.push_front(change);
        }
    }

    fn len(&self) -> usize {
        self.waiting.len() + self.zeroizations.len()
    }
}

struct Given {
    head: Head,
    changes: Vec<Change>,
    /// The identities of new states, in the order of the changes and their edits.
    identities: Vec<Identity>,
    /// Whether they tell that the HSM was wiped.
    is_last: bool,
}

impl Changes {
    /// Those that follow `head`.
    pub(crate) fn after(head: Head) -> Self {
        let desk = Desk {
            head,
            waiting: VecDeque::new(),
            zeroizations: VecDeque::new(),
            given: None,
        };
        Self {
            desk: Mutex::new(desk),
            came: Condvar::new(),
            is_zeroized: AtomicBool::new(false),
            is_over: AtomicBool::new(false),
        }
    }

    /// Takes in a change; it is told how it went, perhaps at once.
    pub(crate) fn ask(&self, change: Change) {
        let mut desk = self.desk();
        if desk.waiting.len() >= WAITING_MAX || self.is_zeroized() {
            drop(desk);
            return (change.done)(Err(Undone::NotStored));
        }
        desk.waiting.push_back(change);
        drop(desk);
        self.came.notify_one();
    }

    /// The number of changes that the service has not taken yet.
    pub(crate) fn backlog(&self) -> usize {
        self.desk().len()
    }

    /// Zeroizes the HSM. It stops serving at once, and calls `reply` when the service has durably
    /// recorded that it must never start again. Other HSMs of the cluster are not affected.
    pub(crate) fn zeroize(&self, event: Happened, reply: impl FnOnce() + Send + 'static) {
        let mut desk = self.desk();
        self.is_zeroized.store(true, Ordering::Release);
        desk.zeroizations
            .push_back(Change::audit(event, |_| reply()));
        drop(desk);
        self.came.notify_one();
    }

    /// Whether the HSM was wiped.
    pub(crate) fn is_zeroized(&self) -> bool {
        self.is_zeroized.load(Ordering::Acquire)
    }

    /// Whether it was, and the service knows: there is nothing left to do.
    pub(crate) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Acquire)
    }

    /// Takes in what another HSM of the cluster had stored. Changes of this one that are on their way go back to those that
    /// wait.
    ///
    /// # Errors
    /// [`Code::AnchorRefused`] when they are not the next ones; [`Code::TokenRefused`] when a record is none. Nothing changes.
    pub(crate) fn apply(
        &self,
        changes: &api::Apply<'_>,
        records: &RwLock<Records>,
        cluster: &Cluster,
    ) -> Result<(), Code> {
        let opened = changes.records.0.iter().map(|stored| {
            let record = Record::open(&cluster.records, stored.id, stored.value).ok()?;
            Some((record, identity(stored.value)?))
        });
        let opened: Vec<_> = opened.collect::<Option<_>>().ok_or(Code::TokenRefused)?;
        let mut desk = self.desk();
        let mut records = records.write().unwrap_or_else(PoisonError::into_inner);
        let key = &cluster.heads;
        let without = |root: Root, id: u64| match records.identity(id) {
            Some(identity) => root.without(key, id, identity),
            None => root,
        };
        let root = changes
            .deleted
            .0
            .iter()
            .fold(desk.head.root, |root, id| without(root, *id));
        let root = opened.iter().fold(root, |root, (record, identity)| {
            without(root, record.id()).with(key, record.id(), identity)
        });
        let head = Head::read(changes.head, key, root).map_err(|Malformed| Code::AnchorRefused)?;
        if head.sequence != changes.sequence || head.sequence != desk.head.sequence.wrapping_add(1)
        {
            return Err(Code::AnchorRefused);
        }
        for id in &changes.deleted.0 {
            records.remove(*id);
        }
        for (record, identity) in opened {
            records.put(record, identity);
        }
        desk.head = head;
        if let Some(given) = desk.given.take() {
            desk.requeue(given);
        }
        drop((records, desk));
        self.came.notify_one();
        Ok(())
    }

    /// Blocks until there are changes, or a transaction is unsettled.
    pub(crate) fn wait(&self) {
        let is_idle = |desk: &mut Desk| desk.len() == 0 && desk.given.is_none();
        drop(self.came.wait_while(self.desk(), is_idle));
    }

    /// Returns the next transaction, or `None` if no valid change is waiting.
    ///
    /// # Errors
    /// [`Code::ChangePending`] while the previous one is neither confirmed nor abandoned.
    pub(crate) fn take(
        &self,
        records: &RwLock<Records>,
        cluster: &Cluster,
        clock: &dyn Clock,
        random: &dyn Random,
    ) -> Result<Option<api::Changes>, Code> {
        let mut desk = self.desk();
        if desk.given.is_some() {
            return Err(Code::ChangePending);
        }
        let records = records.read().unwrap_or_else(PoisonError::into_inner);
        let mut draft = Draft::after(desk.head, &records, cluster, random);
        draft.given.is_last = self.is_zeroized();
        let (rejected, reason) = if draft.given.is_last {
            draft.fill(&mut desk.zeroizations);
            (desk.waiting.drain(..).collect(), Undone::NotStored)
        } else {
            (draft.fill(&mut desk.waiting), Undone::Overtaken)
        };
        let has_changes = !draft.given.changes.is_empty();
        let changes = has_changes.then(|| draft.finish(clock, &mut desk));
        drop((records, desk));
        for change in rejected {
            (change.done)(Err(reason));
        }
        Ok(changes)
    }

    /// The changes of this sequence are stored: they take effect.
    ///
    /// # Errors
    /// [`Code::NothingPending`] when none of this sequence were given.
    pub(crate) fn confirm(&self, sequence: u64, records: &RwLock<Records>) -> Result<(), Code> {
        let mut desk = self.desk();
        let given = desk.settle(sequence)?;
        desk.head = given.head;
        let mut identities = given.identities.into_iter();
        let mut answers = Vec::with_capacity(given.changes.len());
        let mut records = records.write().unwrap_or_else(PoisonError::into_inner);
        for change in given.changes {
            for edit in change.edits {
                match edit.record {
                    Some(record) => {
                        let identity = identities.next().ok_or(Code::Failed)?;
                        records.put(record, identity);
                    }
                    None => records.remove(edit.id),
                }
            }
            answers.push(change.done);
        }
        drop((records, desk));
        answers.into_iter().for_each(|done| done(Ok(())));
        // The process may exit from here on, so the replies go first.
        self.is_over.fetch_or(given.is_last, Ordering::Release);
        Ok(())
    }

    /// The changes of this sequence are not stored. They fail, but a zeroization is offered again.
    ///
    /// # Errors
    /// As of [`Changes::confirm`].
    pub(crate) fn abandon(&self, sequence: u64) -> Result<(), Code> {
        let mut desk = self.desk();
        let given = desk.settle(sequence)?;
        if given.is_last {
            desk.requeue(given);
            return Ok(());
        }
        drop(desk);
        for change in given.changes {
            (change.done)(Err(Undone::NotStored));
        }
        Ok(())
    }

    fn desk(&self) -> MutexGuard<'_, Desk> {
        self.desk.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
