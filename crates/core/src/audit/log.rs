//! The audit log on disk (docs/design/audit.md): records in the operating system's hands before the reply they
//! tell of, synced at most 10 ms later, chained, and signed for by the key process. A record that cannot be
//! written fails its call; a failed sync ends the process. Nothing here waits for the key process.

mod compressed;
pub mod content;
pub mod continuity;
mod ending;
pub mod excerpt;
mod keeper;
mod known;
mod opening;
pub mod replacement;
mod reserve;
pub mod segments;
pub mod shrinking;
mod signing;
mod space;
mod status;
mod witness;
mod writer;

pub use reserve::{Claim, ReserveState};
pub use segments::{LogPosition, segments};
pub use signing::{CheckpointSigner, Signature, SignatureAnswer, ToSign};
pub use status::{AuditStatus, LastCheckpoint};
pub use witness::{END_FILE, lost_end};

use std::collections::HashSet;
use std::fs::Metadata;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak, mpsc};
use std::thread::JoinHandle;

use strongroom_audit::log::{Chain, PAYLOAD_BYTES_MAX, PayloadKind, SegmentLimits};
use strongroom_base::Env;
use strongroom_store::make_folder;
use tokio::sync::oneshot;

use ending::Ending;
use keeper::{Keeper, Message};
use known::Known;
use replacement::Fork;
use reserve::{Reason, Reserve};
use signing::Signing;
use status::Cells;
use witness::Witness;
use writer::{Done, Writer};

use crate::threads::sharded::locked;
use crate::threads::workers::{self, WORKERS_MAX};

/// The most records that wait to be written.
const WAITING_MAX: usize = 4096;
/// Room in the keeper's queue: answers of the key process, calls to look around, and to settle.
const MESSAGES_MAX: usize = 64;

/// What must have happened to a record before its call is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// It is in the operating system's hands: a crash of the process cannot lose it.
    Written,
    /// It is on the disk.
    Synced,
}

/// How a record reaches the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// From the call or job that created it.
    Direct,
    /// From the outbox, after it was committed with a change.
    Committed,
}

/// Sees each encoded record that the log accepts.
pub type Observer = Box<dyn Fn(&[u8], Arrival) + Send + Sync>;

/// The record could not be written: the call it tells of must not succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotWritten;

/// What may differ between servers.
#[derive(Clone, Copy, Debug)]
pub struct AuditOptions {
    /// The most that is kept allocated for a full disk, in bytes.
    pub reserve_bytes: u64,
}

impl AuditOptions {
    /// A server's: 64 MiB.
    pub const SERVER: Self = Self {
        reserve_bytes: 64 << 20,
    };
    /// For development: 4 MiB.
    pub const DEVELOPMENT: Self = Self {
        reserve_bytes: 4 << 20,
    };
}

/// The open end of the audit log. When it is dropped, what waits is written and synced.
pub struct AuditLog {
    folder: PathBuf,
    /// Changes only while the writer is locked.
    origin: Mutex<Origin>,
    damaged: Vec<(PathBuf, Metadata)>,
    /// Held while the witness is written, so that an older end never replaces a newer one.
    noting: Mutex<()>,
    messages: Option<Arc<mpsc::SyncSender<Message>>>,
    signing: Arc<Signing>,
    shared: Arc<Shared>,
    known: Mutex<Known>,
    observer: OnceLock<Observer>,
    keeper: Option<JoinHandle<()>>,
}

/// The log that this process writes, and the position of its first write.
#[derive(Clone, Copy)]
struct Origin {
    id: [u8; 16],
    start: LogPosition,
}

/// What writers and the keeper share.
struct Shared {
    writer: Mutex<Writer>,
    cells: Arc<Cells>,
    /// Records of one turn of a runtime, which are written at once: for each worker, and for everybody else.
    batches: [Mutex<Vec<Entry>>; 1 + WORKERS_MAX],
    messages: Weak<mpsc::SyncSender<Message>>,
}

/// A record that waits to be written.
struct Entry {
    payload: Vec<u8>,
    durability: Durability,
    claim: Claim,
    done: Done,
}

