//! Reads and writes the values and timers of secrets. A commit that changes a secret keeps both
//! consistent with its record.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_core::failure::{Cause, Failure, Unreadable};
use strongroom_core::storage::records::{Millis, Stored};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_core::storage::secrets::SecretName;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::records::secrets::{SecretRecord, SecretValueRecord, ValueId};
use super::records::{DiscardedValuesRecord, SecretTimerRecord};
use super::repository::{SecretChanges, SecretRecords};
use super::retention::writes_left;
use super::secret::{CURRENT, Secret};

/// Larger values are read from the store each time.
const CACHED_VALUE_BYTES_MAX: usize = 4 * 1024;
/// The maximum number of values that a commit deletes for one secret.
const DELETED_VALUES_MAX: usize = 8;
/// The number of discarded values that one commit deletes.
const SWEPT_VALUES_MAX: usize = 200;

/// Reads the values and timers of secrets, and prepares the changes that depend on them.
pub(crate) trait SecretQueries {
    /// Returns a value that `secret` refers to. Fails if a concurrent commit has deleted it.
    fn secret_value(&self, secret: &Secret, id: ValueId)
    -> Result<Arc<SecretValueRecord>, Failure>;

    /// Reads the timer of a secret.
    fn secret_timer(&self, name: &SecretName)
    -> Result<Option<Stored<SecretTimerRecord>>, Failure>;

    /// Reads one page of the readable timers of all secrets.
    fn list_secret_timers(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretTimerRecord>, Failure>;

    /// Adds the replacement of `old` by `new` to `changes`. Either may be absent. Values that only
    /// `old` refers to are deleted.
    fn change_secret(
        &self,
        changes: Changes,
        old: Option<&Secret>,
        new: Option<&SecretRecord>,
    ) -> Result<Changes, Failure>;

    /// Returns the changes that delete the next discarded values, if any, and advances `after`.
    fn sweep_secret_values(&self, after: &mut Option<Cursor>) -> Result<Option<Changes>, Failure>;
}

impl SecretQueries for Repository {
    fn secret_value(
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
        if current == Some(id)
            && value.ciphertext.len() <= CACHED_VALUE_BYTES_MAX
            && secret.current.set(Arc::clone(&value)).is_ok()
        {
            self.grow_cached_secret(&secret.record.full_name(), value.size());
        }
        Ok(value)
    }

    fn secret_timer(
        &self,
        name: &SecretName,
    ) -> Result<Option<Stored<SecretTimerRecord>>, Failure> {
        self.read(&timer_store_name(name))
    }

