//! Decides what one webhook is told about conditions, and queues it.
//!
//! INVARIANT: a condition is reported as ended only if its checks run, and no node still sees it.

mod repetition;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::command::Target;
use strongroom_base::id::uuid;
use strongroom_base::{Env, Instant, UnixMillis};
use strongroom_core::unsealed::Notification;
use strongroom_health::{Condition, Severity};

use super::claims::Role;
use super::origin::Origin;
use crate::message::Message;
use repetition::Repetition;

const REMINDER: Duration = Duration::from_secs(60 * 60);
/// The pause between messages about further causes of a condition that holds.
const FURTHER_CAUSES: Duration = Duration::from_secs(60);
/// How long a condition must be absent to have ended.
const ABSENCE: Duration = Duration::from_secs(3);
/// The same once it has begun this often, each time within an hour of its end.
const FLAPPING: (u8, Duration) = (3, Duration::from_secs(10 * 60));
/// How long the slowest checks take to find a condition again after they have started.
const REDISCOVERY: Duration = Duration::from_secs(90);
/// How long a finding can outlast the check that posted it.
const LINGERING: Duration = Duration::from_millis(1500);
const CAUSES_SHOWN_MAX: usize = 5;
/// The most messages about one alert that wait. A further one displaces the oldest.
const WAITING_MAX: usize = 4;

/// While one of these holds, the checks that need a lease or a leader do not run.
pub(super) const BLINDING: [Condition; 3] = [
    Condition::EtcdUnavailable,
    Condition::NoLeader,
    Condition::NodeNotServing,
];

/// The occurrences that a webhook may know of.
pub(super) struct View {
    pub(super) sightings: Vec<Sighting>,
    /// That of the server which sees them.
    pub(super) origin: Origin,
    /// Since when all checks have been running.
    pub(super) complete_since: Option<Instant>,
}

pub(super) struct Sighting {
    pub(super) name: String,
    /// Empty if the webhook may not know it.
    pub(super) cause: String,
    pub(super) next_step: String,
    pub(super) role: Role,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Tracker {
    /// The conditions whose beginning was queued, by name.
    open: BTreeMap<String, Open>,
    /// Those that began under another origin: before an upgrade, a renaming or a move to a cluster.
    /// No other node would end these alerts, and another site can share one that has no origin. The
    /// condition therefore begins again, and its end resolves both alerts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    former: Vec<(String, Open)>,
    queue: Vec<Change>,
    /// For those that ended lately: when, and after how many beginnings.
    #[serde(skip)]
    ended: BTreeMap<String, (Instant, u8)>,
    #[serde(skip)]
    repetition: Repetition,
}

#[derive(Default, Serialize, Deserialize)]
struct Open {
    /// The causes that were queued, and still held when it was last seen.
    causes: BTreeSet<String>,
    #[serde(default)]
    origin: Origin,
    /// When this server began to report it, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    start: Option<i64>,
    #[serde(skip)]
    beginnings: u8,
    #[serde(skip)]
    told: Option<Instant>,
    #[serde(skip)]
    seen: Option<Instant>,
}

/// A message that waits.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Change {
    id: String,
    time: i64,
    name: String,
    #[serde(default)]
    origin: Origin,
    state: State,
    causes: Vec<String>,
    next_step: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum State {
    Began,
    Continues,
    Ended,
}

impl Tracker {
    /// The message with the ID `in_flight` stays in the queue.
    pub(super) fn update(&mut self, env: &Env, view: &View, in_flight: Option<&str>) {
        let now = env.clock.monotonic();
        for (name, state, origin, causes, next_step) in self.decide(now, view) {
            let is_of_alert = |change: &Change| change.name == name && change.origin == origin;
            let is_displaced =
                |change: &Change| is_of_alert(change) && Some(change.id.as_str()) != in_flight;
            if self
                .queue
                .iter()
                .filter(|change| is_of_alert(change))
                .count()
                >= WAITING_MAX
                && let Some(oldest) = self.queue.iter().position(is_displaced)
            {
                self.queue.remove(oldest);
            }
            let (id, time) = (uuid(&*env.random), env.clock.now().0);
            self.queue.push(Change {
                id,
                time,
                name,
                origin,
                state,
                causes,
                next_step,
            });
        }
        for open in self.open.values_mut() {
            open.start.get_or_insert(env.clock.now().0);
        }
    }

    pub(super) fn next(&self) -> Option<&Change> {
        self.queue.first().or(self.repetition.next())
    }

    pub(super) fn remove(&mut self, id: &str) {
        self.queue.retain(|change| change.id != id);
        self.repetition.remove(id);
    }

    pub(super) fn is_waiting(&self, name: &str) -> bool {
        self.queue.iter().any(|change| change.name == name)
    }

    fn decide(&mut self, now: Instant, view: &View) -> Vec<Decision> {
        self.ended
            .retain(|_, (time, _)| now.since(*time) < REMINDER);
        let mut by_name: BTreeMap<&str, Vec<&Sighting>> = BTreeMap::new();
        for sighting in &view.sightings {
            by_name.entry(&sighting.name).or_default().push(sighting);
        }
        let has_moved = |name: &String, open: &mut Open| open.origin != view.origin.of(name);
        self.former.extend(self.open.extract_if(.., has_moved));
        for (name, open) in &mut self.former {
            if by_name.contains_key(name.as_str()) {
                open.seen = Some(now);
            }
        }
        let mut decisions = Vec::from_iter(
            by_name
                .iter()
                .filter_map(|(name, sightings)| self.follow(now, &view.origin, name, sightings)),
        );
        let is_over = |name: &String, open: &mut Open| {
            !by_name.contains_key(name.as_str()) && open.has_ended(now, name, view.complete_since)
        };
        let former = self
            .former
            .extract_if(.., |(name, open)| is_over(name, open));
        for (name, open) in former.chain(self.open.extract_if(.., is_over)) {
            self.ended.insert(name.clone(), (now, open.beginnings));
            let causes = shown(open.causes.iter());
            decisions.push((name, State::Ended, open.origin, causes, None));
        }
        decisions
    }

