//! The stored form of a certificate of Certificate Manager.

use minicbor::bytes::{ByteArray, ByteVec};
use minicbor::{Decode, Encode};
use strongroom_core::storage::records::{Millis, TagRecord, records};
use strongroom_store::Table;

use crate::acm_pca::queries::Keyed;
use crate::acm_pca::records::ResourceName;

/// A requested or imported certificate. A renewal or a reimport keeps its name.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ManagedRecord {
    /// Its name.
    #[n(0)]
    pub name: ResourceName,
    /// The creation time.
    #[n(1)]
    pub created: Millis,
    /// The current certificate and its key.
    #[n(2)]
    pub content: ContentRecord,
    /// The tags, in the order they were added.
    #[n(3)]
    pub tags: Vec<TagRecord>,
    /// Absent if it was imported.
    #[n(4)]
    pub requested: Option<RequestedRecord>,
}

/// A certificate with its chain and its key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ContentRecord {
    /// When it was issued or imported.
    #[n(0)]
    pub obtained: Millis,
    /// Its notAfter.
    #[n(1)]
    pub expires: Millis,
    /// The certificate, followed by its chain, in DER.
    #[n(2)]
    pub path: Vec<ByteVec>,
    /// The private key.
    #[n(3)]
    pub key: SealedKeyRecord,
}

/// A private key under a data key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SealedKeyRecord {
    /// The data key, as a KMS ciphertext.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub data_key: Vec<u8>,
    /// The PrivateKeyInfo, in AES-256-GCM.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub ciphertext: Vec<u8>,
}

/// The state of a certificate from a private CA.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RequestedRecord {
    /// The CA, in the same account and Region.
    #[n(0)]
    pub authority: ResourceName,
    /// The serial number of the current certificate.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub serial: [u8; 16],
    /// Whether the request allowed exports.
    #[n(2)]
    pub is_exportable: bool,
    /// Whether it was ever exported.
    #[n(3)]
    pub is_exported: bool,
    /// The CertificateTransparencyLoggingPreference, which has no effect on a private certificate.
    #[n(4)]
    pub prefers_logging: bool,
    /// The last renewal.
    #[n(5)]
    pub renewal: Option<RenewalRecord>,
    /// The hash of the request that created it, if that had an idempotency token.
    #[cbor(n(6), with = "minicbor::bytes")]
    pub request: Option<[u8; 32]>,
    /// The serial numbers of the certificates that renewals replaced, newest first.
    #[n(7)]
    pub predecessors: Vec<ByteArray<16>>,
}

/// The outcome of a renewal.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RenewalRecord {
    /// Its time.
    #[n(0)]
    pub time: Millis,
    /// Absent if it succeeded.
    #[n(1)]
    pub failure: Option<RenewalFailureRecord>,
}

/// Why a renewal failed.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct RenewalFailureRecord {
    /// The FailureReason, as the API names it.
    #[n(0)]
    pub reason: String,
    /// The message, for the health condition.
    #[n(1)]
    pub cause: String,
}

records!(ManagedRecord);

impl Keyed for ManagedRecord {
    const TABLE: Table = Table::ManagedCertificates;

    fn components(&self) -> Vec<&[u8]> {
        self.name.parts()
    }
}

#[cfg(test)]
mod tests;
