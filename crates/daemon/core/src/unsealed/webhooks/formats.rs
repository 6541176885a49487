//! Renders a notification in the format of its webhook.

use serde::Deserialize;
use serde_json::json;
use strongroom_aws::time::iso8601_millis;
use strongroom_base::UnixMillis;

/// SNS API, Publish: a subject has fewer than 100 characters, and no control characters.
const SUBJECT_CHARS_MAX: usize = 99;

/// The form in which a webhook receives notifications.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WebhookFormat {
    /// The message alone, as SNS sends it with raw message delivery.
    #[default]
    Raw,
    /// The message in the envelope of SNS, without a signature.
    Sns,
    /// The text, for an incoming webhook of Slack.
    Slack,
}

/// A request body that the operator has configured.
pub trait BodyTemplate: Send + Sync {
    /// Returns the media type of its bodies.
    fn content_type(&self) -> &'static str;

    /// Returns whether its receiver expects open alerts to be repeated.
    fn needs_repetition(&self) -> bool;

    /// Returns the body of a request that `site` sends at `now`.
    fn render(&self, notification: &Notification, site: &str, now: UnixMillis) -> String;
}

/// The content of one request to a webhook, for every format.
pub struct Notification {
    /// A UUID, which stays the same in every attempt.
    pub id: String,
    /// The webhook's topic ARN.
    pub topic: String,
    /// When it was created.
    pub time: UnixMillis,
    /// A summary in one line.
    pub subject: String,
    /// The content for people.
    pub text: String,
    /// The content for programs, as JSON.
    pub message: String,
}

impl WebhookFormat {
    /// Returns the request body.
    pub(super) fn render(self, notification: &Notification) -> String {
        match self {
            Self::Raw => notification.message.clone(),
            Self::Sns => sns(notification),
            Self::Slack => slack(&notification.text),
        }
    }
}

/// SNS Developer Guide, "HTTP/HTTPS notification JSON format".
fn sns(notification: &Notification) -> String {
    let subject = notification.subject.chars().filter(|it| !it.is_control());
    let envelope = json!({
        "Type": "Notification",
        "MessageId": notification.id,
        "TopicArn": notification.topic,
        "Subject": subject.take(SUBJECT_CHARS_MAX).collect::<String>(),
        "Message": notification.message,
        "Timestamp": iso8601_millis(notification.time),
    });
    envelope.to_string()
}

/// Slack, "Formatting text": unescaped, these characters form links and mentions.
fn slack(text: &str) -> String {
    let escaped = text
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;");
    json!({"text": escaped, "mrkdwn": false}).to_string()
}
