//! The contract of a storage engine: values under versioned keys, changed only by commits that
//! state their preconditions. An engine must never report a key as absent if an acknowledged commit
//! put it.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use minicbor::{Decode, Encode};
use strongroom_base::Secret;
use tokio::sync::{Notify, oneshot};

use crate::anchor::{Anchor, Measured, Statement};
use crate::change_log::ChangeLog;
use crate::replay::Replay;

/// The longest key.
pub const KEY_BYTES_MAX: usize = 128;
/// The longest value.
pub const VALUE_BYTES_MAX: usize = 256 * 1024;
/// The most writes in one commit: enough for all records of a KMS key, including 50 aliases.
pub const COMMIT_WRITES_MAX: usize = 256;
/// The most reads that one commit may rely on.
pub const COMMIT_READS_MAX: usize = 64;
/// The most queued commits. Further commits fail with [`StoreError::Busy`].
pub const QUEUE_COMMITS_MAX: usize = 1024;
/// The most bytes of keys and values in queued commits. Further commits fail with
/// [`StoreError::Busy`].
pub const QUEUE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The most entries a scan returns; a larger limit is cut to this.
pub const SCAN_ENTRIES_MAX: usize = 1000;

/// Why a store operation failed. A commit that fails has changed nothing, unless the error is
/// [`StoreError::Uncertain`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The disk is full, or has less than the reserve left.
    #[error("the disk of the data folder is full")]
    Full,
    /// The data on disk differs from the data that was written.
    #[error("the stored data is damaged")]
    Damaged,
    /// Too many commits or reads are waiting. Try again later.
    #[error("the store is busy")]
    Busy,
    /// A key, value or commit exceeds its limit.
    #[error("a key, value or commit is too large for the store")]
    TooLarge,
    /// The engine is shutting down.
    #[error("the store is closed")]
    Closed,
    /// The anchor issued no [`Statement`] for the store's new state.
    #[error("the key process did not confirm the store's rollback anchor")]
    Unanchored,
    /// Another node is the leader, or there is no leader.
    #[error("no leader accepted the change; see `strongroom status --all`")]
    NotLeader,
    /// The shared store is out of space.
    #[error("etcd is full; compact and defragment it, or raise its quota")]
    SharedFull,
    /// The shared store does not report how much space it has.
    #[error("etcd does not report its free space; see `strongroom status`")]
    SharedUnmeasured,
    /// The shared store did not answer. The commit may have taken effect, or may still do so.
    #[error("the change was not confirmed; check whether it took effect")]
    Uncertain,
}

/// A commit's precondition on a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Expect {
    /// The key is absent.
    #[n(0)]
    Absent,
    /// The key has exactly this version.
    #[n(1)]
    At(#[n(0)] u64),
}

impl Expect {
    /// Returns whether a key at `version` meets the precondition. `None` means an absent key.
    pub fn holds(self, version: Option<u64>) -> bool {
        match self {
            Self::Absent => version.is_none(),
            Self::At(expected) => version == Some(expected),
        }
    }

    /// Returns the version that a put with this precondition creates, or `None` on overflow.
    pub fn next_version(self) -> Option<u64> {
        match self {
            Self::Absent => Some(1),
            Self::At(version) => version.checked_add(1),
        }
    }
}

/// A value and its version, which counts the puts since the key was last absent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The version, at least 1.
    pub version: u64,
    /// The value.
    pub value: Vec<u8>,
}

/// Part of a scan, in ascending order of keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page<E = Entry> {
    /// Keys with their entries.
    pub entries: Vec<(Vec<u8>, E)>,
    /// Whether keys follow the last one of this page.
    pub more: bool,
}

/// The change that a write makes to its key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Change {
    /// The key gets this value and its next version.
    #[n(0)]
    Put(#[cbor(n(0), with = "minicbor::bytes")] Vec<u8>),
    /// The key becomes absent.
    #[n(1)]
    Delete,
}

/// A change to one key, with its precondition.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Write {
    /// The key.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub key: Vec<u8>,
    /// The required state of the key before the change.
    #[n(1)]
    pub expect: Expect,
    /// The change to make.
    #[n(2)]
    pub change: Change,
}

/// Changes that apply atomically, and only if all preconditions hold. A second write of the same
/// key in one commit is a conflict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Commit {
    /// Preconditions on keys that the commit does not write.
    #[n(0)]
    pub reads: Vec<(Vec<u8>, Expect)>,
    /// The changes.
    #[n(1)]
    pub writes: Vec<Write>,
}

