//! GenerateMac and VerifyMac.

use strongroom_aws::kms::{
    BooleanType, CiphertextType, GenerateMacRequest, GenerateMacResponse, MacAlgorithmSpec,
    VerifyMacRequest, VerifyMacResponse,
};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeyUsage;
use strongroom_key_protocol::command;

use super::cryptography::{
    await_reply, key_arn, material_in_use, usable_key, would_have_succeeded,
};
use super::turns;

/// KMS API, GenerateMac.
pub(super) struct GenerateMac;

impl Operation for GenerateMac {
    type Input = GenerateMacRequest;
    type Output = GenerateMacResponse;

    fn targets(input: &GenerateMacRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("kms:macalgorithm", input.mac_algorithm.as_str());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GenerateMacResponse, Failure> {
        let input = request.input();
        let (key, token) = mac_key(&request, input.mac_algorithm)?;
        let message = input.message.0.expose();
        let command = command::GenerateMac { token, message };
        let made = await_reply(request.core().key_process.call(&command)).await?;
        turns::confirm_output(&request, key).await?;
        would_have_succeeded(input.dry_run)?;
        Ok(GenerateMacResponse {
            mac: Some(CiphertextType(made.mac)),
            mac_algorithm: Some(input.mac_algorithm),
            key_id: Some(key_arn(key)),
        })
    }
}

/// KMS API, VerifyMac. An invalid MAC is reported as an exception, never as `MacValid: false`.
pub(super) struct VerifyMac;

impl Operation for VerifyMac {
    type Input = VerifyMacRequest;
    type Output = VerifyMacResponse;

    fn targets(input: &VerifyMacRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("kms:macalgorithm", input.mac_algorithm.as_str());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<VerifyMacResponse, Failure> {
        let input = request.input();
        let (key, token) = mac_key(&request, input.mac_algorithm)?;
        let command = command::VerifyMac {
            token,
            message: input.message.0.expose(),
            mac: &input.mac.0,
        };
        await_reply(request.core().key_process.call(&command)).await?;
        would_have_succeeded(input.dry_run)?;
        Ok(VerifyMacResponse {
            key_id: Some(key_arn(key)),
            mac_valid: Some(BooleanType(true)),
            mac_algorithm: Some(input.mac_algorithm),
        })
    }
}

/// Returns the request's HMAC key and its token (encrypted material). Refuses an `algorithm` that
/// does not match the key's spec.
fn mac_key<'r, O: Operation>(
    request: &'r Authorized<'_, O>,
    algorithm: MacAlgorithmSpec,
) -> Result<(&'r Key, &'r [u8]), Failure> {
    let key = usable_key(request, KeyUsage::GenerateVerifyMac)?;
    if key.record.spec.mac_algorithm() != Some(algorithm) {
        return Err(key.incompatible(algorithm.as_str()));
    }
    let (_, token) = material_in_use(request, key)?;
    Ok((key, token))
}
