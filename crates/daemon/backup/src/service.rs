//! The interface between a running server and this crate.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};

use strongroom_audit::Record;
use strongroom_base::{Env, Secret};
use strongroom_core::audit::log::AuditLog;
use strongroom_core::catalog::Catalog;
use strongroom_core::catalog::Task;
use strongroom_core::failure::Failure;
use strongroom_core::key_process::KeyProcess;
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::following::{Following, ServingOptions};
use strongroom_core::storage::journal::Journal;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::{Core, Machine};
use strongroom_core::{domain, runner};
use strongroom_health::{Condition, Finding};
use strongroom_key_protocol::command::GetStoreKeys;
use strongroom_store::{Engine, SealedStore, StoreError};

use crate::identity::{self, Provenance};
use crate::journal::fault::Fault;
use crate::journal::standby::Standby;
use crate::journal::status::Report;
use crate::link::SnapshotRequest;
use crate::schedule::status::Rounds;
use crate::schedule::{Schedule, Target};
use crate::serving::Serving;

/// The server, as this crate sees it. Errors are texts for the operator.
pub trait Host: Send + Sync {
    /// Returns the open records.
    fn records(&self) -> Option<Arc<Core>>;

    /// As [`Self::records`], but also while they are being opened or closed.
    fn last_records(&self) -> Option<Arc<Core>>;

    /// Returns the records from which a serving standby answers.
    fn reads(&self) -> Option<Arc<Core>>;

    /// Opens those records, or updates what they derive from the store and the seal.
    fn open_reads(&self) -> Task<'_, Result<(), String>>;

    /// Returns whether the server is a standby, serving or not.
    fn is_standby(&self) -> bool;

    /// Returns whether `restriction` applies.
    fn is(&self, restriction: Restriction) -> bool;

    /// Closes the records, awaits `work`, and opens them again.
    fn reopen<'h>(&'h self, work: Task<'h, ()>) -> Task<'h, Result<(), String>>;

    /// Gives the key process the `hsm.seal` that the journal has brought, or else seals the server.
    fn adopt_seal(&self) -> Task<'_, Result<(), String>>;

    /// Finds the faults that would fail [`Self::leave_standby`], without interrupting a call.
    fn prepare_promotion(&self) -> Task<'_, Result<(), String>>;

    /// Audits `event`, and opens the store of a standby, on hold.
    fn leave_standby<'h>(&'h self, event: &'h Record) -> Task<'h, Result<(), String>>;
}

/// The parts of a server that last while it is sealed.
pub struct Site {
    /// The server.
    pub host: Weak<dyn Host>,
    /// Its clock and randomness.
    pub env: Env,
    /// Its machine, unless it is a development server.
    pub machine: Option<Machine>,
    /// Its data folder.
    pub data: PathBuf,
    /// The store in that folder.
    pub engine: Arc<dyn Engine>,
    /// Its audit log.
    pub audit: Arc<AuditLog>,
    /// Its key process.
    pub key_process: KeyProcess,
    /// Its services, which declare tables.
    pub catalog: &'static Catalog,
}

/// The scheduled backups, journal and standby role of one server.
pub struct Backups {
    pub(crate) site: Site,
    pub(crate) schedule: Option<Arc<Schedule>>,
    pub(crate) journal: Option<Arc<Journal>>,
    pub(crate) rounds: Rounds,
    pub(crate) snapshots: Arc<SnapshotRequest>,
    pub(crate) standby: OnceLock<Arc<Standby>>,
    /// Present if the server started as a standby that serves.
    pub(crate) serving: Option<Arc<Serving>>,
    /// Held from a comparison until its result has been acted on.
    pub(crate) deciding: tokio::sync::Mutex<()>,
    /// See [`identity::home`].
    pub(crate) home: Option<u64>,
    provenance: Mutex<Provenance>,
    report: Mutex<Report>,
}

impl Backups {
    /// Nothing runs until [`Self::start`].
    pub fn new(
        site: Site,
        schedule: Option<Schedule>,
        journal: Option<Arc<Journal>>,
        serving: Option<ServingOptions>,
    ) -> Self {
        crate::takeover::remove_copies(&site.data);
        if let Some(journal) = &journal {
            journal.recall_revocation_count(&site.data);
        }
        Self {
            serving: serving.map(|options| Arc::new(Serving::new(&site, options))),
            home: site
                .machine
                .as_ref()
                .and_then(|machine| identity::home(&site.data, machine)),
            site,
            schedule: schedule.map(Arc::new),
            journal,
            rounds: Rounds::default(),
            snapshots: Arc::default(),
            standby: OnceLock::new(),
            deciding: tokio::sync::Mutex::default(),
            provenance: Mutex::default(),
            report: Mutex::default(),
        }
    }

    /// Starts the workers that the configuration asks for.
    pub fn start(self: &Arc<Self>) {
        fn spawn(worker: Option<impl runner::Worker + 'static>) {
            if let Some(worker) = worker {
                strongroom_workers::spawn(runner::run(worker));
            }
        }
        spawn(self.standby_worker());
        spawn(self.serving_worker());
        spawn(self.report_writer());
        spawn(self.report_reader());
        spawn(self.journal_worker());
        spawn(self.schedule_worker());
        spawn(self.probe_worker());
        spawn(Some(self.sharing_worker()));
        spawn(self.check_worker());
    }

