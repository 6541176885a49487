//! Backup retention (AWS CloudHSM User Guide, "Backup retention"). An expired backup is scheduled
//! for deletion like one that its owner deleted: none is purged without a recovery window.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::audit::server_events::encoded;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::held_work::HeldWork;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::records::{Millis, Stored};
use strongroom_core::storage::repository::{Changes, Readable};
use strongroom_core::unsealed::Core;
use strongroom_store::Expect;

use super::backups;
use super::events;
use crate::coverage;
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;
use crate::queries::ResourceName;
use crate::records::{HsmBackupRecord, HsmClusterRecord};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

type Backup = Stored<HsmBackupRecord>;

/// Deletes a cluster. Its backups keep the retention period that it has now.
pub(super) async fn delete_cluster(
    core: &Core,
    found: &Stored<HsmClusterRecord>,
) -> Result<(), Failure> {
    let cluster = &found.record;
    for Stored {
        version,
        mut record,
    } in core
        .records
        .hsm_backups(&cluster.account, &cluster.region)?
    {
        let is_outdated = record
            .retention_days
            .is_some_and(|days| days != cluster.retention_days);
        if record.cluster == cluster.id && is_outdated {
            record.retention_days = Some(cluster.retention_days);
            let changes = Changes::default().put_hsm_backup(Expect::At(version), &record);
            core.records.commit(changes).await?;
        }
    }
    let changes = coverage::final_gaps(core, cluster).await?;
    let changes = changes.delete_hsm_cluster(found);
    backups::erase_cluster(core, cluster).await?;
    core.records.commit(changes).await
}

/// Schedules expired backups for deletion, and purges those whose recovery window has passed.
pub(super) async fn enforce(core: &Core) -> Result<(), Failure> {
    if !core.may(Activity::Destroy) {
        return Ok(());
    }
    let (all, clusters) = (
        core.records.all_hsm_backups()?,
        core.records.all_hsm_clusters()?,
    );
    // A damaged backup may share any content, and a damaged cluster may be restoring from it.
    let may_purge = all.skipped + clusters.skipped == 0;
    let (all, now) = (all.records, core.deletion_time());
    let expired = expired_by(core, now, &all, &clusters);
    let clusters = clusters.records.iter().map(|found| &found.record);
    // Copies share their content with the original, and so does a cluster that is being restored.
    let restoring = clusters.filter_map(|cluster| cluster.restoring.as_ref());
    let restoring: BTreeSet<_> = restoring.map(|content| content.id).collect();
    let mut references = BTreeMap::<_, usize>::new();
    for backup in &all {
        *references.entry(backup.record.content.id).or_default() += 1;
    }
    for backup in &all {
        let record = &backup.record;
        if let Some(deleted) = record.purge_at {
            if UnixMillis::from(deleted) > now || restoring.contains(&record.content.id) {
                continue;
            }
            if let Some(deadline) = core.extended_deadline(deleted) {
                core.records.commit(set_deadline(backup, deadline)).await?;
                tracing::warn!(
                    backup = record.id,
                    until = iso8601(deadline.into()),
                    "deletion postponed because the store was full"
                );
            } else if may_purge && core.may(Activity::Destroy) {
                let remaining = references.entry(record.content.id).or_default();
                *remaining = remaining.saturating_sub(1);
                skip_damage(purge(core, backup, *remaining).await)?;
            }
            continue;
        }
        if expired.contains(&record.id) {
            schedule_deletion(core, backup).await?;
        }
    }
    Ok(())
}

/// Reports the deleted and the expired backups, which a server on hold keeps.
pub(crate) async fn review_held_work(core: &Core, work: &mut HeldWork) -> Result<(), Failure> {
    let (all, now) = (core.records.all_hsm_backups()?.records, core.later_time());
    let expired = expired_by(core, now, &all, &core.records.all_hsm_clusters()?);
    for backup in &all {
        let record = &backup.record;
        let due = record
            .purge_at
            .or(expired.contains(&record.id).then_some(now.into()));
        let arn = ResourceName::of_backup(record).arn();
        let Some(date) = due.and_then(|due| work.add_deletion(arn, due)) else {
            continue;
        };
        let changes = set_deadline(backup, date);
        match record.purge_at {
            Some(_) => core.records.commit(changes).await?,
            None => commit_audited(core, changes, "ExpireBackup", backup).await?,
        }
    }
    Ok(())
}

