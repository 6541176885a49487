//! Makes what the store says of clusters so: starts the HSMs that it has, ends those that it has no more, and looks after backups.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_base::id::{AccountId, Region};
use strongroom_store::Expect;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::lifecycle::{is_live, remove_hsm};
use super::process::{Process, Task};
use super::replication::Ordering;
use super::sockets::{self, Socket};
use super::standby::Standby;
use super::supervisor::{Hosted, record_failure};
use super::{DEVELOPMENT, Hosting, HsmError, Premises, backups, relay, retention, roster};
use crate::failure::Failure;
use crate::kms::Kms;
use crate::services::cloudhsm::queries::HsmName;
use crate::services::cloudhsm::records::{
    ClusterStage, HostedHsmRecord, HsmClusterRecord, HsmStage,
};
use crate::services::cloudhsm::registry::{BackupWish, Condition, HsmRegistry};
use crate::storage::records::Stored;
use crate::storage::repository::Changes;

/// How soon HSMs end when the server is sealed.
const SEALED_LOOK_PAUSE: Duration = Duration::from_millis(100);
/// How often is looked for what has become due, beside being told.
const LOOK_PAUSE: Duration = Duration::from_secs(60);
const CONFLICT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The clusters with HSMs that run.
type Running = BTreeMap<HsmName, Cluster>;

/// A cluster with HSMs that run.
struct Cluster {
    ordering: Arc<Ordering>,
    changed: Arc<Notify>,
    hsms: BTreeMap<String, Task>,
}

/// Everything that hosting needs.
struct Host {
    open: Weak<Kms>,
    premises: Weak<dyn Premises>,
    hosting: Arc<Hosting>,
    running: Running,
    /// HSMs that were started before the server opened; empty after the first pass.
    standby: Standby,
    /// Whether a commit of this pass conflicted with a request.
    has_conflict: bool,
}

/// Hosts HSMs until the records of `open` are closed. The socket of a development server's own HSM is there when this returns.
pub(crate) fn begin(
    open: &Arc<Kms>,
    premises: Weak<dyn Premises>,
    hosting: &Arc<Hosting>,
    standby: Standby,
) {
    let development = hosting.development.as_ref().map(|development| {
        HsmRegistry::of(open).register(DEVELOPMENT, DEVELOPMENT, Condition::Idle);
        let mut socket = Socket::private(development.socket.clone())?;
        socket.show().map(|()| socket)
    });
    // Whoever asks from now on learns of every HSM that is to run.
    if let Err(failure) = announce(open) {
        tracing::warn!(%failure, "clusters of HSMs cannot be read");
    }
    let host = Host {
        open: Arc::downgrade(open),
        premises,
        hosting: Arc::clone(hosting),
        running: Running::new(),
        standby,
        has_conflict: false,
    };
    tokio::spawn(host.run(development));
}

fn announce(kms: &Kms) -> Result<(), Failure> {
    for Stored { record, .. } in kms.records.all_hsm_clusters()? {
        for hsm in &record.hsms {
            let condition = match hsm.stage {
                HsmStage::New | HsmStage::There => Condition::Starting,
                HsmStage::Wiped => Condition::Zeroized,
                HsmStage::Deleting => continue,
            };
            HsmRegistry::of(kms).register(&hsm.id, &record.id, condition);
        }
    }
    Ok(())
}

