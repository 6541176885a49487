//! Renewal information (RFC 9773).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use x509_cert::ext::pkix::AuthorityKeyIdentifier;

use super::problem::Problem;
use crate::certificate::Serial;
use crate::error::Error;
use crate::issuer;
use crate::validity::{self, BACKDATING_SECONDS, Period};

/// The maximum length of a certificate's identifier.
const ID_BYTES_MAX: usize = 200;
/// A certificate with a shorter lifetime is renewed after half of it, others after two thirds.
const SHORT_LIFETIME_SECONDS: i64 = 10 * 24 * 60 * 60;

/// The identifier of a certificate (§4.1).
pub struct CertificateId {
    authority_key: Vec<u8>,
    serial: Vec<u8>,
}

impl CertificateId {
    /// Parses an identifier.
    ///
    /// # Errors
    /// `malformed`.
    pub fn parse(text: &str) -> Result<Self, Problem> {
        let decode = |part: &str| {
            URL_SAFE_NO_PAD
                .decode(part)
                .ok()
                .filter(|it| !it.is_empty())
        };
        let parts = text.split_once('.').filter(|_| text.len() <= ID_BYTES_MAX);
        match parts.and_then(|(key, serial)| decode(key).zip(decode(serial))) {
            Some((authority_key, serial)) => Ok(Self {
                authority_key,
                serial,
            }),
            None => Err(Problem::malformed(
                "A certificate is identified by its authority key identifier, a period and its \
                 serial number, in base64url without padding.",
            )),
        }
    }

    /// Returns the serial number, unless no CA of this crate can have issued it.
    pub fn serial(&self) -> Option<Serial> {
        <[u8; 16]>::try_from(self.serial.as_slice())
            .ok()
            .map(Serial)
    }

    /// Returns whether a DER certificate has this authority key identifier.
    pub fn names_issuer_of(&self, der: &[u8]) -> bool {
        let Ok(certificate) = issuer::parse(der) else {
            return false;
        };
        let fields = certificate.tbs_certificate();
        let extension = fields.get_extension::<AuthorityKeyIdentifier>();
        let id = extension
            .ok()
            .flatten()
            .and_then(|(_, it)| it.key_identifier);
        id.is_some_and(|id| id.as_bytes() == self.authority_key.as_slice())
    }
}

/// Returns the suggested window (§4.2) of a DER certificate. An urgent one is in the past, which
/// tells clients to renew at once.
///
/// # Errors
/// [`Error::Certificate`] if the certificate is malformed.
pub fn window(der: &[u8], is_urgent: bool) -> Result<Period, Error> {
    let certificate = issuer::parse(der)?;
    let valid = certificate.tbs_certificate().validity();
    let (start, end) = (
        validity::seconds(valid.not_before),
        validity::seconds(valid.not_after),
    );
    let lifetime = end - start - BACKDATING_SECONDS;
    let margin = match lifetime < SHORT_LIFETIME_SECONDS {
        true => lifetime / 2,
        false => lifetime / 3,
    };
    let (not_before, length) = match is_urgent {
        true => (start, 1),
        false => (end - margin, (margin / 4).max(1)),
    };
    Ok(Period {
        not_before,
        not_after: not_before + length,
    })
}
