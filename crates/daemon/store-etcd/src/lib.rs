//! [`SharedStore`](strongroom_store::SharedStore) on etcd. It reads and writes only keys below its
//! prefix, never sends a transaction twice, and uses plain connections only on loopback.
//!
//! The `etcd-client` and `etcd-rs` crates need `protoc` to build, so this crate declares the few
//! messages that it uses and sends them over hyper's HTTP/2 client.

mod certificates;
mod check;
mod failure;
mod feed;
mod grpc;
mod keys;
mod location;
mod members;
mod messages;
mod remembered;
mod store;
mod survey;
mod transport;

pub use location::{InvalidLocation, Location};
pub use remembered::forget_members;
pub use store::{Etcd, Options};
