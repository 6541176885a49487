//! Custom key stores. The material of their KMS keys is in a CloudHSM cluster of this server or in
//! a PKCS#11 token. In an external key store, a key instead needs both its own material and an
//! external key behind an XKS proxy.
//!
//! Nothing that a store has decrypted is cached, so its owner can revoke access at any time.

mod adoption;
mod cipher;
mod cluster;
mod connection;
mod description;
mod formats;
mod health;
mod keys;
mod lifecycle;
pub(crate) mod missing_keys;
mod monitor;
mod proxy;
mod rules;
mod settings;
mod signer;
mod token;

pub(super) use cipher::{StoreKey, generate_random};
pub(super) use connection::{ConnectCustomKeyStore, DisconnectCustomKeyStore};
pub use description::key_metadata;
pub(super) use description::{DescribeCustomKeyStores, propagated_key_metadata};
pub(crate) use health::{findings, start_probes};
pub(super) use keys::{NewKey, check_create_key};
pub(super) use lifecycle::{CreateCustomKeyStore, DeleteCustomKeyStore, UpdateCustomKeyStore};
pub(crate) use monitor::tick;
pub(super) use rules::{require_available, require_none};
pub use signer::{TokenSigner, token_public_key};
