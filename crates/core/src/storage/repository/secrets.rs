//! Reads and writes secrets. A commit that changes a secret also keeps its timer and its values
//! consistent with its record.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_store::{Cursor, Expect, Name, Table};

use super::views::catalog::Catalog;
use super::views::secret_timers::SecretTimers;
use super::views::tags::SecretTags;
use super::views::{Current, Views};
use super::{Changes, Listed, Repository, Touched};
use crate::failure::{Cause, Failure, Unreadable};
use crate::metrics::{CacheName, Metrics};
use crate::storage::cache::Cache;
use crate::storage::records::secrets::{
    DiscardedValuesRecord, SecretRecord, SecretTimerRecord, SecretValueRecord, ValueId,
};
use crate::storage::records::{Record, Stored};
use crate::storage::secrets::{CURRENT, Place, Secret, SecretName};

/// The maximum number of secrets in the cache.
const CACHED_SECRETS_MAX: usize = 131_072;
/// Larger records of secrets are read from the store each time.
const CACHED_RECORD_BYTES_MAX: usize = 32 * 1024;
/// Larger values are read from the store each time.
const CACHED_VALUE_BYTES_MAX: usize = 4 * 1024;
/// The maximum number of values that a commit deletes for one secret.
const DELETED_VALUES_MAX: usize = 8;
/// The number of discarded values that one commit deletes.
const SWEPT_VALUES_MAX: usize = 200;

/// What is kept in memory of secrets.
pub(super) struct Secrets {
    cache: Cache<SecretName, Secret>,
    catalogs: Views<Catalog>,
    tags: Views<SecretTags>,
    timers: Views<SecretTimers>,
}

impl Secrets {
    pub(super) fn new(metrics: &Arc<Metrics>) -> Self {
        Self {
            cache: Cache::new(CacheName::Secrets, CACHED_SECRETS_MAX, metrics),
            catalogs: Views::default(),
            tags: Views::default(),
            timers: Views::default(),
        }
    }

    pub(super) fn clear(&self) {
        let Self {
            cache,
            catalogs,
            tags,
            timers,
        } = self;
        cache.clear();
        catalogs.clear();
        tags.clear();
        timers.clear();
    }

    pub(super) fn forget(&self, name: &SecretName) {
        let place = name.place();
        self.cache.invalidate(name);
        self.catalogs.note_change(&place, &name.name);
        self.tags.note_change(&place, &name.name);
        self.timers.note_change(&(), name);
    }
}

impl Repository {
    /// Returns the secret with this name.
    pub fn secret(&self, name: &SecretName) -> Result<Option<Arc<Secret>>, Failure> {
        let fill = match self.secrets.cache.get(name) {
            Ok(secret) => return Ok(Some(secret)),
            Err(fill) => fill,
        };
        let Some(found) = self.store.get(&store_name(Table::Secrets, name))? else {
            return Ok(None);
        };
        let secret = Arc::new(Secret::load(Stored {
            version: found.version,
            record: SecretRecord::from_bytes(&found.bytes)?,
        })?);
        if found.bytes.len() <= CACHED_RECORD_BYTES_MAX {
            self.secrets.cache.fill(&fill, name.clone(), &secret);
        }
        Ok(Some(secret))
    }

    /// Returns the secret with this complete ARN.
    pub fn secret_with_arn(&self, arn: &str) -> Result<Option<Arc<Secret>>, Failure> {
        let Some(name) = SecretName::of_arn(arn) else {
            return Ok(None);
        };
        Ok(self.secret(&name)?.filter(|secret| secret.arn == arn))
    }

    /// Reads the record of a secret, bypassing the cache.
    pub(crate) fn secret_record(&self, name: &SecretName) -> Result<Option<SecretRecord>, Failure> {
        let stored = self.read(&store_name(Table::Secrets, name))?;
        Ok(stored.map(|stored| stored.record))
    }

    /// Returns a value that `secret` refers to. Fails if a concurrent commit has deleted it.
    pub fn secret_value(
        &self,
        secret: &Secret,
        id: ValueId,
    ) -> Result<Arc<SecretValueRecord>, Failure> {
        let current = secret.record.labelled(CURRENT);
        let current = current.and_then(|id| secret.record.version(id)?.value);
        if let Some(value) = secret.current.get().filter(|_| current == Some(id)) {
            return Ok(Arc::clone(value));
        }
        let stored = self.read::<SecretValueRecord>(&value_store_name(id))?;
        let value = Arc::new(
            stored
                .ok_or(Cause::Inconsistent("a secret's value is missing"))?
                .record,
        );
        if current == Some(id) && value.ciphertext.len() <= CACHED_VALUE_BYTES_MAX {
            secret.current.get_or_init(|| Arc::clone(&value));
        }
        Ok(value)
    }

