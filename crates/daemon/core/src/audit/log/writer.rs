//! Chains records and appends them to the open segment. It syncs only when it must, and leaves
//! routine syncs and checkpoints to the keeper thread.

use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use strongroom_audit::log::{
    Interner, InvalidPayload, LAG_RECORDS_MAX, Link, Rollover, SegmentLimits,
};
use strongroom_audit::{Chain, Checkpoint};
use strongroom_base::Instant;
use strongroom_store::make_folder;
use tokio::sync::oneshot;

use super::reserve::{Claim, Reason, Reserve};
use super::segments::Segment;
use super::space::is_full;
use super::status::SharedStatus;
use super::witness::End;
use super::{Durability, Entry, LastCheckpoint, NotWritten, ReserveState};

/// The interval between attempts to restore the reserve.
const RETAKE_PAUSE: Duration = Duration::from_secs(1);
/// The keeper starts a new segment when less room than this remains in the open segment, so that no
/// call has to wait for a new segment.
const ROOM_MIN: usize = 1 << 20;
/// A size that the record of a cryptographic operation rarely exceeds.
const RECORD_BYTES: usize = 256;

pub(super) type Done = oneshot::Sender<Result<(), NotWritten>>;

/// The state needed to append to the log.
pub(super) struct Writer {
    segment: Segment,
    chain: Chain,
    /// The segment's dictionary, in which values that recur in its records are stored once.
    interner: Interner,
    rollover: Rollover,
    reserve: Reserve,
    cells: Arc<SharedStatus>,
    /// The number of records that the last checkpoint covers.
    signed: u64,
    /// The end of the bytes that are on the disk.
    pub(super) durable: End,
    /// Where the log ended when its last written frames were first found missing from the folder.
    lost: Option<End>,
    /// Whether the segment's file was removed, renamed, shortened or replaced, so that readers
    /// would not find data that is appended to it.
    is_displaced: bool,
    /// Whether the segment stays open only because the disk is full.
    is_overdue: bool,
    /// The callers that wait for the next sync.
    pub(super) waiting: Vec<Done>,
    /// The time of the oldest write that no sync has started to cover.
    pub(super) unsynced_since: Option<Instant>,
    /// The time of the oldest record for which no checkpoint has been requested.
    pub(super) unsigned_since: Option<Instant>,
    /// The time of the next attempt to restore the reserve.
    pub(super) retake_at: Option<Instant>,
}

/// The results of a write, which are sent after the writer's lock is released.
#[derive(Default)]
pub(super) struct Written {
    answers: Vec<(Done, Result<(), NotWritten>)>,
    /// Whether the keeper must be woken for new work.
    pub(super) calls_keeper: bool,
}

/// Records that are appended in a single write.
struct Run {
    before: Chain,
    /// The number of dictionary entries before these records. If the write fails, the dictionary is
    /// cut back to it.
    known: usize,
    claim: Claim,
    bytes: Vec<u8>,
    entries: Vec<(Durability, Done)>,
}

/// Written data that is not yet synced, and the callers that wait for it.
pub(super) struct Unsynced {
    pub(super) file: Arc<File>,
    pub(super) end: End,
    pub(super) waiting: Vec<Done>,
}

impl Writer {
    pub(super) fn new(
        segment: Segment,
        chain: Chain,
        signed: u64,
        reserve: Reserve,
        cells: Arc<SharedStatus>,
    ) -> Self {
        let mut writer = Self {
            durable: End::of(&chain, segment.end()),
            lost: None,
            is_displaced: false,
            is_overdue: segment.is_resumed(),
            segment,
            interner: Interner::new(&chain),
            rollover: Rollover::default(),
            chain,
            reserve,
            cells,
            signed,
            waiting: Vec::new(),
            unsynced_since: None,
            unsigned_since: None,
            retake_at: None,
        };
        writer.note_reserve();
        writer
    }

    // --- Records ---

