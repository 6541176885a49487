//! Encrypt, Decrypt and ReEncrypt, for symmetric and asymmetric keys. This module applies the rules
//! of the API. The key process or a custom key store performs the cryptography.

use strongroom_audit::Resource;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    BackingKeyIdType, CiphertextType, DecryptRequest, DecryptResponse, EncryptRequest,
    EncryptResponse, EncryptionAlgorithmSpec, EncryptionContextType, ReEncryptRequest,
    ReEncryptResponse,
};
use strongroom_aws::text;
use strongroom_base::Secret;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::access::resolve::ciphertext_material;
use strongroom_core::failure::{Failure, refuse, refuse_with};
use strongroom_core::key_process::CallError;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::{KeySpec, KeyUsage};
use strongroom_core::storage::spec::encryption_scheme;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command;
use strongroom_key_protocol::key::MaterialId;
use strongroom_key_protocol::scheme::EncryptionScheme;

use super::cipher::{Cipher, cipher_in_use, require_usable};
use super::cryptography::{
    await_reply, canonical_context, check_context, decryption_failure, encryption_keys, key_arn,
    material_id, note_material, refusal, would_have_succeeded,
};
use super::key_stores::StoreKey;
use super::recipient::{self, Audience};
use super::turns;
use super::versions::retirement::require_unretired;
use source::Source;

mod source;

const SYMMETRIC: EncryptionAlgorithmSpec = EncryptionAlgorithmSpec::SymmetricDefault;

/// KMS API, Encrypt.
pub(super) struct Encrypt;

impl Operation for Encrypt {
    type Input = EncryptRequest;
    type Output = EncryptResponse;

    fn check(input: &EncryptRequest) -> Result<(), Refusal> {
        check_context(input.encryption_context.as_ref())
    }

    fn targets(input: &EncryptRequest) -> Vec<Target<'_>> {
        vec![Target::key_or_alias(&input.key_id)]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let context = input.encryption_context.as_ref();
        encryption_keys(keys, input.encryption_algorithm, context);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<EncryptResponse, Failure> {
        let input = request.input();
        let context = input.encryption_context.as_ref();
        let key = request.key()?;
        require_usable(request.core(), key)?;
        let side = Side::encrypting(&request, key, input.encryption_algorithm, context)?;
        let ciphertext = side
            .encrypt(request.core(), input.plaintext.0.expose())
            .await?;
        turns::confirm_output(&request, key).await?;
        would_have_succeeded(input.dry_run)?;
        Ok(EncryptResponse {
            ciphertext_blob: Some(ciphertext),
            key_id: Some(key_arn(key)),
            encryption_algorithm: Some(side.algorithm),
        })
    }
}

/// KMS API, Decrypt.
pub(super) struct Decrypt;

impl Operation for Decrypt {
    type Input = DecryptRequest;
    type Output = DecryptResponse;

    fn check(input: &DecryptRequest) -> Result<(), Refusal> {
        Source::from(input).check()?;
        recipient::check(input.recipient.as_ref())
    }

    fn targets(input: &DecryptRequest) -> Vec<Target<'_>> {
        vec![Source::from(input).key_of_both()]
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        let context = input.encryption_context.as_ref();
        encryption_keys(keys, input.encryption_algorithm, context);
        keys.recipient(input.recipient.as_ref());
    }

    async fn run(mut request: Authorized<'_, Self>) -> Result<DecryptResponse, Failure> {
        turns::to_use_key(&mut request).await?;
        let source = Source::from(request.input());
        let decrypted = decrypt(&request, &source).await;
        decrypted.map_err(|failure| decryption_failure(source.context, failure))
    }
}

