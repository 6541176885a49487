//! Reconciles running HSMs with the stored clusters, and schedules backups.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_base::Secret;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::restriction::Restriction;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::repository::Readable;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::control::StopServing;
use strongroom_store::Expect;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::lifecycle::{is_live, may_run, remove_hsm};
use super::process::{Process, Task};
use super::recorder::STOP_TIMEOUT;
use super::replication::Replicator;
use super::sockets::{self, Socket};
use super::standby::Standby;
use super::supervisor::{Supervisor, record_failure};
use super::{
    DEVELOPMENT, HostContext, Hosting, HsmError, backups, distributed, relay, retention, roster,
};
use crate::placement::local_clusters;
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;
use crate::queries::ResourceName;
use crate::records::{ClusterStage, HostedHsmRecord, HsmClusterRecord, HsmStage};
use crate::registry::{BackupRequest, HsmRegistry, RunState};

/// How often to check whether the server was sealed. HSMs stop within this time.
const SEAL_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The poll interval when no notification arrives.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
const CONFLICT_RETRY_DELAY: Duration = Duration::from_secs(1);
const LISTEN_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The clusters that have running HSMs.
type RunningClusters = BTreeMap<ResourceName, RunningCluster>;

/// The shared state of a cluster, and the supervisor task of each HSM by id.
struct RunningCluster {
    replicator: Arc<Replicator>,
    changed: Arc<Notify>,
    hsms: BTreeMap<String, Task>,
}

/// The state of the reconciliation loop.
struct Reconciler {
    core_handle: Weak<Core>,
    context: Weak<dyn HostContext>,
    hosting: Arc<Hosting>,
    running: RunningClusters,
    /// HSMs that were started before the server opened; empty after the first pass.
    standby: Standby,
    /// Whether a commit of this pass conflicted with a request.
    has_conflict: bool,
    /// The task that a node runs for the clusters as a whole.
    _upkeep: Option<Task>,
}

/// Hosts HSMs until the server is sealed or superseded.
///
/// The socket of a development server's built-in HSM exists when this returns.
pub fn start(
    core: &Arc<Core>,
    context: Weak<dyn HostContext>,
    hosting: &Arc<Hosting>,
    standby: Standby,
) {
    let locations = Arc::clone(hosting);
    HsmRegistry::of(core).set_socket_path(Box::new(move |cluster, hsm| {
        match &locations.development {
            Some(development) if cluster == DEVELOPMENT => development.socket.clone(),
            _ => sockets::path(&locations.folder, cluster, hsm),
        }
    }));
    let development = hosting.development.as_ref().map(|development| {
        HsmRegistry::of(core).register(DEVELOPMENT, DEVELOPMENT, RunState::Idle);
        let mut socket = Socket::private(development.socket.clone())?;
        socket.publish().map(|()| socket)
    });
    // Status requests must list every HSM, even before the first pass.
    if let Err(failure) = register_stored_hsms(core) {
        tracing::warn!(%failure, "cannot read the HSM clusters");
    }
    let upkeep = distributed::start(core);
    let reconciler = Reconciler {
        core_handle: Arc::downgrade(core),
        context,
        hosting: Arc::clone(hosting),
        running: RunningClusters::new(),
        standby,
        has_conflict: false,
        _upkeep: upkeep,
    };
    strongroom_workers::spawn(reconciler.run(development));
}

fn register_stored_hsms(core: &Core) -> Result<(), Failure> {
    for Stored { record, .. } in local_clusters(core)?.records {
        for hsm in &record.hsms {
            let state = match hsm.stage {
                HsmStage::New | HsmStage::Started => RunState::Starting,
                HsmStage::Zeroized => RunState::Zeroized,
                HsmStage::Deleting => continue,
            };
            HsmRegistry::of(core).register(&hsm.id, &record.id, state);
        }
    }
    Ok(())
}