    /// Appends `entries`, in as few writes as segments allow.
    pub(super) fn write(&mut self, entries: Vec<Entry>) -> Written {
        self.roll_over_if_due();
        let mut written = Written::default();
        let mut run = self.begin_run(Claim::Ordinary);
        run.bytes
            .reserve(entries.len().saturating_mul(RECORD_BYTES));
        for entry in entries {
            let Entry {
                payload,
                durability,
                claim,
                done,
            } = entry;
            let size = Interner::bytes_max(&payload);
            if claim != run.claim || !self.segment.has_room(run.bytes.len().saturating_add(size)) {
                self.write_run(run, &mut written);
                self.make_room(size);
                run = self.begin_run(claim);
            }
            match self.add_frames(&payload, &mut run.bytes) {
                Ok(()) => run.entries.push((durability, done)),
                Err(InvalidPayload) => written.answers.push((done, Err(NotWritten))),
            }
        }
        self.write_run(run, &mut written);
        written
    }

    fn add_frames(&mut self, payload: &[u8], out: &mut Vec<u8>) -> Result<(), InvalidPayload> {
        if self.segment.is_resumed() {
            // An earlier process began this segment. Its dictionary is not in memory, and a segment
            // cannot have a second dictionary, so the record is written without using one.
            out.extend(self.chain.append(payload)?);
            return Ok(());
        }
        self.interner.append(&mut self.chain, payload, out)
    }

    fn begin_run(&self, claim: Claim) -> Run {
        Run {
            claim,
            before: self.chain.clone(),
            known: self.interner.entries(),
            bytes: Vec::new(),
            entries: Vec::new(),
        }
    }

    fn write_run(&mut self, run: Run, written: &mut Written) {
        if run.entries.is_empty() {
            return;
        }
        written.calls_keeper |= self.unsynced_since.is_none() || self.unsigned_since.is_none();
        if self.append(&run.bytes, run.claim).is_err() {
            self.chain = run.before;
            self.interner.cut(run.known);
            let lost = run.entries.into_iter();
            written
                .answers
                .extend(lost.map(|(_, done)| (done, Err(NotWritten))));
            return;
        }
        let now = self.now();
        self.unsigned_since.get_or_insert(now);
        let records = u64::try_from(run.entries.len()).unwrap_or(0);
        self.cells.wrote(records);
        for (durability, done) in run.entries {
            match durability {
                Durability::Written => written.answers.push((done, Ok(()))),
                Durability::Synced => {
                    written.calls_keeper |= self.waiting.is_empty();
                    self.waiting.push(done);
                }
            }
        }
    }

    /// Appends `bytes`, with as much of the reserve as `claim` allows.
    fn append(&mut self, bytes: &[u8], claim: Claim) -> io::Result<()> {
        if self.is_displaced {
            self.cells.set_unwritable(true);
            return Err(io::ErrorKind::NotFound.into());
        }
        let admitted = self.reserve.admit(&mut self.segment, bytes.len(), claim);
        let appended = admitted.and_then(|()| self.segment.append(bytes));
        let is_unwritable = appended.as_ref().is_err_and(|error| !is_full(error));
        self.cells.set_unwritable(is_unwritable);
        match &appended {
            Ok(()) => {
                self.reserve.note_written(&mut self.segment, claim);
                self.rollover.count(bytes.len(), self.cells.clock().now());
                let now = self.now();
                let since = *self.unsynced_since.get_or_insert(now);
                self.cells.unsynced(Some(since));
            }
            Err(error) if is_full(error) => self.reserve.use_up(),
            Err(error) => tracing::error!(%error, "the audit log cannot be written"),
        }
        self.note_reserve();
        appended
    }

    // --- Segments ---

    /// Starts a new segment if this one is nearly full.
    pub(super) fn leave_full_segment(&mut self) {
        self.make_room(ROOM_MIN);
    }

    /// Starts a new segment if `bytes` more do not fit into this one.
    fn make_room(&mut self, bytes: usize) {
        if !self.segment.can_grow(bytes) {
            self.begin_segment(Reason::Unusable);
        } else if !self.segment.has_room(bytes) {
            self.begin_segment(Reason::Routine);
        }
    }

