//! Sends the stored events from the leader. An event is deleted only after its webhook has accepted
//! it, so delivery is at least once. One that it rejects for good stays a condition for a day.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::UnixMillis;
use strongroom_base::command::Target;
use strongroom_base::id::uuid;
use strongroom_core::failure::Failure;
use strongroom_core::runner::{Next, Routine};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan::{self, Listed};
use strongroom_core::unsealed::{Core, DeliveryError, Flush};
use strongroom_health::Finding;
use strongroom_store::{Cursor, Expect, StoreError};
use tokio::time::timeout;

use super::flood::Windows;
use super::wording::{notification, search};
use crate::JOB;
use crate::courier::{Courier, REPAIR, REPORT_TIME_MAX, failing};
use crate::records::{EVENTS, EventRecord};

const PAUSE: Duration = Duration::from_millis(250);
/// The pause of a server without subscriptions that has no events left.
const IDLE_PAUSE: Duration = Duration::from_secs(60);
/// How long a node waits for its leader to store its events.
const FLUSH_TIME_MAX: Duration = Duration::from_secs(2);
/// How long events wait for a webhook that is no longer configured.
const UNCONFIGURED_AGE_MAX: Duration = Duration::from_secs(24 * 60 * 60);
const DELETIONS_PER_COMMIT: usize = 200;
/// The ID of the summary of rejected events.
const ABANDONED: &str = "abandoned";

/// The deliveries, by topic.
#[derive(Default)]
pub(crate) struct Delivery(BTreeMap<String, Lane>);

#[derive(Default)]
struct Lane {
    courier: Courier,
    windows: Windows,
    /// The ID of an event that was sent, and the error if it was rejected for good, until its
    /// deletion is committed.
    sent: Option<(String, Option<DeliveryError>)>,
    /// The stored summary of the rejected events.
    abandoned: Option<Stored<EventRecord>>,
}

impl Routine for Delivery {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let (flushed, delivered) = (flush(&core).await, self.deliver(&core).await);
        core.record_job(JOB, flushed.and(delivered).as_ref().err());
        let (now, webhooks) = (core.env.clock.monotonic(), &core.settings.webhooks);
        let findings = self.0.iter().flat_map(|(topic, lane)| {
            let failure = lane.courier.finding(now, webhooks, "events", topic);
            let abandoned = lane.abandoned.as_ref();
            failure
                .into_iter()
                .chain(abandoned.map(|stored| abandonment(&core, &stored.record)))
        });
        core.health.post("webhook events", findings);
        match core.settings.audit_watcher.is_none() && self.0.is_empty() {
            true => Next::After(IDLE_PAUSE),
            false => Next::After(PAUSE),
        }
    }
}

impl Delivery {
    async fn deliver(&mut self, core: &Core) -> Result<(), Failure> {
        let Some(_lead) = core.lead() else {
            self.0.clear();
            return Ok(());
        };
        let read = |after: Option<&Cursor>, limit| {
            let page = core
                .records
                .list_readable::<EventRecord>(EVENTS, &[], after, limit)?;
            Ok(Listed {
                records: page.records,
                next: page.next,
            })
        };
        let mut waiting: BTreeMap<String, Vec<Stored<EventRecord>>> = BTreeMap::new();
        for stored in scan::all(read).await? {
            waiting
                .entry(stored.record.topic.clone())
                .or_default()
                .push(stored);
        }
        let is_configured = |topic: &str| core.settings.webhooks.account(topic).is_some();
        self.0
            .retain(|topic, _| is_configured(topic) || waiting.contains_key(topic));
        let mut result = Ok(());
        for lane in self.0.values_mut() {
            lane.abandoned = None;
        }
        for (topic, mut events) in waiting {
            let lane = self.0.entry(topic.clone()).or_default();
            let rejected = events.iter().position(|one| one.record.rejection.is_some());
            lane.abandoned = rejected.map(|index| events.remove(index));
            result = result.and(lane.advance(core, &events).await);
            result = result.and(lane.expire_abandoned(core).await);
            if !is_configured(&topic) {
                result = result.and(expire(core, &events).await);
            }
        }
        result
    }
}

