//! Builds the text and the JSON of a notification from the same fields.

use serde_json::{Map, Value};
use strongroom_audit::cloudtrail::without_controls;
use strongroom_aws::time::iso8601;
use strongroom_base::command::{CONFIG, Target};
use strongroom_base::id::uuid;
use strongroom_base::{Env, UnixMillis};
use strongroom_core::unsealed::Notification;

/// A notification under construction.
pub(crate) struct Message {
    time: UnixMillis,
    subject: String,
    lines: Vec<String>,
    members: Map<String, Value>,
}

impl Message {
    /// `kind` becomes the member `Type`.
    pub(crate) fn new(kind: &str, time: UnixMillis, subject: &str) -> Self {
        let message = Self {
            time,
            subject: one_line(subject),
            lines: vec![one_line(subject)],
            members: Map::new(),
        };
        message.member("Type", kind).member("Subject", subject)
    }

    /// Adds a member that the text omits.
    pub(crate) fn member(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.members.insert(name.to_owned(), value.into());
        self
    }

    /// Adds a member, and a line with `label`, if there is a value.
    pub(crate) fn field(self, name: &str, label: &str, value: Option<&str>) -> Self {
        match value {
            Some(value) => self.line(label, value).member(name, value),
            None => self,
        }
    }

    /// Adds an array, and a line with `label` for each of its values.
    pub(crate) fn list(self, name: &str, label: &str, values: &[String]) -> Self {
        let message = values
            .iter()
            .fold(self, |message, value| message.line(label, value));
        message.member(name, values)
    }

    /// Adds an array, and one line for all its values, if there are any.
    pub(crate) fn row(self, name: &str, label: &str, values: &[&str]) -> Self {
        match values {
            [] => self,
            _ => self.line(label, &values.join(", ")).member(name, values),
        }
    }

    pub(crate) fn finish(self, id: &str, topic: &str) -> Notification {
        let time = iso8601(self.time);
        let message = self.field("Time", "Time", Some(&time)).member("Id", id);
        Notification {
            id: id.to_owned(),
            topic: topic.to_owned(),
            time: message.time,
            subject: message.subject,
            text: message.lines.join("\n"),
            message: Value::Object(message.members).to_string(),
        }
    }

    fn line(mut self, label: &str, value: &str) -> Self {
        self.lines.push(format!("{label}: {}", one_line(value)));
        self
    }
}

/// Returns the notification of `strongroom webhook test`.
pub fn test_notification(env: &Env, topic: &str, server: &str) -> Notification {
    Message::new(
        "Test",
        env.clock.now(),
        "Test: this webhook receives messages from Strongroom.",
    )
    .field("Server", "Server", Some(server))
    .finish(&uuid(&*env.random), topic)
}

/// Returns `target` as the commands of a message name it. A message without the `server` is for an
/// account, which learns no file of the server either.
pub(crate) fn target_for(target: &Target, server: Option<&str>) -> Target {
    match server {
        Some(_) => target.clone(),
        None => target.without(CONFIG),
    }
}

/// Keeps a name from forging a further line, or reversing the text after it.
pub(crate) fn one_line(text: &str) -> String {
    without_controls(text.replace(char::is_control, " "))
}
