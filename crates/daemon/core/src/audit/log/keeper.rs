//! The background thread that syncs the log and requests signed checkpoints, while other threads
//! keep writing. It never blocks on the key process: if a signature is late, the records are synced
//! without it, and a later checkpoint covers them.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use strongroom_audit::Checkpoint;
use strongroom_base::Instant;

use super::Shared;
use super::segments::sync;
use super::signing::{Signing, ToSign};
use crate::audit::log::writer::{Done, Writer};

/// How long a written record may stay unsynced.
const SYNC_DELAY_MAX: Duration = Duration::from_millis(10);
/// The delay from the first unsigned record to the request for a checkpoint, if no caller is
/// waiting. It lets the signature arrive before the sync is due.
const ASK_DELAY: Duration = Duration::from_millis(8);
/// The least time between two checkpoints that no caller waits for. A checkpoint is larger than
/// most records, so a checkpoint after each record would make up most of a quiet log.
const ASK_INTERVAL_MIN: Duration = Duration::from_millis(250);
/// The longest that a caller's sync is delayed for a pending signature.
const ANSWER_WAIT_MAX: Duration = Duration::from_millis(20);
/// The delay before a failed or unanswered request for a signature is repeated.
const ASK_AGAIN: Duration = Duration::from_secs(1);
/// How long `AuditLog::settle` waits for a signature: long enough to ask twice.
const SETTLE_WAIT_MAX: Duration = Duration::from_secs(2);

/// A message to the keeper thread.
pub(super) enum Message {
    /// The reply to a request for a signature. `checkpoint` is `None` if signing failed.
    Signed {
        request: u64,
        checkpoint: Option<Checkpoint>,
    },
    /// Wakes the keeper, because a deadline or the signer has changed.
    Wake,
    /// Requests a sync of all written records, with a checkpoint if possible.
    Settle(Done),
}

pub(super) struct Keeper {
    shared: Arc<Shared>,
    signing: Arc<Signing>,
    pending: Option<PendingSignature>,
    requests: u64,
    /// When the last signature was requested.
    asked_at: Option<Instant>,
    /// The callers of `settle` that wait for a signature, each with its deadline.
    settling: Vec<(Instant, Done)>,
}

/// An outstanding request for a signature.
struct PendingSignature {
    request: u64,
    at: Instant,
}

impl Keeper {
    pub(super) fn new(shared: Arc<Shared>, signing: Arc<Signing>) -> Self {
        Self {
            shared,
            signing,
            pending: None,
            requests: 0,
            asked_at: None,
            settling: Vec::new(),
        }
    }

    pub(super) fn run(mut self, messages: &mpsc::Receiver<Message>) {
        loop {
            let next = match self.next_due() {
                Some(delay) => messages.recv_timeout(delay),
                None => messages.recv().map_err(Into::into),
            };
            match next {
                Ok(message) => {
                    self.take(message);
                    messages.try_iter().for_each(|message| self.take(message));
                }
                Err(mpsc::RecvTimeoutError::Timeout) => {}
                Err(mpsc::RecvTimeoutError::Disconnected) => return self.sync(),
            }
            self.run_due_work();
        }
    }

    fn take(&mut self, message: Message) {
        match message {
            Message::Wake => {}
            Message::Settle(done) => {
                let now = self.now();
                let mut writer = self.shared.writer();
                if self.pending.is_none() && writer.has_unsigned() {
                    writer.unsigned_since = Some(now);
                }
                self.settling.push((later(now, SETTLE_WAIT_MAX), done));
            }
            Message::Signed {
                request,
                checkpoint,
            } => self.answered(request, checkpoint),
        }
    }

    // --- Checkpoints ---

    /// Asks for a checkpoint of everything written so far.
    fn ask(&mut self) {
        let now = self.now();
        let (writer, sequence, link) = {
            let mut writer = self.shared.writer();
            let Some(covered) = writer.covered() else {
                // After the log is reopened, the chain cannot be signed until a record is appended.
                // That record schedules another request.
                writer.unsigned_since = None;
                return;
            };
            covered
        };
        let what = ToSign {
            writer,
            sequence,
            link,
        };
        self.requests = self.requests.wrapping_add(1);
        if self.signing.ask(self.requests, what) {
            let request = self.requests;
            self.pending = Some(PendingSignature { request, at: now });
            self.asked_at = Some(now);
            let mut writer = self.shared.writer();
            // The checkpoint does not cover records that were written in the meantime.
            let is_all = writer.covered().is_some_and(|(_, now, _)| now == sequence);
            writer.unsigned_since = (!is_all).then_some(now);
        }
    }

