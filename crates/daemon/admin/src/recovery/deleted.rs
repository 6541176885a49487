//! Finds the keys, secrets and parameters that a backup has, and the running server lacks.

use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{KeyRecord, Millis, Record};
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::secrets::SecretName;
use strongroom_policy::ArnParts;
use strongroom_service_secretsmanager::records::secrets::SecretRecord;
use strongroom_service_secretsmanager::repository::SecretRecords;
use strongroom_service_ssm::name::ParameterName;
use strongroom_service_ssm::queries::{PARAMETERS, parameter};
use strongroom_service_ssm::records::ParameterRecord;
use strongroom_store::{Row, SealedStore, Table};

/// The most ARNs that one question may name.
pub const BATCH_MAX: usize = 1000;

/// Returns the ARN of each readable key, secret and parameter, with its first alias or its name.
pub fn resources(backup: &Repository) -> Result<Vec<(String, Option<String>)>, Failure> {
    let (mut found, mut last_key, mut last_secret) = (Vec::new(), None, None);
    while let Some(key) = backup.read_next::<KeyRecord>(Table::Keys, &[], &mut last_key)? {
        let Ok(name) = key.map(|key| KeyName::of(&key)) else {
            continue;
        };
        let aliases = skip_damage(backup.list_key_aliases(&name, None, 1))?;
        found.push((
            name.arn(),
            aliases.and_then(|mut aliases| Some(aliases.records.pop()?.name)),
        ));
    }
    while let Some(secret) =
        backup.read_next::<SecretRecord>(Table::Secrets, &[], &mut last_secret)?
    {
        found.extend(secret.map(|secret| (secret.arn(), Some(secret.name))));
    }
    let mut last = None;
    while let Some(record) = backup.read_next::<ParameterRecord>(PARAMETERS, &[], &mut last)? {
        found.extend(record.map(|record| (record.name.arn(), Some(record.shown_name()))));
    }
    Ok(found)
}

/// As [`resources`], for one row of a journal.
pub fn resource_in(keys: &SealedStore, row: Row<'_>) -> Option<(String, Option<String>)> {
    let bytes_in = |table: Table| {
        row.key.first().filter(|first| **first == table.number())?;
        Some(keys.open(row.key, row.version, row.value).ok()?.bytes)
    };
    if let Some(bytes) = bytes_in(Table::Keys) {
        let key = KeyRecord::from_bytes(&bytes).ok()?;
        // An earlier file still has its aliases.
        return (key.deletion != Some(Millis::DELETION_BEGUN))
            .then(|| (KeyName::of(&key).arn(), None));
    }
    if let Some(bytes) = bytes_in(PARAMETERS) {
        let record = ParameterRecord::from_bytes(&bytes).ok()?;
        return Some((record.name.arn(), Some(record.shown_name())));
    }
    let secret = SecretRecord::from_bytes(&bytes_in(Table::Secrets)?).ok()?;
    Some((secret.arn(), Some(secret.name)))
}

/// Returns those of `arns` that are absent or damaged in `records`.
pub(crate) fn missing(records: &Repository, arns: Vec<String>) -> Result<Vec<String>, String> {
    if arns.len() > BATCH_MAX {
        return Err(format!("name at most {BATCH_MAX} ARNs at a time"));
    }
    let mut missing = Vec::new();
    for arn in arns {
        let exists = match (SecretName::of_arn(&arn), key_name(&arn)) {
            (Some(name), _) => records
                .secret(&name)
                .map(|found| found.is_some_and(|secret| secret.record.arn() == arn)),
            (_, Some(name)) => records.key(&name).map(|found| found.is_some()),
            (None, None) => {
                let name = ParameterName::of_arn(&arn)
                    .ok_or("expected the ARNs of keys, secrets and parameters")?;
                parameter(records, &name).map(|found| found.is_some())
            }
        };
        if skip_damage(exists).map_err(|failure| failure.to_string())? != Some(true) {
            missing.push(arn);
        }
    }
    Ok(missing)
}

fn key_name(arn: &str) -> Option<KeyName> {
    let parts = ArnParts::parse(arn).ok()?;
    Some(KeyName {
        account: parts.account.parse().ok()?,
        region: parts.region.parse().ok()?,
        id: parts.resource.strip_prefix("key/")?.parse().ok()?,
    })
}
