//! The errors of a store.

use strongroom_aws::s3::{Code, Error};

use crate::object::Corrupt;

/// The item of [`StoreError::Corrupt`] for a remote object without an envelope.
pub(crate) const NOT_OURS: &str = "an object that was not written by a gateway";

/// Why a store operation failed.
#[derive(Debug)]
pub enum StoreError {
    /// The bucket does not exist.
    NoSuchBucket,
    /// The store has a bucket of this name that is not bound to the server's bucket.
    ForeignBucket,
    /// The object was replaced or deleted after it was looked up.
    Replaced,
    /// The bucket still contains objects.
    NotEmpty,
    /// The multipart upload does not exist.
    NoSuchUpload,
    /// A part is missing, or was replaced concurrently.
    NoSuchPart,
    /// The object or version does not exist.
    NoSuchObject,
    /// A precondition does not hold.
    PreconditionFailed,
    /// The gateway's credentials for the store do not allow the call.
    Denied,
    /// The store is out of space.
    Full,
    /// An error to return to the client unchanged, such as a failure to read the request body.
    Client(Error),
    /// The named stored item is corrupt.
    Corrupt(&'static str),
    /// The store failed or is unreachable. The reason is logged, and not sent to the client.
    Failed(String),
}

impl std::fmt::Display for StoreError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoSuchBucket => out.write_str("the bucket does not exist"),
            Self::ForeignBucket => out.write_str("the store's bucket belongs to another server"),
            Self::Replaced => out.write_str("the object was replaced concurrently"),
            Self::NotEmpty => out.write_str("the bucket is not empty"),
            Self::NoSuchUpload => out.write_str("the upload does not exist"),
            Self::NoSuchPart => out.write_str("a part is missing or was replaced"),
            Self::NoSuchObject => out.write_str("the object does not exist"),
            Self::PreconditionFailed => out.write_str("a precondition failed"),
            Self::Denied => out.write_str("the store denies access; check --store-credentials"),
            Self::Full => out.write_str("the object store is full"),
            Self::Client(error) => write!(out, "the content is unreadable: {}", error.message),
            Self::Corrupt(item) => write!(out, "stored data is damaged: {item}"),
            Self::Failed(reason) => write!(out, "the object store failed: {reason}"),
        }
    }
}

/// Returns the client's error for [`StoreError::Replaced`].
pub(crate) fn replaced() -> Error {
    Error::new(
        Code::SlowDown,
        "The object was replaced during the request. Try again.",
    )
}

impl From<Corrupt> for StoreError {
    fn from(_: Corrupt) -> Self {
        Self::Corrupt("the content of an object")
    }
}
