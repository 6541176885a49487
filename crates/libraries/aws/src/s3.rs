//! The parts of S3 that the gateway and the service share: request parsing, the messages between
//! the two, and S3's errors.

pub mod address;
pub mod admission;
pub mod control;
pub mod document;
pub mod error;
mod form;
mod headers;
pub mod input;
mod members;
pub mod moving;
pub mod operation;
mod parameters;
mod redaction;
mod request;
pub mod shapes;
mod sigv2;
mod source;
pub mod tags;
mod unsupported;
pub mod wire;

pub use address::Address;
pub use error::{Code, Error};
pub use form::Form;
pub use headers::{header_value, latin1};
pub use operation::{Executor, Operation};
pub use parameters::{Parameters, pairs};
pub(crate) use redaction::hide_secrets;
pub use request::Request;
pub use sigv2::SignatureV2;
pub(crate) use sigv2::expired;
pub use source::Source;

/// The service name in credential scopes.
pub const SIGNING_NAME: &str = "s3";
/// The service principal of the gateway's socket.
pub const PRINCIPAL: &str = "s3.amazonaws.com";
/// How long the gateway uses a bucket key after the call of KMS that returned it.
pub const KEY_CACHE_TIME: std::time::Duration = std::time::Duration::from_secs(5 * 60);
/// The first line of every response document.
pub const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";
/// The XML namespace of results. Errors have none.
pub const NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";