async fn decrypt(
    request: &Authorized<'_, Decrypt>,
    source: &Source<'_>,
) -> Result<DecryptResponse, Failure> {
    let (input, key) = (request.input(), request.key()?);
    let audience = Audience::of(request.call(), input.recipient.as_ref())?;
    require_usable(request.core(), key)?;
    let algorithm = require_decryption(key, input.encryption_algorithm)?;
    if source.is_ignored() {
        would_have_succeeded(input.dry_run)?;
    }
    let side = Side::decrypting(request, key, algorithm, source)?;
    let plaintext = side
        .decrypt(request.core(), source.ciphertext(), audience.key())
        .await?;
    turns::confirm(request)?;
    would_have_succeeded(input.dry_run)?;
    let shown = audience.show(plaintext);
    Ok(DecryptResponse {
        key_id: Some(key_arn(key)),
        plaintext: shown.plaintext,
        encryption_algorithm: Some(algorithm),
        ciphertext_for_recipient: shown.for_recipient,
        key_material_id: side.material_id().filter(|_| audience.is_caller()),
    })
}

/// KMS API, ReEncrypt. The plaintext stays in the key process, unless a key is in a custom key store.
pub(super) struct ReEncrypt;

impl Operation for ReEncrypt {
    type Input = ReEncryptRequest;
    type Output = ReEncryptResponse;

    fn check(input: &ReEncryptRequest) -> Result<(), Refusal> {
        Source::from(input).check()?;
        check_context(input.destination_encryption_context.as_ref())
    }

    fn targets(input: &ReEncryptRequest) -> Vec<Target<'_>> {
        vec![
            Source::from(input).key(),
            Target::key_or_alias(&input.destination_key_id),
        ]
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        let (algorithm, context) = match index {
            0 => (
                input.source_encryption_algorithm,
                &input.source_encryption_context,
            ),
            _ => (
                input.destination_encryption_algorithm,
                &input.destination_encryption_context,
            ),
        };
        encryption_keys(keys, algorithm, context.as_ref());
        let source = Source::from(input).key();
        keys.both_sides(source, Target::key_or_alias(&input.destination_key_id));
    }

    async fn run(mut request: Authorized<'_, Self>) -> Result<ReEncryptResponse, Failure> {
        turns::to_use_key(&mut request).await?;
        let source = Source::from(request.input());
        let moved = re_encrypt(&request, &source).await;
        moved.map_err(|failure| decryption_failure(source.context, failure))
    }
}

async fn re_encrypt(
    request: &Authorized<'_, ReEncrypt>,
    source: &Source<'_>,
) -> Result<ReEncryptResponse, Failure> {
    let input = request.input();
    let (key, destination) = (request.key_at(0)?, request.key_at(1)?);
    require_usable(request.core(), key)?;
    require_usable(request.core(), destination)?;
    let algorithm = require_decryption(key, input.source_encryption_algorithm)?;
    let to = Side::encrypting(
        request,
        destination,
        input.destination_encryption_algorithm,
        input.destination_encryption_context.as_ref(),
    )?;
    if source.is_ignored() {
        would_have_succeeded(input.dry_run)?;
    }
    let from = Side::decrypting(request, key, algorithm, source)?;
    request.call().note_sides(from.used(), to.used());
    let made = moved(request, &from, source.ciphertext(), &to).await?;
    turns::confirm_output(request, destination).await?;
    would_have_succeeded(input.dry_run)?;
    Ok(ReEncryptResponse {
        ciphertext_blob: Some(made),
        source_key_id: Some(key_arn(key)),
        key_id: Some(key_arn(destination)),
        source_encryption_algorithm: Some(from.algorithm),
        destination_encryption_algorithm: Some(to.algorithm),
        source_key_material_id: from.material_id(),
        destination_key_material_id: to.material_id(),
    })
}

