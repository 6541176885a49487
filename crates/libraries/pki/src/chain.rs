//! The certificates that a client sends as a path: their decoding and their order.

use der::Decode;
use x509_cert::Certificate;

use crate::error::Error;
use crate::pem;

/// The maximum number of certificates above a CA.
pub const CHAIN_CERTIFICATES_MAX: usize = 10;
/// The maximum size of those certificates together.
const CHAIN_BYTES_MAX: usize = 128 << 10;

/// Decodes the parameters Certificate and CertificateChain into well-formed DER certificates, and
/// puts them in order. `chain` may be empty, and may repeat `certificate`.
pub(crate) fn decode(certificate: &[u8], chain: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    let own = Some(pem::certificates("Certificate", certificate)?).filter(|own| own.len() == 1);
    let mut path = own.ok_or_else(|| {
        Error::certificate(
            "Certificate must be exactly one certificate in PEM. With the AWS CLI, pass the file \
             as fileb://PATH.",
        )
    })?;
    if !chain.is_empty() {
        path.extend(decode_above(chain)?);
    }
    for (position, der) in path.iter().enumerate() {
        Certificate::from_der(der).map_err(|error| {
            Error::certificate(match position {
                0 => format!("Certificate is not valid X.509: {error}."),
                _ => format!(
                    "Certificate {position} of CertificateChain is not valid X.509: {error}."
                ),
            })
        })?;
    }
    // Many CAs deliver the certificate and its chain in one file.
    if let [own, repeated, _, ..] = path.as_slice()
        && own == repeated
    {
        path.remove(0);
    }
    Ok(ordered(path))
}

/// Sorts the certificates after the first, so that each is followed by its issuer. If their names
/// allow no such order or several, `path` is returned as it is.
pub(crate) fn ordered(path: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    sorted_by_issuer(&path).unwrap_or(path)
}

fn sorted_by_issuer(path: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    let mut rest = Vec::new();
    for der in path {
        rest.push((der, Certificate::from_der(der).ok()?));
    }
    let (mut sorted, mut next) = (Vec::new(), 0);
    while next < rest.len() {
        let (der, certificate) = rest.remove(next);
        sorted.push(der.clone());
        let wanted = certificate.tbs_certificate().issuer();
        let mut issuers = (0_usize..)
            .zip(&rest)
            .filter(|(_, (_, other))| other.tbs_certificate().subject() == wanted);
        next = match (issuers.next(), issuers.next()) {
            (Some((position, _)), None) => position,
            _ => break,
        };
    }
    rest.is_empty().then_some(sorted)
}

fn decode_above(chain: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    let above = Some(pem::certificates("CertificateChain", chain)?).filter(|above| {
        (1..=CHAIN_CERTIFICATES_MAX).contains(&above.len())
            && above.iter().map(Vec::len).sum::<usize>() <= CHAIN_BYTES_MAX
    });
    above.ok_or_else(|| {
        Error::certificate(format!(
            "CertificateChain must be 1 to {CHAIN_CERTIFICATES_MAX} certificates in PEM, of at \
             most {CHAIN_BYTES_MAX} bytes."
        ))
    })
}