impl Host {
    async fn run(mut self, development: Option<io::Result<Socket>>) {
        let (open, hosted) = (self.open.clone(), Arc::clone(&self.hosting));
        let hosting = async {
            if let Some(socket) = development
                && let Err(error) = self.begin_development(socket).await
            {
                tracing::error!(%error, "there is no HSM for PKCS#11 programs");
                if let Some(kms) = self.open.upgrade() {
                    record_failure(&kms, DEVELOPMENT, &error);
                }
            }
            while let Some(kms) = self.open.upgrade() {
                self.look(&kms).await;
                drop(self.standby.take_all());
                let hsms = HsmRegistry::of(&kms);
                drop(kms);
                let pause = match std::mem::take(&mut self.has_conflict) {
                    true => CONFLICT_RETRY_DELAY,
                    false => LOOK_PAUSE,
                };
                let _ = timeout(pause, hsms.changed()).await;
            }
        };
        let relaying = relay(open.clone(), &hosted);
        // Dropped, and with it all HSMs, as soon as the records are closed: a server that is sealed has no keys anywhere.
        tokio::select! {
            () = hosting => {}
            () = relaying => {}
            () = closed(&open) => {}
        }
    }

    /// Has the HSM of a development server start when somebody connects.
    async fn begin_development(&mut self, socket: io::Result<Socket>) -> Result<(), HsmError> {
        let (socket, kms) = (socket?, self.open.upgrade().ok_or(HsmError::Sealed)?);
        let name = development_cluster(&kms).await?;
        let pin = (self.hosting.development.as_ref()).map(|development| &development.pin);
        let pin = pin.map(|pin| Arc::new(strongroom_base::Secret::new(pin.expose().clone())));
        let cluster = Cluster::new(name);
        let hosted = self.hosted(&cluster, DEVELOPMENT, pin);
        self.start(cluster, hosted, socket, None);
        Ok(())
    }

    fn hosted(
        &self,
        cluster: &Cluster,
        id: &str,
        first_pin: Option<Arc<strongroom_base::Secret<String>>>,
    ) -> Hosted {
        Hosted {
            open: self.open.clone(),
            premises: self.premises.clone(),
            ordering: Arc::clone(&cluster.ordering),
            changed: Arc::clone(&cluster.changed),
            id: id.to_owned(),
            label: cluster.ordering.name.id.clone(),
            first_pin,
        }
    }

    fn start(
        &mut self,
        cluster: Cluster,
        hosted: Hosted,
        socket: Socket,
        standby: Option<Process>,
    ) {
        let id = hosted.id.clone();
        let task = Task::spawn(hosted.keep(socket, standby));
        let name = cluster.ordering.name.clone();
        let cluster = self.running.entry(name).or_insert(cluster);
        cluster.hsms.insert(id, task);
    }

    /// Does everything that there is to do now. What fails is tried again by the next look.
    async fn look(&mut self, kms: &Arc<Kms>) {
        let mut wishes = HsmRegistry::of(kms).take_wishes();
        let clusters = match kms.records.all_hsm_clusters() {
            Ok(clusters) => clusters,
            Err(failure) => {
                tracing::warn!(%failure, "clusters of HSMs cannot be read");
                return answer(wishes, &Err(failure.to_string()));
            }
        };
        if let Some(premises) = self.premises.upgrade()
            && let Err(error) = premises.write_roster(&roster::encode(&clusters))
        {
            tracing::warn!(%error, file = roster::FILE, "the list of HSMs cannot be written");
        }
        for found in clusters {
            let id = found.record.id.clone();
            let wishes: Vec<_> = wishes.extract_if(.., |wish| wish.cluster == id).collect();
            if id == DEVELOPMENT && wishes.is_empty() {
                continue;
            }
            match self.look_at(kms, found, wishes).await {
                Ok(()) => {}
                Err(HsmError::Records(Failure::Conflict)) => self.has_conflict = true,
                Err(error) => {
                    tracing::warn!(cluster = id, %error, "a cluster is not as it should be")
                }
            }
        }
        match retention::enforce(kms).await {
            Ok(()) => {}
            Err(Failure::Conflict) => self.has_conflict = true,
            Err(failure) => {
                tracing::warn!(%failure, "expired backups of HSMs could not be deleted")
            }
        }
    }

