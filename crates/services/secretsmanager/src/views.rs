//! The in-memory indexes of secrets, which the repository keeps up to date.

pub(crate) mod catalog;
pub(crate) mod timers;