    /// Returns the health conditions of backups and the journal.
    pub fn health(&self) -> Vec<Finding> {
        let mut findings = self.schedule_health();
        findings.extend(self.configuration_health());
        findings.extend(self.journal_health());
        findings.extend(self.branch_health());
        findings.extend(self.fork_health());
        findings.extend(self.sharing_health());
        findings.extend(self.standbys_health());
        if let Some(serving) = self.serving.as_ref().filter(|_| self.is_unsealed_standby()) {
            findings.extend(serving.findings());
        }
        let report = self.report();
        findings.extend(
            report
                .comparison
                .as_ref()
                .or(report.bypassed_hold.as_ref())
                .into_iter()
                .chain(&report.probe)
                .chain(&report.read_back.finding)
                .cloned(),
        );
        findings
    }

    /// Returns the dangers to the keys that only another configuration ends.
    fn configuration_health(&self) -> Vec<Finding> {
        // The keys of a development server are disposable.
        if self.site.machine.is_none() {
            return Vec::new();
        }
        let found = |condition: Condition, cause: &str, remedy: &str| {
            let name = condition.name();
            let next_step = format!("{remedy}, or add \"{name}\" to [health] accept; then restart");
            condition.found(cause, next_step)
        };
        let Some(schedule) = &self.schedule else {
            return vec![found(
                Condition::NoBackups,
                "no backups are scheduled, so keys without a manual backup are lost with the store",
                "add a [backup] table to the configuration",
            )];
        };
        let (target, mut findings) = (&schedule.target, Vec::new());
        if self.journal.is_none() {
            findings.push(found(
                Condition::NoJournal,
                "the journal is off, so a recovery lacks all keys and revocations since the last backup",
                "remove `journal` from [backup], with a target that can hold one",
            ));
        }
        let shares_disk = self.report().shares_disk;
        // The keys of a standby are also on the main server's disk.
        if shares_disk && !self.is_standby() {
            findings.push(found(
                Condition::BackupSharesDisk,
                &format!(
                    "{target} is on the data folder's disk, so every key is lost with that disk, \
                     and a reverted snapshot goes unnoticed"
                ),
                "give [backup] a folder on another disk or a bucket",
            ));
        }
        findings
    }

    /// Returns the state that calls share with the follower, if the server started as a serving standby.
    pub fn following(&self) -> Option<&Arc<Following>> {
        Some(&self.serving.as_ref()?.following)
    }

    /// Returns the target, if the server has a journal.
    pub(crate) fn journal_target(&self) -> Option<&Arc<dyn Target>> {
        self.journal.as_ref()?;
        Some(&self.schedule.as_ref()?.target)
    }

    pub(crate) fn report(&self) -> MutexGuard<'_, Report> {
        locked(&self.report)
    }

    pub(crate) fn provenance(&self) -> Provenance {
        *locked(&self.provenance)
    }

    /// Also notes it in the data folder. If that fails, the next start finds the same difference.
    pub(crate) fn set_provenance(&self, provenance: Provenance) {
        *locked(&self.provenance) = provenance;
        if let Some(core) = self.last_core() {
            core.records.set_moved(provenance >= Provenance::Moved);
        }
        if let Some(machine) = &self.site.machine
            && let Err(error) = identity::note(&self.site.data, machine, provenance)
        {
            tracing::warn!(%error, "cannot note the identity of the data folder");
        }
    }

    pub(crate) fn host(&self) -> Result<Arc<dyn Host>, Fault> {
        self.site
            .host
            .upgrade()
            .ok_or_else(|| Fault::local("the server is stopping"))
    }

    pub(crate) fn core(&self) -> Option<Arc<Core>> {
        self.site.host.upgrade()?.records()
    }

    pub(crate) fn last_core(&self) -> Option<Arc<Core>> {
        self.site.host.upgrade()?.last_records()
    }

    pub(crate) fn is_standby(&self) -> bool {
        self.host().is_ok_and(|host| host.is_standby())
    }

    pub(crate) fn is_unsealed_standby(&self) -> bool {
        self.is_standby() && self.host().is_ok_and(|host| !host.is(Restriction::Sealed))
    }
}

impl Site {
    /// Returns the records of `engine` under the domain's keys, which also authenticate journal files.
    pub(crate) async fn unlock(&self, engine: &Arc<dyn Engine>) -> Result<SealedStore, Failure> {
        let keys = self.key_process.call(&GetStoreKeys {}).await?;
        Ok(domain::sealed_store(keys, Arc::clone(engine), &self.env))
    }

    /// Returns the server's own records, without their caches. Do not commit through the result.
    pub(crate) async fn store(&self) -> Result<SealedStore, Failure> {
        self.unlock(&self.engine).await
    }

    /// Returns the key under which stores are measured.
    pub(crate) async fn root_key(&self) -> Result<Secret<[u8; 32]>, Failure> {
        Ok(self.key_process.call(&GetStoreKeys {}).await?.anchor)
    }

    /// Returns the root of `engine`, which from then on checks the root of each replay.
    pub(crate) async fn measure(&self, engine: &Arc<dyn Engine>) -> Result<[u8; 32], Failure> {
        let key = self.root_key().await?;
        let engine = Arc::clone(engine);
        let measured = strongroom_workers::spawn_blocking(move || engine.measure(&key)).await;
        Ok(measured.unwrap_or(Err(StoreError::Closed))?.root.to_bytes())
    }
}
