//! The lifecycle of the server. It opens the data folder, keeps a key process running, and has the
//! records open only while the domain is unsealed. The open records are a [`Core`].

mod backup_host;
mod cluster_status;
pub mod erasure;
pub mod expiry;
pub mod gateway_health;
pub mod health;
mod hsms;
pub mod kmip_gateways;
mod local_store;
mod migration;
pub mod node;
pub mod notices;
pub mod notifications;
pub(crate) mod readiness;
pub mod renewal;
pub mod retention;
mod seal_hold;
pub mod sensor;
mod standby;
mod standby_reads;
mod standby_status;
pub mod tamper;
pub mod tls_review;
mod unseal_records;
mod unsealing;
pub mod x509;

use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use strongroom_audit::retention::Retention;
use strongroom_backup::schedule::Schedule;
use strongroom_backup::{Backups, Site};
use strongroom_base::{Env, Random};
use strongroom_core::audit;
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::{AuditLog, AuditOptions, AuditStatus, Claim};
use strongroom_core::audit::operator;
use strongroom_core::audit::server_events;
use strongroom_core::audit::server_events::encoded;
use strongroom_core::domain::{DomainError, Rotation};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::key_process::anchor::{ANCHOR_FILE, AnchorError, Mismatch, StoreAnchor};
use strongroom_core::key_process::{
    CallError, Client, Connections, ExitWatch, KeyProcess, KeyProcesses, Launched, Program,
    is_open, warn_without_secret_memory,
};
use strongroom_core::metrics::Metrics;
use strongroom_core::nodes::{NodeOptions, Nodes};
use strongroom_core::restriction::Restriction;
use strongroom_core::runner::Backoff;
use strongroom_core::state::hold;
use strongroom_core::threads::workers::Workers;
use strongroom_core::unsealed::{Core, Hooks, Settings, added_providers};
use strongroom_core::usage::turns::Deadline;
use strongroom_core::{domain, timers};
use strongroom_crypto::random::BackendRandom;
use strongroom_health::Board;
use strongroom_key_protocol::command::{GetStatus, GetStoreKeys};
use strongroom_key_protocol::status::{Phase, Status};
use strongroom_service_cloudhsm::hsm_hosting::{self, Hosting, Standby};
use strongroom_service_cloudtrail::copies;
use strongroom_service_cloudtrail::delivery::{self, Delivery};
use strongroom_store::{
    Engine, Folder, FolderError, LOG_BYTES_RESERVE, OpenError, SealedStore, Sqlite, SqliteOptions,
};
use strongroom_workers::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, Notify};
use tokio::task::JoinHandle;

use self::health::damage::KnownDamage;
use crate::server::gateway_health::GatewayHealth;
use crate::server::kmip_gateways::KmipGateways;
use crate::server::notices::Notices;
use crate::server::retention::RetentionState;
use crate::server::seal_hold::SealHold;
use crate::server::tamper::{Tamper, TamperOptions};
use crate::server::unsealing::AutoUnsealState;
use crate::services::CATALOG;

pub use local_store::plan_move_of_samples;
pub use unsealing::{Fetching, Secrets, Unsealing};

/// The bounds of the backoff before a key process that has exited is restarted.
const RESTART_PAUSE_MIN: Duration = Duration::from_millis(50);
const RESTART_PAUSE_MAX: Duration = Duration::from_secs(1);
/// The pause between attempts to reopen the records.
const OPENING_PAUSE: Duration = Duration::from_secs(1);
/// How long `status` waits for records that are being opened.
const OPENING_WAIT_MAX: Duration = Duration::from_secs(5);
/// A key process that has run for this long resets the restart backoff.
const STABLE_RUN_TIME: Duration = Duration::from_secs(1);

/// The time limit and the polling interval of the wait for requests that began before a sealing.
const PREVIOUS_WAIT_MAX: Duration = Duration::from_secs(10);
const PREVIOUS_WAIT: Duration = Duration::from_millis(5);
/// The time limit for storing key usage at shutdown. The systemd unit and the Helm chart allow 90
/// seconds for the whole shutdown.
const STOP_FLUSH_TIME_MAX: Duration = Duration::from_secs(60);
/// The time limit for storing key usage when the server is sealed or a node is removed. It is
/// shorter because an operator is waiting.
const URGENT_FLUSH_TIME_MAX: Duration = Duration::from_secs(8);

/// The options of [`Server::start`].
pub struct Options {
    /// Clock and randomness.
    pub env: Env,
    /// Settings that do not change while the server runs.
    pub settings: Settings,
    /// The locked data folder. It must already contain a domain if operators unseal the server.
    pub folder: Folder,
    /// The program to run as the key process.
    pub program: Program,
    /// The method of unsealing.
    pub unsealing: Unsealing,
    /// The options of the audit log.
    pub audit: AuditOptions,
    /// The retention limits of the audit log.
    pub retention: Retention,
    /// The destinations of audit events, if any.
    pub delivery: Option<Arc<Delivery>>,
    /// The anchor file. The default is [`ANCHOR_FILE`] in the data folder.
    pub anchor: Option<PathBuf>,
    /// The worker threads that serve connections.
    pub workers: Workers,
    /// The settings for hosting the HSMs of applications, if that is enabled.
    pub hosting: Option<Arc<Hosting>>,
    /// The cluster options, or `None` for a single server.
    pub node: Option<NodeOptions>,
    /// The tamper sensors, and the response to their alarm.
    pub tamper: TamperOptions,
    /// The backup schedule. Its backup target also holds the journal.
    pub backups: Option<Schedule>,
}

