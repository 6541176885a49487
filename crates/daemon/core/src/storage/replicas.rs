//! Finds the copies of a key or secret in other Regions. Access to one copy gives access to the
//! data that all of them protect.

use std::sync::Arc;

use super::key::{Key, KeyName};
use super::repository::Repository;
use super::secrets::{Secret, SecretName};
use crate::failure::Failure;

/// Returns the related multi-Region keys of `key`, whether it is the primary or a replica.
pub fn of_key(records: &Repository, key: &Key) -> Result<Vec<Arc<Key>>, Failure> {
    let Some(own) = &key.record.multi_region else {
        return Ok(Vec::new());
    };
    let in_region = |region| {
        records.key(&KeyName {
            region,
            ..key.name.clone()
        })
    };
    let Some(primary) = in_region(own.primary.clone())? else {
        return Ok(Vec::new());
    };
    let mut found = Vec::new();
    for replica in primary
        .record
        .multi_region
        .iter()
        .flat_map(|it| &it.replicas)
    {
        found.extend(in_region(replica.0.clone())?);
    }
    found.push(primary);
    found.retain(|other| other.name != key.name);
    Ok(found)
}

/// Returns the primary of `secret` and its other replicas, except those in other accounts.
pub fn of_secret(records: &Repository, secret: &Arc<Secret>) -> Result<Vec<Arc<Secret>>, Failure> {
    let with_arn = |arn: &str| {
        let place = SecretName::of_partial_arn(arn).map(|name| name.place());
        let Some(place) = place.filter(|(account, _)| *account == secret.record.account) else {
            return Ok(None);
        };
        let found = records.secret(&SecretName::at(&place, &secret.record.name))?;
        Ok::<_, Failure>(found.filter(|found| found.record.arn() == arn))
    };
    let primary = match &secret.record.primary {
        Some(primary) => with_arn(&primary.arn)?,
        None => Some(Arc::clone(secret)),
    };
    let mut found = Vec::new();
    for replica in primary.iter().flat_map(|primary| &primary.record.replicas) {
        found.extend(with_arn(&replica.arn)?);
    }
    found.extend(primary);
    found.retain(|other| other.record.region != secret.record.region);
    Ok(found)
}
