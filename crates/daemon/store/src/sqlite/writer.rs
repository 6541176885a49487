//! The writer thread: batches queued commits into one transaction, and acknowledges them once it is
//! on disk. It must never acknowledge earlier, nor continue after a write whose outcome is unknown.
//!
//! In these comments, a *statement* is not SQL. It is the record with which the key process
//! authenticates the state of the store. The store and the anchor each keep the latest one.

mod overwrite;
mod replay;

use std::collections::BTreeMap;
use std::fs::File;
use std::sync::atomic::Ordering;
use std::sync::mpsc::Receiver;
use std::sync::{Arc, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use rusqlite::{Connection, Error, OptionalExtension, params};
use tokio::sync::oneshot;

use crate::anchor::{Anchor, Identity, Statement};
use crate::change_log::{Logged, WRITES_MAX};
use crate::engine::{Change, Commit, Expect, Outcome, Overwrites, Room, StoreError, Write};
use crate::replay::Replay;
use crate::version::{Marker, StoreVersion};

use super::failure::{self, Failure};
use super::keys::{KeyHash, Known};
use super::listing::read_head;
use super::manifest;
use super::mark::Mark;
use super::open::{Totals, write_statement, write_totals, write_version};
use super::reserve::Reserve;
use super::survey::Survey;
use super::{
    AnchorState, AttachedAnchor, AuthenticatedRoot, Shared, SqliteOptions, Unread, free_bytes,
    store_path,
};

/// The most commits that share one transaction, and so one flush.
const BATCH_COMMITS_MAX: usize = 256;
/// A batch of this size accepts no further commits.
const BATCH_BYTES_MAX: usize = 8 * 1024 * 1024;
/// How long a batch waits for each further commit that it expects.
const BATCH_WAIT_MAX: Duration = Duration::from_micros(500);
/// The length of the write-ahead log, in pages, that triggers a checkpoint.
const CHECKPOINT_PAGES: i64 = 1000;

const FIND: &str = "SELECT t.rowid, t.key, t.version, substr(t.value, 1, 25) \
     FROM kv AS i INDEXED BY sqlite_autoindex_kv_1 LEFT JOIN kv AS t ON t.rowid = i.rowid \
     WHERE i.key = ?1";

/// A job for the writer thread.
pub(super) enum Task {
    Commit(Commit, Room),
    AttachAnchor {
        anchor: Arc<dyn Anchor>,
        statement: Statement,
    },
    RenewStatement,
    Overwrite(Overwrites),
    Replay(Replay),
}

/// A queued task, with its size and its reply channel.
pub(super) struct Request {
    pub(super) task: Task,
    pub(super) size: usize,
    pub(super) reply: Reply,
}

pub(super) struct Writer {
    pub(super) connection: Connection,
    pub(super) folder: File,
    pub(super) mark: Mark,
    pub(super) reserve: Reserve,
    pub(super) totals: Totals,
    pub(super) writable: bool,
    pub(super) shared: Arc<Shared>,
    pub(super) options: SqliteOptions,
    /// A request that arrived while a batch was gathered, and must run on its own.
    pub(super) held: Option<Request>,
    /// How many commits the last transaction held.
    pub(super) answered: usize,
    /// The thread of the [`Survey`], which verifies the rows after a start that relied on the list
    /// in `store.manifest`.
    pub(super) survey: Option<JoinHandle<()>>,
    /// The length of the log, in pages, at which the survey is cancelled.
    pub(super) surveyed_pages_max: i64,
}

/// A commit of a batch.
struct Waiting {
    commit: Commit,
    room: Room,
    reply: Reply,
}

/// Commits that share a transaction.
struct Batch {
    commits: Vec<Waiting>,
    commits_wanted: usize,
    bytes: usize,
}

impl Batch {
    fn of(first: Waiting, bytes: usize) -> Self {
        Self {
            commits: vec![first],
            commits_wanted: BATCH_COMMITS_MAX,
            bytes,
        }
    }

    fn wants_more(&self) -> bool {
        let commits_max = self.commits_wanted.min(BATCH_COMMITS_MAX);
        self.commits.len() < commits_max && self.bytes < BATCH_BYTES_MAX
    }
}

type Reply = oneshot::Sender<Result<Outcome, StoreError>>;

/// An open transaction: the totals it will leave, and the rows it changed.
struct Transaction<'a> {
    connection: &'a Connection,
    shared: &'a Shared,
    absence_proved: bool,
    totals: Totals,
    changed: BTreeMap<KeyHash, Changed>,
    /// The written keys, for the change log. At most one more key is kept than the change log can
    /// hold, which is enough to make it overflow.
    logged: Vec<Vec<u8>>,
}

