//! Keeps replicas equal to their primary secret.
//!
//! A change of the primary encrypts the data keys for each replica with the caller's permissions,
//! and commits them with the change. Copying then needs no KMS call, so a timer can finish it after
//! a crash.

use std::sync::Arc;

use strongroom_aws::text::secretsmanager as text;

use super::draft::Draft;
use super::encryption::Keyring;
use crate::call::Call;
use crate::failure::{Failure, Unreadable};
use crate::kms::Kms;
use crate::request::ATTEMPTS_MAX;
use crate::storage::records::secrets::{
    PendingKeyRecord, ReplicaRecord, SecretRecord, SecretValueRecord, ValueId, VersionRecord,
};
use crate::storage::repository::{Changes, Repository};
use crate::storage::secrets::{Secret, SecretName};

/// The maximum number of values that one commit copies.
const COPIED_VALUES_MAX: usize = 4;

/// Returns the secret `replica_arn`, if it is a replica of `primary_arn`.
pub(super) fn linked(
    records: &Repository,
    primary_arn: &str,
    replica_arn: &str,
) -> Result<Option<Arc<Secret>>, Failure> {
    let replica = records.secret_with_arn(replica_arn)?;
    Ok(replica.filter(|one| (one.record.primary.as_ref()).is_some_and(|it| it.arn == primary_arn)))
}

/// Marks the replicas of `draft` as behind, and adds the data keys that they lack. If KMS refuses,
/// the replica gets the status Failed and the change goes on.
pub(super) async fn prepare(call: &Call<'_>, draft: &mut Draft) -> Result<(), Failure> {
    let mut replicas = std::mem::take(&mut draft.record.replicas);
    for replica in &mut replicas {
        let copy = linked(&call.kms.records, &draft.record.arn(), &replica.arn)?;
        if copy.is_none() && !draft.new_replicas.contains(&replica.arn) {
            continue;
        }
        replica.is_behind = true;
        replica
            .keys
            .retain(|key| draft.record.version(&key.version_id).is_some());
        replica.error = match add_keys(call, draft, replica, copy.as_deref()).await {
            Ok(()) => None,
            Err(Failure::Refused(refusal)) => {
                let cause = refusal.message.as_deref();
                Some(text::replication_failed(
                    cause.unwrap_or(refusal.exception.name()),
                ))
            }
            Err(failure) => return Err(failure),
        };
    }
    draft.record.replicas = replicas;
    Ok(())
}

/// Updates every replica of the secret that is behind. The secret must be locked.
pub(super) async fn synchronize(kms: &Kms, name: &SecretName) -> Result<(), Failure> {
    let mut conflicts = 0;
    // Each commit removes keys or clears a flag, so this ends.
    while let Some(primary) = kms.records.secret(name)? {
        let mut record = primary.record.clone();
        let Some(replica) = record.replicas.iter_mut().find(|one| one.is_behind) else {
            break;
        };
        let changes = advance(kms, &primary, replica)?;
        let changes = kms
            .records
            .change_secret(changes, Some(&primary), Some(&record))?;
        match kms.records.commit(changes).await {
            // An access date was stored meanwhile.
            Err(Failure::Conflict) if conflicts < ATTEMPTS_MAX => conflicts += 1,
            result => result?,
        }
    }
    Ok(())
}

async fn add_keys(
    call: &Call<'_>,
    draft: &Draft,
    replica: &mut ReplicaRecord,
    copy: Option<&Secret>,
) -> Result<(), Failure> {
    for version in labelled_versions(&draft.record) {
        let is_pending = replica.keys.iter().any(|key| key.version_id == version.id);
        if is_pending || copy.is_some_and(|copy| has_version(&copy.record, version)) {
            continue;
        }
        let decrypted;
        let data_key = match &draft.new_version {
            Some((id, data_key)) if *id == version.id => data_key,
            _ => {
                let old = draft.old.as_ref().ok_or(Unreadable)?;
                let value = value_of(&call.kms.records, old, &version.id)?.ok_or(Unreadable)?;
                decrypted = Keyring {
                    call,
                    arn: &old.arn,
                }
                .data_key(&value)
                .await?;
                &decrypted
            }
        };
        let keyring = Keyring {
            call,
            arn: &replica.arn,
        };
        let key = keyring
            .wrap(Some(&replica.kms_key_id), &version.id, data_key)
            .await?;
        let version_id = version.id.clone();
        replica.keys.push(PendingKeyRecord { version_id, key });
    }
    Ok(())
}

