//! Envelope encryption of values. Every use of a KMS key is an authorized and audited KMS call with
//! the caller's permissions, kms:ViaService, and the encryption context of the version.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::error::{Exception, KmsException, SecretsException};
use strongroom_aws::json::Json;
use strongroom_aws::kms::{
    DecryptResponse, EncryptResponse, GenerateDataKeyResponse, PlaintextType,
};
use strongroom_aws::secretsmanager::{SecretBinaryType, SecretStringType};
use strongroom_aws::shape::Shape;
use strongroom_aws::text::secretsmanager as text;
use strongroom_base::Secret;
use strongroom_base::id::uuid;
use strongroom_core::access::resolve::{self, Naming, Reference};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, Unreadable, refuse_with};
use strongroom_core::request::nested::Nested;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeyState;
use strongroom_core::storage::secrets::{DEFAULT_KEY, SecretName, qualified_key_id};
use strongroom_crypto::aead;
use strongroom_service_kms::uses;
use zeroize::Zeroizing;

use super::records::secrets::{DataKeyRecord, SecretValueRecord};
use super::rules::invalid_parameter;

/// The maximum size of a value.
pub(super) const VALUE_BYTES_MAX: usize = 65_536;

const PRINCIPAL: &str = "secretsmanager.amazonaws.com";
/// The SecretVersionId of the calls that test a key (Secrets Manager User Guide, "Secret encryption
/// and decryption").
const TEST_VERSION: &str = "RequestToValidateKeyAccess";
/// Stands for a plaintext or ciphertext, which no policy depends on.
const PLACEHOLDER: &str = "AA==";
/// A data key encrypts exactly one value, so the nonce never repeats under a key.
const NONCE: [u8; aead::NONCE_BYTES] = [0; aead::NONCE_BYTES];
const INCOMPLETE_RESPONSE: Cause = Cause::Invariant("a KMS response lacks a member");
const INVALID_ARN: Cause = Cause::Invariant("a secret's ARN is invalid");

/// The key of one value.
pub(super) type DataKey = Secret<[u8; aead::KEY_BYTES]>;

/// The value in a request.
#[derive(Clone, Copy)]
pub(super) struct Plaintext<'v> {
    is_binary: bool,
    bytes: &'v [u8],
}

impl<'v> Plaintext<'v> {
    /// Returns whether it is the import's stand-in for a deleted version.
    pub(super) fn is_placeholder(self) -> bool {
        self.bytes == super::vault_settings::PLACEHOLDER.as_bytes()
    }

    /// Returns `bytes`, which `stored` has decrypted to.
    pub(super) fn of_stored(stored: &SecretValueRecord, bytes: &'v [u8]) -> Self {
        Self {
            is_binary: stored.is_binary,
            bytes,
        }
    }

    /// Returns the value in a request, if it has one.
    pub(super) fn of(
        string: Option<&'v SecretStringType>,
        binary: Option<&'v SecretBinaryType>,
    ) -> Result<Option<Self>, Failure> {
        let (is_binary, bytes) = match (string, binary) {
            (None, None) => return Ok(None),
            (Some(_), Some(_)) => return Err(invalid_parameter(text::TWO_VALUES)),
            (Some(string), None) => (false, string.0.expose().as_bytes()),
            (None, Some(binary)) => (true, binary.0.expose().as_slice()),
        };
        // The shape counts characters.
        if bytes.len() > VALUE_BYTES_MAX {
            return Err(refuse_with(
                SecretsException::Validation,
                text::VALUE_TOO_LONG,
            ));
        }
        Ok(Some(Self { is_binary, bytes }))
    }
}

/// Why a KMS key could not be used, with the error for the client.
pub(super) enum KeyError {
    /// The caller lacks a permission.
    Denied(Failure),
    /// The key is disabled, deleted or unsuitable.
    Unusable(Failure),
    /// The same call may succeed later, as after throttling or the outage of a custom key store.
    Transient(Failure),
}

impl From<Failure> for KeyError {
    fn from(failure: Failure) -> Self {
        match failure.refusal().exception {
            Exception::Kms(KmsException::AccessDenied) => Self::Denied(failure),
            Exception::Kms(KmsException::Throttling) => Self::Transient(failure),
            other if other.status() >= 500 => Self::Transient(failure),
            _ => Self::Unusable(failure),
        }
    }
}

impl From<KeyError> for Failure {
    fn from(error: KeyError) -> Self {
        let (KeyError::Denied(failure)
        | KeyError::Unusable(failure)
        | KeyError::Transient(failure)) = error;
        failure
    }
}

/// Calls KMS for one secret on behalf of a caller.
#[derive(Clone, Copy)]
pub(super) struct Keyring<'k> {
    pub call: &'k Call<'k>,
    /// The complete ARN of the secret.
    pub arn: &'k str,
}

