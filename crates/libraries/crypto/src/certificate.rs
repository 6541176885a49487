//! X.509 certificates (RFC 5280) that a trust anchor signs directly, including the version 1
//! certificates of `openssl x509 -req`, which TLS libraries reject.
//!
//! `x509-cert` and its `der` crate do all decoding. `x509_cert::Certificate` itself rejects
//! certificates that are in use (long serial numbers, UniversalString names, UUID-based OIDs, dates
//! before 1970), so the structures here leave the fields that no decision needs undecoded.

use der::asn1::{AnyRef, BitStringRef, ObjectIdentifier, OctetStringRef};
use der::oid::AssociatedOid;
use der::oid::db::{rfc5280, rfc5912};
use der::{Decode, Encode, Sequence, Tag, Tagged};
use strongroom_base::UnixMillis;
use x509_cert::certificate::Version;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage};
use x509_cert::spki::{AlgorithmIdentifierRef, SubjectPublicKeyInfoRef};
use x509_cert::time::Time;

use crate::der::NotDer;
use crate::rsa;
use crate::signature::{self, Curve, Hash, Input, RsaPadding, Scheme};

/// The sizes of RSA keys that may vouch for others.
const RSA_BITS: [usize; 3] = [2048, 3072, 4096];

/// A certificate whose signature has not been verified yet.
pub struct Certificate<'c> {
    /// The DER TBSCertificate.
    signed: Vec<u8>,
    /// The DER SubjectPublicKeyInfo.
    key: Vec<u8>,
    /// notBefore and notAfter, in seconds since the Unix epoch.
    validity: [i64; 2],
    extensions: Option<AnyRef<'c>>,
    algorithm: ObjectIdentifier,
    signature: &'c [u8],
}

/// RFC 5280 §4.1: Certificate.
#[derive(Sequence)]
struct Signed<'c> {
    tbs_certificate: AnyRef<'c>,
    algorithm: AlgorithmIdentifierRef<'c>,
    signature: BitStringRef<'c>,
}

/// RFC 5280 §4.1: TBSCertificate.
#[derive(Sequence)]
struct TbsCertificate<'c> {
    #[asn1(context_specific = "0", optional = "true")]
    version: Option<Version>,
    serial_number: AnyRef<'c>,
    signature: AlgorithmIdentifierRef<'c>,
    issuer: AnyRef<'c>,
    validity: Validity<'c>,
    subject: AnyRef<'c>,
    key: SubjectPublicKeyInfoRef<'c>,
    #[asn1(context_specific = "1", tag_mode = "IMPLICIT", optional = "true")]
    issuer_unique_id: Option<BitStringRef<'c>>,
    #[asn1(context_specific = "2", tag_mode = "IMPLICIT", optional = "true")]
    subject_unique_id: Option<BitStringRef<'c>>,
    #[asn1(context_specific = "3", optional = "true")]
    extensions: Option<AnyRef<'c>>,
}

#[derive(Sequence)]
struct Validity<'c> {
    not_before: AnyRef<'c>,
    not_after: AnyRef<'c>,
}

#[derive(Sequence)]
struct Extension<'c> {
    id: AnyRef<'c>,
    critical: Option<bool>,
    value: &'c OctetStringRef,
}

impl<'c> Certificate<'c> {
    /// Parses a certificate in DER.
    ///
    /// # Errors
    /// [`NotDer`] if it is malformed.
    pub fn read(der: &'c [u8]) -> Result<Self, NotDer> {
        Self::decode(der).map_err(|_| NotDer)
    }

    fn decode(bytes: &'c [u8]) -> der::Result<Self> {
        let outer = Signed::from_der(bytes)?;
        let fields: TbsCertificate<'c> = outer.tbs_certificate.decode_as()?;
        let Validity {
            not_before,
            not_after,
        } = fields.validity;
        Ok(Self {
            signed: outer.tbs_certificate.to_der()?,
            key: fields.key.to_der()?,
            validity: [unix_seconds(not_before)?, unix_seconds(not_after)?],
            extensions: fields.extensions,
            algorithm: outer.algorithm.oid,
            signature: outer
                .signature
                .as_bytes()
                .ok_or(Tag::BitString.value_error())?,
        })
    }

    /// The subject's key, a DER SubjectPublicKeyInfo.
    pub fn key(&self) -> &[u8] {
        &self.key
    }

