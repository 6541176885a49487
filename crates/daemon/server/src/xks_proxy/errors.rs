//! The mapping of failures to the error responses of the XKS proxy API. KMS shows its caller only
//! the error name; the message goes to the audit record and to the operator's own client.

use strongroom_aws::sigv4::AuthFailure;
use strongroom_core::failure::Failure;
use strongroom_core::metrics::CallResult;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_service_cloudhsm::crypto_user::UserError;
use strongroom_xks::{ErrorName, ErrorResponse};

pub(super) fn unknown_path() -> ErrorResponse {
    let message = "No key store or operation has this path. Check uri_path.";
    ErrorResponse::new(ErrorName::InvalidUriPath, message)
}

/// Returns the error for a rejected signature. It does not distinguish an unknown access key ID
/// from a wrong secret.
pub(super) fn of_signature(failure: &AuthFailure) -> ErrorResponse {
    let message = match failure {
        AuthFailure::Expired { .. } | AuthFailure::NotYetCurrent { .. } => {
            "The request time is more than 5 minutes from the proxy's time. Check both clocks."
        }
        AuthFailure::UnknownAccessKey | AuthFailure::SignatureMismatch => {
            "No credential of this key store signed the request. Check credentials_file."
        }
        _ => "The request needs a SigV4 Authorization header for the service kms-xks-proxy.",
    };
    ErrorResponse::new(ErrorName::AuthenticationFailed, message)
}

pub(super) fn sealed() -> ErrorResponse {
    let message = "The server is sealed. An operator must unseal it.";
    ErrorResponse::new(ErrorName::InvalidState, message)
}

pub(super) fn no_lease() -> ErrorResponse {
    let message =
        "This node has lost contact with its cluster, or is being removed. Try another node.";
    ErrorResponse::new(ErrorName::DependencyTimeout, message)
}

pub(super) fn no_hsm() -> ErrorResponse {
    let message = "No HSM of the cluster responded in time. Check the state of its HSMs, \
        and that the cluster does not enforce mutual TLS.";
    ErrorResponse::new(ErrorName::DependencyTimeout, message)
}

pub(super) fn internal(failure: &Failure) -> ErrorResponse {
    let message = failure.refusal().message.unwrap_or_default();
    ErrorResponse::new(ErrorName::Internal, &message)
}

pub(super) fn key_not_found() -> ErrorResponse {
    let message = "The crypto user has no secret key with this label whose owner is in key_owners.";
    ErrorResponse::new(ErrorName::KeyNotFound, message)
}

pub(super) fn ambiguous_label(owner: &str, other_owner: &str) -> ErrorResponse {
    let message = format!(
        "Several keys have this label, owned by {owner} and {other_owner}. Relabel all but one."
    );
    ErrorResponse::new(ErrorName::InvalidState, &message)
}

pub(super) fn invalid_ciphertext() -> ErrorResponse {
    let message = "The ciphertext or its additional data was altered, or belongs to another key.";
    ErrorResponse::new(ErrorName::InvalidCiphertext, message)
}

pub(super) fn of_user(cause: UserError) -> ErrorResponse {
    let message = match cause {
        UserError::Refused(code) => return of_refusal(code),
        UserError::Unavailable => return no_hsm(),
        UserError::ClusterNotFound => "The CloudHSM cluster does not exist. Check cluster.",
        UserError::UserNotFound => "The crypto user does not exist. Create it, or check user.",
        UserError::WrongPassword => {
            "The HSM rejected the crypto user's password. The proxy tries again when password_file changes."
        }
        UserError::LockedOut => {
            "The crypto user is locked out, or has one login attempt left. An admin must set its password."
        }
    };
    ErrorResponse::new(ErrorName::InvalidState, message)
}

fn of_refusal(code: ErrorCode) -> ErrorResponse {
    match code {
        // The key was deleted or unshared after it was found.
        ErrorCode::KeyHandleInvalid | ErrorCode::ObjectHandleInvalid => key_not_found(),
        ErrorCode::EncryptedDataInvalid | ErrorCode::AeadDecryptFailed => invalid_ciphertext(),
        ErrorCode::KeyFunctionNotPermitted
        | ErrorCode::MechanismInvalid
        | ErrorCode::MechanismParamInvalid => ErrorResponse::new(
            ErrorName::InvalidKeyUsage,
            "The attributes of the key do not permit this operation with AES-GCM.",
        ),
        ErrorCode::QuorumRequired | ErrorCode::QuorumNotMet => ErrorResponse::new(
            ErrorName::InvalidState,
            "Each use of the key needs a quorum, which the proxy cannot obtain.",
        ),
        other => ErrorResponse::new(
            ErrorName::Internal,
            &format!("The HSM refused the command: {other:?}."),
        ),
    }
}

/// Returns the metrics label of a request that ended with `error`, or succeeded.
pub(super) fn result(error: Option<&ErrorResponse>) -> CallResult {
    match error.map(|error| error.name) {
        None => CallResult::Success,
        Some(ErrorName::AccessDenied | ErrorName::AuthenticationFailed) => CallResult::Denied,
        Some(ErrorName::Throttling) => CallResult::Throttled,
        Some(ErrorName::InvalidState | ErrorName::Internal | ErrorName::DependencyTimeout) => {
            CallResult::ServerError
        }
        Some(
            ErrorName::Validation
            | ErrorName::InvalidCiphertext
            | ErrorName::InvalidKeyUsage
            | ErrorName::KeyNotFound
            | ErrorName::InvalidUriPath
            | ErrorName::UnsupportedOperation,
        ) => CallResult::ClientError,
    }
}

#[cfg(test)]
mod tests;
