//! Talks with an HSM on behalf of an application. It starts no threads, so that libraries may use it that must not; and it
//! sends no password before the other side has proven that it is the right HSM.

mod certificate;
mod channel;
mod configuration;
mod connection;
mod diagnosis;
mod endpoints;
mod files;
mod hsm;
mod identity;

pub use configuration::{
    Cluster, Configuration, ConfigurationError, Endpoint, PATH_VARIABLE, Trust,
};
pub use hsm::{ClientError, Hsm};
pub use identity::Identity;
