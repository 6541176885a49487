//! Converts internal failures into S3 errors.

use strongroom_aws::error::{Exception, KmsException, Refusal};
use strongroom_aws::s3::{Code, Error};

use crate::failure::Failure;

/// Converts the failure of an S3 operation.
pub(super) fn s3_error(failure: &Failure) -> Error {
    let Refusal { exception, message } = failure.refusal();
    let code = match exception {
        Exception::S3(code) => code,
        Exception::Kms(KmsException::AccessDenied) => Code::AccessDenied,
        Exception::Kms(KmsException::Throttling) => Code::SlowDown,
        Exception::Kms(_)
        | Exception::Query(_)
        | Exception::CloudTrail(_)
        | Exception::CloudHsm(_)
        | Exception::Certificate(_)
        | Exception::Secrets(_) => {
            return Code::InternalError.into();
        }
    };
    match message {
        Some(message) => Error::new(code, message),
        None => code.into(),
    }
}

/// Converts the failure of a KMS call, as S3 relays it.
pub(super) fn kms_error(failure: &Failure) -> Error {
    let Refusal { exception, message } = failure.refusal();
    Error::from_kms(exception.name(), message.unwrap_or_default())
}
