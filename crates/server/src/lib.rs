//! The service: it owns the store, the caches, the timers and the audit, and sees handles and
//! ciphertext, never keys. ARCHITECTURE.md follows one request through these modules.

pub mod access;
pub mod audit;
mod call;
pub mod delivery;
pub mod development;
mod failure;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod hsm_hosting;
pub mod http;
pub mod identity;
pub mod key_process;
pub mod keys;
pub mod kms;
pub mod metrics;
pub mod nodes;
pub mod operation;
pub mod operators;
pub mod protocol;
pub mod request;
pub mod server;
pub mod services;
pub mod state;
mod storage;
mod storage_priority;
pub mod threads;
pub mod usage;
pub mod xks_proxy;

#[cfg(test)]
mod workbench;
