//! The interface to the destinations of delivered files. A sink never decides what is delivered,
//! and putting an object is idempotent.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;

/// An object to deliver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    /// The bucket of the trail.
    pub bucket: String,
    /// The key: folders and a name.
    pub key: String,
    /// The content, compressed with gzip and then possibly encrypted.
    pub body: Bytes,
    /// The metadata, names in lower case without a prefix.
    pub metadata: Vec<(&'static str, String)>,
    /// The server-side encryption to request. Set only if [`Sink::supports_sse_kms`].
    pub sse_kms: Option<SseKms>,
}

/// The parameters of server-side encryption with a KMS key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SseKms {
    /// The ARN of the key.
    pub key_arn: String,
    /// The ARN of the trail, for the encryption context.
    pub trail_arn: String,
}

/// Content-Type of every object (CloudTrail's own).
pub const CONTENT_TYPE: &str = "application/json";
/// Content-Encoding of every object (CloudTrail's own).
pub const CONTENT_ENCODING: &str = "gzip";

/// The reason that a put failed or has an unknown outcome, as the code that GetTrailStatus reports.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code}")]
pub struct SinkError {
    /// An S3 error code such as `NoSuchBucket`, or one of ours; at most
    /// [`SinkError::CODE_BYTES_MAX`].
    pub code: String,
}

impl SinkError {
    /// The longest code, in bytes.
    pub const CODE_BYTES_MAX: usize = 64;

    /// Returns an error with this code. A code that is empty or too long, or has characters other
    /// than ASCII letters, digits and `.`, becomes `Refused`.
    pub fn new(code: &str) -> Self {
        let is_word = !code.is_empty()
            && code.len() <= Self::CODE_BYTES_MAX
            && code
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'.');
        let code = if is_word { code } else { "Refused" };
        Self {
            code: code.to_owned(),
        }
    }

    /// The sink did not answer in time.
    pub fn timeout() -> Self {
        Self::new("RequestTimeout")
    }

    /// The sink is unreachable, or the connection ended.
    pub fn unreachable() -> Self {
        Self::new("ServiceUnavailable")
    }

    /// The object's bucket or key is invalid for this sink.
    pub fn invalid_name() -> Self {
        Self::new("InvalidObjectName")
    }
}

/// The future of a put.
pub type PutFuture<'a> = Pin<Box<dyn Future<Output = Result<(), SinkError>> + Send + 'a>>;

/// A destination for objects.
pub trait Sink: Send + Sync {
    /// Stores `object`, and replaces any with the same name. On success, the object is durable.
    ///
    /// # Errors
    /// [`SinkError`]. The object may have been stored nevertheless.
    fn put<'a>(&'a self, object: &'a Object) -> PutFuture<'a>;

    /// Returns whether the sink applies [`Object::sse_kms`].
    fn supports_sse_kms(&self) -> bool {
        false
    }

    /// Returns the access key that signs its requests, if any.
    fn access_key_id(&self) -> Option<&str> {
        None
    }
}
