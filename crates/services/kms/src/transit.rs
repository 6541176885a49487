//! Handlers of KMS operations for Vault's transit engine. Policies, quotas and the audit log see the
//! ordinary operation, with the key's version among its parameters.

mod ciphertext;
mod encryption;
mod macs;
mod signatures;

use strongroom_aws::error::KmsException;
use strongroom_aws::transit::{
    DELETION_ALLOWED_TAG, DERIVED_TAG, MIN_DECRYPTION_VERSION_TAG, VERSION_TAG, VERSIONS_MAX,
};
use strongroom_aws::{blob, integer};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeySpec, MaterialRecord};

pub use ciphertext::PLAINTEXT_BYTES_MAX;
pub use encryption::{Decrypt, Encrypt, GenerateDataKey, Rewrap};
pub use macs::Mac;
pub use signatures::VerifyPss;

blob!(secret SecretBytes);
blob!(Bytes);
integer!(Number, 1..);

/// The configuration of a transit key, which its tags hold.
#[derive(Clone, Copy)]
pub struct Settings {
    pub is_derived: bool,
    pub is_deletion_allowed: bool,
    pub min_decryption_version: u32,
    pub latest_version: u32,
}

impl Settings {
    /// Reads the settings of `key`. A minimum that is no number allows no version.
    pub fn of(key: &Key) -> Self {
        let tag = |name: &str| {
            let found = key.record.tags.iter().find(|tag| tag.key == name);
            found.map(|tag| tag.value.as_str())
        };
        let number = |name: &str| tag(name).map_or(1, |text| text.parse().unwrap_or(u32::MAX));
        Self {
            is_derived: tag(DERIVED_TAG) == Some("true"),
            is_deletion_allowed: tag(DELETION_ALLOWED_TAG) == Some("true"),
            min_decryption_version: number(MIN_DECRYPTION_VERSION_TAG).max(1),
            latest_version: match key.record.spec {
                KeySpec::SymmetricDefault => {
                    u32::try_from(key.record.permanent_materials().count()).unwrap_or(u32::MAX)
                }
                _ => number(VERSION_TAG).clamp(1, VERSIONS_MAX),
            },
        }
    }

    /// Errors: ValidationException for a version that does not exist or is too old.
    pub fn require_version(self, version: u32) -> Result<(), Failure> {
        if version > self.latest_version {
            return Err(invalid(format!("the key has no version {version}")));
        }
        if version < self.min_decryption_version {
            return Err(invalid(format!(
                "version {version} is disallowed by policy (too old); lower the key's \
                 min_decryption_version to use it"
            )));
        }
        Ok(())
    }
}

/// Returns an allowed version of a symmetric key, by default the latest.
fn material(key: &Key, version: Option<Number>) -> Result<&MaterialRecord, Failure> {
    let settings = Settings::of(key);
    let version = version.map_or(settings.latest_version, |number| number.0.unsigned_abs());
    settings.require_version(version)?;
    let mut numbered = (1..).zip(key.record.permanent_materials());
    let found = numbered.find_map(|(number, material)| (version == number).then_some(material));
    found.ok_or_else(|| invalid("the key has no material"))
}

fn invalid(message: impl Into<String>) -> Failure {
    refuse_with(KmsException::Validation, message)
}