/// All dependencies of a server apart from its listeners, for [`Server::assemble`].
pub struct Parts {
    /// Clock and randomness.
    pub env: Env,
    /// Settings that do not change while the server runs.
    pub settings: Settings,
    /// The locked data folder. It must already contain a domain if operators unseal the server.
    pub folder: Folder,
    /// The storage engine for the records.
    pub engine: Arc<dyn Engine>,
    /// The audit log. Its segments are in the [`audit_folder`] of `folder`.
    pub audit: Arc<AuditLog>,
    /// The launcher of key processes.
    pub key_processes: Box<dyn KeyProcesses>,
    /// The method of unsealing.
    pub unsealing: Unsealing,
    /// The destinations of audit events, if any.
    pub delivery: Option<Arc<Delivery>>,
    /// The anchor file.
    pub anchor: PathBuf,
    /// The worker threads that serve connections.
    pub workers: Workers,
    /// The settings for hosting the HSMs of applications, if that is enabled.
    pub hosting: Option<Arc<Hosting>>,
    /// The cluster options, or `None` for a single server.
    pub node: Option<NodeOptions>,
    /// The tamper sensors, and the response to their alarm.
    pub tamper: TamperOptions,
    /// The backup schedule. Its backup target also holds the journal.
    pub backups: Option<Schedule>,
    /// Whether the server runs its timers and background jobs. A simulation drives them itself.
    pub runs_jobs: bool,
}

/// An error while starting or unsealing the server.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The data folder cannot be used.
    #[error("{0}")]
    Folder(FolderError),
    /// The store cannot be opened.
    #[error("{0}")]
    Store(OpenError),
    /// The audit log cannot be opened.
    #[error("the audit log could not be opened: {0}{remedy}", remedy = ownership_remedy(.0))]
    Audit(io::Error),
    /// The key process cannot be started.
    #[error("the key process could not be started: {0}")]
    KeyProcess(io::Error),
    /// The domain cannot be loaded or unsealed.
    #[error("{0}")]
    Domain(DomainError),
    /// The store cannot be read or written.
    #[error("the store could not be read or written: {0}")]
    Records(Failure),
    /// The store does not match its anchor, or the anchor cannot be used.
    #[error("{0}")]
    Anchor(AnchorError),
    /// Requests from before the last sealing are still running.
    #[error("requests from before the server was sealed are still running; try again")]
    Busy,
    /// The seed of a development server cannot be applied.
    #[error("{0}")]
    Seed(String),
    /// The node cannot take part in its cluster.
    #[error("{0}")]
    Node(io::Error),
    /// Only a promotion opens the store of a standby.
    #[error("this server is a standby; `strongroom promote` makes it the main server")]
    Standby,
    /// The tamper sensors cannot be watched.
    #[error("the tamper sensors cannot be watched: {0}")]
    Sensors(io::Error),
    /// This tamper sensor reports an intrusion.
    #[error(
        "the sensor {} reports an intrusion; inspect the machine and write 0 to that file, \
         or remove a faulty sensor from [tamper] and restart the server",
        .0.display()
    )]
    Intrusion(PathBuf),
    /// The journal has replaced `hsm.seal`, and the slot that unsealed the server does not open the
    /// new file.
    #[error(
        "the journal has brought another hsm.seal; run `strongroom unseal` with one of its passphrases or shares"
    )]
    SealReplaced,
    /// A seal hold, which blocks auto-unseal until a person unseals, began while the server was
    /// being unsealed.
    #[error("the server was sealed again in the meantime; see `strongroom status`")]
    Held,
    /// A TPM or token was used during a seal hold.
    #[error(
        "auto-unseal is blocked, and only a passphrase or shares end the block; run \
         `strongroom unseal` without --slot"
    )]
    HardwareDuringHold,
}

/// The end of the message of [`StartError::Audit`]. It is empty unless permission was denied.
fn ownership_remedy(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            "; if the server once ran as root, use `chown -R` to return the data folder to the \
             server's user"
        }
        _ => "",
    }
}