impl AuditLog {
    /// Opens the log in `folder`, which is made if need be, in a segment of its own that goes on from the last
    /// intact frame: what a crash left behind it stays as it is. If the folder lacks the end that
    /// [`AuditLog::note_end`] noted, the log goes on from that end instead, and reports it as lost. On a full
    /// disk it continues the last segment, if that is intact.
    ///
    /// # Errors
    /// When the folder cannot be read, or no segment can be begun.
    pub fn open(folder: &Path, env: &Env, options: AuditOptions) -> io::Result<Self> {
        make_folder(folder)?;
        replacement::finish(folder)?;
        let mut reserve = Reserve::new(folder, options.reserve_bytes);
        let mut ending = Ending::read(folder)?;
        let mut witness = Witness::read(folder)?.filter(|witness| !witness.end.is_replaced(folder));
        if let Some(witness) = &mut witness
            && witness.end.is_missing(folder)?
        {
            let end = witness.end;
            (ending.chain, ending.last_checkpoint) = (Some(end.chain()), None);
            ending.intact_length = None;
            ending.last_number = ending.last_number.max(end.position.segment);
            witness.lost.get_or_insert(end);
            // Otherwise the next start could take the new segment for the rest of a pruned log.
            if let Err(error) = witness.write(folder) {
                tracing::warn!(%error, "cannot note that the audit log has lost its end");
            }
        }
        let mut chain = match ending.chain.take() {
            Some(chain) => chain,
            None => Chain::new(env.random_bytes()),
        };
        let id = chain.writer();
        let cells = Arc::new(Cells::new(Arc::clone(&env.clock)));
        let now = env.clock.now();
        let segment = opening::first_segment(folder, &ending, &mut chain, &mut reserve, now)?;
        cells.begin(chain.sequence(), ending.last_checkpoint, reserve.state());
        let start = match segment.is_resumed() {
            true => segment.end(),
            false => LogPosition::start_of(segment.number()),
        };
        for (path, found) in &mut ending.damaged {
            // The release of a reserve changes the status of its file.
            *found = path.metadata()?;
        }

        let (sender, messages) = mpsc::sync_channel(MESSAGES_MAX);
        let sender = Arc::new(sender);
        let signing = Arc::new(Signing::new(Arc::downgrade(&sender)));
        let signed = ending.last_checkpoint.map_or(0, |last| last.sequence);
        let mut writer = Writer::new(segment, chain, signed, reserve, Arc::clone(&cells));
        writer.set_lost(witness.and_then(|witness| witness.lost));
        let shared = Arc::new(Shared {
            writer: Mutex::new(writer),
            cells,
            batches: std::array::from_fn(|_| Mutex::default()),
            messages: Arc::downgrade(&sender),
        });
        let keeper = Keeper::new(Arc::clone(&shared), Arc::clone(&signing));
        let thread = std::thread::Builder::new().name("audit".into());
        let keeper = thread.spawn(move || keeper.run(&messages))?;
        Ok(Self {
            folder: folder.to_owned(),
            origin: Mutex::new(Origin { id, start }),
            damaged: ending.damaged,
            noting: Mutex::default(),
            messages: Some(sender),
            signing,
            shared,
            known: Mutex::new(Known::new(ending.event_ids)),
            observer: OnceLock::new(),
            keeper: Some(keeper),
        })
    }

    /// Where its segments are.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the damaged segments that opening the log found, as they were then.
    pub fn damaged_segments(&self) -> &[(PathBuf, Metadata)] {
        &self.damaged
    }

    /// Appends one record's payload.
    ///
    /// # Errors
    /// [`NotWritten`] when it is no record's payload, too much waits, or it cannot be written.
    pub async fn append(&self, payload: Vec<u8>, durability: Durability) -> Result<(), NotWritten> {
        let wait = self.send(payload, durability, Claim::Ordinary, Arrival::Direct)?;
        wait.await.map_err(|_| NotWritten)?
    }