/// The identity of a row before and after a transaction, or `None` where it is absent.
#[derive(Clone, Copy)]
struct Changed {
    before: Option<Identity>,
    after: Option<Identity>,
}

/// Where a key is in the table.
struct Place {
    row: i64,
    version: u64,
    identity: Identity,
}

impl Writer {
    /// Serves `requests` until their sender is dropped, then closes the store.
    pub(super) fn run(mut self, requests: &Receiver<Request>) {
        while let Some((first, waited)) = self.next(requests) {
            self.dequeue(first.size);
            self.reserve.take();
            match first.task {
                Task::Commit(commit, room) => {
                    let reply = first.reply;
                    let waiting = Waiting {
                        commit,
                        room,
                        reply,
                    };
                    let mut batch = Batch::of(waiting, first.size);
                    self.gather(&mut batch, || requests.try_recv().ok());
                    // The callers that were just answered will probably commit again, so expect
                    // them in addition to those already queued. A commit that narrowly misses this
                    // batch would have to wait for another transaction.
                    let waiting = if waited { batch.commits.len() } else { 0 };
                    batch.commits_wanted = self.answered.saturating_add(waiting);
                    self.gather(&mut batch, || requests.recv_timeout(BATCH_WAIT_MAX).ok());
                    self.answered = batch.commits.len();
                    self.serve(batch.commits);
                }
                Task::AttachAnchor { anchor, statement } => {
                    answer(first.reply, self.attach_anchor(anchor, statement));
                }
                Task::RenewStatement => answer(first.reply, self.renew_statement()),
                Task::Overwrite(rows) => answer(first.reply, self.overwrite(rows)),
                Task::Replay(replay) => answer(first.reply, self.replay(replay)),
            }
            self.maintain_log();
        }
        self.close();
    }

    fn dequeue(&self, size: usize) {
        self.shared.queued_bytes.fetch_sub(size, Ordering::Relaxed);
    }

    /// Returns the next request, and whether it was already queued when the previous one ended.
    fn next(&mut self, requests: &Receiver<Request>) -> Option<(Request, bool)> {
        let waiting = self.held.take().or_else(|| requests.try_recv().ok());
        match waiting {
            Some(request) => Some((request, true)),
            None => requests.recv().ok().map(|request| (request, false)),
        }
    }

    /// Adds commits from `next` to `batch`, until the batch is full or another kind of task
    /// arrives.
    fn gather(&mut self, batch: &mut Batch, mut next: impl FnMut() -> Option<Request>) {
        while self.held.is_none() && batch.wants_more() {
            let Some(request) = next() else {
                return;
            };
            let Task::Commit(commit, room) = request.task else {
                self.held = Some(request);
                return;
            };
            self.dequeue(request.size);
            batch.bytes += request.size;
            batch.commits.push(Waiting {
                commit,
                room,
                reply: request.reply,
            });
        }
    }

    fn serve(&mut self, mut batch: Vec<Waiting>) {
        if let Some(refusal) = self.refusal() {
            let is_exempt = |room| refusal == StoreError::Full && room == Room::Reserved;
            let (refused, admitted) = batch.into_iter().partition(|waiting: &Waiting| {
                !waiting.commit.writes.is_empty() && !is_exempt(waiting.room)
            });
            answer_all(refused, refusal);
            batch = admitted;
        }
        match self.attempt(&batch) {
            Ok(outcomes) => answer_each(batch, outcomes),
            // At least one commit touches damaged data. Retry each separately, so that the others
            // can succeed.
            Err(StoreError::Damaged) if batch.len() > 1 => {
                for waiting in batch {
                    self.serve(vec![waiting]);
                }
            }
            Err(error) => answer_all(batch, error),
        }
    }

