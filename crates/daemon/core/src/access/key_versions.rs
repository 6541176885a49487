//! The earlier versions of an imported transit key that signs or computes HMACs. A *transit key* is
//! a key of Vault's transit API, which the Vault port serves from KMS keys.
//!
//! Each imported version is a KMS key of its own. The latest has the alias `NAME`, and is called
//! the *named* key here. An earlier version N has the alias `NAME/-vN`. On the Vault port, the
//! permissions and state of the named key govern all versions. A version that a rotation adds is
//! not a separate key, but further key material of the named key.

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::transit::{VERSION_TAG, VERSIONS_MAX, version_alias};

use crate::access::resolve::{self, Reference};
use crate::failure::Failure;
use crate::storage::key::Key;
use crate::storage::records::{KeyOrigin, KeySpec};
use crate::storage::repository::{AliasName, Repository};

/// Returns the version number under which `key` was imported, or `None` if it is not an imported
/// version. The number comes from a tag that cannot change after the key's creation.
pub fn number(key: &Key) -> Option<u32> {
    let record = &key.record;
    if record.origin != KeyOrigin::External || record.spec == KeySpec::SymmetricDefault {
        return None;
    }
    let tag = record.tags.iter().find(|tag| tag.key == VERSION_TAG)?;
    tag.value.parse().ok()
}

/// Returns the number of the oldest version whose material is in `key` itself. Earlier versions are
/// separate keys.
pub fn first(key: &Key) -> u32 {
    number(key).unwrap_or(1).clamp(1, VERSIONS_MAX)
}

/// Returns an earlier `version` of the key `named`. `alias` is the alias that `named` has, or is
/// about to get.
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
