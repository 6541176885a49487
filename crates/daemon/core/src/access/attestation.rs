//! Verifies the attestation documents of enclaves. Only verified documents affect a decision.

use strongroom_attestation::{Attestation, Rejected};
use strongroom_aws::kms::{AttestationDocumentType, RecipientInfo};

use crate::unsealed::Core;

/// Verifies the recipient's attestation document. Returns `None` if the request has none.
pub fn attested(
    core: &Core,
    recipient: Option<&RecipientInfo>,
) -> Option<Result<Attestation, Rejected>> {
    let document = recipient?.attestation_document.as_ref()?;
    let AttestationDocumentType(document) = document;
    let roots = &core.settings.attestation_roots;
    Some(strongroom_attestation::verify(
        document,
        roots,
        core.env.clock.now(),
    ))
}
