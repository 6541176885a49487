//! The totals of key uses that the service has not yet taken for the audit log
//! (docs/design/hsm-uses.md).
//!
//! Adding to an existing total allocates nothing, and locks only the shard of its key. The table is
//! in ordinary memory, because it holds no secret.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use strongroom_base::Clock;
use strongroom_key_process::arena::Heap;
use strongroom_key_protocol::application::USER_NAME_LENGTH_MAX;
use strongroom_key_protocol::uses::{KeyUse, Period, Total, UseQueue, Uses};
use strongroom_key_protocol::wire::List;

use crate::records::in_ordinary;
use crate::source::{ShortText, Source};

const SHARDS: usize = 16;
/// The maximum number of allowed totals in a shard, and of the keys whose last use it remembers.
/// The shards together have room for every key of a full HSM.
const ALLOWED_MAX: usize = 16_384;
/// The maximum number of first uses in a shard. Further ones wait among the allowed totals.
const FIRST_MAX: usize = 64;
/// From this number of denied totals in a shard, further denied uses are summed by user and kind.
const DENIED_MAX: usize = 256;
/// The same limit for callers without a login, who thus leave nearly all the room to users.
const ANONYMOUS_DENIED_MAX: usize = 4;
/// The maximum number of denied totals in a shard, including those sums.
const DENIED_WITH_SUMS_MAX: usize = 1024;
/// The first totals of a queue keep a copy of their key's label, in case the key is destroyed
/// before they are taken. The labels of further totals are looked up when they are taken.
const LABELS_MAX: usize = 1024;
/// The most totals that always fit into a frame.
const REPLY_TOTALS_MAX: usize = 200;
/// A use of a token key is a first use if the key was not used for this long.
const QUIET_MILLIS: i64 = 60 * 60 * 1000;
/// The ordinary memory that new totals leave free, so that the tables of objects can still grow.
const RESERVE_BYTES: usize = 32 << 20;

/// The properties that the uses of one total have in common.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Subject {
    /// The handle of a token key, or 0 for all session keys.
    pub(crate) key: u64,
    /// The id of the user, or 0 without a login.
    pub(crate) user: u32,
    pub(crate) kind: KeyUse,
    pub(crate) source: Source,
}

/// The totals of one HSM.
pub(crate) struct UseTable {
    shards: [Mutex<Shard>; SHARDS],
    hasher: RandomState,
    heap: Option<&'static Heap>,
    is_stopped: AtomicBool,
    /// The number of commands that are running, and may still add to a total.
    running: AtomicUsize,
}

/// Marks a command as running until it is dropped.
pub(crate) struct Running<'t>(&'t AtomicUsize);

#[derive(Default)]
struct Shard {
    first: Queue,
    allowed: Queue,
    denied: Queue,
    /// The time of the last allowed use of each token key, as of the last total that began or was
    /// taken.
    last_uses: BTreeMap<u64, i64>,
    /// The period in which uses found no room.
    overflow: Option<Period>,
}

/// Totals in the order of their first uses.
#[derive(Default)]
struct Queue {
    entries: VecDeque<Entry>,
    /// Maps the hash of a subject to the number of entries that were added before its entry. After
    /// a collision, a subject merely gets a further entry.
    positions: BTreeMap<u64, u32>,
    /// The number of entries that were taken. Like the positions, it wraps around.
    taken: u32,
}

struct Entry {
    subject: Subject,
    count: u64,
    period: Period,
    /// The user may be deleted before the total is taken.
    user: ShortText<USER_NAME_LENGTH_MAX>,
    label: Option<Box<[u8]>>,
}

impl UseTable {
    pub(crate) fn new(heap: Option<&'static Heap>) -> Self {
        Self {
            shards: Default::default(),
            hasher: RandomState::new(),
            heap,
            is_stopped: AtomicBool::new(false),
            running: AtomicUsize::new(0),
        }
    }

