//! Verifies the attestation documents of enclaves. Only verified documents affect a decision.

use strongroom_attestation::{Attestation, Rejected};
use strongroom_aws::kms::{AttestationDocumentType, RecipientInfo};

use crate::kms::Kms;

/// Verifies the recipient's attestation document. Returns `None` if the request has none.
pub fn attested(
    kms: &Kms,
    recipient: Option<&RecipientInfo>,
) -> Option<Result<Attestation, Rejected>> {
    let document = recipient?.attestation_document.as_ref()?;
    let AttestationDocumentType(document) = document;
    let roots = &kms.settings.attestation_roots;
    Some(strongroom_attestation::verify(
        document,
        roots,
        kms.env.clock.now(),
    ))
}
