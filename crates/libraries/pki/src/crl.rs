//! Certificate revocation lists (RFC 5280 §5).

use der::asn1::Uint;
use strongroom_aws::acm_pca::RevocationReason;
use strongroom_base::hex;
use x509_cert::Version;
use x509_cert::crl::{RevokedCert, TbsCertList};
use x509_cert::ext::pkix::{CrlNumber, CrlReason};
use x509_cert::serial_number::SerialNumber;

use crate::error::Error;
use crate::extensions::non_critical;
use crate::issuer::Issuer;
use crate::signature::{SignatureAlgorithm, Unsigned};
use crate::validity::{Period, time};

/// A revoked certificate.
#[derive(Clone, Debug)]
pub struct Entry<'e> {
    /// Its serial number, in big-endian order.
    pub serial: &'e [u8],
    /// The time of the revocation.
    pub revoked_at: i64,
    /// The reason.
    pub reason: RevocationReason,
}

/// The reasons, with their codes (RFC 5280 §5.3.1).
const REASONS: [(RevocationReason, CrlReason); 8] = {
    use {CrlReason as Code, RevocationReason as Reason};
    [
        (Reason::Unspecified, Code::Unspecified),
        (Reason::KeyCompromise, Code::KeyCompromise),
        (Reason::CertificateAuthorityCompromise, Code::CaCompromise),
        (Reason::AffiliationChanged, Code::AffiliationChanged),
        (Reason::Superseded, Code::Superseded),
        (Reason::CessationOfOperation, Code::CessationOfOperation),
        (Reason::PrivilegeWithdrawn, Code::PrivilegeWithdrawn),
        (Reason::AaCompromise, Code::AaCompromise),
    ]
};

/// Returns the reason with this code, if it is supported.
pub fn reason(code: u32) -> Option<RevocationReason> {
    let found = REASONS.iter().find(|(_, known)| *known as u32 == code);
    found.map(|(reason, _)| *reason)
}

/// Parses a positive hexadecimal serial number that a CRL can list, with or without colons.
pub fn serial_number(text: &str) -> Option<Vec<u8>> {
    let digits = text.trim().replace(':', "").to_ascii_lowercase();
    let digits = digits.trim_start_matches('0');
    let serial = hex::decode(&format!("{}{digits}", "0".repeat(digits.len() % 2)))?;
    let encoded: der::Result<SerialNumber> = SerialNumber::new(&serial);
    (!serial.is_empty() && encoded.is_ok()).then_some(serial)
}

/// Returns the CRL that `issuer` is to sign. `period` runs from thisUpdate to nextUpdate.
///
/// # Errors
/// [`Error::Argument`] if a time is not representable.
pub fn draft<'e>(
    issuer: &Issuer,
    algorithm: SignatureAlgorithm,
    number: u128,
    period: Period,
    entries: impl Iterator<Item = Entry<'e>>,
) -> Result<Unsigned, Error> {
    let revoked = entries
        .map(|entry| revoked(&entry))
        .collect::<der::Result<Vec<_>>>()?;
    let list: TbsCertList = TbsCertList {
        version: Version::V2,
        signature: algorithm.identifier()?,
        issuer: issuer.name.clone(),
        this_update: time(period.not_before)?,
        next_update: Some(time(period.not_after)?),
        // §5.1.2.6: an empty list is omitted.
        revoked_certificates: Some(revoked).filter(|list| !list.is_empty()),
        crl_extensions: Some(vec![
            non_critical(&issuer.key_identifier())?,
            non_critical(&CrlNumber(Uint::new(&number.to_be_bytes())?))?,
        ]),
    };
    Ok(Unsigned::new(&list, algorithm)?)
}

fn revoked(entry: &Entry<'_>) -> der::Result<RevokedCert> {
    let code = REASONS.iter().find(|(reason, _)| *reason == entry.reason);
    // §5.3.1: the reason "unspecified" is omitted.
    let code = code.filter(|(_, code)| *code != CrlReason::Unspecified);
    let extension = code.map(|(_, code)| non_critical(code)).transpose()?;
    Ok(RevokedCert {
        serial_number: SerialNumber::new(entry.serial)?,
        revocation_date: time(entry.revoked_at)?,
        crl_entry_extensions: extension.map(|extension| vec![extension]),
    })
}
