//! Tells webhooks when health conditions begin, last and end. It needs neither the store nor a
//! leader, whose loss it must be able to report.

mod claims;
mod origin;
mod tracker;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strongroom_base::command::Target;
use strongroom_base::{Env, Instant};
use strongroom_core::nodes::Nodes;
use strongroom_core::unsealed::{DeliveryError, Webhooks};
use strongroom_health::Finding;
use strongroom_store::{read_file, replace_file};

use crate::courier::{Courier, REPAIR, REPORT_TIME_MAX, failing};
use crate::message::target_for;
use crate::subscription::{Scope, Subscription};
use claims::{Claims, Occurrence, Role};
pub use origin::Sender;
use tracker::{BLINDING, Sighting, Tracker, View};

/// The file in the data folder that remembers what each webhook was told.
const FILE: &str = "notifications.json";
const FILE_BYTES_MAX: u64 = 64 << 20;
const FILE_VERSION: u32 = 1;
const ASK_OPERATOR: &str = "ask the server's operator to run `strongroom status`";

/// The state of the server at one moment.
pub struct Observation {
    /// Its conditions.
    pub findings: Vec<Finding>,
    /// Whether all checks run. A sealed or held server does not notice most conditions.
    pub is_complete: bool,
    /// The cluster, if the server is an unsealed node.
    pub nodes: Option<Arc<Nodes>>,
}

/// Follows the conditions of a server for the webhooks that subscribe to them.
pub struct Reporter {
    env: Env,
    webhooks: Arc<Webhooks>,
    folder: PathBuf,
    sender: Sender,
    target: Arc<Target>,
    lanes: Vec<Lane>,
    claims: Claims,
    /// Since when the same checks have been running.
    complete_since: Option<Instant>,
    was_leading: bool,
    saved: Vec<u8>,
    is_save_failing: bool,
}

struct Lane {
    topic: String,
    scope: Scope,
    tracker: Tracker,
    courier: Courier,
    /// The last message that the webhook rejected for good.
    abandoned: Option<(Instant, DeliveryError)>,
}

#[derive(Serialize, Deserialize)]
struct Saved<T> {
    version: u32,
    /// The ID of the data folder that wrote it.
    folder: Option<String>,
    /// By topic.
    webhooks: BTreeMap<String, T>,
}