/// A running server, sealed or unsealed.
pub struct Server {
    /// A reference for tasks and callbacks that must not keep the server alive.
    itself: Weak<Server>,
    /// Clock and randomness.
    pub env: Env,
    settings: Settings,
    key_processes: Box<dyn KeyProcesses>,
    unsealing: Unsealing,
    folder: Folder,
    pub(crate) engine: Arc<dyn Engine>,
    audit: Arc<AuditLog>,
    retention: RetentionState,
    delivery: Option<Arc<Delivery>>,
    hosting: Option<Arc<Hosting>>,
    node: Option<Arc<NodeOptions>>,
    local_engine: Option<Arc<dyn Engine>>,
    /// The cluster, from unsealing until this node has left it.
    running_node: ArcSwapOption<Nodes>,
    /// The HSMs that wait for their secrets while the server is sealed.
    pub standby_hsms: Standby,
    /// Scheduled backups, the journal and the standby.
    pub backups: Arc<Backups>,
    runs_jobs: bool,
    role: standby::Role,
    pub(crate) workers: Workers,
    key_process: KeyProcess,
    /// The running key process, which ends when this is dropped. It is `None` after an operator has
    /// sealed the server.
    process: std::sync::Mutex<Option<Box<dyn Send>>>,
    auto_unseal_state: AutoUnsealState,
    unseal_attempts: unseal_records::Attempts,
    hold: SealHold,
    tamper: Tamper,
    notices: Arc<Notices>,
    /// The state of the S3 gateway.
    pub gateway_health: Arc<GatewayHealth>,
    pub(crate) kmip_gateways: KmipGateways,
    /// The findings of the checks that also run while the server is sealed.
    pub checks: Board,
    line_source: OnceLock<cluster_status::LineSource>,
    damage: std::sync::Mutex<KnownDamage>,
    store_anchor: StoreAnchor,
    /// The mismatch between store and anchor that the last comparison found, if any.
    mismatch: ArcSwapOption<Mismatch>,
    metrics: Arc<Metrics>,
    open: ArcSwapOption<Core>,
    /// The most recently opened records. The reference expires once nothing uses them.
    previous: std::sync::Mutex<Weak<Core>>,
    /// Held during an unsealing, during a change of the domain, and while the key process is
    /// replaced.
    changing: Mutex<()>,
    /// Set once shutdown has written everything. From then on, a key process that exits is not
    /// restarted.
    closed: AtomicBool,
}

/// Stores the records that are pending in memory. It stops trying to store the last uses of keys
/// after `time`.
async fn settle_within(core: &Arc<Core>, time: Duration) -> Result<(), Failure> {
    timers::settle_until(core, Deadline(Some(tokio::time::Instant::now() + time))).await
}

