//! Transit's `hmac` and its verification, which also work with each version of a symmetric key.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{KeyIdType, MacAlgorithmSpec};
use strongroom_aws::structure;
use strongroom_base::Secret;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Cause, Failure, refuse};
use strongroom_core::storage::key::{Key, USABLE};
use strongroom_core::storage::records::KeyRecord;
use strongroom_core::storage::records::KeySpec;
use strongroom_key_protocol::command;

use super::{Bytes, Number, SecretBytes, invalid, material};
use crate::cryptography::{await_reply, material_in_use, note_material};
use crate::turns;

structure! {
    MacRequest {
        key_id: KeyIdType = "KeyId", required;
        algorithm: MacAlgorithmSpec = "MacAlgorithm", required;
        message: SecretBytes = "Message", required;
        version: Number = "KeyVersion";
        expected: Bytes = "Mac";
    }
}

structure! {
    MacResponse {
        mac: Bytes = "Mac";
    }
}

/// Returns whether `key` is an encryption key that can also compute MACs through the Vault API, as
/// every key in Vault's transit engine can.
pub fn derives_macs(key: &KeyRecord) -> bool {
    key.spec == KeySpec::SymmetricDefault && key.key_store.is_none()
}

/// A handler of GenerateMac and of VerifyMac. Errors: KMSInvalidMacException.
pub struct Mac;

impl Operation for Mac {
    type Input = MacRequest;
    type Output = MacResponse;

    fn targets(input: &MacRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("kms:macalgorithm", input.algorithm.as_str());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<MacResponse, Failure> {
        let (input, key) = (request.input(), request.key()?);
        key.require_state(USABLE)?;
        let mac = match key.record.spec {
            _ if derives_macs(&key.record) => with_symmetric_key(&request, key).await?,
            spec if spec.mac_algorithm() == Some(input.algorithm) => {
                let (_, token) = material_in_use(&request, key)?;
                let message = message(input, command::MESSAGE_LENGTH_MAX)?;
                let command = command::GenerateMac { token, message };
                await_reply(request.core().key_process.call(&command))
                    .await?
                    .mac
            }
            _ => return Err(key.incompatible(input.algorithm.as_str())),
        };
        if request.call().op.name == "GenerateMac" {
            turns::confirm_output(&request, key).await?;
            return Ok(MacResponse {
                mac: Some(Bytes(mac)),
            });
        }
        let mac = Secret::new(mac);
        match &input.expected {
            Some(Bytes(expected)) if mac.matches(expected) => Ok(MacResponse { mac: None }),
            _ => Err(refuse(KmsException::KmsInvalidMac)),
        }
    }
}

async fn with_symmetric_key(request: &Authorized<'_, Mac>, key: &Key) -> Result<Vec<u8>, Failure> {
    let input = request.input();
    let material = material(&request.core().records, key, input.version)?;
    note_material(request, key, &material.id);
    let spec = KeySpec::ALL
        .iter()
        .find(|spec| spec.mac_algorithm() == Some(input.algorithm))
        .ok_or(Cause::Invariant("a MAC algorithm has no key spec"))?;
    let token = material.token.as_deref();
    let command = command::TransitMac {
        token: token.ok_or(Cause::Inconsistent("an enabled key has no token"))?,
        spec: spec.token(),
        message: message(input, command::TRANSIT_INPUT_LENGTH_MAX)?,
    };
    Ok(await_reply(request.core().key_process.call(&command))
        .await?
        .mac)
}

fn message(input: &MacRequest, bytes_max: usize) -> Result<&[u8], Failure> {
    let message = input.message.0.expose();
    match message.len() <= bytes_max {
        true => Ok(message),
        false => Err(invalid(format!(
            "the input of an HMAC with this key has at most {bytes_max} bytes"
        ))),
    }
}