    fn list_secret_timers(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretTimerRecord>, Failure> {
        Ok(self
            .list_readable(Table::SecretTimers, &[], after, limit)?
            .without_versions())
    }

    fn change_secret(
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
        let changes = match (old, new) {
            (Some(old), Some(new)) => changes.put_secret(Expect::At(old.version), new),
            (None, Some(new)) => changes.put_secret(Expect::Absent, new),
            (Some(old), None) => changes.delete_secret(old),
            (None, None) => changes,
        };
        let unused = &value_ids(old_record) - &value_ids(new);
        let mut changes = discard_values(changes, unused.into_iter().collect(), DELETED_VALUES_MAX);
        let timer = new.and_then(SecretTimerRecord::of);
        if timer != old_record.and_then(SecretTimerRecord::of) {
            let row = timer_store_name(&name);
            let (expect, _) = self.read_replaceable::<SecretTimerRecord>(&row)?;
            changes = set_timer(changes, row, expect, timer.as_ref());
        }
        Ok(changes)
    }

    fn sweep_secret_values(&self, after: &mut Option<Cursor>) -> Result<Option<Changes>, Failure> {
        let table = Table::DiscardedSecretValues;
        let page = self
            .list_readable(table, &[], after.as_ref(), 1)?
            .without_versions();
        *after = page.next;
        let Some(DiscardedValuesRecord { values }) = page.records.into_iter().next() else {
            return Ok(None);
        };
        let row = Name::new(table, &[&values.first().ok_or(Unreadable)?.0]);
        let changes = Changes::default().delete(row, 1);
        Ok(Some(discard_values(changes, values, SWEPT_VALUES_MAX)))
    }
}

/// Writes the values of secrets.
pub(crate) trait SecretWrites {
    /// Writes a new value.
    fn put_secret_value(self, id: ValueId, value: &SecretValueRecord) -> Self;
}

impl SecretWrites for Changes {
    fn put_secret_value(self, id: ValueId, value: &SecretValueRecord) -> Self {
        self.put(value_store_name(id), Expect::Absent, value)
    }
}

impl SecretTimerRecord {
    /// Returns when `secret` next needs attention, in domain time.
    pub(crate) fn of(secret: &SecretRecord) -> Option<Self> {
        let rotation = secret
            .rotation
            .as_ref()
            .filter(|_| secret.primary.is_none());
        let overdue = rotation.and_then(|one| one.overdue_since);
        let is_overdue = (overdue.is_some() && secret.deletion.is_none()).then_some(true);
        let has_failed = secret.replicas.iter().any(|one| one.error.is_some());
        let has_failed_replica = (has_failed && secret.deletion.is_none()).then_some(true);
        let is_writable = secret.primary.is_none() && secret.deletion.is_none();
        let writes_left = writes_left(secret).filter(|_| is_writable);
        let (due, function) = if secret.replicas.iter().any(|replica| replica.is_behind) {
            (Millis(0), None)
        } else if let Some(deletion) = secret.deletion {
            (deletion.due, None)
        } else if let Some(run) = rotation.and_then(|one| one.run.as_ref()) {
            (run.due, rotation?.function.clone())
        } else if let Some(window) = rotation.and_then(|one| one.window) {
            (window.start, None)
        } else {
            // Without a schedule nothing is due, but a failure must be reported.
            let is_reported = is_overdue.or(has_failed_replica).is_some() || writes_left.is_some();
            (is_reported.then_some(Millis(i64::MAX))?, None)
        };
        Some(Self {
            account: secret.account,
            region: secret.region.clone(),
            name: secret.name.clone(),
            due,
            function,
            is_overdue,
            has_failed_replica,
            writes_left,
        })
    }
}

/// Reads a value, bypassing the cache.
pub(crate) fn stored_value(
    records: &Repository,
    id: ValueId,
) -> Result<Option<SecretValueRecord>, Failure> {
    Ok(records
        .read(&value_store_name(id))?
        .map(|stored| stored.record))
}

/// Returns the secrets whose timers are known to be damaged.
pub(crate) async fn with_damaged_timers(records: &Repository) -> Result<Vec<SecretName>, Failure> {
    records
        .identify_damage(
            Some(Table::SecretTimers),
            Table::Secrets,
            |secret: &SecretRecord| {
                [
                    secret.account.as_str(),
                    secret.region.as_str(),
                    &secret.name,
                ]
            },
        )
        .await?;
    let found = records.damaged_resources(Table::SecretTimers).into_iter();
    Ok(found
        .map(|(account, region, name)| SecretName::at(&(account, region), &name))
        .collect())
}

/// Writes the timer of a secret again from the secret's record, if it is damaged or out of date.
pub(crate) async fn rebuild_timer(records: &Repository, name: &SecretName) -> Result<(), Failure> {
    let row = timer_store_name(name);
    let (expect, stored) = records.read_replaceable::<SecretTimerRecord>(&row)?;
    let Some(secret) = records.secret(name)? else {
        return Ok(());
    };
    let timer = SecretTimerRecord::of(&secret.record);
    let is_damaged = matches!(expect, Expect::At(_)) && stored.is_none();
    if is_damaged || stored != timer {
        // Writing the secret too updates the views.
        let changes = Changes::default().put_secret(Expect::At(secret.version), &secret.record);
        records
            .commit(set_timer(changes, row, expect, timer.as_ref()))
            .await?;
    }
    if is_damaged {
        tracing::warn!(
            secret = secret.arn,
            "rebuilt a damaged timer; check the disk"
        );
    }
    Ok(())
}

fn set_timer(
    changes: Changes,
    row: Name,
    expect: Expect,
    timer: Option<&SecretTimerRecord>,
) -> Changes {
    match (expect, timer) {
        (_, Some(timer)) => changes.put(row, expect, timer),
        (Expect::At(version), None) => changes.delete(row, version),
        (Expect::Absent, None) => changes,
    }
}

/// Deletes the first `limit` of `values`, and leaves the rest to
/// [`SecretQueries::sweep_secret_values`].
fn discard_values(changes: Changes, mut values: Vec<ValueId>, limit: usize) -> Changes {
    let now = values.drain(..limit.min(values.len()));
    let changes = now.fold(changes, |changes, id| {
        changes.delete(value_store_name(id), 1)
    });
    let Some(first) = values.first() else {
        return changes;
    };
    let row = Name::new(Table::DiscardedSecretValues, &[&first.0]);
    changes.put(row, Expect::Absent, &DiscardedValuesRecord { values })
}

pub(crate) fn value_ids(record: Option<&SecretRecord>) -> BTreeSet<ValueId> {
    let versions = record.iter().flat_map(|record| &record.versions);
    versions.filter_map(|version| version.value).collect()
}

fn timer_store_name(secret: &SecretName) -> Name {
    let (account, region) = (secret.account.as_str(), secret.region.as_str());
    Name::new(
        Table::SecretTimers,
        &[account, region, &secret.name].map(str::as_bytes),
    )
}

pub(crate) fn value_store_name(id: ValueId) -> Name {
    Name::new(Table::SecretValues, &[&id.0])
}
