//! Typed records on top of the encrypted store, with caches that a commit invalidates before it
//! returns.
//!
//! The *outbox* holds the audit records of changes. Each is committed together with its change, and
//! stays there until it has been written to the audit log.

mod audit_keys;
mod buckets;
mod changing;
mod counts;
mod damage;
mod denials;
pub mod expired_keys;
pub mod grants;
mod identities;
mod journaling;
mod key_stores;
mod members;
mod mfa_devices;
pub mod oidc_providers;
mod policy_uses;
mod recovery;
mod replication;
mod restrictions;
mod revisions;
mod series;
mod service_keys;
pub mod snapshots;
mod space_shares;
pub mod spans;
mod version;
pub mod views;

use std::hash::Hash;
use std::pin::pin;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock, Weak};

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_base::memory;
use strongroom_key_protocol::key::MaterialId;
use strongroom_policy::{CompiledPolicy, Grammar, default_key_policy};
use strongroom_store::{
    Cursor, Expect, Health, Name, Outcome, Pending, SealedStore, StoreError, Table, Transaction,
};
use tokio::time::Instant;

use crate::failure::{Cause, Failure};
use crate::metrics::{CacheName, CommitResult, Metrics};
use crate::nodes::{NodeId, Nodes};
use crate::storage::buckets::Bucket;
use crate::storage::cache::Cache;
use crate::storage::entities::compile;
use crate::storage::following::Following;
use crate::storage::journal::{Intent, Journal};
use crate::storage::key::{Key, KeyName};
use crate::storage::managed_keys;
use crate::storage::records::{
    AccessKeyRecord, AccountRecord, AliasRecord, ClockRecord, EntityKind, KeyAliasRecord,
    KeyRecord, KeyUsageRecord, MaterialOwnerRecord, Millis, PolicyKind, PolicyRecord, Record,
    Stored, TimerKind, TimerRecord, text,
};
use crate::storage::scan::Listed;
use crate::storage::secrets::SecretName;
use crate::storage::timers::Timers;
use crate::threads::queue::{Queue, Resource};
use crate::threads::scope;

pub use audit_keys::AUDIT_KEYS_MAX;
use changing::Changing;
use counts::{Change, Counted, Counts};
use damage::Damage;
pub use damage::{FromRow, Readable};
pub use grants::Retiring;
use grants::{Granted, GranteeName};
use identities::{Entities, InvalidatedEntity, table};
pub use identities::{EntityName, EntityRecord};
pub use key_stores::KeyStoreName;
use members::Erased;
pub use mfa_devices::DeviceName;
pub use policy_uses::PolicyUse;
use revisions::Revisions;
pub use series::{OWN_NAMESPACE, Series, Span};
pub use space_shares::{ROW_BYTES, Reservation};
use views::{AllViews, Changed};

// The cache sizes below, together with those of the identity caches, total about 1 GiB. Under a
// memory limit, they shrink to at most about a quarter of that limit.
const CACHED_KEYS_MIB: usize = 176;
/// The size of each of the caches for aliases, material owners and access keys.
const CACHED_NAMES_MIB: usize = 40;
const CACHED_POLICIES_MIB: usize = 240;
const CACHED_DEFAULT_POLICIES_MIB: usize = 8;
const CACHED_GRANTEES_MIB: usize = 96;
const CACHED_BUCKETS_MIB: usize = 24;
const CACHED_KEY_STORES_MIB: usize = 16;
const CACHED_SECRETS_MIB: usize = 200;
const CACHED_MEMBERS_MIB: usize = 32;
const CACHED_TRAILS_MIB: usize = 8;

/// The limit up to which outbox records are counted.
const OUTBOX_COUNTED_MAX: usize = 1000;

/// The account, Region and name that identify an alias.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub struct AliasName {
    /// The owning account.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    /// The name, `alias/…`.
    #[n(2)]
    pub name: String,
}

