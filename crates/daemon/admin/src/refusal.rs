//! The ways in which a request of the admin socket fails.

use std::fmt;

use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::failure::Failure;
use strongroom_core::key_process::CallError;
use strongroom_key_protocol::Code;

/// Why a request did not succeed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The shares are valid, but more are needed.
    #[error("{}", Code::TooFewShares)]
    TooFewShares,
    /// The request was not carried out, for this reason.
    #[error("{0}")]
    Refused(String),
    /// The change may or may not have taken effect.
    #[error("{0}")]
    Uncertain(String),
}

impl Refusal {
    pub(crate) fn because(reason: impl fmt::Display) -> Self {
        Self::Refused(reason.to_string())
    }

    pub(crate) fn failed(failure: Failure) -> Self {
        match failure {
            Failure::Conflict => {
                Self::because("the request conflicted with a concurrent change; try again")
            }
            failure => Self::Refused(format!(
                "the records could not be read or written: {failure}"
            )),
        }
    }

    pub(crate) fn unchanged(cause: Unchanged) -> Self {
        match cause {
            Unchanged::Refused(reason) => Self::Refused(reason),
            Unchanged::Failed(failure) => Self::failed(failure),
        }
    }

    pub(crate) fn unexpected_reply() -> Self {
        let reason = "unexpected response from the server; check that it runs the same version as \
                      this command";
        Self::Uncertain(reason.to_owned())
    }
}

impl From<CallError> for Refusal {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Refused(code) => code.into(),
            error => Self::Refused(error.to_string()),
        }
    }
}

impl From<Code> for Refusal {
    fn from(code: Code) -> Self {
        match code {
            Code::TooFewShares => Self::TooFewShares,
            code => Self::Refused(code.to_string()),
        }
    }
}