impl Reconciler {
    async fn run(mut self, development: Option<io::Result<Socket>>) {
        let (core_handle, config) = (self.core_handle.clone(), Arc::clone(&self.hosting));
        let reconciling = async {
            if let Some(socket) = development
                && let Err(error) = self.start_development_hsm(socket).await
            {
                tracing::error!(%error, "cannot start the development HSM");
                if let Some(core) = self.core_handle.upgrade() {
                    record_failure(&core, DEVELOPMENT, &error);
                }
            }
            while let Some(core) = self.core_handle.upgrade() {
                match core.nodes() {
                    Some(_) => self.reconcile_node(&core),
                    None => self.reconcile(&core).await,
                }
                drop(self.standby.take_all());
                let registry = HsmRegistry::of(&core);
                drop(core);
                let delay = match std::mem::take(&mut self.has_conflict) {
                    true => CONFLICT_RETRY_DELAY,
                    false => POLL_INTERVAL,
                };
                let _ = timeout(delay, registry.reconcile_requested()).await;
            }
        };
        let relaying = run_relay(core_handle.clone(), &config);
        // Returning drops the reconciler and kills all HSMs: a sealed server holds no keys.
        tokio::select! {
            biased;
            () = wait_until_retired(&core_handle) => {}
            () = reconciling => {}
            () = relaying => {}
        }
    }

    /// Arranges for the built-in HSM to start on the first connection.
    async fn start_development_hsm(&mut self, socket: io::Result<Socket>) -> Result<(), HsmError> {
        let (socket, core) = (socket?, self.core_handle.upgrade().ok_or(HsmError::Sealed)?);
        let name = development_cluster(&core).await?;
        let pin = (self.hosting.development.as_ref()).map(|development| &development.pin);
        let pin = pin.map(|pin| Arc::new(Secret::new(pin.expose().clone())));
        let cluster = RunningCluster::new(name);
        let supervisor = self.supervisor(&cluster, DEVELOPMENT, pin);
        self.spawn(cluster, supervisor, socket, None);
        Ok(())
    }

    fn supervisor(
        &self,
        cluster: &RunningCluster,
        id: &str,
        development_pin: Option<Arc<Secret<String>>>,
    ) -> Supervisor {
        Supervisor {
            core_handle: self.core_handle.clone(),
            context: self.context.clone(),
            replicator: Arc::clone(&cluster.replicator),
            changed: Arc::clone(&cluster.changed),
            id: id.to_owned(),
            label: cluster.replicator.name.id.clone(),
            development_pin,
        }
    }

    fn spawn(
        &mut self,
        cluster: RunningCluster,
        supervisor: Supervisor,
        socket: Socket,
        standby: Option<Process>,
    ) {
        let id = supervisor.id.clone();
        let task = Task::spawn(supervisor.supervise(socket, standby));
        let name = cluster.replicator.name.clone();
        let cluster = self.running.entry(name).or_insert(cluster);
        cluster.hsms.insert(id, task);
    }

    /// Runs one pass over all clusters and backups. The next pass retries any step that fails.
    async fn reconcile(&mut self, core: &Arc<Core>) {
        let mut backup_requests = HsmRegistry::of(core).take_backup_requests();
        let clusters = match core.records.all_hsm_clusters() {
            Ok(clusters) => clusters,
            Err(failure) => {
                tracing::warn!(%failure, "cannot read the HSM clusters");
                core.record_job("the HSM clusters", Some(&failure));
                return reply_to_all(backup_requests, &Err(failure.to_string()));
            }
        };
        self.write_roster(core, &clusters.records);
        let mut last_failure = None;
        let completeness = clusters.require_complete();
        for stored in clusters.records {
            let id = stored.record.id.clone();
            let backup_requests: Vec<_> = backup_requests
                .extract_if(.., |request| request.cluster == id)
                .collect();
            if id == DEVELOPMENT && backup_requests.is_empty() {
                continue;
            }
            match self.reconcile_cluster(core, stored, backup_requests).await {
                Ok(()) => {}
                Err(HsmError::Storage(Failure::Conflict)) => self.has_conflict = true,
                Err(error) => {
                    tracing::warn!(cluster = id, %error, "cannot reconcile a cluster");
                    if let HsmError::Storage(failure) = error {
                        last_failure = Some(failure);
                    }
                }
            }
        }
        if let Err(failure) = completeness {
            reply_to_all(backup_requests, &Err(failure.to_string()));
        }
        match retention::enforce(core).await {
            Ok(()) => {}
            Err(Failure::Conflict) => self.has_conflict = true,
            Err(failure) => {
                tracing::warn!(%failure, "cannot delete expired HSM backups");
                last_failure = Some(failure);
            }
        }
        core.record_job("the HSM clusters", last_failure.as_ref());
    }

