//! The records that connect a KMS key with its custom key store. The store's own record belongs to
//! the KMS service.

use minicbor::{Decode, Encode};
use strongroom_base::id::KeyId;

use super::{records, text};

/// The part of a key's record that names its store.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct KeyStoreLink {
    /// The id of the store, which has the key's account and Region.
    #[n(0)]
    pub store: String,
    /// The key in that store.
    #[n(1)]
    pub backing_key: BackingKey,
}

/// A key in an HSM cluster, an external key manager or a PKCS#11 token.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum BackingKey {
    /// The handle of an HSM key. It is the same in restored clusters and after replication.
    #[n(1)]
    Handle(#[n(0)] u64),
    /// An XksKeyId.
    #[n(2)]
    External(#[n(0)] String),
    /// A key in a PKCS#11 token. Boxed, so that it does not enlarge the records of other keys.
    #[n(3)]
    Token(#[n(0)] Box<TokenKey>),
}

/// A key in a PKCS#11 token.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct TokenKey {
    /// The name by which the program `strongroom-token` finds the key. For a key that KMS has
    /// generated, it is the random part of the `CKA_ID`.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub name: [u8; 16],
    /// The DER SubjectPublicKeyInfo of a signing key; empty for a symmetric key.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub public_key: Vec<u8>,
    /// If the key already existed in the token, the XksKeyId by which CreateKey selected it.
    #[n(2)]
    pub offer: Option<String>,
}

impl BackingKey {
    /// Returns the XksKeyId of a key that KMS did not generate, and therefore never destroys.
    pub fn external_id(&self) -> Option<&str> {
        match self {
            Self::Handle(_) => None,
            Self::External(id) => Some(id),
            Self::Token(object) => object.offer.as_deref(),
        }
    }
}

/// An entry in the index of the KMS keys in a custom key store.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct KeyStoreKeyRecord {
    #[cbor(n(0), with = "text")]
    pub key: KeyId,
}

/// The backing key of a deleted KMS key. The record remains until the HSM cluster or token has
/// destroyed the backing key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DiscardedHsmKeyRecord {
    #[cbor(n(0), with = "text")]
    pub key: KeyId,
    /// The handle of the key in an HSM cluster, or 0 for a key in a token.
    #[n(1)]
    pub handle: u64,
    /// The name of a key in a token.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub token_key: Option<[u8; 16]>,
}

records!(KeyStoreKeyRecord, DiscardedHsmKeyRecord);

#[cfg(test)]
mod tests;
