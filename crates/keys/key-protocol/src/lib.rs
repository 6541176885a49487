//! The protocols of the key process and the HSMs: frames, messages and status codes, in a
//! hand-written bounded codec. Both sides of each protocol link this crate. It does no I/O and
//! knows nothing of AWS.

pub mod anchor;
pub mod application;
pub mod attribute;
pub mod checkpoint;
pub mod ciphertext;
pub mod command;
pub mod context;
pub mod control;
pub mod error;
pub mod frame;
pub mod key;
pub mod launch;
pub mod mechanism;
pub mod mode;
pub mod scheme;
pub mod slot;
pub mod status;
pub mod table;
pub mod uses;
pub mod wire;

mod code;

pub use code::Code;