impl Commit {
    /// Fails with [`StoreError::TooLarge`] if a key, a value or a count exceeds its limit.
    pub fn check_limits(&self) -> Result<(), StoreError> {
        let keys_fit = self.keys().all(|key| key.len() <= KEY_BYTES_MAX);
        let values_fit = self.writes.iter().all(|write| match &write.change {
            Change::Put(value) => value.len() <= VALUE_BYTES_MAX,
            Change::Delete => true,
        });
        let counts_fit =
            self.writes.len() <= COMMIT_WRITES_MAX && self.reads.len() <= COMMIT_READS_MAX;
        if keys_fit && values_fit && counts_fit {
            Ok(())
        } else {
            Err(StoreError::TooLarge)
        }
    }

    /// Returns the first key that fails its precondition or is written twice. `version_of` returns
    /// the current version of a key.
    pub fn find_conflict<E>(
        &self,
        mut version_of: impl FnMut(&[u8]) -> Result<Option<u64>, E>,
    ) -> Result<Option<&[u8]>, E> {
        for (key, expect) in &self.reads {
            if !expect.holds(version_of(key)?) {
                return Ok(Some(key));
            }
        }
        for (index, write) in self.writes.iter().enumerate() {
            let mut earlier = self.writes.iter().take(index);
            if earlier.any(|other| other.key == write.key) {
                return Ok(Some(&write.key));
            }
            if !write.expect.holds(version_of(&write.key)?) {
                return Ok(Some(&write.key));
            }
        }
        Ok(None)
    }

    /// Returns whether either commit writes a key that the other reads or writes.
    pub fn overlaps(&self, other: &Self) -> bool {
        let affects = |one: &Self, other: &Self| {
            one.writes
                .iter()
                .any(|write| other.keys().any(|key| *key == write.key))
        };
        affects(self, other) || affects(other, self)
    }

    /// Returns the total size of the keys and values, in bytes.
    pub fn size(&self) -> usize {
        let values = self.writes.iter().map(|write| match &write.change {
            Change::Put(value) => value.len(),
            Change::Delete => 0,
        });
        self.keys().map(Vec::len).chain(values).sum()
    }

    fn keys(&self) -> impl Iterator<Item = &Vec<u8>> {
        let reads = self.reads.iter().map(|(key, _)| key);
        reads.chain(self.writes.iter().map(|write| &write.key))
    }
}

/// The disk space that a commit may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Room {
    /// The commit is refused while [`Engine::is_full`] returns `true`.
    Ordinary,
    /// The commit may use the reserved space; see [`Engine::commit_with_reserve`].
    Reserved,
}

/// How a commit ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The whole commit is durable.
    Committed {
        /// The number of commits so far that wrote something. It increases with each of them.
        sequence: u64,
    },
    /// The commit had no effect.
    Conflict {
        /// The first key that was not as expected.
        key: Vec<u8>,
    },
}

/// A commit under way. Dropping it does not undo the commit.
pub struct Pending(State);

enum State {
    Ready(Result<Outcome, StoreError>),
    Waiting(oneshot::Receiver<Result<Outcome, StoreError>>),
}

impl Pending {
    /// Creates a commit that has already ended with `result`.
    pub fn ready(result: Result<Outcome, StoreError>) -> Self {
        Self(State::Ready(result))
    }

    /// Creates a commit whose result arrives on `receiver`. It fails with `Closed` if the sender is
    /// dropped.
    pub fn waiting(receiver: oneshot::Receiver<Result<Outcome, StoreError>>) -> Self {
        Self(State::Waiting(receiver))
    }

    /// Blocks the thread until the commit ends. Not for threads of an async runtime.
    pub fn wait(self) -> Result<Outcome, StoreError> {
        match self.0 {
            State::Ready(result) => result,
            State::Waiting(receiver) => receiver.blocking_recv().unwrap_or(Err(StoreError::Closed)),
        }
    }
}

impl Future for Pending {
    type Output = Result<Outcome, StoreError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.0 {
            State::Ready(result) => Poll::Ready(result.clone()),
            State::Waiting(receiver) => Pin::new(receiver)
                .poll(context)
                .map(|sent| sent.unwrap_or(Err(StoreError::Closed))),
        }
    }
}

/// The guarantees that an engine currently provides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Health {
    /// Whether the engine can distinguish an absent key from a lost one. If not, every miss and
    /// every scan fails with [`StoreError::Damaged`].
    pub absence_proved: bool,
    /// Whether changes are accepted. If not, every commit with writes is
    /// [`StoreError::Damaged`].
    pub writable: bool,
    /// Whether the whole store has been read since it was opened. Until then, the engine assumes
    /// that the store did not change while it was closed.
    pub surveyed: bool,
}

