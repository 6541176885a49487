//! The operations that generate a data key or data key pair and encrypt it under a symmetric key.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    CiphertextType, DataKeyPairSpec, DataKeySpec, EncryptionContextType,
    GenerateDataKeyPairRequest, GenerateDataKeyPairResponse,
    GenerateDataKeyPairWithoutPlaintextRequest, GenerateDataKeyPairWithoutPlaintextResponse,
    GenerateDataKeyRequest, GenerateDataKeyResponse, GenerateDataKeyWithoutPlaintextRequest,
    GenerateDataKeyWithoutPlaintextResponse, NumberOfBytesType, PublicKeyType,
};
use strongroom_aws::text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeySpec, KeyUsage};
use strongroom_key_protocol::command;
use strongroom_key_protocol::key::{MaterialId, Spec};

use super::cipher::{Cipher, cipher_in_use, require_usable};
use super::cryptography::{
    await_reply, canonical_context, check_context, encryption_keys, key_arn, material_id,
    usable_key, would_have_succeeded,
};
use super::key_stores;
use super::recipient::{self, Audience};
use super::turns;

/// KMS API, GenerateDataKey.
pub(super) struct GenerateDataKey;

impl Operation for GenerateDataKey {
    type Input = GenerateDataKeyRequest;
    type Output = GenerateDataKeyResponse;

    fn check(input: &GenerateDataKeyRequest) -> Result<(), Refusal> {
        data_key_length(input.key_spec, input.number_of_bytes)?;
        check_context(input.encryption_context.as_ref())?;
        recipient::check(input.recipient.as_ref())
    }

    fn targets(input: &GenerateDataKeyRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        encryption_keys(keys, None, input.encryption_context.as_ref());
        keys.recipient(input.recipient.as_ref());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GenerateDataKeyResponse, Failure> {
        let input = request.input();
        let audience = Audience::of(request.call(), input.recipient.as_ref())?;
        let sealing = Sealing::begin(&request, input.encryption_context.as_ref())?;
        let length = data_key_length(input.key_spec, input.number_of_bytes)?;
        let (context, recipient) = (&sealing.context, audience.key());
        let (plaintext, ciphertext) = match &sealing.cipher {
            Cipher::Token(token) => {
                let command = command::GenerateDataKey {
                    token,
                    context,
                    length,
                    recipient,
                };
                let made = await_reply(request.core().key_process.call(&command)).await?;
                (made.plaintext, made.ciphertext)
            }
            Cipher::Store(key) => key.generate_data_key(context, length, recipient).await?,
        };
        turns::confirm_output(&request, sealing.key).await?;
        would_have_succeeded(input.dry_run)?;
        let shown = audience.show(plaintext);
        Ok(GenerateDataKeyResponse {
            ciphertext_blob: Some(CiphertextType(ciphertext)),
            plaintext: shown.plaintext,
            key_id: Some(key_arn(sealing.key)),
            ciphertext_for_recipient: shown.for_recipient,
            key_material_id: audience.is_caller().then(|| material_id(sealing.material)),
        })
    }
}

/// KMS API, GenerateDataKeyWithoutPlaintext. The plaintext stays in the key process, unless the key
/// is in a custom key store.
pub(super) struct GenerateDataKeyWithoutPlaintext;

impl Operation for GenerateDataKeyWithoutPlaintext {
    type Input = GenerateDataKeyWithoutPlaintextRequest;
    type Output = GenerateDataKeyWithoutPlaintextResponse;

    fn check(input: &GenerateDataKeyWithoutPlaintextRequest) -> Result<(), Refusal> {
        data_key_length(input.key_spec, input.number_of_bytes)?;
        check_context(input.encryption_context.as_ref())
    }

