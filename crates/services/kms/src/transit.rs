//! Handlers of KMS operations for Vault's transit engine. Policies, quotas and the audit log see
//! the ordinary operation, with the key's version among its parameters.
//!
//! A *transit key* is a KMS key as Vault clients use it: its alias is its name, and its materials
//! are its numbered *versions*. A version below the key's `min_decryption_version` is *retired*,
//! and cannot be used.

mod ciphertext;
mod encryption;
mod macs;
mod signatures;

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::text::Where;
use strongroom_aws::transit::{
    DELETION_ALLOWED_TAG, DERIVED_TAG, MIN_DECRYPTION_VERSION_TAG, VERSION_TAG, named_alias,
};
use strongroom_aws::{blob, integer};
use strongroom_core::access::authorize::{Requester, ResourceRef};
use strongroom_core::access::key_versions;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse, refuse_with};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeySpec, KeyState, MaterialRecord, TagRecord};
use strongroom_core::storage::repository::Repository;

use crate::versions::retirement::{minimum, own_minimum, require_unretired};
use crate::versions::{material_of, number_of};

pub use crate::rotation::RotateTransit;
pub use crate::versions::versions;
pub use ciphertext::{PLAINTEXT_BYTES_MAX, Parts};
pub use encryption::{Decrypt, Encrypt, GenerateDataKey, Rewrap};
pub use macs::Mac;
pub use macs::derives_macs;
pub use signatures::{SALT_LENGTH, VerifyPss};

blob!(secret SecretBytes);
blob!(Bytes);
integer!(Number, 1..);

/// The configuration of a transit key, which its tags hold.
#[derive(Clone, Copy)]
pub struct Settings {
    pub is_derived: bool,
    pub is_deletion_allowed: bool,
    pub min_decryption_version: u32,
    /// The first version that the key holds itself. Earlier versions were imported from Vault as
    /// separate KMS keys.
    pub first_version: u32,
    /// The version that encrypts or signs. It is the latest version, unless `backup recover` has
    /// brought back later material.
    pub current_version: u32,
    pub latest_version: u32,
}

impl Settings {
    /// Reads the settings of `key`.
    pub fn of(key: &Key) -> Self {
        let tag = |name: &str| value_of(&key.record.tags, name);
        let first_version = key_versions::first(key);
        let count = u32::try_from(key.record.used_materials().count()).unwrap_or(u32::MAX);
        // A key that awaits its import has no material. If it is symmetric, it has no version yet.
        // Any other key counts as having one.
        let count = count.max((key.record.spec != KeySpec::SymmetricDefault).into());
        let current = key.record.used_materials().next_back();
        let current_version = current.and_then(|current| number_of(key, &current.id));
        let latest_version = (first_version - 1).saturating_add(count);
        Self {
            is_derived: tag(DERIVED_TAG) == Some("true"),
            is_deletion_allowed: tag(DELETION_ALLOWED_TAG) == Some("true"),
            min_decryption_version: own_minimum(key),
            first_version,
            current_version: current_version.unwrap_or(latest_version),
            latest_version,
        }
    }
}

/// Returns whether Vault clients see `key` as deleted. The key keeps its alias until CreateAlias
/// gives that alias to another key. So cancelling the deletion restores the key's name, and Vault's
/// `encrypt`, which creates missing keys, does not create another key with that name.
pub fn is_deleted(key: &Key) -> bool {
    use KeyState::{PendingDeletion, PendingReplicaDeletion};
    matches!(key.record.state, PendingDeletion | PendingReplicaDeletion)
        && Settings::of(key).is_deletion_allowed
}

/// Returns whether the first version of `key` is retired. A service that signs with
/// [`Key::material_in_use`] uses that version, and must call this function first.
pub fn is_first_version_retired(records: &Repository, key: &Key) -> Result<bool, Failure> {
    Ok(key_versions::first(key) < minimum(records, key)?)
}

