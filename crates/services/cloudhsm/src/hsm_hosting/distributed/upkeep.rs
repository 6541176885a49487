//! The leader's work on whole clusters: first starts, placement, backups, restores and deletions.
//! Each step reads its state from the records, so a new leader continues where the last one stopped.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::failure::Failure;
use strongroom_core::nodes::{LinkError, Message, Nodes};
use strongroom_core::storage::records::Stored;
use strongroom_core::unsealed::Core;
use strongroom_store::Table;
use tokio::time::{Instant, sleep};

use super::ordering::{ask_in_term, lock_records};
use crate::hsm_hosting::commits::log_unstored;
use crate::hsm_hosting::lifecycle::{
    cluster, is_live, mark_started, own_cluster, remove_hsm, update_cluster,
};
use crate::hsm_hosting::{HsmError, backups, retention};
use crate::placement;
use crate::queries::HsmQueries;
use crate::queries::ResourceName;
use crate::quotas::CloudHsmQuotas;
use crate::records::{
    ClusterStage, HostedHsmRecord, HsmClusterRecord, HsmIdentityRecord, HsmStage,
};
use crate::registry::HsmRegistry;

/// The interval between passes when nothing changes.
const PASS_INTERVAL: Duration = Duration::from_secs(60);
/// How often a node checks whether it leads and which nodes exist, and repeats a step that failed.
const TICK: Duration = Duration::from_secs(1);
/// Daily backups are skipped while backups fill this fraction of etcd's quota.
const QUOTA_DIVISOR: u64 = 4;

/// Reports the first start of an HSM, with the identity that it has opened or created.
#[derive(Encode, Decode)]
struct Started {
    #[n(0)]
    cluster: ResourceName,
    #[n(1)]
    hsm: String,
    #[n(2)]
    identity: HsmIdentityRecord,
}

impl Message for Started {
    const KIND: &'static str = "hsm.started";
    /// The node reads the result from its copy.
    type Reply = Option<bool>;
}