impl Server {
    /// Opens the store and the audit log, and starts the first key process. With automatic
    /// unsealing, the server is unsealed when this returns.
    #[inline(never)]
    pub fn start(options: Options) -> BoxFuture<'static, Result<Arc<Self>, StartError>> {
        Box::pin(Self::start_with(options))
    }

    async fn start_with(options: Options) -> Result<Arc<Self>, StartError> {
        // These two steps take longer than opening the store and do not depend on it, so they start
        // first.
        let key_processes = Ahead::start(options.program, sockets_for(&options.workers));
        let key_processes = key_processes.map_err(StartError::KeyProcess)?;
        seed_ahead();
        let store_options = SqliteOptions {
            log_bytes_reserve: LOG_BYTES_RESERVE,
            ..SqliteOptions::default()
        };
        let engine = Sqlite::open(&options.folder, store_options).map_err(StartError::Store)?;
        let audit = AuditLog::open(
            &audit_folder(options.folder.path()),
            &options.env,
            options.audit,
        )
        .map_err(StartError::Audit)?;
        let in_folder = || options.folder.path().join(ANCHOR_FILE);
        let anchor = options.anchor.unwrap_or_else(in_folder);
        Self::assemble(Parts {
            env: options.env,
            settings: options.settings,
            folder: options.folder,
            engine: Arc::new(engine),
            audit: Arc::new(audit),
            key_processes: Box::new(key_processes),
            unsealing: options.unsealing,
            delivery: options.delivery,
            anchor,
            workers: options.workers,
            hosting: options.hosting,
            node: options.node,
            tamper: options.tamper,
            backups: options.backups,
            runs_jobs: true,
        })
        .await
        .inspect(|server| server.start_retention(options.retention))
    }

    /// Builds a server from `parts` and starts its first key process. With automatic unsealing, the
    /// server is unsealed when this returns.
    pub async fn assemble(parts: Parts) -> Result<Arc<Self>, StartError> {
        node::refuse_copy(&parts).map_err(StartError::Node)?;
        let local_engine = local_store::open_engine(&parts).map_err(StartError::Node)?;
        if let Some(journal) = &parts.settings.journal {
            parts.engine.log_changes(Arc::clone(&journal.changes));
        }
        if let Some(watcher) = parts.settings.audit_watcher.clone() {
            let observe = move |record: &[u8], arrival| watcher.observe(record, arrival);
            parts.audit.observe_with(Box::new(observe));
        }
        let key_process = KeyProcess::default();
        let store_anchor = StoreAnchor {
            engine: Arc::clone(&parts.engine),
            file: parts.anchor,
            key_process: key_process.clone(),
            clock: Arc::clone(&parts.env.clock),
        };
        let role = standby::Role::of(parts.folder.path());
        let serving = parts
            .settings
            .serving_standby
            .clone()
            .filter(|_| role.is_standby());
        let server = Arc::new_cyclic(|itself: &Weak<Self>| Self {
            itself: itself.clone(),
            backups: Arc::new(Backups::new(
                Site {
                    catalog: &CATALOG,
                    host: itself.clone(),
                    machine: parts.settings.machine.clone(),
                    audit: Arc::clone(&parts.audit),
                    env: parts.env.clone(),
                    data: parts.folder.path().to_owned(),
                    engine: Arc::clone(&parts.engine),
                    key_process: key_process.clone(),
                },
                parts.backups,
                parts.settings.journal.clone(),
                serving,
            )),
            runs_jobs: parts.runs_jobs,
            role,
            hold: SealHold::load(parts.folder.path()),
            damage: KnownDamage::read(parts.folder.path()).into(),
            tamper: Tamper::new(parts.tamper),
            env: parts.env,
            settings: parts.settings,
            key_processes: parts.key_processes,
            unsealing: parts.unsealing,
            folder: parts.folder,
            engine: parts.engine,
            audit: parts.audit,
            retention: RetentionState::default(),
            delivery: parts.delivery,
            hosting: parts.hosting,
            node: parts.node.map(Arc::new),
            local_engine,
            running_node: ArcSwapOption::empty(),
            standby_hsms: Standby::default(),

            workers: parts.workers,
            key_process,
            process: std::sync::Mutex::default(),
            auto_unseal_state: AutoUnsealState::default(),
            unseal_attempts: unseal_records::Attempts::default(),
            notices: Arc::default(),
            gateway_health: Arc::default(),
            kmip_gateways: KmipGateways::default(),
            checks: Board::default(),
            line_source: OnceLock::new(),
            store_anchor,
            mismatch: ArcSwapOption::empty(),
            metrics: Arc::new(Metrics::new(CATALOG.rows().len())),
            open: ArcSwapOption::empty(),
            previous: std::sync::Mutex::default(),
            changing: Mutex::new(()),
            closed: AtomicBool::new(false),
        });
        if server.runs_jobs {
            server.backups.start();
        }
        let first = server.start_key_process().await?;
        server.watch_sensors().map_err(StartError::Sensors)?;
        Arc::clone(&server).audit_earlier_alarms();
        strongroom_workers::spawn(keep_key_process(Arc::clone(&server), first));
        strongroom_workers::spawn(reopen_on_store_alarm(
            Arc::downgrade(&server),
            server.engine.alarm(),
        ));
        if let Unsealing::Fetched(secrets) = &server.unsealing {
            let secrets = Arc::clone(secrets);
            strongroom_workers::spawn(unsealing::keep_unsealed(Arc::clone(&server), secrets));
        }
        Ok(server)
    }

    /// Returns the state of the unsealed server, or `None` while its records are closed.
    pub fn core(&self) -> Option<Arc<Core>> {
        self.open.load_full()
    }

    /// Returns the status of the key process.
    pub async fn key_process_status(&self) -> Result<Status, CallError> {
        self.key_process.call(&GetStatus {}).await
    }

    /// Returns the hooks of a development server, or `None` in production.
    pub fn hooks(&self) -> Option<&dyn Hooks> {
        self.settings.development.as_deref()
    }

    /// Returns whether the server sends audit events to a syslog receiver.
    pub fn has_syslog(&self) -> bool {
        self.delivery
            .as_ref()
            .is_some_and(|delivery| delivery.syslog.is_some())
    }

    /// Returns the status of the audit log.
    pub fn audit_status(&self) -> AuditStatus {
        self.audit.status()
    }

    /// Returns the server's metrics.
    pub fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.metrics)
    }

    /// Returns the number of calls that wait for a reply from the key process.
    pub fn key_process_calls_in_flight(&self) -> usize {
        self.key_process.calls_in_flight()
    }

    /// Returns the data folder.
    pub fn folder(&self) -> &Folder {
        &self.folder
    }

    /// Returns the notices for operators.
    pub fn notices(&self) -> Arc<Notices> {
        Arc::clone(&self.notices)
    }

    /// Opens the records if the key process is unsealed but they are still closed, for example
    /// after a failed first attempt.
    pub async fn open_if_unsealed(&self) -> Result<(), StartError> {
        let _changing = self.changing.lock().await;
        let status = self
            .key_process_status()
            .await
            .map_err(key_process_failed)?;
        match status.phase {
            Phase::Open => self.open_records().await,
            Phase::Empty | Phase::Sealed | Phase::Failed => Ok(()),
        }
    }

    /// Waits briefly while the records are being opened or closed, and returns whether that has
    /// finished. Opening can take minutes if the store must catch up with the journal.
    pub async fn is_settled(&self) -> bool {
        tokio::time::timeout(OPENING_WAIT_MAX, self.changing.lock())
            .await
            .is_ok()
    }

    /// Returns the mismatch that the last comparison of store and anchor found. Returns `None` if
    /// they matched, or have not been compared.
    pub fn mismatch(&self) -> Option<Mismatch> {
        self.mismatch.load().as_deref().copied()
    }

    /// Returns the current positions of the store and its anchor, whether or not they match.
    pub async fn show_anchor(&self) -> Result<Mismatch, AnchorError> {
        let _changing = self.changing.lock().await;
        let client = self.client()?;
        if self.core().is_some() {
            self.store_anchor.positions(&client).await
        } else {
            self.store_anchor.show(&client).await
        }
    }

    /// Accepts a store that does not match its anchor, provided that it is at sequence `store`, and
    /// opens the records. The audit record is written before the anchor and the store are updated.
    pub async fn accept_rollback(
        self: &Arc<Self>,
        store: u64,
        reason: String,
    ) -> Result<Mismatch, StartError> {
        let server = Arc::clone(self);
        let accepting = strongroom_workers::spawn(operator::inherit(async move {
            let _changing = server.changing.lock().await;
            if server.core().is_some() {
                return Err(StartError::Anchor(AnchorError::AlreadyMatches));
            }
            if server.is_standby() {
                return Err(StartError::Standby);
            }
            if server.is_node() {
                return Err(StartError::Node(io::Error::other(node::NO_ROLLBACK)));
            }
            if matches!(server.backups.is_replay_authentic().await, Ok(false)) {
                return Err(StartError::Records(
                    Cause::Inconsistent(
                        "the journal does not vouch for them; restore an earlier point",
                    )
                    .into(),
                ));
            }
            let accepted = server.accept(store, &reason).await;
            let mismatch = accepted.map_err(StartError::Anchor)?;
            server.open_records().await?;
            Ok(mismatch)
        }));
        let lost = Err(StartError::Anchor(CallError::Lost.into()));
        accepting.await.unwrap_or(lost)
    }

    async fn accept(&self, store: u64, reason: &str) -> Result<Mismatch, AnchorError> {
        let (mismatch, statement) = self.store_anchor.accept(&self.client()?, store).await?;
        hold::mark(self.folder.path()).map_err(AnchorError::NotHeld)?;
        let record = server_events::of_rollback(&self.env, &mismatch, reason);
        let record = record.ok().and_then(|record| encoded(&record).ok());
        let record = record.ok_or(AnchorError::NotAudited)?;
        let appended = self.audit.append_reserved(record, Claim::Sealing).await;
        appended.map_err(|_| AnchorError::NotAudited)?;
        tracing::warn!(%mismatch, reason, "accepted a store that does not match its anchor");
        self.store_anchor.attach_anchor(statement).await?;
        Ok(mismatch)
    }

    fn client(&self) -> Result<Client, CallError> {
        self.key_process.current().ok_or(CallError::Lost)
    }

    /// Returns a guard, and the content of `hsm.seal`. The file does not change while the guard
    /// lives.
    pub async fn hold_seal(&self) -> Result<(impl Send, Vec<u8>), DomainError> {
        let unchanging = self.changing.lock().await;
        let seal = (self.folder).read_file(domain::SEAL_FILE, domain::SEAL_BYTES_MAX)?;
        Ok((unchanging, seal.ok_or(DomainError::NoSeal)?))
    }

    /// Rotates the domain key; see [`domain::rotate`]. The rotation continues even if the caller is
    /// cancelled.
    pub async fn rotate_domain(self: &Arc<Self>) -> Result<Rotation, DomainError> {
        let server = Arc::clone(self);
        let rotating = strongroom_workers::spawn(operator::inherit(async move {
            let _changing = server.changing.lock().await;
            let core = server.core().ok_or(DomainError::Sealed)?;
            core.check_room()?;
            domain::rotate(&core, &server.folder).await
        }));
        rotating
            .await
            .unwrap_or(Err(DomainError::KeyProcess(CallError::Lost)))
    }

    /// Retires an epoch, which is one generation of the domain key; see [`domain::retire`]. The
    /// work continues even if the caller is cancelled.
    pub async fn retire_epoch(self: &Arc<Self>, epoch: u32) -> Result<(), DomainError> {
        let server = Arc::clone(self);
        let retiring = strongroom_workers::spawn(operator::inherit(async move {
            let _changing = server.changing.lock().await;
            let core = server.core().ok_or(DomainError::Sealed)?;
            domain::retire(&core, &server.folder, epoch).await
        }));
        retiring
            .await
            .unwrap_or(Err(DomainError::KeyProcess(CallError::Lost)))
    }

    /// Resets a development server to its state after the first start, in which accounts have only
    /// the seeded resources. Running calls fail, unless they change nothing.
    pub(crate) async fn reset(&self) -> Result<(), StartError> {
        let _changing = self.changing.lock().await;
        let Some(core) = self.core() else {
            return Err(StartError::Domain(DomainError::Sealed));
        };
        let store = self.sealed_store().await?;
        let next = core.reset(store).await;
        let next = Arc::new(next.map_err(StartError::Records)?);
        let prepared = self.prepare(&next, true).await;
        self.publish(next).await;
        prepared
    }

    /// Writes all pending data at shutdown. Call it once, when no request is running.
    pub async fn close(&self) {
        if let Some(core) = self.core() {
            hsm_hosting::stop(&core, STOP_FLUSH_TIME_MAX).await;
        }
        self.backups.stop_removals().await;
        self.save_standby_uses().await;
        if let Some(core) = self.core()
            && let Err(failure) = settle_within(&core, STOP_FLUSH_TIME_MAX).await
        {
            tracing::warn!(
                %failure,
                "cannot store all pending records; audit records follow at the next start, but recent usage may be lost"
            );
        } else if self.is_held() {
            // A sealing may still be storing the pending records, and must finish before the
            // process exits.
            drop(tokio::time::timeout(STOP_FLUSH_TIME_MAX, self.changing.lock()).await);
        }
        if let Some(core) = self.core() {
            self.deliver_before_stop(&core).await;
            copies::hand_over(&core).await;
            core.records.flush_journal().await;
        }
        self.leave_cluster().await;
        // If this fails, the next checkpoint covers the same records.
        let _ = self.audit.settle().await;
        self.archive_before_stop().await;
        self.closed.store(true, Ordering::Relaxed);
    }

    /// Starts a key process. The returned task ends when the process does, and yields the cause.
    async fn start_key_process(&self) -> Result<JoinHandle<CallError>, StartError> {
        let launched = self.key_processes.launch(sockets_for(&self.workers));
        let Launched {
            process,
            exit,
            socket,
            more,
        } = launched.map_err(StartError::KeyProcess)?;
        self.tamper.register(&exit);
        let (client, serve) =
            Client::connect(socket, self.metrics()).map_err(StartError::KeyProcess)?;
        client.watch_process(&exit);
        let watched = client.clone();
        let ended = strongroom_workers::spawn(async move {
            serve.await;
            watched.end_cause()
        });
        let domain = match &self.unsealing {
            Unsealing::Automatic(key) => {
                domain::open_or_make(&client, &self.folder, key, &self.store_anchor.file).await
            }
            Unsealing::ByOperators | Unsealing::Fetched(_) => {
                domain::load(&client, &self.folder).await
            }
        };
        domain.map_err(StartError::Domain)?;
        if !matches!(self.unsealing, Unsealing::Automatic(_)) {
            let status = client
                .call(&GetStatus {})
                .await
                .map_err(key_process_failed)?;
            warn_without_secret_memory("the key process", &status);
        }
        // The key process must not be replaced while the records are being opened, or a rollback is
        // being accepted, with the old process. The records would end up open, although the new
        // process has not compared the store with its anchor.
        let _changing = self.changing.lock().await;
        if self.core().is_some() {
            self.attach_again(&client).await?;
        }
        let of_workers = self
            .connect_workers(more, &exit)
            .map_err(StartError::KeyProcess)?;
        let connections = Connections::new(client, of_workers);
        self.key_process.connect_all(connections);
        if let Unsealing::Automatic(_) = self.unsealing {
            match self.open_records().await {
                // An operator must decide whether to accept the store.
                Err(StartError::Anchor(AnchorError::Mismatch(mismatch))) => {
                    tracing::error!(%mismatch, "the store does not match its anchor; the server stays sealed");
                }
                opened => opened?,
            }
        }
        if let (Some(hosting), None) = (&self.hosting, self.core())
            && self.unsealing.needs_operators()
        {
            hsm_hosting::remove_stale_sockets(&hosting.folder);
        }
        *self.process() = Some(process);
        self.auto_unseal_state.started.notify_one();
        Ok(ended)
    }

    fn process(&self) -> MutexGuard<'_, Option<Box<dyn Send>>> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the running key process, so that the caller can end it. Returns `None` if it has
    /// already been taken.
    fn take_process(&self) -> Option<Box<dyn Send>> {
        self.process().take()
    }

    /// Connects each worker to one of `sockets`. The key process must already have answered a
    /// command.
    fn connect_workers(&self, sockets: Vec<OwnedFd>, exit: &ExitWatch) -> io::Result<Vec<Client>> {
        // The key process closes the sockets for which it has no room. Their workers use the shared
        // socket instead.
        let served = sockets.into_iter().filter(is_open);
        let connect = |(socket, runtime): (OwnedFd, &Handle)| {
            let _on_its_runtime = runtime.enter();
            let (client, serve) = Client::connect(socket, self.metrics())?;
            client.watch_process(exit);
            runtime.spawn(serve);
            Ok(client)
        };
        served.zip(self.workers.runtimes()).map(connect).collect()
    }

    /// Closes the records, and reopens them if the store matches its anchor.
    async fn reopen_records(&self) {
        let changing = self.changing.lock().await;
        self.close_records();
        drop(changing);
        loop {
            match self.open_if_unsealed().await {
                Err(StartError::Anchor(AnchorError::Mismatch(mismatch))) => {
                    tracing::error!(%mismatch, "the store does not match its anchor; the server is sealed");
                    return;
                }
                Err(error) => {
                    tracing::error!(%error, "cannot reopen the records; retrying");
                    tokio::time::sleep(OPENING_PAUSE).await;
                }
                Ok(()) => return,
            }
        }
    }

    /// Has a new key process compare the open store with its anchor, before any call reaches that
    /// process. Seals the server if the store does not match.
    async fn attach_again(&self, client: &Client) -> Result<(), StartError> {
        match self.attach(client).await {
            Err(StartError::Anchor(AnchorError::Mismatch(_))) => {
                self.close_records();
                Ok(())
            }
            attached => attached,
        }
    }

    /// Compares the store with its anchor and, if they match, lets the key process sign the store's
    /// commits. Records any mismatch.
    async fn attach(&self, client: &Client) -> Result<(), StartError> {
        let attached = self.store_anchor.attach(client).await;
        self.mismatch.store(match &attached {
            Err(AnchorError::Mismatch(mismatch)) => Some(Arc::new(**mismatch)),
            _ => None,
        });
        attached.map_err(StartError::Anchor)
    }

    /// Opens the records with the keys of an unsealed key process. Does nothing if they are already
    /// open, because the store keys of a domain never change.
    async fn open_records(&self) -> Result<(), StartError> {
        if self.open.load().is_some() {
            return Ok(());
        }
        if self.is_standby() {
            self.role.is_unsealed.store(true, Ordering::Relaxed);
            return Ok(());
        }
        let store = self.sealed_store().await?;
        self.wait_for_previous().await?;
        let client = self.client().map_err(key_process_failed)?;
        let anchored = self.anchor_if_invited(&client).await;
        anchored.map_err(StartError::Anchor)?;
        self.attach(&client).await?;
        let opening = self.backups.prepare_opening(self.is_node()).await;
        let opening = opening.map_err(StartError::Records)?;
        if opening.has_caught_up {
            self.load_new_seal().await?;
        }
        let (nodes, store) = match &self.node {
            Some(options) => self.open_node(options).await.map(|it| (Some(it.0), it.1))?,
            None => (None, store),
        };
        let core = Arc::new(Core::open(
            &CATALOG,
            self.env.clone(),
            self.settings.clone(),
            store,
            self.key_process.clone(),
            Arc::clone(&self.audit),
            self.metrics(),
        ));
        core.records.set_pending_end(opening.pending_end);
        self.backups.restrict_opened(&core);
        self.open_local_records(&core).await?;
        let recovered = migration::last_uses::recover(&core, self.folder.path()).await;
        recovered.map_err(StartError::Records)?;
        match &nodes {
            Some(nodes) => self.start_node(&core, nodes),
            None => {
                if let Err(failure) = core.records.store_pending_end().await {
                    tracing::warn!(%failure, "cannot store where the last run ended; the next change does");
                }
                // Services create keys while they prepare, which needs the journal's writer. The
                // records are not yet published, so the writer finds them through `previous`.
                *self.previous() = Arc::downgrade(&core);
                self.prepare(&core, opening.is_compared).await?;
            }
        }
        self.publish(core).await;
        // The key process may have exited before the records were published. In that case, they
        // must be closed again.
        if !self.key_process.is_connected() {
            self.key_process_ended();
        }
        Ok(())
    }

    pub(crate) async fn sealed_store(&self) -> Result<SealedStore, StartError> {
        let keys = self.key_process.call(&GetStoreKeys {}).await;
        let keys = keys.map_err(key_process_failed)?;
        Ok(domain::sealed_store(
            keys,
            Arc::clone(&self.engine),
            &self.env,
        ))
    }

    /// Creates the records that the services and a development server's seed need. If the store was
    /// just compared with its journal, it is migrated first.
    async fn prepare(&self, core: &Arc<Core>, is_compared: bool) -> Result<(), StartError> {
        if let Err(failure) = core.records.initialize_version().await {
            tracing::warn!(%failure, "cannot initialize the stored version; see `strongroom status`");
        }
        // A restored server stays on hold until an operator resumes it. If the record of that hold
        // cannot be stored, the file `restore-hold` keeps the server on hold until the timers have
        // stored the record.
        if let Err(failure) = core.store_hold(server_events::put_hold).await {
            tracing::warn!(%failure, "cannot record the restore hold; retrying");
        }
        if is_compared {
            Box::pin(self.migrate(core)).await;
        }
        for definition in CATALOG.definitions() {
            (definition.prepare)(core).await;
        }
        match self.hooks() {
            Some(hooks) => hooks.prepare(core).await.map_err(StartError::Seed),
            None => Ok(()),
        }
    }

    /// Makes `core` answer requests from now on, and starts its background jobs and HSMs.
    async fn publish(&self, core: Arc<Core>) {
        let log = audit_folder(self.folder.path());
        if let Err(failure) =
            audit::keys::maintain_checkpoint_keys(&core, &core.audit_keys, &log, &core.health).await
        {
            tracing::error!(
                %failure,
                "cannot create the checkpoint signing key; the audit log is unsigned until it exists"
            );
        }
        let signer = audit::keys::Checkpoints::new(Arc::clone(&core.audit_keys));
        self.audit.set_signer(Arc::new(signer));
        if let Some(reads) = self.standby_reads() {
            added_providers::hand_over(&reads, &core);
        }
        if self.runs_jobs {
            self.start_jobs(&core, log).await;
        }
        // A single server whose store is behind its journal starts no HSMs. A node needs no such
        // check, because its HSMs stop when their leases end.
        let is_behind = !self.is_node() && core.records.is(Restriction::Behind);
        if let Some(hosting) = self.hosting.as_ref().filter(|_| !is_behind) {
            let standby = self.standby_hsms.take_all();
            hsm_hosting::start(&core, self.itself.clone(), hosting, standby);
        }
        self.known_damage().recall(&core);
        self.share_health(&core);
        self.share_status(&core);
        *self.previous() = Arc::downgrade(&core);
        self.open.store(Some(Arc::clone(&core)));
        // After a promotion, the standby's records are released without being cut off, so the calls
        // that have begun on them still finish.
        if let Some(reads) = self.role.reads.swap(None)
            && let Some(uses) = self.backups.save_uses(reads).await
        {
            uses.note(&core);
        }
    }

    async fn start_jobs(&self, core: &Arc<Core>, log: PathBuf) {
        strongroom_workers::spawn(timers::run(Arc::downgrade(core)));
        strongroom_workers::spawn(migration::run(self.itself.clone(), Arc::downgrade(core)));
        let audit_keys = timers::maintain_audit_keys(Arc::downgrade(core), log.clone());
        strongroom_workers::spawn(audit_keys);
        if let Some(delivery) = &self.delivery {
            let (core, delivery) = (Arc::downgrade(core), Arc::clone(delivery));
            strongroom_workers::spawn(delivery::run(core, delivery, log));
        }
        if self.delivery.as_ref().is_none_or(|it| it.sink.is_none()) {
            strongroom_workers::spawn(delivery::stranded::watch(Arc::downgrade(core)));
        }
        timers::start_jobs(core).await;
    }

    /// Waits until nothing uses the `Core` from before the last sealing. The caches of a new `Core`
    /// would miss a commit that is still running on the old one.
    async fn wait_for_previous(&self) -> Result<(), StartError> {
        let mut waited = Duration::ZERO;
        while self.previous().strong_count() > 0 {
            if waited >= PREVIOUS_WAIT_MAX {
                return Err(StartError::Busy);
            }
            tokio::time::sleep(PREVIOUS_WAIT).await;
            waited += PREVIOUS_WAIT;
        }
        Ok(())
    }

    fn previous(&self) -> MutexGuard<'_, Weak<Core>> {
        self.previous.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Closes the records, so that the server answers requests as a sealed one.
    fn close_records(&self) {
        self.open.store(None);
        self.role.is_unsealed.store(false, Ordering::SeqCst);
        self.close_standby_reads();
        self.stop_node();
        drop(self.standby_hsms.take_all());
        self.audit.clear_signer();
    }

    fn record_key_process_failure(&self, explanation: String) {
        self.notices
            .change(|noted| noted.key_process_failures.record(explanation));
    }

    fn key_process_ended(&self) {
        self.key_process.disconnect();
        match self.unsealing {
            Unsealing::Automatic(_) => self.close_standby_reads(),
            // Sealed again: neither store keys nor cached records stay in memory.
            Unsealing::ByOperators | Unsealing::Fetched(_) => self.close_records(),
        }
    }
}

