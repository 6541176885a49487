//! The audit log on disk (docs/design/audit.md). A record is written to the operating system before
//! its call's response is sent, and synced at most 10 ms later. Records form a hash chain, and the
//! key process signs checkpoints of it.
//!
//! A record that cannot be written fails its call, and a failed sync aborts the process. Writing
//! never waits for the key process.
//!
//! Terms of this module and its children:
//!
//! - A *segment* is one file of the log. It consists of *frames*, such as a header, records and
//!   checkpoints.
//! - The *link* of a frame is the hash of the chain up to and including that frame.
//! - A *checkpoint* is a signature over the number of records and the link of the last record.
//! - The *keeper* is the background thread that syncs the log and requests checkpoints.
//! - The *reserve* is preallocated disk space that keeps the log writable on a full disk.
//! - The *witness* is a file outside the log's folder that notes where the log ends.
//! - The *outbox* is a table of the store in which the records of changes wait for the log.
//! - *Pruning* removes the oldest segments.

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
use known::KnownEvents;
use replacement::Fork;
use reserve::{Reason, Reserve};
use signing::Signing;
use status::SharedStatus;
use witness::Witness;
use writer::{Done, Writer};

use crate::threads::sharded::locked;
use crate::threads::workers::{self, WORKERS_MAX};

/// The maximum number of records that are queued for writing.
const WAITING_MAX: usize = 4096;
/// The capacity of the keeper thread's queue of signatures, wake-ups and flush requests.
const MESSAGES_MAX: usize = 64;

/// The durability that a record must reach before its call's response is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// It is written to the operating system, so a crash of the process cannot lose it.
    Written,
    /// It is synced to disk.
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

/// A callback that receives each encoded record that the log accepts.
pub type Observer = Box<dyn Fn(&[u8], Arrival) + Send + Sync>;

/// The record could not be written, so the call that it describes must fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotWritten;

/// The settings of the audit log.
#[derive(Clone, Copy, Debug)]
pub struct AuditOptions {
    /// The maximum disk space that is preallocated for use while the disk is full, in bytes.
    pub reserve_bytes: u64,
}

impl AuditOptions {
    /// The settings for production, with a reserve of 64 MiB.
    pub const SERVER: Self = Self {
        reserve_bytes: 64 << 20,
    };
    /// The settings for development, with a reserve of 4 MiB.
    pub const DEVELOPMENT: Self = Self {
        reserve_bytes: 4 << 20,
    };
}

/// The handle for appending to the audit log. Dropping it writes and syncs all queued records.
pub struct AuditLog {
    folder: PathBuf,
    /// Changes only while the writer is locked.
    origin: Mutex<Origin>,
    damaged: Vec<(PathBuf, Metadata)>,
    /// Held while the witness is written, so that a note of an older end of the log never
    /// overwrites the note of a newer end.
    noting: Mutex<()>,
    messages: Option<Arc<mpsc::SyncSender<Message>>>,
    signing: Arc<Signing>,
    shared: Arc<Shared>,
    known: Mutex<KnownEvents>,
    observer: OnceLock<Observer>,
    keeper: Option<JoinHandle<()>>,
}

/// The ID of the log that this process writes, and the position of the process's first write.
#[derive(Clone, Copy)]
struct Origin {
    id: [u8; 16],
    start: LogPosition,
}

