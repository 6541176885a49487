//! The exported `C_*` functions, grouped by the sections of the standard (§5).
#![allow(non_snake_case, reason = "the standard defines these names")]
#![allow(
    clippy::missing_safety_doc,
    reason = "the standard defines the caller's obligations, and `arguments` lists those that matter"
)]

mod digests;
mod encryption;
mod general;
mod keys;
mod messages;
mod objects;
mod sessions;
mod signatures;
mod slots;

pub use self::digests::*;
pub use self::encryption::*;
pub use self::general::*;
pub use self::keys::*;
pub use self::messages::*;
pub use self::objects::*;
pub use self::sessions::*;
pub use self::signatures::*;
pub use self::slots::*;
