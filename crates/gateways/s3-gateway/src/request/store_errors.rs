//! Maps the errors of a store to the S3 errors that clients receive.

use strongroom_aws::s3::{Code, Error};
use strongroom_aws::text::STORE_DAMAGED;

use super::Request;
use crate::store::{StoreError, replaced};

impl Request {
    /// Converts a store error into the client's error, and logs failures of the store.
    pub(crate) fn store_error(&self, error: StoreError) -> Error {
        match error {
            StoreError::NoSuchBucket => {
                Error::from(Code::NoSuchBucket).with("BucketName", &self.bucket)
            }
            StoreError::ForeignBucket => Error::new(
                Code::AccessDenied,
                "The object store holds a different bucket of this name. \
                 An operator can resolve this with `strongroom s3 adopt`.",
            ),
            StoreError::Replaced => replaced(),
            StoreError::NotEmpty => {
                Error::from(Code::BucketNotEmpty).with("BucketName", &self.bucket)
            }
            StoreError::NoSuchUpload => {
                let id = self.parameter("uploadId").unwrap_or_default();
                Error::from(Code::NoSuchUpload).with("UploadId", id)
            }
            StoreError::NoSuchPart => Code::InvalidPart.into(),
            StoreError::NoSuchObject => Error::from(Code::NoSuchKey).with("Key", &self.key),
            StoreError::PreconditionFailed => {
                let headers = [
                    "If-Match",
                    "x-amz-if-match-size",
                    "x-amz-if-match-last-modified-time",
                ];
                let is_sent = |name: &&str| self.header(&name.to_ascii_lowercase()).is_some();
                let header = headers.into_iter().find(is_sent).unwrap_or("If-None-Match");
                Error::from(Code::PreconditionFailed).with("Condition", header)
            }
            StoreError::Full => {
                tracing::error!("the object store is full");
                Error::new(Code::ServiceUnavailable, "The object store is full.")
            }
            StoreError::Client(error) => error,
            StoreError::Corrupt(item) => {
                let (bucket, key) = (&self.bucket, &self.key);
                tracing::error!(item, bucket, key, "stored data is damaged");
                Error::new(Code::InternalError, STORE_DAMAGED)
            }
            StoreError::Denied => {
                tracing::error!(
                    operation = self.route.operation.name(),
                    "{}",
                    StoreError::Denied
                );
                Error::new(
                    Code::ServiceUnavailable,
                    "The gateway's credentials for the backing store do not allow this request.",
                )
            }
            StoreError::Failed(reason) => {
                tracing::error!(reason, "the store failed");
                Code::ServiceUnavailable.into()
            }
        }
    }
}
