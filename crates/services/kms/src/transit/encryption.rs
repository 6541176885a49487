//! Transit's `encrypt`, `decrypt`, `rewrap` and `datakey`.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{EncryptionContextType, KeyIdType};
use strongroom_aws::structure;
use strongroom_base::Secret;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::failure::{Failure, refuse};
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeyOrigin, KeySpec, KeyUsage, MaterialRecord};
use strongroom_key_protocol::ciphertext::material_id;
use strongroom_key_protocol::command;

use super::ciphertext::{self, Parts};
use super::{Bytes, Number, SecretBytes, Settings, invalid, material, require_material};
use crate::cipher::{cipher_in_use, require_usable};
use crate::cryptography::{await_reply, encryption_keys, note_material};
use crate::encryption::named_material;
use crate::turns;

structure! {
    CipherRequest {
        key_id: KeyIdType = "KeyId", required;
        context: EncryptionContextType = "EncryptionContext";
        plaintext: SecretBytes = "Plaintext";
        ciphertext: Bytes = "CiphertextBlob";
        version: Number = "KeyVersion";
        derivation_context: SecretBytes = "DerivationContext";
        associated_data: SecretBytes = "AssociatedData";
        length: Number = "NumberOfBytes";
    }
}

structure! {
    CipherResponse {
        plaintext: SecretBytes = "Plaintext";
        ciphertext: Bytes = "CiphertextBlob";
        version: Number = "KeyVersion";
    }
}

/// A handler of Encrypt, which uses the current version.
pub struct Encrypt;

impl Operation for Encrypt {
    type Input = CipherRequest;
    type Output = CipherResponse;

    fn targets(input: &CipherRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        encryption_keys(keys, None, input.context.as_ref());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CipherResponse, Failure> {
        let plaintext = secret_bytes(request.input().plaintext.as_ref());
        encrypt(&request, plaintext).await
    }
}

/// A handler of Decrypt.
pub struct Decrypt;

impl Operation for Decrypt {
    type Input = CipherRequest;
    type Output = CipherResponse;

    fn targets(input: &CipherRequest) -> Vec<Target<'_>> {
        Encrypt::targets(input)
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        Encrypt::condition_keys(input, index, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CipherResponse, Failure> {
        let plaintext = decrypt(&request).await?;
        turns::confirm(&request)?;
        Ok(CipherResponse {
            plaintext: Some(SecretBytes(plaintext)),
            ciphertext: None,
            version: None,
        })
    }
}

/// A handler of ReEncrypt, from any version of a key to its current one.
pub struct Rewrap;

impl Operation for Rewrap {
    type Input = CipherRequest;
    type Output = CipherResponse;

    fn targets(input: &CipherRequest) -> Vec<Target<'_>> {
        let key = || Target::key_or_alias(&input.key_id);
        vec![key(), key()]
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        Encrypt::condition_keys(input, index, keys);
        let key = || Target::key_or_alias(&input.key_id);
        keys.both_sides(key(), key());
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CipherResponse, Failure> {
        // The two keys differ only if the alias was changed between the authorization of the source
        // and that of the destination.
        if request.key_at(0)?.name != request.key_at(1)?.name {
            return Err(Failure::Conflict);
        }
        let plaintext = decrypt(&request).await?;
        encrypt(&request, plaintext.expose()).await
    }
}

/// A handler of GenerateDataKey and of GenerateDataKeyWithoutPlaintext.
pub struct GenerateDataKey;

impl Operation for GenerateDataKey {
    type Input = CipherRequest;
    type Output = CipherResponse;

