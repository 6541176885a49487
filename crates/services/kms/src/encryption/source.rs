//! The source ciphertext of Decrypt and ReEncrypt, with its request parameters. This module reads
//! no records.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    CiphertextType, DecryptRequest, DryRunModifierList, EncryptionAlgorithmSpec,
    EncryptionContextType, KeyIdType, NullableBooleanType, ReEncryptRequest,
};
use strongroom_aws::text;
use strongroom_core::access::authorize::Target;

use super::SYMMETRIC;
use crate::cryptography::check_context_of;

/// A ciphertext, with the request parameters that describe it.
pub(super) struct Source<'i> {
    ciphertext: &'i [u8],
    key_id: Option<&'i KeyIdType>,
    algorithm: Option<EncryptionAlgorithmSpec>,
    /// The encryption context.
    pub(super) context: Option<&'i EncryptionContextType>,
    modifiers: Option<&'i DryRunModifierList>,
    dry_run: Option<NullableBooleanType>,
}

impl<'i> From<&'i DecryptRequest> for Source<'i> {
    fn from(input: &'i DecryptRequest) -> Self {
        Self {
            ciphertext: bytes(input.ciphertext_blob.as_ref()),
            key_id: input.key_id.as_ref(),
            algorithm: input.encryption_algorithm,
            context: input.encryption_context.as_ref(),
            modifiers: input.dry_run_modifiers.as_ref(),
            dry_run: input.dry_run,
        }
    }
}

impl<'i> From<&'i ReEncryptRequest> for Source<'i> {
    fn from(input: &'i ReEncryptRequest) -> Self {
        Self {
            ciphertext: bytes(input.ciphertext_blob.as_ref()),
            key_id: input.source_key_id.as_ref(),
            algorithm: input.source_encryption_algorithm,
            context: input.source_encryption_context.as_ref(),
            modifiers: input.dry_run_modifiers.as_ref(),
            dry_run: input.dry_run,
        }
    }
}

impl<'i> Source<'i> {
    /// Refuses parameters that are invalid for every key.
    pub(super) fn check(&self) -> Result<(), Refusal> {
        let invalid = |text: &str| Err(Refusal::new(KmsException::Validation, text));
        let is_dry = self.dry_run.is_some_and(|dry_run| dry_run.0);
        if self.modifiers.is_some() && !is_dry {
            return invalid(text::DRY_RUN_MODIFIERS_WITHOUT_DRY_RUN);
        }
        // The API model rejects an empty ciphertext, so empty means absent.
        if self.ciphertext.is_empty() && !self.is_ignored() {
            return invalid(&text::required_member("ciphertextBlob"));
        }
        if self.key_id.is_none() && !self.names_its_key() {
            return invalid(text::KEY_ID_NOT_NULL);
        }
        check_context_of(self.ciphertext, self.context)
    }

    /// Returns the ciphertext, which is empty if the request has none.
    pub(super) fn ciphertext(&self) -> &'i [u8] {
        self.ciphertext
    }

    /// Returns whether a dry run ignores the ciphertext. KMS API, DryRunModifiers:
    /// IGNORE_CIPHERTEXT is the only modifier.
    pub(super) fn is_ignored(&self) -> bool {
        (self.modifiers).is_some_and(|modifiers| !modifiers.0.is_empty())
    }

    /// Returns ReEncrypt's source key: the key that the request names or, if it names none, the key
    /// that the ciphertext identifies.
    pub(super) fn key(&self) -> Target<'i> {
        let reference = self.key_id.map(KeyIdType::as_str);
        Target::Ciphertext {
            ciphertext: match reference {
                Some(_) => &[],
                None => self.ciphertext,
            },
            reference,
        }
    }

    /// Returns Decrypt's key, which is resolved from the KeyId together with the ciphertext. The
    /// ciphertext is left out if it does not identify a key.
    pub(super) fn key_of_both(&self) -> Target<'i> {
        Target::Ciphertext {
            ciphertext: match self.names_its_key() {
                true => self.ciphertext,
                false => &[],
            },
            reference: self.key_id.map(KeyIdType::as_str),
        }
    }

    /// Returns whether the ciphertext identifies its key. Only symmetric ciphertexts do.
    fn names_its_key(&self) -> bool {
        let is_symmetric = (self.algorithm).is_none_or(|algorithm| algorithm == SYMMETRIC);
        is_symmetric && !self.is_ignored()
    }
}

fn bytes(ciphertext: Option<&CiphertextType>) -> &[u8] {
    ciphertext.map_or(&[], |ciphertext| &ciphertext.0)
}