/// An operator's request for a backup of the cluster with this id.
#[derive(Encode, Decode)]
struct BackUp(#[n(0)] String);

impl Message for BackUp {
    const KIND: &'static str = "hsm.back-up";
    type Reply = Option<BackupOutcome>;
}

#[derive(Encode, Decode)]
enum BackupOutcome {
    #[n(0)]
    Created(#[n(0)] String),
    #[n(1)]
    Failed(#[n(0)] String),
    #[n(2)]
    UnknownCluster,
}

/// Handles first starts and backup requests while this node leads.
pub(super) fn serve(core: &Arc<Core>) {
    core.handle(|core, started: Started| async move { record_start(&core, &started).await });
    core.handle(|core, BackUp(id)| async move { back_up_now(&core, &id).await });
}

/// Has the leader record the first start of a local HSM, and waits for as long as there is none.
///
/// The first identity that is stored counts. Fails with [`HsmError::Superseded`] if it is another.
pub(in crate::hsm_hosting) async fn announce_start(
    core_handle: &Weak<Core>,
    (name, hsm): (&ResourceName, &str),
    identity: HsmIdentityRecord,
) -> Result<(), HsmError> {
    let started = Started {
        cluster: name.clone(),
        hsm: hsm.to_owned(),
        identity,
    };
    let mut delay = Duration::ZERO;
    loop {
        let core = core_handle.upgrade().ok_or(HsmError::Sealed)?;
        let nodes = Arc::clone(core.nodes().ok_or(HsmError::Sealed)?);
        let record = own_cluster(&core, name, hsm)?;
        drop(core);
        let has_started = !record.hsms.iter().any(|entry| is_new(entry, hsm));
        match record.identity {
            Some(stored) if stored.seal != started.identity.seal => {
                return Err(HsmError::Superseded);
            }
            Some(_) if has_started => return Ok(()),
            _ => sleep(std::mem::replace(&mut delay, TICK)).await,
        }
        if let Err(error) = ask_in_term(&nodes, nodes.term(), &started).await {
            tracing::warn!(hsm, ?error, "a new HSM waits for a leader");
        }
    }
}

fn is_new(entry: &HostedHsmRecord, hsm: &str) -> bool {
    entry.id == hsm && entry.stage == HsmStage::New
}

async fn record_start(core: &Core, started: &Started) -> Option<bool> {
    let (name, hsm) = (&started.cluster, started.hsm.as_str());
    let _records = lock_records(core, name).await;
    let _lead = core.lead()?;
    // A failed backup must not keep an HSM from starting.
    if let Err(failure) = backups::create_if_changed(core, name).await {
        tracing::warn!(cluster = name.id, %failure, "cannot back up a cluster for its new HSM");
    }
    let marked = mark_started(core, name, hsm, &started.identity).await;
    let log = |failure: &Failure| log_unstored(failure, hsm);
    Some(marked.inspect_err(log).is_ok())
}

/// Passes the backup requests of this node's operators on to the leader.
pub(in crate::hsm_hosting) fn forward_backup_requests(core: &Core) {
    let Some(nodes) = core.nodes() else {
        return;
    };
    for request in HsmRegistry::of(core).take_backup_requests() {
        let nodes = Arc::clone(nodes);
        strongroom_workers::spawn(async move {
            let outcome = match nodes.ask_leader(&BackUp(request.cluster)).await {
                Ok(BackupOutcome::Created(id)) => Ok(id),
                Ok(BackupOutcome::Failed(reason)) => Err(reason),
                Ok(BackupOutcome::UnknownCluster) => return,
                Err(LinkError::NotSent(cause)) => {
                    Err(format!("{cause}; check `strongroom status --all`"))
                }
                Err(LinkError::Lost) => Err("the leader did not reply; look for the backup with \
                    `aws cloudhsmv2 describe-backups`"
                    .to_owned()),
            };
            // The operator may have disconnected.
            let _ = request.reply.send(outcome);
        });
    }
}

async fn back_up_now(core: &Core, id: &str) -> Option<BackupOutcome> {
    let _lead = core.lead()?;
    let record = match core.records.hsm_cluster_with_id(id) {
        Ok(Some(record)) if record.stage != ClusterStage::Deleting => record,
        Ok(_) => return Some(BackupOutcome::UnknownCluster),
        Err(failure) => return Some(BackupOutcome::Failed(failure.to_string())),
    };
    let name = ResourceName::of_cluster(&record);
    let _records = lock_records(core, &name).await;
    let outcome = backups::outcome(&record, &backups::create(core, &name).await);
    Some(outcome.map_or_else(BackupOutcome::Failed, BackupOutcome::Created))
}

/// Wakes the reconciler whenever a cluster or node changes, and maintains the clusters while this
/// node leads.
pub(super) async fn run(core_handle: Weak<Core>, nodes: Arc<Nodes>) {
    tokio::join!(
        wake_reconciler(&core_handle, &nodes),
        maintain(&core_handle, &nodes)
    );
}

async fn wake_reconciler(core_handle: &Weak<Core>, nodes: &Nodes) {
    let mut clusters = nodes.changes(Table::HsmClusters);
    // Which HSMs are local also depends on the list of nodes, which is empty in a new history.
    let mut roster = nodes.changes(Table::Nodes);
    while let Some(registry) = core_handle.upgrade().map(|core| HsmRegistry::of(&core)) {
        registry.request_reconcile();
        let changed = tokio::select! {
            changed = clusters.changed() => changed,
            changed = roster.changed() => changed,
        };
        if changed.is_err() {
            return;
        }
    }
}

async fn maintain(core_handle: &Weak<Core>, nodes: &Nodes) {
    let mut clusters = nodes.changes(Table::HsmClusters);
    let (mut due, mut members) = (Instant::now(), Vec::new());
    while let Some(core) = core_handle.upgrade() {
        let current = nodes.members().into_iter().map(|it| (it.name, it.zone));
        let previous = std::mem::replace(&mut members, current.collect());
        match core.lead() {
            Some(_lead) if due <= Instant::now() || previous != members => {
                let result = pass(&core).await;
                core.record_job("the HSM clusters", result.as_ref().err());
                let delay = match result {
                    Ok(()) => PASS_INTERVAL,
                    Err(Failure::Conflict) => TICK,
                    Err(failure) if failure.is_not_leader() || failure.is_uncertain() => TICK,
                    Err(failure) => {
                        tracing::warn!(%failure, "cannot maintain the HSM clusters");
                        PASS_INTERVAL
                    }
                };
                due = Instant::now() + delay;
            }
            Some(_) => {}
            None => {
                (HsmRegistry::of(&core).skipped_backups).store(0, Ordering::Relaxed);
                core.record_job("the HSM clusters", None);
                due = Instant::now();
            }
        }
        drop(core);
        tokio::select! {
            Ok(()) = clusters.changed() => due = Instant::now(),
            () = sleep(TICK) => {}
        }
    }
}

/// Maintains every cluster, even if one fails, and returns the last failure.
async fn pass(core: &Core) -> Result<(), Failure> {
    let (mut result, mut due) = (Ok(()), Vec::new());
    for stored in core.records.all_hsm_clusters()?.records {
        result = maintain_cluster(core, &stored).await.and(result);
        if backups::is_due(core, &stored.record) {
            due.push(ResourceName::of_cluster(&stored.record));
        }
    }
    result = retention::enforce(core).await.and(result);
    let usage = core.nodes().and_then(|nodes| nodes.usage());
    let limit = usage.map_or(u64::MAX, |usage| usage.quota_bytes / QUOTA_DIVISOR);
    back_up_daily(core, &due, limit).await.and(result)
}

async fn maintain_cluster(core: &Core, stored: &Stored<HsmClusterRecord>) -> Result<(), Failure> {
    let record = &stored.record;
    let name = ResourceName::of_cluster(record);
    place_hsms(core, record).await?;
    // The lock waits for a transaction in progress, and later ones of deleted HSMs are refused. A
    // backup therefore contains every key that they acknowledged.
    let _records = lock_records(core, &name).await;
    let mut restored = Ok(());
    match record.stage {
        ClusterStage::Zeroized if record.identity.is_none() => {
            backups::erase_cluster(core, record).await?;
        }
        ClusterStage::Available | ClusterStage::Zeroized => {}
        ClusterStage::Restoring => restored = backups::restore(core, record).await,
        ClusterStage::Deleting => return retention::delete_cluster(core, stored).await,
    }
    for hsm in (record.hsms.iter()).filter(|hsm| hsm.stage == HsmStage::Deleting) {
        // A cluster whose restore fails has nothing to back up, and must remain deletable.
        if restored.is_ok() {
            backups::create_if_changed(core, &name).await?;
        }
        remove_hsm(core, &name, &hsm.id).await?;
        tracing::info!(hsm = hsm.id, cluster = name.id, "an HSM was deleted");
    }
    restored
}

/// Records the node of each HSM that a single machine created. An HSM whose node was removed goes
/// to another node of its zone, as soon as one qualifies.
async fn place_hsms(core: &Core, record: &HsmClusterRecord) -> Result<(), Failure> {
    let (Some(nodes), name) = (core.nodes(), ResourceName::of_cluster(record)) else {
        return Ok(());
    };
    for hsm in record.hsms.iter().filter(|hsm| is_live(hsm)) {
        let node = match placement::node_of(nodes, hsm) {
            Some(node) => Some(node.name),
            None => {
                let all = core.records.all_hsm_clusters()?.records;
                let hsms_max = CloudHsmQuotas::of(core).hsms_per_server();
                let current = cluster(core, &name)?.ok_or(Failure::Conflict)?.record;
                let members = placement::candidates(nodes);
                placement::choose_replacement(members, (&all, hsms_max), &current, &hsm.zone)
            }
        };
        if node.is_some() && node != hsm.node {
            let place = |record: &mut HsmClusterRecord| {
                let entries = record.hsms.iter_mut().filter(|entry| entry.id == hsm.id);
                entries.for_each(|entry| entry.node.clone_from(&node));
            };
            update_cluster(core, &name, place).await?;
        }
    }
    Ok(())
}

/// Makes the daily backups that are due, except those that need a copy while all backups together
/// have `limit` bytes or more.
async fn back_up_daily(core: &Core, due: &[ResourceName], limit: u64) -> Result<(), Failure> {
    let (mut skipped, mut result) = (0, Ok(()));
    for name in due {
        result = back_up_if_due(core, name, limit, &mut skipped)
            .await
            .and(result);
    }
    if (HsmRegistry::of(core).skipped_backups).swap(skipped, Ordering::Relaxed) < skipped {
        tracing::warn!(
            clusters = skipped,
            limit_bytes = limit,
            "skipping daily HSM backups, because backups fill a quarter of etcd's quota; delete \
             backups, shorten their retention, or raise the quota"
        );
    }
    result
}

async fn back_up_if_due(
    core: &Core,
    name: &ResourceName,
    limit: u64,
    skipped: &mut usize,
) -> Result<(), Failure> {
    let _records = lock_records(core, name).await;
    let stored = cluster(core, name)?.filter(|it| backups::is_due(core, &it.record));
    let Some(Stored { record, .. }) = stored else {
        return Ok(());
    };
    if core.records.hsm_head(&record.storage_id)?.is_none() {
        return Ok(());
    }
    let needs_space = backups::current_content(core, &record)?.is_none();
    if needs_space && (*skipped > 0 || backups::stored_bytes(core)? >= limit) {
        *skipped += 1;
    } else {
        backups::create_within_share(core, &record).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
