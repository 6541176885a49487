//! KMIP 1.0 to 1.4 in the TTLV encoding. A [`Batch`] translates a request into calls of the service,
//! and their results into a response. This crate performs no I/O.
//!
//! Requests may contain fields of a later version than they declare, but responses never do:
//! libkmip sends such fields, and fails if it receives them. Section numbers refer to KMIP 1.4.

pub mod tag;
pub mod ttlv;

mod attribute;
mod batch;
mod cipher;
mod discovery;
mod failure;
mod message;
mod object;
mod operation;
mod payload;
mod version;

pub use batch::{Batch, Call, RESPONSE_BYTES_MAX};
pub use failure::{Failure, Reason};
pub use message::{REQUEST_BYTES_MAX, Rejection, request_length};
pub use operation::Operation;
pub use version::Version;

#[cfg(test)]
mod tests;