    fn write_roster(&self, core: &Core, clusters: &[Stored<HsmClusterRecord>]) {
        let context = self.context.upgrade();
        let error = context.and_then(|it| it.write_roster(&roster::encode(clusters)).err());
        core.health.record_job("the HSM roster", error.as_ref());
        if let Some(error) = error {
            tracing::warn!(%error, file = roster::FILE, "cannot write the HSM roster");
        }
    }

    /// Starts and stops the HSMs of this node. It stores nothing, so it needs no leader.
    fn reconcile_node(&mut self, core: &Arc<Core>) {
        distributed::forward_backup_requests(core);
        let clusters = match local_clusters(core) {
            Ok(clusters) => clusters,
            Err(failure) => return tracing::warn!(%failure, "cannot read the HSM clusters"),
        };
        self.write_roster(core, &clusters.records);
        self.stop_departed_hsms(core, &clusters);
        for Stored { record, .. } in &clusters.records {
            let name = ResourceName::of_cluster(record);
            if let Some(running) = self.running.get(&name) {
                running.changed.notify_waiters();
            }
            let hsms = record.hsms.iter();
            let hsms = hsms.filter(|hsm| !is_live(hsm) || may_run(record, &hsm.id));
            self.start_missing_hsms(core, &name, hsms);
        }
    }

    /// Stops the HSMs that were deleted, and removes the folders of deleted clusters. A zeroized HSM
    /// exits by itself, after it has replied.
    fn stop_departed_hsms(&mut self, core: &Core, found: &Readable<HsmClusterRecord>) {
        let clusters = &found.records;
        let hsms = clusters.iter().flat_map(|cluster| &cluster.record.hsms);
        let hsms = hsms.filter(|hsm| hsm.stage != HsmStage::Deleting);
        let mut kept: BTreeSet<_> = hsms.map(|hsm| hsm.id.clone()).collect();
        // A damaged cluster is not a deleted one.
        for (name, running) in &self.running {
            let is_listed = clusters.iter().any(|cluster| cluster.record.id == name.id);
            if found.skipped > 0
                && !is_listed
                && !matches!(core.records.hsm_cluster(name), Ok(None))
            {
                kept.extend(running.hsms.keys().cloned());
            }
        }
        let registry = HsmRegistry::of(core);
        for (id, _) in registry.all().iter().filter(|(id, _)| !kept.contains(id)) {
            registry.remove(id);
        }
        self.running.retain(|_, running| {
            running.hsms.retain(|id, _| kept.contains(id));
            !running.hsms.is_empty()
        });
        let is_stored = |id: &str| clusters.iter().any(|cluster| cluster.record.id == id);
        for id in sockets::cluster_folders(&self.hosting.folder) {
            if found.skipped == 0
                && !is_stored(&id)
                && let Err(error) = sockets::remove_cluster_folder(&self.hosting.folder, &id)
            {
                tracing::warn!(cluster = id, %error, "cannot remove a deleted cluster's folder");
            }
        }
    }