    fn targets(input: &GenerateDataKeyWithoutPlaintextRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        encryption_keys(keys, None, input.encryption_context.as_ref());
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<GenerateDataKeyWithoutPlaintextResponse, Failure> {
        let input = request.input();
        let sealing = Sealing::begin(&request, input.encryption_context.as_ref())?;
        let length = data_key_length(input.key_spec, input.number_of_bytes)?;
        let context = &sealing.context;
        let ciphertext = match &sealing.cipher {
            Cipher::Token(token) => {
                let command = command::GenerateDataKeyWithoutPlaintext {
                    token,
                    context,
                    length,
                };
                await_reply(request.core().key_process.call(&command))
                    .await?
                    .ciphertext
            }
            Cipher::Store(key) => key.generate_data_key(context, length, &[]).await?.1,
        };
        turns::confirm_output(&request, sealing.key).await?;
        would_have_succeeded(input.dry_run)?;
        Ok(GenerateDataKeyWithoutPlaintextResponse {
            ciphertext_blob: Some(CiphertextType(ciphertext)),
            key_id: Some(key_arn(sealing.key)),
            key_material_id: Some(material_id(sealing.material)),
        })
    }
}

/// KMS API, GenerateDataKeyPair.
pub(super) struct GenerateDataKeyPair;

impl Operation for GenerateDataKeyPair {
    type Input = GenerateDataKeyPairRequest;
    type Output = GenerateDataKeyPairResponse;

    fn check(input: &GenerateDataKeyPairRequest) -> Result<(), Refusal> {
        check_context(input.encryption_context.as_ref())?;
        recipient::check(input.recipient.as_ref())
    }

    fn targets(input: &GenerateDataKeyPairRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        encryption_keys(keys, None, input.encryption_context.as_ref());
        keys.one("kms:datakeypairspec", input.key_pair_spec.as_str());
        keys.recipient(input.recipient.as_ref());
    }

    async fn run(
        mut request: Authorized<'_, Self>,
    ) -> Result<GenerateDataKeyPairResponse, Failure> {
        let input = request.input();
        turns::to_generate(&mut request, key_spec(input.key_pair_spec)).await?;
        let audience = Audience::of(request.call(), input.recipient.as_ref())?;
        let sealing = Sealing::begin(&request, input.encryption_context.as_ref())?;
        let command = command::GenerateDataKeyPair {
            token: sealing.token()?,
            context: &sealing.context,
            spec: pair_spec(&request, input.key_pair_spec)?,
            recipient: audience.key(),
        };
        let made = await_reply(request.core().key_process.call(&command)).await?;
        turns::confirm_output(&request, sealing.key).await?;
        would_have_succeeded(input.dry_run)?;
        let shown = audience.show(made.plaintext);
        Ok(GenerateDataKeyPairResponse {
            private_key_ciphertext_blob: Some(CiphertextType(made.ciphertext)),
            private_key_plaintext: shown.plaintext,
            public_key: Some(PublicKeyType(made.public)),
            key_id: Some(key_arn(sealing.key)),
            key_pair_spec: Some(input.key_pair_spec),
            ciphertext_for_recipient: shown.for_recipient,
            // KMS API, GenerateDataKeyPair: unlike GenerateDataKey, it also returns the material ID
            // if the request has a recipient.
            key_material_id: Some(material_id(sealing.material)),
        })
    }
}

/// KMS API, GenerateDataKeyPairWithoutPlaintext. The private half stays in the key process.
pub(super) struct GenerateDataKeyPairWithoutPlaintext;

impl Operation for GenerateDataKeyPairWithoutPlaintext {
    type Input = GenerateDataKeyPairWithoutPlaintextRequest;
    type Output = GenerateDataKeyPairWithoutPlaintextResponse;

    fn check(input: &GenerateDataKeyPairWithoutPlaintextRequest) -> Result<(), Refusal> {
        check_context(input.encryption_context.as_ref())
    }

    fn targets(input: &GenerateDataKeyPairWithoutPlaintextRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        encryption_keys(keys, None, input.encryption_context.as_ref());
        keys.one("kms:datakeypairspec", input.key_pair_spec.as_str());
    }

