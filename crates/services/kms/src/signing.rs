//! Sign and Verify, and the message types that each algorithm accepts.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{
    BooleanType, CiphertextType, MessageType, SignRequest, SigningAlgorithmSpec, VerifyRequest,
};
use strongroom_aws::text;
use strongroom_aws::transit::versions::{SignResponse, VerifyResponse};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeyUsage;
use strongroom_core::storage::spec::signature_scheme;
use strongroom_key_protocol::command;
use strongroom_key_protocol::scheme::{SignatureInput, SignatureScheme};

use super::cryptography::{
    await_reply, key_arn, material_in_use, usable_key, would_have_succeeded,
};
use super::key_stores::TokenSigner;
use super::{turns, versions};

/// KMS API, Sign.
pub(super) struct Sign;

impl Operation for Sign {
    type Input = SignRequest;
    type Output = SignResponse;

    fn targets(input: &SignRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        signing_keys(keys, input.signing_algorithm, input.message_type);
    }

    async fn run(mut request: Authorized<'_, Self>) -> Result<SignResponse, Failure> {
        turns::to_use_key(&mut request).await?;
        let input = request.input();
        let message = input.message.0.expose();
        let signing = Signing::begin(
            &request,
            input.signing_algorithm,
            input.message_type,
            message,
        )?;
        let signature = match &signing.signer {
            Signer::KeyProcess(token) => {
                let command = command::Sign {
                    token,
                    scheme: signing.scheme,
                    input: signing.input,
                    message,
                };
                await_reply(request.core().key_process.call(&command))
                    .await?
                    .signature
            }
            Signer::Store(signer) => signer.sign(signing.scheme, signing.input, message).await?,
        };
        turns::confirm_output(&request, signing.key).await?;
        would_have_succeeded(input.dry_run)?;
        Ok(SignResponse {
            key_id: Some(key_arn(signing.key)),
            signature: Some(CiphertextType(signature)),
            signing_algorithm: Some(input.signing_algorithm),
            key_version: versions::reported(request.call(), signing.key)?,
        })
    }
}

/// KMS API, Verify. An invalid signature is reported as an exception, never as
/// `SignatureValid: false`.
pub(super) struct Verify;

impl Operation for Verify {
    type Input = VerifyRequest;
    type Output = VerifyResponse;

    fn targets(input: &VerifyRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        signing_keys(keys, input.signing_algorithm, input.message_type);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<VerifyResponse, Failure> {
        let input = request.input();
        let message = input.message.0.expose();
        let signing = Signing::begin(
            &request,
            input.signing_algorithm,
            input.message_type,
            message,
        )?;
        let signature = &input.signature.0;
        match &signing.signer {
            Signer::KeyProcess(token) => {
                let command = command::Verify {
                    token,
                    scheme: signing.scheme,
                    input: signing.input,
                    message,
                    signature,
                };
                await_reply(request.core().key_process.call(&command)).await?;
            }
            Signer::Store(signer) => {
                signer.verify(signing.scheme, signing.input, message, signature)?
            }
        }
        would_have_succeeded(input.dry_run)?;
        Ok(VerifyResponse {
            key_id: Some(key_arn(signing.key)),
            signature_valid: Some(BooleanType(true)),
            signing_algorithm: Some(input.signing_algorithm),
            key_version: versions::reported(request.call(), signing.key)?,
        })
    }
}

/// Sets the condition keys kms:SigningAlgorithm and kms:MessageType. The latter defaults to RAW
/// (KMS API, Sign).
fn signing_keys(
    keys: &mut Keys<'_>,
    algorithm: SigningAlgorithmSpec,
    message_type: Option<MessageType>,
) {
    keys.one("kms:signingalgorithm", algorithm.as_str());
    let message_type = message_type.unwrap_or(MessageType::Raw);
    keys.one("kms:messagetype", message_type.as_str());
}

/// The validated inputs of Sign and Verify: a key, an algorithm and a message type that are
/// compatible.
struct Signing<'k> {
    key: &'k Key,
    signer: Signer<'k>,
    scheme: SignatureScheme,
    input: SignatureInput,
}

