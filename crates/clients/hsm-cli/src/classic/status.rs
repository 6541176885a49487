//! The failures of commands, with the status codes that scripts look for.

use std::fmt;

use strongroom_key_protocol::error::ErrorCode;

use crate::response::CommandError;

/// The text of a command that succeeded, or its failure.
pub(super) type Outcome = Result<String, Failure>;

/// A status code of AWS's tools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Success = 0x00,
    InvalidHandle = 0xa8,
    AccessDenied = 0xc6,
    LoginFailure = 0xda,
    /// Any error for which AWS documents no code.
    Other = 0xff,
}

/// A failed command. Its cause never contains a password or key.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) status: Status,
    pub(super) cause: String,
    /// The text that `cloudhsm_mgmt_util` prints instead of that of the status.
    pub(super) summary: Option<&'static str>,
    /// Whether the input is out of step, so that its next line must not run as a command.
    pub(super) ends_input: bool,
}

impl Status {
    pub(super) const ALL: [Self; 5] = [
        Self::Success,
        Self::InvalidHandle,
        Self::AccessDenied,
        Self::LoginFailure,
        Self::Other,
    ];

    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Success => "HSM Return: SUCCESS",
            Self::InvalidHandle => "HSM Error: Invalid Key Handle",
            Self::AccessDenied => "HSM Error: Key Access is denied",
            Self::LoginFailure => "HSM Error: RET_USER_LOGIN_FAILURE",
            Self::Other => "HSM Error: The command failed",
        }
    }
}

impl fmt::Display for Status {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:#04x} : {}", *self as u8, self.text())
    }
}

impl Failure {
    pub(super) fn new(cause: impl Into<String>) -> Self {
        Self {
            status: Status::Other,
            cause: cause.into(),
            summary: None,
            ends_input: false,
        }
    }

    /// Adds AWS's words for this failure, by which scripts tell it from a success.
    pub(super) fn with_summary(self, summary: Option<&'static str>) -> Self {
        Self { summary, ..self }
    }

    /// Returns the failure of a question that got no valid answer.
    pub(super) fn unanswered(cause: impl Into<String>) -> Self {
        Self {
            ends_input: true,
            ..Self::new(cause)
        }
    }
}

impl From<CommandError> for Failure {
    fn from(error: CommandError) -> Self {
        let status = match error.code {
            Some(ErrorCode::PinIncorrect | ErrorCode::PinLocked) => Status::LoginFailure,
            Some(
                ErrorCode::KeyHandleInvalid
                | ErrorCode::ObjectHandleInvalid
                | ErrorCode::WrappingKeyHandleInvalid
                | ErrorCode::UnwrappingKeyHandleInvalid,
            ) => Status::InvalidHandle,
            _ => Status::Other,
        };
        // The usual messages of these errors name commands of the CloudHSM CLI.
        let cause = match error.code {
            Some(ErrorCode::UserNotLoggedIn) => "No user is logged in: use loginHSM".to_owned(),
            Some(ErrorCode::UserPinNotInitialized) => {
                "The cluster is not activated: use changePswd PRECO admin in cloudhsm_mgmt_util"
                    .to_owned()
            }
            _ => error.to_string(),
        };
        Self {
            status,
            ..Self::new(cause)
        }
    }
}

impl From<ErrorCode> for Failure {
    fn from(code: ErrorCode) -> Self {
        CommandError::from(code).into()
    }
}
