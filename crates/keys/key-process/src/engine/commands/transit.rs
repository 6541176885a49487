//! Symmetric-key operations that Vault's transit engine has and KMS lacks.

use strongroom_base::Secret;
use strongroom_crypto::hmac::{HmacKey, HmacSha256};
use strongroom_crypto::kdf;
use strongroom_crypto::transit::Material;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command as api;
use strongroom_key_protocol::key::Usage;

use crate::engine::kind::Kind;
use crate::engine::{KeyEngine, Outcome, token};

const MAC_LABEL: &[u8] = b"strongroom transit hmac v1";

impl KeyEngine {
    pub(in crate::engine) fn transit_mac(&self, command: api::TransitMac<'_>) -> Outcome<api::Mac> {
        let Kind::Hmac(hash) = Kind::of(command.spec) else {
            return Err(Code::Malformed);
        };
        let material = self.symmetric_material(command.token)?;
        let key = match Material::parse(material.expose()) {
            Some(imported) => Secret::new(*imported.mac_key),
            None => kdf::derive_key(&HmacSha256::new(material.expose()), MAC_LABEL, &[]),
        };
        Ok(api::Mac {
            mac: HmacKey::new(hash, key.expose()).sign(command.message),
        })
    }

    pub(in crate::engine) fn decrypt_transit(
        &self,
        command: api::DecryptTransit<'_>,
    ) -> Outcome<api::Plaintext> {
        let material = self.symmetric_material(command.token)?;
        let imported = Material::parse(material.expose()).ok_or(Code::CiphertextRefused)?;
        let opened = imported.open(command.context, command.associated_data, command.ciphertext);
        Ok(api::Plaintext {
            plaintext: opened.map_err(|_| Code::CiphertextRefused)?,
        })
    }

    /// Returns the material of a usable symmetric key. The key is unwrapped again, because the
    /// cache keeps only values that were derived from the material.
    fn symmetric_material(&self, wrapped: &[u8]) -> Outcome<Secret<Vec<u8>>> {
        self.usable_key(wrapped, Usage::EncryptDecrypt)?
            .symmetric()?;
        let (_, material) = token::unwrap(&self.open()?.domain, wrapped)?;
        Ok(material)
    }
}
