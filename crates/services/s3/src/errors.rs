//! Converts internal failures into S3 errors.

use strongroom_aws::error::{Exception, KmsException, Refusal};
use strongroom_aws::s3::{Code, Error};
use strongroom_core::failure::{Failure, log_failure};

/// Converts a failure outside a call, and logs an internal cause.
pub(super) fn s3_error(failure: &Failure) -> Error {
    call_error(failure, "", "S3")
}

/// Converts the failure of an S3 operation, and logs an internal cause.
pub(super) fn call_error(failure: &Failure, request_id: &str, operation: &str) -> Error {
    log_failure(failure, request_id, operation);
    let Refusal { exception, message } = failure.refusal();
    let code = match exception {
        Exception::S3(code) => code,
        Exception::Kms(KmsException::AccessDenied) => Code::AccessDenied,
        Exception::Kms(KmsException::Throttling) => Code::SlowDown,
        Exception::Kms(KmsException::KmsInternal) => Code::InternalError,
        Exception::Kms(_)
        | Exception::Query(_)
        | Exception::CloudTrail(_)
        | Exception::CloudHsm(_)
        | Exception::Certificate(_)
        | Exception::Service(_)
        | Exception::Secrets(_) => {
            return Code::InternalError.into();
        }
    };
    match message {
        Some(message) => Error::new(code, message),
        None => code.into(),
    }
}

/// Converts the failure of a KMS call, as S3 relays it, and logs an internal cause.
pub(super) fn kms_error(failure: &Failure) -> Error {
    log_failure(failure, "", "S3");
    let Refusal { exception, message } = failure.refusal();
    Error::from_kms(exception.name(), message.unwrap_or_default())
}

#[cfg(test)]
mod tests;
