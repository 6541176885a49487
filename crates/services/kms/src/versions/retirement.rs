//! Refuses the *retired* versions of a key: those below its `min_decryption_version`.
//!
//! INVARIANT: every operation that selects a material calls [`require_unretired`], so a retired
//! version works through neither the KMS API nor the Vault API, and for no service that keeps data
//! under the key.

use std::cmp::Ordering;

use strongroom_aws::error::KmsException;
use strongroom_aws::text::Where;
use strongroom_aws::transit::MIN_DECRYPTION_VERSION_TAG;
use strongroom_core::access::authorize::{Requester, ResourceRef};
use strongroom_core::access::key_versions;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::storage::repository::Repository;
use strongroom_core::usage::quotas::ALIASES_PER_KEY_MAX;
use strongroom_key_protocol::key::MaterialId;

use super::{governing_key, number_of};

/// Refuses `material` if it is a retired version of `key`. Errors: KMSInvalidStateException.
pub(crate) fn require_unretired(
    records: &Repository,
    key: &Key,
    material: &MaterialId,
) -> Result<(), Failure> {
    let minimum = minimum(records, key)?;
    if minimum == 1 {
        return Ok(());
    }
    let version = number_of(key, material);
    let version = version.ok_or(Cause::Invariant("a material in use has no version"))?;
    if version >= minimum {
        return Ok(());
    }
    // Vault's clients recognize this error by its first words.
    let message = format!(
        "version {version} is disallowed by policy (too old), because min_decryption_version is \
         {minimum}; use a later version through the Vault port or the `strongroom` commands, \
         rotate the key if it has none, or lower min_decryption_version"
    );
    Err(refuse_with(KmsException::KmsInvalidState, message))
}

/// Returns the oldest version that `key` may use. A replica also obeys the minimum of its primary
/// key, because it has the same materials. An earlier version that was imported as a separate key
/// also obeys the minimum of its [`governing_key`].
pub(crate) fn minimum(records: &Repository, key: &Key) -> Result<u32, Failure> {
    let mut minimum = own_minimum(key);
    if let Some(regions) = &key.record.multi_region
        && key.is_replica()
        && key.record.materials.len() > 1
        && let Some(primary) = records.key(&key.name.in_region(&regions.primary))?
    {
        minimum = minimum.max(own_minimum(&primary));
    }
    if key_versions::number(key).is_some() {
        let aliases = records.list_key_aliases(&key.name, None, ALIASES_PER_KEY_MAX)?;
        for alias in aliases.records {
            if let Some((_, named)) = governing_key(records, key, &alias.name)? {
                minimum = minimum.max(own_minimum(&named));
            }
        }
    }
    Ok(minimum)
}

/// Requires the permission to disable `key` if `tags` retire versions, and to enable it if they
/// allow retired versions again. The right to tag, which billing tools have, is not enough. Errors:
/// AccessDeniedException.
pub(crate) fn require_permission(
    call: &Call<'_>,
    key: &Key,
    tags: &[TagRecord],
) -> Result<(), Failure> {
    let action = match minimum_in(tags).cmp(&own_minimum(key)) {
        Ordering::Greater => "kms:DisableKey",
        Ordering::Less => "kms:EnableKey",
        Ordering::Equal => return Ok(()),
    };
    let target = (&ResourceRef::Key(key), Where::Resource(&key.arn));
    Requester::of_call(call)?.require(call, action, target, &|_| {})
}

/// Refuses `tags` that would retire versions only in a replica, while its related keys go on using
/// them. Errors: TagException.
pub(crate) fn require_primary_first(
    records: &Repository,
    key: &Key,
    tags: &[TagRecord],
) -> Result<(), Failure> {
    if !key.is_replica() || minimum_in(tags) <= minimum(records, key)? {
        return Ok(());
    }
    let message = "The primary key would go on using these versions. Raise its \
                   min_decryption_version instead, which also binds its replicas.";
    Err(refuse_with(KmsException::Tag, message))
}

/// Refuses to make `replica` the primary key if that would bring back retired versions. Errors:
/// KMSInvalidStateException.
pub(crate) fn require_retirements_kept(replica: &Key, primary: &Key) -> Result<(), Failure> {
    let minimum = own_minimum(primary);
    if own_minimum(replica) >= minimum {
        return Ok(());
    }
    let message = format!(
        "The retired versions of the primary key would work again. First give {} the tag \
         {MIN_DECRYPTION_VERSION_TAG} with the value {minimum}.",
        replica.arn
    );
    Err(refuse_with(KmsException::KmsInvalidState, message))
}

/// Returns the `min_decryption_version` in the tags of `key` itself, ignoring that of its primary
/// or governing key.
pub(crate) fn own_minimum(key: &Key) -> u32 {
    minimum_in(&key.record.tags)
}

/// Returns the minimum version that `tags` set. A value that is not a number allows no version.
fn minimum_in(tags: &[TagRecord]) -> u32 {
    let tag = tags
        .iter()
        .find(|tag| tag.key == MIN_DECRYPTION_VERSION_TAG);
    tag.map_or(1, |tag| tag.value.parse().unwrap_or(u32::MAX).max(1))
}
