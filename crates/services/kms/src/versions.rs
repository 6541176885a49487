//! Numbers the materials of a key, as the clients of Vault's transit engine see them.

pub(crate) mod retirement;

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::transit::named_alias;
use strongroom_aws::transit::versions::Version;
use strongroom_core::access::key_versions;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::operation::Input;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeySpec, MaterialRecord, MaterialRole};
use strongroom_core::storage::repository::Repository;
use strongroom_key_protocol::key::MaterialId;

/// The input member with which Strongroom's own clients select a version of a key that is not
/// symmetric. 0 selects the current version. AWS has no such member.
const KEY_VERSION: &str = "KeyVersion";

/// Returns the materials of a key in the order of their versions, which is the order of their
/// rotation dates. The stored order can differ, because `backup recover` stores recovered, later
/// material before the current material.
pub fn versions(key: &Key) -> Vec<&MaterialRecord> {
    let mut materials: Vec<&MaterialRecord> = key.record.used_materials().collect();
    materials.sort_by_key(|material| material.rotated.map(|mark| mark.date));
    materials
}

/// Returns the material of `version`. Errors: ValidationException.
pub(crate) fn material_of(key: &Key, version: u32) -> Result<&MaterialRecord, Failure> {
    let mut numbered = (key_versions::first(key)..).zip(versions(key));
    let found = numbered.find_map(|(number, material)| (number == version).then_some(material));
    found.ok_or_else(|| {
        refuse_with(
            KmsException::Validation,
            format!("the key has no version {version}"),
        )
    })
}

/// Returns the version number of `material`. It counts instead of sorting, because every call of
/// the Vault API needs this number.
pub(crate) fn number_of(key: &Key, material: &MaterialId) -> Option<u32> {
    let order = |(place, material): (usize, &MaterialRecord)| {
        (material.rotated.map(|mark| mark.date), place)
    };
    let materials = || key.record.used_materials().enumerate();
    let own = order(materials().find(|(_, other)| other.id == *material)?);
    let earlier = materials().filter(|other| order(*other) < own).count();
    key_versions::first(key).checked_add(u32::try_from(earlier).ok()?)
}

/// Returns the material of the version that `call` selects. Returns `None` if the call selects no
/// version, or if `key` is symmetric. Errors: ValidationException.
pub(crate) fn selected<'k>(
    call: &Call<'_>,
    key: &'k Key,
) -> Result<Option<&'k MaterialRecord>, Failure> {
    let (Input::Json(input), false) = (&call.input, key.record.spec == KeySpec::SymmetricDefault)
    else {
        return Ok(None);
    };
    let version = match (call.key_version, input.get(KEY_VERSION)) {
        (Some(version), _) => Some(version),
        (None, None | Some(Json::Null)) => return Ok(None),
        (None, Some(Json::Number(text))) => text.parse().ok(),
        (None, Some(_)) => None,
    };
    match version {
        Some(0) => Ok(key.record.used_materials().next_back()),
        Some(version) => material_of(key, version).map(Some),
        None => Err(refuse_with(
            KmsException::Validation,
            format!("{KEY_VERSION} must be the number of a version, or 0 for the current one"),
        )),
    }
}

/// Returns the KeyVersion of a response: the version that `call` selects, if `key` has several.
pub(crate) fn reported(call: &Call<'_>, key: &Key) -> Result<Option<Version>, Failure> {
    if !is_rotated(key) {
        return Ok(None);
    }
    let number = selected(call, key)?.and_then(|material| number_of(key, &material.id));
    Ok(number.map(wire))
}

/// Converts the number of an existing version for a response.
pub(crate) fn wire(number: u32) -> Version {
    Version(number.cast_signed())
}

/// If `alias` has the form `NAME/-vN` and makes `key` an earlier, imported version of the transit
/// key `NAME`, returns `NAME` and the key whose alias is `NAME`. That key *governs* its earlier
/// versions: they obey its `min_decryption_version`. See [`key_versions`].
pub(crate) fn governing_key<'a>(
    records: &Repository,
    key: &Key,
    alias: &'a str,
) -> Result<Option<(&'a str, Arc<Key>)>, Failure> {
    if let Some((name, own)) = named_alias(alias).zip(key_versions::number(key))
        && let Some(named) = key_versions::with_alias(records, key, name)?
        && key_versions::find(records, &named, name, own)?.is_some_and(|found| found.arn == key.arn)
    {
        return Ok(Some((name, named)));
    }
    Ok(None)
}

/// Returns whether a rotation has added a version to `key`.
pub(crate) fn is_rotated(key: &Key) -> bool {
    let mut materials = key.record.materials.iter();
    materials.any(|material| material.role == MaterialRole::TransitVersion)
}
