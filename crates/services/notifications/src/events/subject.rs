//! The audit record that a kind of event inspects.

use strongroom_audit::{Outcome, Record, Value};
use strongroom_core::kms::Kms;

pub(crate) struct Subject<'s> {
    pub(super) record: &'s Record,
    /// The state before the change, if the record is about to be committed with it.
    pub(super) kms: Option<&'s Kms>,
}

/// The part of a notification that depends on the kind of event.
pub(crate) struct Description {
    pub(super) sentence: String,
    pub(super) undo: Option<String>,
}

impl Subject<'_> {
    pub(super) fn operation(&self) -> &str {
        &self.record.operation
    }

    pub(super) fn is_success(&self) -> bool {
        self.record.outcome == Outcome::Success
    }

    pub(super) fn parameter(&self, name: &str) -> Option<&str> {
        text(self.record.parameters.as_ref(), name)
    }

    pub(super) fn response(&self, name: &str) -> Option<&str> {
        text(self.record.response.as_ref(), name)
    }

    pub(super) fn detail(&self, name: &str) -> Option<&str> {
        text(self.record.details.as_ref(), name)
    }

    /// Returns the ARN of the first resource, or "".
    pub(super) fn arn(&self) -> &str {
        self.record
            .resources
            .first()
            .map_or("", |resource| &resource.arn)
    }

    /// Returns a command of the AWS CLI for the Region of the call. `words` must be a constant.
    pub(super) fn aws(&self, words: &str, options: &[(&str, &str)]) -> String {
        let region = [("region", self.record.region.as_str())];
        let options = options
            .iter()
            .chain(&region)
            .map(|(name, value)| format!(" --{name}={}", quote(value)));
        format!("aws {words}{}", String::from_iter(options))
    }
}

impl Description {
    pub(super) fn new(sentence: impl Into<String>, undo: impl Into<Option<String>>) -> Self {
        Self {
            sentence: sentence.into(),
            undo: undo.into(),
        }
    }
}

/// Makes a name that a caller chose one word of a shell command.
pub(super) fn quote(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-./:=@+,".contains(&byte);
    match !text.is_empty() && text.bytes().all(is_plain) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

fn text<'v>(object: Option<&'v Value>, name: &str) -> Option<&'v str> {
    object?.get(name)?.as_text()
}