async fn moved(
    request: &Authorized<'_, ReEncrypt>,
    from: &Side<'_>,
    ciphertext: &[u8],
    to: &Side<'_>,
) -> Result<CiphertextType, Failure> {
    let (Cipher::Token(source), Cipher::Token(destination)) = (&from.cipher, &to.cipher) else {
        let plaintext = from.decrypt(request.core(), ciphertext, &[]).await?;
        return to.encrypt(request.core(), plaintext.expose()).await;
    };
    let command = command::ReEncrypt {
        source,
        source_scheme: from.scheme(),
        source_context: &from.context,
        ciphertext,
        destination,
        destination_scheme: to.scheme(),
        destination_context: &to.context,
    };
    let made = request.core().key_process.call(&command).await;
    let made = made.map_err(|error| match error {
        // The plaintext is too long for the destination key. That could not be checked earlier,
        // because only the key process sees the plaintext.
        CallError::Refused(Code::InputRefused) => to.no_room(),
        other => refusal(other),
    })?;
    Ok(CiphertextType(made.ciphertext))
}

/// The source or destination of an operation: a key, with an algorithm and a context that are valid
/// for it.
struct Side<'k> {
    key: &'k Key,
    material: &'k MaterialId,
    cipher: Cipher<'k>,
    algorithm: EncryptionAlgorithmSpec,
    /// The encryption context in canonical form. It is empty for asymmetric algorithms.
    context: Vec<u8>,
}

impl<'k> Side<'k> {
    /// Returns the destination side, which uses the key's current material.
    fn encrypting<O: Operation>(
        request: &'k Authorized<'_, O>,
        key: &'k Key,
        algorithm: Option<EncryptionAlgorithmSpec>,
        context: Option<&EncryptionContextType>,
    ) -> Result<Self, Failure> {
        key.require_usage(KeyUsage::EncryptDecrypt, request.call().op.name)?;
        let algorithm = key.require_encryption_algorithm(algorithm)?;
        let context = context_for(algorithm, context)?;
        let (material, cipher) = cipher_in_use(request, key)?;
        Ok(Self {
            key,
            material,
            cipher,
            algorithm,
            context,
        })
    }

    /// Returns the source side. A symmetric ciphertext names the material to use.
    fn decrypting<O: Operation>(
        request: &'k Authorized<'_, O>,
        key: &'k Key,
        algorithm: EncryptionAlgorithmSpec,
        source: &Source<'_>,
    ) -> Result<Self, Failure> {
        let context = context_for(algorithm, source.context)?;
        let (material, cipher) = match algorithm {
            SYMMETRIC => named_material(request, key, source.ciphertext())?,
            _ => cipher_in_use(request, key)?,
        };
        Ok(Self {
            key,
            material,
            cipher,
            algorithm,
            context,
        })
    }

    async fn encrypt(&self, core: &Core, plaintext: &[u8]) -> Result<CiphertextType, Failure> {
        self.require_room(plaintext)?;
        let token = match &self.cipher {
            Cipher::Token(token) => token,
            Cipher::Store(key) => {
                return key
                    .encrypt(&self.context, plaintext)
                    .await
                    .map(CiphertextType);
            }
        };
        let command = command::Encrypt {
            token,
            scheme: self.scheme(),
            context: &self.context,
            plaintext,
        };
        let made = await_reply(core.key_process.call(&command)).await?;
        Ok(CiphertextType(made.ciphertext))
    }

    async fn decrypt(
        &self,
        core: &Core,
        ciphertext: &[u8],
        recipient: &[u8],
    ) -> Result<Secret<Vec<u8>>, Failure> {
        let token = match &self.cipher {
            Cipher::Token(token) => token,
            Cipher::Store(key) => return key.decrypt(&self.context, ciphertext, recipient).await,
        };
        let command = command::Decrypt {
            token,
            scheme: self.scheme(),
            context: &self.context,
            ciphertext,
            recipient,
        };
        Ok(await_reply(core.key_process.call(&command))
            .await?
            .plaintext)
    }

    fn scheme(&self) -> EncryptionScheme {
        encryption_scheme(self.algorithm)
    }

    /// Returns the material ID for the response. Asymmetric keys report none.
    fn material_id(&self) -> Option<BackingKeyIdType> {
        let is_symmetric = self.key.record.spec == KeySpec::SymmetricDefault;
        is_symmetric.then(|| material_id(self.material))
    }

