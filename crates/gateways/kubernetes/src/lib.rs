//! The KMS v2 plugin for the Kubernetes API server: three gRPC methods on a Unix socket. It calls
//! only Encrypt and Decrypt of the KMS API, and holds no keys of its own.

mod grpc;
mod kms;
mod messages;
mod plugin;
mod server;

pub use kms::{Keys, NewClient};
pub use plugin::Plugin;
pub use server::serve;
