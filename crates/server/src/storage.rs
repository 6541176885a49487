//! What is stored, and what of it is kept in memory.

pub(crate) mod buckets;
pub(crate) mod cache;
pub(crate) mod entities;
pub(crate) mod key;
pub(crate) mod managed_keys;
pub(crate) mod records;
pub(crate) mod repository;
pub(crate) mod scan;
pub(crate) mod secrets;
pub(crate) mod spec;
pub(crate) mod timers;