    /// See [`AuditLog::limit_segments`](super::AuditLog::limit_segments).
    pub(super) fn limit_segments(&mut self, limits: SegmentLimits) -> u64 {
        self.roll_over_if_due();
        self.rollover.limits = limits;
        self.segment.number()
    }

    fn roll_over_if_due(&mut self) {
        if self.is_overdue || self.rollover.is_due(self.cells.clock().now()) {
            self.begin_segment(Reason::Routine);
        }
    }

    /// Starts a new segment. The current one stays in use if that fails, or if the disk is full and
    /// `reason` can wait.
    pub(super) fn begin_segment(&mut self, reason: Reason) {
        self.is_overdue = !self.reserve.allows(reason, self.segment.folder());
        if self.is_overdue {
            return;
        }
        self.rollover.reset();
        // The end of this segment must be durable before the next one links to it.
        self.segment.sync();
        // Check now that the segment is still in place, because later checks examine only the open
        // segment.
        self.check_segment_file();
        if self.is_displaced
            && let Err(error) = make_folder(self.segment.folder())
        {
            tracing::error!(%error, "cannot create the folder of the audit log");
        }
        let time = self.cells.clock().now();
        let mut next = self.segment.next(&mut self.chain, time);
        let mut released = 0;
        if next.as_ref().is_err_and(is_full) && reason == Reason::Unusable {
            released = self.segment.release();
            if self.segment.release_if_removed() || released > 0 {
                next = self.segment.next(&mut self.chain, time);
            }
        }
        let needs_segment = next.as_ref().is_err_and(|error| !is_full(error));
        self.cells.set_needs_segment(needs_segment);
        match next {
            Ok(segment) => {
                self.durable = End::of(&self.chain, segment.end());
                released = released.saturating_add(self.continue_in(segment));
            }
            Err(error) => tracing::error!(%error, "cannot start a new segment of the audit log"),
        }
        self.retake(released);
    }

    /// Makes `segment` the open segment. Frees the reserve of the former segment, and returns the
    /// size of that reserve.
    fn continue_in(&mut self, mut segment: Segment) -> u64 {
        // Allocate the new reserve before freeing the old one, so that the log is never without a
        // reserve if the disk has room for both.
        self.reserve.fill(&mut segment);
        self.interner.begin_segment();
        (self.is_displaced, self.is_overdue) = (false, false);
        std::mem::replace(&mut self.segment, segment).release()
    }

    /// See [`AuditLog::leave_displaced_segment`](super::AuditLog::leave_displaced_segment).
    pub(super) fn leave_displaced_segment(&mut self) -> bool {
        self.check_segment_file();
        let is_displaced = self.is_displaced;
        if is_displaced {
            self.begin_segment(Reason::Unusable);
        }
        is_displaced
    }

    /// Checks that the segment's name still leads to the open file, and that the file ends with the
    /// last frame that was written. If the file cannot be examined now, the state stays unchanged,
    /// because that is no proof of a loss.
    fn check_segment_file(&mut self) {
        let end = self.end();
        let Ok(is_whole) = end.is_in(self.segment.folder()) else {
            return;
        };
        // If a complete copy has taken the file's place, the segment is displaced, but no record is
        // lost yet.
        self.is_displaced = !is_whole || self.segment.is_named().is_ok_and(|is_named| !is_named);
        if !is_whole && self.lost.is_none() {
            self.set_lost(Some(end));
        } else if is_whole && self.lost == Some(end) {
            // The file is back, as after a move of the data folder, and no record was written meanwhile.
            self.set_lost(None);
            self.cells.set_needs_segment(false);
        }
    }

    pub(super) fn lost(&self) -> Option<End> {
        self.lost
    }

    pub(super) fn set_lost(&mut self, lost: Option<End>) {
        if let Some(End { position, .. }) = lost {
            tracing::error!(
                segment = position.segment,
                offset = position.offset,
                "the audit log no longer ends where the server wrote it, so records are missing; continuing in a new segment"
            );
        }
        self.lost = lost;
        self.cells.set_has_lost_end(lost.is_some());
    }

