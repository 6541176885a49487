//! Creates and restores the backups of clusters.
//!
//! A backup is a copy of the records as the HSMs sealed them, which only an HSM of this domain can
//! open. Clusters are backed up daily, and before an HSM is added or deleted.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_core::audit::server_events::encoded;
use strongroom_core::failure::{Cause, Failure, skip_damage};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, ROW_BYTES};
use strongroom_core::storage::scan;
use strongroom_core::storage_priority::Overdraft;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_store::{Cursor, Expect};

use super::events;
use super::lifecycle::{cluster, commit};
use crate::ids::{self, IdKind};
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;
use crate::queries::ResourceName;
use crate::records::{
    BackupContentRecord, ClusterStage, HsmBackupPartRecord, HsmBackupRecord, HsmClusterRecord,
    HsmHeadRecord, HsmRecord, LastBackupRecord,
};
use crate::registry::HsmRegistry;

/// The interval between automatic backups.
pub(super) const BACKUP_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// A part is written once its records reach this size. The margin keeps it within the store's limit
/// of 256 KiB per record.
const PART_BYTES_MIN: usize = 192 * 1024;
/// The number of records per read or commit.
const PAGE_SIZE: usize = 200;

/// Returns whether a cluster's daily backup is due.
pub(super) fn is_due(core: &Core, cluster: &HsmClusterRecord) -> bool {
    let last = cluster.last_backup.as_ref();
    let last = UnixMillis::from(last.map_or(cluster.created, |last| last.time));
    // A backup that a wrong clock dated in the future must not suspend the daily backups.
    let age = Duration::from_millis(core.env.clock.now().0.abs_diff(last.0));
    cluster.stage == ClusterStage::Available && age >= BACKUP_INTERVAL
}

/// Like [`create_within_share`], but does nothing if the last backup is current and not deleted.
pub(super) async fn create_if_changed(core: &Core, name: &ResourceName) -> Result<(), Failure> {
    let Some(found) = cluster(core, name)? else {
        return Ok(());
    };
    match current_content(core, &found.record)? {
        Some(_) => Ok(()),
        None => create_within_share(core, &found.record).await,
    }
}

/// Like [`create`], but fails if the copy does not fit the account's share of etcd.
pub(super) async fn create_within_share(
    core: &Core,
    cluster: &HsmClusterRecord,
) -> Result<(), Failure> {
    let (records, mut bytes) = (&core.records, 0);
    if core.nodes().is_some() && current_content(core, cluster)?.is_none() {
        let read = |after: Option<&Cursor>, limit| {
            records.list_hsm_records(&cluster.storage_id, after, limit)
        };
        let add = |stored: Stored<HsmRecord>| {
            bytes += stored.record.value.len();
            ControlFlow::Continue(())
        };
        scan::each(None, read, add).await?;
    }
    let space = records.reserve(cluster.account, bytes, Overdraft::Refused)?;
    create(core, &ResourceName::of_cluster(cluster)).await?;
    space.spend();
    Ok(())
}

/// Returns the content of a cluster's last backup, if it is still current and not deleted.
pub(super) fn current_content(
    core: &Core,
    cluster: &HsmClusterRecord,
) -> Result<Option<BackupContentRecord>, Failure> {
    let head = core.records.hsm_head(&cluster.storage_id)?;
    let sequence = head.map(|head| head.record.sequence);
    let last = cluster.last_backup.as_ref();
    let Some(last) = last.filter(|last| Some(last.sequence) == sequence) else {
        return Ok(None);
    };
    let name = ResourceName {
        id: last.id.clone(),
        ..ResourceName::of_cluster(cluster)
    };
    let backup = core.records.hsm_backup(&name)?.map(|stored| stored.record);
    let backup = backup.filter(|backup| backup.purge_at.is_none());
    Ok(backup.map(|backup| backup.content))
}

/// Estimates the size of all backups. Shared content counts once.
pub(super) fn stored_bytes(core: &Core) -> Result<u64, Failure> {
    let backups = core.records.all_hsm_backups()?.records.into_iter();
    let contents = backups.map(|backup| (backup.record.content.id, backup.record.content.parts));
    let mut bytes = 0_usize;
    for (id, parts) in contents.collect::<BTreeMap<_, _>>() {
        let full_parts = parts.saturating_sub(1);
        let last = skip_damage(core.records.hsm_backup_part(&id, full_parts))?.flatten();
        let records = last.iter().flat_map(|part| &part.record.records);
        let full_parts = usize::try_from(full_parts).unwrap_or(usize::MAX);
        bytes = bytes
            .saturating_add(full_parts.saturating_mul(PART_BYTES_MIN))
            .saturating_add(records.map(|record| record.value.len()).sum());
    }
    Ok(u64::try_from(bytes).unwrap_or(u64::MAX))
}

