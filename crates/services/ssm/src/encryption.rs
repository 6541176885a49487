//! Encrypts SecureString values. A standard value is a KMS ciphertext, and an advanced one is a
//! message of the AWS Encryption SDK. Clients can read and decrypt both themselves.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::kms::{DecryptResponse, EncryptResponse, GenerateDataKeyResponse};
use strongroom_aws::shape::Shape;
use strongroom_aws::ssm::SsmException::InvalidKeyId;
use strongroom_base::Secret;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, Unreadable, refuse_with};
use strongroom_core::request::nested::Nested;
use strongroom_envelope::{DataKey, Draft, EncryptedDataKey, Message, Suite};
use strongroom_service_kms::uses;

use crate::records::{Tier, Version};

/// The key of the encryption context, whose value is the parameter's ARN.
pub const CONTEXT_KEY: &str = "PARAMETER_ARN";
pub(crate) const DEFAULT_KEY: &str = "alias/aws/ssm";
/// KMS API, Encrypt: the longest Plaintext, and thus the longest standard value.
pub(crate) const DIRECT_BYTES_MAX: usize = 4096;
const PRINCIPAL: &str = "ssm.amazonaws.com";
/// Stands for a plaintext or ciphertext, which no policy depends on.
const PLACEHOLDER: &str = "AA==";
/// The default of the Encryption SDK.
const FRAME_BYTES: u32 = 4096;
const INCOMPLETE_RESPONSE: Cause = Cause::Invariant("a KMS response lacks a member");

/// Uses one KMS key for one parameter, with the permissions of a caller.
pub(crate) struct Keyring<'k> {
    pub call: &'k Call<'k>,
    pub arn: &'k str,
    pub key_id: &'k str,
}

impl Keyring<'_> {
    /// Returns the ARN of the key, and the encrypted `value` in base64.
    pub(crate) async fn encrypt(
        &self,
        tier: Tier,
        value: &str,
    ) -> Result<(String, String), Failure> {
        let (key_arn, ciphertext) = match tier {
            Tier::Standard => self.encrypt_directly(value).await?,
            Tier::Advanced => self.encrypt_message(value).await?,
        };
        Ok((key_arn, STANDARD.encode(ciphertext)))
    }

    pub(crate) async fn decrypt(&self, version: &Version) -> Result<Secret<String>, Failure> {
        let blob = match version.tier {
            Tier::Standard => Cow::Borrowed(version.value.as_str()),
            Tier::Advanced => STANDARD.encode(kms_ciphertext(version)?).into(),
        };
        let response: DecryptResponse = self.call_kms("Decrypt", "CiphertextBlob", &blob).await?;
        Ok(open(
            version,
            response.plaintext.ok_or(INCOMPLETE_RESPONSE)?.0.expose(),
        )?)
    }

    async fn encrypt_directly(&self, value: &str) -> Result<(String, Vec<u8>), Failure> {
        let plaintext = Secret::new(STANDARD.encode(value));
        let response: EncryptResponse = self
            .call_kms("Encrypt", "Plaintext", plaintext.expose())
            .await?;
        let (key, blob) = response
            .key_id
            .zip(response.ciphertext_blob)
            .ok_or(INCOMPLETE_RESPONSE)?;
        Ok((key.into_string(), blob.0))
    }

    async fn encrypt_message(&self, value: &str) -> Result<(String, Vec<u8>), Failure> {
        let response: GenerateDataKeyResponse = self
            .call_kms("GenerateDataKey", "KeySpec", "AES_256")
            .await?;
        let (key, blob) = response
            .key_id
            .zip(response.ciphertext_blob)
            .ok_or(INCOMPLETE_RESPONSE)?;
        let data_key = response
            .plaintext
            .and_then(|key| DataKey::from_slice(key.0.expose()))
            .ok_or(INCOMPLETE_RESPONSE)?;
        let wrapped = vec![EncryptedDataKey {
            provider_id: "aws-kms".to_owned(),
            provider_info: key.as_str().into(),
            ciphertext: blob.0,
        }];
        let (random, mut message) = (&*self.call.core.env.random, Vec::new());
        let context = [(CONTEXT_KEY.to_owned(), self.arn.to_owned())].into();
        Draft::new(Suite::Committed, context)
            .map(|draft| draft.with_frames_of(FRAME_BYTES))
            .and_then(|draft| {
                draft.seal(
                    random,
                    &data_key,
                    wrapped,
                    &mut value.as_bytes(),
                    &mut message,
                )
            })
            .map_err(|_| Cause::Encoding("the value of a parameter"))?;
        Ok((key.into_string(), message))
    }

    /// Checks that [`Self::encrypt`] is allowed, without using the key.
    pub(crate) async fn require_encryption(&self, tier: Tier) -> Result<(), Failure> {
        let result = match tier {
            Tier::Standard => {
                let input = self.input("Plaintext", PLACEHOLDER);
                uses::require_encryption(&self.unsent("Encrypt")?, &input).await
            }
            Tier::Advanced => {
                let (call, input) = (
                    self.unsent("GenerateDataKey")?,
                    self.input("KeySpec", "AES_256"),
                );
                uses::require_data_keys(&call, &input).await.map(drop)
            }
        };
        result.map_err(|failure| relay(self.arn, failure))
    }

    /// Checks that [`Self::decrypt`] is allowed, without using the key.
    pub(crate) async fn require_decryption(&self) -> Result<(), Failure> {
        let input = self.input("CiphertextBlob", PLACEHOLDER);
        let result = uses::require_decryption(&self.unsent("Decrypt")?, &input).await;
        result.map(drop).map_err(|failure| relay(self.arn, failure))
    }

    fn unsent(&self, operation: &'static str) -> Result<Call<'_>, Failure> {
        let request = Nested::kms(PRINCIPAL, operation, Json::Null);
        let (call, _) = request.prepare(self.call, self.call.request_id)?;
        Ok(call)
    }

    async fn call_kms<Response: Shape>(
        &self,
        operation: &str,
        member: &str,
        value: &str,
    ) -> Result<Response, Failure> {
        Nested::kms(PRINCIPAL, operation, self.input(member, value))
            .send(self.call)
            .await
            .map_err(|failure| relay(self.arn, failure))
    }

    /// Returns the input of a KMS call, with one `member` besides the key and the context.
    fn input<'i>(&'i self, member: &'i str, value: &'i str) -> Json<'i> {
        let context = vec![(CONTEXT_KEY.into(), Json::String(self.arn.into()))];
        Json::Object(vec![
            ("KeyId".into(), Json::String(self.key_id.into())),
            ("EncryptionContext".into(), Json::Object(context)),
            (member.into(), Json::String(value.into())),
        ])
    }
}