/// The state that writers share with the keeper thread.
struct Shared {
    writer: Mutex<Writer>,
    cells: Arc<SharedStatus>,
    /// The queued records. The first record of a batch spawns a task to write it. Records that are
    /// queued before that task runs join the batch, and are written together. Each worker thread
    /// has its own batch, and all other threads share one more.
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
    /// Opens the log in `folder`, creating the folder if necessary. A new segment continues from
    /// the last intact frame, and any bytes that a crash left after that frame stay untouched. If
    /// the folder no longer has the last frame that the witness names, the chain continues from
    /// that frame instead, and the status reports a lost end. On a full disk it appends to the last
    /// segment, if that is intact.
    ///
    /// # Errors
    /// If the folder cannot be read, or no segment can be started.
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
            // Store the loss now. Otherwise the next start could find only the new segment, and
            // conclude that the missing segments before it were pruned.
            if let Err(error) = witness.write(folder) {
                tracing::warn!(%error, "cannot note that the audit log has lost its end");
            }
        }
        let mut chain = match ending.chain.take() {
            Some(chain) => chain,
            None => Chain::new(env.random_bytes()),
        };
        let id = chain.writer();
        let cells = Arc::new(SharedStatus::new(Arc::clone(&env.clock)));
        let now = env.clock.now();
        let segment = opening::first_segment(folder, &ending, &mut chain, &mut reserve, now)?;
        cells.begin(chain.sequence(), ending.last_checkpoint, reserve.state());
        let start = match segment.is_resumed() {
            true => segment.end(),
            false => LogPosition::start_of(segment.number()),
        };
        for (path, found) in &mut ending.damaged {
            // Freeing the reserve of a segment changes its file's metadata, so read that again.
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
            known: Mutex::new(KnownEvents::new(ending.event_ids)),
            observer: OnceLock::new(),
            keeper: Some(keeper),
        })
    }

    /// Returns the folder that holds the segments.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the damaged segments that opening the log found, with their metadata at that time.
    pub fn damaged_segments(&self) -> &[(PathBuf, Metadata)] {
        &self.damaged
    }

    /// Appends one record's payload.
    ///
    /// # Errors
    /// [`NotWritten`] if the payload is not a valid record, the queue is full, or the write fails.
    pub async fn append(&self, payload: Vec<u8>, durability: Durability) -> Result<(), NotWritten> {
        let wait = self.send(payload, durability, Claim::Ordinary, Arrival::Direct)?;
        wait.await.map_err(|_| NotWritten)?
    }

    /// Appends a record durably. On a full disk, it may use the part of the reserve that `claim`
    /// permits.
    ///
    /// # Errors
    /// The same as [`AuditLog::append`].
    pub async fn append_reserved(&self, payload: Vec<u8>, claim: Claim) -> Result<(), NotWritten> {
        let wait = self.send(payload, Durability::Synced, claim, Arrival::Direct)?;
        wait.await.map_err(|_| NotWritten)?
    }

    /// Appends records from the outbox, without a separate sync for each. On success, all are on
    /// disk.
    ///
    /// # Errors
    /// [`NotWritten`] if one of them fails; others may have been written.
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

    /// Appends pairs of event ID and payload as [`AuditLog::append_all`] does. It skips the records
    /// that the log already holds: those that an earlier call appended, and those that were found
    /// at the end of the log when it was opened.
    ///
    /// # Errors
    /// The same as [`AuditLog::append_all`].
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

    /// Returns the ID that distinguishes this log from those of other nodes. A restored backup
    /// keeps it.
    pub fn id(&self) -> [u8; 16] {
        locked(&self.origin).id
    }

    /// Returns the start of the first segment to which this process has written. After a start on a
    /// full disk, that segment begins with records of earlier processes.
    pub fn opened_at(&self) -> LogPosition {
        LogPosition::start_of(locked(&self.origin).start.segment)
    }

    /// Replaces a log that was reverted, as by a return to a disk snapshot. It is for when the
    /// store adopts changes from another run of this server, whose log had reached `last_segment`.
    /// Call it before the store's records are opened. It blocks, and its effect is durable.
    ///
    /// # Errors
    /// The same as [`AuditLog::replace`].
    pub fn replace_reverted(&self, env: &Env, last_segment: u64) -> io::Result<()> {
        let fork = Fork {
            log: self.id(),
            at: self.opened_at(),
            reached: self.opened_at().max(LogPosition::start_of(last_segment)),
            is_delivery_ambiguous: true,
        };
        self.replace(env, fork)
    }

    /// Continues in a new log with a new ID, which begins with the records that follow `fork`. It
    /// blocks, and does nothing if the log that `fork` names has already been replaced.
    ///
    /// # Errors
    /// If the new log cannot be written, or a backup or pruning is using the segments. The log is
    /// then unchanged.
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

    /// Continues in a new segment if the open segment's file was removed, renamed, shortened or
    /// replaced, and returns whether any of that happened. It blocks.
    pub fn leave_displaced_segment(&self) -> bool {
        let is_displaced = self.shared.writer().leave_displaced_segment();
        if is_displaced {
            // The reserve may have been freed to make room for the new segment, and the keeper must
            // then restore it.
            self.shared.call_keeper();
        }
        is_displaced
    }

    /// Writes the durable end to the witness, so that the next start can check that the log still
    /// reaches it. It blocks.
    ///
    /// # Errors
    /// If the witness cannot be written.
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

    /// If the log has lost its last frames, returns the [`Fork`] to pass to [`AuditLog::replace`].
    /// It blocks.
    ///
    /// # Errors
    /// If the remains of the segment in which the log ended cannot be read.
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
    /// The same as [`AuditLog::note_end`].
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

    /// Forgets these event IDs. Call it once their outbox entries are deleted, because the records
    /// can then no longer arrive a second time.
    pub(crate) fn forget_known<'i>(&self, event_ids: impl Iterator<Item = &'i String>) {
        self.known().forget(event_ids);
    }

    /// Forgets the event IDs that were found when the log was opened. Call it once the outbox holds
    /// none of those records.
    pub(crate) fn forget_start(&self) {
        self.known().forget_start();
    }

    /// Returns whether `payload` is a record within the size limit.
    pub(crate) fn fits_size_limit(payload: &[u8]) -> bool {
        let is_record = PayloadKind::of(payload) == Some(PayloadKind::Record);
        is_record && payload.len() <= PAYLOAD_BYTES_MAX
    }

    /// Passes all further records to `observer`, unless the log already has an observer.
    pub fn observe_with(&self, observer: Observer) {
        self.observer.get_or_init(|| observer);
    }

    /// Makes `signer` sign checkpoints, including for records that are already written.
    pub fn set_signer(&self, signer: Arc<dyn CheckpointSigner>) {
        self.signing.set(Some(signer));
        self.shared.call_keeper();
    }

    /// Stops signing checkpoints, as when the domain is sealed.
    pub fn clear_signer(&self) {
        self.signing.set(None);
    }

    /// Waits until all appended records are synced and, unless the signer fails to reply, covered
    /// by a checkpoint.
    ///
    /// # Errors
    /// [`NotWritten`] if the keeper's queue is full.
    pub async fn settle(&self) -> Result<(), NotWritten> {
        let messages = self.messages.as_ref().ok_or(NotWritten)?;
        self.shared.write_all_batches();
        let (done, wait) = oneshot::channel();
        let sent = messages.try_send(Message::Settle(done));
        sent.map_err(|_| NotWritten)?;
        wait.await.map_err(|_| NotWritten)?
    }

    /// Starts a new segment if the open one has reached the current limits on age or size. From
    /// then on, `limits` apply instead. Returns a number that changes whenever a segment begins.
    pub fn limit_segments(&self, limits: SegmentLimits) -> u64 {
        self.shared.writer().limit_segments(limits)
    }

    /// Starts a new segment. On a full disk, that is postponed until there is room. If starting it
    /// fails, this logs the cause and continues in the current segment.
    pub fn begin_segment(&self) {
        self.leave_segment(Reason::Routine);
    }

    /// As [`AuditLog::begin_segment`], but a full disk does not postpone it as long as the reserve
    /// still has the space for the next segment.
    pub fn begin_segment_for_pruning(&self) {
        self.leave_segment(Reason::Pruning);
    }

    /// Allocates the missing part of the reserve now. Call it after freeing disk space, before
    /// another program can take that space.
    pub fn retake_reserve(&self) {
        self.shared.writer().retake_reserve();
        self.shared.call_keeper();
    }

    fn leave_segment(&self, reason: Reason) {
        self.shared.writer().begin_segment(reason);
        // If the reserve is no longer fully allocated, the keeper keeps trying to restore it.
        self.shared.call_keeper();
    }

    /// Sets the number of unreadable outbox entries that the status reports.
    pub(crate) fn set_unreadable_entries(&self, entries: u64) {
        self.shared.cells.set_unreadable_entries(entries);
    }

    /// Returns the current status of the log.
    pub fn status(&self) -> AuditStatus {
        self.shared.cells.status()
    }

    /// Returns whether the reserve is fully allocated. Ordinary changes are refused while it is
    /// not.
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
        if !Self::fits_size_limit(&payload) || !self.shared.cells.enter_queue(WAITING_MAX) {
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
            // This runs after the other ready tasks, which may add to the batch first.
            strongroom_workers::spawn(async move { shared.write_batch(number) });
        }
        Ok(wait)
    }

    fn known(&self) -> MutexGuard<'_, KnownEvents> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for AuditLog {
    fn drop(&mut self) {
        // The runtimes that would write these batches may have shut down.
        self.shared.write_all_batches();
        self.messages = None;
        if let Some(keeper) = self.keeper.take() {
            // Wait for the final sync, so that the next open finds the whole log.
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

    /// Returns whether `entry` is the first of its batch, in which case the caller must schedule
    /// the write.
    fn add_to_batch(&self, number: usize, entry: Entry) -> bool {
        // Dropping the entry closes its channel, so its caller gets `NotWritten`.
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
        written.send_results();
    }

    fn write_all_batches(&self) {
        (0..self.batches.len()).for_each(|number| self.write_batch(number));
    }

    fn call_keeper(&self) {
        if let Some(messages) = self.messages.upgrade() {
            // If the queue is full, the keeper wakes up anyway.
            let _ = messages.try_send(Message::Wake);
        }
    }
}

type EventIds = HashSet<String>;

#[cfg(test)]
mod tests;
