//! Verification of the cluster certificate, which binds the HSM's key to the cluster owner's CA.

use strongroom_crypto::certificate::Certificate;

#[cfg(test)]
mod tests;

/// Whether `certificate` certifies `key`, a DER SubjectPublicKeyInfo, and is signed by the DER
/// certificate `ca`. Validity periods are not checked: configuring the CA trusts all that it has
/// signed.
pub(crate) fn certifies(certificate: &[u8], key: &[u8], ca: &[u8]) -> bool {
    match (Certificate::read(certificate), Certificate::read(ca)) {
        (Ok(certificate), Ok(ca)) => certificate.key() == key && certificate.is_signed_by(&ca),
        _ => false,
    }
}