/// Refuses new `tags` that would break the ciphertexts or signatures of `key`, or would
/// unintentionally allow retired versions again. This can easily happen, because tools such as
/// Terraform remove every tag that they do not know.
pub(crate) fn require_settings_kept(key: &Key, tags: &[TagRecord]) -> Result<(), Failure> {
    let values = |name: &str| (value_of(&key.record.tags, name), value_of(tags, name));
    for name in [DERIVED_TAG, VERSION_TAG] {
        let (old, new) = values(name);
        if old != new {
            let message = format!(
                "The tag {name} is fixed when a key is created. Have your tool ignore it, or create \
                 another key."
            );
            return Err(refuse_with(KmsException::Tag, message));
        }
    }
    match values(MIN_DECRYPTION_VERSION_TAG) {
        (Some(old), None) if old != "1" => {
            let message = format!(
                "Removing the tag {MIN_DECRYPTION_VERSION_TAG} would allow retired versions again. \
                 Have your tool ignore it, or set it to 1 first."
            );
            Err(refuse_with(KmsException::Tag, message))
        }
        (old, Some(new)) if old != Some(new) => {
            let latest = Settings::of(key).latest_version.max(1);
            if new.parse().is_ok_and(|minimum: u32| minimum <= latest) {
                return Ok(());
            }
            let message = format!(
                "The tag {MIN_DECRYPTION_VERSION_TAG} must be the number of a version, up to \
                 {latest}. To stop using the latest version, rotate or disable the key."
            );
            Err(refuse_with(KmsException::Tag, message))
        }
        _ => Ok(()),
    }
}

/// Refuses to give `key` an `alias` that links it with other keys as versions of one transit key,
/// unless the caller may import material into each linked key.
///
/// Each imported version of a key that signs or computes MACs is a separate KMS key, which the
/// alias `NAME/-vN` links to the transit key `NAME`. Without this check, the caller could use
/// someone else's version, or plant its own. Errors: `AccessDeniedException`.
pub(crate) fn require_importer(
    call: &Call<'_>,
    alias: &str,
    key: &Arc<Key>,
) -> Result<(), Failure> {
    let records = &call.core.records;
    let earlier = key_versions::earlier(records, key, alias)?;
    let mut joined = Vec::from_iter(earlier.into_iter().map(|(_, key)| key));
    if let Some(named) = named_alias(alias).filter(|_| key_versions::number(key).is_some()) {
        // A key that awaits its import and has no alias yet is exempt. An import creates the alias
        // of a new version before it imports the material, and the policy that allows the import
        // may depend on that alias.
        let aliases = records.list_key_aliases(&key.name, None, 1)?.records;
        if key.state() != KeyState::PendingImport || !aliases.is_empty() {
            joined.push(Arc::clone(key));
        }
        joined.extend(key_versions::with_alias(records, key, named)?);
    }
    let hides = |other: &Arc<Key>| {
        crate::versions::is_rotated(other) && key_versions::first(other) < key_versions::first(key)
    };
    let is_conflict = joined.iter().any(hides);
    for version in &joined {
        let target = (&ResourceRef::Key(version), Where::Resource(&version.arn));
        Requester::of_call(call)?.require(call, "kms:ImportKeyMaterial", target, &|keys| {
            // Supply the condition key that the calls of `key import-transit` have, so that a
            // policy written for them also allows this.
            keys.one("kms:expirationmodel", "KEY_MATERIAL_DOES_NOT_EXPIRE");
        })?;
    }
    match is_conflict {
        true => Err(invalid(
            "both sides have rotated this transit key, so a later import would hide versions that \
             were made here; leave it out with --exclude",
        )),
        false => Ok(()),
    }
}

fn value_of<'t>(tags: &'t [TagRecord], name: &str) -> Option<&'t str> {
    let found = tags.iter().find(|tag| tag.key == name);
    found.map(|tag| tag.value.as_str())
}

/// Returns the material of `version` of a symmetric key, by default of the current version. Refuses
/// a retired version.
fn material<'k>(
    records: &Repository,
    key: &'k Key,
    version: Option<Number>,
) -> Result<&'k MaterialRecord, Failure> {
    let current = || Settings::of(key).current_version;
    let version = version.map_or_else(current, |number| number.0.unsigned_abs());
    let material = material_of(key, version)?;
    require_unretired(records, key, &material.id)?;
    Ok(material)
}

/// Checks the version in a ciphertext's `vault:vN:` prefix against the `material` that the
/// ciphertext names. A version below the material's present number is accepted, because that number
/// rises if other material is recovered after the encryption. A higher version is refused, unless a
/// recovery has left the key's materials out of rotation order.
fn require_material(
    key: &Key,
    material: &MaterialRecord,
    version: Option<Number>,
) -> Result<(), Failure> {
    let mismatch = || refuse(KmsException::InvalidCiphertext);
    let number = number_of(key, &material.id).ok_or_else(mismatch)?;
    let date = |material: &MaterialRecord| material.rotated.map(|mark| mark.date);
    if version.is_some_and(|label| label.0.unsigned_abs() > number)
        && key.record.used_materials().is_sorted_by_key(date)
    {
        return Err(mismatch());
    }
    Ok(())
}

fn invalid(message: impl Into<String>) -> Failure {
    refuse_with(KmsException::Validation, message)
}
