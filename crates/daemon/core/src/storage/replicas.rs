//! Finds the related keys of a multi-Region key. They share their material, so access to one of
//! them gives access to the data that all of them protect.

use std::sync::Arc;

use super::key::{Key, KeyName};
use super::repository::Repository;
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
