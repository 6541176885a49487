//! Makes what the store says of clusters so: starts the HSMs that it has, ends those that it has no more, and looks after backups.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_base::id::{AccountId, Region};
use strongroom_store::Expect;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::hsm::{Hosted, record_failure};
use super::ordering::Ordering;
use super::sockets::{self, Socket};
use super::stored::change;
use super::{DEVELOPMENT, Hosting, HsmError, Premises, backups, relay};
use crate::failure::Failure;
use crate::key_process::hsms::{BackupWish, Condition};
use crate::kms::Kms;
use crate::storage::records::{ClusterStage, HostedHsmRecord, HsmClusterRecord, HsmStage, Stored};
use crate::storage::repository::{Changes, HsmName};

/// How soon HSMs end when the server is sealed.
const SEALED_LOOK_PAUSE: Duration = Duration::from_millis(100);
/// How often is looked for what has become due, beside being told.
const LOOK_PAUSE: Duration = Duration::from_secs(60);
/// Clusters that are read at a time.
const PAGE: usize = 64;

/// The clusters with HSMs that run.
type Running = BTreeMap<HsmName, Cluster>;

/// A cluster with HSMs that run.
struct Cluster {
    ordering: Arc<Ordering>,
    changed: Arc<Notify>,
    hsms: BTreeMap<String, Task>,
}

