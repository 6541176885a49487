//! The HSM as a state machine: sealed, then loading its records, then answering applications. What it sends goes through
//! outlets, what takes long through queues that others empty.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};

use rustls::ServerConfig;
use strongroom_base::{Clock, Random, Secret};
use strongroom_crypto::exchange;
use strongroom_hsm::core::{ProtectionReport, Setup};
use strongroom_hsm::keys::rsa_pool::RsaPool;
use strongroom_hsm::keys::seal::WorkingMemory;
use strongroom_hsm::serve::connections::Standing;
use strongroom_hsm::serve::queue::{Bytes, Queue};
use strongroom_hsm_api::application::{Activate, Command};
use strongroom_hsm_api::error::{ErrorCode, SUCCESS};
use strongroom_hsm_api::frame::{RequestFrame, append_reply_with_status};
use strongroom_hsm_api::wire::{Field, decode};

use crate::admission::{Activity, Stage, is_for_repair};
use crate::applications::{Application, Applications, Outlet};
use crate::changes::Changes;
use crate::channel::{Broken, Channel};
use crate::cluster::Cluster;
use crate::commands::{Ask, Pace};
use crate::material::Vault;
use crate::records::Records;
use crate::rights::Caller;
use crate::room::Room;
use crate::tending::Life;
use crate::users::User;
use crate::users::login::{Attempt, Attempts};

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
    guests: AtomicUsize,
    pooled: Queue<Job>,
    slow: Queue<Job>,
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

/// A connection of an application.
pub struct Guest {
    outlet: Arc<dyn Outlet>,
    channel: Mutex<Channel>,
    activity: Mutex<Activity>,
    /// Once it has greeted.
    application: OnceLock<Arc<Application>>,
}

/// What waits for a thread that has the time.
pub(crate) enum Job {
    /// A command of an application.
    Command {
        /// Who asked.
        guest: Arc<Guest>,
        /// The whole frame.
        frame: Secret<Vec<u8>>,
    },
    /// A command that runs again after a conflict.
    Retry(Ask),
    /// A password to compare, and the user as stored when the attempt was counted.
    Attempt(Attempt, Arc<User>),
}

impl Bytes for Job {
    fn bytes(&self) -> usize {
        match self {
            Self::Command { frame, .. } => frame.expose().len(),
            Self::Retry(ask) => ask.bytes(),
            Self::Attempt(..) => 0,
        }
    }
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

    /// Somebody connected.
    ///
    /// # Errors
    /// [`ErrorCode::GeneralError`] while the HSM is not open, and [`ErrorCode::DeviceMemory`] where there is none left.
    pub fn welcome(&self, outlet: Arc<dyn Outlet>) -> Result<Guest, ErrorCode> {
        let open = self.open.get().ok_or(ErrorCode::GeneralError)?;
        self.room.check_for_little()?;
        let channel = Channel::new(&open.tls).map_err(|Broken| ErrorCode::GeneralError)?;
        self.guests.fetch_add(1, Ordering::Relaxed);
        Ok(Guest {
            outlet,
            channel: Mutex::new(channel),
            activity: Mutex::new(Activity::new(self.clock.monotonic())),
            application: OnceLock::new(),
        })
    }

    /// Takes what came through a connection. Returns false when the connection shall end.
    pub fn hear(self: &Arc<Self>, guest: &Arc<Guest>, message: &[u8]) -> bool {
        self.listen(guest, message).is_ok()
    }

    fn listen(self: &Arc<Self>, guest: &Arc<Guest>, message: &[u8]) -> Result<(), Broken> {
        let now = self.clock.monotonic();
        self.serving().ok_or(Broken)?;
        guest.activity().record_bytes(now);
        let mut channel = guest.channel();
        let outgoing = channel.take(message)?;
        // Any message can grow the buffers of TLS. Closing the connection releases them.
        let checked = match self.room.check(Caller::Nobody) {
            Err(_) if guest.is_logged_in() => self.room.check_for_buffer(),
            Err(_) if !channel.holds_much() => self.room.check_for_anonymous_buffer(),
            checked => checked,
        };
        checked.map_err(|_| Broken)?;
        if !outgoing.is_empty() && !guest.outlet.send(&outgoing) {
            return Err(Broken);
        }
        loop {
            if channel.has_partial_frame() {
                guest.activity().record_bytes(now);
            }
            let frame = channel.next_frame()?;
            drop(channel);
            let Some(frame) = frame else {
                return Ok(());
            };
            guest.activity().record_frame(now);
            self.hand_out(guest, frame)?;
            channel = guest.channel();
        }
    }

    /// Carries out a command, or leaves it to whoever has the time.
    fn hand_out(
        self: &Arc<Self>,
        guest: &Arc<Guest>,
        frame: Secret<Vec<u8>>,
    ) -> Result<(), Broken> {
        let request: RequestFrame<'_> = decode(frame.expose()).map_err(|_| Broken)?;
        let (open, id) = (self.serving().ok_or(Broken)?, request.id);
        let anchors = Arc::clone(open.records().anchors());
        if !guest.channel().is_admitted(&anchors, &*self.clock) {
            if !anchors.needs_repair() {
                return Err(Broken);
            }
            if !is_for_repair(&request) {
                guest.refuse(id, ErrorCode::ActionProhibited);
                return Ok(());
            }
        }
        let pace = self.pace(open, guest, &request);
        if pace == Pace::Now {
            self.carry_out(guest, frame);
            return Ok(());
        }
        let job = Job::Command {
            guest: Arc::clone(guest),
            frame,
        };
        let queued = self
            .room
            .check_for_queue()
            .and_then(|()| self.enqueue(pace, job));
        if let Err(refusal) = queued {
            guest.refuse(id, refusal);
        }
        Ok(())
    }