    async fn run(
        mut request: Authorized<'_, Self>,
    ) -> Result<GenerateDataKeyPairWithoutPlaintextResponse, Failure> {
        let input = request.input();
        turns::to_generate(&mut request, key_spec(input.key_pair_spec)).await?;
        let sealing = Sealing::begin(&request, input.encryption_context.as_ref())?;
        let command = command::GenerateDataKeyPairWithoutPlaintext {
            token: sealing.token()?,
            context: &sealing.context,
            spec: pair_spec(&request, input.key_pair_spec)?,
        };
        let made = await_reply(request.core().key_process.call(&command)).await?;
        turns::confirm_output(&request, sealing.key).await?;
        would_have_succeeded(input.dry_run)?;
        Ok(GenerateDataKeyPairWithoutPlaintextResponse {
            private_key_ciphertext_blob: Some(CiphertextType(made.ciphertext)),
            public_key: Some(PublicKeyType(made.public)),
            key_id: Some(key_arn(sealing.key)),
            key_pair_spec: Some(input.key_pair_spec),
            key_material_id: Some(material_id(sealing.material)),
        })
    }
}

/// The inputs for encrypting a data key: a symmetric key's current material and the canonical
/// context.
struct Sealing<'k> {
    key: &'k Key,
    material: &'k MaterialId,
    cipher: Cipher<'k>,
    context: Vec<u8>,
}

impl<'k> Sealing<'k> {
    fn begin<O: Operation>(
        request: &'k Authorized<'_, O>,
        context: Option<&EncryptionContextType>,
    ) -> Result<Self, Failure> {
        require_usable(request.core(), request.key()?)?;
        let key = usable_key(request, KeyUsage::EncryptDecrypt)?;
        // `None` means SYMMETRIC_DEFAULT, so this refuses asymmetric keys.
        key.require_encryption_algorithm(None)?;
        let (material, cipher) = cipher_in_use(request, key)?;
        Ok(Self {
            key,
            material,
            cipher,
            context: canonical_context(context),
        })
    }

    /// Returns the key's token (its encrypted material), with which the key process generates a
    /// data key pair. Refuses a key in a custom key store, which cannot generate pairs.
    fn token(&self) -> Result<&'k [u8], Failure> {
        key_stores::require_none(self.key)?;
        Ok(self.key.material_in_use()?.1)
    }
}

/// KMS API, GenerateDataKey: exactly one of KeySpec and NumberOfBytes.
fn data_key_length(
    spec: Option<DataKeySpec>,
    bytes: Option<NumberOfBytesType>,
) -> Result<u16, Refusal> {
    let length = match (spec, bytes) {
        (Some(DataKeySpec::Aes128), None) => Some(16),
        (Some(DataKeySpec::Aes256), None) => Some(32),
        (None, Some(NumberOfBytesType(length))) => u16::try_from(length).ok(),
        (Some(_), Some(_)) | (None, None) => None,
    };
    length.ok_or_else(|| Refusal::new(KmsException::Validation, text::NUMBER_OF_BYTES_OR_KEY_SPEC))
}

/// Converts `spec` for the key process. Refuses a spec that the request's Region does not offer.
fn pair_spec<O: Operation>(
    request: &Authorized<'_, O>,
    spec: DataKeyPairSpec,
) -> Result<Spec, Failure> {
    let region = &request.call().region;
    let pair = key_spec(spec);
    if pair.is_offered_in(region) {
        return Ok(pair.token());
    }
    Err(refuse_with(
        KmsException::UnsupportedOperation,
        text::pair_spec_not_offered(spec.as_str(), region.as_str()),
    ))
}

/// Returns the KMS key spec that corresponds to a data key pair spec.
fn key_spec(spec: DataKeyPairSpec) -> KeySpec {
    match spec {
        DataKeyPairSpec::Rsa2048 => KeySpec::Rsa2048,
        DataKeyPairSpec::Rsa3072 => KeySpec::Rsa3072,
        DataKeyPairSpec::Rsa4096 => KeySpec::Rsa4096,
        DataKeyPairSpec::EccNistP256 => KeySpec::EccNistP256,
        DataKeyPairSpec::EccNistP384 => KeySpec::EccNistP384,
        DataKeyPairSpec::EccNistP521 => KeySpec::EccNistP521,
        DataKeyPairSpec::EccSecgP256k1 => KeySpec::EccSecgP256k1,
        DataKeyPairSpec::Sm2 => KeySpec::Sm2,
        DataKeyPairSpec::EccNistEdwards25519 => KeySpec::EccNistEdwards25519,
        DataKeyPairSpec::MlKem512 => KeySpec::MlKem512,
        DataKeyPairSpec::MlKem768 => KeySpec::MlKem768,
        DataKeyPairSpec::MlKem1024 => KeySpec::MlKem1024,
        DataKeyPairSpec::MlDsa44 => KeySpec::MlDsa44,
        DataKeyPairSpec::MlDsa65 => KeySpec::MlDsa65,
        DataKeyPairSpec::MlDsa87 => KeySpec::MlDsa87,
    }
}

#[cfg(test)]
mod tests;