    /// Reconciles one cluster. `found` may be out of date: an HSM checks its own record again
    /// before each start.
    async fn look_at(
        &mut self,
        kms: &Arc<Kms>,
        found: Stored<HsmClusterRecord>,
        wishes: Vec<BackupWish>,
    ) -> Result<(), HsmError> {
        let (name, hsms) = (HsmName::of_cluster(&found.record), &found.record.hsms);
        if let Some(running) = self.running.get(&name) {
            running.changed.notify_waiters();
        }
        match found.record.stage {
            // Backups contain the cluster's seal, which would also open newer records.
            ClusterStage::Wiped if found.record.identity.is_none() => {
                backups::erase_cluster(kms, &found.record).await?;
            }
            ClusterStage::There | ClusterStage::Wiped => {}
            ClusterStage::Restoring => backups::restore(kms, &found.record).await?,
            ClusterStage::Deleting => {
                self.running.remove(&name);
                sockets::forget(&self.hosting.folder, &name.id)?;
                return Ok(retention::delete_cluster(kms, &found).await?);
            }
        }
        // Deleted HSMs stop before the backup, so that it contains every key they acknowledged.
        for hsm in hsms.iter().filter(|hsm| hsm.stage == HsmStage::Deleting) {
            self.stop_one(kms, &name, &hsm.id).await;
        }
        // A failed backup, as on a full disk, must not keep the other HSMs from starting.
        let backed_up = self.back_up(kms, &found.record, wishes).await;
        for hsm in hsms {
            if hsm.stage == HsmStage::Wiped {
                HsmRegistry::of(kms).note(&hsm.id, Condition::Zeroized);
            } else if is_live(hsm)
                && !self.is_running(&name, &hsm.id)
                && let Err(error) = self.start_one(kms, &name, hsm)
            {
                tracing::error!(hsm = hsm.id, %error, "an HSM cannot start");
                record_failure(kms, &hsm.id, &error.into());
            }
        }
        backed_up?;
        for hsm in hsms.iter().filter(|hsm| hsm.stage == HsmStage::Deleting) {
            remove_hsm(kms, &name, &hsm.id).await?;
            // A zeroized cluster can be erased now.
            HsmRegistry::of(kms).wake();
            tracing::info!(hsm = hsm.id, cluster = name.id, "an HSM was deleted");
        }
        Ok(())
    }

    /// Backs a cluster up if that is requested or due, or if an HSM is being added or deleted.
    async fn back_up(
        &self,
        kms: &Kms,
        cluster: &HsmClusterRecord,
        wishes: Vec<BackupWish>,
    ) -> Result<(), Failure> {
        let name = HsmName::of_cluster(cluster);
        let ordering = match self.running.get(&name) {
            Some(running) => Arc::clone(&running.ordering),
            None => Arc::new(Ordering::new(name.clone())),
        };
        let is_changing = |hsm: &HostedHsmRecord| match hsm.stage {
            HsmStage::New => !self.is_running(&name, &hsm.id),
            HsmStage::Deleting => true,
            HsmStage::There | HsmStage::Wiped => false,
        };
        if !wishes.is_empty() || backups::is_due(kms, cluster) {
            let made = ordering.alone(backups::make(kms, &name)).await;
            let outcome = match &made {
                Ok(Some(id)) => Ok(id.clone()),
                Ok(None) if cluster.stage == ClusterStage::Wiped => {
                    Err("it is zeroized".to_owned())
                }
                Ok(None) => Err("it is empty until you activate it".to_owned()),
                Err(failure) => Err(failure.to_string()),
            };
            answer(wishes, &outcome);
            made?;
        } else if cluster.hsms.iter().any(is_changing) {
            ordering.alone(backups::make_if_changed(kms, &name)).await?;
        }
        Ok(())
    }

    fn is_running(&self, cluster: &HsmName, hsm: &str) -> bool {
        let running = self.running.get(cluster);
        let task = running.and_then(|running| running.hsms.get(hsm));
        task.is_some_and(|task| !task.is_finished())
    }

