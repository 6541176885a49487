//! The threads that serve requests, and what they share.

pub(crate) mod aside;
pub(crate) mod extensions;
pub(crate) mod locks;
pub(crate) mod queue;
pub(crate) mod sharded;
pub(crate) mod unbroken;
pub mod workers;