    /// Attaches the store to `anchor`, with `statement` as its latest statement.
    fn attach_anchor(
        &mut self,
        anchor: Arc<dyn Anchor>,
        statement: Statement,
    ) -> Result<Outcome, StoreError> {
        let shared = Arc::clone(&self.shared);
        let mut anchorage = shared.anchorage();
        if !anchorage.is_root_reported {
            return Err(StoreError::Unanchored);
        }
        if anchorage.statement.as_ref() != Some(&statement.bytes) {
            self.check_writable()?;
            self.begin()?;
            self.commit_statement(&statement)?;
        }
        anchorage.attached = Some(AttachedAnchor {
            anchor,
            sequence: statement.sequence,
        });
        self.publish(&mut anchorage, statement);
        if let Some(Unread::Read(keys)) = anchorage.unread.take() {
            shared.set_keys(keys);
        }
        drop(anchorage);
        if !shared.is_surveyed.load(Ordering::Relaxed) {
            // The rows were loaded from a manifest. A new statement invalidates that manifest, so
            // that a copy of it cannot be used again. A store that currently rejects changes
            // continues without a new statement, so the error is ignored.
            let _renewed = self.renew_statement();
        }
        Ok(self.committed())
    }

    /// Obtains and publishes a new statement for the unchanged rows.
    fn renew_statement(&mut self) -> Result<Outcome, StoreError> {
        let shared = Arc::clone(&self.shared);
        let mut anchorage = shared.anchorage();
        self.check_writable()?;
        if let Some(authenticated) = anchorage.advance(|rooted| rooted.root)? {
            self.begin()?;
            self.commit_statement(&authenticated.statement)?;
            self.publish(&mut anchorage, authenticated.statement);
        }
        Ok(self.committed())
    }

    fn committed(&self) -> Outcome {
        Outcome::Committed {
            sequence: self.totals.sequence,
        }
    }

    fn check_writable(&self) -> Result<(), StoreError> {
        self.writable.then_some(()).ok_or(StoreError::Damaged)
    }

    /// Returns the error with which ordinary changes are currently rejected, if any.
    fn refusal(&self) -> Option<StoreError> {
        if !self.writable {
            return Some(StoreError::Damaged);
        }
        (!self.has_room_for(0)).then_some(StoreError::Full)
    }

    /// Returns whether the disk has room for `bytes` in addition to the reserve.
    fn has_room_for(&self, bytes: u64) -> bool {
        let free = rustix::fs::fstatvfs(&self.folder).map_or(0, |disk| free_bytes(&disk));
        free >= self.options.free_bytes_reserve.saturating_add(bytes)
    }

    /// Applies all of `batch` in one transaction, and returns the outcomes once that is durable and
    /// anchored. After an error, the store is unchanged.
    fn attempt(&mut self, batch: &[Waiting]) -> Result<Vec<Outcome>, StoreError> {
        if batch.is_empty() {
            return Ok(Vec::new());
        }
        let shared = Arc::clone(&self.shared);
        let mut anchorage = shared.anchorage();
        self.begin()?;
        let mut transaction = Transaction::new(&self.connection, &shared, self.totals);
        let applied = transaction.apply_all(batch, &anchorage);
        let (totals, changed) = (transaction.totals, transaction.changed);
        match applied {
            Ok((outcomes, authenticated)) => {
                self.settle(totals, &changed, authenticated, &mut anchorage)?;
                Ok(outcomes)
            }
            Err(failure) => Err(self.undo(failure, "write a transaction")),
        }
    }

    fn begin(&self) -> Result<(), StoreError> {
        let begun = self.connection.execute_batch("BEGIN IMMEDIATE");
        begun.map_err(|error| self.undo(failure::of_transaction(&error), "begin a transaction"))
    }

