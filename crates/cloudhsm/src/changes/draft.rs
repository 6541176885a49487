//! Validates queued changes and batches them into a transaction.

use std::collections::{HashSet, VecDeque};

use strongroom_base::{Clock, Random};
use strongroom_hsm_api::control::{self as api, RECORDS_LENGTH_MAX};
use strongroom_hsm_api::wire::{LIST_MAX, List};

use crate::cluster::Cluster;
use crate::records::{OBJECTS_MAX, Records, identity};

use super::{Change, Desk, Edit, Given, Head};

/// The most changes of a transaction: each has an event, and at most two records. With the head they are 256 writes, as many as the
/// service's store takes at one time.
const TOGETHER_MAX: usize = LIST_MAX / 3;

/// A transaction that is being put together.
pub(super) struct Draft<'r> {
    pub(super) given: Given,
    follows: u64,
    written: Vec<api::Record>,
    ended: Vec<u64>,
    bytes: usize,
    touched: HashSet<u64>,
    created_objects: usize,
    records: &'r Records,
    cluster: &'r Cluster,
    random: &'r dyn Random,
}

impl<'r> Draft<'r> {
    pub(super) fn after(
        head: Head,
        records: &'r Records,
        cluster: &'r Cluster,
        random: &'r dyn Random,
    ) -> Self {
        Self {
            given: Given {
                head: Head {
                    sequence: head.sequence.saturating_add(1),
                    ..head
                },
                changes: Vec::new(),
                identities: Vec::new(),
                is_last: false,
            },
            follows: head.sequence,
            written: Vec::new(),
            ended: Vec::new(),
            bytes: 0,
            touched: HashSet::new(),
            created_objects: 0,
            records,
            cluster,
            random,
        }
    }

    /// Adds waiting changes in order, and returns those that are no longer valid.
    ///
    /// INVARIANT: changes are validated against the committed records, so none may depend on an
    /// earlier one in the same transaction. All depend on access, so a change of it goes alone.
    pub(super) fn fill(&mut self, waiting: &mut VecDeque<Change>) -> Vec<Change> {
        let mut overtaken = Vec::new();
        while let Some(change) = waiting.pop_front() {
            let goes_alone = change
                .edits
                .iter()
                .any(|edit| edit.affects_access(self.records));
            if !self.given.changes.is_empty() && (goes_alone || !self.can_include(&change)) {
                waiting.push_front(change);
                break;
            }
            if !self.is_valid(&change) {
                overtaken.push(change);
                continue;
            }
            if let Some(change) = self.add(change) {
                waiting.push_front(change);
                break;
            }
            if goes_alone {
                break;
            }
        }
        overtaken
    }

    fn can_include(&self, change: &Change) -> bool {
        let written = change.edits.iter().map(|edit| edit.id);
        let read = change.reads.objects.iter().map(|object| object.handle);
        self.given.changes.len() < TOGETHER_MAX
            && self.has_capacity_for(change)
            && !written.chain(read).any(|id| self.touched.contains(&id))
    }

    fn is_valid(&self, change: &Change) -> bool {
        let is_current = |edit: &Edit| self.records.identity(edit.id) == edit.follows.as_ref();
        let orphans_objects =
            |edit: &Edit| edit.record.is_none() && self.records.is_needed_user(edit.id);
        change.reads.is_current(self.records)
            && change.edits.iter().all(is_current)
            && !change.edits.iter().any(orphans_objects)
            && self.has_capacity_for(change)
    }

    fn has_capacity_for(&self, change: &Change) -> bool {
        let created = change
            .edits
            .iter()
            .filter(|edit| edit.creates_object())
            .count();
        created == 0 || self.records.object_count() + self.created_objects + created <= OBJECTS_MAX
    }

    /// Adds `change`, or returns it if its records do not fit.
    fn add(&mut self, change: Change) -> Option<Change> {
        let sealed: Vec<Option<Vec<u8>>> = change
            .edits
            .iter()
            .map(|edit| {
                let record = edit.record.as_ref();
                record.map(|record| record.seal(&self.cluster.records, self.random))
            })
            .collect();
        let length: usize = sealed.iter().flatten().map(|value| value.len() + 16).sum();
        if self.bytes + length > RECORDS_LENGTH_MAX && !self.given.changes.is_empty() {
            return Some(change);
        }
        self.bytes += length;
        for (edit, value) in change.edits.iter().zip(sealed) {
            self.replace(edit, value);
        }
        self.given.changes.push(change);
        None
    }

    fn replace(&mut self, edit: &Edit, value: Option<Vec<u8>>) {
        let (id, key, root) = (edit.id, &self.cluster.heads, &mut self.given.head.root);
        self.touched.insert(id);
        self.created_objects += usize::from(edit.creates_object());
        if let Some(before) = &edit.follows {
            *root = root.without(key, id, before);
        }
        let identity = value.as_deref().and_then(identity);
        match (value, identity) {
            (Some(value), Some(identity)) => {
                *root = root.with(key, id, &identity);
                self.given.identities.push(identity);
                self.written.push(api::Record { id, value });
            }
            _ => self.ended.push(id),
        }
    }

    pub(super) fn finish(mut self, clock: &dyn Clock, desk: &mut Desk) -> api::Changes {
        let time = u64::try_from(clock.now().0).unwrap_or(0);
        let head = &mut self.given.head;
        let happened = self.given.changes.iter();
        let events = happened.filter_map(|change| {
            let event = change.event.as_ref()?;
            head.events = head.events.saturating_add(1);
            Some(api::Event {
                sequence: head.events,
                time,
                operation: event.operation.to_owned(),
                outcome: event.outcome,
                user: event.user.clone(),
                subject: event.subject.clone(),
                object: event.object,
            })
        });
        let events = List(events.collect());
        let changes = api::Changes {
            sequence: head.sequence,
            previous: self.follows,
            records: List(self.written),
            deleted: List(self.ended),
            events,
            head: head.encode(&self.cluster.heads),
            is_zeroized: self.given.is_last,
        };
        desk.given = Some(self.given);
        changes
    }
}
