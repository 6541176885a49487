//! The operations that establish a shared secret: DeriveSharedSecret, Encapsulate and Decapsulate.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    CiphertextType, DecapsulateRequest, DecapsulateResponse, DeriveSharedSecretRequest,
    DeriveSharedSecretResponse, EncapsulateRequest, EncapsulateResponse, PlaintextType,
};
use strongroom_aws::text;
use strongroom_base::Secret;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::{KeySpec, KeyUsage};
use strongroom_key_protocol::command;

use super::cryptography::{
    await_reply, key_arn, material_in_use, usable_key, would_have_succeeded,
};
use super::recipient::{self, Audience};

/// KMS API, DeriveSharedSecret. ECDH is the only algorithm.
pub(super) struct DeriveSharedSecret;

impl Operation for DeriveSharedSecret {
    type Input = DeriveSharedSecretRequest;
    type Output = DeriveSharedSecretResponse;

    fn check(input: &DeriveSharedSecretRequest) -> Result<(), Refusal> {
        recipient::check(input.recipient.as_ref())
    }

    fn targets(input: &DeriveSharedSecretRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let algorithm = input.key_agreement_algorithm;
        keys.one("kms:keyagreementalgorithm", algorithm.as_str());
        keys.recipient(input.recipient.as_ref());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DeriveSharedSecretResponse, Failure> {
        let input = request.input();
        let audience = Audience::of(request.call(), input.recipient.as_ref())?;
        let key = usable_key(&request, KeyUsage::KeyAgreement)?;
        let (_, token) = material_in_use(&request, key)?;
        let command = command::DeriveSharedSecret {
            token,
            public: &input.public_key.0,
            recipient: audience.key(),
        };
        let derived = await_reply(request.core().key_process.call(&command)).await?;
        would_have_succeeded(input.dry_run)?;
        let shown = audience.show(derived.plaintext);
        Ok(DeriveSharedSecretResponse {
            key_id: Some(key_arn(key)),
            shared_secret: shown.plaintext,
            ciphertext_for_recipient: shown.for_recipient,
            key_agreement_algorithm: Some(input.key_agreement_algorithm),
            key_origin: Some(key.record.origin.wire()),
        })
    }
}

/// KMS API, Encapsulate. ML_KEM is the only algorithm.
pub(super) struct Encapsulate;

impl Operation for Encapsulate {
    type Input = EncapsulateRequest;
    type Output = EncapsulateResponse;

    fn targets(input: &EncapsulateRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let algorithm = input.encapsulation_algorithm;
        keys.one("kms:encapsulationalgorithm", algorithm.as_str());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<EncapsulateResponse, Failure> {
        let input = request.input();
        let key = usable_key(&request, KeyUsage::EncapsulateDecapsulate)?;
        let (_, token) = material_in_use(&request, key)?;
        let command = command::Encapsulate { token };
        let made = await_reply(request.core().key_process.call(&command)).await?;
        would_have_succeeded(input.dry_run)?;
        let secret = Secret::new(made.secret.expose().to_vec());
        Ok(EncapsulateResponse {
            key_id: Some(key_arn(key)),
            shared_secret: Some(PlaintextType(secret)),
            shared_secret_ciphertext_blob: Some(CiphertextType(made.ciphertext)),
            encapsulation_algorithm: Some(input.encapsulation_algorithm),
        })
    }
}

/// KMS API, Decapsulate. A ciphertext for another key yields a pseudo-random secret instead of an
/// error (FIPS 203, implicit rejection).
pub(super) struct Decapsulate;

impl Operation for Decapsulate {
    type Input = DecapsulateRequest;
    type Output = DecapsulateResponse;

    fn targets(input: &DecapsulateRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let algorithm = input.encapsulation_algorithm;
        keys.one("kms:encapsulationalgorithm", algorithm.as_str());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DecapsulateResponse, Failure> {
        let input = request.input();
        let key = usable_key(&request, KeyUsage::EncapsulateDecapsulate)?;
        let ciphertext = &input.shared_secret_ciphertext_blob.0;
        require_length(key.record.spec, ciphertext)?;
        let (_, token) = material_in_use(&request, key)?;
        let command = command::Decapsulate { token, ciphertext };
        let opened = await_reply(request.core().key_process.call(&command)).await?;
        would_have_succeeded(input.dry_run)?;
        Ok(DecapsulateResponse {
            key_id: Some(key_arn(key)),
            shared_secret: Some(PlaintextType(opened.plaintext)),
            encapsulation_algorithm: Some(input.encapsulation_algorithm),
        })
    }
}

/// Refuses a ciphertext whose length is wrong for `spec`. Any ciphertext of the right length
/// decapsulates.
fn require_length(spec: KeySpec, ciphertext: &[u8]) -> Result<(), Failure> {
    let found = ciphertext.len();
    match spec.encapsulated_bytes() {
        Some(expected) if expected != found => {
            let text = text::encapsulated_length(spec.wire().as_str(), expected, found);
            Err(refuse_with(KmsException::InvalidCiphertext, text))
        }
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
