//! Multi-Region keys: finds *related keys* (a primary key and its replicas), and replicates
//! material between Regions.

use std::sync::Arc;

use strongroom_base::id::Region;
use strongroom_key_protocol::command::Replicate;

use crate::failure::{Cause, Failure};
use crate::keys::life_cycle::token_state;
use crate::state::State;
use crate::storage::key::Key;
use crate::storage::records::{KeyRecord, MaterialRecord, MultiRegionRecord, RegionName};
use crate::storage::repository::{Changes, Repository};

impl MultiRegionRecord {
    /// Whether one of the related keys is in `region`.
    pub fn contains(&self, region: &Region) -> bool {
        self.primary == *region || self.replicas.iter().any(|replica| replica.0 == *region)
    }

    /// Adds a replica in `region`.
    pub fn with_replica(mut self, region: &Region) -> Self {
        self.replicas.push(RegionName(region.clone()));
        self.replicas.sort();
        self
    }

    /// Removes the replica in `region`.
    pub(crate) fn without_replica(mut self, region: &Region) -> Self {
        self.replicas.retain(|replica| replica.0 != *region);
        self
    }

    /// Makes the replica in `region` the primary, and the former primary a replica.
    pub fn with_primary(self, region: &Region) -> Self {
        let old = self.primary.clone();
        Self {
            primary: region.clone(),
            ..self.without_replica(region).with_replica(&old)
        }
    }
}

/// Returns all keys that share material with `key`, including itself: the primary first, then the
/// replicas. For a single-Region key, that is only `key`. A commit that changes the related keys
/// must expect the record version of each.
pub fn related(records: &Repository, key: &Arc<Key>) -> Result<Vec<Arc<Key>>, Failure> {
    let Some(regions) = &key.record.multi_region else {
        return Ok(vec![Arc::clone(key)]);
    };
    let replicas = regions.replicas.iter().map(|replica| &replica.0);
    std::iter::once(&regions.primary)
        .chain(replicas)
        .map(|region| {
            if *region == key.name.region {
                return Ok(Arc::clone(key));
            }
            let name = key.name.in_region(region);
            Ok(records
                .key(&name)?
                .ok_or(Cause::Inconsistent("a related multi-Region key is missing"))?)
        })
        .collect()
}

/// Returns the related key in `region`, which may be `key` itself, if there is one.
pub(crate) fn related_in(
    records: &Repository,
    key: &Arc<Key>,
    region: &Region,
) -> Result<Option<Arc<Key>>, Failure> {
    let keys = related(records, key)?;
    Ok(keys.into_iter().find(|key| key.name.region == *region))
}

/// Makes the same change to the records of all `keys`.
pub fn change_each(
    records: &Repository,
    changes: Changes,
    keys: &[Arc<Key>],
    change: impl Fn(&mut KeyRecord),
) -> Result<Changes, Failure> {
    let mut changed: Vec<KeyRecord> = keys.iter().map(|key| key.record.clone()).collect();
    changed.iter_mut().for_each(change);
    put_related(records, changes, keys.iter().zip(&changed))
}

/// Writes the new records of related keys. Unchanged records are written too, so that the commit
/// conflicts with a concurrent change to any of the keys.
pub(crate) fn put_related<'k>(
    records: &Repository,
    changes: Changes,
    related: impl IntoIterator<Item = (&'k Arc<Key>, &'k KeyRecord)>,
) -> Result<Changes, Failure> {
    related
        .into_iter()
        .try_fold(changes, |changes, (key, record)| {
            records.change_key(changes, key, record)
        })
}

/// Returns a copy of `material` for the related key that `record` describes. The caller must hold
/// the guard from [`State::making_token`].
pub async fn replicate(
    state: &State,
    material: &MaterialRecord,
    record: &KeyRecord,
) -> Result<MaterialRecord, Failure> {
    let mut replica = material.clone();
    if let Some(token) = &material.token {
        let command = Replicate {
            token,
            placement: record.region.as_str().as_bytes(),
            state: token_state(record.state),
        };
        replica.token = Some(state.key_process.call(&command).await?.token);
    }
    Ok(replica)
}
