//! The stored form of certificate authorities, certificates and revocations. Certificates and
//! requests are in DER.

use std::time::Duration;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, KeyId, Region};
use strongroom_core::storage::records::{Millis, TagRecord, records, text};

/// How long a certificate and its revocation are kept after it expires.
pub(crate) const RETENTION: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// The full name of a CA or an ACME endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ResourceName {
    /// The owning account.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The Region.
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// A UUID.
    #[n(2)]
    pub id: String,
}

/// A certificate authority.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct AuthorityRecord {
    /// Its name.
    #[n(0)]
    pub name: ResourceName,
    /// Its key, in the same account and Region. A generated key has the id of the CA.
    #[cbor(n(1), with = "text")]
    pub key: KeyId,
    /// The creation time.
    #[n(2)]
    pub created: Millis,
    /// The time of the last change of state.
    #[n(3)]
    pub state_changed: Millis,
    /// Whether it is a root.
    #[n(4)]
    pub is_root: bool,
    /// Whether its usage mode is SHORT_LIVED_CERTIFICATE.
    #[n(5)]
    pub is_short_lived: bool,
    /// Its CertificateAuthorityConfiguration, in the JSON of the API.
    #[cbor(n(6), with = "minicbor::bytes")]
    pub configuration: Vec<u8>,
    /// Its certificate signing request.
    #[cbor(n(7), with = "minicbor::bytes")]
    pub csr: Vec<u8>,
    /// Its certificate, followed by its chain. Empty before the first import.
    #[n(8)]
    pub path: Vec<ByteVec>,
    /// The end of the period in which the whole path is valid.
    #[n(9)]
    pub expires: Option<Millis>,
    /// Whether it is disabled.
    #[n(10)]
    pub is_disabled: bool,
    /// The end of the restoration period in domain time, if it is deleted.
    #[n(11)]
    pub restorable_until: Option<Millis>,
    /// The settings of its CRL, if it has one.
    #[n(12)]
    pub crl: Option<CrlSettingsRecord>,
    /// The tags, in the order they were added.
    #[n(13)]
    pub tags: Vec<TagRecord>,
    /// The hash of the request that created it, if that had an idempotency token.
    #[cbor(n(14), with = "minicbor::bytes")]
    pub request: Option<[u8; 32]>,
    /// Present while its deletion releases its key: it adopted a key of no earlier CA, and has
    /// neither issued nor imported a certificate. The value is the time of the adoption.
    #[n(15)]
    pub unused_since: Option<Millis>,
}

/// The settings of a CRL.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CrlSettingsRecord {
    /// The days from its signing to nextUpdate.
    #[n(0)]
    pub days: u16,
    /// The host, and optionally the port, at which relying parties fetch it.
    #[n(1)]
    pub host: Option<String>,
    /// Whether certificates omit the CRL distribution point.
    #[n(2)]
    pub omits_extension: bool,
}

/// An issued certificate.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CertificateRecord {
    /// The id of the CA.
    #[n(0)]
    pub authority: String,
    /// The serial number.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub serial: [u8; 16],
    /// Its notAfter.
    #[n(2)]
    pub expires: Millis,
    /// The certificate.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub der: Vec<u8>,
    /// Whether it is the CA's own root certificate.
    #[n(4)]
    pub is_self_signed: bool,
    /// The id of the ACME account that ordered it.
    #[n(5)]
    pub acme_account: Option<String>,
}

/// A revocation.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RevocationRecord {
    /// The id of the CA.
    #[n(0)]
    pub authority: String,
    /// The serial number, without leading zeros.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub serial: Vec<u8>,
    /// The notAfter of the certificate, or the latest possible time if the CA has no record of it.
    #[n(2)]
    pub expires: Millis,
    /// The time of the revocation.
    #[n(3)]
    pub revoked: Millis,
    /// The RevocationReason, as the API names it.
    #[n(4)]
    pub reason: String,
}

/// An IssueCertificate request with an idempotency token.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct IssueRequestRecord {
    /// The id of the CA.
    #[n(0)]
    pub authority: String,
    /// The SHA-256 hash of the request.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub hash: [u8; 32],
    /// When the token times out.
    #[n(2)]
    pub expires: Millis,
    /// The serial number of the certificate that it received.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub serial: [u8; 16],
}

/// The permission of Certificate Manager to renew certificates with a CA.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct PermissionRecord {
    /// The id of the CA.
    #[n(0)]
    pub authority: String,
    /// The creation time.
    #[n(1)]
    pub created: Millis,
}

records!(
    AuthorityRecord,
    CertificateRecord,
    IssueRequestRecord,
    PermissionRecord,
    ResourceName,
    RevocationRecord
);

#[cfg(test)]
mod tests;
