//! Tracks when keys and credentials were last used. Each use is buffered in memory, and the buffer
//! is flushed to the store in batches. A request never waits for a flush, so a crash loses the uses
//! since the last flush.
//!
//! The buffer is divided into shards. When it is large, the shards [take turns](super::turns), so
//! that one flush stores only some of them.

mod deferred;

use std::hash::Hash;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::owner_event_id;
use strongroom_aws::kms::KeyLastUsageTrackingOperation as Operation;
use strongroom_base::id::{AccountId, KeyId, Region};
use strongroom_base::{Instant, UnixMillis};
use strongroom_store::{Expect, StoreError, Table};

use crate::failure::{Failure, Unreadable};
use crate::state::State;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyUsageRecord, Millis, Record};
use crate::storage::repository::Changes;
use crate::threads::sharded::{Sharded, locked};
use crate::usage::turns::{Deadline, SHARD_ENTRIES_DEFERRED_MAX, Turns};

pub use deferred::load as load_deferred;

/// The time between two flushes.
pub const FLUSH_INTERVAL: Duration = Duration::from_secs(30);
/// The maximum number of buffered keys in a shard. Uses of further keys are dropped.
const SHARD_KEYS_MAX: usize = SHARD_ENTRIES_DEFERRED_MAX + 4_096;
/// A shard of this size starts a flush at the next tick.
const SHARD_KEYS_HIGH: usize = SHARD_ENTRIES_DEFERRED_MAX + 2_048;
/// If the stored use of a key is older than this, the key was *idle*. Its next use, called a *first
/// use*, is stored without waiting for its shard's turn.
const STORED_AGE_MAX: Duration = Duration::from_secs(60 * 60);
/// How long a node waits for the leader to store one commit.
const NODE_COMMIT_TIME_MAX: Duration = Duration::from_secs(3);
/// The number of uses in one commit. A commit depends on each key that it writes a use for, and may
/// depend on at most 64 records.
pub const KEYS_PER_COMMIT: usize = 64;

/// The record of a last use.
pub trait Usage: Record + Clone + PartialEq + Send + Sync {
    /// Identifies the key or credential that was used.
    type Key: Clone + Hash + Ord + Send + Sync + Encode<()> + for<'b> Decode<'b, ()>;

    /// The table of these records.
    const TABLE: Table;

    /// Returns the time of the use.
    fn time(&self) -> Millis;

    /// Returns the stored use of `key`, and the version that a write must expect.
    fn read(state: &State, key: &Self::Key) -> Result<(Expect, Option<Self>), Failure>;

    /// Adds this use to `changes`, which then conflict if `key` is deleted before they are
    /// committed. Returns false if `key` is already deleted.
    fn put(
        &self,
        state: &State,
        key: &Self::Key,
        expect: Expect,
        changes: &mut Changes,
    ) -> Result<bool, Failure>;
}

/// The last uses that the store does not have yet.
pub struct LastUses<U: Usage = KeyUsageRecord> {
    keys: Sharded<U::Key, U>,
    flushed: Mutex<Option<Instant>>,
    turns: Mutex<Turns>,
    /// Uses that exceeded `SHARD_KEYS_MAX` since the last flush.
    dropped: AtomicU64,
    /// The keys that were added to `keys` and not yet compared with their stored use.
    added: Mutex<Vec<U::Key>>,
    /// Whether the last attempt to store first uses failed.
    has_failed: AtomicBool,
    /// Held while the buffer is copied to the local store; see [`deferred`].
    saving: tokio::sync::Mutex<()>,
}

impl<U: Usage> Default for LastUses<U> {
    fn default() -> Self {
        Self {
            keys: Sharded::default(),
            flushed: Mutex::default(),
            turns: Mutex::default(),
            dropped: AtomicU64::default(),
            added: Mutex::default(),
            has_failed: AtomicBool::default(),
            saving: tokio::sync::Mutex::default(),
        }
    }
}

/// A call that used keys.
#[derive(Clone, Copy)]
pub struct Use<'u> {
    /// The operation.
    pub operation: &'u str,
    /// When it succeeded.
    pub time: Millis,
    /// The ID of the audit event in the caller's account.
    pub event_id: &'u str,
    /// The request id.
    pub request_id: &'u str,
}

