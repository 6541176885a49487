//! The records of custom key stores. The types that hold credentials do not implement `Debug`. The
//! records of keys, aliases and grants are in the core, because authorization reads them.

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::storage::records::{Millis, SecretText, records, text};
use strongroom_core::storage::repository::KeyStoreName;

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

impl KeyStoreRecord {
    /// Returns the account, Region and id of the store.
    pub fn full_name(&self) -> KeyStoreName {
        KeyStoreName {
            account: self.account,
            region: self.region.clone(),
            id: self.id.clone(),
        }
    }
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
    /// The cluster ID of a `[[token]]` table in the server's configuration.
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
    /// The cluster's public key. A cluster that is restored from a backup has the same key as its
    /// original, so the key identifies related clusters.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub cluster_key: Vec<u8>,
    /// The TrustAnchorCertificate in PEM, as the request gave it.
    #[n(2)]
    pub trust_anchor: String,
    /// The password of `kmsuser`.
    #[n(3)]
    pub password: SecretText,
    #[n(4)]
    pub password_state: PasswordState,
    /// The password that is replacing `password`. It is stored before the cluster is asked to
    /// change the password, so that a crash cannot lose it.
    #[n(5)]
    pub next_password: Option<SecretText>,
}

/// What is known about the password of `kmsuser`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PasswordState {
    /// A request supplied the password. Connecting replaces it with a generated password.
    #[n(1)]
    Supplied,
    /// This server generated the password, and nobody else knows it.
    #[n(2)]
    Generated,
    /// The cluster has rejected the password.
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

records!(KeyStoreRecord);

#[cfg(test)]
mod tests;
