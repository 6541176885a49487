//! The S3 gateway. It encrypts and stores objects, and has no permissions of its own: the service,
//! which holds buckets, identities and policies, authorizes each request, and KMS is called on the
//! caller's behalf.

mod body;
pub mod checksum;
mod cors;
mod dispatch;
mod documents;
mod drain;
#[cfg(debug_assertions)]
pub mod fuzzing;
mod gateway;
mod headers;
pub mod http;
mod keep_alive;
mod keys;
mod locks;
mod moving;
pub mod object;
mod operations;
mod outcome;
mod owner;
mod reader;
mod reply;
mod request;
mod running_writes;
mod sealing;
mod service;
mod spool;
pub mod store;
mod store_check;
mod tasks;
mod time;
mod xml;

pub use body::Incoming;
pub use gateway::{Gateway, Options};
pub use reply::{Reply, ResponseBody, StreamAborted};
pub use request::Peer;
pub use service::Service;
pub use store_check::Claim;
