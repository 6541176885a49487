//! KMS keys: their material, its rotation and import, and the keys of other Regions that share it.

pub mod chosen;
pub mod imports;
pub mod life_cycle;
pub mod material;
pub mod multi_region;
pub mod regions;
pub mod rotation;
