//! What enclaves attest of themselves. Whatever is decided by a document is decided by one that was verified.

use strongroom_attestation::{Attestation, Rejected};
use strongroom_aws::kms::{AttestationDocumentType, RecipientInfo};

use crate::kms::Kms;

/// What the document of a request's recipient attests, if it has one.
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
