//! Verifies the RSA-PSS signatures of Vault, whose salt is by default as long as the key allows.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{SigningAlgorithmSpec, VerifyRequest};
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Cause, Failure, refuse};
use strongroom_core::storage::records::KeyUsage;
use strongroom_crypto::hash::Hash;
use strongroom_crypto::rsa;
use strongroom_hsm_api::command as hsm;

use crate::cryptography::{carried_out, usable_key};
use crate::key_stores::token_public_key;
use crate::signing::Verify;

/// A handler of Verify for a digest, which accepts Vault's length of salt and that of KMS.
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
                let (_, token) = key.material_in_use()?;
                let command = hsm::GetPublicKey { token };
                carried_out(request.kms().key_process.call(&command))
                    .await?
                    .der
            }
        };
        let public = rsa::public_numbers(&spki)
            .and_then(|(modulus, exponent)| rsa::PublicKey::from_numbers(modulus, exponent))
            .map_err(|_| Cause::Reply("an invalid public key"))?;
        // RFC 8017 §9.1.1, step 3.
        let longest = (public.bits() - 1).div_ceil(8) - hash.bytes() - 2;
        let verifies = |salt: u16| {
            let padding = rsa::Signature::Pss {
                hash,
                mask: hash,
                salt,
            };
            let (digest, signature) = (input.message.0.expose(), &input.signature.0);
            public.verify(padding, digest, signature).is_ok()
        };
        let mut salts = [hash.bytes(), longest].into_iter();
        match salts.any(|salt| u16::try_from(salt).is_ok_and(verifies)) {
            true => Ok(NoOutput),
            false => Err(refuse(KmsException::KmsInvalidSignature)),
        }
    }
}