/// Returns the ids of the backups whose retention period has ended at `now`.
fn expired_by<'b>(
    core: &Core,
    now: UnixMillis,
    all: &'b [Backup],
    clusters: &Readable<HsmClusterRecord>,
) -> BTreeSet<&'b String> {
    let periods: BTreeMap<_, _> = clusters
        .records
        .iter()
        .map(|found| (&found.record.id, found.record.retention_days))
        .collect();
    let latest = latest_of_each_cluster(all);
    // A damaged cluster may have a longer period than the one that its backups recorded.
    let is_period_known = |record: &&HsmBackupRecord| {
        let cluster = ResourceName {
            id: record.cluster.clone(),
            ..ResourceName::of_backup(record)
        };
        clusters.skipped == 0
            || periods.contains_key(&record.cluster)
            || record.source.is_none() && matches!(core.records.hsm_cluster(&cluster), Ok(None))
    };
    let is_expired = |record: &&HsmBackupRecord| {
        let expiry = expiry(record, periods.get(&record.cluster).copied());
        expiry.is_some_and(|expiry| expiry <= now) && !latest.contains(&record.id)
    };
    let records = all.iter().map(|backup| &backup.record);
    records
        .filter(is_expired)
        .filter(is_period_known)
        .map(|record| &record.id)
        .collect()
}

/// Returns the id of each cluster's most recent usable backup, which never expires.
fn latest_of_each_cluster(all: &[Backup]) -> BTreeSet<&String> {
    let mut latest = BTreeMap::new();
    let records = all.iter().map(|backup| &backup.record);
    for record in records.filter(|record| record.purge_at.is_none() && record.source.is_none()) {
        // Unlike the time, the sequence is right even if the clock was not.
        let order = (record.content.head.sequence, record.created, &record.id);
        let newest = latest.entry(&record.cluster).or_insert(order);
        *newest = order.max(*newest);
    }
    latest.into_values().map(|(_, _, id)| id).collect()
}

/// Returns when a backup expires, given the retention period of its cluster if that still exists.
fn expiry(backup: &HsmBackupRecord, cluster_days: Option<u16>) -> Option<UnixMillis> {
    let own_days = backup.retention_days.filter(|_| !backup.never_expires)?;
    let period = DAY * u32::from(cluster_days.unwrap_or(own_days));
    // After RestoreBackup, the owner needs time to use the backup or exempt it from retention.
    let grace = |restored| UnixMillis::from(restored).plus(HsmBackupRecord::RECOVERY_WINDOW);
    Some(UnixMillis::from(backup.created).plus(period)).max(backup.restored_at.map(grace))
}

async fn schedule_deletion(core: &Core, backup: &Backup) -> Result<(), Failure> {
    let deadline = core.later_time().plus(HsmBackupRecord::RECOVERY_WINDOW);
    let changes = set_deadline(backup, deadline.into());
    commit_audited(core, changes, "ExpireBackup", backup).await
}

/// Deletes a backup, and its content unless `copies` other backups still refer to it.
async fn purge(core: &Core, backup: &Backup, copies: usize) -> Result<(), Failure> {
    // INVARIANT: a backup that may lack parts cannot be restored, whatever the clock does. This
    // commit also fails if RestoreBackup came first.
    let begun = set_deadline(backup, Millis::DELETION_BEGUN);
    core.records.commit(begun).await?;
    if copies == 0 {
        backups::delete_parts(core, &backup.record.content.id).await?;
    }
    let current = core
        .records
        .hsm_backup(&ResourceName::of_backup(&backup.record))?;
    let changes = Changes::default().delete_hsm_backup(&current.ok_or(Failure::Conflict)?);
    commit_audited(core, changes, "DeleteBackup", backup).await
}

fn set_deadline(backup: &Backup, deadline: Millis) -> Changes {
    let mut record = backup.record.clone();
    record.purge_at = Some(deadline);
    Changes::default().put_hsm_backup(Expect::At(backup.version), &record)
}

async fn commit_audited(
    core: &Core,
    changes: Changes,
    operation: &str,
    backup: &Backup,
) -> Result<(), Failure> {
    let event = events::of_backup(&core.env, operation, &backup.record);
    let changes = changes.put_outbox(&event.event_id, &encoded(&event)?);
    core.records.commit(changes).await
}

#[cfg(test)]
mod tests;
