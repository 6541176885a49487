//! The recipient of a secret response: the caller, or the enclave that an attestation document
//! identifies. A secret for an enclave leaves the key process only encrypted to the enclave's key.

use strongroom_attestation::Attestation;
use strongroom_audit::Value;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{CiphertextType, PlaintextType, RecipientInfo};
use strongroom_aws::text;
use strongroom_base::{Secret, hex};
use strongroom_core::access::attestation::attested;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};

/// Refuses a recipient that lacks a required member. RSAES_OAEP_SHA_256 is the only
/// KeyEncryptionAlgorithm.
pub(super) fn check(recipient: Option<&RecipientInfo>) -> Result<(), Refusal> {
    let Some(recipient) = recipient else {
        return Ok(());
    };
    let required = |member: &str| {
        let text = text::required_member(member);
        Err(Refusal::new(KmsException::Validation, text))
    };
    if recipient.key_encryption_algorithm.is_none() {
        return required("recipient.keyEncryptionAlgorithm");
    }
    match recipient.attestation_document {
        None => required("recipient.attestationDocument"),
        Some(_) => Ok(()),
    }
}

/// The party that receives a secret.
pub(super) enum Audience {
    Caller,
    /// An enclave, with its public key as a DER SubjectPublicKeyInfo.
    Enclave(Vec<u8>),
}

/// The two response members that can hold a secret. Exactly one is set.
pub(super) struct Shown {
    pub(super) plaintext: Option<PlaintextType>,
    pub(super) for_recipient: Option<CiphertextType>,
}

impl Audience {
    /// Returns the audience of a request with this recipient. Errors: ValidationException if the
    /// attestation document is invalid. Only the server's log has the reason.
    pub(super) fn of(call: &Call<'_>, recipient: Option<&RecipientInfo>) -> Result<Self, Failure> {
        let Some(verified) = attested(call.core, recipient) else {
            return Ok(Self::Caller);
        };
        let attestation = verified.map_err(|reason| {
            let request_id = call.request_id;
            tracing::info!(request_id, %reason, "an attestation document was refused");
            refuse_with(KmsException::Validation, text::ATTESTATION_NOT_VALID)
        })?;
        call.note_additional("recipient", recorded(&attestation));
        Ok(Self::Enclave(attestation.public_key))
    }

    /// Returns the `recipient` field of a key process command: the enclave's key, or empty for the
    /// caller.
    pub(super) fn key(&self) -> &[u8] {
        match self {
            Self::Caller => &[],
            Self::Enclave(key) => key,
        }
    }

    /// Returns whether the secret goes to the caller instead of an enclave. Only then do the
    /// responses of Decrypt and GenerateDataKey include KeyMaterialId.
    pub(super) fn is_caller(&self) -> bool {
        matches!(self, Self::Caller)
    }

    /// Puts the key process's output into the response member for this audience.
    pub(super) fn show(&self, secret: Secret<Vec<u8>>) -> Shown {
        match self {
            Self::Caller => Shown {
                plaintext: Some(PlaintextType(secret)),
                for_recipient: None,
            },
            Self::Enclave(_) => Shown {
                plaintext: None,
                for_recipient: Some(CiphertextType(secret.expose().clone())),
            },
        }
    }
}

/// Returns the audit record's description of an enclave (KMS Developer Guide, "Logging AWS KMS
/// requests from Nitro Enclaves").
fn recorded(attestation: &Attestation) -> Value {
    let image = attestation.pcrs.get(&0).map(|digest| hex::encode(digest));
    Value::texts([
        (
            "attestationDocumentModuleId",
            attestation.module_id.as_str(),
        ),
        (
            "attestationDocumentEnclaveImageDigest",
            image.as_deref().unwrap_or_default(),
        ),
    ])
}

#[cfg(test)]
mod tests;
