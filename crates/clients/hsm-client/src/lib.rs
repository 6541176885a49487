//! A client for the HSM's application protocol. It starts no threads, so that a PKCS#11 library can
//! use it, and it sends no password before the HSM is authenticated.

mod certificate;
mod channel;
mod configuration;
mod connection;
mod diagnosis;
mod endpoints;
mod files;
mod hsm;
mod identity;
mod label;
mod rejections;
mod socket;

pub use channel::Channel;
pub use configuration::{
    Cluster, Configuration, ConfigurationError, Endpoint, PATH_VARIABLE, Trust,
};
pub use hsm::{ClientError, Hsm};
pub use identity::Identity;
pub use label::TokenLabel;