    fn answered(&mut self, request: u64, checkpoint: Option<Checkpoint>) {
        if (self.pending.as_ref()).is_some_and(|pending| pending.request == request) {
            self.pending = None;
        }
        let now = self.now();
        let appended = {
            let mut writer = self.shared.writer();
            let appended =
                checkpoint.is_some_and(|checkpoint| writer.append_checkpoint(&checkpoint));
            if !appended && writer.has_unsigned() {
                // Retry after a pause. The retry also covers the records that are written until
                // then.
                writer.unsigned_since.get_or_insert(later(now, ASK_AGAIN));
            }
            appended
        };
        if appended {
            self.sync();
        }
    }

    // --- Scheduling ---

    fn run_due_work(&mut self) {
        let now = self.now();
        let is_due = |due: Option<Instant>| due.is_some_and(|due| due <= now);
        let ask_due = self.ask_due(&self.shared.writer());
        if is_due(ask_due) {
            self.ask();
        }
        self.finish_settling(now);
        let is_sync_due = {
            let writer = self.shared.writer();
            // A record may have arrived since the check above. If a request for its checkpoint is
            // due, the sync is left to the next round, so that the request goes out first.
            is_due(self.sync_due(&writer))
                && self.ask_due(&writer).is_none_or(|due| due > self.now())
        };
        if is_sync_due {
            self.sync();
        }
        let mut writer = self.shared.writer();
        if is_due(writer.retake_at) {
            writer.retake_reserve();
        }
    }

    /// Answers the callers of `settle` once no signature is awaited, or at their deadline.
    fn finish_settling(&mut self, now: Instant) {
        let is_awaited = self.pending.is_some();
        let finished = |(deadline, _): &mut (Instant, Done)| !is_awaited || *deadline <= now;
        let finished: Vec<_> = self.settling.extract_if(.., finished).collect();
        if finished.is_empty() {
            return;
        }
        self.sync();
        for (_, done) in finished {
            // The caller may have stopped waiting.
            let _ = done.send(Ok(()));
        }
    }

    /// Returns the time until the next deadline, or `None` if there is none.
    fn next_due(&self) -> Option<Duration> {
        let next = {
            let writer = self.shared.writer();
            let due = [
                self.ask_due(&writer),
                self.sync_due(&writer),
                writer.retake_at,
                self.settling.first().map(|(deadline, _)| *deadline),
            ];
            due.into_iter().flatten().min()?
        };
        Some(next.since(self.now()))
    }

    fn ask_due(&self, writer: &Writer) -> Option<Instant> {
        let since = writer.unsigned_since?;
        if !self.signing.is_possible() {
            return None;
        }
        // Only one request is outstanding, unless its reply appears to be lost.
        if let Some(pending) = &self.pending {
            return Some(later(pending.at, ASK_AGAIN));
        }
        if !writer.waiting.is_empty() || !self.settling.is_empty() {
            return Some(since);
        }
        let earliest = self.asked_at.map(|at| later(at, ASK_INTERVAL_MIN));
        earliest.max(Some(later(since, ASK_DELAY)))
    }

    fn sync_due(&self, writer: &Writer) -> Option<Instant> {
        let latest = later(writer.unsynced_since?, SYNC_DELAY_MAX);
        if writer.waiting.is_empty() {
            return Some(latest);
        }
        let answer = (self.pending.as_ref()).map(|pending| later(pending.at, ANSWER_WAIT_MAX));
        Some(answer.unwrap_or(Instant(Duration::ZERO)).min(latest))
    }

    /// Syncs the written records. Those that are written meanwhile wait for the next sync.
    fn sync(&self) {
        let Some(unsynced) = self.shared.writer().begin_sync() else {
            return;
        };
        sync(&unsynced.file);
        {
            let mut writer = self.shared.writer();
            writer.end_sync(unsynced.end);
            writer.leave_full_segment();
        }
        for done in unsynced.waiting {
            // A call whose client is gone does not wait for the answer.
            let _ = done.send(Ok(()));
        }
    }

    fn now(&self) -> Instant {
        self.shared.cells.clock().monotonic()
    }
}

fn later(instant: Instant, delay: Duration) -> Instant {
    Instant(instant.0.saturating_add(delay))
}