/// A launcher whose first key process has been started in advance.
struct Ahead {
    first: std::sync::Mutex<Option<Launched>>,
    program: Program,
}

impl Ahead {
    fn start(program: Program, sockets: usize) -> io::Result<Self> {
        let first = program.launch(sockets)?;
        Ok(Self {
            first: std::sync::Mutex::new(Some(first)),
            program,
        })
    }
}

impl KeyProcesses for Ahead {
    fn launch(&self, sockets: usize) -> io::Result<Launched> {
        let mut first = self.first.lock().unwrap_or_else(PoisonError::into_inner);
        match first.take() {
            Some(launched) => Ok(launched),
            None => self.program.launch(sockets),
        }
    }

    fn launch_hsm(&self, listener: BorrowedFd<'_>) -> io::Result<Launched> {
        self.program.launch_hsm(listener)
    }
}

/// Returns the number of sockets to the key process: a shared one, and one for each worker.
fn sockets_for(workers: &Workers) -> usize {
    1 + workers.runtimes().count()
}

/// Seeds the crypto library's random generator in the background, because that takes tens of
/// milliseconds.
fn seed_ahead() {
    let drawing = std::thread::Builder::new().name("seed".into());
    // If the thread cannot be spawned, the first user of randomness waits for the seed.
    let _drawn = drawing.spawn(|| BackendRandom.fill(&mut [0; 32]));
}

