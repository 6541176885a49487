//! Code that the cryptographic operations share: checks of the encryption context, selection of the
//! key material, calls to the key process, and dry runs. This module defines no operation.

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
use strongroom_key_protocol::command::CONTEXT_LENGTH_MAX;
use strongroom_key_protocol::context::canonical;
use strongroom_key_protocol::key::MaterialId;
use strongroom_key_protocol::wire::Field;
use strongroom_key_protocol::{Code, ciphertext};

use crate::versions;
use crate::versions::retirement::require_unretired;

/// The maximum size of an encryption context, as the total bytes of its keys and values. AWS does
/// not document how it counts its 8 KiB.
pub(super) const CONTEXT_BYTES_MAX: usize = 8192;
/// The size of the two length prefixes that the canonical form adds to each pair. They dominate the
/// size of a context with a thousand pairs or more.
const PAIR_OVERHEAD_BYTES: usize = 8;

/// Refuses an encryption context that is too long or has an empty value.
pub(super) fn check_context(context: Option<&EncryptionContextType>) -> Result<(), Refusal> {
    match is_too_long(context) || has_empty_value(context) {
        true => Err(invalid_context()),
        false => Ok(()),
    }
}

/// Checks the encryption context for decrypting `ciphertext`. A ciphertext that clients have stored
/// may have a context with empty values, and must still decrypt. So if `ciphertext` is in our
/// format, empty values pass this check, and [`decryption_failure`] refuses them only if the
/// decryption fails.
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

/// Returns the error to report for a failed decryption. As in AWS, an invalid context takes
/// precedence over any other refusal.
pub(super) fn decryption_failure(
    context: Option<&EncryptionContextType>,
    failure: Failure,
) -> Failure {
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

/// Sets the condition keys for the encryption context and for kms:EncryptionAlgorithm, which
/// defaults to SYMMETRIC_DEFAULT.
pub(super) fn encryption_keys<'i>(
    keys: &mut Keys<'i>,
    algorithm: Option<EncryptionAlgorithmSpec>,
    context: Option<&'i EncryptionContextType>,
) {
    let algorithm = algorithm.unwrap_or(EncryptionAlgorithmSpec::SymmetricDefault);
    keys.one("kms:encryptionalgorithm", algorithm.as_str());
    keys.encryption_context(context);
}

/// Returns the request's key, after checking that its state allows use and that it has `usage`.
pub(super) fn usable_key<'r, O: Operation>(
    request: &'r Authorized<'_, O>,
    usage: KeyUsage,
) -> Result<&'r Key, Failure> {
    let key = request.key()?;
    key.require_state(USABLE)?;
    key.require_usage(usage, request.call().op.name)?;
    Ok(key)
}

/// Returns the ID and the token (encrypted form) of the material to use, and notes that material
/// for the audit record. It is the version that the call selects, or otherwise the key's current
/// material. Symmetric decryption does not call this function, because its ciphertext names the
/// material. Refuses a retired version: one below the key's `min_decryption_version`.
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
    require_unretired(&call.core.records, key, material)?;
    Ok((material, token))
}

/// Adds the material ID to the audit record. AWS reports material IDs only for symmetric keys.
pub(super) fn note_material<O: Operation>(
    request: &Authorized<'_, O>,
    key: &Key,
    material: &MaterialId,
) {
    if key.record.spec == KeySpec::SymmetricDefault {
        request.call().note_material(key, material);
    }
}

/// Waits for the key process's reply, and converts its errors with [`refusal`].
pub(super) async fn await_reply<R: for<'b> Field<'b>>(answer: Answer<R>) -> Result<R, Failure> {
    answer.await.map_err(refusal)
}

/// Converts an error of the key process. A rejection of the client's input becomes the matching KMS
/// exception.
pub(super) fn refusal(error: CallError) -> Failure {
    match error {
        CallError::Refused(Code::CiphertextRefused) => refuse(KmsException::InvalidCiphertext),
        CallError::Refused(Code::SignatureRefused) => refuse(KmsException::KmsInvalidSignature),
        CallError::Refused(Code::MacRefused) => refuse(KmsException::KmsInvalidMac),
        // KMS API, DeriveSharedSecret: AWS gives no details about an invalid public key.
        CallError::Refused(Code::PublicKeyRefused) => refuse(KmsException::Validation),
        other => Failure::from(other),
    }
}

/// Fails with DryRunOperationException if the request is a dry run. Call it after all other checks.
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