    /// Whether the key of `authority` signed it, with SHA-256, SHA-384 or SHA-512.
    pub fn is_signed_by(&self, authority: &Certificate<'_>) -> bool {
        self.scheme(authority).is_some_and(|scheme| {
            let signed = Input::Message(&self.signed);
            signature::verify(scheme, &authority.key, signed, self.signature).is_ok()
        })
    }

    /// Whether it is valid at `time`, both ends included (RFC 5280 §4.1.2.5).
    pub fn is_good_at(&self, time: UnixMillis) -> bool {
        let [not_before, not_after] = self.validity;
        (not_before..=not_after).contains(&time.seconds())
    }

    /// Returns its notAfter.
    pub fn expires(&self) -> UnixMillis {
        let [_, not_after] = self.validity;
        UnixMillis(not_after.saturating_mul(1000))
    }

    /// Whether its key can vouch for others here: RSA of usual sizes, or a curve of NIST.
    pub fn has_usual_key(&self) -> bool {
        match rsa::public_numbers(&self.key) {
            Ok((modulus, _)) => RSA_BITS.contains(&(modulus.len() * 8)),
            Err(_) => matches!(self.curve(), Some(Curve::P256 | Curve::P384 | Curve::P521)),
        }
    }

    /// Whether its extensions permit TLS client authentication. An unknown critical one does not.
    pub fn may_prove_clients(&self) -> bool {
        self.extensions.is_none_or(|extensions| {
            let extensions = extensions.decode_as::<Vec<Extension<'_>>>();
            extensions.is_ok_and(|all| all.iter().all(Extension::permits_client_auth))
        })
    }

    fn scheme(&self, authority: &Certificate<'_>) -> Option<Scheme> {
        let rsa = |hash| Some(Scheme::Rsa(RsaPadding::Pkcs1, hash));
        let ecdsa = |hash| Some(Scheme::Ecdsa(authority.curve()?, hash));
        match self.algorithm {
            rfc5912::SHA_256_WITH_RSA_ENCRYPTION => rsa(Hash::Sha256),
            rfc5912::SHA_384_WITH_RSA_ENCRYPTION => rsa(Hash::Sha384),
            rfc5912::SHA_512_WITH_RSA_ENCRYPTION => rsa(Hash::Sha512),
            rfc5912::ECDSA_WITH_SHA_256 => ecdsa(Hash::Sha256),
            rfc5912::ECDSA_WITH_SHA_384 => ecdsa(Hash::Sha384),
            rfc5912::ECDSA_WITH_SHA_512 => ecdsa(Hash::Sha512),
            _ => None,
        }
    }

    /// The named curve of the subject's key (RFC 5480 §2).
    fn curve(&self) -> Option<Curve> {
        let key = SubjectPublicKeyInfoRef::from_der(&self.key).ok()?;
        Curve::of_parameters(&key.algorithm.parameters_oid().ok()?.to_der().ok()?)
    }
}

impl Extension<'_> {
    fn permits_client_auth(&self) -> bool {
        let value = self.value.as_bytes();
        match self.id.decode_as::<ObjectIdentifier>() {
            Ok(KeyUsage::OID) => {
                KeyUsage::from_der(value).is_ok_and(|usage| usage.digital_signature())
            }
            Ok(ExtendedKeyUsage::OID) => Vec::<AnyRef<'_>>::from_der(value)
                .is_ok_and(|purposes| purposes.into_iter().any(is_client_purpose)),
            Ok(BasicConstraints::OID) => true,
            _ => self.id.tag() == Tag::ObjectIdentifier && self.critical != Some(true),
        }
    }
}

fn is_client_purpose(purpose: AnyRef<'_>) -> bool {
    matches!(
        purpose.decode_as::<ObjectIdentifier>(),
        Ok(rfc5280::ID_KP_CLIENT_AUTH | rfc5280::ANY_EXTENDED_KEY_USAGE)
    )
}

/// Decodes a time. [`Time`] cannot represent those before 1970, which all count as long past.
fn unix_seconds(time: AnyRef<'_>) -> der::Result<i64> {
    let early_years: std::ops::Range<&[u8]> = match time.tag() {
        Tag::UtcTime => b"50"..b"70",
        Tag::GeneralizedTime => b"0000"..b"1970",
        other => return Err(other.value_error().into()),
    };
    if early_years.contains(&time.value()) {
        return Ok(i64::MIN);
    }
    let since_epoch = Time::from_der(&time.to_der()?)?.to_unix_duration();
    Ok(i64::try_from(since_epoch.as_secs()).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests;