impl Reporter {
    /// Continues from the file in the data `folder`. Returns `None` if no subscription has conditions.
    pub fn open(
        env: &Env,
        webhooks: Arc<Webhooks>,
        subscriptions: &[Subscription],
        folder: PathBuf,
        sender: Sender,
        target: Arc<Target>,
    ) -> Option<Self> {
        let mut subscriptions = subscriptions
            .iter()
            .filter(|subscription| subscription.conditions)
            .peekable();
        subscriptions.peek()?;
        let mut trackers = load(&folder, &sender).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read {FILE}; webhooks may hear of conditions again, or miss their end");
            BTreeMap::new()
        });
        let lanes = subscriptions.map(|Subscription { topic, scope, .. }| Lane {
            topic: topic.clone(),
            scope: *scope,
            tracker: trackers.remove(topic).unwrap_or_default(),
            courier: Courier::default(),
            abandoned: None,
        });
        Some(Self {
            env: env.clone(),
            webhooks,
            lanes: lanes.collect(),
            folder,
            sender,
            target,
            claims: Claims::default(),
            complete_since: None,
            was_leading: false,
            saved: Vec::new(),
            is_save_failing: false,
        })
    }

    /// Queues the messages that `observation` calls for. Call it about once a second.
    pub async fn observe(&mut self, observation: Observation) {
        let Observation {
            findings,
            is_complete,
            nodes,
        } = observation;
        let is_complete = is_complete
            && !findings
                .iter()
                .any(|finding| BLINDING.contains(&finding.condition));
        let is_leading = nodes.as_ref().is_some_and(|nodes| nodes.lead().is_some());
        // The checks of a leader move to its successor.
        if !is_complete || self.was_leading && !is_leading {
            self.complete_since = None;
        }
        self.was_leading = is_leading;
        let now = self.env.clock.monotonic();
        if is_complete {
            self.complete_since.get_or_insert(now);
        }
        let is_waiting = |name: &str| self.lanes.iter().any(|lane| lane.tracker.is_waiting(name));
        let waiting = Vec::from_iter(
            findings
                .iter()
                .map(|finding| finding.condition)
                .filter(|condition| is_waiting(condition.name())),
        );
        let occurrences = self.claims.settle(now, &findings, &waiting, nodes).await;
        let next_steps = findings
            .iter()
            .map(|finding| (finding.cause.as_str(), finding.next_step.as_str()))
            .collect();
        for lane in &mut self.lanes {
            let sightings = occurrences.iter().filter_map(|(occurrence, role)| {
                sighting(lane.scope, &next_steps, occurrence, *role)
            });
            let view = View {
                sightings: sightings.collect(),
                origin: self.sender.origin(lane.scope),
                complete_since: self.complete_since,
            };
            lane.tracker
                .update(&self.env, &view, lane.courier.in_flight());
            if self.webhooks.repeating(&lane.topic).is_some() {
                lane.tracker.repeat(&self.env, now, &view);
            }
        }
    }

    /// Starts or completes a post to each webhook. Call it several times a second.
    pub async fn deliver(&mut self) {
        let now = self.env.clock.monotonic();
        for lane in &mut self.lanes {
            if let Some((id, rejection)) = lane.courier.take_finished(now).await {
                lane.abandoned = rejection.map(|error| (now, error)).or(lane.abandoned);
                lane.tracker.remove(&id);
            }
            if let Some(change) = lane.tracker.next().filter(|_| lane.courier.is_ready(now)) {
                let server = (lane.scope == Scope::Server).then_some(self.sender.name.as_str());
                let target = target_for(&self.target, server);
                let notification = change.notification(&lane.topic, server, &target);
                lane.courier.send(&self.webhooks, notification);
            }
        }
        self.save().await;
    }

    /// Returns the conditions of the webhooks that fail.
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        let now = self.env.clock.monotonic();
        self.lanes.iter().flat_map(move |lane| {
            let (webhooks, topic) = (&*self.webhooks, lane.topic.as_str());
            let recent = lane
                .abandoned
                .filter(|(time, _)| now.since(*time) < REPORT_TIME_MAX);
            let abandoned = recent.map(|(_, error)| {
                let cause =
                    format!("a condition for {topic} was abandoned within the last day: {error}");
                failing(webhooks, topic, cause, REPAIR)
            });
            let failure = lane.courier.finding(now, webhooks, "conditions", topic);
            failure.into_iter().chain(abandoned)
        })
    }

    /// A failure must not stop the messages, which may report the full disk.
    async fn save(&mut self) {
        let webhooks = self
            .lanes
            .iter()
            .map(|lane| (lane.topic.clone(), &lane.tracker))
            .collect();
        let bytes = serde_json::to_vec(&Saved {
            version: FILE_VERSION,
            folder: Some(self.sender.folder.clone()),
            webhooks,
        })
        .unwrap_or_default();
        if bytes == self.saved {
            return;
        }
        let (folder, copy) = (self.folder.clone(), bytes.clone());
        let written = tokio::task::spawn_blocking(move || replace_file(&folder, FILE, &copy)).await;
        match written.unwrap_or_else(|error| Err(error.into())) {
            Ok(()) => (self.saved, self.is_save_failing) = (bytes, false),
            Err(error) if !self.is_save_failing => {
                self.is_save_failing = true;
                tracing::warn!(%error, "cannot write {FILE}; a restart may repeat messages about conditions");
            }
            Err(_) => {}
        }
    }
}

/// As in DescribeHealth, an account sees the server's conditions without their causes.
fn sighting(
    scope: Scope,
    next_steps: &BTreeMap<&str, &str>,
    occurrence: &Occurrence,
    role: Role,
) -> Option<Sighting> {
    let (cause, next_step) = match (scope, &occurrence.account) {
        (Scope::Account(_), None) => ("", ASK_OPERATOR),
        (Scope::Account(own), Some(account)) if own.as_str() != account => return None,
        _ => (
            occurrence.cause.as_str(),
            next_steps
                .get(occurrence.cause.as_str())
                .copied()
                .unwrap_or_default(),
        ),
    };
    Some(Sighting {
        name: occurrence.name.clone(),
        cause: cause.to_owned(),
        next_step: next_step.to_owned(),
        role,
    })
}

fn load(folder: &Path, sender: &Sender) -> io::Result<BTreeMap<String, Tracker>> {
    let Some(bytes) = read_file(&folder.join(FILE), FILE_BYTES_MAX)? else {
        return Ok(BTreeMap::new());
    };
    let saved: Saved<Tracker> = serde_json::from_slice(&bytes)?;
    let is_copy = saved.folder.is_some_and(|id| id != sender.folder);
    match saved.version {
        // A copy must not resolve the alerts of its original.
        FILE_VERSION if is_copy => Ok(BTreeMap::new()),
        FILE_VERSION => Ok(saved.webhooks),
        version => Err(io::Error::other(format!(
            "its version {version} is unknown"
        ))),
    }
}
