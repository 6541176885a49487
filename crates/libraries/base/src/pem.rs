//! Decodes PEM (RFC 7468) with any line ending, any line length, and text around the blocks. Errors
//! never quote the input, which may hold a key.

use std::io::{ErrorKind, Read};
use std::path::Path;

pub use rustls_pki_types::pem::SectionKind as Kind;
use rustls_pki_types::pem::{Error as ParseError, PemObject};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use crate::{FileFault, Secret, saved};

const BEGIN: &str = "-----BEGIN ";
const NOT_TEXT: &str = "the file is not UTF-8 text and must be PEM, which Windows calls Base-64; \
    convert DER or PKCS #12 with `openssl`, or save it as UTF-8";

/// A decoded block.
pub struct Block {
    /// Its label.
    pub kind: Kind,
    /// Its content.
    pub der: Secret<Vec<u8>>,
}

/// Why PEM text cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.reason())]
pub enum Error {
    /// A BEGIN marker does not start its line.
    MisplacedBegin,
    /// A BEGIN line does not end with five hyphens.
    MalformedBegin,
    /// A block has no END line with its label.
    MissingEnd,
    /// The content of a block is not base64.
    InvalidBase64,
    /// The parser has failed for another reason.
    Malformed,
    /// There is no certificate.
    NoCertificate,
    /// There is no private key.
    NoPrivateKey,
    /// The private key needs a password.
    EncryptedKey,
}

impl Error {
    /// Returns the cause and the remedy.
    pub fn reason(self) -> &'static str {
        match self {
            Self::MisplacedBegin => {
                "the BEGIN marker of a PEM block must start a line; remove any indentation, and \
                 check that its line breaks are intact"
            }
            Self::MalformedBegin => {
                "a PEM block has a malformed BEGIN line; check that its line breaks are intact"
            }
            Self::MissingEnd => {
                "a PEM block has no END line; check that it is complete, and that its line breaks \
                 are intact"
            }
            Self::InvalidBase64 => "a PEM block contains invalid base64",
            Self::Malformed => "the file is not valid PEM",
            Self::NoCertificate => "the file contains no PEM certificate",
            Self::NoPrivateKey => "the file contains no PEM private key",
            Self::EncryptedKey => "the private key is encrypted; decrypt it with `openssl pkey`",
        }
    }
}

/// Reads the text of the PEM file at `path`, which is open as `file`.
///
/// # Errors
/// The file cannot be read, is not text, or exceeds `bytes_max`.
pub fn read(file: impl Read, path: &Path, bytes_max: u64) -> Result<Secret<String>, FileFault> {
    saved::read_text(file, bytes_max).map_err(|error| match error.kind() {
        ErrorKind::InvalidData => FileFault::new(path, NOT_TEXT),
        _ => FileFault::unreadable(path, &error),
    })
}

/// Returns the blocks of `text`, except those whose label is not a [`Kind`].
///
/// # Errors
/// A block is malformed.
pub fn decode(text: &str) -> Result<Vec<Block>, Error> {
    // The parser would skip a block whose BEGIN marker does not start its line, and a bundle would
    // silently lose a certificate.
    let mut lines = text.split(['\n', '\r']);
    if lines.any(|line| line.rfind(BEGIN).is_some_and(|at| at > 0)) {
        return Err(Error::MisplacedBegin);
    }
    // The parser would join a block that has no END line with the next block.
    if text.matches(BEGIN).count() > text.matches("-----END ").count() {
        return Err(Error::MissingEnd);
    }
    <(Kind, Vec<u8>)>::pem_slice_iter(text.as_bytes())
        .map(|section| match section {
            Ok((kind, der)) => Ok(Block {
                kind,
                der: Secret::new(der),
            }),
            Err(ParseError::IllegalSectionStart { .. }) => Err(Error::MalformedBegin),
            Err(ParseError::MissingSectionEnd { .. }) => Err(Error::MissingEnd),
            Err(ParseError::Base64Decode(_)) => Err(Error::InvalidBase64),
            Err(_) => Err(Error::Malformed),
        })
        .collect()
}

/// Returns the content of each block of `kind`. Not for secrets: the result is not wiped.
///
/// # Errors
/// A block is malformed.
pub fn contents(text: &str, kind: Kind) -> Result<Vec<Vec<u8>>, Error> {
    let blocks = decode(text)?.into_iter().filter(|block| block.kind == kind);
    Ok(blocks.map(|block| block.der.expose().clone()).collect())
}

/// Like [`contents`], but returns `None` if `text` has a block with any other label.
///
/// # Errors
/// A block is malformed.
pub fn contents_if_only(text: &str, kind: Kind) -> Result<Option<Vec<Vec<u8>>>, Error> {
    let found = contents(text, kind)?;
    Ok((found.len() == text.matches(BEGIN).count()).then_some(found))
}

/// Returns the certificates in `text`.
///
/// # Errors
/// A block is malformed, or there is no certificate.
pub fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, Error> {
    let found = contents(text, Kind::Certificate)?;
    if found.is_empty() {
        return Err(Error::NoCertificate);
    }
    Ok(found.into_iter().map(CertificateDer::from).collect())
}

/// Returns the private keys in `text`, in PKCS #8, PKCS #1 or SEC 1.
///
/// # Errors
/// A block is malformed, or there is no unencrypted private key.
pub fn private_keys(text: &str) -> Result<Vec<Block>, Error> {
    let keys = decode(text).map(|mut blocks| {
        blocks.retain(|block| {
            matches!(
                block.kind,
                Kind::PrivateKey | Kind::RsaPrivateKey | Kind::EcPrivateKey
            )
        });
        blocks
    });
    match keys {
        Ok(keys) if !keys.is_empty() => Ok(keys),
        // The label of RFC 7468 §11, or the header of RFC 1421 §4.6.1.1 that OpenSSL writes.
        _ if text.contains("ENCRYPTED") => Err(Error::EncryptedKey),
        Ok(_) => Err(Error::NoPrivateKey),
        Err(error) => Err(error),
    }
}

/// Returns the first private key in `text` as rustls's type, which is not wiped on drop.
///
/// # Errors
/// As [`private_keys`].
pub fn private_key(text: &str) -> Result<PrivateKeyDer<'static>, Error> {
    private_keys(text)?
        .first()
        .and_then(|key| PrivateKeyDer::from_pem(key.kind, key.der.expose().clone()))
        .ok_or(Error::NoPrivateKey)
}

#[cfg(test)]
mod tests;