    fn end(&self) -> End {
        End::of(&self.chain, self.segment.end())
    }

    /// Continues in `segment`, the last segment of a new log. That log is already durable, and has
    /// no checkpoint yet.
    pub(super) fn switch_to(&mut self, segment: Segment, chain: Chain) {
        let unsigned = LastCheckpoint {
            time: 0,
            sequence: 0,
        };
        self.cells
            .begin(chain.sequence(), Some(unsigned), self.reserve.state());
        self.rollover.reset();
        let released = self.continue_in(segment);
        self.retake(released);
        self.chain = chain;
        self.durable = self.end();
        self.set_lost(None);
        (self.signed, self.unsigned_since) = (0, Some(self.now()));
    }

    // --- Checkpoints ---

    /// Returns the log ID, sequence number and link for a checkpoint of all written records, or
    /// `None` until a record is appended.
    pub(super) fn covered(&self) -> Option<([u8; 16], u64, Link)> {
        let (sequence, link) = self.chain.covered()?;
        Some((self.chain.writer(), sequence, link))
    }

    /// Whether there are records that no checkpoint covers.
    pub(super) fn has_unsigned(&self) -> bool {
        self.chain.sequence() > self.signed
    }

    /// Appends `checkpoint`. Returns `false` if it is outdated, belongs to another log, or cannot
    /// be written.
    pub(super) fn append_checkpoint(&mut self, checkpoint: &Checkpoint) -> bool {
        let lag = self.chain.sequence().saturating_sub(checkpoint.sequence);
        let is_close = usize::try_from(lag).is_ok_and(|lag| lag < LAG_RECORDS_MAX);
        let is_of_this_log = checkpoint.writer == self.chain.writer();
        if checkpoint.sequence <= self.signed || !is_close || !is_of_this_log {
            return false;
        }
        let before = self.chain.clone();
        let frame = self.chain.checkpoint(checkpoint);
        if self.append(&frame, Claim::Pruning).is_err() {
            self.chain = before;
            return false;
        }
        self.signed = checkpoint.sequence;
        self.cells.signed(checkpoint.into());
        true
    }

    // --- The disk ---

    /// Takes the data and the callers for the next sync. Returns `None` if there is nothing to
    /// sync.
    pub(super) fn begin_sync(&mut self) -> Option<Unsynced> {
        self.unsynced_since.take()?;
        Some(Unsynced {
            file: self.segment.file(),
            end: self.end(),
            waiting: std::mem::take(&mut self.waiting),
        })
    }

    /// Records that a sync has made the log durable up to `end`, and updates the status.
    pub(super) fn end_sync(&mut self, end: End) {
        if end.position > self.durable.position {
            self.durable = end;
        }
        self.cells.unsynced(self.unsynced_since);
    }

    /// Restores the reserve if the disk has room.
    pub(super) fn retake_reserve(&mut self) {
        self.retake_at = None;
        self.retake(0);
    }

    fn retake(&mut self, released: u64) {
        // A displaced file needs no reserve, because nothing more is written to it.
        if !self.is_displaced {
            self.reserve.retake(&mut self.segment, released);
        }
        self.note_reserve();
    }

    fn note_reserve(&mut self) {
        let state = self.reserve.state();
        if state != self.cells.reserve() {
            self.cells.set_reserve(state);
        }
        if state != ReserveState::Whole && self.retake_at.is_none() {
            let pause = self.now().0.saturating_add(RETAKE_PAUSE);
            self.retake_at = Some(Instant(pause));
        }
    }

    fn now(&self) -> Instant {
        self.cells.clock().monotonic()
    }
}

impl Written {
    /// Sends the results to the callers that need not wait for a sync.
    pub(super) fn send_results(self) {
        for (done, result) in self.answers {
            // A call whose client is gone does not wait for the answer.
            let _ = done.send(result);
        }
    }
}