    /// Appends a record durably, with the part of the reserve that `claim` opens on a full disk.
    ///
    /// # Errors
    /// As of [`AuditLog::append`].
    pub async fn append_reserved(&self, payload: Vec<u8>, claim: Claim) -> Result<(), NotWritten> {
        let wait = self.send(payload, Durability::Synced, claim, Arrival::Direct)?;
        wait.await.map_err(|_| NotWritten)?
    }

    /// Appends committed records that share their syncs; all are on the disk when this succeeds.
    ///
    /// # Errors
    /// [`NotWritten`] when one of them is not written; others may be.
    pub async fn append_all<'p>(
        &self,
        payloads: impl Iterator<Item = &'p [u8]>,
    ) -> Result<(), NotWritten> {
        let records: Vec<_> = payloads
            .map(|payload| (payload.to_vec(), Durability::Synced))
            .collect();
        self.append_each(records, Arrival::Committed).await
    }

    /// Queues all `records`, then waits until each has reached its durability.
    ///
    /// # Errors
    /// [`NotWritten`] if one of them fails; others may have been written.
    pub async fn append_batch(
        &self,
        records: Vec<(Vec<u8>, Durability)>,
    ) -> Result<(), NotWritten> {
        self.append_each(records, Arrival::Direct).await
    }

    async fn append_each(
        &self,
        records: Vec<(Vec<u8>, Durability)>,
        arrival: Arrival,
    ) -> Result<(), NotWritten> {
        let waits: Vec<_> = records
            .into_iter()
            .map(|(payload, durability)| self.send(payload, durability, Claim::Ordinary, arrival))
            .collect::<Result<_, _>>()?;
        for wait in waits {
            wait.await.map_err(|_| NotWritten)??;
        }
        Ok(())
    }

    /// Appends records, each with its event id, as [`AuditLog::append_all`] does, but for those that the log is
    /// known to hold since they were moved before, or since the start.
    ///
    /// # Errors
    /// As of [`AuditLog::append_all`].
    pub(crate) async fn append_once(
        &self,
        records: &[(String, Vec<u8>)],
    ) -> Result<(), NotWritten> {
        let unknown: Vec<_> = {
            let known = self.known();
            let unknown = records.iter().filter(|(id, _)| !known.contains(id));
            unknown.collect()
        };
        self.append_all(unknown.iter().map(|(_, payload)| payload.as_slice()))
            .await?;
        self.add_known(records.iter().map(|(id, _)| id));
        Ok(())
    }

    /// Returns what tells this log from those of other nodes. A restored backup keeps it.
    pub fn id(&self) -> [u8; 16] {
        locked(&self.origin).id
    }

    /// Returns the start of the first segment to which this process has written. After a start on a
    /// full disk, that segment begins with records of earlier processes.
    pub fn opened_at(&self) -> LogPosition {
        LogPosition::start_of(locked(&self.origin).start.segment)
    }

    /// Replaces the log of a server whose store takes changes that another run made, whose log had
    /// reached `last_segment`. Call it before the records open. It blocks, and its effect is durable.
    ///
    /// # Errors
    /// As of [`AuditLog::replace`].
    pub fn replace_reverted(&self, env: &Env, last_segment: u64) -> io::Result<()> {
        let fork = Fork {
            log: self.id(),
            at: self.opened_at(),
            reached: self.opened_at().max(LogPosition::start_of(last_segment)),
            is_delivery_ambiguous: true,
        };
        self.replace(env, fork)
    }

    /// Continues in a new log, which begins with the records after `fork`. It blocks, and does nothing
    /// if that log is already replaced.
    ///
    /// # Errors
    /// If the new log cannot be written, or a backup or pruning uses the segments. The log is unchanged.
    pub fn replace(&self, env: &Env, fork: Fork) -> io::Result<()> {
        let mut writer = self.shared.writer();
        if fork.log != self.id() {
            return Ok(());
        }
        let mut trusted = locked(&self.origin).start;
        if let Some(lost) = writer.lost() {
            lost.set_foreign_aside(&self.folder)?;
            let next = lost.position.segment.saturating_add(1);
            trusted = trusted.max(LogPosition::start_of(next));
        }
        let (first, segment, chain) = replacement::run(env, &self.folder, fork, trusted)?;
        *locked(&self.origin) = Origin {
            id: chain.writer(),
            start: LogPosition::start_of(first),
        };
        writer.switch_to(segment, chain);
        drop(writer);
        self.shared.call_keeper();
        Ok(())
    }

    /// Returns the end of the durable frames, which no crash can change.
    pub fn durable_end(&self) -> LogPosition {
        self.shared.writer().durable.position
    }

    /// Continues in a new segment if the open one was removed, renamed, shortened or replaced, and
    /// returns whether it was. It blocks.
    pub fn leave_displaced_segment(&self) -> bool {
        let is_displaced = self.shared.writer().leave_displaced_segment();
        if is_displaced {
            // The reserve may have been released for the new segment.
            self.shared.call_keeper();
        }
        is_displaced
    }

    /// Notes the durable end outside the log's folder, for the next start to check. It blocks.
    ///
    /// # Errors
    /// If that file cannot be written.
    pub fn note_end(&self) -> io::Result<()> {
        let _noting = locked(&self.noting);
        let witness = {
            let writer = self.shared.writer();
            Witness {
                end: writer.durable,
                lost: writer.lost(),
            }
        };
        witness.write(&self.folder)
    }

    /// Returns the fork with which to [replace](AuditLog::replace) a log that has lost its end. It blocks.
    ///
    /// # Errors
    /// If the remains of that segment cannot be read.
    pub fn fork_of_lost_end(&self) -> io::Result<Option<Fork>> {
        let Some(lost) = self.shared.writer().lost() else {
            return Ok(None);
        };
        Ok(Some(Fork {
            log: lost.log,
            at: lost.fork(&self.folder)?,
            reached: lost.position,
            is_delivery_ambiguous: true,
        }))
    }

    /// Stops reporting a lost end, on a server that cannot replace its log. It blocks.
    ///
    /// # Errors
    /// As of [`AuditLog::note_end`].
    pub fn accept_lost_end(&self) -> io::Result<()> {
        self.shared.writer().set_lost(None);
        self.note_end()
    }

    /// Returns whether [`AuditLog::append_once`] would omit this record.
    pub(crate) fn is_known(&self, event_id: &str) -> bool {
        self.known().contains(event_id)
    }

    /// Makes [`AuditLog::append_once`] omit these records.
    pub(crate) fn add_known<'i>(&self, event_ids: impl Iterator<Item = &'i String>) {
        self.known().add(event_ids);
    }

    /// Forgets the ids of records that the log holds: they cannot come again.
    pub(crate) fn forget_known<'i>(&self, event_ids: impl Iterator<Item = &'i String>) {
        self.known().forget(event_ids);
    }

    /// Forgets the ids of the records that the log held at the start: the outbox holds none of them any more.
    pub(crate) fn forget_start(&self) {
        self.known().forget_start();
    }

    /// Whether `payload` can be appended at all.
    pub(crate) fn takes(payload: &[u8]) -> bool {
        let is_record = PayloadKind::of(payload) == Some(PayloadKind::Record);
        is_record && payload.len() <= PAYLOAD_BYTES_MAX
    }

    /// Shows all further records to `observer`, unless the log already has one.
    pub fn observe_with(&self, observer: Observer) {
        self.observer.get_or_init(|| observer);
    }

    /// From now on `signer` signs checkpoints, also of what was written before.
    pub fn set_signer(&self, signer: Arc<dyn CheckpointSigner>) {
        self.signing.set(Some(signer));
        self.shared.call_keeper();
    }

    /// From now on nothing is signed, as while the domain is sealed.
    pub fn clear_signer(&self) {
        self.signing.set(None);
    }

    /// Waits until everything appended is synced, and signed for unless nobody answers.
    ///
    /// # Errors
    /// [`NotWritten`] when too much waits.
    pub async fn settle(&self) -> Result<(), NotWritten> {
        let messages = self.messages.as_ref().ok_or(NotWritten)?;
        self.shared.write_all_batches();
        let (done, wait) = oneshot::channel();
        let sent = messages.try_send(Message::Settle(done));
        sent.map_err(|_| NotWritten)?;
        wait.await.map_err(|_| NotWritten)?
    }

    /// Starts a new segment if the limits in force call for one, and then replaces them. Returns a number that changes
    /// whenever a segment begins.
    pub fn limit_segments(&self, limits: SegmentLimits) -> u64 {
        self.shared.writer().limit_segments(limits)
    }

    /// Starts a new segment, on a full disk once there is room. If that fails, it logs the cause and
    /// continues in the current one.
    pub fn begin_segment(&self) {
        self.leave_segment(Reason::Routine);
    }

    /// As [`AuditLog::begin_segment`], but also on a full disk, if the reserve still has the space
    /// for a next segment.
    pub fn begin_segment_for_pruning(&self) {
        self.leave_segment(Reason::Pruning);
    }

    /// Allocates what the reserve lacks, before another program takes the space that was just freed.
    pub fn retake_reserve(&self) {
        self.shared.writer().retake_reserve();
        self.shared.call_keeper();
    }

    fn leave_segment(&self, reason: Reason) {
        self.shared.writer().begin_segment(reason);
        // The keeper looks for room if the reserve is no longer whole.
        self.shared.call_keeper();
    }

    /// Tells how many outbox entries cannot be read.
    pub(crate) fn set_passed_over(&self, entries: u64) {
        self.shared.cells.set_passed_over(entries);
    }

    /// How the log is.
    pub fn status(&self) -> AuditStatus {
        self.shared.cells.status()
    }

    /// Whether the reserve is whole: ordinary changes are refused while it is not.
    pub fn has_room(&self) -> bool {
        self.shared.cells.reserve() == ReserveState::Whole
    }

    fn send(
        &self,
        payload: Vec<u8>,
        durability: Durability,
        claim: Claim,
        arrival: Arrival,
    ) -> Result<oneshot::Receiver<Result<(), NotWritten>>, NotWritten> {
        if !Self::takes(&payload) || !self.shared.cells.enter_queue(WAITING_MAX) {
            return Err(NotWritten);
        }
        if let Some(observe) = self.observer.get() {
            observe(&payload, arrival);
        }
        let (done, wait) = oneshot::channel();
        let entry = Entry {
            payload,
            durability,
            claim,
            done,
        };
        let number = workers::number();
        if self.shared.add_to_batch(number, entry) {
            let shared = Arc::clone(&self.shared);
            // Runs when everything that can go on now has, and may have added to the batch.
            strongroom_workers::spawn(async move { shared.write_batch(number) });
        }
        Ok(wait)
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for AuditLog {
    fn drop(&mut self) {
        // Their runtimes may be gone.
        self.shared.write_all_batches();
        self.messages = None;
        if let Some(keeper) = self.keeper.take() {
            // Whoever opens the log next must find its end.
            let _ = keeper.join();
        }
    }
}

impl Shared {
    fn writer(&self) -> MutexGuard<'_, Writer> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn batch(&self, number: usize) -> Option<MutexGuard<'_, Vec<Entry>>> {
        let batch = self.batches.get(number)?;
        Some(batch.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Whether it is the first of its batch, which has to be written then.
    fn add_to_batch(&self, number: usize, entry: Entry) -> bool {
        // A record that is dropped is answered so.
        self.batch(number).is_some_and(|mut batch| {
            batch.push(entry);
            batch.len() == 1
        })
    }

    fn write_batch(&self, number: usize) {
        let batch = self
            .batch(number)
            .map(|mut batch| std::mem::take(&mut *batch));
        let entries = batch.unwrap_or_default();
        if entries.is_empty() {
            return;
        }
        self.cells.leave_queue(entries.len());
        let written = self.writer().write(entries);
        if written.calls_keeper {
            self.call_keeper();
        }
        written.tell();
    }

    fn write_all_batches(&self) {
        (0..self.batches.len()).for_each(|number| self.write_batch(number));
    }

    fn call_keeper(&self) {
        if let Some(messages) = self.messages.upgrade() {
            // With a full queue it looks around by itself.
            let _ = messages.try_send(Message::LookAround);
        }
    }
}

/// The event ids of records.
type EventIds = HashSet<String>;

#[cfg(test)]
mod tests;
