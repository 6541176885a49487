//! The state of an HSM, which starts sealed, loads its records and then serves applications. It
//! performs no I/O: replies go to a transport, and slow work goes to queues that workers drain.

use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock, RwLockReadGuard};

use rustls::ServerConfig;
use strongroom_base::{Clock, Random};
use strongroom_crypto::exchange;
use strongroom_key_process::engine::{ProtectionReport, Setup};
use strongroom_key_process::keys::domain::Domain;
use strongroom_key_process::keys::rsa_pool::RsaPool;
use strongroom_key_process::keys::seal::{Seal, ShareCollector, WorkingMemory};
use strongroom_key_process::serve::queue::Queue;
use strongroom_key_protocol::error::ErrorCode;

use crate::applications::{Application, Applications, LoginState};
use crate::attempts::{Attempt, Attempts};
use crate::changes::{CommitQueue, Staged};
use crate::cluster::ClusterKeys;
use crate::jobs::{Job, Worker};
use crate::lease::Lease;
use crate::lockouts::Lockouts;
use crate::memory::MemoryBudget;
use crate::records::Records;
use crate::ticket_logins::TicketLogins;
use crate::users::User;
use crate::uses::UseTable;
use crate::vault::Vault;

/// The maximum number of jobs queued for the pool.
const POOLED_MAX: usize = 1024;
/// The maximum arena memory that the pool's queue may use.
const POOLED_BYTES_MAX: usize = 2 << 20;
/// The maximum number of jobs queued for the slow worker.
const SLOW_MAX: usize = 256;
/// The maximum arena memory that the slow worker's queue may use.
const SLOW_BYTES_MAX: usize = 1 << 20;

/// One HSM of a cluster.
pub struct Hsm {
    pub(crate) random: Arc<dyn Random>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) recipient: exchange::Recipient,
    pub(crate) protections: ProtectionReport,
    pub(crate) self_tests_passed: Option<u32>,
    pub(crate) key_cache_bytes: usize,
    pub(crate) budget: Arc<MemoryBudget>,
    pub(crate) rsa: RsaPool,
    pub(crate) startup: Mutex<Startup>,
    /// Set once, when the HSM starts serving applications.
    pub(crate) state: OnceLock<ClusterState>,
    pub(crate) lease: Lease,
    pub(crate) uses: UseTable,
    /// The number of transactions that the service could not copy to its backup journal.
    pub(crate) uncopied_count: AtomicU64,
    memory: Mutex<Box<dyn WorkingMemory>>,
    /// The number of open connections.
    pub(crate) connection_count: AtomicUsize,
    pub(crate) pooled: Queue<Job>,
    pub(crate) slow: Queue<Job>,
}

/// The state of an HSM before it serves applications.
#[derive(Default)]
pub(crate) struct Startup {
    pub(crate) seal: Option<Seal>,
    pub(crate) shares: ShareCollector,
    /// Present only between Unseal and OpenCluster.
    pub(crate) domain: Option<Domain>,
    /// Present only between OpenCluster and Serve.
    pub(crate) loading: Option<Loading>,
}

pub(crate) struct Loading {
    pub(crate) keys: ClusterKeys,
    pub(crate) label: String,
    pub(crate) token_label: String,
    pub(crate) created: i64,
    pub(crate) is_for_development: bool,
    pub(crate) records: Records,
}

/// The state of a cluster that is being served.
pub(crate) struct ClusterState {
    pub(crate) keys: ClusterKeys,
    pub(crate) label: String,
    pub(crate) token_label: String,
    pub(crate) created: i64,
    pub(crate) is_for_development: bool,
    /// The cluster certificate in DER, or empty.
    pub(crate) certificate: Vec<u8>,
    pub(crate) records: Arc<RwLock<Records>>,
    pub(crate) changes: CommitQueue,
    pub(crate) staged: Mutex<Staged>,
    pub(crate) vault: Vault,
    pub(crate) applications: Applications,
    pub(crate) ticket_logins: Arc<TicketLogins>,
    pub(crate) attempts: Attempts,
    pub(crate) lockouts: Lockouts,
    pub(crate) tls: Arc<ServerConfig>,
}

impl Hsm {
    /// Creates a sealed HSM without a cluster.
    pub fn new(setup: Setup, budget: MemoryBudget) -> Self {
        Self {
            random: setup.random,
            clock: setup.clock,
            recipient: exchange::Recipient::generate(),
            protections: setup.protections,
            self_tests_passed: setup.self_tests_passed,
            // The other half is for records, connections and session objects.
            key_cache_bytes: setup.key_cache_bytes / 2,
            uses: UseTable::new(budget.heap()),
            budget: Arc::new(budget),
            rsa: RsaPool::default(),
            startup: Mutex::default(),
            state: OnceLock::new(),
            lease: Lease::unlimited(),
            uncopied_count: AtomicU64::new(0),
            memory: Mutex::new(setup.working_memory),
            connection_count: AtomicUsize::new(0),
            pooled: Queue::new(POOLED_MAX, POOLED_BYTES_MAX),
            slow: Queue::new(SLOW_MAX, SLOW_BYTES_MAX),
        }
    }

    /// Blocks until the HSM serves applications. Earlier connections wait in the listen queue.
    pub fn wait_until_open(&self) {
        self.state.wait();
    }

    /// Returns the cluster's state, unless the HSM is not serving yet or is zeroized.
    pub(crate) fn serving(&self) -> Option<&ClusterState> {
        self.state
            .get()
            .filter(|state| !state.changes.is_zeroized())
    }

    /// Queues a job for the slow worker or the pool. Inline jobs go to the pool.
    pub(crate) fn enqueue(&self, worker: Worker, job: Job) -> Result<(), ErrorCode> {
        let queue = match worker {
            Worker::Inline | Worker::Pool => &self.pooled,
            Worker::Slow => &self.slow,
        };
        queue
            .push(job)
            .map_err(|_| ErrorCode::TokenResourceExceeded)
    }

    /// Queues a password verification, of which each user has at most one. The attempt is already
    /// counted, so rejecting it would lock out users with the right password.
    pub(crate) fn enqueue_attempt(&self, attempt: Attempt, counted: Arc<User>) {
        self.slow.push_past_limit(Job::Attempt(attempt, counted));
    }

    /// Queues the comparison with former passwords, of which each user has at most one.
    pub(crate) fn enqueue_screening(&self, attempt: Attempt, user: Arc<User>) {
        self.slow.push_past_limit(Job::Screening(attempt, user));
    }

    /// Locks the working memory for Argon2id.
    pub(crate) fn memory(&self) -> MutexGuard<'_, Box<dyn WorkingMemory>> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClusterState {
    /// Locks the committed records for reading.
    pub(crate) fn records(&self) -> RwLockReadGuard<'_, Records> {
        self.records.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the login of an application, after ending it if its user was deleted or has a new
    /// password.
    pub(crate) fn revalidate(&self, application: &Application) -> LoginState {
        application.revalidate(|login| login.is_valid(&self.records()))
    }
}