    fn targets(input: &CipherRequest) -> Vec<Target<'_>> {
        Encrypt::targets(input)
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        Encrypt::condition_keys(input, index, keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CipherResponse, Failure> {
        let (input, key) = (request.input(), symmetric_key(&request)?);
        let length = input.length.and_then(|length| u16::try_from(length.0).ok());
        let length = length.ok_or_else(|| invalid("the data key needs a length"))?;
        let version = note_current_version(&request, key);
        let (_, cipher) = cipher_in_use(&request, key)?;
        let (plaintext, ciphertext) =
            ciphertext::seal_random(request.core(), &cipher, input.context.as_ref(), length)
                .await?;
        turns::confirm_output(&request, key).await?;
        let is_shown = request.call().op.name == "GenerateDataKey";
        Ok(CipherResponse {
            plaintext: is_shown.then_some(SecretBytes(plaintext)),
            ..encrypted(version, ciphertext)
        })
    }
}

async fn encrypt<O: Operation<Input = CipherRequest>>(
    request: &Authorized<'_, O>,
    plaintext: &[u8],
) -> Result<CipherResponse, Failure> {
    let (key, context) = (symmetric_key(request)?, request.input().context.as_ref());
    let version = note_current_version(request, key);
    let (_, cipher) = cipher_in_use(request, key)?;
    let ciphertext = ciphertext::seal(request.core(), &cipher, context, plaintext).await?;
    turns::confirm_output(request, key).await?;
    Ok(encrypted(version, ciphertext))
}

async fn decrypt<O: Operation<Input = CipherRequest>>(
    request: &Authorized<'_, O>,
) -> Result<Secret<Vec<u8>>, Failure> {
    let (input, key) = (request.input(), symmetric_key(request)?);
    let ciphertext = input.ciphertext.as_ref().map_or(&[][..], |bytes| &bytes.0);
    let own = Parts::of(ciphertext).and_then(|parts| {
        let material = key.material(material_id(parts.wrapped)?)?;
        Some((parts, material))
    });
    let Some((parts, named)) = own else {
        let material = material(&request.core().records, key, input.version)?;
        return decrypt_imported(request, material, ciphertext).await;
    };
    require_material(key, named, input.version)?;
    let (_, cipher) = named_material(request, key, parts.wrapped)?;
    parts
        .open(request.core(), &cipher, input.context.as_ref())
        .await
}

/// Decrypts a ciphertext that Vault made.
async fn decrypt_imported<O: Operation<Input = CipherRequest>>(
    request: &Authorized<'_, O>,
    material: &MaterialRecord,
    ciphertext: &[u8],
) -> Result<Secret<Vec<u8>>, Failure> {
    let (input, key) = (request.input(), request.key()?);
    let token = material
        .token
        .as_deref()
        .filter(|_| key.record.origin == KeyOrigin::External);
    let command = command::DecryptTransit {
        token: token.ok_or_else(|| refuse(KmsException::InvalidCiphertext))?,
        context: secret_bytes(input.derivation_context.as_ref()),
        associated_data: secret_bytes(input.associated_data.as_ref()),
        ciphertext,
    };
    // The Vault API's listener puts a digest of the derivation context and of the associated data
    // into the encryption context. It sends the bytes themselves only if the key is imported. So if
    // there are digests without bytes, the listener saw a key that is not imported, and the alias
    // has since moved to this key.
    let sent = [&input.derivation_context, &input.associated_data];
    let digests = input.context.as_ref().map_or(0, |context| context.0.len());
    if sent.into_iter().flatten().count() != digests {
        return Err(Failure::Conflict);
    }
    let length = ciphertext.len() + command.context.len() + command.associated_data.len();
    if length > command::TRANSIT_INPUT_LENGTH_MAX {
        return Err(invalid(
            "a ciphertext that Vault made has at most 60 KiB here, with its context and associated \
             data; decrypt it in Vault, and encrypt it here",
        ));
    }
    note_material(request, key, &material.id);
    Ok(await_reply(request.core().key_process.call(&command))
        .await?
        .plaintext)
}

fn symmetric_key<'r, O: Operation>(request: &'r Authorized<'_, O>) -> Result<&'r Key, Failure> {
    let key = request.key()?;
    require_usable(request.core(), key)?;
    key.require_usage(KeyUsage::EncryptDecrypt, request.call().op.name)?;
    match key.record.spec {
        KeySpec::SymmetricDefault => Ok(key),
        _ => Err(invalid("only symmetric keys encrypt through the Vault API")),
    }
}

/// Returns the current version, and adds it to the audit record. Every transit call records a
/// version, which distinguishes it from a call of the KMS API.
fn note_current_version<O: Operation>(request: &Authorized<'_, O>, key: &Key) -> u32 {
    let version = Settings::of(key).current_version;
    let value = strongroom_audit::Value::Integer(version.into());
    request.call().note_additional("keyVersion", value);
    version
}

fn encrypted(version: u32, ciphertext: Vec<u8>) -> CipherResponse {
    CipherResponse {
        plaintext: None,
        ciphertext: Some(Bytes(ciphertext)),
        version: i32::try_from(version).ok().map(Number),
    }
}

fn secret_bytes(bytes: Option<&SecretBytes>) -> &[u8] {
    bytes.map_or(&[], |bytes| bytes.0.expose().as_slice())
}