    fn commit(&self) -> Result<(), StoreError> {
        let committed = self.connection.execute_batch("COMMIT");
        committed.map_err(|error| self.undo(failure::of_commit(&error), "commit a transaction"))
    }

    /// Ends the open transaction with `statement`, durably.
    fn commit_statement(&self, statement: &Statement) -> Result<(), StoreError> {
        write_statement(&self.connection, &statement.bytes).map_err(|error| {
            self.undo(failure::of_transaction(&error), "write an anchor statement")
        })?;
        self.commit()
    }

    /// Makes the open transaction durable and anchored, then visible.
    fn settle(
        &mut self,
        totals: Totals,
        changed: &BTreeMap<KeyHash, Changed>,
        authenticated: Option<AuthenticatedRoot>,
        anchorage: &mut AnchorState,
    ) -> Result<(), StoreError> {
        let shared = Arc::clone(&self.shared);
        let settling = shared.settling.lock();
        self.commit()?;
        if let Some(AuthenticatedRoot { root, statement }) = authenticated {
            if let Some(rooted) = &mut anchorage.rooted {
                rooted.root = root;
            }
            self.publish(anchorage, statement);
        }
        shared.note(changed);
        drop(settling);
        if totals.sequence != self.totals.sequence {
            self.totals = totals;
            self.advance_mark();
        }
        Ok(())
    }

    /// Writes `statement`, which is already durable in the store, to the anchor.
    fn publish(&self, anchorage: &mut AnchorState, statement: Statement) {
        if let Some(attached) = &mut anchorage.attached {
            if attached.anchor.publish(&statement).is_err() {
                (self.options.fatal)("cannot write the anchor");
            }
            attached.sequence = statement.sequence;
        }
        anchorage.statement = Some(statement.bytes);
        anchorage.is_root_reported = false;
    }

    fn advance_mark(&self) {
        match self.mark.advance(self.totals.sequence) {
            // A full disk is tolerated: a stale `store.mark` detects fewer lost commits, but never
            // reports a loss that did not happen.
            Err(error) if error.kind() == std::io::ErrorKind::StorageFull => {}
            Err(_) => (self.options.fatal)("cannot write store.mark"),
            Ok(()) => {}
        }
    }

    /// Rolls back and returns the error for the transaction's commits, or ends the process.
    fn undo(&self, failure: Failure, what: &str) -> StoreError {
        let Failure::Answer(answer) = failure else {
            (self.options.fatal)(&format!("the store cannot {what}"));
        };
        // SQLite has rolled back by itself after some errors.
        if !self.connection.is_autocommit() && self.connection.execute_batch("ROLLBACK").is_err() {
            (self.options.fatal)("the store cannot roll a transaction back");
        }
        answer
    }

    /// Checkpoints the log when it is due, and starts a survey if one is needed.
    ///
    /// A survey's snapshot blocks checkpoints, so the survey is cancelled before the log grows too
    /// long. The next one starts when the log is short again, with twice the limit.
    fn maintain_log(&mut self) {
        let pages = self.checkpoint("NOOP");
        let is_surveying = |survey: &JoinHandle<()>| !survey.is_finished();
        if self.survey.as_ref().is_some_and(is_surveying) {
            let is_too_long = pages >= self.surveyed_pages_max
                || pages >= CHECKPOINT_PAGES && !self.has_room_for(0);
            if is_too_long && !self.shared.survey_ends.swap(true, Ordering::Relaxed) {
                self.surveyed_pages_max = self.surveyed_pages_max.saturating_mul(2);
            }
        } else if pages >= CHECKPOINT_PAGES {
            if self.has_room_for(0) {
                self.checkpoint("PASSIVE");
            } else {
                // The disk is full, so empty the log now. SQLite shrinks the log file only at a
                // later write, and a full disk allows few of those.
                self.empty_log();
            }
        } else if !self.shared.is_surveyed.load(Ordering::Relaxed) {
            self.survey = self.begin_survey();
        }
    }

