//! Maps the failures of a remote store to [`StoreError`].

use http::StatusCode;
use strongroom_aws::s3::{Code, Error};

use crate::store::StoreError;
use crate::xml;

const METADATA_TOO_LARGE: &str = "The metadata and the object's encrypted key together exceed the \
    limit of the backing store. Shorten the metadata or the encryption context.";

/// Maps an error response of the store.
pub(super) fn from_response(status: StatusCode, body: &[u8]) -> StoreError {
    let (mut code, mut message) = (String::new(), String::new());
    // A malformed body may still have yielded a code.
    let _ = xml::read(body, |path, text| {
        match path {
            "Error/Code" => code = text,
            "Error/Message" => message = text,
            _ => {}
        }
        Ok(())
    });
    let relayed = |code, message: &str| StoreError::Client(Error::new(code, message));
    match (code.as_str(), status) {
        ("BucketAlreadyExists" | "BucketAlreadyOwnedByYou", _) => StoreError::ForeignBucket,
        ("AccessDenied", _) => StoreError::Denied,
        ("TooManyBuckets", _) => relayed(Code::TooManyBuckets, &message),
        ("InvalidBucketName", _) => relayed(Code::InvalidBucketName, &message),
        ("InvalidArgument", _) => relayed(Code::InvalidArgument, &message),
        ("InvalidTag", _) => relayed(Code::InvalidTag, &message),
        ("EntityTooLarge", _) => relayed(Code::EntityTooLarge, &message),
        // Ranges are computed from the length that the object had.
        (_, StatusCode::RANGE_NOT_SATISFIABLE) => StoreError::Replaced,
        ("SlowDown", _) => StoreError::Client(Code::SlowDown.into()),
        ("ConditionalRequestConflict", _) => {
            StoreError::Client(Code::ConditionalRequestConflict.into())
        }
        ("MetadataTooLarge" | "RequestHeaderSectionTooLarge", _) => {
            relayed(Code::MetadataTooLarge, METADATA_TOO_LARGE)
        }
        ("NotImplemented", _) | (_, StatusCode::NOT_IMPLEMENTED) => unsupported("this request"),
        ("AuthorizationHeaderMalformed", _)
        | (_, StatusCode::MOVED_PERMANENTLY | StatusCode::TEMPORARY_REDIRECT) => {
            failed(&"the bucket is in another Region; check --store and --store-region")
        }
        ("NoSuchBucket", _) => StoreError::NoSuchBucket,
        ("BucketNotEmpty", _) => StoreError::NotEmpty,
        ("NoSuchUpload", _) => StoreError::NoSuchUpload,
        ("InvalidPart", _) => StoreError::NoSuchPart,
        ("PreconditionFailed", _) | (_, StatusCode::PRECONDITION_FAILED) => {
            StoreError::PreconditionFailed
        }
        // These include keys that the store cannot represent.
        (
            "InvalidRequest"
            | "KeyTooLongError"
            | "InvalidObjectState"
            | "ExistingObjectIsDirectory"
            | "ExistingObjectIsFile",
            _,
        ) => relayed(Code::InvalidRequest, &message),
        ("NoSuchKey" | "NoSuchVersion", _) | ("", StatusCode::NOT_FOUND) => {
            StoreError::NoSuchObject
        }
        _ => failed(&format!("{status} {code}: {message}")),
    }
}

pub(super) fn failed(error: &dyn std::fmt::Display) -> StoreError {
    StoreError::Failed(format!("the S3 store: {error}"))
}

pub(super) fn unsupported(feature: &str) -> StoreError {
    let message = format!("The backing store does not support {feature}.");
    StoreError::Client(Error::new(Code::NotImplemented, message))
}

/// Returns whether the store lacks an optional call, or the gateway's credentials do not allow it.
pub(super) fn is_unavailable(error: &StoreError) -> bool {
    matches!(error, StoreError::Denied) || is_unsupported(error)
}

pub(super) fn is_unsupported(error: &StoreError) -> bool {
    matches!(error, StoreError::Client(error) if error.code == Code::NotImplemented)
}