    /// Admits a command, unless [`Self::stop`] was called.
    pub(crate) fn admit(&self) -> Option<Running<'_>> {
        // INVARIANT: a command announces itself before it reads the flag, and `take` reads the flag
        // before the counter. So either the command sees the stop, or `take` sees the command.
        self.running.fetch_add(1, Ordering::SeqCst);
        let running = Running(&self.running);
        (!self.is_stopped()).then_some(running)
    }

    /// Admits no further command.
    pub(crate) fn stop(&self) {
        self.is_stopped.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::SeqCst)
    }

    /// Counts one allowed use by the user with the name `user`.
    pub(crate) fn count_allowed(
        &self,
        clock: &dyn Clock,
        subject: Subject,
        user: &str,
        label_of: impl Fn(u64) -> Option<Vec<u8>>,
    ) {
        let hash = self.hasher.hash_one(subject);
        let (mut shard, now) = self.lock_for(clock, &subject);
        if shard.allowed.add(hash, &subject, now) || shard.first.add(hash, &subject, now) {
            return;
        }
        let is_quiet = |last: &i64| now.saturating_sub(*last) >= QUIET_MILLIS;
        let is_first = subject.key != 0
            && shard.first.entries.len() < FIRST_MAX
            && shard.last_uses.get(&subject.key).is_none_or(is_quiet);
        let (queue, limit) = match is_first {
            true => (&mut shard.first, FIRST_MAX),
            false => (&mut shard.allowed, ALLOWED_MAX),
        };
        match self.push(queue, limit, Entry::new(subject, user, now), label_of) {
            true => in_ordinary(self.heap, || shard.remember(subject.key, now)),
            false => shard.note_overflow(now),
        }
    }

    /// Counts one denied use by the user with the name `user`.
    pub(crate) fn count_denied(
        &self,
        clock: &dyn Clock,
        subject: Subject,
        user: &str,
        label_of: impl Fn(u64) -> Option<Vec<u8>>,
    ) {
        let limit = match subject.user {
            0 => ANONYMOUS_DENIED_MAX,
            _ => DENIED_MAX,
        };
        let sum = Subject {
            key: 0,
            source: Source::EMPTY,
            ..subject
        };
        for (subject, limit) in [(subject, limit), (sum, DENIED_WITH_SUMS_MAX)] {
            let hash = self.hasher.hash_one(subject);
            let (mut shard, now) = self.lock_for(clock, &subject);
            let queue = &mut shard.denied;
            if queue.add(hash, &subject, now)
                || self.push(queue, limit, Entry::new(subject, user, now), &label_of)
            {
                return;
            }
        }
        let (mut shard, now) = self.lock_for(clock, &sum);
        shard.note_overflow(now);
    }

    /// Removes and returns up to `limit` of the oldest totals in `queue`.
    pub(crate) fn take(
        &self,
        clock: &dyn Clock,
        queue: UseQueue,
        limit: u8,
        label_of: impl Fn(u64) -> Option<Vec<u8>>,
    ) -> Uses {
        let mut is_drained = self.is_stopped() && self.running.load(Ordering::SeqCst) == 0;
        let now = clock.now().0;
        let entries = std::iter::from_fn(|| self.take_oldest(queue));
        let totals = entries.take(REPLY_TOTALS_MAX.min(limit.into()));
        let totals = totals.map(|entry| entry.into_total(&label_of)).collect();
        let (mut complete_until, mut overflows) = (now, Vec::new());
        for mut shard in self.shards.iter().map(lock) {
            overflows.extend(shard.overflow.take());
            for oldest in UseQueue::ALL
                .iter()
                .filter_map(|queue| shard.queue(*queue).oldest())
            {
                complete_until = complete_until.min(oldest);
                is_drained = false;
            }
        }
        Uses {
            totals: List(totals),
            overflows: List(overflows),
            complete_until,
            is_drained,
        }
    }

    /// Locks the shard of `subject`, and then reads the clock. A total that `take` has not seen
    /// therefore begins after the time that `take` read.
    fn lock_for(&self, clock: &dyn Clock, subject: &Subject) -> (MutexGuard<'_, Shard>, i64) {
        // Handles are random, so their last byte spreads them evenly.
        let [.., byte] = match subject.key {
            0 => u64::from(subject.user).to_be_bytes(),
            key => key.to_be_bytes(),
        };
        #[expect(clippy::indexing_slicing, reason = "the remainder is a valid index")]
        let shard = lock(&self.shards[usize::from(byte) % SHARDS]);
        (shard, clock.now().0)
    }

    /// Appends `entry`. Returns false if `queue` already has `limit` entries, or memory is low.
    fn push(
        &self,
        queue: &mut Queue,
        limit: usize,
        mut entry: Entry,
        label_of: impl Fn(u64) -> Option<Vec<u8>>,
    ) -> bool {
        let length = queue.entries.len();
        let is_low = |heap: &Heap| heap.free_ordinary_bytes() < RESERVE_BYTES;
        if length >= limit || self.heap.is_some_and(is_low) {
            return false;
        }
        in_ordinary(self.heap, || {
            if queue.entries.try_reserve(1).is_err() {
                return false;
            }
            if length < LABELS_MAX {
                entry.label = label_of(entry.subject.key).map(Vec::into_boxed_slice);
            }
            let position = queue
                .taken
                .wrapping_add(u32::try_from(length).unwrap_or(u32::MAX));
            queue
                .positions
                .insert(self.hasher.hash_one(entry.subject), position);
            queue.entries.push_back(entry);
            true
        })
    }

    fn take_oldest(&self, queue: UseQueue) -> Option<Entry> {
        let shards = self.shards.iter();
        let waiting = shards.filter_map(|shard| Some((lock(shard).queue(queue).oldest()?, shard)));
        let (_, shard) = waiting.min_by_key(|(oldest, _)| *oldest)?;
        let mut shard = lock(shard);
        let entry = shard.queue(queue).pop(&self.hasher)?;
        if queue != UseQueue::Denied {
            let (key, time) = (entry.subject.key, entry.period.last);
            in_ordinary(self.heap, || shard.remember(key, time));
        }
        Some(entry)
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Shard {
    fn queue(&mut self, queue: UseQueue) -> &mut Queue {
        match queue {
            UseQueue::First => &mut self.first,
            UseQueue::Allowed => &mut self.allowed,
            UseQueue::Denied => &mut self.denied,
        }
    }

    /// Notes an allowed use of `key` at `time`. Forgetting a key only makes its next use a first one.
    fn remember(&mut self, key: u64, time: i64) {
        if self.last_uses.len() >= ALLOWED_MAX && !self.last_uses.contains_key(&key) {
            self.last_uses.clear();
        }
        let last = self.last_uses.entry(key).or_insert(time);
        *last = time.max(*last);
    }

    fn note_overflow(&mut self, now: i64) {
        let period = self.overflow.get_or_insert(Period {
            first: now,
            last: now,
        });
        extend(period, now);
    }
}

impl Queue {
    /// Adds one use to the total of `subject`. Returns false if there is no such total.
    fn add(&mut self, hash: u64, subject: &Subject, now: i64) -> bool {
        let position = self.positions.get(&hash);
        let index = position.and_then(|at| usize::try_from(at.wrapping_sub(self.taken)).ok());
        match index.and_then(|index| self.entries.get_mut(index)) {
            Some(entry) if entry.subject == *subject => {
                entry.count += 1;
                extend(&mut entry.period, now);
                true
            }
            _ => false,
        }
    }

    /// Returns the time of the first use in the oldest total.
    fn oldest(&self) -> Option<i64> {
        self.entries.front().map(|entry| entry.period.first)
    }

    fn pop(&mut self, hasher: &RandomState) -> Option<Entry> {
        let entry = self.entries.pop_front()?;
        self.positions.remove(&hasher.hash_one(entry.subject));
        self.taken = self.taken.wrapping_add(1);
        if self.entries.is_empty() {
            // This returns the memory of a burst.
            *self = Self::default();
        }
        Some(entry)
    }
}

impl Entry {
    fn new(subject: Subject, user: &str, now: i64) -> Self {
        Self {
            subject,
            count: 1,
            period: Period {
                first: now,
                last: now,
            },
            user: ShortText::new(user.as_bytes()),
            label: None,
        }
    }

    fn into_total(self, label_of: impl Fn(u64) -> Option<Vec<u8>>) -> Total {
        let label = self.label.map(Vec::from);
        Total {
            key: self.subject.key,
            label: label
                .or_else(|| label_of(self.subject.key))
                .unwrap_or_default(),
            user: self.user.text(),
            kind: self.subject.kind,
            source: self.subject.source.text(),
            count: self.count,
            period: self.period,
        }
    }
}

/// Extends `period` to include `now`, which is before it if the clock was set back.
fn extend(period: &mut Period, now: i64) {
    period.first = period.first.min(now);
    period.last = period.last.max(now);
}

fn lock(shard: &Mutex<Shard>) -> MutexGuard<'_, Shard> {
    shard.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
