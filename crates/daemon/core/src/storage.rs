//! Stored records and their in-memory caches.

pub mod buckets;
pub(crate) mod cache;
pub mod entities;
pub mod following;
pub mod journal;
pub mod key;
pub mod managed_keys;
pub mod overlay;
pub mod propagation;
pub mod records;
pub mod replicas;
pub mod repository;
pub mod scan;
pub mod secrets;
pub mod session_source;
pub mod spec;
pub(crate) mod timers;
