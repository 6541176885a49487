//! The basic state of the unsealed server: clock, randomness, records, key process, domain time and
//! metrics. It knows nothing of operations, callers or policies; code that needs those takes a
//! `Core`.

mod clocks;
mod domain_time;
pub mod hold;
mod queues;

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use strongroom_base::id::AccountId;
use strongroom_base::{Env, UnixMillis};
use strongroom_store::SealedStore;

use crate::failure::Failure;
use crate::key_process::KeyProcess;
use crate::metrics::Metrics;
use crate::nodes::{Lead, Nodes};
use crate::restriction::Activity;
use crate::storage::propagation::{LAG_MAX, Propagation};
use crate::storage::records::ClockRecord;
use crate::storage::repository::{Changes, Repository, clock_store_name};
use crate::threads::in_flight::{Entry, InFlight};

pub use clocks::Clocks;
use domain_time::{DomainTime, Recorded};
pub use queues::Queues;

/// The rule that determines which accounts exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountRule {
    /// Only accounts that were created exist.
    Created,
    /// For development: every 12-digit account exists without being stored. Its ID is its access
    /// key ID, and its secret is `test`. Account 000000000000 also accepts any access key ID that
    /// equals its secret, such as `test`/`test`.
    Every,
}

/// The basic state that all components of the unsealed server share.
pub struct State {
    /// Clock and randomness.
    pub env: Env,
    /// The rule that determines which accounts exist.
    pub accounts: AccountRule,
    /// The service principals that have their own socket on this server.
    pub services: Arc<[String]>,
    /// All records.
    pub records: Repository,
    /// The records that are neither shared with other nodes nor journaled. Set only if this server
    /// is or was a node of a cluster, or has had a journal.
    local: OnceLock<Repository>,
    pub key_process: KeyProcess,
    /// The server's counters.
    pub metrics: Arc<Metrics>,
    /// The queues that schedule accounts fairly.
    pub queues: Queues,
    domain_time: Mutex<DomainTime>,
    /// Serializes the writers of the record of domain time.
    recording_time: tokio::sync::Mutex<()>,
    making_tokens: InFlight,
    /// Serializes the writers of the record that puts the server on [`hold`].
    storing_hold: tokio::sync::Mutex<()>,
    /// Serializes the writers of the records that revoke sessions.
    pub(crate) ending_sessions: tokio::sync::Mutex<()>,
}

impl State {
    /// Creates the state over an unsealed store. If domain time is unreadable, deletions are
    /// suspended, but everything else works.
    pub(crate) fn open(
        env: Env,
        accounts: AccountRule,
        services: Arc<[String]>,
        store: SealedStore,
        key_process: KeyProcess,
        metrics: Arc<Metrics>,
    ) -> Self {
        let records = Repository::new(store, &metrics);
        let domain_time = read_domain_time(&records, &env);
        Self {
            env,
            accounts,
            services,
            records,
            local: OnceLock::new(),
            key_process,
            metrics,
            queues: Queues::default(),
            domain_time: Mutex::new(domain_time),
            recording_time: tokio::sync::Mutex::default(),
            making_tokens: InFlight::default(),
            storing_hold: tokio::sync::Mutex::default(),
            ending_sessions: tokio::sync::Mutex::default(),
        }
    }

    /// Creates the same state over other records, such as those that remain after a reset of a
    /// development server. Domain time continues.
    pub(crate) fn with_records(&self, records: Repository) -> Self {
        Self {
            env: self.env.clone(),
            accounts: self.accounts,
            services: Arc::clone(&self.services),
            records,
            local: OnceLock::new(),
            key_process: self.key_process.clone(),
            metrics: Arc::clone(&self.metrics),
            queues: Queues::default(),
            domain_time: Mutex::new(self.domain_clock().clone()),
            recording_time: tokio::sync::Mutex::default(),
            making_tokens: InFlight::default(),
            storing_hold: tokio::sync::Mutex::default(),
            ending_sessions: tokio::sync::Mutex::default(),
        }
    }

    /// From now on, uses `store` for the local records: the records that no other node needs.
    pub fn keep_locally(&self, store: SealedStore) {
        (self.local).get_or_init(|| Repository::new(store, &self.metrics));
    }

    /// Returns the local records, or the main records if there is no local store. The server's own
    /// metrics are kept there.
    pub fn local_records(&self) -> &Repository {
        self.local.get().unwrap_or(&self.records)
    }

    /// Returns the repository for custom metrics. A node keeps them locally. A single server keeps
    /// them in its main records, so that backups include them.
    pub(crate) fn custom_metric_records(&self) -> &Repository {
        match self.nodes() {
            Some(_) => self.local_records(),
            None => &self.records,
        }
    }

    /// Returns the main records if there is also a local store. The main records can then still
    /// hold metrics, such as those from before the local store existed.
    pub fn earlier_records(&self) -> Option<&Repository> {
        self.local.get().map(|_| &self.records)
    }

    /// Returns the cluster, or `None` on a single server.
    pub fn nodes(&self) -> Option<&Arc<Nodes>> {
        self.records.nodes()
    }

    /// Returns permission to make changes, which a single server and the leader of a cluster have.
    /// Hold it from before the records are read until the commit, and no longer.
    pub fn lead(&self) -> Option<Lead> {
        match self.nodes() {
            Some(nodes) => nodes.lead(),
            None => self.records.following().is_none().then_some(Lead::ALONE),
        }
    }

    /// As [`Self::lead`], for a call that another node forwarded. Returns `None` unless this node
    /// accepts calls.
    pub fn lead_forwarded_call(&self) -> Option<Lead> {
        self.may(Activity::Serve).then(|| self.lead())?
    }