impl Keyring<'_> {
    /// Encrypts the value of a new version under `key_id`, or under the AWS managed key.
    pub(super) async fn encrypt(
        self,
        key_id: Option<&str>,
        version_id: &str,
        plaintext: Plaintext<'_>,
    ) -> Result<(SecretValueRecord, DataKey), Failure> {
        let generated = self.generate(key_id, version_id).await;
        let (data_key, key) = generated.map_err(encryption_failure)?;
        let mut value = SecretValueRecord {
            version_id: version_id.to_owned(),
            is_binary: plaintext.is_binary,
            ciphertext: Vec::new(),
            keys: vec![key],
        };
        let (aad, out) = (associated_data(&value), &mut value.ciphertext);
        aead::seal(data_key.expose(), &NONCE, &aad, plaintext.bytes, out);
        Ok((value, data_key))
    }

    /// Decrypts a value.
    pub(super) async fn decrypt(
        self,
        value: &SecretValueRecord,
    ) -> Result<Secret<Vec<u8>>, Failure> {
        let data_key = self.data_key(value).await?;
        open(value, data_key.expose())
    }

    /// Returns whether `value` is `plaintext`, in constant time.
    pub(super) async fn matches(
        self,
        value: &SecretValueRecord,
        plaintext: Plaintext<'_>,
    ) -> Result<bool, Failure> {
        let is_same = self.decrypt(value).await?.matches(plaintext.bytes);
        Ok(is_same && value.is_binary == plaintext.is_binary)
    }

    /// Decrypts the data key of a value with any of its KMS keys. Reports the error of the newest,
    /// unless only another one's is transient.
    pub(super) async fn data_key(self, value: &SecretValueRecord) -> Result<DataKey, KeyError> {
        let mut reported = None;
        for key in &value.keys {
            let error = match self.unwrap(key, &value.version_id).await {
                Ok(data_key) => return Ok(data_key),
                Err(refused @ Failure::Refused(_)) => {
                    self.key_error(Some(&key.key_arn), refused, decryption_failure)
                }
                Err(failure) => return Err(KeyError::Transient(failure)),
            };
            reported = match (reported, error) {
                (Some(first @ KeyError::Transient(_)), _) => Some(first),
                (_, error @ KeyError::Transient(_)) | (None, error) => Some(error),
                (first, _) => first,
            };
        }
        Err(reported.unwrap_or(KeyError::Transient(
            Cause::Inconsistent("a secret's value has no data key").into(),
        )))
    }

    /// Encrypts an existing data key under `key_id`, or under the AWS managed key.
    pub(super) async fn wrap(
        self,
        key_id: Option<&str>,
        version_id: &str,
        data_key: &DataKey,
    ) -> Result<DataKeyRecord, KeyError> {
        let wrapped = self.encrypt_data_key(key_id, version_id, data_key).await;
        wrapped.map_err(|failure| self.key_error(key_id, failure, encryption_failure))
    }

    async fn encrypt_data_key(
        self,
        key_id: Option<&str>,
        version_id: &str,
        data_key: &DataKey,
    ) -> Result<DataKeyRecord, Failure> {
        let plaintext = Zeroizing::new(STANDARD.encode(data_key.expose()));
        let response = self.call_kms("Encrypt", key_id, version_id, ("Plaintext", &plaintext));
        let response: EncryptResponse = response.await?;
        Ok(DataKeyRecord {
            key_arn: response.key_id.ok_or(INCOMPLETE_RESPONSE)?.into_string(),
            is_default: is_default(key_id),
            ciphertext: response.ciphertext_blob.ok_or(INCOMPLETE_RESPONSE)?.0,
        })
    }

    /// Checks that the caller can both write and read values under `key_id`.
    pub(super) async fn test_key(self, key_id: &str) -> Result<(), Failure> {
        let tested = async {
            let (_, key) = self.generate(Some(key_id), TEST_VERSION).await?;
            self.unwrap(&key, TEST_VERSION).await.map(drop)
        };
        tested
            .await
            .map_err(|failure| match failure.refusal().exception {
                Exception::Kms(KmsException::Disabled) => invalid_parameter(text::KEY_DISABLED),
                Exception::Kms(KmsException::KmsInvalidState) => relay(
                    failure,
                    SecretsException::PreconditionNotMet,
                    text::cannot_encrypt,
                ),
                _ => encryption_failure(failure),
            })
    }

    async fn generate(
        self,
        key_id: Option<&str>,
        version_id: &str,
    ) -> Result<(DataKey, DataKeyRecord), Failure> {
        let response = self.call_kms(
            "GenerateDataKey",
            key_id,
            version_id,
            ("KeySpec", "AES_256"),
        );
        let response: GenerateDataKeyResponse = response.await?;
        let key = DataKeyRecord {
            key_arn: response.key_id.ok_or(INCOMPLETE_RESPONSE)?.into_string(),
            is_default: is_default(key_id),
            ciphertext: response.ciphertext_blob.ok_or(INCOMPLETE_RESPONSE)?.0,
        };
        Ok((data_key(response.plaintext)?, key))
    }

    async fn unwrap(self, key: &DataKeyRecord, version_id: &str) -> Result<DataKey, Failure> {
        let blob = STANDARD.encode(&key.ciphertext);
        let member = ("CiphertextBlob", blob.as_str());
        let response = self.call_kms("Decrypt", Some(&key.key_arn), version_id, member);
        let response: DecryptResponse = response.await?;
        data_key(response.plaintext)
    }

    /// Returns the ARN of the key that `key_id` names now, if there is one. Checks no permission.
    pub(super) fn key_arn(self, key_id: Option<&str>) -> Result<Option<String>, Failure> {
        Ok(self.key(key_id)?.map(|key| key.arn.as_str().to_owned()))
    }

    fn key(self, key_id: Option<&str>) -> Result<Option<Arc<Key>>, Failure> {
        let SecretName {
            account, region, ..
        } = SecretName::of_arn(self.arn).ok_or(INVALID_ARN)?;
        let key_id = qualified_key_id(account, &region, key_id.unwrap_or(DEFAULT_KEY));
        let key = Reference::parse(&key_id, Naming::KeyOrAlias, &self.call.caller, &region)
            .map_err(Failure::from)
            .and_then(|reference| resolve::key(&self.call.core.records, &reference));
        match key {
            Ok(key) => Ok(Some(key)),
            Err(Failure::Refused(_)) => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// Classifies a failure of KMS for `key_id`, and converts it with `relay`.
    fn key_error(
        self,
        key_id: Option<&str>,
        failure: Failure,
        relay: fn(Failure) -> Failure,
    ) -> KeyError {
        if failure.refusal().exception != KmsException::KmsInvalidState.into() {
            return relay(failure).into();
        }
        // KMS reports the failures of a custom key store with the exception for key states.
        let state = |key| self.call.core.as_of_now(key).state();
        match self.key(key_id).map(|key| key.map(state)) {
            Ok(Some(KeyState::Enabled)) => KeyError::Transient(relay(failure)),
            Ok(_) => KeyError::Unusable(relay(failure)),
            Err(failure) => KeyError::Transient(failure),
        }
    }

    /// Checks that the caller may decrypt future versions under `key_id`, without using the key.
    /// Returns the key's ARN.
    pub(super) async fn require_decryption(self, key_id: Option<&str>) -> Result<String, KeyError> {
        // Not `TEST_VERSION`, which a policy may allow to a caller who only writes.
        let version_id = uuid(&*self.call.core.env.random);
        self.require_decryption_of(key_id, &version_id).await
    }

    /// Refuses a caller who may decrypt `value` with none of its usable keys, if it has any.
    pub(super) async fn require_reader(self, value: &SecretValueRecord) -> Result<(), Failure> {
        let mut result = Ok(());
        for key in &value.keys {
            let checked = self.require_decryption_of(Some(&key.key_arn), &value.version_id);
            match checked.await {
                Ok(_) => return Ok(()),
                Err(KeyError::Unusable(_)) => {}
                Err(error) => result = Err(error.into()),
            }
        }
        result
    }

    async fn require_decryption_of(
        self,
        key_id: Option<&str>,
        version_id: &str,
    ) -> Result<String, KeyError> {
        let input = self.input(key_id, version_id, ("CiphertextBlob", PLACEHOLDER))?;
        let request_id = uuid(&*self.call.core.env.random);
        let (call, _) = self
            .request("Decrypt", Json::Null)?
            .prepare(self.call, &request_id)?;
        let result = uses::require_decryption(&call, &input).await;
        self.call.adopt_denial(&call);
        result.map_err(|failure| self.key_error(key_id, failure, decryption_failure))?;
        let mut arn = None;
        call.with_touched_keys(|keys| arn = keys.first().map(|key| key.arn()));
        Ok(arn.ok_or(Failure::from(Cause::Invariant(
            "an allowed Decrypt has no key",
        )))?)
    }

    /// Checks that the caller may encrypt data keys under `key_id`, without using the key.
    pub(super) async fn require_encryption(self, key_id: &str) -> Result<(), KeyError> {
        let input = self.input(Some(key_id), TEST_VERSION, ("Plaintext", PLACEHOLDER))?;
        let request_id = uuid(&*self.call.core.env.random);
        let (call, _) = self
            .request("Encrypt", Json::Null)?
            .prepare(self.call, &request_id)?;
        let result = uses::dry_run_encryption(&call, &input).await;
        self.call.adopt_denial(&call);
        result.map_err(|failure| self.key_error(Some(key_id), failure, encryption_failure))
    }

    /// Checks that the caller may encrypt the value of `version_id` under `key_id`, without using
    /// the key.
    pub(super) async fn require_data_keys(
        self,
        key_id: Option<&str>,
        version_id: &str,
    ) -> Result<(), Failure> {
        let input = self.input(key_id, version_id, ("KeySpec", "AES_256"))?;
        let request_id = uuid(&*self.call.core.env.random);
        let (call, _) = self
            .request("GenerateDataKey", Json::Null)?
            .prepare(self.call, &request_id)?;
        let result = uses::require_data_keys(&call, &input).await;
        self.call.adopt_denial(&call);
        result.map(drop).map_err(encryption_failure)
    }

    /// Errors: those of KMS.
    async fn call_kms<Response: Shape>(
        self,
        operation: &str,
        key_id: Option<&str>,
        version_id: &str,
        member: (&str, &str),
    ) -> Result<Response, Failure> {
        let input = self.input(key_id, version_id, member)?;
        self.request(operation, input)?.send(self.call).await
    }

    /// Returns the input of a KMS call, with one member besides the key and the context.
    fn input<'i>(
        &'i self,
        key_id: Option<&str>,
        version_id: &'i str,
        (name, value): (&'i str, &'i str),
    ) -> Result<Json<'i>, Failure> {
        let secret = SecretName::of_arn(self.arn).ok_or(INVALID_ARN)?;
        let key_id = qualified_key_id(
            secret.account,
            &secret.region,
            key_id.unwrap_or(DEFAULT_KEY),
        );
        let pairs = context(self.arn, version_id);
        let context = Json::Object(
            pairs
                .map(|(name, text)| (name.into(), Json::String(text.into())))
                .into(),
        );
        Ok(Json::Object(vec![
            ("KeyId".into(), Json::String(key_id.into())),
            ("EncryptionContext".into(), context),
            (name.into(), Json::String(value.into())),
        ]))
    }

    /// Returns a request to KMS in the Region of the secret.
    fn request<'n>(self, operation: &'n str, input: Json<'n>) -> Result<Nested<'n>, Failure> {
        Ok(Nested {
            region: Some(SecretName::of_arn(self.arn).ok_or(INVALID_ARN)?.region),
            ..Nested::kms(PRINCIPAL, operation, input)
        })
    }
}

