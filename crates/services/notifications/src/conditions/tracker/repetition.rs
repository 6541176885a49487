//! Repeats a webhook's alerts, for a receiver that forgets them when it restarts.
//!
//! INVARIANT: a repetition states only what this server sees at that moment. A sealed node can have
//! an open condition that another node has ended since, and must not open its alert again.

use std::collections::BTreeMap;

use strongroom_base::id::uuid;
use strongroom_base::{Env, Instant};
use strongroom_core::unsealed::{END_REPETITION_TIME, REPETITION_INTERVAL};

use super::{Change, Role, State, Tracker, View, shown};

#[derive(Default)]
pub(super) struct Repetition {
    /// The messages of the current round that are still to be sent.
    round: Vec<Change>,
    round_start: Option<Instant>,
    /// The messages of recent ends by their IDs, and when each was last seen in the queue.
    ends: BTreeMap<String, (Instant, Change)>,
}

impl Repetition {
    pub(super) fn next(&self) -> Option<&Change> {
        self.round.first()
    }

    pub(super) fn remove(&mut self, id: &str) {
        self.round.retain(|change| change.id != id);
    }
}

impl Tracker {
    /// Begins a round if one is due, and drops the messages that `view` has outdated. Call it after
    /// each [`Tracker::update`].
    pub(in crate::conditions) fn repeat(&mut self, env: &Env, now: Instant, view: &View) {
        let Repetition {
            round,
            round_start,
            ends,
        } = &mut self.repetition;
        for end in self.queue.iter().filter(|it| it.state == State::Ended) {
            ends.insert(end.id.clone(), (now, end.clone()));
        }
        ends.retain(|_, (time, end)| {
            let has_returned = view.sightings.iter().any(|seen| seen.name == end.name);
            !has_returned && now.since(*time) < END_REPETITION_TIME
        });
        let open = self.open.iter().filter_map(|(name, open)| {
            let reported = view.sightings.iter().find(|seen| {
                seen.name == *name && matches!(seen.role, Role::Own | Role::Inherited)
            })?;
            Some(Change {
                id: String::new(),
                time: open.start?,
                name: name.clone(),
                origin: open.origin.clone(),
                state: State::Began,
                causes: shown(open.causes.iter()),
                next_step: Some(reported.next_step.clone()),
            })
        });
        // Without all its checks, this server would not notice that a condition has returned.
        let ended = ends.values().filter(|_| view.complete_since.is_some());
        let mut current = Vec::from_iter(open.chain(ended.map(|(_, end)| end.clone())));
        round.retain(|change| {
            let is_same = |other: &Change| other.name == change.name && other.state == change.state;
            current.iter().any(is_same)
        });
        if now.since(*round_start.get_or_insert(now)) >= REPETITION_INTERVAL && round.is_empty() {
            for change in &mut current {
                change.id = uuid(&*env.random);
            }
            (*round, *round_start) = (current, Some(now));
        }
    }
}