impl Use<'_> {
    pub fn to_record(self) -> KeyUsageRecord {
        KeyUsageRecord {
            operation: self.operation.to_owned(),
            time: self.time,
            event_id: self.event_id.to_owned(),
            request_id: self.request_id.to_owned(),
        }
    }

    /// Overwrites `known` with this use, reusing its allocations.
    fn replace(&self, known: &mut KeyUsageRecord) {
        self.operation.clone_into(&mut known.operation);
        known.time = self.time;
        self.event_id.clone_into(&mut known.event_id);
        self.request_id.clone_into(&mut known.request_id);
    }
}

impl LastUses {
    /// Records that a call of `account` used `keys`. For a key of another account, the use has the
    /// ID of the audit event that the key's owner sees.
    pub fn note(&self, account: &AccountId, used: Use<'_>, keys: &[KeyName]) {
        for key in keys {
            if key.account == *account {
                self.note_one(key, &used);
            } else {
                let event_id = &owner_event_id(used.event_id, &key.account);
                self.note_one(key, &Use { event_id, ..used });
            }
        }
    }

    /// Returns the times of the uses that are only in memory, for the keys of one account and Region.
    pub fn noted_times(&self, account: &AccountId, region: &Region) -> Vec<(KeyId, Millis)> {
        let mut times = Vec::new();
        for shard in self.keys.shards() {
            let own = shard
                .iter()
                .filter(|(key, _)| key.account == *account && key.region == *region);
            times.extend(own.map(|(key, used)| (key.id.clone(), used.time)));
        }
        times
    }

    /// Notes a use of `key`, unless a later use is known.
    pub fn note_one(&self, key: &KeyName, used: &Use<'_>) {
        self.note_with(
            key,
            used.time,
            || used.to_record(),
            |known| used.replace(known),
        );
    }
}