    fn start_missing_hsms<'h>(
        &mut self,
        core: &Core,
        name: &ResourceName,
        hsms: impl Iterator<Item = &'h HostedHsmRecord>,
    ) {
        for hsm in hsms {
            if hsm.stage == HsmStage::Zeroized {
                HsmRegistry::of(core).set_state(&hsm.id, RunState::Zeroized);
            } else if is_live(hsm)
                && !self.is_running(name, &hsm.id)
                && let Err(error) = self.start_hsm(core, name, hsm)
            {
                tracing::error!(hsm = hsm.id, %error, "an HSM cannot start");
                record_failure(core, &hsm.id, &error.into());
            }
        }
    }

    /// Reconciles one cluster. `stored` may be stale, so each supervisor reads the record again
    /// before it starts its HSM.
    async fn reconcile_cluster(
        &mut self,
        core: &Arc<Core>,
        stored: Stored<HsmClusterRecord>,
        backup_requests: Vec<BackupRequest>,
    ) -> Result<(), HsmError> {
        let (name, hsms) = (
            ResourceName::of_cluster(&stored.record),
            &stored.record.hsms,
        );
        if let Some(running) = self.running.get(&name) {
            running.changed.notify_waiters();
        }
        match stored.record.stage {
            // Backups contain the cluster's seal, which would also open newer records.
            ClusterStage::Zeroized if stored.record.identity.is_none() => {
                backups::erase_cluster(core, &stored.record).await?;
            }
            ClusterStage::Available | ClusterStage::Zeroized => {}
            ClusterStage::Restoring => backups::restore(core, &stored.record).await?,
            ClusterStage::Deleting => {
                self.running.remove(&name);
                sockets::remove_cluster_folder(&self.hosting.folder, &name.id)?;
                return Ok(retention::delete_cluster(core, &stored).await?);
            }
        }
        // Deleted HSMs stop before the backup, so that it contains every key they acknowledged.
        for hsm in hsms.iter().filter(|hsm| hsm.stage == HsmStage::Deleting) {
            self.stop_hsm(core, &name, &hsm.id).await;
        }
        // A failed backup, as on a full disk, must not keep the other HSMs from starting.
        let backed_up = self.back_up(core, &stored.record, backup_requests).await;
        self.start_missing_hsms(core, &name, hsms.iter());
        backed_up?;
        for hsm in hsms.iter().filter(|hsm| hsm.stage == HsmStage::Deleting) {
            remove_hsm(core, &name, &hsm.id).await?;
            // A zeroized cluster can be erased now.
            HsmRegistry::of(core).request_reconcile();
            tracing::info!(hsm = hsm.id, cluster = name.id, "an HSM was deleted");
        }
        Ok(())
    }

    /// Backs up a cluster if a backup is requested or due, or if an HSM is being added or deleted.
    async fn back_up(
        &self,
        core: &Core,
        cluster: &HsmClusterRecord,
        backup_requests: Vec<BackupRequest>,
    ) -> Result<(), Failure> {
        let name = ResourceName::of_cluster(cluster);
        let replicator = match self.running.get(&name) {
            Some(running) => Arc::clone(&running.replicator),
            None => Arc::new(Replicator::new(name.clone())),
        };
        let is_changing = |hsm: &HostedHsmRecord| match hsm.stage {
            HsmStage::New => !self.is_running(&name, &hsm.id),
            HsmStage::Deleting => true,
            HsmStage::Started | HsmStage::Zeroized => false,
        };
        if !backup_requests.is_empty() || backups::is_due(core, cluster) {
            let result = replicator.exclusively(backups::create(core, &name)).await;
            reply_to_all(backup_requests, &backups::outcome(cluster, &result));
            result?;
        } else if cluster.hsms.iter().any(is_changing) {
            replicator
                .exclusively(backups::create_if_changed(core, &name))
                .await?;
        }
        Ok(())
    }

    fn is_running(&self, cluster: &ResourceName, hsm: &str) -> bool {
        let running = self.running.get(cluster);
        let task = running.and_then(|running| running.hsms.get(hsm));
        task.is_some_and(|task| !task.is_finished())
    }

    fn start_hsm(
        &mut self,
        core: &Core,
        name: &ResourceName,
        hsm: &HostedHsmRecord,
    ) -> io::Result<()> {
        HsmRegistry::of(core).register(&hsm.id, &name.id, RunState::Starting);
        let (socket, standby) = match self.standby.take(&hsm.id) {
            Some((socket, process)) => (socket, Some(process)),
            None => (
                Socket::for_hsm(&self.hosting.folder, &name.id, &hsm.id)?,
                None,
            ),
        };
        let cluster = match self.running.get(name) {
            Some(running) => RunningCluster {
                replicator: Arc::clone(&running.replicator),
                changed: Arc::clone(&running.changed),
                hsms: BTreeMap::new(),
            },
            None => RunningCluster::new(name.clone()),
        };
        let supervisor = self.supervisor(&cluster, &hsm.id, None);
        self.spawn(cluster, supervisor, socket, standby);
        Ok(())
    }

    async fn stop_hsm(&mut self, core: &Core, name: &ResourceName, hsm: &str) {
        let entry = HsmRegistry::of(core).remove(hsm);
        if let Some(control) = entry.and_then(|entry| entry.client) {
            // The HSM outlives its supervisor until its uses are logged, and gets no more changes.
            let _ = timeout(STOP_TIMEOUT, control.call(&StopServing {})).await;
        }
        if let Some(running) = self.running.get_mut(name) {
            // This waits for the HSM's commit in progress, and refuses any later one.
            running.replicator.leave(hsm).await;
            running.hsms.remove(hsm);
        }
    }
}

