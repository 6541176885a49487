//! The secrets of all accounts that need attention, by time. The view says when to look at a
//! secret; its record says what to do.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use strongroom_base::UnixMillis;
use strongroom_store::Cursor;

use super::View;
use crate::failure::Failure;
use crate::storage::records::secrets::{SecretTimerRecord, TimerState};
use crate::storage::repository::Repository;
use crate::storage::scan::Listed;
use crate::storage::secrets::{Place, SecretName};

type Queue = BTreeSet<(UnixMillis, SecretName)>;

/// The timers of secrets.
#[derive(Default)]
pub(crate) struct SecretTimers {
    queues: BTreeMap<Work, Queue>,
    by_name: HashMap<SecretName, (Work, UnixMillis)>,
    overdue: BTreeMap<Place, BTreeSet<String>>,
}

/// Selects the queue of a timer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Work {
    Deletion,
    /// The start of a rotation, or delayed replication.
    Change,
    /// Each rotation function has its own queue, so that one that hangs delays nothing else.
    Step(String),
}

impl SecretTimers {
    /// Returns the first `limit` secrets whose deletion is due at `now`.
    pub(crate) fn due_deletions(&self, now: UnixMillis, limit: usize) -> Vec<SecretName> {
        self.due(now, limit, |work| *work == Work::Deletion)
    }

    /// Returns the first `limit` secrets with a rotation window or a replica that is due at `now`.
    pub(crate) fn due_changes(&self, now: UnixMillis, limit: usize) -> Vec<SecretName> {
        self.due(now, limit, |work| *work == Work::Change)
    }

    /// Returns the first `limit` secrets of each function with a step that is due at `now`.
    pub(crate) fn due_steps(&self, now: UnixMillis, limit: usize) -> Vec<SecretName> {
        self.due(now, limit, |work| matches!(work, Work::Step(_)))
    }

    /// Returns the number of overdue rotations of each account and Region that has any.
    pub(crate) fn overdue(&self) -> impl Iterator<Item = (&Place, usize)> {
        self.overdue
            .iter()
            .map(|(place, names)| (place, names.len()))
    }

    fn due(&self, now: UnixMillis, limit: usize, select: fn(&Work) -> bool) -> Vec<SecretName> {
        let queues = self.queues.iter().filter(|(work, _)| select(work));
        queues
            .flat_map(|(_, queue)| first_due(queue, now, limit))
            .collect()
    }
}

fn first_due(queue: &Queue, now: UnixMillis, limit: usize) -> impl Iterator<Item = SecretName> {
    let due = queue.iter().take_while(move |(due, _)| *due <= now);
    due.take(limit).map(|(_, name)| name.clone())
}

impl View for SecretTimers {
    type Scope = ();
    type Id = SecretName;
    type Record = SecretTimerRecord;

    fn list(
        records: &Repository,
        (): &(),
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretTimerRecord>, Failure> {
        records.list_secret_timers(after, limit)
    }

    fn read(
        records: &Repository,
        (): &(),
        name: &SecretName,
    ) -> Result<Option<SecretTimerRecord>, Failure> {
        Ok(records.secret_timer(name)?.map(|stored| stored.record))
    }

    fn insert(&mut self, timer: SecretTimerRecord) {
        let name = SecretName::at(&(timer.account, timer.region), &timer.name);
        if timer.state == Some(TimerState::RotationOverdue) {
            let names = self.overdue.entry(name.place()).or_default();
            names.insert(timer.name);
        }
        let work = match (timer.function, timer.state) {
            (Some(function), _) => Work::Step(function),
            (None, Some(TimerState::PendingDeletion)) => Work::Deletion,
            (None, Some(TimerState::RotationOverdue) | None) => Work::Change,
        };
        let queue = self.queues.entry(work.clone()).or_default();
        queue.insert((timer.due.into(), name.clone()));
        self.by_name.insert(name, (work, timer.due.into()));
    }

    fn remove(&mut self, name: &SecretName) {
        if let Some(names) = self.overdue.get_mut(&name.place()) {
            names.remove(&name.name);
            if names.is_empty() {
                self.overdue.remove(&name.place());
            }
        }
        if let Some((name, (work, due))) = self.by_name.remove_entry(name) {
            self.queues.entry(work).or_default().remove(&(due, name));
        }
    }
}
