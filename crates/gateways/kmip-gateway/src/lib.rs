//! The KMIP gateway. It terminates TLS, and sends each batch item to the service together with the
//! fingerprint of the client's certificate. It stores nothing and makes no access decision.

pub mod sandbox;

mod connection;
mod framing;
mod listener;
mod log;
mod service;
mod tls;

pub use listener::{CONNECTIONS_MAX, serve};
pub use service::{Service, Unavailable};
pub use tls::client_verifier;

#[cfg(test)]
mod tests;
