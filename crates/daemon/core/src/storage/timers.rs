//! An in-memory index of the key timers in the store. A timer is a key's next scheduled deletion,
//! rotation or expiry of material. The index determines only when a key is examined; the key's
//! record determines which action is taken.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;

use crate::failure::{Failure, skip_damage};
use crate::storage::key::KeyName;
use crate::storage::records::{Millis, TimerKind};
use crate::storage::repository::Repository;

/// The number of timers that are read from the store at a time.
const PAGE: usize = 500;

/// The keys that have a scheduled event, ordered by due time.
#[derive(Default)]
pub struct Timers {
    /// The keys whose timer has changed since the index was refreshed.
    changed: Mutex<HashSet<KeyName>>,
    /// Whether any timer may have changed.
    is_stale: AtomicBool,
    refreshing: Mutex<()>,
    index: Mutex<Index>,
}

/// The keys that wait for one kind of event, by time and ARN.
type Queue = BTreeMap<(UnixMillis, String), KeyName>;

#[derive(Default)]
struct Index {
    queues: BTreeMap<TimerKind, Queue>,
    by_key: HashMap<KeyName, (UnixMillis, TimerKind)>,
    incomplete: bool,
}

impl Timers {
    /// Loads all readable timers from the store into the index.
    pub(crate) fn load(records: &Repository) {
        if let Err(failure) = load_pages(records) {
            tracing::error!(%failure, "cannot read all key timers; none of them will run");
            records.timers.index().incomplete = true;
        }
    }

    /// Returns whether the timers could not be listed. In that case, no timer may run.
    pub fn is_incomplete(&self) -> bool {
        self.index().incomplete
    }

    /// Notes that a change of this key's timer may have been committed.
    // Changes to a key can be noted in a different order than they were committed. Therefore only
    // `refresh` updates the index, from the current state of the store.
    pub fn note_change(&self, key: &KeyName) {
        self.changed().insert(key.clone());
    }

    /// Notes that any timer may have changed.
    pub(crate) fn note_all_changed(&self) {
        self.is_stale.store(true, Ordering::Release);
    }

    /// Brings the index up to date.
    pub fn refresh(&self, records: &Repository) -> Result<(), Failure> {
        // Serialize refreshes. Otherwise a stale read could overwrite a newer one.
        let _refreshing = self
            .refreshing
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if self.is_stale.swap(false, Ordering::AcqRel) {
            *self.index() = Index::default();
            Self::load(records);
        }
        let changed = std::mem::take(&mut *self.changed());
        for (read, key) in changed.iter().enumerate() {
            let found = skip_damage(records.key(key)).inspect_err(|_| {
                self.changed().extend(changed.iter().skip(read).cloned());
            })?;
            if let Some(found) = found {
                self.set(key, found.and_then(|key| key.record.next_due()));
            }
        }
        Ok(())
    }

    /// Returns the number of keys whose next timer is of this kind.
    pub fn count(&self, kind: TimerKind) -> usize {
        self.index().queues.get(&kind).map_or(0, Queue::len)
    }

    /// Returns the first `limit` keys whose event of `kind` is due by `end`, each with its due
    /// time. If `account` is given, only its keys are returned.
    pub fn first_due(
        &self,
        (kind, end): (TimerKind, UnixMillis),
        account: Option<AccountId>,
        limit: usize,
    ) -> Vec<(KeyName, UnixMillis)> {
        let index = self.index();
        let queue = index.queues.get(&kind).into_iter().flatten();
        queue
            .take_while(|((due, _), _)| *due <= end)
            .filter(|(_, key)| account.is_none_or(|account| account == key.account))
            .take(limit)
            .map(|((due, _), key)| (key.clone(), *due))
            .collect()
    }

    /// Returns the keys whose next timer is an expiry of material, each with its time.
    pub(crate) fn expiring(&self) -> Vec<(KeyName, UnixMillis)> {
        self.first_due((TimerKind::Expiry, UnixMillis(i64::MAX)), None, usize::MAX)
    }

    /// Returns the time of the earliest expiry timer, if there is one.
    pub fn next_expiry(&self) -> Option<UnixMillis> {
        first_time(self.index().queues.get(&TimerKind::Expiry)?)
    }

    /// Returns the time of the earliest timer, if there is one.
    pub(crate) fn next(&self) -> Option<UnixMillis> {
        self.index().queues.values().filter_map(first_time).min()
    }

    /// Returns the keys whose timers are due by `now`. Rotations come last: each waits until the
    /// journal has its new material, which would delay the other timers.
    pub fn due(&self, now: UnixMillis) -> Vec<KeyName> {
        let index = self.index();
        let due = index.queues.iter().flat_map(|(kind, queue)| {
            let is_rotation = *kind == TimerKind::Rotation;
            let due = queue.iter().take_while(|((due, _), _)| *due <= now);
            due.map(move |(position, name)| ((is_rotation, position), name))
        });
        let mut due: Vec<_> = due.collect();
        due.sort_by_key(|(position, _)| *position);
        due.into_iter().map(|(_, name)| name.clone()).collect()
    }

    fn set(&self, key: &KeyName, due: Option<(Millis, TimerKind)>) {
        let arn = key.arn();
        let mut index = self.index();
        if let Some((old, kind)) = index.by_key.remove(key) {
            let queue = index.queues.entry(kind).or_default();
            queue.remove(&(old, arn.clone()));
        }
        if let Some((time, kind)) = due {
            let queue = index.queues.entry(kind).or_default();
            queue.insert((time.into(), arn), key.clone());
            index.by_key.insert(key.clone(), (time.into(), kind));
        }
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn changed(&self) -> MutexGuard<'_, HashSet<KeyName>> {
        self.changed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn first_time(queue: &Queue) -> Option<UnixMillis> {
    queue.first_key_value().map(|((due, _), _)| *due)
}

fn load_pages(records: &Repository) -> Result<(), Failure> {
    let mut after = None;
    loop {
        let page = records.list_timers(after.as_ref(), PAGE)?;
        for timer in page.records {
            let name = KeyName {
                account: timer.account,
                region: timer.region,
                id: timer.key,
            };
            records.timers.set(&name, Some((timer.due, timer.kind)));
        }
        match page.next {
            Some(cursor) => after = Some(cursor),
            None => return Ok(()),
        }
    }
}