    /// Starts a survey in the background. If that fails, it is tried again after the next task.
    fn begin_survey(&self) -> Option<JoinHandle<()>> {
        let shared = Arc::clone(&self.shared);
        let anchorage = shared.anchorage();
        anchorage.attached.as_ref()?;
        shared.survey_ends.store(false, Ordering::Relaxed);
        let path = store_path(&shared.folder);
        let survey = Survey::begin(&path, anchorage.rooted.as_ref()?, &shared.survey_ends).ok()?;
        drop(anchorage);
        let thread = std::thread::Builder::new().name("store-survey".into());
        thread.spawn(move || shared.run_survey(survey)).ok()
    }

    /// Moves the log into the database file, and truncates the log. Truncating also frees the
    /// reserve, which is allocated to the log. So if the disk is too full to allocate the reserve
    /// again, and the log is no larger than the reserve, the log is only restarted.
    fn empty_log(&mut self) {
        if self.reserve.covers_log() && !self.has_room_for(0) {
            self.checkpoint("RESTART");
        } else {
            self.checkpoint("TRUNCATE");
            self.reserve.retake();
        }
    }

    /// Runs a checkpoint in `mode`, and returns the number of pages that the log held. After an
    /// error that is not fatal, the log is intact and the next checkpoint tries again.
    fn checkpoint(&self, mode: &str) -> i64 {
        let pragma = format!("PRAGMA wal_checkpoint({mode})");
        let prepared = self.connection.prepare_cached(&pragma);
        match prepared.and_then(|mut statement| statement.query_row([], |row| row.get(1))) {
            Ok(pages) => pages,
            Err(error) => {
                if failure::of_checkpoint(&error) == Failure::End {
                    (self.options.fatal)("the store cannot write a checkpoint");
                }
                0
            }
        }
    }

    fn close(mut self) {
        self.shared.survey_ends.store(true, Ordering::Relaxed);
        if let Some(survey) = self.survey.take() {
            // A survey that panicked has verified nothing, so no manifest is written.
            let _ = survey.join();
        }
        // A damaged file is left unchanged, so that it can be repaired.
        if self.writable && self.shared.proves_absence() {
            self.empty_log();
            self.leave_manifest();
        }
        if self.mark.flush().is_err() {
            (self.options.fatal)("cannot flush store.mark");
        }
    }

    /// Writes a manifest, so that the next start need not read all rows before it serves requests.
    /// Writes none if this run started from a manifest and has not finished its survey.
    fn leave_manifest(&self) {
        let (anchorage, keys) = (self.shared.anchorage(), self.shared.keys());
        let is_surveyed = self.shared.is_surveyed.load(Ordering::Relaxed);
        if let (Some(statement), Some(rooted)) = (&anchorage.statement, &anchorage.rooted)
            && keys.len() >= self.options.manifest_rows_min
            && is_surveyed
            && anchorage.attached.is_some()
            && self.has_room_for(manifest::length(keys.len()))
        {
            // Without a manifest, the next start is only slower.
            let _written =
                manifest::write(&self.shared.folder, &self.totals, statement, rooted, &keys);
        }
    }
}

impl<'a> Transaction<'a> {
    fn new(connection: &'a Connection, shared: &'a Shared, totals: Totals) -> Self {
        Self {
            connection,
            shared,
            absence_proved: shared.proves_absence(),
            totals,
            changed: BTreeMap::new(),

            logged: Vec::new(),
        }
    }

    /// Applies `batch`, and returns its outcomes and the anchor's statement of the new state.
    fn apply_all(
        &mut self,
        batch: &[Waiting],
        anchorage: &AnchorState,
    ) -> Result<(Vec<Outcome>, Option<AuthenticatedRoot>), Failure> {
        let before = self.totals.sequence;
        let outcomes = batch
            .iter()
            .map(|waiting| self.apply(&waiting.commit))
            .collect::<Result<_, _>>()?;
        if self.totals.sequence == before {
            return Ok((outcomes, None));
        }
        Ok((outcomes, self.authenticate_root(anchorage)?))
    }

