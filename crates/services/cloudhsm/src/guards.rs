//! Decides which changes of a cluster or its backups need approval if the cluster is protected.

use strongroom_base::hex;
use strongroom_core::failure::Failure;
use strongroom_core::protection::guard::{Guard, Impact, Write};
use strongroom_core::storage::records::{Record, Stored};
use strongroom_core::storage::repository::Repository;
use strongroom_crypto::digest::sha256;
use strongroom_store::{Name, Table};

use crate::queries::ResourceName;
use crate::records::{ClusterStage, HsmBackupRecord, HsmClusterRecord, HsmStage};

pub(crate) const GUARDS: &[(Table, Guard)] = &[
    (
        Table::HsmClusters,
        Guard {
            impact: cluster,
            version: cluster_version,
        },
    ),
    (Table::HsmBackups, Guard::new(backup)),
];

fn cluster(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
    let Some(Stored { record: old, .. }) = write.stored::<HsmClusterRecord>()? else {
        return Ok(None);
    };
    // An HSM that has never started may never be able to.
    let runs = |cluster: &HsmClusterRecord| {
        let mut hsms = cluster.hsms.iter();
        hsms.any(|hsm| hsm.stage == HsmStage::Started)
    };
    let words = match write.written::<HsmClusterRecord>()? {
        Some(new) if new.stage != ClusterStage::Deleting || old.stage == new.stage => {
            let last = "Delete the last HSM of the cluster. Its keys stop working.".to_owned();
            let last = (runs(&old) && !runs(&new)).then_some(last);
            let retention = (new.retention_days < old.retention_days).then(|| {
                format!(
                    "Keep the cluster's backups for {} days instead of {}.",
                    new.retention_days, old.retention_days
                )
            });
            Vec::from_iter(last.into_iter().chain(retention)).join(" ")
        }
        _ => "Delete the cluster with its users and keys. Its backups stay protected.".to_owned(),
    };
    Ok((!words.is_empty()).then(|| Impact {
        account: old.account,
        arn: ResourceName::of_cluster(&old).arn(),
        protected_id: Some(old.id),
        row: write.name.clone(),
        words,
        details: Vec::new(),
    }))
}

/// Each automatic backup rewrites the record, and must not end a request.
fn cluster_version(records: &Repository, row: &Name) -> Result<String, Failure> {
    let Some(Stored { record, .. }) = records.read::<HsmClusterRecord>(row)? else {
        return Ok(String::new());
    };
    let settings = HsmClusterRecord {
        last_backup: None,
        ..record
    };
    let mut version = hex::encode(&sha256(&[&settings.to_bytes()]));
    version.truncate(16);
    Ok(version)
}

/// A copy in another Region names the same cluster, and so has the same protection.
fn backup(write: &Write<'_>) -> Result<Option<Impact>, Failure> {
    let Some(Stored { record: old, .. }) = write.stored::<HsmBackupRecord>()? else {
        return Ok(None);
    };
    let kept_days = |backup: &HsmBackupRecord| {
        let days = backup.retention_days.filter(|_| !backup.never_expires);
        days.unwrap_or(u16::MAX)
    };
    let is_deleted = |new: &HsmBackupRecord| {
        new.purge_at.is_some() && old.purge_at.is_none_or(|it| Some(it) > new.purge_at)
    };
    let action = match write.written::<HsmBackupRecord>()? {
        Some(new) if !is_deleted(&new) && kept_days(&new) >= kept_days(&old) => return Ok(None),
        Some(new) if !is_deleted(&new) => "Let the retention period delete",
        _ => "Delete",
    };
    Ok(Some(Impact {
        account: old.account,
        arn: ResourceName::of_backup(&old).arn(),
        row: write.name.clone(),
        details: Vec::new(),
        words: format!("{action} the backup {} of {}.", old.id, old.cluster),
        protected_id: Some(old.cluster),
    }))
}
