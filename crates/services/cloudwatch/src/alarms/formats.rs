//! Renders a queued notification in the format of its webhook.

use jiff::Timestamp;
use serde_json::{Value, json};
use strongroom_base::UnixMillis;
use strongroom_core::kms::WebhookFormat;

use crate::records::NotificationRecord;

/// SNS API, Publish: a subject has fewer than 100 characters, and no control characters.
const SUBJECT_CHARS_MAX: usize = 99;

/// Returns the request body.
pub(super) fn render(notification: &NotificationRecord, format: WebhookFormat) -> String {
    match format {
        WebhookFormat::Raw => notification.message.clone(),
        WebhookFormat::Sns => sns(notification).to_string(),
        WebhookFormat::Slack => slack(notification).to_string(),
    }
}

/// SNS Developer Guide, "HTTP/HTTPS notification JSON format".
fn sns(notification: &NotificationRecord) -> Value {
    let subject = title(notification, &fields(notification));
    let subject = subject.chars().filter(|it| !it.is_control());
    let created = UnixMillis::from(notification.created);
    let created = Timestamp::from_millisecond(created.0).unwrap_or_default();
    json!({
        "Type": "Notification",
        "MessageId": notification.id,
        "TopicArn": notification.topic,
        "Subject": subject.take(SUBJECT_CHARS_MAX).collect::<String>(),
        "Message": notification.message,
        "Timestamp": format!("{created:.3}"),
    })
}

fn slack(notification: &NotificationRecord) -> Value {
    let fields = fields(notification);
    let title = title(notification, &fields);
    let title = format!("{title}, account {}", notification.alarm.account);
    let details = ["AlarmDescription", "NewStateReason"].map(|name| text(&fields, name));
    let mut lines = vec![title.as_str()];
    lines.extend(details.into_iter().filter(|line| !line.is_empty()));
    // Slack, "Formatting text": unescaped, these characters form links and mentions.
    let escaped = lines.join("\n").replace('&', "&amp;");
    let escaped = escaped.replace('<', "&lt;").replace('>', "&gt;");
    json!({"text": escaped, "mrkdwn": false})
}

fn title(notification: &NotificationRecord, fields: &Value) -> String {
    let (state, alarm) = (text(fields, "NewStateValue"), &notification.alarm);
    format!("{state}: \"{}\" in {}", alarm.name, alarm.region)
}

fn fields(notification: &NotificationRecord) -> Value {
    serde_json::from_str(&notification.message).unwrap_or_default()
}

fn text<'f>(fields: &'f Value, name: &str) -> &'f str {
    fields.get(name).and_then(Value::as_str).unwrap_or_default()
}
