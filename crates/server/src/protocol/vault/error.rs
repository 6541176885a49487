//! Errors, with Vault's status codes and body.

use http::StatusCode;
use serde_json::json;
use strongroom_aws::error::{Exception, KmsException, SecretsException};
use strongroom_core::failure::{Cause, Failure, log_failure};

/// Why a request fails.
#[derive(Debug)]
pub(crate) enum Error {
    /// The server is sealed, or the node has no lease or no leader.
    Unavailable(&'static str),
    InvalidToken,
    /// The method and path are not served.
    Unsupported,
    Invalid(&'static str),
    NotFound,
    /// A call of Secrets Manager failed.
    Call(Failure),
}

impl Error {
    /// Returns the status and the body, and logs an internal cause.
    pub(super) fn response(&self, request_id: &str) -> (StatusCode, Vec<u8>) {
        let (status, message) = match self {
            Self::Unavailable(message) => {
                (StatusCode::SERVICE_UNAVAILABLE, Some((*message).to_owned()))
            }
            Self::InvalidToken => {
                let message = "permission denied: the token is missing, invalid or revoked";
                (StatusCode::FORBIDDEN, Some(message.to_owned()))
            }
            Self::Unsupported => {
                let message = "unsupported operation: this server only reads, writes and lists KV version 2 secrets";
                (StatusCode::METHOD_NOT_ALLOWED, Some(message.to_owned()))
            }
            Self::Invalid(message) => (StatusCode::BAD_REQUEST, Some((*message).to_owned())),
            Self::NotFound => (StatusCode::NOT_FOUND, None),
            Self::Call(failure) => {
                log_failure(failure, request_id, "Vault");
                let refusal = failure.refusal();
                let status = status(refusal.exception);
                // Clients take a 404 with a message for a wrong path, not for a missing secret.
                (
                    status,
                    refusal.message.filter(|_| status != StatusCode::NOT_FOUND),
                )
            }
        };
        let body = json!({"errors": message.as_slice()});
        (status, body.to_string().into_bytes())
    }
}

fn status(exception: Exception) -> StatusCode {
    match exception {
        Exception::Kms(KmsException::AccessDenied) => StatusCode::FORBIDDEN,
        Exception::Kms(KmsException::Throttling) => StatusCode::TOO_MANY_REQUESTS,
        Exception::Secrets(SecretsException::ResourceNotFound) => StatusCode::NOT_FOUND,
        other if other.status() >= 500 => StatusCode::INTERNAL_SERVER_ERROR,
        _ => StatusCode::BAD_REQUEST,
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        Self::Call(failure)
    }
}

impl From<Cause> for Error {
    fn from(error: Cause) -> Self {
        Self::Call(error.into())
    }
}
