//! The earlier versions of an imported transit key that signs or computes HMACs.
//!
//! Each imported version is a KMS key of its own, with the alias `NAME/-vN`, and `NAME` is the
//! latest. On the Vault port, the permissions and state of that named key govern them all. Versions
//! that a rotation adds are materials of the named key.

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::transit::{VERSION_TAG, VERSIONS_MAX, version_alias};

use crate::access::resolve::{self, Reference};
use crate::failure::Failure;
use crate::storage::key::Key;
use crate::storage::records::{KeyOrigin, KeySpec};
use crate::storage::repository::{AliasName, Repository};

/// Returns the version that `key` was imported as, if it is one. The tag is fixed at its creation.
pub fn number(key: &Key) -> Option<u32> {
    let record = &key.record;
    if record.origin != KeyOrigin::External || record.spec == KeySpec::SymmetricDefault {
        return None;
    }
    let tag = record.tags.iter().find(|tag| tag.key == VERSION_TAG)?;
    tag.value.parse().ok()
}

/// Returns the number of the first version that `key` holds itself.
pub fn first(key: &Key) -> u32 {
    number(key).unwrap_or(1).clamp(1, VERSIONS_MAX)
}

/// Returns an earlier `version` of the key `named`, which has or gets `alias`.
pub fn find(
    records: &Repository,
    named: &Key,
    alias: &str,
    version: u32,
) -> Result<Option<Arc<Key>>, Failure> {
    if number(named).is_none_or(|latest| version >= latest) {
        return Ok(None);
    }
    let key = with_alias(records, named, &version_alias(alias, version))?;
    Ok(key.filter(|key| number(key) == Some(version) && key.record.spec == named.record.spec))
}

/// Returns the key that has `alias` in the account and Region of `neighbour`.
pub fn with_alias(
    records: &Repository,
    neighbour: &Key,
    alias: &str,
) -> Result<Option<Arc<Key>>, Failure> {
    let reference = Reference::Alias(AliasName {
        account: neighbour.name.account,
        region: neighbour.name.region.clone(),
        name: alias.to_owned(),
    });
    match resolve::key(records, &reference) {
        Err(Failure::Refused(refusal)) if refusal.exception == KmsException::NotFound.into() => {
            Ok(None)
        }
        found => found.map(Some),
    }
}

/// Returns all earlier versions of the key `named`, with their numbers.
pub fn earlier(
    records: &Repository,
    named: &Key,
    alias: &str,
) -> Result<Vec<(u32, Arc<Key>)>, Failure> {
    let mut found = Vec::new();
    for version in 1..number(named).unwrap_or(1).min(VERSIONS_MAX) {
        found.extend(find(records, named, alias, version)?.map(|key| (version, key)));
    }
    Ok(found)
}