    /// Returns the audit record's entry for the key, with the material ID if the key is symmetric.
    fn used(&self) -> Resource {
        let is_symmetric = self.key.record.spec == KeySpec::SymmetricDefault;
        Resource {
            arn: self.key.arn.clone(),
            material_id: is_symmetric.then_some(*self.material),
        }
    }

    /// Refuses a plaintext that is too long for the key and algorithm.
    fn require_room(&self, plaintext: &[u8]) -> Result<(), Failure> {
        if plaintext.len() > self.plaintext_bytes_max() {
            return Err(self.no_room());
        }
        Ok(())
    }

    fn no_room(&self) -> Failure {
        let (algorithm, spec) = (self.algorithm.as_str(), self.key.record.spec.wire());
        let text = text::plaintext_too_long(algorithm, spec.as_str(), self.plaintext_bytes_max());
        refuse_with(KmsException::Validation, text)
    }

    fn plaintext_bytes_max(&self) -> usize {
        self.key.record.spec.plaintext_bytes_max(self.algorithm)
    }
}

/// Returns the canonical encryption context. Asymmetric algorithms accept only an absent or empty
/// one.
fn context_for(
    algorithm: EncryptionAlgorithmSpec,
    context: Option<&EncryptionContextType>,
) -> Result<Vec<u8>, Failure> {
    let is_given = context.is_some_and(|context| !context.0.is_empty());
    match algorithm {
        SYMMETRIC => Ok(canonical_context(context)),
        _ if is_given => Err(refuse_with(
            KmsException::Validation,
            text::CONTEXT_WITH_ASYMMETRIC,
        )),
        _ => Ok(Vec::new()),
    }
}

/// Returns the algorithm, after checking that `key` can decrypt with it. SYMMETRIC_DEFAULT is not
/// checked against the key here. If it is used with an asymmetric key, AWS reports an invalid
/// ciphertext instead of an invalid algorithm.
fn require_decryption(
    key: &Key,
    algorithm: Option<EncryptionAlgorithmSpec>,
) -> Result<EncryptionAlgorithmSpec, Failure> {
    if key.record.usage != KeyUsage::EncryptDecrypt {
        return Err(incorrect_key());
    }
    match algorithm {
        None | Some(SYMMETRIC) => Ok(SYMMETRIC),
        other => key.require_encryption_algorithm(other),
    }
}

/// Returns the material of `key` that `ciphertext` names. Errors: InvalidCiphertextException if the
/// ciphertext is not in our format, IncorrectKeyException if it names another key's material, and
/// KMSInvalidStateException if the material's version is below the key's `min_decryption_version`.
pub(super) fn named_material<'k, O: Operation>(
    request: &'k Authorized<'_, O>,
    key: &'k Key,
    ciphertext: &[u8],
) -> Result<(&'k MaterialId, Cipher<'k>), Failure> {
    let id = ciphertext_material(ciphertext)?;
    let is_symmetric = key.record.spec == KeySpec::SymmetricDefault;
    let material = key.material(id).filter(|_| is_symmetric);
    let material = material.ok_or_else(incorrect_key)?;
    if let Some(in_store) = StoreKey::of(request.call(), key)? {
        return Ok((&material.id, Cipher::Store(in_store)));
    }
    note_material(request, key, id);
    // Material that is not in use yet has encrypted nothing; a ciphertext that names it is forged.
    let token = material.token.as_deref().filter(|_| !material.is_pending());
    let token = token.ok_or_else(|| refuse(KmsException::InvalidCiphertext))?;
    require_unretired(&request.core().records, key, id)?;
    Ok((&material.id, Cipher::Token(token)))
}

fn incorrect_key() -> Failure {
    refuse_with(KmsException::IncorrectKey, text::INCORRECT_KEY)
}

#[cfg(test)]
mod tests;