    /// Reads one page of the secrets in `place`, in store order.
    pub(crate) fn list_secrets(
        &self,
        (account, region): &Place,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretRecord>, Failure> {
        let leading = [account.as_str().as_bytes(), region.as_str().as_bytes()];
        self.list(Table::Secrets, &leading, after, limit)
    }

    /// Reads the timer of a secret.
    pub(crate) fn secret_timer(
        &self,
        name: &SecretName,
    ) -> Result<Option<Stored<SecretTimerRecord>>, Failure> {
        self.read(&store_name(Table::SecretTimers, name))
    }

    /// Reads one page of the timers of all secrets.
    pub fn list_secret_timers(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretTimerRecord>, Failure> {
        self.list(Table::SecretTimers, &[], after, limit)
    }

    /// Returns the catalog of the secrets in `place`.
    pub async fn secret_catalog(&self, place: &Place) -> Result<Current<Catalog>, Failure> {
        self.secrets.catalogs.current(self, place).await
    }

    /// Returns the tags of the secrets in `place`.
    pub async fn secret_tags(&self, place: &Place) -> Result<Current<SecretTags>, Failure> {
        self.secrets.tags.current(self, place).await
    }

    /// Returns the timers of all secrets.
    pub async fn secret_timers(&self) -> Result<Current<SecretTimers>, Failure> {
        self.secrets.timers.current(self, &()).await
    }

    /// Adds the replacement of `old` by `new` to `changes`. Either may be absent. Values that only
    /// `old` refers to are deleted.
    pub fn change_secret(
        &self,
        changes: Changes,
        old: Option<&Secret>,
        new: Option<&SecretRecord>,
    ) -> Result<Changes, Failure> {
        let old_record = old.map(|old| &old.record);
        let name = new
            .or(old_record)
            .ok_or(Cause::Invariant("a change names no secret"))?
            .full_name();
        let row = store_name(Table::Secrets, &name);
        let changes = match (old, new) {
            (Some(old), Some(new)) => changes.put(row, Expect::At(old.version), new),
            (None, Some(new)) => changes.put(row, Expect::Absent, new),
            (Some(old), None) => changes.delete(row, old.version),
            (None, None) => changes,
        };
        let unused = &value_ids(old_record) - &value_ids(new);
        let mut changes = changes.discard_values(unused.into_iter().collect(), DELETED_VALUES_MAX);
        let timer = new.and_then(SecretRecord::timer);
        if timer != old_record.and_then(SecretRecord::timer) {
            let row = store_name(Table::SecretTimers, &name);
            let version = self.secret_timer(&name)?.map(|stored| stored.version);
            changes = match (timer, version) {
                (Some(timer), _) => {
                    changes.put(row, version.map_or(Expect::Absent, Expect::At), &timer)
                }
                (None, Some(version)) => changes.delete(row, version),
                (None, None) => changes,
            };
        }
        Ok(changes.touching(Touched::Secret(name)))
    }

    /// Returns the changes that delete some discarded values, if there are any.
    pub fn sweep_secret_values(&self) -> Result<Option<Changes>, Failure> {
        let table = Table::DiscardedSecretValues;
        let page = self.list::<DiscardedValuesRecord>(table, &[], None, 1)?;
        let Some(DiscardedValuesRecord { values }) = page.records.into_iter().next() else {
            return Ok(None);
        };
        let row = Name::new(table, &[&values.first().ok_or(Unreadable)?.0]);
        let changes = Changes::default().delete(row, 1);
        Ok(Some(changes.discard_values(values, SWEPT_VALUES_MAX)))
    }
}

impl Changes {
    /// Writes a new value.
    pub fn put_secret_value(self, id: ValueId, value: &SecretValueRecord) -> Self {
        self.put(value_store_name(id), Expect::Absent, value)
    }

    /// Deletes the first `limit` of `values`, and leaves the rest to
    /// [`Repository::sweep_secret_values`].
    fn discard_values(self, mut values: Vec<ValueId>, limit: usize) -> Self {
        let now = values.drain(..limit.min(values.len()));
        let changes = now.fold(self, |changes, id| changes.delete(value_store_name(id), 1));
        let Some(first) = values.first() else {
            return changes;
        };
        let row = Name::new(Table::DiscardedSecretValues, &[&first.0]);
        changes.put(row, Expect::Absent, &DiscardedValuesRecord { values })
    }
}

fn value_ids(record: Option<&SecretRecord>) -> BTreeSet<ValueId> {
    let versions = record.iter().flat_map(|record| &record.versions);
    versions.filter_map(|version| version.value).collect()
}

fn store_name(table: Table, secret: &SecretName) -> Name {
    let (account, region) = (secret.account.as_str(), secret.region.as_str());
    Name::new(table, &[account, region, &secret.name].map(str::as_bytes))
}

fn value_store_name(id: ValueId) -> Name {
    Name::new(Table::SecretValues, &[&id.0])
}
