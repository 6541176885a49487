//! The output of a command: one JSON document in the format of AWS's CloudHSM CLI.

use std::fmt;

use serde::Serialize;
use strongroom_key_protocol::error::ErrorCode;

/// The result of a command.
pub(super) type CommandResult = Result<Response, CommandError>;

/// A serialized response.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Response(String);

/// An error message for the user. It never contains a secret.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CommandError {
    message: String,
    /// The HSM's error code, for commands that can name a more specific cause.
    pub(super) code: Option<ErrorCode>,
    /// The response of a command that has stopped early, as `--request` asks it to.
    response: Option<Response>,
}

#[derive(Serialize)]
struct Document<'d, T> {
    error_code: u8,
    data: &'d T,
}

/// The data of a response that only reports success.
#[derive(Serialize)]
struct Message {
    message: &'static str,
}

impl Response {
    /// Returns a successful response with `data`.
    pub(super) fn success(data: &impl Serialize) -> CommandResult {
        Ok(Self(serialize(0, data)))
    }

    /// Returns a successful response whose data is `{"message": …}`.
    pub(super) fn message(message: &'static str) -> CommandResult {
        Self::success(&Message { message })
    }

    /// Returns the response of a failed command.
    pub(super) fn error(error: &CommandError) -> Self {
        Self(serialize(1, &error.message))
    }

    /// Returns the document, including its final line break.
    pub(super) fn text(&self) -> &str {
        &self.0
    }
}

fn serialize<T: Serialize>(error_code: u8, data: &T) -> String {
    let document = Document { error_code, data };
    // Serialization cannot fail, because all map keys are strings.
    let mut text = serde_json::to_string_pretty(&document).unwrap_or_default();
    text.push('\n');
    text
}

impl CommandError {
    pub(super) fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            code: None,
            response: None,
        }
    }

    /// Stops a command before its change, and makes it succeed with `data`.
    pub(super) fn stop_with(data: &impl Serialize) -> Self {
        Self {
            response: Some(Response(serialize(0, data))),
            ..Self::new("The command has stopped before its change")
        }
    }

    /// Returns the response of [`Self::stop_with`], or else this error.
    pub(super) fn into_result(mut self) -> CommandResult {
        self.response.take().ok_or(self)
    }
}

impl fmt::Display for CommandError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.message)
    }
}