    /// Returns whether the records are known to be current. That is false only on a node whose
    /// lease has ended, because the leader then commits without waiting for the node.
    pub fn is_current(&self) -> bool {
        self.nodes().is_none_or(|nodes| nodes.check_lease())
    }

    /// Returns whether no restriction forbids `activity`.
    #[inline]
    pub fn may(&self, activity: Activity) -> bool {
        self.records.check(activity).is_ok()
    }

    /// Returns whether the account exists.
    pub fn account_exists(&self, id: &AccountId) -> Result<bool, Failure> {
        match self.accounts {
            AccountRule::Every => Ok(true),
            AccountRule::Created => Ok(self.records.account(id)?.is_some()),
        }
    }

    /// Returns a guard to hold while a key token (a key encrypted under a domain key) is created
    /// and committed. A rotation of the domain key waits for these guards with
    /// [`State::wait_for_tokens`], so that it misses no token.
    pub fn making_token(&self) -> Entry<'_> {
        self.making_tokens.enter()
    }

    /// Waits until every key token that is now being created is committed or abandoned.
    pub(crate) async fn wait_for_tokens(&self) {
        self.making_tokens.wait_for_earlier().await;
    }

    /// Returns the current domain time: the clock for irreversible events, which advances with
    /// uptime and does not at once follow a large jump of the system clock.
    pub fn domain_time(&self) -> UnixMillis {
        self.domain_clock()
            .advance(self.env.clock.now(), self.env.clock.monotonic())
    }

    /// Returns the later of domain time and the wall clock.
    ///
    /// Guaranteed periods, such as the waiting period before a deletion, start from this time. They
    /// are therefore not shortened if domain time lags behind or the wall clock was set back.
    pub fn later_time(&self) -> UnixMillis {
        self.domain_time().max(self.env.clock.now())
    }

    /// Returns whether another node may still be serving an older version of a record that last
    /// changed at `changed`.
    ///
    /// `propagation` starts as incomplete whenever the record is loaded into a cache, even if its
    /// change is old. So `changed` is checked too. Otherwise the readers of an old record would
    /// wait for a node that has failed.
    pub fn may_nodes_lack(&self, propagation: &Propagation, changed: UnixMillis) -> bool {
        self.nodes().is_some()
            && !propagation.is_complete()
            && self.env.clock.now().since(changed) < LAG_MAX
    }

    /// Advances domain time to `time`, unless it is already later.
    pub fn move_domain_time(&self, time: UnixMillis) {
        self.domain_clock().move_to(time);
    }

    /// Returns whether domain time, and with it the timers, is held back because the wall clock is
    /// too far ahead.
    pub fn is_time_held(&self) -> bool {
        self.domain_clock().is_held()
    }

    /// Sets domain time to the value that the leader has just recorded.
    pub fn follow_domain_time(&self) {
        if let Ok(Some(stored)) = self.records.clock() {
            let now = self.env.clock.monotonic();
            *self.domain_clock() = DomainTime::follow(recorded_time(&stored.record), now);
        }
    }

    /// Reloads domain time from its record. The record may be old, so the time since it was written
    /// is treated as if the server had been stopped for that long.
    pub fn reload_domain_time(&self) {
        *self.domain_clock() = read_domain_time(&self.records, &self.env);
    }

    /// Stores the current domain time, so that a restart continues from it. Does nothing unless
    /// this server may make changes and domain time is known.
    pub(crate) async fn record_domain_time(&self) -> Result<(), Failure> {
        let _recording = self.recording_time.lock().await;
        match self.record_domain_time_once().await {
            // A writer whose future was dropped releases the lock while its commit is still
            // running. That commit can conflict with this one, so try once more.
            Err(Failure::Conflict) => self.record_domain_time_once().await,
            recorded => recorded,
        }
    }

    async fn record_domain_time_once(&self) -> Result<(), Failure> {
        let Some(_lead) = self.lead() else {
            return Ok(());
        };
        self.domain_time();
        let Some(recorded) = self.domain_clock().record() else {
            return Ok(());
        };
        self.commit_clock(recorded, Changes::default()).await
    }

    async fn commit_clock(&self, recorded: Recorded, changes: Changes) -> Result<(), Failure> {
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let clock = ClockRecord {
            time: recorded.time.into(),
            held_millis: millis(recorded.held),
            lead_millis: recorded.lead.map(millis),
            unproven_millis: (!recorded.unproven.is_zero())
                .then(|| (millis(recorded.unproven), millis(recorded.watched))),
        };
        let (expect, _) = self
            .records
            .read_replaceable::<ClockRecord>(&clock_store_name())?;
        self.records.commit(changes.put_clock(expect, &clock)).await
    }

    fn domain_clock(&self) -> MutexGuard<'_, DomainTime> {
        self.domain_time
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

fn read_domain_time(records: &Repository, env: &Env) -> DomainTime {
    let recorded = match records.clock() {
        Ok(recorded) => recorded,
        Err(failure) => {
            tracing::error!(%failure, "cannot read domain time; deletions are suspended");
            return DomainTime::unknown(env.clock.monotonic());
        }
    };
    let recorded = recorded.map(|stored| recorded_time(&stored.record));
    DomainTime::start(recorded, env.clock.now(), env.clock.monotonic())
}

fn recorded_time(record: &ClockRecord) -> Recorded {
    let (unproven, watched) = record.unproven_millis.unwrap_or_default();
    Recorded {
        time: record.time.into(),
        held: Duration::from_millis(record.held_millis),
        lead: record.lead_millis.map(Duration::from_millis),
        unproven: Duration::from_millis(unproven),
        watched: Duration::from_millis(watched),
    }
}
