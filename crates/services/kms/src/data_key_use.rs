//! A handler of Decrypt for other services: the key process uses the decrypted data key instead of
//! returning it. Policies, quotas and the audit log see an ordinary Decrypt.

use strongroom_aws::kms::{CiphertextType, EncryptionContextType, KeyIdType};
use strongroom_aws::{blob, boolean, structure};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::key_process::CallError;
use strongroom_key_protocol::wire::Reader;
use strongroom_key_protocol::{Code, command};

use crate::cipher::{Cipher, require_usable};
use crate::cryptography::{canonical_context, encryption_keys, refusal};
use crate::encryption::named_material;

blob!(secret SecretBytes);
boolean!(Flag);

structure! {
    UseDataKeyRequest {
        key_id: KeyIdType = "KeyId", required;
        ciphertext: CiphertextType = "CiphertextBlob", required;
        context: EncryptionContextType = "EncryptionContext";
        message: SecretBytes = "Message";
    }
}

structure! {
    UseDataKeyResponse {
        output: SecretBytes = "Output";
        has_other_length: Flag = "HasOtherLength", required;
    }
}

/// Applies a data key to an encoded [`command::AesMessage`]. There is no output if the message's
/// tag or padding is wrong, or if the data key's length differs from the length that the message
/// states. Without a message, the output is the data key's SHA-256.
pub struct UseDataKey;

impl Operation for UseDataKey {
    type Input = UseDataKeyRequest;
    type Output = UseDataKeyResponse;

    fn targets(input: &UseDataKeyRequest) -> Vec<Target<'_>> {
        vec![Target::Ciphertext {
            ciphertext: &input.ciphertext.0,
            reference: Some(input.key_id.as_str()),
        }]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        encryption_keys(keys, None, input.context.as_ref());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<UseDataKeyResponse, Failure> {
        let (input, key) = (request.input(), request.key()?);
        require_usable(request.core(), key)?;
        let (ciphertext, context) = (
            &input.ciphertext.0,
            canonical_context(input.context.as_ref()),
        );
        let (_, cipher) = named_material(&request, key, ciphertext)?;
        let plaintext;
        let (token, data_key) = match cipher {
            Cipher::Token(token) => (token, ciphertext),
            Cipher::Store(key) => {
                plaintext = key.decrypt(&context, ciphertext, &[]).await?;
                super::turns::confirm(&request)?;
                (&[][..], plaintext.expose())
            }
        };
        let (key_process, context) = (&request.core().key_process, &context);
        let reply = match &input.message {
            Some(message) => {
                let message = Reader::new(message.0.expose())
                    .field()
                    .map_err(|_| Cause::Encoding("an AES message"))?;
                let command = command::UseDataKey {
                    token,
                    context,
                    data_key,
                    message,
                };
                key_process.call(&command).await
            }
            None => {
                let command = command::DigestDataKey {
                    token,
                    context,
                    data_key,
                };
                key_process.call(&command).await
            }
        };
        let has_other_length = Flag(matches!(reply, Err(CallError::Refused(Code::InputRefused))));
        let output = match reply {
            Ok(reply) => Some(SecretBytes(reply.plaintext)),
            Err(CallError::Refused(Code::MacRefused | Code::InputRefused)) => None,
            Err(error) => return Err(refusal(error)),
        };
        Ok(UseDataKeyResponse {
            output,
            has_other_length,
        })
    }
}
