//! The server's counters. Counting adds to an atomic in the current thread's shard. Nothing here
//! locks or allocates, or sees keys, callers or inputs.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use strongroom_audit::cloudtrail::is_denial;
use strongroom_aws::error::Exception;

mod durations;

use durations::Durations;
pub use durations::Histogram;

/// Threads are assigned to shards round-robin. With at most this many threads, no two of them share
/// a cache line.
const SHARDS: usize = 8;

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallResult {
    /// The call succeeded.
    Success,
    /// Access was denied.
    Denied,
    /// The request was invalid or could not be fulfilled.
    ClientError,
    /// The call was throttled.
    Throttled,
    /// The server failed.
    ServerError,
}

impl CallResult {
    /// Every result, in the order of the counters.
    pub const ALL: [Self; 5] = [
        Self::Success,
        Self::Denied,
        Self::ClientError,
        Self::Throttled,
        Self::ServerError,
    ];

    /// Returns the value of the label `result`.
    pub fn label(self) -> &'static str {
        match self {
            Self::Success => "success",
            Self::Denied => "denied",
            Self::ClientError => "client_error",
            Self::Throttled => "throttled",
            Self::ServerError => "server_error",
        }
    }

    /// Classifies a call that ended with `exception`.
    pub(crate) fn of_exception(exception: Exception) -> Self {
        match exception.name() {
            name if is_denial(name) => Self::Denied,
            "Throttling" | "ThrottlingException" | "SlowDown" => Self::Throttled,
            _ if exception.status() >= 500 => Self::ServerError,
            _ => Self::ClientError,
        }
    }
}

/// The reason why a request was rejected before it reached an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The request has no valid signature of a known principal.
    Unauthenticated,
    /// The domain is sealed.
    Sealed,
    /// The node has no lease or is being removed, or the standby is stale.
    NoLease,
    /// The request is a change, and the cluster has no leader.
    NoLeader,
    /// The request's framing, length, JSON or form data is invalid.
    Unreadable,
    /// There is no such operation.
    UnknownOperation,
    /// The server failed.
    ServerError,
}

impl Rejection {
    /// Every reason, in the order of the counters.
    pub const ALL: [Self; 7] = [
        Self::Unauthenticated,
        Self::Sealed,
        Self::NoLease,
        Self::NoLeader,
        Self::Unreadable,
        Self::UnknownOperation,
        Self::ServerError,
    ];

    /// Returns the value of the label `reason`.
    pub fn label(self) -> &'static str {
        match self {
            Self::Unauthenticated => "unauthenticated",
            Self::Sealed => "sealed",
            Self::NoLease => "no_lease",
            Self::NoLeader => "no_leader",
            Self::Unreadable => "unreadable",
            Self::UnknownOperation => "unknown_operation",
            Self::ServerError => "server_error",
        }
    }
}

/// How a commit to the store ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitResult {
    Committed,
    Conflict,
    Failed,
}

const COMMIT_RESULTS: usize = 3;

macro_rules! cache_names {
    ($($variant:ident $label:literal),* $(,)?) => {
        /// A cache whose look-ups are counted.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum CacheName {
            $($variant,)*
        }

        impl CacheName {
            /// Every cache, in the order of the counters.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// Returns the value of the label `cache`.
            pub fn label(self) -> &'static str {
                match self {
                    $(Self::$variant => $label,)*
                }
            }
        }
    };
}

cache_names!(
    AccessKeys "access_keys",
    Aliases "aliases",
    Buckets "buckets",
    DataTrails "data_trails",
    DefaultPolicies "default_policies",
    EntityIds "entity_ids",
    Grantees "grantees",
    Groups "groups",
    Guardrails "guardrails",
    Strictness "strictness",
    KeyPolicies "key_policies",
    KeyStores "key_stores",
    Keys "keys",
    ManagedPolicies "managed_policies",
    Materials "materials",
    PolicyUses "policy_uses",
    Roles "roles",
    Secrets "secrets",
    ServiceRecords "service_records",
    Sessions "sessions",
    SigningKeys "signing_keys",
    Users "users",
);

const CACHES: usize = CacheName::ALL.len();