/// Returns the next changes of a replica, and notes the progress in `replica`.
fn advance(kms: &Kms, primary: &Secret, replica: &mut ReplicaRecord) -> Result<Changes, Failure> {
    let mut changes = Changes::default();
    let Some(old) = linked(&kms.records, &primary.arn, &replica.arn)? else {
        replica.is_behind = false;
        replica.keys.clear();
        replica
            .error
            .get_or_insert_with(|| text::REPLICA_GONE.to_owned());
        return Ok(changes);
    };
    let mut copy = old.record.clone();
    for pending in replica
        .keys
        .drain(..replica.keys.len().min(COPIED_VALUES_MAX))
    {
        let version = primary.record.version(&pending.version_id);
        let value = value_of(&kms.records, primary, &pending.version_id)?;
        let Some((version, value)) = version.zip(value) else {
            continue;
        };
        let (id, keys) = (ValueId(kms.env.random_bytes()), vec![pending.key]);
        let value = SecretValueRecord {
            keys,
            ..Arc::unwrap_or_clone(value)
        };
        changes = changes.put_secret_value(id, &value);
        copy.versions.retain(|known| known.id != version.id);
        copy.versions.push(VersionRecord {
            value: Some(id),
            accessed: None,
            ..version.clone()
        });
    }
    if replica.keys.is_empty() {
        replica.is_behind = false;
        copy_metadata(&primary.record, &mut copy);
        copy_labels(&primary.record, &mut copy);
    }
    kms.records.change_secret(changes, Some(&old), Some(&copy))
}

/// This happens even if values could not be copied, so that a revoked permission always arrives.
fn copy_metadata(primary: &SecretRecord, copy: &mut SecretRecord) {
    copy.changed = primary.changed;
    copy.description.clone_from(&primary.description);
    copy.last_number = primary.last_number;
    if let Some(link) = &mut copy.primary {
        link.was_associated = true;
    }
    if copy.account == primary.account {
        copy.tags.clone_from(&primary.tags);
        copy.policy.clone_from(&primary.policy);
        copy.rotation.clone_from(&primary.rotation);
        if let Some(rotation) = &mut copy.rotation {
            rotation.run = None;
        }
    }
}

/// A replica that lacks a labelled version keeps its labels, so that it stays readable.
fn copy_labels(primary: &SecretRecord, copy: &mut SecretRecord) {
    if labelled_versions(primary).all(|version| has_version(copy, version)) {
        let labels = primary.labels.iter();
        let labels =
            labels.filter(|one| labelled_versions(primary).any(|it| it.id == one.version_id));
        copy.labels = labels.cloned().collect();
    }
    copy.versions.retain(|version| {
        has_version(primary, version) || copy.labels.iter().any(|one| one.version_id == version.id)
    });
    copy.versions.sort_by_key(|version| version.number);
}

/// Returns the versions that have a label and a value of their own.
fn labelled_versions(record: &SecretRecord) -> impl Iterator<Item = &VersionRecord> {
    let versions = record
        .labels
        .iter()
        .filter_map(|one| record.version(&one.version_id));
    versions.filter(|version| version.number.is_some())
}

/// The id of a deleted version can be used again, but not its number.
fn has_version(record: &SecretRecord, version: &VersionRecord) -> bool {
    let known = record.version(&version.id);
    known.is_some_and(|known| known.number == version.number)
}

fn value_of(
    records: &Repository,
    secret: &Secret,
    version_id: &str,
) -> Result<Option<Arc<SecretValueRecord>>, Failure> {
    let id = secret
        .record
        .version(version_id)
        .and_then(|version| version.value);
    id.map(|id| records.secret_value(secret, id)).transpose()
}
