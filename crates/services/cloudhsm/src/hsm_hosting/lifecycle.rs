//! State transitions of stored clusters and HSMs. API calls update the same records concurrently,
//! so each transition is retried on conflict.

use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_store::Expect;

use super::{DEVELOPMENT, HsmError};
use crate::placement;
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;
use crate::queries::ResourceName;
use crate::records::{
    ClusterStage, HostedHsmRecord, HsmClusterRecord, HsmIdentityRecord, HsmStage,
};

/// The maximum number of attempts at a commit that conflicts.
const ATTEMPTS_MAX: usize = 16;

/// Reads a cluster.
pub(super) fn cluster(
    core: &Core,
    name: &ResourceName,
) -> Result<Option<Stored<HsmClusterRecord>>, Failure> {
    core.records.hsm_cluster(name)
}

/// Commits the changes that `prepare` returns, if any, and calls it again after a conflict.
pub(super) async fn commit(
    core: &Core,
    prepare: impl Fn() -> Result<Option<Changes>, Failure>,
) -> Result<(), Failure> {
    for _ in 0..ATTEMPTS_MAX {
        let Some(changes) = prepare()? else {
            return Ok(());
        };
        match core.records.commit(changes).await {
            Err(Failure::Conflict) => {}
            result => return result,
        }
    }
    Err(Failure::Internal(Cause::Contention))
}

/// Applies `edit` to a stored cluster. Does nothing if the cluster does not exist.
pub(super) async fn update_cluster(
    core: &Core,
    name: &ResourceName,
    edit: impl Fn(&mut HsmClusterRecord),
) -> Result<(), Failure> {
    commit(core, || {
        let Some(mut stored) = cluster(core, name)? else {
            return Ok(None);
        };
        let had_seal = stored.record.identity.is_some();
        edit(&mut stored.record);
        let mut changes = Changes::default();
        if !had_seal && stored.record.identity.is_some() {
            changes = changes.with_key_material();
        }
        Ok(Some(changes.put_hsm_cluster(
            Expect::At(stored.version),
            &stored.record,
        )))
    })
    .await
}

/// Returns whether an HSM is neither zeroized nor being deleted. Both states are final.
pub(super) fn is_live(hsm: &HostedHsmRecord) -> bool {
    matches!(hsm.stage, HsmStage::New | HsmStage::Started)
}

/// Returns whether an HSM may open its cluster. The built-in HSM has no entry in its cluster.
pub(super) fn may_run(cluster: &HsmClusterRecord, hsm: &str) -> bool {
    let is_listed = cluster
        .hsms
        .iter()
        .any(|entry| entry.id == hsm && is_live(entry));
    cluster.stage == ClusterStage::Available && (is_listed || hsm == DEVELOPMENT)
}

/// Reads the cluster of a local HSM. Fails with [`HsmError::Retired`] if the HSM must not run here.
pub(super) fn own_cluster(
    core: &Core,
    name: &ResourceName,
    hsm: &str,
) -> Result<HsmClusterRecord, HsmError> {
    let record = cluster(core, name)?.ok_or(HsmError::Retired)?.record;
    let is_elsewhere =
        |entry: &HostedHsmRecord| entry.id == hsm && !placement::is_local(core, entry);
    match may_run(&record, hsm) && !record.hsms.iter().any(is_elsewhere) {
        true => Ok(record),
        false => Err(HsmError::Retired),
    }
}

/// Records the first start of an HSM, and `identity` if the cluster has none yet. Changes nothing
/// if the HSM must not run.
pub(super) async fn mark_started(
    core: &Core,
    name: &ResourceName,
    hsm: &str,
    identity: &HsmIdentityRecord,
) -> Result<(), Failure> {
    update_cluster(core, name, |record| {
        if !may_run(record, hsm) {
            return;
        }
        record.identity.get_or_insert_with(|| identity.clone());
        for entry in record.hsms.iter_mut().filter(|entry| entry.id == hsm) {
            entry.stage = HsmStage::Started;
        }
    })
    .await
}

/// Adds to `changes` that an HSM zeroized itself, so that it never starts again.
///
/// Zeroizing the last HSM discards the cluster's seal. Its keys then survive only in backups.
pub(super) fn mark_zeroized(
    mut cluster: Stored<HsmClusterRecord>,
    hsm: &str,
    changes: Changes,
) -> Changes {
    let record = &mut cluster.record;
    for entry in record
        .hsms
        .iter_mut()
        .filter(|entry| entry.id == hsm && is_live(entry))
    {
        entry.stage = HsmStage::Zeroized;
    }
    if !record.hsms.iter().any(is_live) {
        record.stage = ClusterStage::Zeroized;
    }
    discard_seal_if_zeroized(record);
    let changes = changes.using_reserve();
    changes.put_hsm_cluster(Expect::At(cluster.version), record)
}

/// Removes a deleted HSM from its cluster, once the cluster is backed up.
pub(super) async fn remove_hsm(core: &Core, name: &ResourceName, hsm: &str) -> Result<(), Failure> {
    update_cluster(core, name, |record| {
        record.hsms.retain(|entry| entry.id != hsm);
        discard_seal_if_zeroized(record);
    })
    .await
}

/// A zeroized cluster keeps its seal only until the backup that DeleteHsm has promised exists.
fn discard_seal_if_zeroized(record: &mut HsmClusterRecord) {
    let owes_backup = record
        .hsms
        .iter()
        .any(|entry| entry.stage == HsmStage::Deleting);
    if record.stage == ClusterStage::Zeroized && !owes_backup {
        record.identity = None;
    }
}

#[cfg(test)]
pub(super) mod tests;
