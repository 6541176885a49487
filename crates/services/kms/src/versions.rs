//! Numbers the materials of a key, as the clients of Vault's transit engine see them.

use strongroom_aws::error::KmsException;
use strongroom_core::access::key_versions;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{MaterialRecord, MaterialRole};

/// Returns the materials of a key in the order of their versions. That is the order of
/// their rotations: `backup recover` stores later material before the current one.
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

/// Returns whether a rotation has added a version to `key`.
pub(crate) fn is_rotated(key: &Key) -> bool {
    let mut materials = key.record.materials.iter();
    materials.any(|material| material.role == MaterialRole::TransitVersion)
}
