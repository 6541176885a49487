//! The sentences with which errors of Private CA begin. Terraform retries or succeeds on some of
//! them, so advice must follow them and not replace them. Sources as in the parent.

// --- InvalidStateException ---

/// OBS: IssueCertificate. Terraform retries until the CA has its certificate.
pub const CANNOT_ISSUE: &str =
    "The certificate authority is not in a valid state for issuing certificates.";

/// OBS: UpdateCertificateAuthority. Terraform goes on to delete a CA that it cannot disable.
pub const CANNOT_UPDATE: &str =
    "The certificate authority must be in the ACTIVE or DISABLED state to be updated.";

/// OBS: DeleteCertificateAuthority.
pub const CANNOT_DELETE: &str = "The certificate authority is not in a valid state for deletion.";

/// OBS: operations without a text of their own.
pub const DELETED: &str = "The certificate authority is in the DELETED state and must be restored to complete this action.";

/// OBS: GetCertificate.
pub fn no_issued_certificates(arn: &str) -> String {
    format!(
        "The certificate authority {arn} is not in the correct state to have issued certificates."
    )
}

/// OBS: GetCertificateAuthorityCsr, and also GetCertificateAuthorityCertificate.
pub fn no_signing_request(arn: &str) -> String {
    format!(
        "The certificate authority {arn} is not in the correct state to have a certificate signing request."
    )
}

// --- InvalidRequestException ---

/// OBS: RevokeCertificate. Terraform counts the certificate as destroyed.
pub const SELF_SIGNED: &str = "Self-signed certificate can not be revoked.";
