//! The records of custom key stores. Those with credentials have no `Debug`.

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, KeyId, Region};

use super::{Millis, SecretText, records, text};

/// A custom key store.
#[derive(Clone, Encode, Decode)]
pub struct KeyStoreRecord {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// `cks-…`.
    #[n(2)]
    pub id: String,
    /// Unique in the account and Region.
    #[n(3)]
    pub name: String,
    #[n(4)]
    pub created: Millis,
    #[n(5)]
    pub state: ConnectionState,
    /// The ConnectionErrorCode, in the state `Failed`.
    #[n(6)]
    pub error_code: Option<String>,
    #[n(7)]
    pub backend: Backend,
}

/// The connection state of a store. Its keys can be used only while it is `Connected`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ConnectionState {
    #[n(1)]
    Disconnected,
    #[n(2)]
    Connecting,
    #[n(3)]
    Connected,
    #[n(4)]
    Failed,
    /// A connection attempt may still be running.
    #[n(5)]
    Disconnecting,
}

/// The system that holds the keys of a store.
#[derive(Clone, Encode, Decode)]
pub enum Backend {
    #[n(1)]
    Cluster(#[n(0)] ClusterSettings),
    #[n(2)]
    Proxy(#[n(0)] ProxySettings),
    #[n(3)]
    Token(#[n(0)] TokenSettings),
}

/// The settings of an AWS_CLOUDHSM store whose keys are in a PKCS#11 token.
#[derive(Clone, Encode, Decode)]
pub struct TokenSettings {
    /// The cluster ID of a `[[token]]` table.
    #[n(0)]
    pub cluster: String,
    /// The TrustAnchorCertificate, if the client sent one. Nothing is verified with it.
    #[n(1)]
    pub trust_anchor: Option<String>,
}

/// The settings of an AWS_CLOUDHSM store.
#[derive(Clone, Encode, Decode)]
pub struct ClusterSettings {
    /// `cluster-…`.
    #[n(0)]
    pub cluster: String,
    /// The cluster's public key, which all clusters with its backup history share.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub cluster_key: Vec<u8>,
    /// In PEM, as the request had it.
    #[n(2)]
    pub trust_anchor: String,
    /// The password of `kmsuser`.
    #[n(3)]
    pub password: SecretText,
    #[n(4)]
    pub password_state: PasswordState,
    /// Stored before the cluster is asked to adopt it, so that a crash cannot lose it.
    #[n(5)]
    pub next_password: Option<SecretText>,
}

/// What is known about the password of `kmsuser`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PasswordState {
    /// A request supplied it. Connecting replaces it.
    #[n(1)]
    Supplied,
    /// Only this server knows it.
    #[n(2)]
    Generated,
    /// The cluster has rejected it.
    #[n(3)]
    Rejected,
}

/// The settings of an EXTERNAL_KEY_STORE store.
#[derive(Clone, Encode, Decode)]
pub struct ProxySettings {
    /// `https://HOST`.
    #[n(0)]
    pub endpoint: String,
    #[n(1)]
    pub path: String,
    #[n(2)]
    pub access_key_id: String,
    #[n(3)]
    pub secret_access_key: SecretText,
    /// Absent with PUBLIC_ENDPOINT connectivity.
    #[n(4)]
    pub vpc_service: Option<VpcService>,
}

/// A VPC endpoint service.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct VpcService {
    #[n(0)]
    pub name: String,
    /// An account id.
    #[n(1)]
    pub owner: String,
}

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

/// A key in a cluster, an external key manager or a token.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum BackingKey {
    /// The handle of an HSM key. It is the same in restored clusters and after replication.
    #[n(1)]
    Handle(#[n(0)] u64),
    /// An XksKeyId.
    #[n(2)]
    External(#[n(0)] String),
    /// Boxed, so that it does not enlarge the records of other keys.
    #[n(3)]
    Token(#[n(0)] Box<TokenKey>),
}

/// A key in a PKCS#11 token.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct TokenKey {
    /// Its name in `strongroom-token`: for a generated key, the random part of its `CKA_ID`.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub name: [u8; 16],
    /// The DER SubjectPublicKeyInfo of a signing key; empty for a symmetric key.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub public_key: Vec<u8>,
    /// The XksKeyId under which an existing key was adopted.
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

/// The HSM key of a deleted KMS key, until the cluster or token has destroyed it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DiscardedHsmKeyRecord {
    #[cbor(n(0), with = "text")]
    pub key: KeyId,
    /// 0 for a key in a token.
    #[n(1)]
    pub handle: u64,
    /// The name of a key in a token.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub token_key: Option<[u8; 16]>,
}

records!(KeyStoreRecord, KeyStoreKeyRecord, DiscardedHsmKeyRecord);

#[cfg(test)]
mod tests;
