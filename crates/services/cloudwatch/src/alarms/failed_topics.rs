//! The webhooks that fail, as the leader has seen them.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::{Core, DeliveryError};
use strongroom_health::{Condition, Finding};

use crate::records::NotificationRecord;

/// A failure is reported until the webhook accepts a notification, or for this long. An abandoned
/// notification is reported for this long in any case.
const REPORT_TIME_MAX: Duration = Duration::from_secs(24 * 3600);

/// The last failure of each topic and its time, separately for those that are final.
#[derive(Default)]
struct FailedTopics(Mutex<BTreeMap<(String, bool), (Instant, Finding)>>);

/// Returns the conditions of webhooks.
pub(crate) fn findings(core: &Core) -> Vec<Finding> {
    let (topics, now) = (
        core.extensions.get::<FailedTopics>(),
        core.env.clock.monotonic(),
    );
    let is_leading = core.lead().is_some();
    let mut topics = locked(&topics.0);
    topics.retain(|_, (time, _)| is_leading && now.since(*time) < REPORT_TIME_MAX);
    topics
        .values()
        .map(|(_, finding)| finding.clone())
        .collect()
}

/// Records the result of a delivery. A notification's first failure counts only if it is final.
pub(super) fn record_delivery(
    core: &Core,
    sent: &NotificationRecord,
    result: Result<(), DeliveryError>,
) {
    let topics = core.extensions.get::<FailedTopics>();
    let mut topics = locked(&topics.0);
    match result {
        Ok(()) => drop(topics.remove(&(sent.topic.clone(), false))),
        Err(error) if sent.has_failed || error.is_final() => {
            let finding = Condition::WebhookDeliveryFailing.found(
                format!("a notification for {} failed: {error}", sent.topic),
                "repair the webhook or its [[webhook]] table; notifications wait for 24 hours",
            );
            let failure = (
                core.env.clock.monotonic(),
                finding.in_account(sent.alarm.account),
            );
            topics.insert((sent.topic.clone(), error.is_final()), failure);
        }
        Err(_) => {}
    }
}
