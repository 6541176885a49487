//! Posts to one webhook, one notification at a time, without making its caller wait.

use std::sync::Arc;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_core::runner::Backoff;
use strongroom_core::unsealed::{DeliveryError, Notification, Webhooks};
use strongroom_health::{Condition, Finding};
use tokio::task::JoinHandle;

const PAUSE_MIN: Duration = Duration::from_secs(1);
/// Short, so that a receiver gets its backlog within seconds of its return.
const PAUSE_MAX: Duration = Duration::from_secs(4);
/// The failures in a row from which a webhook is reported.
const FAILURES_REPORTED: u8 = 3;
/// How long a failure is reported if no further attempt follows, and an abandoned message in any case.
pub(crate) const REPORT_TIME_MAX: Duration = Duration::from_secs(24 * 60 * 60);

pub(crate) const REPAIR: &str = "find the receiver's reason in the server's log, repair the webhook or its [[webhook]] table, and run `strongroom webhook test`";

#[derive(Default)]
pub(crate) struct Courier {
    /// The ID of the notification that is being posted.
    attempt: Option<(String, JoinHandle<Result<(), DeliveryError>>)>,
    retry_at: Option<Instant>,
    backoff: Backoff,
    failures: u8,
    /// It stays the same until a success, as the cause of a condition must.
    reported: Option<DeliveryError>,
}

impl Courier {
    /// Returns the ID of the notification that is being posted.
    pub(crate) fn in_flight(&self) -> Option<&str> {
        self.attempt.as_ref().map(|(id, _)| id.as_str())
    }

    pub(crate) fn is_ready(&self, now: Instant) -> bool {
        self.attempt.is_none() && self.retry_at.is_none_or(|time| time <= now)
    }

    /// Does nothing while the receiver pauses: the caller offers the notification again.
    pub(crate) fn send(&mut self, webhooks: &Arc<Webhooks>, notification: Notification) {
        if webhooks.is_pausing(&notification.topic) {
            return;
        }
        let (id, webhooks) = (notification.id.clone(), Arc::clone(webhooks));
        let post = tokio::spawn(async move { webhooks.post(&notification).await });
        self.attempt = Some((id, post));
    }

    /// Returns the ID of a notification that the webhook has just accepted, or else rejected for good
    /// with this error.
    pub(crate) async fn take_finished(
        &mut self,
        now: Instant,
    ) -> Option<(String, Option<DeliveryError>)> {
        let (id, post) = self.attempt.take_if(|(_, post)| post.is_finished())?;
        let Err(error) = post.await.unwrap_or(Err(DeliveryError::NoResponse)) else {
            *self = Self::default();
            return Some((id, None));
        };
        self.failures = self.failures.saturating_add(1);
        if !error.is_final() && self.failures >= FAILURES_REPORTED {
            self.reported.get_or_insert(error);
        }
        let pause = self.backoff.after_failure(PAUSE_MIN, PAUSE_MAX);
        self.retry_at = Some(Instant(now.0.saturating_add(pause)));
        if error.is_final() {
            tracing::error!(id, %error, "abandoned the delivery of a notification");
        }
        error.is_final().then_some((id, Some(error)))
    }

    /// Returns the condition of a webhook that fails to receive its `subject`, such as "events".
    pub(crate) fn finding(
        &self,
        now: Instant,
        webhooks: &Webhooks,
        subject: &str,
        topic: &str,
    ) -> Option<Finding> {
        let is_recent = self
            .retry_at
            .is_some_and(|time| now.since(time) < REPORT_TIME_MAX);
        let error = self.reported.filter(|_| is_recent)?;
        Some(failing(
            webhooks,
            topic,
            format!("the {subject} for {topic} are not delivered: {error}"),
            REPAIR,
        ))
    }
}

/// Returns the condition of the webhook with this `topic`.
pub(crate) fn failing(webhooks: &Webhooks, topic: &str, cause: String, next_step: &str) -> Finding {
    let finding = Condition::WebhookDeliveryFailing.found(cause, next_step);
    match webhooks.account(topic) {
        Some(account) => finding.in_account(account),
        None => finding,
    }
}

impl Drop for Courier {
    fn drop(&mut self) {
        if let Some((_, post)) = &self.attempt {
            post.abort();
        }
    }
}