impl<U: Usage> LastUses<U> {
    /// Notes a use at `time`, unless a later use is known. `create` builds the record if the key
    /// has none in the buffer. Otherwise `replace` overwrites that record, and can reuse its
    /// allocations.
    pub(super) fn note_with(
        &self,
        key: &U::Key,
        time: Millis,
        create: impl FnOnce() -> U,
        replace: impl FnOnce(&mut U),
    ) {
        let mut shard = self.keys.shard(key);
        if let Some(known) = shard.get_mut(key) {
            if known.time() <= time {
                replace(known);
            }
        } else if shard.len() < SHARD_KEYS_MAX {
            shard.insert(key.clone(), create());
            locked(&self.added).push(key.clone());
        } else {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Notes the uses of another server.
    pub fn note_all(&self, uses: &[(U::Key, U)]) {
        for (key, used) in uses {
            self.note_with(
                key,
                used.time(),
                || used.clone(),
                |known| known.clone_from(used),
            );
        }
    }

    /// Returns whether a key was added to the buffer since the last call of [`Self::unstored`].
    pub(crate) fn has_added(&self) -> bool {
        !locked(&self.added).is_empty()
    }

    /// On a standby, returns the buffered uses that its store does not have yet. It forgets the
    /// other uses, and those of deleted keys.
    pub(crate) fn unstored(&self, state: &State) -> Vec<(U::Key, U)> {
        locked(&self.added).clear();
        warn_of_dropped(self);
        let is_obsolete = |key: &U::Key, used: &U| {
            let (expect, stored) = U::read(state, key)?;
            let is_stored = stored.is_some_and(|stored| stored.time() >= used.time());
            Ok::<_, Failure>(is_stored || !used.put(state, key, expect, &mut Changes::default())?)
        };
        let mut uses = self.keys.all();
        uses.retain(|(key, used)| {
            let is_obsolete = is_obsolete(key, used).unwrap_or(false);
            if is_obsolete {
                self.forget(key, used);
            }
            !is_obsolete
        });
        uses
    }

    pub fn noted(&self, key: &U::Key) -> Option<U> {
        self.keys.shard(key).get(key).cloned()
    }

    /// Removes the buffered use of `key` if it still equals `stored`.
    pub fn forget(&self, key: &U::Key, stored: &U) {
        let mut shard = self.keys.shard(key);
        if shard.get(key) == Some(stored) {
            shard.remove(key);
        }
    }

    pub fn count(&self) -> usize {
        self.shard_sizes().sum()
    }

    fn shard_sizes(&self) -> impl Iterator<Item = usize> {
        self.keys.shards().map(|shard| shard.len())
    }

    /// Returns whether a flush is due and, if so, restarts the interval at `now`.
    fn is_due(&self, now: Instant) -> bool {
        let mut flushed = locked(&self.flushed);
        let last = *flushed.get_or_insert(now);
        let is_due = now.since(last) >= FLUSH_INTERVAL
            || self.shard_sizes().any(|size| size >= SHARD_KEYS_HIGH);
        if is_due {
            *flushed = Some(now);
        }
        is_due
    }
}

/// Returns the last use of `key`, or `None` if it was never used.
pub fn of(
    state: &State,
    uses: &LastUses,
    key: &KeyName,
) -> Result<Option<KeyUsageRecord>, Failure> {
    // The buffer is read first. Otherwise a flush between the two reads could hide a use from both.
    let noted = uses.noted(key);
    let stored = state.records.key_usage(key)?.map(|stored| stored.record);
    Ok(noted.into_iter().chain(stored).max_by_key(|used| used.time))
}

/// Stores the first use of each idle key immediately. If a flush is due, also stores the shards
/// whose turn it is. Returns whether anything was due.
pub async fn flush_if_due<U: Usage>(state: &State, uses: &LastUses<U>) -> Result<bool, Failure> {
    let is_due = uses.is_due(state.env.clock.monotonic());
    // If storing the first uses has failed, a single server retries only at the next flush. A node
    // of a cluster retries at every tick, because policies that other nodes evaluate can depend on
    // a first use.
    let may_try = state.nodes().is_some() || !uses.has_failed.load(Ordering::Relaxed);
    let first = match is_due || may_try {
        true => store_first_uses(state, uses).await,
        false => Ok(false),
    };
    if !is_due {
        return first;
    }
    warn_of_dropped(uses);
    let saved = deferred::save(state, uses).await;
    let shards = match matches!(saved, Ok(true)) {
        true => locked(&uses.turns).advance_slowly(uses.shard_sizes()),
        false => locked(&uses.turns).advance(uses.shard_sizes()),
    };
    let due = uses.keys.selected(shards);
    let stored = store_all(state, uses, &due, Deadline::default()).await;
    first.and(stored).and(saved).map(|_| true)
}

/// Stores all buffered uses, and drops those of deleted keys.
pub async fn flush<U: Usage>(
    state: &State,
    uses: &LastUses<U>,
    deadline: Deadline,
) -> Result<(), Failure> {
    warn_of_dropped(uses);
    let stored = store_all(state, uses, &uses.keys.all(), deadline).await;
    if let Err(failure) = deferred::save(state, uses).await {
        tracing::warn!(%failure, "cannot update the local copy of the last uses");
    }
    stored
}

fn warn_of_dropped<U: Usage>(uses: &LastUses<U>) {
    let count = uses.dropped.swap(0, Ordering::Relaxed);
    if count > 0 {
        tracing::warn!(count, "too many keys are in use to record each last use");
    }
}

async fn store_all<U: Usage>(
    state: &State,
    uses: &LastUses<U>,
    all: &[(U::Key, U)],
    deadline: Deadline,
) -> Result<(), Failure> {
    let mut damage = Ok(());
    let pages = all.chunks(KEYS_PER_COMMIT);
    for page in pages.take_while(|_| !deadline.has_passed()) {
        match store(state, uses, page).await {
            Ok(()) => continue,
            // A key that was changed meanwhile, or is damaged, must not hold back the others.
            Err(failure) if matches!(failure, Failure::Conflict) || failure.is_damage() => {}
            Err(other) => return Err(other),
        }
        for one in page.chunks(1).take_while(|_| !deadline.has_passed()) {
            match store(state, uses, one).await {
                // After a conflict, the use stays buffered for the next flush.
                Ok(()) | Err(Failure::Conflict) => {}
                Err(failure) if failure.is_damage() => damage = Err(failure),
                Err(other) => return Err(other),
            }
        }
    }
    damage
}

/// Stores the first use of keys that were idle, so that a crash cannot make them look unused.
/// Returns whether there were any.
async fn store_first_uses<U: Usage>(state: &State, uses: &LastUses<U>) -> Result<bool, Failure> {
    let mut added = std::mem::take(&mut *locked(&uses.added));
    added.sort();
    added.dedup();
    let noted = added
        .into_iter()
        .filter_map(|key| uses.noted(&key).map(|it| (key, it)));
    let first: Vec<_> = noted
        .filter(|(key, used)| was_idle(state, key, used))
        .collect();
    let stored = store_all(state, uses, &first, Deadline::default()).await;
    uses.has_failed.store(stored.is_err(), Ordering::Relaxed);
    let stored = stored.map(|()| !first.is_empty());
    // Put these keys back into `added`. The next call of this function drops the keys whose use was
    // stored, and retries the others.
    locked(&uses.added).extend(first.into_iter().map(|(key, _)| key));
    stored
}

/// Returns whether the store has no use of `key` shortly before `used`.
fn was_idle<U: Usage>(state: &State, key: &U::Key, used: &U) -> bool {
    match U::read(state, key) {
        // An unreadable record counts as idle. Every flush then tries to store the use, so that the
        // failure stays reported.
        Ok((_, None)) | Err(_) => true,
        Ok((_, Some(stored))) => {
            UnixMillis::from(used.time()).since(stored.time().into()) >= STORED_AGE_MAX
        }
    }
}

// The commit depends on the keys' records, so that no use is stored for a key that was deleted
// meanwhile.
async fn store<U: Usage>(
    state: &State,
    uses: &LastUses<U>,
    page: &[(U::Key, U)],
) -> Result<(), Failure> {
    let mut changes = Changes::default();
    let mut is_empty = true;
    for (name, used) in page {
        let (expect, stored) = U::read(state, name)?;
        // Keep the later date, even if it lies in the future: the system clock may have been set
        // back.
        if stored.is_none_or(|old| old.time() <= used.time()) {
            is_empty &= !used.put(state, name, expect, &mut changes)?;
        }
    }
    if !is_empty {
        let commit = state.records.commit_from_any_node(changes);
        match state.nodes() {
            None => commit.await?,
            Some(_) => tokio::time::timeout(NODE_COMMIT_TIME_MAX, commit)
                .await
                .map_err(|_| StoreError::NotLeader)??,
        }
    }
    for (name, used) in page {
        uses.forget(name, used);
    }
    Ok(())
}

/// Adds the removal of the last use of `key` to the changes that delete the key.
pub(crate) fn remove(state: &State, key: &KeyName, changes: Changes) -> Result<Changes, Failure> {
    Ok(match state.records.key_usage(key)? {
        Some(stored) => changes.delete_key_usage(key, stored.version),
        None => changes,
    })
}

impl Usage for KeyUsageRecord {
    type Key = KeyName;

    const TABLE: Table = Table::KeyUsage;

    fn time(&self) -> Millis {
        self.time
    }

    fn read(state: &State, key: &KeyName) -> Result<(Expect, Option<Self>), Failure> {
        Ok(match state.records.key_usage(key)? {
            Some(stored) => (Expect::At(stored.version), Some(stored.record)),
            None => (Expect::Absent, None),
        })
    }

    fn put(
        &self,
        state: &State,
        name: &KeyName,
        expect: Expect,
        changes: &mut Changes,
    ) -> Result<bool, Failure> {
        let Some(key) = state.records.key(name)? else {
            return Ok(false);
        };
        *changes = std::mem::take(changes)
            .relying_on_key(&key)
            .put_key_usage(name, expect, self);
        Ok(true)
    }
}

impl KeyUsageRecord {
    /// The operation, as the API names it.
    pub fn operation(&self) -> Result<Operation, Unreadable> {
        Operation::named(&self.operation).ok_or(Unreadable)
    }
}