impl Health {
    /// Everything works.
    pub const SOUND: Self = Self {
        absence_proved: true,
        writable: true,
        surveyed: true,
    };
}

/// Keys with their new entries, or with `None` if they become absent. Reading may block.
pub type Overwrites = Box<dyn Iterator<Item = Result<(Vec<u8>, Option<Entry>), StoreError>> + Send>;

/// A key-value storage engine. Reads block for microseconds; commits are awaited.
pub trait Engine: Send + Sync {
    /// Returns the committed entry of `key`, if any.
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError>;

    /// Returns the entries whose keys start with `prefix` and are greater than `after`: at most
    /// `limit`, and at most [`SCAN_ENTRIES_MAX`].
    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError>;

    /// As [`Engine::scan`], but a damaged row whose key is intact has `None` as its entry.
    fn scan_each(
        &self,
        prefix: &[u8],
        after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Page<Option<Entry>>, StoreError> {
        let Page { entries, more } = self.scan(prefix, after, limit)?;
        let entries = entries
            .into_iter()
            .map(|(key, entry)| (key, Some(entry)))
            .collect();
        Ok(Page { entries, more })
    }

    /// Starts a commit. When its future yields `Committed`, the changes are durable and every
    /// later read sees them.
    fn commit(&self, commit: Commit) -> Pending;

    /// As [`Engine::commit`], but attaches a note: opaque bytes that tell other nodes which cache
    /// entries the commit invalidates. Only an engine with copies on other nodes calls `note`.
    fn commit_with_note(&self, commit: Commit, _note: &dyn Fn() -> Vec<u8>) -> Pending {
        self.commit(commit)
    }

    /// As [`Engine::commit_with_note`], but also while [`Engine::is_full`], until the reserved disk
    /// space is used up.
    fn commit_with_reserve(&self, commit: Commit, note: &dyn Fn() -> Vec<u8>) -> Pending {
        self.commit_with_note(commit, note)
    }

    /// Replaces any number of rows in one atomic step, whatever their versions. A replica uses this
    /// to update its local copy of the shared store, and an engine that cannot be such a copy
    /// refuses. If `rows` yields an error, nothing is changed.
    ///
    /// It may use the reserved disk space. A revocation must reach a copy on a full disk, and can
    /// do so only after all earlier commits have been applied there.
    fn overwrite(&self, _rows: Overwrites) -> Pending {
        Pending::ready(Err(StoreError::Closed))
    }

    /// Applies the rows and the statement of a backup or journal file. A store that is attached to
    /// an anchor refuses. If the resulting rows are not those that the file describes, it fails
    /// with [`StoreError::Damaged`] and changes nothing.
    fn replay(&self, _replay: Replay) -> Pending {
        Pending::ready(Err(StoreError::Closed))
    }

    /// From now on, adds to `log` every transaction that the anchor covers. An engine that cannot
    /// be backed up ignores the call.
    fn log_changes(&self, _log: Arc<ChangeLog>) {}

    /// Returns the guarantees that the engine currently provides.
    fn health(&self) -> Health;

    /// Returns whether the disk has too little free space for an ordinary commit.
    fn is_full(&self) -> bool {
        false
    }

    /// Returns the store's root under `key`, its statement and its number of rows. Every call on an
    /// engine must pass the same key.
    ///
    /// The first call blocks while it computes an HMAC for each row, or reads the manifest, a list
    /// of the rows that was written when the store was closed. Later calls block until the current
    /// commit has ended.
    fn measure(&self, key: &Secret<[u8; 32]>) -> Result<Measured, StoreError>;

    /// Attaches the store to `anchor`, with `statement` as its latest statement. Call
    /// [`Engine::measure`] first. The statement becomes durable in the store first, then in the
    /// anchor. Every later commit obtains a new statement.
    fn attach_anchor(&self, anchor: Arc<dyn Anchor>, statement: Statement) -> Pending;

    /// Returns a notification that fires if the store turns out to differ from the result of
    /// [`Engine::measure`], which can be much later. The store then rejects changes until it is
    /// measured and attached to its anchor again.
    fn alarm(&self) -> Arc<Notify> {
        Arc::default()
    }

    /// Obtains a new statement for the same rows, to update the statement's other fields. Does
    /// nothing if the store is not anchored.
    fn renew_statement(&self) -> Pending;
}

/// Returns the least key that is greater than every key starting with `prefix`, if there is one.
pub(crate) fn end_of_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if let Some(next) = last.checked_add(1) {
            end.push(next);
            return Some(end);
        }
    }
    None
}
