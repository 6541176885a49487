//! The foundation of every service: storage, identities, authorization, audit, keys and the request
//! pipeline. It knows no service; the server passes them in as a [`catalog::Catalog`].

#![expect(missing_docs, reason = "public only to this workspace")]

pub mod access;
pub mod audit;
pub mod call;
pub mod catalog;
pub mod dependents;
pub mod domain;
pub mod failure;
pub mod gathering;
pub mod harm;
pub mod held_work;
pub mod identity;
pub mod key_process;
pub mod keys;
pub mod metrics;
pub mod nodes;
pub mod operation;
pub mod page_tokens;
pub mod protection;
pub mod request;
pub mod restriction;
pub mod resumption;
pub mod runner;
pub mod state;
pub mod storage;
pub mod storage_priority;
pub mod tags;
pub mod threads;
pub mod timers;
pub mod unsealed;
pub mod usage;
