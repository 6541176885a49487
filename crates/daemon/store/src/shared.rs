//! The contract of a store that several nodes share, such as etcd. It keeps bytes and orders
//! transactions. Nothing that it returns is trusted: `Replica` authenticates all of it.

mod memory;

use std::pin::Pin;
use std::time::Duration;

use strongroom_health::Finding;

pub use memory::MemoryShared;

/// The most writes in one transaction.
pub const SHARED_WRITES_MAX: usize = 512;
/// The most bytes of keys and values in one transaction, without the implementation's key prefix.
pub const SHARED_BYTES_MAX: usize = 1280 * 1024;

/// The lease duration that the timeout constants assume; see [`scale_to_lease`].
const BASE_LEASE: Duration = Duration::from_secs(5);

/// The number of a transaction. Later transactions have larger numbers, and none has zero.
pub type Revision = u64;

/// A call to a shared store. Every call except [`Feed::next`] ends within a few times the node's
/// lease duration, and every call may be dropped.
pub type SharedCall<'s, T> = Pin<Box<dyn Future<Output = Result<T, SharedError>> + Send + 's>>;

/// Why a call failed. Texts are for operators, and state the cause and the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SharedError {
    /// There was no answer. A transaction may have taken effect, or may still do so.
    #[error("{0}")]
    Unavailable(String),
    /// The store rejected the call, which had no effect: for example, a certificate has expired.
    #[error("{0}")]
    Rejected(String),
    /// The store is out of space. The transaction may have taken effect.
    #[error("{0}")]
    Full(String),
    /// The requested revision is no longer kept, or does not exist yet.
    #[error("etcd no longer has the requested revision")]
    Compacted,
}

/// A key with its new value, or with `None` if it is deleted.
pub type SharedWrite = (Vec<u8>, Option<Vec<u8>>);

/// Writes that take effect together, and only if one key is unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedTransaction {
    /// The key to compare.
    pub guard: Vec<u8>,
    /// The revision that last wrote `guard`, or zero if it must be absent.
    pub guard_revision: Revision,
    /// The writes. No key appears twice.
    pub writes: Vec<SharedWrite>,
}

/// A stored key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedRow {
    /// The key, without the implementation's prefix.
    pub key: Vec<u8>,
    /// The value.
    pub value: Vec<u8>,
    /// The revision that last wrote it.
    pub revision: Revision,
}

/// Rows as of one revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedPage {
    /// The revision that was read.
    pub revision: Revision,
    /// The rows that exist: in ascending order of keys from [`SharedStore::read`], and in the
    /// requested order from [`SharedStore::confirm`].
    pub rows: Vec<SharedRow>,
    /// Whether the range has further rows.
    pub more: bool,
}

/// All writes of one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedCommit {
    /// Its revision.
    pub revision: Revision,
    /// Its writes, in any order. The deletion of an absent key is omitted.
    pub writes: Vec<SharedWrite>,
}

/// How much space a store uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SharedUsage {
    /// Bytes in use, without the free pages that compaction left.
    pub used_bytes: u64,
    /// The size at which the store rejects writes.
    pub quota_bytes: u64,
}

/// The transactions of a store, in order and without gaps.
pub trait Feed: Send {
    /// Waits for the next transaction. Dropping the call loses nothing. An error ends the feed.
    fn next(&mut self) -> SharedCall<'_, SharedCommit>;
}

/// A linearizable key-value store with a history.
pub trait SharedStore: Send + Sync {
    /// Runs `transaction` and returns its revision, or `None` if its guard has changed. Sends it
    /// at most once, so that `None` proves that this call had no effect.
    fn commit<'s>(&'s self, transaction: &'s SharedTransaction)
    -> SharedCall<'s, Option<Revision>>;

    /// Reads `keys` through the store's consensus log, so that the result includes every
    /// transaction that finished before the call. Works when the store is full.
    fn confirm<'s>(&'s self, keys: &'s [&'s [u8]]) -> SharedCall<'s, SharedPage>;

    /// Reads at most `limit` rows with `from <= key < until` as of `revision`, or as of now if
    /// `revision` is zero. May return fewer rows, but at least one if `more` is set.
    fn read<'s>(
        &'s self,
        from: &'s [u8],
        until: &'s [u8],
        revision: Revision,
        limit: usize,
    ) -> SharedCall<'s, SharedPage>;

    /// Follows the transactions after `revision`. Connects in the first [`Feed::next`].
    fn watch(&self, revision: Revision) -> Box<dyn Feed>;

    /// Discards the history before `revision`. Succeeds if it is already discarded.
    fn compact(&self, revision: Revision) -> SharedCall<'_, ()>;

    /// Returns how much space the store uses.
    fn usage(&self) -> SharedCall<'_, SharedUsage>;

    /// Returns known problems that need an operator, other than failed calls. Does no I/O.
    fn health(&self) -> Vec<Finding> {
        Vec::new()
    }

    /// Takes `recorded`, an address of this store in the form that operators write, and updates it
    /// to the store's current members. A new node connects to the result.
    fn current_address(&self, recorded: &str) -> String {
        recorded.to_owned()
    }
}

/// Lengthens `wait`, a timeout for the shared store, by the factor by which `lease` exceeds five
/// seconds. A shorter lease leaves it unchanged.
pub fn scale_to_lease(wait: Duration, lease: Duration) -> Duration {
    wait.mul_f64(lease.div_duration_f64(BASE_LEASE).max(1.0))
}