/// What keeps an HSM running. Dropping it ends the HSM.
struct Task(JoinHandle<()>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Everything that hosting needs.
struct Host {
    open: Weak<Kms>,
    premises: Weak<dyn Premises>,
    hosting: Arc<Hosting>,
    running: Running,
}

/// Hosts HSMs until the records of `open` are closed. The socket of a development server's own HSM is there when this returns.
pub(crate) fn begin(open: &Arc<Kms>, premises: Weak<dyn Premises>, hosting: &Arc<Hosting>) {
    let development = hosting.development.as_ref().map(|development| {
        open.hsms
            .register(DEVELOPMENT, DEVELOPMENT, Condition::Idle);
        let mut socket = Socket::hidden(development.socket.clone())?;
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
    };
    tokio::spawn(host.run(development));
}

fn announce(kms: &Kms) -> Result<(), Failure> {
    let mut after = None;
    loop {
        let page = kms.records.list_all_hsm_clusters(after.as_ref(), PAGE)?;
        for cluster in page.records.iter().map(|found| &found.record) {
            for hsm in &cluster.hsms {
                let condition = match hsm.stage {
                    HsmStage::New | HsmStage::There => Condition::Starting,
                    HsmStage::Wiped => Condition::Zeroized,
                    HsmStage::Deleting => continue,
                };
                kms.hsms.register(&hsm.id, &cluster.id, condition);
            }
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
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
                let hsms = Arc::clone(&kms.hsms);
                drop(kms);
                let _ = timeout(LOOK_PAUSE, hsms.changed()).await;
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
        self.start(cluster, hosted, socket);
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

    fn start(&mut self, cluster: Cluster, hosted: Hosted, socket: Socket) {
        let id = hosted.id.clone();
        let task = Task(tokio::spawn(hosted.keep(socket)));
        let name = cluster.ordering.name.clone();
        let cluster = self.running.entry(name).or_insert(cluster);
        cluster.hsms.insert(id, task);
    }

    /// Does everything that there is to do now. What fails is tried again by the next look.
    async fn look(&mut self, kms: &Arc<Kms>) {
        let mut wishes = kms.hsms.take_wishes();
        let mut after = None;
        loop {
            let page = match kms.records.list_all_hsm_clusters(after.as_ref(), PAGE) {
                Ok(page) => page,
                Err(failure) => {
                    tracing::warn!(%failure, "clusters of HSMs cannot be read");
                    return;
                }
            };
            for found in page.records {
                let id = found.record.id.clone();
                let wishes = wishes.extract_if(.., |wish| wish.cluster == id);
                let wishes = wishes.collect::<Vec<_>>();
                if id == DEVELOPMENT && wishes.is_empty() {
                    continue;
                }
                match self.look_at(kms, found, wishes).await {
                    // Changed meanwhile, for which somebody wakes this again.
                    Ok(()) | Err(HsmError::Records(Failure::Conflict)) => {}
                    Err(error) => {
                        tracing::warn!(cluster = id, %error, "a cluster is not as it should be")
                    }
                }
            }
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        if let Err(failure) = backups::expire(kms).await {
            tracing::warn!(
                %failure,
                "backups of HSMs that are due could not be deleted"
            );
        }
    }

    async fn look_at(
        &mut self,
        kms: &Arc<Kms>,
        found: Stored<HsmClusterRecord>,
        wishes: Vec<BackupWish>,
    ) -> Result<(), HsmError> {
        let name = HsmName::of_cluster(&found.record);
        if let Some(running) = self.running.get(&name) {
            running.changed.notify_waiters();
        }
        match found.record.stage {
            ClusterStage::There | ClusterStage::Wiped => {}
            ClusterStage::Restoring => backups::restore(kms, &found.record).await?,
            ClusterStage::Deleting => {
                self.running.remove(&name);
                sockets::forget(&self.hosting.folder, &name.id)?;
                return Ok(backups::forget_cluster(kms, found).await?);
            }
        }
        let ordering = match self.running.get(&name) {
            Some(running) => Arc::clone(&running.ordering),
            None => Arc::new(Ordering::new(name.clone())),
        };
        let hsms = &found.record.hsms;
        let is_new = |hsm: &HostedHsmRecord| match hsm.stage {
            HsmStage::New => !self.is_running(&name, &hsm.id),
            HsmStage::Deleting => true,
            HsmStage::There | HsmStage::Wiped => false,
        };
        if !wishes.is_empty() || backups::is_due(kms, &found.record) {
            let made = ordering.alone(backups::make(kms, &name)).await?;
            for wish in wishes {
                // Nothing is told if there is nothing to keep.
                let _ = made.clone().map(|id| wish.answer.send(id));
            }
        } else if hsms.iter().any(is_new) {
            ordering.alone(backups::make_if_changed(kms, &name)).await?;
        }
        for hsm in &found.record.hsms {
            match hsm.stage {
                HsmStage::New | HsmStage::There if !self.is_running(&name, &hsm.id) => {
                    if let Err(error) = self.start_one(kms, &name, hsm) {
                        let error = error.into();
                        record_failure(kms, &hsm.id, &error);
                        return Err(error);
                    }
                }
                HsmStage::New | HsmStage::There | HsmStage::Wiped => {}
                HsmStage::Deleting => self.end_one(kms, &name, &hsm.id).await?,
            }
        }
        Ok(())
    }

    fn is_running(&self, cluster: &HsmName, hsm: &str) -> bool {
        let running = self.running.get(cluster);
        let task = running.and_then(|running| running.hsms.get(hsm));
        task.is_some_and(|task| !task.0.is_finished())
    }

    fn start_one(&mut self, kms: &Kms, name: &HsmName, hsm: &HostedHsmRecord) -> io::Result<()> {
        kms.hsms.register(&hsm.id, &name.id, Condition::Starting);
        let path = sockets::path(&self.hosting.folder, &name.id, &hsm.id);
        let socket = Socket::hidden(path)?;
        let cluster = match self.running.get(name) {
            Some(running) => Cluster {
                ordering: Arc::clone(&running.ordering),
                changed: Arc::clone(&running.changed),
                hsms: BTreeMap::new(),
            },
            None => Cluster::new(name.clone()),
        };
        let hosted = self.hosted(&cluster, &hsm.id, None);
        self.start(cluster, hosted, socket);
        Ok(())
    }

    /// Ends an HSM, and forgets it.
    async fn end_one(&mut self, kms: &Kms, name: &HsmName, hsm: &str) -> Result<(), HsmError> {
        if let Some(running) = self.running.get_mut(name) {
            running.hsms.remove(hsm);
            running.ordering.leave(hsm).await;
        }
        kms.hsms.forget(hsm);
        change(kms, name, |record| record.hsms.retain(|one| one.id != hsm)).await?;
        tracing::info!(hsm, cluster = name.id, "an HSM was deleted");
        Ok(())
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