    /// Writes the totals, and the anchor's statement of the changed store.
    fn authenticate_root(
        &mut self,
        anchorage: &AnchorState,
    ) -> Result<Option<AuthenticatedRoot>, Failure> {
        self.follow_markers()?;
        let rows = self.changed.values();
        let rows = rows.map(|row| (row.before, row.after));
        let authenticated = anchorage.advance(|rooted| rooted.root_after(rows));
        let authenticated = authenticated.map_err(Failure::Answer)?;
        let wrote =
            write_totals(self.connection, &self.totals).and_then(|()| match &authenticated {
                Some(authenticated) => {
                    write_statement(self.connection, &authenticated.statement.bytes)
                }
                None => Ok(()),
            });
        wrote.map_err(|error| failure::of_transaction(&error))?;
        if let (Some(log), Some(rooted), Some(authenticated)) = (
            self.shared.change_log.get(),
            &anchorage.rooted,
            &authenticated,
        ) {
            let transaction = Logged {
                before: rooted.root.to_bytes(),
                after: authenticated.root.to_bytes(),
                keys: std::mem::take(&mut self.logged),
            };
            log.add(transaction);
        }
        Ok(authenticated)
    }

    /// Updates the schema version if this transaction has changed a [`Marker`], one of the rows
    /// that record the store's version.
    fn follow_markers(&self) -> Result<(), Failure> {
        let is_changed = |marker: &Marker| self.changed.contains_key(&KeyHash::of(&marker.key()));
        if !Marker::ALL.iter().any(is_changed) {
            return Ok(());
        }
        let version = StoreVersion::of_markers(|marker| {
            self.find(&marker.key()).map(|place| place.is_some())
        })?;
        write_version(self.connection, version).map_err(|error| failure::of_transaction(&error))
    }

    fn apply(&mut self, commit: &Commit) -> Result<Outcome, Failure> {
        let version_of = |key: &[u8]| Ok::<_, Failure>(self.find(key)?.map(|place| place.version));
        if let Some(key) = commit.find_conflict(version_of)? {
            return Ok(Outcome::Conflict { key: key.to_vec() });
        }
        if !commit.writes.is_empty() {
            self.totals.sequence += 1;
        }
        for write in &commit.writes {
            self.write(write)?;
        }
        Ok(Outcome::Committed {
            sequence: self.totals.sequence,
        })
    }

    fn find(&self, key: &[u8]) -> Result<Option<Place>, Failure> {
        let found = self
            .query_place(key)
            .map_err(|error| failure::of_transaction(&error))?;
        match (found, self.known(key)) {
            (Some(Some(place)), Some(Known::Row(identity))) if place.identity == identity => {
                Ok(Some(place))
            }
            (None, None) if self.absence_proved || self.was_removed(key) => Ok(None),
            _ => Err(Failure::Answer(StoreError::Damaged)),
        }
    }

    /// Returns the expected state of `key`, including the changes of this transaction.
    fn known(&self, key: &[u8]) -> Option<Known> {
        let hash = KeyHash::of(key);
        match self.changed.get(&hash) {
            Some(changed) => changed.after.map(Known::Row),
            None => self.shared.known(hash),
        }
    }

    fn was_removed(&self, key: &[u8]) -> bool {
        let changed = self.changed.get(&KeyHash::of(key));
        changed.is_some_and(|changed| changed.after.is_none())
    }

    /// Looks `key` up in the file. Returns `None` if the index lacks the key, and `Some(None)` if
    /// the index entry leads to a row that is missing or has another key.
    fn query_place(&self, key: &[u8]) -> Result<Option<Option<Place>>, Error> {
        let mut statement = self.connection.prepare_cached(FIND)?;
        let place = statement.query_row(params![key], |row| {
            if row.get_ref(1)?.as_blob_or_null()? != Some(key) {
                return Ok(None);
            }
            let version = u64::try_from(row.get::<_, i64>(2)?).unwrap_or(0);
            let identity = Identity::of(key, version, read_head(row, 3)?);
            let row = row.get(0)?;
            Ok((version > 0).then_some(Place {
                row,
                version,
                identity,
            }))
        });
        place.optional()
    }

