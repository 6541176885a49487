//! Data keys of messages: made and decrypted by KMS, held as secrets, wiped.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use strongroom_aws::kms::{DecryptResponse, GenerateDataKeyResponse, PlaintextType};
use strongroom_aws::shape::{self, Shape};
use strongroom_base::Secret;
use strongroom_envelope::{Context, DATA_KEY_BYTES, DataKey, EncryptedDataKey};

use super::{ApiClient, Asked, region_of};
use crate::BoxError;
use crate::json::{blob, text};

/// How messages name KMS as who has the key.
const PROVIDER: &str = "aws-kms";
/// The data keys of one message that are tried: whoever made the message decides how many it has.
const TRIED_MAX: usize = 16;

/// The data key of a message, and the ARN of the key that it was decrypted with.
pub(crate) struct OpenedDataKey {
    pub(crate) data_key: DataKey,
    pub(crate) key_arn: String,
}

impl ApiClient {
    /// Returns a new data key, and its ciphertext under each of `keys`.
    pub(crate) fn generate_data_keys(
        &mut self,
        keys: &[String],
        context: &Context,
    ) -> Result<(DataKey, Vec<EncryptedDataKey>), BoxError> {
        let (first, others) = keys
            .split_first()
            .filter(|_| keys.len() <= TRIED_MAX)
            .ok_or_else(|| format!("pass --key 1 to {TRIED_MAX} times"))?;
        self.go_to_own_region(first)?;
        let (data_key, encrypted) = self.generate_data_key(first, context)?;
        let mut all = vec![encrypted];
        for key in others {
            self.go_to_own_region(key)?;
            let input = json!({
                "KeyId": key,
                "Plaintext": STANDARD.encode(data_key.expose()),
                "EncryptionContext": context,
            });
            let output = self.call(&Asked::about("Encrypt", key), &input)?;
            let arn = text(&output, "KeyId").as_bytes();
            if all.iter().any(|known| known.provider_info == arn) {
                return Err(format!(
                    "{key} is the same key as an earlier --key; name each key once"
                )
                .into());
            }
            all.push(EncryptedDataKey {
                provider_id: PROVIDER.to_owned(),
                provider_info: arn.to_vec(),
                ciphertext: blob(&output, "CiphertextBlob")?,
            });
        }
        Ok((data_key, all))
    }

    /// A new data key under `key`, bound to `context`.
    fn generate_data_key(
        &mut self,
        key: &str,
        context: &Context,
    ) -> Result<(DataKey, EncryptedDataKey), BoxError> {
        let input = json!({
            "KeyId": key,
            "NumberOfBytes": DATA_KEY_BYTES,
            "EncryptionContext": context,
        });
        let asked = Asked::about("GenerateDataKey", key);
        let output: GenerateDataKeyResponse = self.call_for_secret(&asked, &input)?;
        let (Some(arn), Some(blob)) = (output.key_id, output.ciphertext_blob) else {
            return Err(no_output(asked.operation));
        };
        let encrypted = EncryptedDataKey {
            provider_id: PROVIDER.to_owned(),
            provider_info: arn.as_str().as_bytes().to_vec(),
            ciphertext: blob.0,
        };
        Ok((data_key(output.plaintext, asked.operation)?, encrypted))
    }

    /// Has one of `data_keys` decrypted: under one of `keys`, or without any under the key that each names.
    pub(crate) fn decrypt_data_key(
        &mut self,
        data_keys: &[EncryptedDataKey],
        keys: &[String],
        context: &Context,
    ) -> Result<OpenedDataKey, BoxError> {
        let keys: Vec<String> = match self.settings.is_region_asked_for {
            true => keys.iter().flat_map(|key| self.with_replica(key)).collect(),
            false => keys.to_vec(),
        };
        let of_kms = data_keys.iter().filter(|one| one.provider_id == PROVIDER);
        let mut refusals = Vec::new();
        for encrypted in of_kms.take(TRIED_MAX) {
            let named = self.with_replica(&String::from_utf8_lossy(&encrypted.provider_info));
            for key in if keys.is_empty() { &named } else { &keys } {
                match self.try_data_key(encrypted, key, context) {
                    Ok(opened) => return Ok(opened),
                    Err(refusal) => refusals.push(refusal.to_string()),
                }
            }
        }
        if refusals.is_empty() {
            return Err(
                "cannot decrypt this message: its data key is not encrypted under a KMS key".into(),
            );
        }
        // The same for each when the server does not answer.
        refusals.dedup();
        Err(refusals.join("\n").into())
    }

    /// Returns the keys to try for `arn`. A multi-Region key may have a replica in the selected Region.
    fn with_replica(&self, arn: &str) -> Vec<String> {
        let selected = &self.settings.region;
        let Some(own) = region_of(arn).filter(|own| own != selected && arn.contains(":key/mrk-"))
        else {
            return vec![arn.to_owned()];
        };
        let replica = arn.replacen(&format!(":kms:{own}:"), &format!(":kms:{selected}:"), 1);
        match self.settings.is_region_asked_for {
            // Without a replica, the refusal of the original advises removing --region.
            true => vec![replica, arn.to_owned()],
            false => vec![arn.to_owned(), replica],
        }
    }

    fn try_data_key(
        &mut self,
        encrypted: &EncryptedDataKey,
        key: &str,
        context: &Context,
    ) -> Result<OpenedDataKey, BoxError> {
        self.go_to_own_region(key)?;
        let input = json!({
            "KeyId": key,
            "CiphertextBlob": STANDARD.encode(&encrypted.ciphertext),
            "EncryptionContext": context,
        });
        let asked = Asked::about("Decrypt", key);
        let output: DecryptResponse = self.call_for_secret(&asked, &input)?;
        let arn = output.key_id.ok_or_else(|| no_output(asked.operation))?;
        Ok(OpenedDataKey {
            data_key: data_key(output.plaintext, asked.operation)?,
            key_arn: arn.as_str().to_owned(),
        })
    }

    /// Calls an operation whose output has a secret.
    fn call_for_secret<S: Shape>(
        &mut self,
        asked: &Asked<'_>,
        input: &serde_json::Value,
    ) -> Result<S, BoxError> {
        let output = self.send(asked.operation, input);
        // The heap of this program wipes what it frees, so that no copy of the answer is left.
        let output = output.map_err(|error| self.explained(&error, asked))?;
        shape::decode(&output).map_err(|_| no_output(asked.operation))
    }
}

fn data_key(plaintext: Option<PlaintextType>, operation: &str) -> Result<DataKey, BoxError> {
    let key = plaintext.and_then(|plaintext| Secret::from_slice(plaintext.0.expose()));
    key.ok_or_else(|| no_output(operation))
}

fn no_output(operation: &str) -> BoxError {
    format!("the server's response to {operation} is not a valid KMS API response").into()
}