/// Backs up a cluster, and returns the backup's id, or `None` if the cluster is empty.
///
/// The caller must prevent concurrent changes to the cluster's records.
pub(super) async fn create(core: &Core, name: &ResourceName) -> Result<Option<String>, Failure> {
    let Some(found) = cluster(core, name)? else {
        return Ok(None);
    };
    let Some(identity) = found.record.identity.clone() else {
        return Ok(None);
    };
    let Some(head) = core.records.hsm_head(&found.record.storage_id)? else {
        return Ok(None);
    };
    let id = next_content_id(&found.record);
    delete_parts(core, &id).await?;
    core.check_room()?;
    // etcd holds a few gigabytes in all, so there an unchanged cluster's backups share one copy.
    let shared = current_content(core, &found.record)?.filter(|_| core.nodes().is_some());
    let content = match shared {
        Some(content) => content,
        None => BackupContentRecord {
            id,
            parts: copy_records(core, &found.record, &id).await?,
            head: HsmHeadRecord {
                journal: None,
                ..head.record
            },
        },
    };
    let now = core.env.clock.now().into();
    let backup = HsmBackupRecord {
        account: name.account,
        region: name.region.clone(),
        id: ids::new(&core.env, IdKind::Backup),
        cluster: name.id.clone(),
        created: core.later_time().into(),
        content,
        identity,
        hsm_type: found.record.hsm_type.clone(),
        is_fips: found.record.is_fips,
        enforces_fips: found.record.enforces_fips,
        retention_days: Some(found.record.retention_days),
        never_expires: false,
        purge_at: None,
        source: None,
        tags: Vec::new(),
        policy: None,
        written_policy: None,
        restored_at: None,
    };
    let event = events::of_backup(&core.env, "CreateBackup", &backup);
    let event_bytes = encoded(&event)?;
    commit(core, || {
        let mut found = cluster(core, name)?.ok_or(Failure::Conflict)?;
        found.record.last_backup = Some(LastBackupRecord {
            id: backup.id.clone(),
            time: now,
            sequence: backup.content.head.sequence,
        });
        let changes = Changes::default()
            .put_hsm_backup(Expect::Absent, &backup)
            .put_hsm_cluster(Expect::At(found.version), &found.record)
            .put_outbox(&event.event_id, &event_bytes);
        Ok(Some(changes))
    })
    .await?;
    Ok(Some(backup.id))
}

/// Describes the result of [`create`] for an operator.
pub(super) fn outcome(
    cluster: &HsmClusterRecord,
    result: &Result<Option<String>, Failure>,
) -> Result<String, String> {
    match result {
        Ok(Some(id)) => Ok(id.clone()),
        Ok(None) if cluster.stage == ClusterStage::Zeroized => Err("it is zeroized".to_owned()),
        Ok(None) => Err("it is empty until you activate it".to_owned()),
        Err(failure) => Err(failure.to_string()),
    }
}

/// Returns the id for the parts of a cluster's next backup. It changes only when a backup is
/// committed, so the parts of an interrupted attempt can be found and deleted.
fn next_content_id(cluster: &HsmClusterRecord) -> [u8; 16] {
    let last = cluster.last_backup.as_ref().map_or("", |last| &last.id);
    let digest = sha256(&[&cluster.storage_id, last.as_bytes()]);
    digest.first_chunk().copied().unwrap_or_default()
}