/// All stored records of the server, with their caches.
pub struct Repository {
    metrics: Arc<Metrics>,
    store: SealedStore,
    /// The cluster, unless this is a single server.
    nodes: OnceLock<Arc<Nodes>>,
    /// The backup journal, if one is configured.
    journal: OnceLock<Arc<Journal>>,
    /// Present on a serving standby.
    following: OnceLock<Arc<Following>>,
    pub(crate) gate: restrictions::Gate,
    spans: spans::Spans,
    /// Whether further commits are refused.
    closed: RwLock<bool>,
    changing: Changing,
    /// The open snapshots, for which each commit preserves the rows that it replaces.
    snapshots: Mutex<Vec<Weak<snapshots::Snapshot>>>,
    /// The queue in front of the store.
    pub commits: Queue,
    keys: Cache<KeyName, Key>,
    policies: Cache<KeyName, CompiledPolicy>,
    default_policies: Cache<(&'static str, AccountId), CompiledPolicy>,
    aliases: Cache<AliasName, Stored<AliasRecord>>,
    materials: Cache<(Region, MaterialId), KeyName>,
    access_keys: Cache<String, Stored<AccessKeyRecord>>,
    entities: Entities,
    counts: Counts,
    grantees: Cache<GranteeName, Granted>,
    buckets: Cache<String, Bucket>,
    key_stores: Cache<KeyStoreName, Erased>,
    secrets: Cache<SecretName, Erased>,
    members: Cache<Vec<u8>, Erased>,
    views: AllViews,
    data_trails: Cache<AccountId, Erased>,
    revisions: Revisions,
    damage: Damage,
    space_shares: space_shares::SpaceShares,
    /// The index of the keys' timers.
    pub timers: Timers,
}

/// Changes that are committed together.
#[derive(Default)]
pub struct Changes {
    transaction: Transaction,
    touched: Vec<Invalidation>,
    recounted: Vec<(Counted, Change)>,
    relied_on: Vec<KeyName>,
    /// Audit records by event id, which [`Changes::with_outbox`] adds to the transaction.
    outbox: Vec<(String, Vec<u8>)>,
    uses_reserve: bool,
    /// Whether the changes contain key material that must still be copied to the journal.
    needs_copy: bool,
    /// While this value exists, every new journal file includes the changes, although they are not
    /// committed yet.
    intent: Option<Intent>,
    copied_bytes: usize,
    reservation: Reservation,
}

/// A cached record that a commit replaces. This type is sent to other nodes, which may run another
/// release, so never reuse the number of a variant.
#[derive(Encode, Decode)]
enum Invalidation {
    #[n(0)]
    Key(#[n(0)] KeyName),
    #[n(1)]
    Policy(#[n(0)] KeyName),
    #[n(2)]
    Alias(#[n(0)] AliasName),
    #[n(3)]
    Material(
        #[cbor(n(0), with = "text")] Region,
        #[cbor(n(1), with = "minicbor::bytes")] MaterialId,
    ),
    #[n(4)]
    AccessKey(#[n(0)] String),
    #[n(5)]
    Timer(#[n(0)] KeyName),
    #[n(6)]
    Entity(#[n(0)] InvalidatedEntity),
    #[n(7)]
    Grantee(#[n(0)] GranteeName),
    #[n(8)]
    Bucket(#[n(0)] String),
    #[n(9)]
    Trails(#[cbor(n(0), with = "text")] AccountId),
    #[n(20)]
    Secret(#[n(0)] SecretName),
    #[n(120)]
    Revision(#[n(0)] String, #[n(1)] Option<Vec<u8>>),
    #[n(121)]
    Member(#[n(0)] String, #[n(1)] Vec<u8>),
    #[n(90)]
    KeyStore(#[n(0)] KeyStoreName),
}

impl Repository {
    /// Creates a repository on `store`. `metrics` counts cache look-ups and commits.
    pub fn new(store: SealedStore, metrics: &Arc<Metrics>) -> Self {
        Self {
            metrics: Arc::clone(metrics),
            store,
            nodes: OnceLock::new(),
            journal: OnceLock::new(),
            following: OnceLock::new(),
            gate: restrictions::Gate::default(),
            spans: spans::Spans::default(),
            closed: RwLock::default(),
            changing: Changing::default(),
            snapshots: Mutex::default(),
            commits: Queue::new(Resource::Commits),
            keys: Cache::new(CacheName::Keys, CACHED_KEYS_MIB, metrics),
            policies: Cache::new(CacheName::KeyPolicies, CACHED_POLICIES_MIB, metrics),
            default_policies: Cache::new(
                CacheName::DefaultPolicies,
                CACHED_DEFAULT_POLICIES_MIB,
                metrics,
            ),
            aliases: Cache::new(CacheName::Aliases, CACHED_NAMES_MIB, metrics),
            materials: Cache::new(CacheName::Materials, CACHED_NAMES_MIB, metrics),
            access_keys: Cache::new(CacheName::AccessKeys, CACHED_NAMES_MIB, metrics),
            entities: Entities::new(metrics),
            counts: Counts::default(),
            grantees: Cache::new(CacheName::Grantees, CACHED_GRANTEES_MIB, metrics),
            buckets: Cache::new(CacheName::Buckets, CACHED_BUCKETS_MIB, metrics),
            key_stores: Cache::new(CacheName::KeyStores, CACHED_KEY_STORES_MIB, metrics),
            secrets: Cache::new(CacheName::Secrets, CACHED_SECRETS_MIB, metrics),
            members: Cache::new(CacheName::ServiceRecords, CACHED_MEMBERS_MIB, metrics),
            views: AllViews::default(),
            data_trails: Cache::new(CacheName::DataTrails, CACHED_TRAILS_MIB, metrics),
            revisions: Revisions::default(),
            damage: Damage::default(),
            space_shares: space_shares::SpaceShares::default(),
            timers: Timers::default(),
        }
    }

    /// Writes a new statement to the anchor, the file that detects rollbacks. A statement is an
    /// authenticated summary of the current state of the store and of `hsm.seal`.
    pub(crate) async fn renew_statement(&self) -> Result<(), Failure> {
        self.store.renew_statement().await?;
        Ok(())
    }

    /// Returns the integrity status of the store.
    pub fn health(&self) -> Health {
        self.store.health()
    }

    /// Returns whether the disk or etcd is so full that any commit may fail.
    pub(crate) fn is_full(&self) -> bool {
        self.is_disk_full() || self.nodes().is_some_and(|nodes| nodes.is_full())
    }

    /// Returns whether the disk is so full that only commits marked with [`Changes::using_reserve`]
    /// are accepted.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.store.is_full()
    }

    /// Returns the key, if it exists.
    pub fn key(&self, name: &KeyName) -> Result<Option<Arc<Key>>, Failure> {
        cached(&self.keys, name, || {
            let name = key_store_name(Table::Keys, name);
            let read = || self.read::<KeyRecord>(&name);
            let (found, is_unconfirmed) = match self.following() {
                Some(following) => following.read_row(&self.store.store_key(&name)?, read),
                None => (read(), false),
            };
            Ok(found?.map(|stored| {
                let mut key = Key::new(stored.record, stored.version);
                key.is_unconfirmed = is_unconfirmed;
                key
            }))
        })
    }

    /// Reads the record of a key, bypassing the cache.
    pub fn key_record(&self, name: &KeyName) -> Result<Option<KeyRecord>, Failure> {
        let found = self.read::<KeyRecord>(&key_store_name(Table::Keys, name))?;
        Ok(found.map(|stored| stored.record))
    }

    /// Returns the alias, if it exists.
    pub fn alias(&self, name: &AliasName) -> Result<Option<Arc<Stored<AliasRecord>>>, Failure> {
        cached(&self.aliases, name, || self.read(&alias_store_name(name)))
    }

    /// Returns the key in `region` that owns a material, if there is one.
    pub fn material_owner(
        &self,
        region: &Region,
        id: &MaterialId,
    ) -> Result<Option<Arc<KeyName>>, Failure> {
        cached(&self.materials, &(region.clone(), *id), || {
            let found = self.read::<MaterialOwnerRecord>(&material_store_name(region, id))?;
            Ok(found.map(|Stored { record, .. }| KeyName {
                account: record.account,
                region: region.clone(),
                id: record.key,
            }))
        })
    }

    /// Returns the access key, if it exists.
    pub fn access_key(&self, id: &str) -> Result<Option<Arc<Stored<AccessKeyRecord>>>, Failure> {
        cached(&self.access_keys, id, || {
            self.read(&access_key_store_name(id))
        })
    }

    /// Returns the stored policy of a key. Default policies are not stored.
    pub fn policy(&self, key: &KeyName) -> Result<Option<Stored<PolicyRecord>>, Failure> {
        self.read(&key_store_name(Table::Policies, key))
    }

    /// Returns the compiled policy of `key`.
    pub fn key_policy(&self, key: &Key) -> Result<Arc<CompiledPolicy>, Failure> {
        let read = || {
            let document = self.key_policy_text(&key.record)?;
            Ok(Some(compile(&document, Grammar::Key)?))
        };
        let found = if key.record.policy == PolicyKind::Default {
            let owner = (key.name.region.partition(), key.name.account);
            cached(&self.default_policies, &owner, read)
        } else {
            cached(&self.policies, &key.name, read)
        };
        found?.ok_or_else(|| Cause::Invariant("a key's policy was not compiled").into())
    }

    /// Returns the document of the policy in force on a key, bypassing the caches.
    pub(crate) fn key_policy_text(&self, key: &KeyRecord) -> Result<String, Failure> {
        let name = KeyName::of(key);
        Ok(match key.policy {
            PolicyKind::Default => default_key_policy(name.region.partition(), &name.account),
            PolicyKind::AwsManaged => {
                let service = key
                    .managed_for
                    .as_ref()
                    .ok_or(Cause::Inconsistent("an AWS managed key names no service"))?;
                managed_keys::policy(service, &name)
            }
            PolicyKind::EquivalentToDefault | PolicyKind::Custom => {
                // The key's record and its policy are written together.
                let stored = self
                    .policy(&name)?
                    .ok_or(Cause::Inconsistent("a key's policy is missing"))?;
                stored.record.document
            }
        })
    }

    /// Returns the account, if it exists.
    pub fn account(&self, id: &AccountId) -> Result<Option<Stored<AccountRecord>>, Failure> {
        self.read(&account_store_name(id))
    }

    /// Returns the timer of a key, if it has one.
    pub fn timer(&self, key: &KeyName) -> Result<Option<Stored<TimerRecord>>, Failure> {
        self.read(&key_store_name(Table::Timers, key))
    }

    /// Returns the last stored use of a key.
    pub fn key_usage(&self, key: &KeyName) -> Result<Option<Stored<KeyUsageRecord>>, Failure> {
        self.read(&key_store_name(Table::KeyUsage, key))
    }

    /// Returns the last checkpoint of domain time.
    pub fn clock(&self) -> Result<Option<Stored<ClockRecord>>, Failure> {
        self.read(&clock_store_name())
    }

    /// Lists the keys of an account in a Region.
    pub fn list_keys(
        &self,
        account: &AccountId,
        region: &Region,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<KeyRecord>, Failure> {
        self.list(
            Table::Keys,
            &[account.as_str().as_bytes(), region.as_str().as_bytes()],
            after,
            limit,
        )
    }

    /// Lists the keys of all accounts and Regions, with their versions.
    pub fn list_all_keys(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<KeyRecord>>, Failure> {
        self.list_stored(Table::Keys, &[], after, limit)
    }

    /// Lists the access keys of all accounts, with their versions.
    pub fn list_all_access_keys(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<AccessKeyRecord>>, Failure> {
        self.list_stored(Table::AccessKeys, &[], after, limit)
    }

    /// Lists all stored accounts.
    pub fn list_accounts(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<AccountRecord>, Failure> {
        self.list(Table::Accounts, &[], after, limit)
    }

    /// Lists the aliases of an account in a Region.
    pub fn list_aliases(
        &self,
        account: &AccountId,
        region: &Region,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<AliasRecord>, Failure> {
        self.list(
            Table::Aliases,
            &[account.as_str().as_bytes(), region.as_str().as_bytes()],
            after,
            limit,
        )
    }

    /// Returns the position of an alias in the list of aliases, whether or not the alias exists.
    pub fn place_of_alias(&self, name: &AliasName) -> Result<Cursor, Failure> {
        let key = self.store.store_key(&alias_store_name(name))?;
        Ok(Cursor::from_bytes(&key))
    }

    /// Lists the names of a key's aliases.
    pub fn list_key_aliases(
        &self,
        key: &KeyName,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<KeyAliasRecord>, Failure> {
        self.list(Table::KeyAliases, &key_components(key), after, limit)
    }

    /// Lists the timers of all keys, skipping damaged ones.
    pub fn list_timers(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<TimerRecord>, Failure> {
        Ok(self
            .list_readable(Table::Timers, &[], after, limit)?
            .without_versions())
    }

    /// Lists the outbox entries that this node must write to its audit log. The order is not
    /// chronological.
    pub fn outbox(&self, after: Option<&Cursor>, limit: usize) -> Result<OutboxPage, Failure> {
        let page = self.store.scan_each(Table::Outbox, &[], after, limit)?;
        let mut found = OutboxPage {
            entries: Vec::new(),
            damaged: Vec::new(),
            next: page.next,
        };
        let is_own = self.outbox_filter()?;
        let records = page.records.into_iter();
        for (key, record) in records.filter(|(key, _)| is_own(key.as_bytes())) {
            match record.ok().and_then(|record| OutboxEntry::of(&key, record)) {
                Some(entry) => found.entries.push(entry),
                None => found.damaged.push(key.as_bytes().to_vec()),
            }
        }
        Ok(found)
    }

    /// Returns the number of audit records that are not yet in the audit log, up to
    /// [`OUTBOX_COUNTED_MAX`].
    pub fn outbox_length(&self) -> Result<usize, Failure> {
        let page = self
            .store
            .scan_each(Table::Outbox, &[], None, OUTBOX_COUNTED_MAX)?;
        Ok(page.records.len())
    }

    /// Returns whether `cursor` belongs to the list of keys or aliases in `table` for this account
    /// and Region. A client's pagination marker from another account, Region or list must be
    /// rejected.
    pub fn is_cursor_of(
        &self,
        table: Table,
        account: &AccountId,
        region: &Region,
        cursor: &Cursor,
    ) -> bool {
        let (account, region) = (account.as_str().as_bytes(), region.as_str().as_bytes());
        self.is_cursor_under(table, &[account, region], cursor)
    }

    /// Returns whether `cursor` is the position of a name that consists of `leading` and one more
    /// component.
    fn is_cursor_under(&self, table: Table, leading: &[&[u8]], cursor: &Cursor) -> bool {
        let list = self.store.store_key(&Name::new(table, leading));
        let item = [leading, &[b""]].concat();
        let item = self.store.store_key(&Name::new(table, &item));
        match (list, item) {
            (Ok(list), Ok(item)) => {
                cursor.as_bytes().len() == item.len() && cursor.as_bytes().starts_with(&list)
            }
            _ => false,
        }
    }

    /// Replaces the record of `key` with `record`, and updates the key's timer if necessary.
    pub fn change_key(
        &self,
        changes: Changes,
        key: &Key,
        record: &KeyRecord,
    ) -> Result<Changes, Failure> {
        let mut changes = changes.put_key(Expect::At(key.version), record);
        if record.adds_material_to(&key.record) {
            changes = changes.with_key_material();
        }
        if record.has_all_material() && !key.record.has_all_material() {
            changes = self.remove_expiry(changes, record)?;
        }
        let due = record.next_due();
        if due == key.record.next_due() {
            return Ok(changes);
        }
        let (expect, _) =
            self.read_replaceable::<TimerRecord>(&key_store_name(Table::Timers, &key.name))?;
        Ok(changes.set_timer(&key.name, expect, due))
    }

    /// Returns the keys whose timers are known to be damaged.
    pub async fn keys_with_damaged_timers(&self) -> Result<Vec<KeyName>, Failure> {
        self.identify_damage(Some(Table::Timers), Table::Keys, |key: &KeyRecord| {
            [key.account.as_str(), key.region.as_str(), key.id.as_str()]
        })
        .await?;
        let found = self.damaged_resources(Table::Timers).into_iter();
        Ok(found
            .filter_map(|(account, region, id)| {
                Some(KeyName {
                    account,
                    region,
                    id: id.parse().ok()?,
                })
            })
            .collect())
    }

    /// Writes the timer of a key again from the key's record, if the timer is damaged.
    pub(crate) async fn rebuild_timer(&self, name: &KeyName) -> Result<(), Failure> {
        let timer = self.read_replaceable::<TimerRecord>(&key_store_name(Table::Timers, name))?;
        if let ((expect @ Expect::At(_), None), Some(key)) = (timer, self.key(name)?) {
            let changes = Changes::default().relying_on_key(&key);
            self.commit(changes.set_timer(name, expect, key.record.next_due()))
                .await?;
            tracing::warn!(key = %key.arn, "rebuilt a damaged timer; check the disk");
        }
        Ok(())
    }

    /// Commits `changes`, and invalidates the affected cache entries before it returns.
    ///
    /// In a cluster, only the leader can commit. It returns once every node has invalidated its
    /// caches or has stopped serving.
    pub async fn commit(&self, changes: Changes) -> Result<(), Failure> {
        self.check_change(&changes)?;
        let changes = self.copy_key_material(changes).await?;
        let nodes = self.nodes();
        let revokes = self.has_journal() && changes.is_uncopied_revocation();
        let committing = pin!(async {
            // Check again: a standby may have been promoted while this commit waited in the queue.
            self.check_change(&changes)?;
            if self.needs_span(&changes) {
                Box::pin(self.ensure_span()).await?;
            }
            self.commit_here(changes.with_outbox(nodes.map(|nodes| nodes.id())))
                .await
        });
        self.commits.run_assured(committing).await?;
        if revokes {
            scope::note_revocation();
        }
        if let Some(nodes) = nodes {
            // Boxed, so that it does not enlarge the future of every change.
            Box::pin(nodes.settle()).await;
        }
        Ok(())
    }

    async fn commit_here(&self, changes: Changes) -> Result<(), Failure> {
        let _change = self.changing.begin().await;
        self.preserve_for_snapshots(&changes);
        let begun = Instant::now();
        let recount = self.counts.begin(&changes.recounted);
        let deleted = changes.transaction.deleted_names();
        let outcome = self
            .begin_commit(changes.transaction, &changes.touched, changes.uses_reserve)
            .await;
        let result = match &outcome {
            Ok(Outcome::Committed { .. }) => CommitResult::Committed,
            Ok(Outcome::Conflict { .. }) => CommitResult::Conflict,
            Err(_) => CommitResult::Failed,
        };
        self.metrics.note_commit(result, begun.elapsed());
        if matches!(
            outcome,
            Ok(Outcome::Committed { .. }) | Err(StoreError::Uncertain)
        ) {
            changes.reservation.spend();
        }
        if outcome == Err(StoreError::Damaged) {
            self.note_damage_among(deleted);
        }
        // Invalidate even after an error, so that the next read finds whatever was committed.
        for touched in &changes.touched {
            self.forget(touched);
        }
        match &outcome {
            Ok(Outcome::Committed { .. }) => recount.committed(),
            Ok(Outcome::Conflict { .. }) => recount.conflicted(),
            Err(_) => drop(recount),
        }
        match outcome? {
            Outcome::Committed { .. } => Ok(()),
            Outcome::Conflict { .. } => {
                // The competing commit may not have invalidated the cache entries of the KMS keys
                // that these changes relied on. Drop them here, or a retry would read the same
                // stale versions.
                for key in &changes.relied_on {
                    self.forget_key(key);
                }
                Err(Failure::Conflict)
            }
        }
    }

    /// Returns whether a write of `name` would meet its precondition now.
    pub(crate) fn is_as_expected(&self, name: &Name, expect: Expect) -> Result<bool, Failure> {
        Ok(self.current_expectation(name)? == expect)
    }

    /// Returns the row's present version, or its absence, as the precondition for a write. This
    /// works even if its record is damaged.
    pub(crate) fn current_expectation(&self, name: &Name) -> Result<Expect, Failure> {
        Ok(self.store.expect_current(name)?)
    }

    /// Waits until the commits in progress have invalidated the caches.
    pub(crate) async fn wait_for_commits(&self) {
        self.changing.settle().await;
    }

    /// Returns a change counter to pass to [`Repository::have_changed_since`].
    pub(crate) fn changes(&self) -> u64 {
        let replicated = self.nodes().map_or(0, |nodes| nodes.replica().index());
        let replayed = self
            .following()
            .map_or(0, |following| following.generation());
        self.changing
            .count()
            .wrapping_add(replicated)
            .wrapping_add(replayed)
    }

    /// Returns whether any change has ended since [`Repository::changes`] returned `seen`.
    ///
    /// If so, the caller's reads may have mixed records from before and after that change. Waits
    /// first for the changes in progress, so that repeated reads see their result.
    pub(crate) async fn have_changed_since(&self, seen: u64) -> bool {
        self.changing.settle().await;
        if let Some(nodes) = self.nodes() {
            nodes.replica().quiesce().await;
        }
        if let Some(following) = self.following() {
            Box::pin(following.settle()).await;
        }
        self.changes() != seen
    }

    /// Commits `changes` without invalidating the caches, so that a test can observe the state
    /// between the two steps.
    #[cfg(debug_assertions)]
    pub fn commit_behind_the_caches(&self, changes: Changes) -> Pending {
        self.begin_commit(changes.transaction, &[], changes.uses_reserve)
    }

    fn begin_commit(
        &self,
        transaction: Transaction,
        touched: &[Invalidation],
        uses_reserve: bool,
    ) -> Pending {
        // Hold the lock until the commit is queued, so that no commit can be queued after `clear`
        // has closed the repository.
        let closed = self.closed.read().unwrap_or_else(PoisonError::into_inner);
        if *closed {
            return Pending::ready(Err(StoreError::Closed));
        }
        let note = || replication::note(touched);
        match self.store.seal_transaction(transaction) {
            Ok(commit) if uses_reserve => self.store.commit_with_reserve(commit, &note),
            Ok(commit) => self.store.commit_with_note(commit, &note),
            Err(error) => Pending::ready(Err(error)),
        }
    }

    /// Refuses all further commits, and deletes the data of all accounts. The server's own data
    /// remains, including the audit log's keys, outbox and delivery position, and domain time.
    pub(crate) async fn clear(&self) -> Result<(), Failure> {
        *self.closed.write().unwrap_or_else(PoisonError::into_inner) = true;
        let own = [
            Table::AuditKeys,
            Table::Clock,
            Table::Outbox,
            Table::Stream,
            Table::Restores,
            Table::Version,
        ];
        Ok(self.store.clear(&own).await?)
    }

    fn forget(&self, touched: &Invalidation) {
        match touched {
            Invalidation::Key(name) => self.forget_key(name),
            Invalidation::Policy(name) => self.policies.invalidate(name),
            Invalidation::Alias(name) => {
                self.aliases.invalidate(name);
                let group = views::regional_group(views::ALIASES, &name.account, &name.region);
                self.views
                    .note_change(Changed::Member(&group, name.name.as_bytes()));
            }
            Invalidation::Material(region, id) => self.materials.invalidate(&(region.clone(), *id)),
            Invalidation::AccessKey(id) => self.access_keys.invalidate(id),
            Invalidation::Timer(name) => self.timers.note_change(name),
            Invalidation::Entity(touched) => {
                self.entities.forget(touched);
                if let InvalidatedEntity::Entity(EntityKind::Role, name) = touched {
                    self.views.note_change(Changed::Role(name));
                }
            }
            Invalidation::Grantee(name) => {
                self.grantees.invalidate(name);
                self.views.note_change(Changed::Key(&name.key));
            }
            Invalidation::Bucket(name) => self.buckets.invalidate(name),
            Invalidation::KeyStore(name) => self.key_stores.invalidate(name),
            Invalidation::Secret(name) => {
                self.secrets.invalidate(name);
                self.views.note_change(Changed::Secret(name));
            }
            Invalidation::Revision(group, member) => {
                self.revisions.increment(group, member.as_deref())
            }
            Invalidation::Member(group, id) => {
                self.members.invalidate(&members::cache_key(group, id));
                self.views.note_change(Changed::Member(group, id));
            }
            Invalidation::Trails(account) => self.data_trails.invalidate(account),
        }
    }

    fn forget_key(&self, name: &KeyName) {
        for forget in KEY_INVALIDATIONS {
            forget(self, name);
        }
        self.views.note_change(Changed::Key(name));
    }

    /// Returns the revision of `group`: a number that grows with every commit that names the group
    /// with [`Changes::revising`]. A group is any set of records to which a service gives a name.
    pub fn revision(&self, group: &str) -> u64 {
        self.revisions.get(group)
    }

    /// Returns the members of `group` that changed after the revision `from`, up to and including
    /// `to`. Returns `None` if this node does not know all of them.
    pub fn revised_members(&self, group: &str, from: u64, to: u64) -> Option<Vec<Vec<u8>>> {
        self.revisions.members(group, from, to)
    }

    /// Reads a record, bypassing the caches.
    pub fn read<R: Record>(&self, name: &Name) -> Result<Option<Stored<R>>, Failure> {
        self.read_row(name)
    }

    /// Reads one page of the records whose names begin with `leading`.
    pub fn list<R: Record>(
        &self,
        table: Table,
        leading: &[&[u8]],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<R>, Failure> {
        let Listed { records, next } = self.list_stored(table, leading, after, limit)?;
        Ok(Listed {
            records: records.into_iter().map(|stored| stored.record).collect(),
            next,
        })
    }

    /// Returns whether any record's name begins with `leading`.
    pub fn has_any(&self, table: Table, leading: &[&[u8]]) -> Result<bool, Failure> {
        Ok(!self
            .store
            .scan_each(table, leading, None, 1)?
            .records
            .is_empty())
    }

    /// Reads the record that follows `after`, and advances `after`, even past a damaged record.
    pub fn read_next<R: Record>(
        &self,
        table: Table,
        leading: &[&[u8]],
        after: &mut Option<Cursor>,
    ) -> Result<Option<Result<R, Failure>>, Failure> {
        let mut page = self.store.scan_each(table, leading, after.as_ref(), 1)?;
        Ok(page.records.pop().map(|(cursor, found)| {
            let place = after.insert(cursor);
            Ok(self.decode_scanned(table, leading, place, found)?.record)
        }))
    }

    /// Returns the position after all records whose names begin with `leading`.
    pub fn end_of(&self, table: Table, leading: &[&[u8]]) -> Result<Cursor, Failure> {
        let mut key = self.store.store_key(&Name::new(table, leading))?;
        key.resize(strongroom_store::KEY_BYTES_MAX, u8::MAX);
        Ok(Cursor::from_bytes(&key))
    }

    /// As [`Repository::list`], with the version of each record.
    pub fn list_stored<R: Record>(
        &self,
        table: Table,
        leading: &[&[u8]],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<R>>, Failure> {
        let page = self.store.scan_each(table, leading, after, limit)?;
        let stored = |(place, row)| self.decode_scanned(table, leading, &place, row);
        Ok(Listed {
            records: page
                .records
                .into_iter()
                .map(stored)
                .collect::<Result<_, Failure>>()?,
            next: page.next,
        })
    }
}

/// The cache invalidations for a key, in order. The policy is invalidated first, so that a reader
/// cannot get the new record of a key together with its old policy.
pub const KEY_INVALIDATIONS: [fn(&Repository, &KeyName); 2] = [
    |records, name| records.policies.invalidate(name),
    |records, name| records.keys.invalidate(name),
];

/// Looks `name` up in `cache`. On a miss, calls `read` and caches the result. Absence is not
/// cached.
fn cached<Q: Hash + Eq + ToOwned<Owned: Hash + Eq> + ?Sized, V>(
    cache: &Cache<Q::Owned, V>,
    name: &Q,
    read: impl FnOnce() -> Result<Option<V>, Failure>,
) -> Result<Option<Arc<V>>, Failure> {
    let fill = match cache.get(name) {
        Ok(found) => return Ok(Some(found)),
        Err(fill) => fill,
    };
    // Measure the memory that `read` allocates, instead of using the stored size: a compiled policy
    // can be many times as large as its document.
    let (found, bytes) = memory::measure(read);
    let Some(found) = found? else {
        return Ok(None);
    };
    let found = Arc::new(found);
    cache.fill(&fill, name.to_owned(), &found, bytes.max(0).cast_unsigned());
    Ok(Some(found))
}

/// A page of the audit outbox.
pub struct OutboxPage {
    /// The readable entries.
    pub entries: Vec<OutboxEntry>,
    /// The stored keys of the damaged entries.
    pub(crate) damaged: Vec<Vec<u8>>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Cursor>,
}

/// An audit record that still has to be written to the audit log.
pub struct OutboxEntry {
    /// The record's event id.
    pub(crate) event_id: String,
    /// The position and version of the entry.
    pub(crate) place: (Cursor, u64),
    /// The record.
    pub payload: Vec<u8>,
}

impl OutboxEntry {
    fn of(place: &Cursor, found: strongroom_store::Record) -> Option<Self> {
        let (event_id, payload) = found.bytes.split_at_checked(EVENT_ID_LENGTH)?;
        Some(Self {
            event_id: String::from_utf8(event_id.to_vec()).ok()?,
            place: (place.clone(), found.version),
            payload: payload.to_vec(),
        })
    }
}

/// The length of an event id's text, which precedes the record in the outbox.
const EVENT_ID_LENGTH: usize = 36;

impl Changes {
    /// Writes a key's record.
    pub fn put_key(self, expect: Expect, record: &KeyRecord) -> Self {
        let name = KeyName::of(record);
        let store_name = key_store_name(Table::Keys, &name);
        self.put(store_name, expect, record)
            .touching(Invalidation::Key(name))
    }

    /// Makes the commit conflict if the key has changed since it was read.
    pub fn relying_on_key(mut self, key: &Key) -> Self {
        let store_name = key_store_name(Table::Keys, &key.name);
        self.transaction = self.transaction.read(store_name, Expect::At(key.version));
        self.relied_on.push(key.name.clone());
        self
    }

    /// Deletes a key's record.
    pub fn delete_key(self, key: &Key) -> Self {
        let store_name = key_store_name(Table::Keys, &key.name);
        self.delete(store_name, key.version)
            .touching(Invalidation::Key(key.name.clone()))
    }

    /// Adds a material to the index from material ids to keys.
    pub fn put_material_owner(
        self,
        region: &Region,
        id: &MaterialId,
        owner: &MaterialOwnerRecord,
    ) -> Self {
        self.put(material_store_name(region, id), Expect::Absent, owner)
            .touching(Invalidation::Material(region.clone(), *id))
    }

    /// Removes a material from the index from material ids to keys.
    pub fn delete_material_owner(self, region: &Region, id: &MaterialId) -> Self {
        self.delete(material_store_name(region, id), 1)
            .touching(Invalidation::Material(region.clone(), *id))
    }

    /// Writes a key's policy.
    pub fn put_policy(self, key: &KeyName, expect: Expect, policy: &PolicyRecord) -> Self {
        self.put(key_store_name(Table::Policies, key), expect, policy)
            .touching(Invalidation::Policy(key.clone()))
    }

    /// Deletes a key's policy.
    pub fn delete_policy(self, key: &KeyName, version: u64) -> Self {
        self.delete(key_store_name(Table::Policies, key), version)
            .touching(Invalidation::Policy(key.clone()))
    }

    /// Writes an alias.
    pub fn put_alias(self, name: &AliasName, expect: Expect, record: &AliasRecord) -> Self {
        self.put(alias_store_name(name), expect, record)
            .touching(Invalidation::Alias(name.clone()))
    }

    /// Deletes an alias.
    pub fn delete_alias(self, name: &AliasName, version: u64) -> Self {
        self.delete(alias_store_name(name), version)
            .touching(Invalidation::Alias(name.clone()))
    }

    /// Adds an alias to the index of a key's aliases.
    pub fn put_key_alias(self, key: &KeyName, name: &str) -> Self {
        self.put(
            key_alias_store_name(key, name),
            Expect::Absent,
            &KeyAliasRecord {
                name: name.to_owned(),
            },
        )
    }

    /// Removes an alias from the index of a key's aliases.
    pub fn delete_key_alias(self, key: &KeyName, name: &str) -> Self {
        self.delete(key_alias_store_name(key, name), 1)
    }

    /// Writes the record of a new key, and its timer if it needs one.
    pub fn create_key(self, record: &KeyRecord) -> Self {
        let changes = self.put_key(Expect::Absent, record).with_key_material();
        match record.next_due() {
            Some(due) => changes.put_timer(&KeyName::of(record), Expect::Absent, due),
            None => changes,
        }
    }

    fn set_timer(self, key: &KeyName, expect: Expect, due: Option<(Millis, TimerKind)>) -> Self {
        match (expect, due) {
            (_, Some(due)) => self.put_timer(key, expect, due),
            (Expect::At(version), None) => self.delete_timer(key, version),
            (Expect::Absent, None) => self,
        }
    }

    fn put_timer(self, key: &KeyName, expect: Expect, (due, kind): (Millis, TimerKind)) -> Self {
        let timer = TimerRecord {
            account: key.account,
            region: key.region.clone(),
            key: key.id.clone(),
            due,
            kind,
        };
        self.put(key_store_name(Table::Timers, key), expect, &timer)
            .touching(Invalidation::Timer(key.clone()))
    }

    /// Removes a key's timer.
    pub fn delete_timer(self, key: &KeyName, version: u64) -> Self {
        self.delete(key_store_name(Table::Timers, key), version)
            .touching(Invalidation::Timer(key.clone()))
    }

    /// Writes the last use of a key.
    pub fn put_key_usage(self, key: &KeyName, expect: Expect, used: &KeyUsageRecord) -> Self {
        self.put(key_store_name(Table::KeyUsage, key), expect, used)
            .indexing(
                &views::regional_group(views::KEY_USES, &key.account, &key.region),
                key.id.as_str().as_bytes(),
            )
    }

    /// Deletes the last use of a key.
    pub fn delete_key_usage(self, key: &KeyName, version: u64) -> Self {
        self.delete(key_store_name(Table::KeyUsage, key), version)
            .indexing(
                &views::regional_group(views::KEY_USES, &key.account, &key.region),
                key.id.as_str().as_bytes(),
            )
    }

    /// Records domain time.
    pub fn put_clock(self, expect: Expect, clock: &ClockRecord) -> Self {
        self.put(clock_store_name(), expect, clock)
    }

    /// Writes an access key.
    pub fn put_access_key(self, expect: Expect, record: &AccessKeyRecord) -> Self {
        self.put(access_key_store_name(&record.id), expect, record)
            .touching(Invalidation::AccessKey(record.id.clone()))
    }

    /// Deletes an access key.
    pub fn delete_access_key(self, id: &str, version: u64) -> Self {
        self.delete(access_key_store_name(id), version)
            .touching(Invalidation::AccessKey(id.to_owned()))
    }

    /// Puts an audit record into the outbox, where it stays until the audit log holds it.
    pub fn put_outbox(mut self, event_id: &str, record: &[u8]) -> Self {
        debug_assert_eq!(event_id.len(), EVENT_ID_LENGTH);
        let bytes = [event_id.as_bytes(), record].concat();
        self.outbox.push((event_id.to_owned(), bytes));
        self
    }

    /// Adds the audit records to the transaction, as entries of the node `owner`.
    fn with_outbox(mut self, owner: Option<NodeId>) -> Self {
        for (event_id, bytes) in std::mem::take(&mut self.outbox) {
            let name = outbox_store_name(owner, &event_id);
            self.transaction = self.transaction.put(name, Expect::Absent, bytes);
        }
        self
    }

    /// Removes an audit record that the audit log holds.
    pub(crate) fn delete_outbox(mut self, entry: &OutboxEntry) -> Self {
        let (place, version) = entry.place.clone();
        self.transaction = self.transaction.delete_scanned(place, Expect::At(version));
        self
    }

    /// Writes a record. This invalidates no cache: use it directly only for uncached tables.
    pub fn put<R: Record>(mut self, name: Name, expect: Expect, record: &R) -> Self {
        self.transaction = self.transaction.put(name, expect, record.to_bytes());
        self
    }

    /// Deletes a record. This invalidates no cache: use it directly only for uncached tables.
    pub fn delete(mut self, name: Name, version: u64) -> Self {
        self.transaction = self.transaction.delete(name, Expect::At(version));
        self
    }

    /// Makes the commit conflict unless the record still has this version.
    pub fn relying_on(self, name: Name, version: u64) -> Self {
        self.expecting(name, Expect::At(version))
    }

    /// As [`Self::relying_on`], also for a record that must still be absent.
    pub(crate) fn expecting(mut self, name: Name, expect: Expect) -> Self {
        self.transaction = self.transaction.read(name, expect);
        self
    }

    /// Returns the name of each written row, with its precondition and its new record, or `None`
    /// for a deletion.
    pub(crate) fn writes(&self) -> impl Iterator<Item = (&Name, Expect, Option<&[u8]>)> {
        self.transaction.writes()
    }

    /// Returns the first record that these changes write to `table`.
    pub fn first_written<R: Record>(&self, table: Table) -> Option<R> {
        self.all_written(table).next()
    }

    /// Returns the records that these changes write to `table`.
    pub fn all_written<R: Record>(&self, table: Table) -> impl Iterator<Item = R> {
        let rows = self.transaction.written(table);
        rows.filter_map(|bytes| R::from_bytes(bytes).ok())
    }

    /// Returns the record that these changes write to the row `name`.
    pub fn written_to<R: Record>(&self, name: &Name) -> Option<R> {
        let (_, _, bytes) = self.writes().find(|(written, ..)| *written == name)?;
        R::from_bytes(bytes?).ok()
    }

    /// Increments the [`Repository::revision`] of `group` on every node, for a change of `member`.
    pub fn revising(self, group: &str, member: &[u8]) -> Self {
        self.touching(Invalidation::Revision(
            group.to_owned(),
            Some(member.to_vec()),
        ))
    }

    /// Notifies every node that `member` of `group` has changed. Each node updates its [`views`],
    /// and drops the entry that [`Repository::member`] has cached.
    pub fn indexing(self, group: &str, member: &[u8]) -> Self {
        self.touching(Invalidation::Member(group.to_owned(), member.to_vec()))
    }

    /// Lets the commit succeed on a full disk, using the space that is reserved for revoking
    /// access.
    pub fn using_reserve(mut self) -> Self {
        self.uses_reserve = true;
        self
    }

    fn touching(mut self, touched: Invalidation) -> Self {
        self.touched.push(touched);
        self
    }
}

fn key_components(key: &KeyName) -> [&[u8]; 3] {
    [
        key.account.as_str().as_bytes(),
        key.region.as_str().as_bytes(),
        key.id.as_str().as_bytes(),
    ]
}

fn key_store_name(table: Table, key: &KeyName) -> Name {
    Name::new(table, &key_components(key))
}

fn key_alias_store_name(key: &KeyName, name: &str) -> Name {
    let [account, region, id] = key_components(key);
    Name::new(Table::KeyAliases, &[account, region, id, name.as_bytes()])
}

fn alias_store_name(alias: &AliasName) -> Name {
    Name::new(
        Table::Aliases,
        &[
            alias.account.as_str().as_bytes(),
            alias.region.as_str().as_bytes(),
            alias.name.as_bytes(),
        ],
    )
}

fn material_store_name(region: &Region, id: &MaterialId) -> Name {
    Name::new(Table::Materials, &[region.as_str().as_bytes(), id])
}

fn account_store_name(id: &AccountId) -> Name {
    Name::new(Table::Accounts, &[id.as_str().as_bytes()])
}

fn access_key_store_name(id: &str) -> Name {
    Name::new(Table::AccessKeys, &[id.as_bytes()])
}

fn outbox_store_name(owner: Option<NodeId>, event_id: &str) -> Name {
    match owner {
        Some(node) => Name::new(Table::Outbox, &[&node.to_be_bytes(), event_id.as_bytes()]),
        None => Name::new(Table::Outbox, &[event_id.as_bytes()]),
    }
}

pub(crate) fn clock_store_name() -> Name {
    Name::new(Table::Clock, &[])
}
