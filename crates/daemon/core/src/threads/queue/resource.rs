//! The resources that have a queue, with their limits and counters.

use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use strongroom_key_protocol::frame::CHANNELS_MAX;

/// How long a call may wait behind other calls of its account.
pub const WAIT_MAX: Duration = Duration::from_secs(10);
/// As [`WAIT_MAX`], for work that takes seconds. It stays below the 60 seconds that the AWS SDKs
/// wait for a response.
pub const SLOW_WAIT_MAX: Duration = Duration::from_secs(30);

/// A resource that accounts share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// Calls on one worker thread, including their use of that thread's socket to the key process.
    Workers,
    /// RSA and ML-DSA private-key operations, in the pool of the key process.
    PrivateKeys,
    /// RSA generation and import, on the slow worker of the key process.
    RsaGeneration,
    /// Mutating calls, from start to end.
    Changes,
    /// The commits of calls and HSMs.
    Commits,
    /// Lists, searches and simulations, from start to end.
    LongReads,
    /// Parts of long work, on the thread for long reads.
    ReadParts,
    /// Searches of the audit log.
    AuditSearches,
    /// Password hashes, each of which takes 19 MiB.
    Passwords,
    /// RSA generation and passphrase derivation for ACM.
    CertificateKeys,
    /// Symmetric operations on one PKCS#11 token.
    TokenCiphers,
    /// RSA or ECDSA signatures on one PKCS#11 token.
    TokenSignatures,
    /// Key generation on one PKCS#11 token.
    TokenGeneration,
    /// Requests to one external key store proxy.
    XksRequests,
}

/// The totals of all queues of one resource in this process. A call that gets its turn at once
/// changes none of them.
pub struct Counters {
    /// The calls that wait now.
    pub waiting: AtomicUsize,
    /// The waits that have ended.
    pub waits: AtomicU64,
    /// The total duration of those waits.
    pub wait_micros: AtomicU64,
    /// The calls that were refused because their account had too many calls in the queue or, for
    /// [`Resource::Workers`], because their body exceeded the memory budget.
    pub throttled: AtomicU64,
    /// The calls that were dropped because their client had gone.
    pub abandoned: AtomicU64,
}

#[derive(Clone, Copy)]
pub(super) struct Limits {
    /// The number of concurrent turns: enough to batch and to keep the resource busy.
    pub(super) wide: usize,
    /// The number of concurrent turns while accounts compete. It is lower because a new turn waits
    /// behind the running ones.
    pub(super) narrow: usize,
    /// The number of extra turns for parties that have no running turn.
    pub(super) reserve: usize,
    /// Whether the numbers apply to each party separately.
    pub(super) is_per_party: bool,
    pub(super) wait_max: Duration,
}

impl Resource {
    /// Every resource, in the order of the variants, which is also the order of their counters.
    pub const ALL: [Self; 14] = [
        Self::Workers,
        Self::PrivateKeys,
        Self::RsaGeneration,
        Self::Changes,
        Self::Commits,
        Self::LongReads,
        Self::ReadParts,
        Self::AuditSearches,
        Self::Passwords,
        Self::CertificateKeys,
        Self::TokenCiphers,
        Self::TokenSignatures,
        Self::TokenGeneration,
        Self::XksRequests,
    ];

    /// Returns the value of the label `queue` in the metrics.
    pub fn label(self) -> &'static str {
        match self {
            Self::Workers => "workers",
            Self::PrivateKeys => "private_keys",
            Self::RsaGeneration => "rsa_generation",
            Self::Changes => "changes",
            Self::Commits => "commits",
            Self::LongReads => "long_reads",
            Self::ReadParts => "read_parts",
            Self::AuditSearches => "audit_searches",
            Self::Passwords => "passwords",
            Self::CertificateKeys => "certificate_keys",
            Self::TokenCiphers => "token_ciphers",
            Self::TokenSignatures => "token_signatures",
            Self::TokenGeneration => "token_generation",
            Self::XksRequests => "xks_requests",
        }
    }

    pub fn counters(self) -> &'static Counters {
        static COUNTERS: [Counters; Resource::ALL.len()] =
            [const { Counters::new() }; Resource::ALL.len()];
        let [first, ..] = &COUNTERS;
        COUNTERS.get(self as usize).unwrap_or(first)
    }

    pub(super) fn limits(self) -> Limits {
        let (wide, narrow, reserve) = match self {
            Self::Workers => (256, 3, 64),
            Self::PrivateKeys => {
                let threads = strongroom_workers::processors().min(CHANNELS_MAX);
                ((8 * threads).min(128), threads + threads.div_ceil(2), 0)
            }
            Self::RsaGeneration => (1, 1, 1),
            Self::Changes => (256, 256, 0),
            Self::Commits => (256, 8, 64),
            Self::LongReads => (32, 32, 0),
            Self::ReadParts => (1, 1, 0),
            Self::AuditSearches => (1, 1, 0),
            Self::Passwords => (2, 2, 0),
            Self::CertificateKeys => (2, 2, 0),
            Self::TokenCiphers => (256, 8, 8),
            Self::TokenSignatures => (64, 8, 8),
            Self::TokenGeneration => (2, 1, 0),
            Self::XksRequests => (256, 256, 16),
        };
        let wait_max = match self {
            Self::RsaGeneration
            | Self::AuditSearches
            | Self::CertificateKeys
            | Self::TokenGeneration => SLOW_WAIT_MAX,
            _ => WAIT_MAX,
        };
        Limits {
            wide,
            narrow,
            reserve,
            is_per_party: matches!(self, Self::Changes | Self::LongReads),
            wait_max,
        }
    }
}

impl Counters {
    const fn new() -> Self {
        Self {
            waiting: AtomicUsize::new(0),
            waits: AtomicU64::new(0),
            wait_micros: AtomicU64::new(0),
            throttled: AtomicU64::new(0),
            abandoned: AtomicU64::new(0),
        }
    }
}
