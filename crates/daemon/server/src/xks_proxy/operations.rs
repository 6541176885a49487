//! The four operations, as commands to an HSM. Every request looks its key up by label, so a key
//! that is deleted, unshared or relabelled is unavailable at once.

use strongroom_base::Secret;
use strongroom_core::failure::Cause;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::application::{self as api, Object};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class, key_type};
use strongroom_key_protocol::mechanism::GCM_IV_BYTES;
use strongroom_service_cloudhsm::crypto_user::aes;
use strongroom_xks::{
    AES_256, Action, Ciphertext, Decrypted, Encrypted, ErrorName, ErrorResponse, Health,
    HealthStatus, KeyManager, KeyMetadata, TAG_BYTES, USAGE_DECRYPT, USAGE_ENCRYPT,
};

use super::login::Login;
use super::{Outcome, errors};

const VENDOR: &str = "Strongroom";
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The label of the session key of health checks. It cannot collide with an external key ID,
/// because those have no spaces.
const TEST_KEY_LABEL: &str = "XKS health check";

const USAGES: &[(u32, &str)] = &[
    (cka::ENCRYPT, USAGE_ENCRYPT),
    (cka::DECRYPT, USAGE_DECRYPT),
    (cka::SIGN, "SIGN"),
    (cka::VERIFY, "VERIFY"),
    (cka::WRAP, "WRAP"),
    (cka::UNWRAP, "UNWRAP"),
    (cka::DERIVE, "DERIVE"),
];

/// The HSMs of a key store, as its crypto user sees them.
struct Hsm<'h> {
    core: &'h Core,
    login: &'h Login,
}

/// Executes `action` on the key with the label `key_id`, and returns the response body.
pub(super) async fn execute(core: &Core, login: &Login, key_id: &str, action: &Action) -> Outcome {
    let hsm = Hsm { core, login };
    Ok(match action {
        Action::GetKeyMetadata => describe(&hsm.find_key(key_id).await?).encode().into(),
        Action::Encrypt {
            plaintext,
            aad,
            wants_integrity_value,
        } => {
            let key = hsm.find_aes_256_key(key_id).await?;
            let ciphertext = hsm.encrypt(key, plaintext.expose(), aad).await?;
            let integrity_value = match wants_integrity_value {
                true => Some(
                    hsm.verify(key, &ciphertext, plaintext.expose(), aad)
                        .await?,
                ),
                false => None,
            };
            let encrypted = Encrypted {
                ciphertext,
                integrity_value,
            };
            encrypted.encode().into()
        }
        Action::Decrypt { ciphertext, aad } => {
            let key = hsm.find_aes_256_key(key_id).await?;
            let plaintext = hsm.decrypt(key, ciphertext, aad).await?;
            Decrypted { plaintext }.encode()
        }
        Action::GetHealthStatus => hsm.check_health().await?.encode().into(),
    })
}