    /// Handles a condition that some node sees.
    fn follow(
        &mut self,
        now: Instant,
        origin: &Origin,
        name: &str,
        sightings: &[&Sighting],
    ) -> Option<Decision> {
        if sightings
            .iter()
            .all(|sighting| sighting.role == Role::Foreign)
        {
            self.open.remove(name);
            return None;
        }
        let with = |roles: &'static [Role]| {
            sightings
                .iter()
                .filter(move |sighting| roles.contains(&sighting.role))
        };
        let Some(first) = with(&[Role::Own, Role::Inherited]).next() else {
            self.open.get_mut(name)?.seen = Some(now);
            return None;
        };
        let is_waiting = self.is_waiting(name);
        let is_new = !self.open.contains_key(name);
        let open = self.open.entry(name.to_owned()).or_default();
        if is_new {
            open.origin = origin.of(name);
            open.beginnings = self
                .ended
                .remove(name)
                .map_or(0, |(_, count)| count)
                .saturating_add(1);
        }
        open.seen = Some(now);
        open.causes
            .retain(|cause| sightings.iter().any(|sighting| sighting.cause == *cause));
        open.causes
            .extend(with(&[Role::Inherited]).map(|sighting| sighting.cause.clone()));
        let untold = Vec::from_iter(
            with(&[Role::Own]).filter(|sighting| !open.causes.contains(&sighting.cause)),
        );
        let silence = open.told.map(|time| now.since(time));
        let (state, causes, next_step) = match untold.first() {
            Some(first) if silence.is_none_or(|silence| silence >= FURTHER_CAUSES) => {
                let causes = BTreeSet::from_iter(untold.iter().map(|sighting| &sighting.cause));
                open.causes.extend(causes.iter().copied().cloned());
                (State::Began, shown(causes.into_iter()), &first.next_step)
            }
            _ if silence >= Some(REMINDER) && is_critical(name) && !is_waiting => (
                State::Continues,
                shown(open.causes.iter()),
                &first.next_step,
            ),
            _ => {
                open.told.get_or_insert(now);
                return None;
            }
        };
        open.told = Some(now);
        let (origin, next_step) = (open.origin.clone(), Some(next_step.clone()));
        Some((name.to_owned(), state, origin, causes, next_step))
    }
}

/// The name, state, origin, causes and next step of a message.
type Decision = (String, State, Origin, Vec<String>, Option<String>);

impl Open {
    fn has_ended(&self, now: Instant, name: &str, complete_since: Option<Instant>) -> bool {
        let (beginnings, flapping_absence) = FLAPPING;
        let absence = if self.beginnings >= beginnings {
            flapping_absence
        } else {
            ABSENCE
        };
        // Every observation tells whether the server is sealed.
        let is_checked = name == Condition::Sealed.name()
            || complete_since.is_some_and(|start| {
                let has_been_rediscovered =
                    self.seen.is_some_and(|seen| seen.since(start) >= LINGERING);
                let is_blinding = BLINDING.iter().any(|condition| condition.name() == name);
                is_blinding || has_been_rediscovered || now.since(start) >= REDISCOVERY
            });
        is_checked && self.seen.is_none_or(|seen| now.since(seen) >= absence)
    }
}

impl Change {
    /// `server` is absent for the webhook of an account.
    pub(super) fn notification(
        &self,
        topic: &str,
        server: Option<&str>,
        target: &Target,
    ) -> Notification {
        let condition = condition(&self.name);
        let severity = condition
            .map_or(Severity::Warning, Condition::severity)
            .name();
        let summary = condition.map_or("", Condition::summary);
        let (state, heading) = match self.state {
            State::Began => ("began", severity.to_uppercase()),
            State::Continues => ("continues", format!("STILL {}", severity.to_uppercase())),
            State::Ended => ("ended", "ENDED".to_owned()),
        };
        let subject = match self.state {
            State::Ended => format!("{heading} {}", self.name),
            State::Began | State::Continues => format!("{heading} {}: {summary}", self.name),
        };
        let next_step = self.next_step.as_deref().map(|step| target.direct(step));
        Message::new("Condition", UnixMillis(self.time), &subject)
            .member("Name", self.name.as_str())
            .member("State", state)
            .member("Severity", severity)
            .list("Causes", "Cause", &self.causes)
            .field("NextStep", "Next step", next_step.as_deref())
            .field("Server", "Server", server)
            .field("Site", "Site", self.origin.site.as_deref())
            .field("Node", "Node", self.origin.node.as_deref())
            .finish(&self.id, topic)
    }
}

/// A saved name can be that of another version.
fn condition(name: &str) -> Option<Condition> {
    Condition::ALL
        .iter()
        .copied()
        .find(|condition| condition.name() == name)
}

fn is_critical(name: &str) -> bool {
    condition(name).is_some_and(|condition| condition.severity() == Severity::Critical)
}

fn shown<'c>(causes: impl Iterator<Item = &'c String>) -> Vec<String> {
    let mut causes = Vec::from_iter(causes.filter(|cause| !cause.is_empty()).cloned());
    let omitted = causes.len().saturating_sub(CAUSES_SHOWN_MAX);
    causes.truncate(CAUSES_SHOWN_MAX);
    causes.extend((omitted > 0).then(|| format!("at least {omitted} more")));
    causes
}

#[cfg(test)]
mod tests;