/// Restarts the key process whenever it exits, until the server is closed.
async fn keep_key_process(server: Arc<Server>, first: JoinHandle<CallError>) {
    let mut running = first;
    let mut backoff = Backoff::default();
    loop {
        let started = server.env.clock.monotonic();
        // The task ends when the socket closes. It is cancelled only when the runtime shuts down,
        // and then no restart is needed.
        let ended = running.await;
        let is_cancelled = ended.as_ref().is_err_and(|error| error.is_cancelled());
        if is_cancelled || server.closed.load(Ordering::Relaxed) {
            return;
        }
        server.key_process_ended();
        if server.take_process().is_some() {
            let error = ended.unwrap_or(CallError::Lost);
            tracing::error!(%error, "the key process exited; restarting it");
            server.record_key_process_failure(error.to_string());
        }
        if server.env.clock.monotonic().since(started) >= STABLE_RUN_TIME {
            backoff.reset();
        }
        running = loop {
            tokio::time::sleep(backoff.after_failure(RESTART_PAUSE_MIN, RESTART_PAUSE_MAX)).await;
            match server.start_key_process().await {
                Ok(running) => {
                    server.metrics.note_key_process_restart();
                    break running;
                }
                Err(error) => {
                    tracing::error!(%error, "the key process could not be started; trying again");
                    server.record_key_process_failure(error.to_string());
                }
            }
        };
    }
}

/// Reopens the records whenever the store finds that its content differs from what it reported at
/// opening. Reopening compares the store with its anchor.
async fn reopen_on_store_alarm(server: Weak<Server>, alarm: Arc<Notify>) {
    loop {
        alarm.notified().await;
        let Some(server) = server.upgrade() else {
            return;
        };
        tracing::error!("the store changed while it was closed; checking it against its anchor");
        server.reopen_records().await;
    }
}

fn key_process_failed(error: CallError) -> StartError {
    StartError::Domain(error.into())
}

#[cfg(test)]
mod tests;
