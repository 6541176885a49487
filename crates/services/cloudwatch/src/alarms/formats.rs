//! Words a queued notification for the formats of webhooks.

use serde_json::Value;
use strongroom_core::unsealed::Notification;

use crate::records::NotificationRecord;

pub(super) fn render(record: &NotificationRecord) -> Notification {
    let fields: Value = serde_json::from_str(&record.message).unwrap_or_default();
    let field = |name: &str| fields.get(name).and_then(Value::as_str).unwrap_or_default();
    let (state, alarm) = (field("NewStateValue"), &record.alarm);
    let subject = format!("{state}: \"{}\" in {}", alarm.name, alarm.region);
    let title = format!("{subject}, account {}", alarm.account);
    let mut lines = vec![
        title.as_str(),
        field("AlarmDescription"),
        field("NewStateReason"),
    ];
    lines.retain(|line| !line.is_empty());
    Notification {
        id: record.id.clone(),
        topic: record.topic.clone(),
        time: record.created.into(),
        subject,
        text: lines.join("\n"),
        message: record.message.clone(),
    }
}