impl Lane {
    async fn advance(
        &mut self,
        core: &Core,
        waiting: &[Stored<EventRecord>],
    ) -> Result<(), Failure> {
        let now = core.env.clock.monotonic();
        let by_id = BTreeMap::from_iter(
            waiting
                .iter()
                .map(|stored| (stored.record.id.as_str(), stored)),
        );
        if let Some(finished) = self.courier.take_finished(now).await {
            self.sent = Some(finished);
        }
        if let Some((id, rejection)) = &self.sent
            && let Some(stored) = by_id.get(id.as_str())
        {
            let mut changes = deletion([*stored]);
            if let Some(error) = rejection {
                changes = self.abandon(core, changes, &stored.record, *error);
            }
            core.records.commit(changes).await?;
            self.windows.count_sent(now, &stored.record);
        }
        let (sent, in_flight) = (self.sent.take().map(|(id, _)| id), self.courier.in_flight());
        let unsent = waiting
            .iter()
            .map(|stored| &stored.record)
            .filter(|event| ![sent.as_deref(), in_flight].contains(&Some(event.id.as_str())));
        let plan = self.windows.plan((now, core.env.clock.now()), unsent);
        if let Some(event) = plan.next.filter(|_| self.courier.is_ready(now)) {
            let notification = notification(event, &core.settings.sections.get::<Target>());
            self.courier.send(&core.settings.webhooks, notification);
        }
        for events in &plan.merges {
            for part in events.chunks(DELETIONS_PER_COMMIT) {
                let stored = Vec::from_iter(
                    part.iter()
                        .filter_map(|event| by_id.get(event.id.as_str()).copied()),
                );
                merge(core, &stored).await?;
            }
        }
        Ok(())
    }

    /// Adds `event` to the stored summary of the rejected events, whose last time is now.
    fn abandon(
        &self,
        core: &Core,
        changes: Changes,
        event: &EventRecord,
        error: DeliveryError,
    ) -> Changes {
        let mut summary = EventRecord {
            id: ABANDONED.to_owned(),
            undo: None,
            rejection: Some(error.to_string()),
            ..event.clone()
        };
        let mut expect = Expect::Absent;
        if let Some(earlier) = &self.abandoned {
            summary.absorb(&earlier.record);
            expect = Expect::At(earlier.version);
        }
        summary.last_time = core.env.clock.now().into();
        changes.put(summary.store_name(), expect, &summary)
    }

    async fn expire_abandoned(&self, core: &Core) -> Result<(), Failure> {
        let now = core.env.clock.now();
        let is_over = |stored: &&Stored<EventRecord>| {
            let last = UnixMillis::from(stored.record.last_time);
            now.since(last).max(last.since(now)) >= REPORT_TIME_MAX
        };
        match self.abandoned.as_ref().filter(is_over) {
            Some(stored) => core.records.commit(deletion([stored])).await,
            None => Ok(()),
        }
    }
}

fn abandonment(core: &Core, summary: &EventRecord) -> Finding {
    let (topic, error) = (
        &summary.topic,
        summary.rejection.as_deref().unwrap_or_default(),
    );
    // Whoever shows the condition names the server.
    let search = search(summary, &Target::default());
    failing(
        &core.settings.webhooks,
        topic,
        format!("an event for {topic} was abandoned within the last day: {error}"),
        &format!("read the events with `{search}`; then {REPAIR}"),
    )
}

async fn flush(core: &Core) -> Result<(), Failure> {
    let Some(watcher) = &core.settings.audit_watcher else {
        return Ok(());
    };
    let flushed = watcher.flush(core, Flush::Due);
    match core.nodes() {
        None => flushed.await,
        Some(_) => timeout(FLUSH_TIME_MAX, flushed)
            .await
            .map_err(|_| StoreError::NotLeader)?,
    }
}

/// Replaces `events` by their summary.
async fn merge(core: &Core, events: &[&Stored<EventRecord>]) -> Result<(), Failure> {
    let [first, others @ ..] = events else {
        return Ok(());
    };
    // A receiver that has seen the earlier ID would drop it as a repeat.
    let mut summary = EventRecord {
        id: uuid(&*core.env.random),
        ..first.record.clone()
    };
    others
        .iter()
        .for_each(|other| summary.absorb(&other.record));
    let changes =
        deletion(events.iter().copied()).put(summary.store_name(), Expect::Absent, &summary);
    core.records.commit(changes).await
}

async fn expire(core: &Core, events: &[Stored<EventRecord>]) -> Result<(), Failure> {
    let now = core.env.clock.now();
    let is_old = |stored: &&Stored<EventRecord>| {
        now.since(UnixMillis::from(stored.record.last_time)) > UNCONFIGURED_AGE_MAX
    };
    let old = Vec::from_iter(events.iter().filter(is_old).take(DELETIONS_PER_COMMIT));
    if old.is_empty() {
        return Ok(());
    }
    tracing::warn!(
        count = old.len(),
        "dropping the events of a webhook that is no longer configured"
    );
    core.records.commit(deletion(old)).await
}

/// It frees space, and so works on a full disk.
fn deletion<'e>(events: impl IntoIterator<Item = &'e Stored<EventRecord>>) -> Changes {
    events
        .into_iter()
        .fold(Changes::default().using_reserve(), |changes, stored| {
            changes.delete(stored.record.store_name(), stored.version)
        })
}
