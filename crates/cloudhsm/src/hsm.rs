//! The HSM as a state machine: sealed, then loading its records, then answering applications. What it sends goes through
//! outlets, what takes long through queues that others empty.

use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock, RwLockReadGuard};

use rustls::ServerConfig;
use strongroom_base::{Clock, Random};
use strongroom_crypto::exchange;
use strongroom_hsm::core::{ProtectionReport, Setup};
use strongroom_hsm::keys::domain::Domain;
use strongroom_hsm::keys::rsa_pool::RsaPool;
use strongroom_hsm::keys::seal::WorkingMemory;
use strongroom_hsm::keys::seal::{Seal, ShareCollector};
use strongroom_hsm::serve::queue::Queue;
use strongroom_hsm_api::error::ErrorCode;

use crate::applications::{Application, Applications, LoginState};
use crate::attempts::{Attempt, Attempts};
use crate::changes::Changes;
use crate::cluster::Cluster;
use crate::jobs::{Job, Pace};
use crate::memory::Room;
use crate::records::Records;
use crate::users::User;
use crate::vault::Vault;

/// The most commands that wait for the pool.
const POOLED_MAX: usize = 1024;
/// What they may take of the arena.
const POOLED_BYTES_MAX: usize = 2 << 20;
/// The most commands that wait for the slow worker.
const SLOW_MAX: usize = 256;
/// What they may take of the arena.
const SLOW_BYTES_MAX: usize = 1 << 20;

/// An HSM.
pub struct Hsm {
    pub(crate) random: Arc<dyn Random>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) recipient: exchange::Recipient,
    pub(crate) protections: ProtectionReport,
    pub(crate) self_tests_passed: Option<u32>,
    pub(crate) key_cache_bytes: usize,
    pub(crate) room: Arc<Room>,
    pub(crate) rsa: RsaPool,
    pub(crate) life: Mutex<Life>,
    /// Set when applications are answered, and never taken back.
    pub(crate) open: OnceLock<Open>,
    memory: Mutex<Box<dyn WorkingMemory>>,
    /// How many are connected.
    pub(crate) guests: AtomicUsize,
    pub(crate) pooled: Queue<Job>,
    pub(crate) slow: Queue<Job>,
}

/// What there is before applications are answered.
#[derive(Default)]
pub(crate) struct Life {
    pub(crate) seal: Option<Seal>,
    pub(crate) shares: ShareCollector,
    /// Between Unseal and OpenCluster alone.
    pub(crate) domain: Option<Domain>,
    /// Between OpenCluster and Serve alone.
    pub(crate) loading: Option<Loading>,
}

pub(crate) struct Loading {
    pub(crate) cluster: Cluster,
    pub(crate) label: String,
    pub(crate) is_for_development: bool,
    pub(crate) records: Records,
}

/// An open cluster.
pub(crate) struct Open {
    pub(crate) cluster: Cluster,
    pub(crate) label: String,
    pub(crate) is_for_development: bool,
    /// In DER; empty without one.
    pub(crate) certificate: Vec<u8>,
    pub(crate) records: Arc<RwLock<Records>>,
    pub(crate) changes: Changes,
    pub(crate) vault: Vault,
    pub(crate) applications: Applications,
    pub(crate) attempts: Attempts,
    pub(crate) tls: Arc<ServerConfig>,
}

impl Hsm {
    /// An HSM that knows nothing yet.
    pub fn new(setup: Setup, room: Room) -> Self {
        Self {
            random: setup.random,
            clock: setup.clock,
            recipient: exchange::Recipient::generate(),
            protections: setup.protections,
            self_tests_passed: setup.self_tests_passed,
            // Records, connections and session objects need as much.
            key_cache_bytes: setup.key_cache_bytes / 2,
            room: Arc::new(room),
            rsa: RsaPool::default(),
            life: Mutex::default(),
            open: OnceLock::new(),
            memory: Mutex::new(setup.working_memory),
            guests: AtomicUsize::new(0),
            pooled: Queue::new(POOLED_MAX, POOLED_BYTES_MAX),
            slow: Queue::new(SLOW_MAX, SLOW_BYTES_MAX),
        }
    }

    /// Waits until applications are answered: connections that come before wait in their queue.
    pub fn wait_until_open(&self) {
        self.open.wait();
    }

    /// The cluster, if it is open and the HSM is not zeroized.
    pub(crate) fn serving(&self) -> Option<&Open> {
        self.open.get().filter(|open| !open.changes.is_zeroized())
    }

    /// Queues a job for the slow worker if it takes long, and otherwise for the pool.
    pub(crate) fn enqueue(&self, pace: Pace, job: Job) -> Result<(), ErrorCode> {
        let queue = match pace {
            Pace::Now | Pace::Milliseconds => &self.pooled,
            Pace::Long => &self.slow,
        };
        queue
            .push(job)
            .map_err(|_| ErrorCode::TokenResourceExceeded)
    }

    /// Queues a password comparison, of which each user has at most one. The attempt is already
    /// counted, so refusing it would lock out users with the right password.
    pub(crate) fn enqueue_attempt(&self, attempt: Attempt, counted: Arc<User>) {
        self.slow.push_past_limit(Job::Attempt(attempt, counted));
    }

    /// Memory for Argon2id, for one at a time.
    pub(crate) fn memory(&self) -> MutexGuard<'_, Box<dyn WorkingMemory>> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Open {
    /// The records as they stand.
    pub(crate) fn records(&self) -> RwLockReadGuard<'_, Records> {
        self.records.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the login of an application, after ending it if its user was deleted or has a new
    /// password.
    pub(crate) fn revalidate(&self, application: &Application) -> LoginState {
        application.revalidate(|login| login.is_valid(&self.records()))
    }
}