impl Hsm<'_> {
    /// Finds the key with `label`, and skips keys whose owner is not in `key_owners`. Sharing a key
    /// needs no consent from the recipient, so any crypto user could otherwise make a label
    /// ambiguous, or put its own key in place of the real one.
    async fn find_key(&self, label: &str) -> Result<Object, ErrorResponse> {
        let mut template = secret_key_template(label);
        template.set_flag(cka::TOKEN, true);
        let template = template.encode();
        let command = api::FindOwned {
            template: Attributes::from_encoded(&template),
            owners: self.login.key_owners.as_bytes(),
        };
        let mut found = self.login.call(self.core, &command).await?;
        match found.owners.0.as_slice() {
            [first, second] => Err(errors::ambiguous_label(first, second)),
            _ => found.first.0.pop().ok_or_else(errors::key_not_found),
        }
    }

    async fn find_aes_256_key(&self, label: &str) -> Result<u64, ErrorResponse> {
        let key = self.find_key(label).await?;
        if key_spec(Attributes::from_encoded(&key.attributes)) != AES_256 {
            let message = "The key is not a 256-bit AES key.";
            return Err(ErrorResponse::new(ErrorName::InvalidKeyUsage, message));
        }
        Ok(key.handle)
    }

    /// Encrypts with an IV that the HSM generates.
    async fn encrypt(
        &self,
        key: u64,
        plaintext: &[u8],
        aad: &[u8],
    ) -> Result<Ciphertext, ErrorResponse> {
        let command = aes::encrypt(key, None, aad, plaintext);
        let output = self.login.call(self.core, &command).await?.data;
        let parts = output.expose().split_first_chunk::<GCM_IV_BYTES>();
        let (iv, rest) = parts.ok_or_else(wrong_result)?;
        let parts = rest.split_last_chunk::<TAG_BYTES>();
        let (data, tag) = parts.ok_or_else(wrong_result)?;
        Ok(Ciphertext {
            data: data.to_vec(),
            metadata: Vec::new(),
            iv: iv.to_vec(),
            tag: tag.to_vec(),
        })
    }

    async fn decrypt(
        &self,
        key: u64,
        ciphertext: &Ciphertext,
        aad: &[u8],
    ) -> Result<Secret<Vec<u8>>, ErrorResponse> {
        // This proxy's Encrypt never returns ciphertext metadata, so a ciphertext that has some was
        // altered.
        if !ciphertext.metadata.is_empty() {
            return Err(errors::invalid_ciphertext());
        }
        let data = [ciphertext.data.as_slice(), ciphertext.tag.as_slice()].concat();
        let command = aes::decrypt(key, &ciphertext.iv, aad, &data);
        Ok(self.login.call(self.core, &command).await?.data)
    }

    /// Returns the integrity value of a ciphertext that decrypts to `plaintext`.
    async fn verify(
        &self,
        key: u64,
        ciphertext: &Ciphertext,
        plaintext: &[u8],
        aad: &[u8],
    ) -> Result<[u8; 32], ErrorResponse> {
        // XKS specification, Appendix C: compute the integrity value before the test decryption, so
        // that no later corruption goes unnoticed.
        let integrity_value = ciphertext.integrity_value(aad);
        match self.decrypt(key, ciphertext, aad).await {
            Ok(decrypted) if decrypted.matches(plaintext) => Ok(integrity_value),
            Err(error) if error.name != ErrorName::InvalidCiphertext => Err(error),
            Ok(_) | Err(_) => Err(wrong_result()),
        }
    }

    /// XKS specification, GetHealthStatus: a deep check, with a key that no KMS key uses.
    async fn check_health(&self) -> Result<HealthStatus, ErrorResponse> {
        let health = match self.use_test_key().await {
            Ok(()) => Health::Active,
            // A session key exists in one HSM only. If it is gone, another HSM has taken over
            // during the check.
            Err(error) if error.name == ErrorName::KeyNotFound => Health::Degraded,
            Err(error) => return Err(error),
        };
        Ok(HealthStatus {
            fleet_size: 1,
            proxy_vendor: VENDOR.to_owned(),
            proxy_model: format!("{VENDOR} XKS proxy {VERSION}"),
            key_manager_vendor: VENDOR.to_owned(),
            key_managers: vec![KeyManager {
                id: self.login.cluster.id.clone(),
                model: format!("{VENDOR} software HSM cluster {VERSION}"),
                health,
            }],
        })
    }

    async fn use_test_key(&self) -> Result<(), ErrorResponse> {
        let (key, plaintext) = (self.test_key().await?, TEST_KEY_LABEL.as_bytes());
        let ciphertext = self.encrypt(key, plaintext, &[]).await?;
        self.verify(key, &ciphertext, plaintext, &[])
            .await
            .map(drop)
    }

    /// Returns a session key, which the HSM never stores and drops with the connection.
    async fn test_key(&self) -> Result<u64, ErrorResponse> {
        let mut template = secret_key_template(TEST_KEY_LABEL);
        template.set_flag(cka::TOKEN, false);
        let encoded = template.encode();
        let search = api::FindObjects {
            template: Attributes::from_encoded(&encoded),
            after: 0,
        };
        let found = self.login.call(self.core, &search).await?;
        if let Some(key) = found.objects.0.first() {
            return Ok(key.handle);
        }
        template.set_number(cka::VALUE_LEN, aes::KEY_BYTES);
        template.set_flag(cka::ENCRYPT, true);
        template.set_flag(cka::DECRYPT, true);
        let template = template.encode();
        let command = aes::generate_key(&template);
        Ok(self.login.call(self.core, &command).await?.handle)
    }
}

fn secret_key_template(label: &str) -> AttributeSet {
    let mut template = AttributeSet::default();
    template.set_number(cka::CLASS, class::SECRET_KEY);
    template.set(cka::LABEL, label);
    template
}

fn describe(key: &Object) -> KeyMetadata {
    let attributes = Attributes::from_encoded(&key.attributes);
    let usages = (USAGES.iter()).filter(|(flag, _)| attributes.flag(*flag) == Some(true));
    KeyMetadata {
        key_spec: key_spec(attributes).to_owned(),
        key_usage: usages.map(|(_, name)| (*name).to_owned()).collect(),
        // XKS specification, GetKeyMetadata: a key that has no disabled state is reported as
        // enabled.
        is_enabled: true,
    }
}

fn key_spec(key: Attributes<'_>) -> &'static str {
    match (key.number(cka::KEY_TYPE), key.number(cka::VALUE_LEN)) {
        (Some(key_type::AES), Some(aes::KEY_BYTES)) => AES_256,
        (Some(key_type::AES), Some(24)) => "AES_192",
        (Some(key_type::AES), Some(16)) => "AES_128",
        _ => "GENERIC_SECRET",
    }
}

fn wrong_result() -> ErrorResponse {
    tracing::error!("an HSM returned a ciphertext to the XKS proxy that does not decrypt");
    errors::internal(&Cause::Reply("a ciphertext that does not decrypt").into())
}
