//! KMS keys: key material, rotation, import and multi-Region keys.

pub mod chosen;
pub mod imports;
pub mod life_cycle;
pub mod material;
pub mod multi_region;
pub mod regions;
pub mod rotation;