/// Returns the part of an encrypted version that KMS decrypts: its value, or its data key.
pub fn kms_ciphertext(version: &Version) -> Result<Vec<u8>, Unreadable> {
    let bytes = STANDARD.decode(&version.value).map_err(|_| Unreadable)?;
    if version.tier == Tier::Standard {
        return Ok(bytes);
    }
    let message = Message::read(bytes.as_slice()).map_err(|_| Unreadable)?;
    Ok(message
        .data_keys()
        .first()
        .ok_or(Unreadable)?
        .ciphertext
        .clone())
}

/// Returns the value of an encrypted version, given the plaintext of its [`kms_ciphertext`].
pub fn open(version: &Version, plaintext: &[u8]) -> Result<Secret<String>, Unreadable> {
    if version.tier == Tier::Standard {
        return text(plaintext);
    }
    let bytes = STANDARD.decode(&version.value).map_err(|_| Unreadable)?;
    let data_key = DataKey::from_slice(plaintext).ok_or(Unreadable)?;
    let mut value = Secret::new(Vec::with_capacity(bytes.len()));
    Message::read(bytes.as_slice())
        .and_then(|message| message.open(&data_key, value.expose_mut()))
        .map_err(|_| Unreadable)?;
    text(value.expose())
}

fn text(bytes: &[u8]) -> Result<Secret<String>, Unreadable> {
    let text = str::from_utf8(bytes).map_err(|_| Unreadable)?;
    Ok(Secret::new(text.to_owned()))
}

/// Converts the errors of KMS about the key itself.
fn relay(arn: &str, failure: Failure) -> Failure {
    let Failure::Refused(refusal) = &failure else {
        return failure;
    };
    let exception = refusal.exception;
    let kept = [
        KmsException::AccessDenied.into(),
        KmsException::Throttling.into(),
    ];
    if exception.status() >= 500 || kept.contains(&exception) {
        return failure;
    }
    let cause = refusal.message.as_deref().unwrap_or(exception.name());
    refuse_with(
        InvalidKeyId,
        format!(
            "A version of {arn} needs an enabled, symmetric KMS key, which KeyId selects: {cause}"
        ),
    )
}
