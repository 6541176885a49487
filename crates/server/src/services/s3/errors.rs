//! What S3's clients are told when something fails: S3's own codes, whatever it was inside.

use strongroom_aws::error::{Exception, KmsException, Refusal};
use strongroom_aws::s3::{Code, Error};

use crate::failure::Failure;

/// The error of an operation of S3.
pub(super) fn s3_error(failure: &Failure) -> Error {
    let Refusal { exception, message } = failure.refusal();
    let code = match exception {
        Exception::S3(code) => code,
        Exception::Kms(KmsException::AccessDenied) => Code::AccessDenied,
        Exception::Kms(KmsException::Throttling) => Code::SlowDown,
        Exception::Kms(_)
        | Exception::Query(_)
        | Exception::CloudTrail(_)
        | Exception::CloudHsm(_) => {
            return Code::InternalError.into();
        }
    };
    match message {
        Some(message) => Error::new(code, message),
        None => code.into(),
    }
}

/// What KMS said of a key.
pub(super) fn kms_error(failure: &Failure) -> Error {
    let Refusal { exception, message } = failure.refusal();
    Error::from_kms(exception.name(), message.unwrap_or_default())
}
