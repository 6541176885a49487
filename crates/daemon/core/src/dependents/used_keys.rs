//! Remembers the keys of resources whose data is outside the store, such as buckets. A resource's
//! settings name only the key for new data, and not the keys of the data that it already has.
//!
//! The table grants and revokes no access, so an earlier release can safely ignore it, and it needs
//! no new stored version.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use minicbor::{Decode, Encode};
use quick_cache::sync::Cache;
use strongroom_base::id::AccountId;
use strongroom_base::memory;
use strongroom_store::{Expect, Name, StoreError, Table};
use tokio::time::timeout;

use crate::failure::Failure;
use crate::storage::records::{records, text};
use crate::storage::repository::Changes;
use crate::threads::sharded::locked;
use crate::unsealed::Core;

/// The name of the revision counter (`Repository::revision`) that each removal increments, which
/// invalidates the cache of every node.
const REMOVALS: &str = "used keys";
const CACHED_MAX: usize = 16_384;
/// The most records that are queued in memory while the store accepts no commits.
const WAITING_MAX: usize = 65_536;
const RECORDS_PER_COMMIT: usize = 64;
/// How long a node of a cluster waits for the leader to commit its records.
const COMMIT_TIME_MAX: Duration = Duration::from_secs(1);

/// States that a resource has data under a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct UsedKeyRecord {
    /// The owner of the resource.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The resource.
    #[n(1)]
    pub resource_arn: String,
    /// The key.
    #[n(2)]
    pub key_arn: String,
}

records!(UsedKeyRecord);

struct UsedKeys {
    /// The records that are known to be stored, each with the revision of [`REMOVALS`] at which
    /// that was seen.
    stored: Cache<UsedKeyRecord, u64>,
    waiting: Mutex<BTreeSet<UsedKeyRecord>>,
}

impl Default for UsedKeys {
    fn default() -> Self {
        Self {
            stored: Cache::new(memory::scale(CACHED_MAX)),
            waiting: Mutex::default(),
        }
    }
}

impl UsedKeyRecord {
    /// Stores this record, unless it is already stored or queued. The use of a key must not depend
    /// on a leader or on free space, so after a failure the record stays queued for [`flush`].
    pub async fn remember(self, core: &Core) {
        if self.enqueue(core) {
            // Boxed, so that it does not enlarge the future of every request.
            let _retried = Box::pin(store(core, &[self])).await;
        }
    }

    /// Queues this record for [`flush`]. Returns false if it is already stored or queued. If the
    /// queue is full, it returns true without queuing the record.
    pub fn enqueue(&self, core: &Core) -> bool {
        let state = core.extensions.get::<UsedKeys>();
        let revision = core.records.revision(REMOVALS);
        if state.stored.get(self) == Some(revision) {
            return false;
        }
        if matches!(core.records.read::<Self>(&self.name()), Ok(Some(_))) {
            state.stored.insert(self.clone(), revision);
            return false;
        }
        let mut waiting = locked(&state.waiting);
        waiting.len() >= WAITING_MAX || waiting.insert(self.clone())
    }

    /// Returns the changes that remove this record, if it is stored.
    pub fn removal(&self, core: &Core) -> Result<Option<Changes>, Failure> {
        Ok(match core.records.read_replaceable::<Self>(&self.name())? {
            (Expect::At(version), _) => Some(removals().delete(self.name(), version)),
            (Expect::Absent, _) => None,
        })
    }

    fn name(&self) -> Name {
        let components = [self.account.as_str(), &self.resource_arn, &self.key_arn];
        Name::new(Table::UsedKeys, &components.map(str::as_bytes))
    }
}

/// Stores the records that are waiting.
pub async fn flush(core: &Core) -> Result<(), Failure> {
    let state = core.extensions.get::<UsedKeys>();
    loop {
        let page = Vec::from_iter(
            locked(&state.waiting)
                .iter()
                .take(RECORDS_PER_COMMIT)
                .cloned(),
        );
        if page.is_empty() {
            return Ok(());
        }
        match store(core, &page).await {
            // After a conflict, a request or another node has just stored one of the records. The
            // next pass skips it.
            Ok(()) | Err(Failure::Conflict) => {}
            Err(failure) => return Err(failure),
        }
    }
}

/// Stores `uses` now, and fails if it cannot.
pub async fn store_all(core: &Core, uses: &[UsedKeyRecord]) -> Result<(), Failure> {
    for page in uses.chunks(RECORDS_PER_COMMIT) {
        store(core, page).await?;
    }
    Ok(())
}

/// Forgets the keys of a resource whose data is gone.
pub async fn remove_all(
    core: &Core,
    account: AccountId,
    resource_arn: &str,
) -> Result<(), Failure> {
    let leading = [account.as_str(), resource_arn].map(str::as_bytes);
    loop {
        let page = core.records.list_readable::<UsedKeyRecord>(
            Table::UsedKeys,
            &leading,
            None,
            RECORDS_PER_COMMIT,
        )?;
        if page.records.is_empty() {
            return Ok(());
        }
        let changes = page.records.iter().fold(removals(), |changes, stored| {
            changes.delete(stored.record.name(), stored.version)
        });
        core.records.commit(changes.using_reserve()).await?;
    }
}

fn removals() -> Changes {
    Changes::default().revising(REMOVALS, &[])
}

async fn store(core: &Core, page: &[UsedKeyRecord]) -> Result<(), Failure> {
    let mut changes: Option<Changes> = None;
    for used in page {
        if let (expect, None) = core
            .records
            .read_replaceable::<UsedKeyRecord>(&used.name())?
        {
            changes = Some(changes.unwrap_or_default().put(used.name(), expect, used));
        }
    }
    if let Some(changes) = changes {
        core.check_room()?;
        let commit = core.records.commit_from_any_node(changes);
        match core.nodes() {
            None => commit.await?,
            Some(_) => timeout(COMMIT_TIME_MAX, commit)
                .await
                .map_err(|_| StoreError::NotLeader)??,
        }
    }
    let state = core.extensions.get::<UsedKeys>();
    for used in page {
        locked(&state.waiting).remove(used);
    }
    Ok(())
}