/// The backend that holds the private key.
enum Signer<'k> {
    /// The key process, with the key's token: its material, encrypted under a domain key.
    KeyProcess(&'k [u8]),
    Store(TokenSigner<'k>),
}

impl<'k> Signing<'k> {
    fn begin<O: Operation>(
        request: &'k Authorized<'_, O>,
        algorithm: SigningAlgorithmSpec,
        message_type: Option<MessageType>,
        message: &[u8],
    ) -> Result<Self, Failure> {
        let key = usable_key(request, KeyUsage::SignVerify)?;
        key.require_signing_algorithm(algorithm)?;
        let message_type = message_type.unwrap_or(MessageType::Raw);
        let input = signature_input(key, algorithm, message_type, message)?;
        let signer = match TokenSigner::of(request.core(), key)? {
            Some(signer) => {
                signer.note(request.call());
                Signer::Store(signer)
            }
            None => Signer::KeyProcess(material_in_use(request, key)?.1),
        };
        Ok(Self {
            key,
            signer,
            scheme: signature_scheme(algorithm),
            input,
        })
    }
}

/// Returns how the key process must interpret `message`. Refuses a message type or length that the
/// algorithm does not accept.
fn signature_input(
    key: &Key,
    algorithm: SigningAlgorithmSpec,
    message_type: MessageType,
    message: &[u8],
) -> Result<SignatureInput, Failure> {
    let invalid = |text: String| Err(refuse_with(KmsException::Validation, text));
    let Some(form) = message_form(algorithm, message_type) else {
        return invalid(incompatible(key, algorithm, message_type));
    };
    if form.length.is_none_or(|length| length == message.len()) {
        return Ok(form.input);
    }
    invalid(match message_type {
        MessageType::ExternalMu => text::external_mu_length(algorithm.as_str()),
        MessageType::Raw | MessageType::Digest | MessageType::PreHash => {
            text::digest_length(algorithm.as_str())
        }
    })
}

/// Returns the error message for an unsupported message type. It names the key spec if none of the
/// key's algorithms accepts that type, and otherwise the algorithm.
fn incompatible(key: &Key, algorithm: SigningAlgorithmSpec, message_type: MessageType) -> String {
    let spec = key.record.spec;
    let mut others = spec.signing_algorithms().iter();
    if others.any(|other| message_form(*other, message_type).is_some()) {
        return text::message_type_without_algorithm(message_type.as_str(), algorithm.as_str());
    }
    text::message_type_without_key_spec(message_type.as_str(), spec.wire().as_str())
}

/// The form in which an algorithm accepts a message.
struct MessageForm {
    input: SignatureInput,
    /// The required length in bytes, if it is fixed.
    length: Option<usize>,
}

/// Returns the form of a message of this type, or `None` if `algorithm` does not accept the type
/// (KMS API, Sign, MessageType).
fn message_form(algorithm: SigningAlgorithmSpec, message_type: MessageType) -> Option<MessageForm> {
    use SigningAlgorithmSpec as Algorithm;
    let message = |length| MessageForm {
        input: SignatureInput::Message,
        length,
    };
    match (message_type, algorithm) {
        // Ed25519ph hashes its input, so the client's digest is the message and is hashed again
        // (RFC 8032 §5.1).
        (MessageType::Digest, Algorithm::Ed25519PhSha512) => Some(message(Some(64))),
        (MessageType::PreHash, Algorithm::Ed25519PhSha512) => Some(MessageForm {
            input: SignatureInput::Digest,
            length: Some(64),
        }),
        (MessageType::Raw, _) => Some(message(None)),
        (MessageType::Digest, _) => Some(MessageForm {
            input: SignatureInput::Digest,
            length: Some(digest_length(algorithm)?),
        }),
        (MessageType::ExternalMu, Algorithm::MlDsaShake256) => Some(MessageForm {
            input: SignatureInput::ExternalMu,
            length: Some(64),
        }),
        (MessageType::ExternalMu | MessageType::PreHash, _) => None,
    }
}

/// Returns the length in bytes of the digest that `algorithm` signs, if it signs one.
fn digest_length(algorithm: SigningAlgorithmSpec) -> Option<usize> {
    use SigningAlgorithmSpec as Algorithm;
    match algorithm {
        Algorithm::RsassaPkcs1V15Sha256
        | Algorithm::RsassaPssSha256
        | Algorithm::EcdsaSha256
        | Algorithm::Sm2Dsa => Some(32),
        Algorithm::RsassaPkcs1V15Sha384 | Algorithm::RsassaPssSha384 | Algorithm::EcdsaSha384 => {
            Some(48)
        }
        Algorithm::RsassaPkcs1V15Sha512 | Algorithm::RsassaPssSha512 | Algorithm::EcdsaSha512 => {
            Some(64)
        }
        Algorithm::Ed25519Sha512 | Algorithm::Ed25519PhSha512 | Algorithm::MlDsaShake256 => None,
    }
}

#[cfg(test)]
mod tests;