/// All counters of the server. They are shared by all components and survive sealing. Operations
/// are indexed by their numbers.
pub struct Metrics {
    shards: [Shard; SHARDS],
    connections: AtomicU64,
    refused_connections: AtomicU64,
    space_refusals: AtomicU64,
    key_process_restarts: AtomicU64,
    hsm_failures: AtomicU64,
    xks_requests: [AtomicU64; CallResult::ALL.len()],
}

/// The counters of some threads. A shard is aligned to two cache lines, because processors fetch
/// lines in pairs.
#[repr(align(128))]
struct Shard {
    /// Indexed by operation number.
    operations: Box<[Operation]>,
    rejections: [AtomicU64; Rejection::ALL.len()],
    commits: [AtomicU64; COMMIT_RESULTS],
    commit_durations: Durations,
    key_process_durations: Durations,
    hits: [AtomicU64; CACHES],
    misses: [AtomicU64; CACHES],
}

#[derive(Default)]
struct Operation {
    results: [AtomicU64; CallResult::ALL.len()],
    durations: Durations,
}

impl Shard {
    fn new(operations: usize) -> Self {
        let operations = (0..operations).map(|_| Operation::default());
        Self {
            operations: operations.collect(),
            rejections: Default::default(),
            commits: Default::default(),
            commit_durations: Durations::default(),
            key_process_durations: Durations::default(),
            hits: Default::default(),
            misses: Default::default(),
        }
    }
}

/// Metrics for a process that serves no operations.
impl Default for Metrics {
    fn default() -> Self {
        Self::new(0)
    }
}

impl Metrics {
    /// Creates zeroed counters for this number of operations.
    pub fn new(operations: usize) -> Self {
        Self {
            shards: std::array::from_fn(|_| Shard::new(operations)),
            connections: AtomicU64::new(0),
            refused_connections: AtomicU64::new(0),
            space_refusals: AtomicU64::new(0),
            key_process_restarts: AtomicU64::new(0),
            hsm_failures: AtomicU64::new(0),
            xks_requests: Default::default(),
        }
    }

    /// Counts a call of operation `number`. `took` is the time from authentication to response.
    pub fn note_call(&self, number: usize, result: CallResult, took: Duration) {
        let Some(operation) = self.shard().operations.get(number) else {
            return;
        };
        add(&operation.results, result as usize);
        operation.durations.note(took);
    }

    /// Counts a request that was rejected before it reached an operation.
    pub fn note_rejection(&self, rejection: Rejection) {
        add(&self.shard().rejections, rejection as usize);
    }

    /// Counts an open connection until the returned guard is dropped.
    pub fn connection(self: &Arc<Self>) -> Connected {
        self.connections.fetch_add(1, Ordering::Relaxed);
        Connected(Arc::clone(self))
    }

    /// Counts a connection that was refused for lack of capacity.
    pub fn note_refused_connection(&self) {
        self.refused_connections.fetch_add(1, Ordering::Relaxed);
    }

    /// Records the round-trip time of a call to the key process.
    pub(crate) fn note_key_process_reply(&self, took: Duration) {
        self.shard().key_process_durations.note(took);
    }