    fn pace(&self, open: &Open, guest: &Guest, request: &RequestFrame<'_>) -> Pace {
        match Pace::of(request) {
            Pace::Now => Pace::Now,
            pace if request.command == Activate::NUMBER && !open.records().has_admin() => pace,
            // Every other slow command fails at once without a login, and must not fill a queue.
            _ if !guest.is_logged_in() => Pace::Now,
            // Nobody else waits for this thread, and handing it on takes as long as a tenth of it.
            Pace::Milliseconds if self.guests.load(Ordering::Relaxed) == 1 => Pace::Now,
            pace => pace,
        }
    }

    /// The cluster, if it is open and the HSM is not zeroized.
    pub(crate) fn serving(&self) -> Option<&Open> {
        self.open.get().filter(|open| !open.changes.is_zeroized())
    }

    /// A connection ended.
    pub fn part(&self, guest: &Guest) {
        self.guests.fetch_sub(1, Ordering::Relaxed);
        if let (Some(open), Some(application)) = (self.open.get(), guest.application.get()) {
            open.applications.leave(application);
        }
    }

    /// Whether a connection has timed out or may be evicted.
    pub fn standing(&self, guest: &Guest) -> Standing {
        let stage = match (self.open.get(), guest.application.get()) {
            (Some(open), Some(application)) => match open.revalidate(application).login {
                Some(_) => Stage::LoggedIn,
                None => Stage::Greeted,
            },
            _ => Stage::Connected,
        };
        guest.activity().standing(stage, self.clock.monotonic())
    }

    /// Does the next thing that takes milliseconds.
    pub fn work_in_pool(self: &Arc<Self>) {
        if let Some(job) = self.pooled.next(|| false) {
            self.do_job(job);
        }
    }

    /// Does the next thing that takes long, or makes something ahead of time.
    pub fn work_slowly(self: &Arc<Self>) {
        match self.slow.next(|| self.rsa.wants_spare()) {
            Some(job) => self.do_job(job),
            None => self.rsa.make_spare(),
        }
    }

    /// Runs one queued job without blocking, and returns whether there was one. A simulation calls
    /// this instead of running worker threads.
    pub fn run_queued_job(self: &Arc<Self>) -> bool {
        let job = self
            .pooled
            .next(|| true)
            .or_else(|| self.slow.next(|| true));
        job.map(|job| self.do_job(job)).is_some()
    }

    fn do_job(self: &Arc<Self>, job: Job) {
        if self.serving().is_none() {
            return;
        }
        match job {
            Job::Command { guest, frame } => self.carry_out(&guest, frame),
            Job::Retry(ask) => self.change_something(ask),
            Job::Attempt(attempt, counted) => self.compare_password(attempt, counted),
        }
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

impl Guest {
    fn channel(&self) -> MutexGuard<'_, Channel> {
        self.channel.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn activity(&self) -> MutexGuard<'_, Activity> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The client certificate, if one was presented.
    pub(crate) fn certificate(&self) -> Option<Vec<u8>> {
        self.channel().certificate().map(<[u8]>::to_vec)
    }

    fn is_logged_in(&self) -> bool {
        let application = self.application.get();
        application.is_some_and(|application| application.login().is_some())
    }

    /// The application that it belongs to.
    ///
    /// # Errors
    /// [`ErrorCode::FunctionFailed`] before it has greeted.
    pub(crate) fn application(&self) -> Result<&Arc<Application>, ErrorCode> {
        self.application.get().ok_or(ErrorCode::FunctionFailed)
    }

    /// Says which application it belongs to, once.
    pub(crate) fn belong(&self, application: Arc<Application>) -> Result<(), Arc<Application>> {
        self.channel().trust();
        self.application.set(application)
    }

    /// Answers a command.
    pub(crate) fn answer<'a, R: Field<'a>>(&self, id: u64, reply: Result<R, ErrorCode>) {
        match reply {
            Ok(reply) => self.say(id, SUCCESS, |out| reply.write(out)),
            Err(refusal) => self.refuse(id, refusal),
        }
    }

    pub(crate) fn refuse(&self, id: u64, refusal: ErrorCode) {
        self.say(id, refusal.number(), |_| {});
    }

    fn say(&self, id: u64, status: u16, write: impl FnOnce(&mut Vec<u8>)) {
        let mut frame = Vec::with_capacity(256);
        append_reply_with_status(&mut frame, id, status, write);
        let frame = Secret::new(frame);
        let mut channel = self.channel();
        // Sent under the lock: the records of a channel have an order. Who is gone is noticed by whoever waits for them.
        if let Ok(bytes) = channel.say(frame.expose()) {
            let _sent = self.outlet.send(&bytes);
        }
    }
}
