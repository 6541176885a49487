//! The protocol of `strongroom-token`, which serves one PKCS#11 token on a Unix socket, and a
//! blocking client for it. This crate loads no module, so a static binary can use it.

pub mod client;
pub mod protocol;
pub mod refusal;
pub mod seal;
pub mod uri;