fn reply_to_all(backup_requests: Vec<BackupRequest>, outcome: &Result<String, String>) {
    for request in backup_requests {
        // The operator may have disconnected.
        let _ = request.reply.send(outcome.clone());
    }
}

impl RunningCluster {
    fn new(name: ResourceName) -> Self {
        Self {
            replicator: Arc::new(Replicator::new(name)),
            changed: Arc::default(),
            hsms: BTreeMap::new(),
        }
    }
}

/// Returns the name of the built-in cluster, which no account owns. Creates the cluster if it is
/// missing or was zeroized.
async fn development_cluster(core: &Core) -> Result<ResourceName, Failure> {
    let invalid = |_| Cause::Invariant("the built-in cluster's name is invalid");
    let account: AccountId = "000000000000".parse().map_err(invalid)?;
    let region: Region = "us-east-1".parse().map_err(invalid)?;
    let name = ResourceName {
        account,
        region,
        id: DEVELOPMENT.to_owned(),
    };
    let existing = core.records.hsm_cluster(&name)?;
    if (existing.as_ref()).is_some_and(|existing| existing.record.stage == ClusterStage::Available)
    {
        return Ok(name);
    }
    let record = HsmClusterRecord {
        account,
        region: name.region.clone(),
        id: name.id.clone(),
        created: core.env.clock.now().into(),
        storage_id: core.env.random_bytes(),
        stage: ClusterStage::Available,
        identity: None,
        hsms: Vec::new(),
        hsm_type: "hsm2m.medium".to_owned(),
        is_fips: false,
        enforces_fips: None,
        is_dualstack: false,
        subnets: Vec::new(),
        retention_days: 90,
        source_backup: None,
        tags: Vec::new(),
        last_backup: None,
        restoring: None,
    };
    let expect = existing.map_or(Expect::Absent, |existing| Expect::At(existing.version));
    let changes = Changes::default().put_hsm_cluster(expect, &record);
    core.records.commit(changes).await?;
    Ok(name)
}

/// Relays the connections of remote clients, if a listener is configured. Never completes.
async fn run_relay(core_handle: Weak<Core>, hosting: &Hosting) {
    while let Some(listener) = &hosting.listener {
        let result = match listener.try_clone() {
            Ok(listener) => relay::run(core_handle.clone(), hosting.folder.clone(), listener).await,
            Err(error) => Err(error),
        };
        if let Err(error) = result {
            tracing::error!(%error, "cannot accept remote HSM clients; retrying");
            relay::record_outcome(&core_handle, Some(&error));
        }
        tokio::time::sleep(LISTEN_RETRY_DELAY).await;
    }
    std::future::pending().await
}

/// Completes when the last reference to the open service is dropped, or a standby has replaced it.
async fn wait_until_retired(core_handle: &Weak<Core>) {
    let is_in_service = |core: Arc<Core>| !core.records.is(Restriction::Superseded);
    while core_handle.upgrade().is_some_and(is_in_service) {
        tokio::time::sleep(SEAL_POLL_INTERVAL).await;
    }
}
