//! Errors, with Vault's status codes and body.

use std::borrow::Cow;

use http::StatusCode;
use serde_json::json;
use strongroom_aws::error::{Exception, KmsException, QueryException, Refusal, SecretsException};
use strongroom_core::failure::{Cause, Failure, log_failure};

use crate::response::Response;

/// Why a request fails.
#[derive(Debug)]
pub enum Error {
    /// The server is sealed, or the node has no lease or no leader.
    Unavailable(&'static str),
    /// The token is missing, forged, expired or revoked.
    InvalidToken,
    /// The method and path are not served.
    Unsupported,
    /// A header asks for a namespace or for response wrapping.
    UnsupportedHeader,
    /// The body is too long to be received.
    TooLarge,
    /// The client must correct the request, as the message says.
    Invalid(Cow<'static, str>),
    /// Nothing exists at the path.
    NotFound,
    /// A call of another service failed.
    Call(Failure),
}

impl Error {
    /// Returns [`Error::Invalid`].
    pub fn invalid(message: impl Into<Cow<'static, str>>) -> Self {
        Self::Invalid(message.into())
    }

    /// Returns whether the request needs the leader of the cluster, which this node is not.
    pub fn is_for_leader(&self) -> bool {
        matches!(self, Self::Call(failure) if failure.is_not_leader())
    }

    /// Returns the message for one item of a batch, or itself if it concerns the whole request.
    pub(crate) fn into_item_message(self) -> Result<String, Self> {
        match self {
            Self::Invalid(message) => Ok(message.into_owned()),
            Self::Call(Failure::Refused(refusal))
                if status(refusal.exception) == StatusCode::BAD_REQUEST =>
            {
                Ok(message(refusal))
            }
            other => Err(other),
        }
    }

    /// Returns the response, and logs an internal cause.
    pub(crate) fn response(&self, request_id: &str) -> Response {
        let (status, message) = self.describe(request_id);
        let body = json!({"errors": message.as_slice()});
        Response {
            status,
            body: body.to_string().into_bytes(),
        }
    }

    /// Returns the status and the message, and logs an internal cause.
    fn describe(&self, request_id: &str) -> (StatusCode, Option<String>) {
        let (status, message) = match self {
            Self::Unavailable(message) => (StatusCode::SERVICE_UNAVAILABLE, *message),
            Self::InvalidToken => (
                StatusCode::FORBIDDEN,
                "permission denied: the token is missing, invalid, expired or revoked",
            ),
            Self::Unsupported => (
                StatusCode::METHOD_NOT_ALLOWED,
                "unsupported operation: Strongroom serves only a part of Vault's API, and KV only \
                 in version 2; its manual lists the paths",
            ),
            Self::UnsupportedHeader => (
                StatusCode::BAD_REQUEST,
                "namespaces and response wrapping are not supported",
            ),
            Self::TooLarge => (
                StatusCode::PAYLOAD_TOO_LARGE,
                "a request has at most 1 MiB; send less data, or fewer items",
            ),
            Self::Invalid(message) => (StatusCode::BAD_REQUEST, &**message),
            Self::NotFound => return (StatusCode::NOT_FOUND, None),
            Self::Call(failure) => {
                log_failure(failure, request_id, "Vault");
                let refusal = failure.refusal();
                let status = status(refusal.exception);
                // Clients take a 404 with a message for a wrong path, not for a missing secret.
                return (
                    status,
                    (status != StatusCode::NOT_FOUND).then(|| message(refusal)),
                );
            }
        };
        (status, Some(message.to_owned()))
    }
}

/// Returns whether a call was refused with `exception`.
pub(crate) fn is(failure: &Failure, exception: impl Into<Exception>) -> bool {
    let exception: Exception = exception.into();
    matches!(failure, Failure::Refused(refusal) if refusal.exception == exception)
}

fn message(refusal: Refusal) -> String {
    match (refusal.message, refusal.exception) {
        (Some(message), _) => message,
        (None, Exception::Kms(KmsException::InvalidCiphertext)) => {
            "message authentication failed: the ciphertext is damaged, or was made with another \
             key, context or associated_data"
                .to_owned()
        }
        (None, exception) => exception.name().to_owned(),
    }
}

fn status(exception: Exception) -> StatusCode {
    match exception {
        Exception::Kms(KmsException::AccessDenied)
        | Exception::Query(QueryException::AccessDenied) => StatusCode::FORBIDDEN,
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