    /// Counts a restart of the key process.
    pub fn note_key_process_restart(&self) {
        self.key_process_restarts.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts an unexpected exit or a failed start of an HSM.
    pub fn note_hsm_failure(&self) {
        self.hsm_failures.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts an authenticated request to the XKS proxy.
    pub fn note_xks_request(&self, result: CallResult) {
        add(&self.xks_requests, result as usize);
    }

    /// Returns the number of authenticated requests to the XKS proxy that had this result.
    pub fn xks_requests(&self, result: CallResult) -> u64 {
        let counter = self.xks_requests.get(result as usize);
        counter.map_or(0, |counter| counter.load(Ordering::Relaxed))
    }

    /// Counts a commit and records its latency.
    pub(crate) fn note_commit(&self, result: CommitResult, took: Duration) {
        let shard = self.shard();
        add(&shard.commits, result as usize);
        shard.commit_durations.note(took);
    }

    /// Counts a cache hit.
    pub(crate) fn note_hit(&self, cache: CacheName) {
        add(&self.shard().hits, cache as usize);
    }

    /// Counts a cache miss.
    pub(crate) fn note_miss(&self, cache: CacheName) {
        add(&self.shard().misses, cache as usize);
    }

    /// Returns the number of calls of operation `number` that had this result.
    pub fn calls(&self, number: usize, result: CallResult) -> u64 {
        self.sum(|shard| shard.operations.get(number)?.results.get(result as usize))
    }

    /// Returns the latency histogram of operation `number`.
    pub fn call_durations(&self, number: usize) -> Histogram {
        self.spread(|shard| Some(&shard.operations.get(number)?.durations))
    }

    /// Returns the number of requests that were rejected for this reason.
    pub fn rejections(&self, rejection: Rejection) -> u64 {
        self.sum(|shard| shard.rejections.get(rejection as usize))
    }

    /// Returns the number of open connections.
    pub fn connections(&self) -> u64 {
        self.connections.load(Ordering::Relaxed)
    }

    /// Returns the number of connections that were refused for lack of capacity.
    pub fn refused_connections(&self) -> u64 {
        self.refused_connections.load(Ordering::Relaxed)
    }

    /// Counts a change that exceeded its account's share of etcd.
    pub(crate) fn note_space_refusal(&self) {
        self.space_refusals.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of changes that exceeded their account's share of etcd.
    pub fn space_refusals(&self) -> u64 {
        self.space_refusals.load(Ordering::Relaxed)
    }

    /// Returns the latency histogram of calls to the key process.
    pub fn key_process_durations(&self) -> Histogram {
        self.spread(|shard| Some(&shard.key_process_durations))
    }

    /// Returns the number of restarts of the key process.
    pub fn key_process_restarts(&self) -> u64 {
        self.key_process_restarts.load(Ordering::Relaxed)
    }

    /// Returns the number of unexpected exits and failed starts of HSMs.
    pub fn hsm_failures(&self) -> u64 {
        self.hsm_failures.load(Ordering::Relaxed)
    }

    /// Returns the number of commits that had this result.
    pub fn commits(&self, result: CommitResult) -> u64 {
        self.sum(|shard| shard.commits.get(result as usize))
    }

    /// Returns the latency histogram of commits.
    pub fn commit_durations(&self) -> Histogram {
        self.spread(|shard| Some(&shard.commit_durations))
    }

    /// Returns the number of hits of `cache`.
    pub fn hits(&self, cache: CacheName) -> u64 {
        self.sum(|shard| shard.hits.get(cache as usize))
    }

    /// Returns the number of misses of `cache`.
    pub fn misses(&self, cache: CacheName) -> u64 {
        self.sum(|shard| shard.misses.get(cache as usize))
    }

    /// The shard of this thread.
    fn shard(&self) -> &Shard {
        let [first, ..] = &self.shards;
        self.shards.get(own_shard()).unwrap_or(first)
    }

    /// The sum of a counter over all threads.
    fn sum<'m>(&'m self, counter: impl Fn(&'m Shard) -> Option<&'m AtomicU64>) -> u64 {
        let counters = self.shards.iter().filter_map(counter);
        counters
            .map(|counter| counter.load(Ordering::Relaxed))
            .sum()
    }

    /// The durations of all threads together.
    fn spread<'m>(&'m self, durations: impl Fn(&'m Shard) -> Option<&'m Durations>) -> Histogram {
        let all = self.shards.iter().filter_map(durations);
        all.fold(Histogram::default(), Histogram::with)
    }
}

/// A guard that counts a connection as open until it is dropped.
pub struct Connected(Arc<Metrics>);

impl Drop for Connected {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

fn add(counters: &[AtomicU64], at: usize) {
    if let Some(counter) = counters.get(at) {
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

fn own_shard() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    const NONE: usize = usize::MAX;
    thread_local! {
        static OWN: Cell<usize> = const { Cell::new(NONE) };
    }
    OWN.with(|own| {
        if own.get() == NONE {
            own.set(NEXT.fetch_add(1, Ordering::Relaxed) % SHARDS);
        }
        own.get()
    })
}

#[cfg(test)]
mod tests;