    fn start_one(&mut self, kms: &Kms, name: &HsmName, hsm: &HostedHsmRecord) -> io::Result<()> {
        HsmRegistry::of(kms).register(&hsm.id, &name.id, Condition::Starting);
        let (socket, standby) = match self.standby.take(&hsm.id) {
            Some((socket, process)) => (socket, Some(process)),
            None => (
                Socket::for_hsm(&self.hosting.folder, &name.id, &hsm.id)?,
                None,
            ),
        };
        let cluster = match self.running.get(name) {
            Some(running) => Cluster {
                ordering: Arc::clone(&running.ordering),
                changed: Arc::clone(&running.changed),
                hsms: BTreeMap::new(),
            },
            None => Cluster::new(name.clone()),
        };
        let hosted = self.hosted(&cluster, &hsm.id, None);
        self.start(cluster, hosted, socket, standby);
        Ok(())
    }

    async fn stop_one(&mut self, kms: &Kms, name: &HsmName, hsm: &str) {
        if let Some(running) = self.running.get_mut(name) {
            // Leaving waits for its commit in progress, and refuses any later one.
            running.ordering.leave(hsm).await;
            running.hsms.remove(hsm);
        }
        HsmRegistry::of(kms).forget(hsm);
    }
}

fn answer(wishes: Vec<BackupWish>, outcome: &Result<String, String>) {
    for wish in wishes {
        // The operator may have disconnected.
        let _ = wish.answer.send(outcome.clone());
    }
}

impl Cluster {
    fn new(name: HsmName) -> Self {
        Self {
            ordering: Arc::new(Ordering::new(name)),
            changed: Arc::default(),
            hsms: BTreeMap::new(),
        }
    }
}

/// The cluster that a development server has from the start, which no account owns; made if it is not there, or was wiped.
async fn development_cluster(kms: &Kms) -> Result<HsmName, Failure> {
    let unreadable = |_| Failure::from(crate::failure::Unreadable);
    let account: AccountId = "000000000000".parse().map_err(unreadable)?;
    let region: Region = "us-east-1".parse().map_err(unreadable)?;
    let name = HsmName {
        account,
        region,
        id: DEVELOPMENT.to_owned(),
    };
    let known = kms.records.hsm_cluster(&name)?;
    if (known.as_ref()).is_some_and(|known| known.record.stage == ClusterStage::There) {
        return Ok(name);
    }
    let record = HsmClusterRecord {
        account,
        region: name.region.clone(),
        id: name.id.clone(),
        created: kms.env.clock.now().into(),
        kept: kms.env.random_bytes(),
        stage: ClusterStage::There,
        identity: None,
        hsms: Vec::new(),
        hsm_type: "hsm2m.medium".to_owned(),
        is_fips: false,
        is_dualstack: false,
        subnets: Vec::new(),
        retention_days: 90,
        source_backup: None,
        tags: Vec::new(),
        last_backup: None,
        restoring: None,
    };
    let expect = known.map_or(Expect::Absent, |known| Expect::At(known.version));
    let changes = Changes::default().put_hsm_cluster(expect, &record);
    kms.records.commit(changes).await?;
    Ok(name)
}

/// Serves applications on other machines, if there may be any; never completes.
async fn relay(open: Weak<Kms>, hosting: &Hosting) {
    if let Some(listener) = &hosting.listener {
        let ended = match listener.try_clone() {
            Ok(listener) => relay::run(open, hosting.folder.clone(), listener).await,
            Err(error) => Err(error),
        };
        if let Err(error) = ended {
            tracing::error!(%error, "applications on other machines cannot reach HSMs");
        }
    }
    std::future::pending().await
}

/// Completes when the records are closed.
async fn closed(open: &Weak<Kms>) {
    while open.strong_count() > 0 {
        tokio::time::sleep(SEALED_LOOK_PAUSE).await;
    }
}
