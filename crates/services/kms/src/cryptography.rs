//! What the cryptographic operations share: the encryption context, the material in use, the wait for the
//! key process, and the dry run. Holds no operation of its own.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    BackingKeyIdType, EncryptionAlgorithmSpec, EncryptionContextType, KeyIdType,
    NullableBooleanType,
};
use strongroom_aws::text;
use strongroom_base::hex;
use strongroom_core::access::authorize::{Authorized, Keys, Operation};
use strongroom_core::failure::{Cause, Failure, refuse, refuse_with};
use strongroom_core::key_process::{Answer, CallError};
use strongroom_core::storage::key::{Key, USABLE};
use strongroom_core::storage::records::{KeySpec, KeyUsage};
use strongroom_hsm_api::command::CONTEXT_LENGTH_MAX;
use strongroom_hsm_api::context::canonical;
use strongroom_hsm_api::key::MaterialId;
use strongroom_hsm_api::wire::Field;
use strongroom_hsm_api::{Code, ciphertext};

use crate::versions;
use crate::versions::retirement::require_unretired;

/// The longest encryption context: the bytes of all keys and values. How AWS counts its 8 KiB is not documented.
pub(super) const CONTEXT_BYTES_MAX: usize = 8192;
/// What the key process is told besides of each pair: two lengths. Of a thousand pairs and more it is the longer part.
const PAIR_OVERHEAD_BYTES: usize = 8;

/// Refuses an encryption context that nothing may be encrypted with.
pub(super) fn check_context(context: Option<&EncryptionContextType>) -> Result<(), Refusal> {
    match is_too_long(context) || has_empty_value(context) {
        true => Err(invalid_context()),
        false => Ok(()),
    }
}

/// Refuses an encryption context that nothing can be decrypted with. Up to version 0.1 values could be empty: what was
/// encrypted then still opens, so a ciphertext of ours is tried before [`unopened`] refuses its context.
pub(super) fn check_context_of(
    ciphertext: &[u8],
    context: Option<&EncryptionContextType>,
) -> Result<(), Refusal> {
    let is_ours = ciphertext::material_id(ciphertext).is_some();
    match is_too_long(context) || (has_empty_value(context) && !is_ours) {
        true => Err(invalid_context()),
        false => Ok(()),
    }
}

/// Why a ciphertext was not decrypted, as AWS says it: of an invalid context, nothing else.
pub(super) fn unopened(context: Option<&EncryptionContextType>, failure: Failure) -> Failure {
    match failure {
        Failure::Refused(_) if has_empty_value(context) => invalid_context().into(),
        other => other,
    }
}

fn is_too_long(context: Option<&EncryptionContextType>) -> bool {
    let pairs = context.into_iter().flat_map(|context| &context.0);
    let lengths = pairs.map(|(key, value)| key.as_str().len() + value.as_str().len());
    let (count, bytes) = lengths.fold((0, 0), |(count, sum), length| (count + 1, sum + length));
    bytes > CONTEXT_BYTES_MAX || bytes + count * PAIR_OVERHEAD_BYTES > CONTEXT_LENGTH_MAX
}

/// Whether a value of the context is empty, which AWS does not allow.
pub(super) fn has_empty_value(context: Option<&EncryptionContextType>) -> bool {
    let mut values = context.into_iter().flat_map(|context| context.0.values());
    values.any(|value| value.as_str().is_empty())
}

pub(super) fn invalid_context() -> Refusal {
    Refusal::new(KmsException::Validation, text::CONTEXT_NOT_VALID)
}

pub(super) fn canonical_context(context: Option<&EncryptionContextType>) -> Vec<u8> {
    let pairs = context.into_iter().flat_map(|context| &context.0);
    canonical(pairs.map(|(key, value)| (key.as_str(), value.as_str())))
}

/// The condition keys of encryption: kms:EncryptionAlgorithm, of which absent is SYMMETRIC_DEFAULT, and the context.
pub(super) fn encryption_keys<'i>(
    keys: &mut Keys<'i>,
    algorithm: Option<EncryptionAlgorithmSpec>,
    context: Option<&'i EncryptionContextType>,
) {
    let algorithm = algorithm.unwrap_or(EncryptionAlgorithmSpec::SymmetricDefault);
    keys.one("kms:encryptionalgorithm", algorithm.as_str());
    keys.encryption_context(context);
}

/// The key of an operation that is there for `usage` only, and may be used now.
pub(super) fn usable_key<'r, O: Operation>(
    request: &'r Authorized<'_, O>,
    usage: KeyUsage,
) -> Result<&'r Key, Failure> {
    let key = request.key()?;
    key.require_state(USABLE)?;
    key.require_usage(usage, request.call().op.name)?;
    Ok(key)
}

/// Returns the material that `key` works with unless a ciphertext names another, and notes it for
/// the audit record. Refuses a retired version.
pub(super) fn material_in_use<'k, O: Operation>(
    request: &Authorized<'_, O>,
    key: &'k Key,
) -> Result<(&'k MaterialId, &'k [u8]), Failure> {
    let call = request.call();
    let (material, token) = match versions::selected(call, key)? {
        None => key.material_in_use()?,
        Some(material) => {
            if (call.key_version.is_some() || versions::is_rotated(key))
                && let Some(version) = versions::number_of(key, &material.id)
            {
                call.note_additional("keyVersion", version.to_string().into());
            }
            let absent = Cause::Inconsistent("a usable key has no token");
            (&material.id, material.token.as_deref().ok_or(absent)?)
        }
    };
    note_material(request, key, material);
    require_unretired(&call.kms.records, key, material)?;
    Ok((material, token))
}

/// Notes the material that is used. Only symmetric keys have material that AWS tells apart.
pub(super) fn note_material<O: Operation>(
    request: &Authorized<'_, O>,
    key: &Key,
    material: &MaterialId,
) {
    if key.record.spec == KeySpec::SymmetricDefault {
        request.call().note_material(key, material);
    }
}

/// Waits for the key process.
pub(super) async fn carried_out<R: for<'b> Field<'b>>(answer: Answer<R>) -> Result<R, Failure> {
    answer.await.map_err(refusal)
}

/// What the key process refuses of the input, as the exception that the API has for it.
pub(super) fn refusal(error: CallError) -> Failure {
    match error {
        CallError::Refused(Code::CiphertextRefused) => refuse(KmsException::InvalidCiphertext),
        CallError::Refused(Code::SignatureRefused) => refuse(KmsException::KmsInvalidSignature),
        CallError::Refused(Code::MacRefused) => refuse(KmsException::KmsInvalidMac),
        // KMS API, DeriveSharedSecret: AWS says no more of a public key.
        CallError::Refused(Code::PublicKeyRefused) => refuse(KmsException::Validation),
        other => Failure::from(other),
    }
}

/// Success is an error when the request is a dry run.
pub(super) fn would_have_succeeded(dry_run: Option<NullableBooleanType>) -> Result<(), Failure> {
    match dry_run {
        Some(NullableBooleanType(true)) => Err(refuse_with(
            KmsException::DryRunOperation,
            text::DRY_RUN_WOULD_HAVE_SUCCEEDED,
        )),
        Some(NullableBooleanType(false)) | None => Ok(()),
    }
}

pub(super) fn key_arn(key: &Key) -> KeyIdType {
    key.arn.as_str().into()
}

pub(super) fn material_id(material: &MaterialId) -> BackingKeyIdType {
    hex::encode(material).into()
}
