//! The events that wait for a webhook. Their table grants and revokes nothing, so it needs no stored
//! version.

use minicbor::{Decode, Encode};
use strongroom_core::harm::ROUTINE;
use strongroom_core::storage::records::{Millis, records};
use strongroom_store::{Name, ServiceTable, Table};

use crate::names::key_id;

/// The waiting events, by topic and ID.
pub const EVENTS: Table = Table::Service(&ServiceTable {
    number: 233,
    name: "WebhookEvents",
    holds: None,
});

/// The most people, and the most resources, that one record names.
pub(crate) const NAMES_MAX: usize = 10;
/// The most aliases and other short names, changes and Regions in a summary.
pub(crate) const SHORT_NAMES_MAX: usize = 50;
/// The most characters that describe one change in a summary.
const CHANGE_CHARS_MAX: usize = 400;

/// One event for one webhook, or a summary of several of the same [`Group`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EventRecord {
    #[n(0)]
    pub(crate) topic: String,
    /// The event ID of the audit record, or a new UUID for a summary.
    #[n(1)]
    pub(crate) id: String,
    /// The kind of the event, or the operation by which a rule selected it.
    #[n(2)]
    pub(crate) name: String,
    /// The resource of that rule, if it has one.
    #[n(3)]
    pub(crate) watched: Option<String>,
    /// Absent for an event of the server itself, and for a summary of several accounts.
    #[n(4)]
    pub(crate) account: Option<String>,
    #[n(5)]
    pub(crate) time: Millis,
    #[n(6)]
    pub(crate) last_time: Millis,
    #[n(7)]
    pub(crate) count: u64,
    /// A sentence about the first event.
    #[n(8)]
    pub(crate) description: String,
    #[n(9)]
    pub(crate) operations: Vec<String>,
    #[n(10)]
    pub(crate) people: Vec<String>,
    #[n(11)]
    pub(crate) resources: Vec<String>,
    /// The command that reverses the first event.
    #[n(12)]
    pub(crate) undo: Option<String>,
    /// The short names of the resources. A key without a known alias has its ARN.
    #[n(13)]
    pub(crate) names: Option<Vec<String>>,
    /// The server or node that recorded the first event, unless the webhook is that of an account.
    #[n(14)]
    pub(crate) server: Option<String>,
    /// The way back from the first event, if no command is complete without the reader's input.
    #[n(15)]
    pub(crate) next_step: Option<String>,
    /// The name of its harm, if it was selected by one.
    #[n(16)]
    pub(crate) harm: Option<String>,
    /// The service of its audit record.
    #[n(17)]
    pub(crate) service: Option<String>,
    /// Present in the one record of a webhook that sums up the events that it rejected for good:
    /// the last error. Earlier releases send that record as an event.
    #[n(18)]
    pub(crate) rejection: Option<String>,
    /// The Regions of its audit records.
    #[n(19)]
    pub(crate) regions: Option<Vec<String>>,
    /// Present in a summary of routine changes: what each did, and who made it.
    #[n(20)]
    pub(crate) changes: Option<Vec<String>>,
}

records!(EventRecord);

/// The events that a summary may combine. A flood in one group delays no other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Group {
    topic: String,
    name: String,
    watched: Option<String>,
    account: Option<String>,
    harm: Option<String>,
    service: Option<String>,
}

impl EventRecord {
    pub(crate) fn store_name(&self) -> Name {
        Name::new(EVENTS, &[self.topic.as_bytes(), self.id.as_bytes()])
    }

    /// All routine changes for a webhook are one group.
    pub(crate) fn group(&self) -> Group {
        let part = |part: &Option<String>| part.clone().filter(|_| !self.is_routine());
        Group {
            topic: self.topic.clone(),
            name: self.name.clone(),
            watched: part(&self.watched),
            account: part(&self.account),
            harm: part(&self.harm),
            service: part(&self.service),
        }
    }

    /// Returns whether it waits for the daily summary.
    pub(crate) fn is_routine(&self) -> bool {
        self.name == ROUTINE
    }

    pub(crate) fn is_summary(&self) -> bool {
        self.count > 1
    }

    /// Returns a line for each different change of a routine event or summary.
    pub(crate) fn changes(&self) -> Vec<String> {
        if let Some(changes) = &self.changes {
            return changes.clone();
        }
        let sentence = self.description.trim_end_matches('.');
        let names = self.names.iter().flatten();
        let names = names.map(|name| key_id(name).unwrap_or(name));
        // A sentence may call `user/dave` by its last part.
        let is_new = |name: &&str| {
            let mut words = sentence.split([' ', ',']);
            !words.any(|word| word == *name || name.split_once('/').is_some_and(|it| it.1 == word))
        };
        let mut change = match Vec::from_iter(names.filter(is_new)).join(", ").as_str() {
            "" => sentence.to_owned(),
            names => format!("{sentence} ({names})"),
        };
        change = change.chars().take(CHANGE_CHARS_MAX).collect();
        vec![format!("{change}, by {}", self.people.join(", "))]
    }

    /// Makes it a summary that includes `other`.
    pub(crate) fn absorb(&mut self, other: &Self) {
        if self.is_routine() {
            let mut changes = self.changes();
            add_new(&mut changes, &other.changes(), usize::MAX);
            // A line that only names an operation says the least, so those are dropped first.
            changes.sort_by_key(|change| change.contains(" was called"));
            changes.truncate(SHORT_NAMES_MAX);
            self.changes = Some(changes);
        }
        self.count = self.count.saturating_add(other.count);
        self.time = self.time.min(other.time);
        self.last_time = self.last_time.max(other.last_time);
        if self.account != other.account {
            self.account = None;
        }
        // The catalog limits the operations, and the search of a summary needs them all.
        add_new(&mut self.operations, &other.operations, usize::MAX);
        add_new(&mut self.people, &other.people, NAMES_MAX);
        add_new(&mut self.resources, &other.resources, NAMES_MAX);
        let regions = other.regions.as_deref().unwrap_or_default();
        add_new(
            self.regions.get_or_insert_default(),
            regions,
            SHORT_NAMES_MAX,
        );
        let known = self.names.get_or_insert_default();
        add_new(
            known,
            other.names.as_deref().unwrap_or_default(),
            usize::MAX,
        );
        // An alias says more than an ID, so IDs are dropped first.
        known.sort_by_key(|name| key_id(name).is_some());
        known.truncate(SHORT_NAMES_MAX);
    }
}

/// Adds those of `names` that `known` lacks, until it has `limit`.
fn add_new(known: &mut Vec<String>, names: &[String], limit: usize) {
    for name in names {
        if known.len() < limit && !known.contains(name) {
            known.push(name.clone());
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
