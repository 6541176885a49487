//! The S3 gateway: it has the objects, sealed, and no rights of its own. For each request it asks the service, which knows buckets,
//! callers and policies, and gets keys from KMS as the caller.

mod body;
pub mod checksum;
mod cors;
mod documents;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod gateway;
pub mod http;
mod keys;
mod locks;
pub mod object;
mod operations;
mod outcome;
mod pool;
mod reader;
mod reply;
mod request;
mod sealing;
mod service;
mod spool;
pub mod store;
mod time;
mod xml;

pub use body::Incoming;
pub use gateway::{Gateway, Options};
pub use reply::{Reply, ResponseBody, StreamAborted};
pub use request::Peer;
pub use service::Service;
