//! The provider's errors, and their mapping from those of the HSM.

use std::borrow::Cow;

use strongroom_hsm_client::ClientError;
use strongroom_key_protocol::error::ErrorCode;
use windows_sys::Win32::Foundation::{
    NTE_AUTHENTICATION_IGNORED, NTE_BAD_KEYSET, NTE_DEVICE_NOT_READY, NTE_FAIL,
    NTE_INCORRECT_PASSWORD, NTE_INVALID_PARAMETER, NTE_NOT_SUPPORTED, NTE_PERM,
    NTE_TOKEN_KEYSET_STORAGE_FULL,
};
use windows_sys::core::HRESULT;

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// The status for the application, and a cause without secrets for the trace.
#[derive(Debug)]
pub(crate) struct Error {
    pub(crate) status: HRESULT,
    pub(crate) cause: Cow<'static, str>,
}

impl Error {
    pub(crate) fn new(status: HRESULT, cause: impl Into<Cow<'static, str>>) -> Self {
        let cause = cause.into();
        Self { status, cause }
    }

    pub(crate) fn invalid(cause: &'static str) -> Self {
        Self::new(NTE_INVALID_PARAMETER, cause)
    }

    pub(crate) fn unsupported(cause: impl Into<Cow<'static, str>>) -> Self {
        Self::new(NTE_NOT_SUPPORTED, cause)
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Refused(code) => Self::new(status(code), format!("{error} ({code:?})")),
            ClientError::Unreachable | ClientError::TooFewHsms | ClientError::OutcomeUnknown => {
                Self::new(NTE_DEVICE_NOT_READY, error.to_string())
            }
        }
    }
}

fn status(code: ErrorCode) -> HRESULT {
    match code {
        ErrorCode::KeyHandleInvalid | ErrorCode::ObjectHandleInvalid => NTE_BAD_KEYSET,
        ErrorCode::GeneralError | ErrorCode::DeviceError | ErrorCode::TokenResourceExceeded => {
            NTE_DEVICE_NOT_READY
        }
        ErrorCode::DeviceMemory => NTE_TOKEN_KEYSET_STORAGE_FULL,
        ErrorCode::PinIncorrect | ErrorCode::PinInvalid | ErrorCode::PinLengthRange => {
            NTE_INCORRECT_PASSWORD
        }
        ErrorCode::PinLocked => NTE_AUTHENTICATION_IGNORED,
        ErrorCode::ActionProhibited
        | ErrorCode::KeyFunctionNotPermitted
        | ErrorCode::MechanismInvalid
        | ErrorCode::MfaRequired
        | ErrorCode::QuorumNotMet
        | ErrorCode::QuorumRequired
        | ErrorCode::UserNotLoggedIn => NTE_PERM,
        ErrorCode::AttributeValueInvalid
        | ErrorCode::DataInvalid
        | ErrorCode::DataLengthRange
        | ErrorCode::MechanismParamInvalid => NTE_INVALID_PARAMETER,
        _ => NTE_FAIL,
    }
}
