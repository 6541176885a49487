//! Requests for approval. A [`Request`] is plain text, so that an approver signs exactly what they
//! read. A [`RequestFile`] carries it from one approver to the next, with their signatures.
//!
//! The service that composes a request also decides who may approve it, and records its nonce when
//! it is used.

mod file;
mod key;
mod request;

pub use file::{FILE_BYTES_MAX, RequestFile, SIGNATURES_MAX};
pub use key::{Fingerprint, KEY_BITS, PublicKey, Signature, sign_digest};
pub use request::{FIRST_LINE, Field, LIFETIME, Nonce, Request, TEXT_BYTES_MAX, escape};

/// The reason that a request cannot be composed, read or used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The text does not begin with [`FIRST_LINE`].
    #[error("this is not a request for approval")]
    NotARequest,
    /// The line with this number, counted from 1, is malformed or missing.
    #[error(
        "line {0} of the request is malformed or missing; ask for a new copy, sent as an attachment"
    )]
    Malformed(usize),
    /// The text exceeds [`TEXT_BYTES_MAX`].
    #[error("the request is longer than {TEXT_BYTES_MAX} bytes")]
    TooLong,
    /// The file would have more than [`SIGNATURES_MAX`] signatures.
    #[error("a request can have at most {SIGNATURES_MAX} signatures")]
    TooManySignatures,
    /// The request has expired.
    #[error("the request has expired; create a new one")]
    Expired,
    /// The request would last longer than [`LIFETIME`].
    #[error("the request expires more than a day from now; check the clocks, and create a new one")]
    Postdated,
}

#[cfg(test)]
mod tests;