/// Returns whether `key_id` selects the AWS managed key by its alias.
pub(super) fn is_default(key_id: Option<&str>) -> bool {
    key_id.is_none_or(|id| id.rsplit(':').next() == Some(DEFAULT_KEY))
}

fn associated_data(value: &SecretValueRecord) -> Vec<u8> {
    let kind = [u8::from(value.is_binary)];
    [
        b"strongroom secret value v1",
        &kind[..],
        value.version_id.as_bytes(),
    ]
    .concat()
}

/// Returns the encryption context of a version's data key.
pub fn context<'c>(arn: &'c str, version_id: &'c str) -> [(&'c str, &'c str); 2] {
    [("SecretARN", arn), ("SecretVersionId", version_id)]
}

/// Decrypts `value` with its data key.
pub fn open(
    value: &SecretValueRecord,
    data_key: &[u8; aead::KEY_BYTES],
) -> Result<Secret<Vec<u8>>, Failure> {
    aead::open(data_key, &NONCE, &associated_data(value), &value.ciphertext)
        .map_err(|_| Unreadable.into())
}

fn data_key(plaintext: Option<PlaintextType>) -> Result<DataKey, Failure> {
    let key = plaintext.and_then(|plaintext| DataKey::from_slice(plaintext.0.expose()));
    Ok(key.ok_or(INCOMPLETE_RESPONSE)?)
}

fn decryption_failure(failure: Failure) -> Failure {
    relay(
        failure,
        SecretsException::DecryptionFailure,
        text::cannot_decrypt,
    )
}

fn encryption_failure(failure: Failure) -> Failure {
    if failure.refusal().exception == KmsException::NotFound.into() {
        let exception = SecretsException::InvalidParameter;
        return relay(failure, exception, text::invalid_key);
    }
    relay(
        failure,
        SecretsException::EncryptionFailure,
        text::cannot_encrypt,
    )
}

/// Converts an error of KMS into one of Secrets Manager.
fn relay(failure: Failure, exception: SecretsException, message: fn(&str) -> String) -> Failure {
    let Failure::Refused(refusal) = &failure else {
        return failure;
    };
    match refusal.exception {
        Exception::Kms(KmsException::AccessDenied) => {
            refuse_with(KmsException::AccessDenied, text::KMS_DENIED)
        }
        Exception::Kms(KmsException::Throttling) => failure,
        other if other.status() >= 500 => failure,
        other => {
            let cause = refusal.message.as_deref().unwrap_or(other.name());
            refuse_with(exception, message(cause))
        }
    }
}