/// Copies a cluster's records into the parts of a backup, and returns the number of parts.
async fn copy_records(
    core: &Core,
    cluster: &HsmClusterRecord,
    content: &[u8; 16],
) -> Result<u32, Failure> {
    let (mut parts, mut after) = (0, None);
    let (mut records, mut bytes) = (Vec::new(), 0);
    loop {
        let page = core
            .records
            .list_hsm_records(&cluster.storage_id, after.as_ref(), PAGE_SIZE)?;
        for Stored { record, .. } in page.records {
            bytes += record.value.len();
            records.push(record);
            if bytes >= PART_BYTES_MIN {
                put_part(core, content, parts, std::mem::take(&mut records)).await?;
                (parts, bytes) = (parts.saturating_add(1), 0);
            }
        }
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    if !records.is_empty() {
        put_part(core, content, parts, records).await?;
        parts = parts.saturating_add(1);
    }
    Ok(parts)
}

async fn put_part(
    core: &Core,
    content: &[u8; 16],
    part: u32,
    records: Vec<HsmRecord>,
) -> Result<(), Failure> {
    let record = HsmBackupPartRecord { records };
    let changes = Changes::default().create_hsm_backup_part(content, part, &record);
    core.records.commit(changes).await
}

fn read_part(
    core: &Core,
    content: &BackupContentRecord,
    part: u32,
) -> Result<Vec<HsmRecord>, Failure> {
    let stored = core.records.hsm_backup_part(&content.id, part)?;
    let stored = stored.ok_or(Cause::Inconsistent("a part of an HSM backup is missing"))?;
    Ok(stored.record.records)
}

/// Copies a backup into a new cluster, after deleting the records of any interrupted attempt.
pub(super) async fn restore(core: &Core, record: &HsmClusterRecord) -> Result<(), Failure> {
    let Some(content) = &record.restoring else {
        return Err(Cause::Invariant("a cluster without a source backup is restored").into());
    };
    delete_records(core, &record.storage_id).await?;
    let mut bytes = 0;
    if core.nodes().is_some() {
        for part in 0..content.parts {
            aside().await;
            for entry in read_part(core, content, part)? {
                bytes += entry.value.len() + ROW_BYTES;
            }
        }
    }
    let space = core
        .records
        .reserve(record.account, bytes, Overdraft::Refused)?;
    for part in 0..content.parts {
        for batch in read_part(core, content, part)?.chunks(PAGE_SIZE) {
            let changes = batch.iter().fold(Changes::default(), |changes, entry| {
                changes.put_hsm_record(&record.storage_id, Expect::Absent, entry)
            });
            core.records.commit(changes).await?;
        }
    }
    space.spend();
    let name = ResourceName::of_cluster(record);
    commit(core, || {
        // The owner may have deleted the cluster in the meantime.
        let found = cluster(core, &name)?;
        let Some(mut found) = found.filter(|found| found.record.stage == ClusterStage::Restoring)
        else {
            return Ok(None);
        };
        found.record.stage = ClusterStage::Available;
        found.record.restoring = None;
        let changes = Changes::default()
            .put_hsm_head(&record.storage_id, Expect::Absent, &content.head)
            .put_hsm_cluster(Expect::At(found.version), &found.record);
        Ok(Some(changes))
    })
    .await?;
    // The next pass starts the HSMs of the restored cluster.
    HsmRegistry::of(core).request_reconcile();
    Ok(())
}

/// Deletes a cluster's users and keys, except those in its completed backups.
pub(super) async fn erase_cluster(core: &Core, cluster: &HsmClusterRecord) -> Result<(), Failure> {
    let storage_id = &cluster.storage_id;
    if let Some(head) = core.records.hsm_head(storage_id)? {
        let changes = Changes::default().delete_hsm_head(storage_id, head.version);
        core.records.commit(changes).await?;
    }
    delete_records(core, storage_id).await?;
    delete_parts(core, &next_content_id(cluster)).await
}

async fn delete_records(core: &Core, storage_id: &[u8; 16]) -> Result<(), Failure> {
    loop {
        let page = core.records.list_hsm_records(storage_id, None, PAGE_SIZE)?;
        if page.records.is_empty() {
            return Ok(());
        }
        let changes = page
            .records
            .iter()
            .fold(Changes::default(), |changes, entry| {
                changes.delete_hsm_record(storage_id, entry.record.number, entry.version)
            });
        core.records.commit(changes).await?;
    }
}

/// Deletes the parts of a backup, the last one first, so that a retry finds the remaining ones.
pub(super) async fn delete_parts(core: &Core, content: &[u8; 16]) -> Result<(), Failure> {
    let mut versions = Vec::new();
    for part in 0..u32::MAX {
        let Some(stored) = core.records.hsm_backup_part(content, part)? else {
            break;
        };
        versions.push((part, stored.version));
    }
    for (part, version) in versions.into_iter().rev() {
        let changes = Changes::default().delete_hsm_backup_part(content, part, version);
        core.records.commit(changes).await?;
    }
    Ok(())
}

#[cfg(test)]
pub(super) mod tests;
