//! A certificate with its chain, as Certificate Manager imports it. The chain is optional, may be in
//! any order, and need not reach a root.

use der::Decode;
use x509_cert::Certificate;

use crate::chain::CHAIN_CERTIFICATES_MAX;
use crate::error::Error;
use crate::pem;
use crate::public_key::ACCEPTED_KEYS;
use crate::signature::{SignatureError, Signed};
use crate::validity::{rfc3339, seconds};

/// The maximum size of all certificates together.
const BYTES_MAX: usize = 128 << 10;

type Parsed = (Vec<u8>, Certificate);

/// Returns the first certificate that issued none of the others, followed by its issuers in order,
/// in DER. Each may be in either argument.
///
/// # Errors
/// [`Error::Certificate`] if one is malformed, is not valid at `now`, or is not part of the chain.
pub fn import_bundle(
    certificate: &[u8],
    chain: Option<&[u8]>,
    now: i64,
) -> Result<Vec<Vec<u8>>, Error> {
    let mut all = decode("Certificate", certificate)?;
    if let Some(chain) = chain {
        all.extend(decode("CertificateChain", chain)?);
    }
    let mut rest: Vec<Parsed> = Vec::new();
    let mut bytes = 0;
    for der in all {
        if rest.iter().any(|(known, _)| *known == der) {
            continue;
        }
        bytes += der.len();
        if rest.len() > CHAIN_CERTIFICATES_MAX || bytes > BYTES_MAX {
            return Err(Error::certificate(format!(
                "A chain can have at most {CHAIN_CERTIFICATES_MAX} certificates and {BYTES_MAX} bytes."
            )));
        }
        let parsed = Certificate::from_der(&der).map_err(malformed)?;
        require_current(&parsed, now)?;
        rest.push((der, parsed));
    }
    let mut path: Vec<Parsed> = Vec::new();
    while !rest.is_empty() {
        let next = match path.last() {
            Some(last) => find_issuer(last, &rest)?,
            None => find_leaf(&rest),
        };
        path.push(rest.remove(next));
    }
    Ok(path.into_iter().map(|(der, _)| der).collect())
}

fn decode(parameter: &str, input: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    let blocks = Some(pem::certificates(parameter, input)?).filter(|blocks| !blocks.is_empty());
    blocks.ok_or_else(|| {
        Error::certificate(format!(
            "{parameter} must contain certificates in PEM or DER, and nothing else. With the AWS \
             CLI, pass the file as fileb://PATH."
        ))
    })
}

fn require_current(certificate: &Certificate, now: i64) -> Result<(), Error> {
    let fields = certificate.tbs_certificate();
    let start = seconds(fields.validity().not_before);
    let end = seconds(fields.validity().not_after);
    let (fault, time) = if now < start {
        ("is not valid before", start)
    } else if end < now {
        ("expired at", end)
    } else {
        return Ok(());
    };
    let (subject, time) = (fields.subject(), rfc3339(time));
    Err(Error::certificate(format!(
        "The certificate of {subject} {fault} {time}."
    )))
}

/// Returns the position of the first certificate that no other names as its issuer, or else 0.
fn find_leaf(all: &[Parsed]) -> usize {
    let is_issuer = |(der, certificate): &Parsed| {
        let subject = certificate.tbs_certificate().subject();
        let mut others = all.iter().filter(|(other, _)| other != der);
        others.any(|(_, other)| other.tbs_certificate().issuer() == subject)
    };
    all.iter().position(|it| !is_issuer(it)).unwrap_or(0)
}

/// Returns the position of the first of `candidates` that signed `certificate`.
fn find_issuer((der, certificate): &Parsed, candidates: &[Parsed]) -> Result<usize, Error> {
    let fields = certificate.tbs_certificate();
    let (subject, issuer) = (fields.subject(), fields.issuer());
    let signed = Signed::from_der(der).map_err(malformed)?;
    let candidates = candidates
        .iter()
        .map(|(_, parsed)| parsed.tbs_certificate());
    let others: Vec<String> = candidates
        .clone()
        .map(|it| it.subject().to_string())
        .collect();
    let mut reason = format!(
        "The issuer of {subject} is {issuer}, so the chain does not continue with {}. Add the \
         missing issuer, or remove the unrelated certificates.",
        others.join(" or ")
    );
    for (index, candidate) in candidates
        .enumerate()
        .filter(|(_, it)| it.subject() == issuer)
    {
        reason = match signed.verify(candidate.subject_public_key_info()) {
            Ok(()) => return Ok(index),
            Err(SignatureError::Invalid) => format!(
                "The certificate of {subject} was not signed by the key that {issuer} has in the \
                 chain."
            ),
            Err(SignatureError::UnsupportedAlgorithm) => format!(
                "The signature of {subject} uses a weak or unsupported key or hash. \
                 {ACCEPTED_KEYS} Sign with SHA-256, SHA-384 or SHA-512."
            ),
        };
    }
    Err(Error::Certificate(reason))
}

fn malformed(error: der::Error) -> Error {
    Error::certificate(format!("A certificate is not valid X.509: {error}."))
}
