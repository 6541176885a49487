//! The server: it lists the services, starts and seals them, and exposes them over HTTP.
//! ARCHITECTURE.md follows one request through the crates.

pub mod accounts;
pub mod development;
#[cfg(debug_assertions)]
pub mod fuzzing;
pub mod http;
pub mod listening;
pub mod protocol;
pub mod server;
pub mod services;
pub mod xks_proxy;

#[cfg(test)]
mod tests;
#[cfg(test)]
mod workbench;
