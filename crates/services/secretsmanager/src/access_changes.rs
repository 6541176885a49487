//! Tells the writes of a secret that can change who may use it from the ordinary ones.

use std::collections::BTreeMap;

use strongroom_core::failure::Failure;
use strongroom_core::harm::tables::Write;
use strongroom_core::storage::repository::Repository;

use crate::queries::{stored_value, value_store_name};
use crate::records::secrets::{SecretRecord, SecretValueRecord, ValueId};
use crate::secret::{CURRENT, PENDING, PREVIOUS};

/// A new secret matters only if it has a policy, as a replica can.
pub(crate) fn affects_access(write: &Write<'_>) -> Result<bool, Failure> {
    let (old, new) = match write.sides::<SecretRecord>()? {
        [Some(old), Some(new)] => (old, new),
        [_, new] => return Ok(new.is_some_and(|new| new.policy.is_some())),
    };
    if deciding_fields(&old) != deciding_fields(&new) {
        return Ok(true);
    }
    let keys = |id: ValueId| {
        let value = match write.changes.written_to(&value_store_name(id)) {
            Some(value) => Some(value),
            None => stored_value(write.records, id)?,
        };
        Ok::<_, Failure>(value.map(key_arns))
    };
    for label in custom_labels(&new).chain([CURRENT]) {
        if let (Some(former), Some(present)) = (value_of(&old, label), value_of(&new, label))
            && former != present
            && keys(former)? != keys(present)?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the ARNs of the keys of the version that each custom label names. A label whose value
/// has been deleted since `secret` was read is missing.
pub fn labelled_keys(
    records: &Repository,
    secret: &SecretRecord,
) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    let mut all = BTreeMap::new();
    for label in custom_labels(secret) {
        if let Some(id) = value_of(secret, label)
            && let Some(value) = stored_value(records, id)?
        {
            all.insert(label.to_owned(), key_arns(value));
        }
    }
    Ok(all)
}

fn deciding_fields(secret: &SecretRecord) -> impl PartialEq {
    let SecretRecord {
        suffix,
        kms_key_id,
        tags,
        policy,
        policy_origins,
        primary,
        // The name of the row.
        account: _,
        region: _,
        name: _,
        // These are compared by the keys of the labelled versions.
        versions: _,
        labels: _,
        // Each replica is a row of its own.
        replicas: _,
        // A deletion affects all callers alike, and has an event of its own.
        deletion: _,
        // No permission to use the secret depends on these.
        created: _,
        changed: _,
        accessed: _,
        description: _,
        last_number: _,
        rotation: _,
        custom_metadata: _,
        retention: _,
    } = secret;
    (suffix, kms_key_id, tags, policy, policy_origins, primary)
}

/// AWSPENDING and AWSPREVIOUS only precede and follow AWSCURRENT, whose move is judged.
fn custom_labels(secret: &SecretRecord) -> impl Iterator<Item = &str> {
    let labels = secret.labels.iter().map(|one| one.label.as_str());
    labels.filter(|label| ![CURRENT, PENDING, PREVIOUS].contains(label))
}

fn value_of(secret: &SecretRecord, label: &str) -> Option<ValueId> {
    secret.version(secret.labelled(label)?)?.value
}

fn key_arns(value: SecretValueRecord) -> Vec<String> {
    value.keys.into_iter().map(|key| key.key_arn).collect()
}
