//! KMS keys: key material, rotation, import and multi-Region keys.
//!
//! In these modules, a *token* is a key token: key material that the key process has encrypted
//! under a domain key, together with attributes such as the key's state. *Related keys* are a
//! multi-Region primary key and its replicas.

pub mod chosen;
pub mod imports;
pub mod life_cycle;
pub mod material;
pub mod multi_region;
pub mod regions;
pub mod rotation;
