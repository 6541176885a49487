//! The roots that documents may chain to. They are the operator's decision and never come from a document.

use strongroom_base::{pem, saved};

use crate::certificate::Certificate;
use crate::document::CERTIFICATE_BYTES_MAX;

/// The most roots.
pub const ROOTS_MAX: usize = 8;
/// The longest file of roots in bytes, with room for what people write between them.
const PEM_BYTES_MAX: usize = 64 * 1024;

/// AWS Nitro Enclaves root G1; its SHA-256 fingerprint, in AWS's guide "Verifying the root of trust", begins with
/// 64:1A:03:21.
const AWS_NITRO_ROOT_G1: &[u8] = include_bytes!("aws-nitro-enclaves-root-g1.pem");

/// The roots that attestation documents may chain to.
#[derive(Clone)]
pub struct TrustRoots(Vec<Certificate>);

/// Why certificates are no trust roots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RootRejected {
    /// The input is not text, is longer than 64 KiB, or has another kind of block, such as a key.
    #[error("expected certificates in PEM format")]
    NotPem,
    /// A PEM block is malformed.
    #[error("{}", .0.reason())]
    Malformed(pem::Error),
    /// There is no certificate.
    #[error("no certificate was found")]
    None,
    /// There are more than [`ROOTS_MAX`].
    #[error("there are more than {ROOTS_MAX} certificates")]
    TooMany,
    /// This one, counted from 1, is no CA certificate of ECDSA on P-256 or P-384.
    #[error("certificate {0} is not a CA certificate with a P-256 or P-384 key")]
    NotAnAuthority(usize),
}

impl TrustRoots {
    /// The certificates of `input`, one to [`ROOTS_MAX`] blocks of CERTIFICATE; text between them is ignored.
    ///
    /// # Errors
    /// [`RootRejected`] when any of them is not a CA certificate of ECDSA; whether it has expired is not looked at.
    pub fn from_pem(input: &[u8]) -> Result<Self, RootRejected> {
        if input.len() > PEM_BYTES_MAX {
            return Err(RootRejected::NotPem);
        }
        let text = saved::decode(input).map_err(|_| RootRejected::NotPem)?;
        // Another kind of block, such as a private key, is a mistake to report.
        let blocks = pem::contents_if_only(text.expose(), pem::Kind::Certificate)
            .map_err(RootRejected::Malformed)?
            .ok_or(RootRejected::NotPem)?;
        if blocks.is_empty() {
            return Err(RootRejected::None);
        }
        if blocks.len() > ROOTS_MAX {
            return Err(RootRejected::TooMany);
        }
        let roots = blocks.iter().enumerate();
        let roots = roots.map(|(position, block)| {
            read(block).ok_or(RootRejected::NotAnAuthority(position.saturating_add(1)))
        });
        Ok(Self(roots.collect::<Result<_, _>>()?))
    }

    /// The root of all AWS Nitro Enclaves, G1, valid until October 2049.
    pub fn aws_nitro() -> Self {
        // A constant, held by a test; if it could not be read, nothing would be trusted.
        Self::from_pem(AWS_NITRO_ROOT_G1).unwrap_or(Self(Vec::new()))
    }

    pub(crate) fn certificates(&self) -> impl Iterator<Item = &Certificate> {
        self.0.iter()
    }
}

fn read(der: &[u8]) -> Option<Certificate> {
    if der.len() > CERTIFICATE_BYTES_MAX {
        return None;
    }
    Certificate::read(der).filter(|certificate| certificate.may_issue(0))
}
