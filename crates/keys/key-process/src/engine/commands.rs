//! The command handlers, with one file per subject. Each handler checks for itself that its key
//! permits the operation.

mod agreement;
mod anchor;
mod audit;
mod data_key_use;
mod data_keys;
mod domain;
mod encapsulation;
mod encryption;
mod import;
mod keys;
mod mac;
mod one_time_codes;
mod recovery;
mod signing;
mod signing_secret;
mod slots;
mod transit;
