//! The certificates that stand beside the keys. They come from a file, and belong to a key by its
//! public key. Whether to trust them is for the verifier of a signature to decide.

use std::fmt::Display;
use std::path::Path;

use cryptoki_sys::CKR_DEVICE_ERROR;
use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, hex};
use strongroom_crypto::certificate::Certificate as Signed;
use strongroom_crypto::der::{self, NotDer, Reader};
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, class};

use super::CERTIFICATES_VARIABLE;
use super::key::{Key, Object};
use crate::error::{Result, Rv};
use crate::log;

/// The most certificates in a chain, which also ends a cycle of cross-certificates.
const CHAIN_LENGTH_MAX: usize = 10;
/// An attribute has a length of 16 bits.
const CERTIFICATE_BYTES_MAX: usize = 60_000;
/// `CKC_X_509`.
const X_509: u64 = 0;
/// `CK_CERTIFICATE_CATEGORY_TOKEN_USER` and `CK_CERTIFICATE_CATEGORY_AUTHORITY`.
const TOKEN_USER: u64 = 1;
const AUTHORITY: u64 = 2;

/// The certificates of the file in its order, but the valid ones first.
pub(super) struct Certificates(Vec<Certificate>);

/// A certificate and some of its fields, all in DER.
struct Certificate {
    value: Vec<u8>,
    serial_number: Vec<u8>,
    issuer: Vec<u8>,
    subject: Vec<u8>,
    spki: Vec<u8>,
}

impl Certificates {
    /// Reads the file for each search, so that a renewed certificate needs no restart.
    ///
    /// # Errors
    /// `CKR_DEVICE_ERROR` if the file is unreadable or invalid.
    pub(super) fn read(path: &Path) -> Result<Self> {
        let all = strongroom_http_client::certificates(path).map_err(unusable)?;
        let all = all.iter().map(|value| Certificate::parse(value));
        let mut all = all.collect::<Result<Vec<_>, _>>().map_err(|NotDer| {
            unusable(format_args!(
                "{} has an invalid certificate",
                path.display()
            ))
        })?;
        let now = SystemClock.now();
        all.sort_by_cached_key(|it| !Signed::read(&it.value).is_ok_and(|it| it.is_good_at(now)));
        Ok(Self(all))
    }

    /// Returns the first certificate of `key`, with the key's ID and label, and then its issuers.
    pub(super) fn chain_of(&self, key: &Key) -> Vec<Object> {
        let Some(leaf) = self.0.iter().find(|found| found.spki == key.spki) else {
            return Vec::new();
        };
        let own = leaf.attributes(key.id.as_bytes(), &key.label, TOKEN_USER);
        let issuers = std::iter::successors(Some(leaf), |subject| self.issuer_of(subject));
        let issuers = issuers.take(CHAIN_LENGTH_MAX).skip(1).map(|issuer| {
            let id = sha256(&[&issuer.value]);
            // No alias has a space, so the label selects no key.
            let label = format!("CA {:.16}", hex::encode(&id));
            Object::new(issuer.attributes(&id, &label, AUTHORITY), "")
        });
        let own = Object::new(own, &key.arn);
        std::iter::once(own).chain(issuers).collect()
    }

    /// A CA keeps its name when it gets a new key, so the signature decides between namesakes. With
    /// an algorithm that is not verified here, the order of the file does.
    fn issuer_of(&self, certificate: &Certificate) -> Option<&Certificate> {
        let named = || self.0.iter().filter(|it| it.subject == certificate.issuer);
        let issuer = named().find(|issuer| certificate.is_signed_by(issuer));
        let issuer = issuer.or_else(|| named().next());
        issuer.filter(|issuer| issuer.spki != certificate.spki)
    }
}

impl Certificate {
    /// RFC 5280 §4.1.
    fn parse(value: &[u8]) -> Result<Self, NotDer> {
        if value.len() > CERTIFICATE_BYTES_MAX {
            return Err(NotDer);
        }
        let signed = Reader::new(der::read_one(der::SEQUENCE, value)?).read(der::SEQUENCE)?;
        let mut fields = Reader::new(signed);
        // A certificate of version 1 has no such field.
        let _version = fields.read(der::context_constructed(0));
        let mut next = |tag| {
            fields
                .read(tag)
                .map(|content| der::element(tag, &[content]))
        };
        let serial_number = next(der::INTEGER)?;
        let _algorithm = next(der::SEQUENCE)?;
        let issuer = next(der::SEQUENCE)?;
        let _validity = next(der::SEQUENCE)?;
        Ok(Self {
            value: value.to_vec(),
            serial_number,
            issuer,
            subject: next(der::SEQUENCE)?,
            spki: next(der::SEQUENCE)?,
        })
    }

    fn is_signed_by(&self, issuer: &Self) -> bool {
        match (Signed::read(&self.value), Signed::read(&issuer.value)) {
            (Ok(own), Ok(issuer)) => own.is_signed_by(&issuer),
            _ => false,
        }
    }

    fn attributes(&self, id: &[u8], label: &str, category: u64) -> AttributeSet {
        let mut set = AttributeSet::default();
        set.set_number(cka::CLASS, class::CERTIFICATE);
        set.set_number(cka::CERTIFICATE_TYPE, X_509);
        set.set_number(cka::CERTIFICATE_CATEGORY, category);
        set.set_flag(cka::TRUSTED, false);
        set.set(cka::ID, id);
        set.set(cka::LABEL, label);
        set.set(cka::VALUE, self.value.as_slice());
        set.set(cka::SERIAL_NUMBER, self.serial_number.as_slice());
        set.set(cka::ISSUER, self.issuer.as_slice());
        set.set(cka::SUBJECT, self.subject.as_slice());
        set.set(cka::PUBLIC_KEY_INFO, self.spki.as_slice());
        set
    }
}

fn unusable(cause: impl Display) -> Rv {
    log::write(format_args!("{CERTIFICATES_VARIABLE}: {cause}"));
    Rv(CKR_DEVICE_ERROR)
}