    fn write(&mut self, write: &Write) -> Result<(), Failure> {
        match (&write.change, write.expect) {
            (Change::Put(value), Expect::Absent) => {
                self.insert(&write.key, value)?;
                self.totals.keys.add(KeyHash::of(&write.key));
                self.note(&write.key, Some(Identity::of(&write.key, 1, value)));
            }
            (Change::Put(value), Expect::At(_)) => self.update(write, value)?,
            (Change::Delete, Expect::Absent) => {}
            (Change::Delete, Expect::At(_)) => {
                self.delete(&write.key)?;
                self.totals.keys.remove(KeyHash::of(&write.key));
                self.note(&write.key, None);
            }
        }
        Ok(())
    }

    fn note(&mut self, key: &[u8], after: Option<Identity>) {
        if self.shared.change_log.get().is_some() && self.logged.len() <= WRITES_MAX {
            self.logged.push(key.to_vec());
        }
        let hash = KeyHash::of(key);
        let before = match self.shared.known(hash) {
            Some(Known::Row(identity)) => Some(identity),
            Some(Known::Lost) | None => None,
        };
        let fresh = Changed { before, after };
        self.changed.entry(hash).or_insert(fresh).after = after;
    }

    fn insert(&self, key: &[u8], value: &[u8]) -> Result<(), Failure> {
        self.change_one(
            "INSERT INTO kv(key, version, value) VALUES(?1, 1, ?2)",
            params![key, value],
        )
    }

    fn update(&mut self, write: &Write, value: &[u8]) -> Result<(), Failure> {
        let next = write.expect.next_version();
        let stored = next.map(i64::try_from);
        let (Some(next), Some(Ok(stored)), Some(place)) = (next, stored, self.find(&write.key)?)
        else {
            return Err(Failure::Answer(StoreError::Damaged));
        };
        self.change_one(
            "UPDATE kv SET version=?2, value=?3 WHERE rowid=?1",
            params![place.row, stored, value],
        )?;
        self.note(&write.key, Some(Identity::of(&write.key, next, value)));
        Ok(())
    }

    fn delete(&self, key: &[u8]) -> Result<(), Failure> {
        let place = self
            .find(key)?
            .ok_or(Failure::Answer(StoreError::Damaged))?;
        self.change_one("DELETE FROM kv WHERE rowid=?1", params![place.row])
    }

    fn change_one(&self, query: &str, values: impl rusqlite::Params) -> Result<(), Failure> {
        let changed = self
            .connection
            .prepare_cached(query)
            .and_then(|mut statement| statement.execute(values))
            .map_err(|error| failure::of_transaction(&error))?;
        if changed == 1 {
            Ok(())
        } else {
            Err(Failure::Answer(StoreError::Damaged))
        }
    }
}

impl Shared {
    fn known(&self, key: KeyHash) -> Option<Known> {
        self.keys().get(key)
    }

    fn note(&self, changed: &BTreeMap<KeyHash, Changed>) {
        if changed.is_empty() {
            return;
        }
        let mut keys = self.keys.write().unwrap_or_else(PoisonError::into_inner);
        for (key, changed) in changed {
            match changed.after {
                Some(identity) => keys.insert(*key, Known::Row(identity)),
                None => keys.remove(*key),
            }
        }
    }
}

fn answer_each(batch: Vec<Waiting>, outcomes: Vec<Outcome>) {
    for (waiting, outcome) in batch.into_iter().zip(outcomes) {
        answer(waiting.reply, Ok(outcome));
    }
}

fn answer_all(batch: Vec<Waiting>, error: StoreError) {
    for waiting in batch {
        answer(waiting.reply, Err(error));
    }
}

fn answer(reply: Reply, result: Result<Outcome, StoreError>) {
    // The caller may have stopped waiting.
    let _ = reply.send(result);
}
