//! Verifies the RSA-PSS signatures of Vault, whose salt is by default as long as the key allows.

use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::kms::{SigningAlgorithmSpec, VerifyRequest};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Cause, Failure, refuse};
use strongroom_core::operation::Input;
use strongroom_core::storage::records::KeyUsage;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa;
use strongroom_key_protocol::command;

use crate::cryptography::{await_reply, material_in_use, usable_key};
use crate::key_stores::token_public_key;
use crate::signing::Verify;

/// The optional input member of [`VerifyPss`] that demands one salt length, in bytes.
pub const SALT_LENGTH: &str = "SaltLength";

/// A handler of Verify for a digest. It accepts a salt of any length, unless the request has
/// [`SALT_LENGTH`].
pub struct VerifyPss;

impl Operation for VerifyPss {
    type Input = VerifyRequest;
    type Output = NoOutput;

    fn targets(input: &VerifyRequest) -> Vec<Target<'_>> {
        Verify::targets(input)
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        Verify::condition_keys(input, index, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (input, key) = (request.input(), usable_key(&request, KeyUsage::SignVerify)?);
        key.require_signing_algorithm(input.signing_algorithm)?;
        let hash = match input.signing_algorithm {
            SigningAlgorithmSpec::RsassaPssSha256 => Hash::Sha256,
            SigningAlgorithmSpec::RsassaPssSha384 => Hash::Sha384,
            SigningAlgorithmSpec::RsassaPssSha512 => Hash::Sha512,
            other => return Err(key.incompatible(other.as_str())),
        };
        let spki = match token_public_key(key) {
            Some(spki) => spki.to_vec(),
            None => {
                let (_, token) = material_in_use(&request, key)?;
                let command = command::GetPublicKey { token };
                await_reply(request.core().key_process.call(&command))
                    .await?
                    .der
            }
        };
        let public = rsa::public_numbers(&spki)
            .and_then(|(modulus, exponent)| rsa::PublicKey::from_numbers(modulus, exponent))
            .map_err(|_| Cause::Reply("an invalid public key"))?;
        let (digest, signature) = (input.message.0.expose(), &input.signature.0);
        let demanded = match &request.call().input {
            Input::Json(input) => input.get(SALT_LENGTH),
            Input::Cbor(_) | Input::Form(_) => None,
        };
        let salt = match demanded {
            Some(Json::Number(length)) => length.parse().ok(),
            _ => salt_length(&public, hash, signature),
        };
        let padding = salt.map(|salt| rsa::Signature::Pss {
            hash,
            mask: hash,
            salt,
        });
        match padding.is_some_and(|padding| public.verify(padding, digest, signature).is_ok()) {
            true => Ok(NoOutput),
            false => Err(refuse(KmsException::KmsInvalidSignature)),
        }
    }
}

/// Reads the length of the salt from a signature (RFC 8017 §9.1.2, steps 5 to 10), without
/// verifying it. It assumes a modulus of whole bytes, as every KMS key has.
fn salt_length(public: &rsa::PublicKey, hash: Hash, signature: &[u8]) -> Option<u16> {
    let encoded = public.encrypt(rsa::Encryption::Raw, signature).ok()?;
    let (_trailer, encoded) = encoded.split_last()?;
    let (masked, seed) = encoded.split_at_checked(encoded.len().checked_sub(hash.bytes())?)?;
    let mask = (0_u32..).flat_map(|counter| hash.digest(&[seed, &counter.to_be_bytes()].concat()));
    let mut block: Vec<u8> = masked
        .iter()
        .zip(mask)
        .map(|(byte, mask)| byte ^ mask)
        .collect();
    *block.first_mut()? &= 0x7f;
    let separator = block.iter().position(|byte| *byte != 0)?;
    u16::try_from(block.len() - separator - 1).ok()
}
