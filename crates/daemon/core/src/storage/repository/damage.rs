//! Tracks damaged records (docs/design/sealed-store.md#damaged-records). Every read that finds one
//! notes it, and the health condition `record_damaged` reports it. Work that spans accounts can
//! therefore skip the record without hiding the damage.
//!
//! INVARIANT: a skipped record is not absent. Code that grants, signs or deletes something because
//! a list lacks a record uses [`Repository::list`], or checks [`Readable::skipped`].

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Mutex;

use strongroom_base::hex;
use strongroom_base::id::{AccountId, Region};
use strongroom_health::{Condition, Finding, OCCURRENCES_MAX};
use strongroom_store::{Cursor, Expect, Name, Record as Row, StoreError, Table};

use super::Repository;
use crate::failure::{Cause, Failure, Unreadable, skip_damage};
use crate::storage::records::{Record, Stored};
use crate::storage::scan::{self, Listed, RECORDS_AT_ONCE};
use crate::threads::sharded::locked;

/// The most bytes of each component of a record's name that a report of damage shows. It is the
/// length of the longest name of a secret.
const SHOWN_BYTES_MAX: usize = 512;

/// The readable records of a list, or of one of its pages.
pub struct Readable<R> {
    /// The records, in store order.
    pub records: Vec<Stored<R>>,
    /// Where the list continues, if it does.
    pub next: Option<Cursor>,
    /// The number of damaged records that were left out.
    pub skipped: usize,
}

#[derive(Default)]
pub(super) struct Damage {
    /// The first [`OCCURRENCES_MAX`] damaged records that this node has found, by stored key.
    rows: Mutex<BTreeMap<Vec<u8>, Damaged>>,
    /// Held while `identify_damage` searches for the names of damaged records, so that a concurrent
    /// caller waits for the result of that search.
    searching: tokio::sync::Mutex<()>,
}

#[derive(Clone)]
struct Damaged {
    /// The leading components of the record's name, as far as they are known. The stored key is a
    /// hash, so the name cannot be read from it.
    name: Name,
    /// Returns whether a row decodes as the type that the failed read expected. It shows whether
    /// the record was repaired.
    decodes: fn(&Row) -> bool,
    /// The tables that [`Repository::identify_damage`] has searched for its name.
    searched: Vec<Table>,
}

/// A value that is decoded from one row.
pub trait FromRow: Sized {
    fn from_row(row: &Row) -> Result<Self, Unreadable>;
}

impl<R: Record> FromRow for Stored<R> {
    fn from_row(row: &Row) -> Result<Self, Unreadable> {
        let (version, record) = (row.version, R::from_bytes(&row.bytes)?);
        Ok(Self { version, record })
    }
}

impl<R> Readable<R> {
    /// Fails if a record was skipped.
    pub fn require_complete(&self) -> Result<(), Failure> {
        match self.skipped {
            0 => Ok(()),
            _ => Err(Unreadable.into()),
        }
    }

    /// Converts the page to the type that [`scan`] takes, and keeps the records' versions.
    pub fn with_versions(self) -> Listed<Stored<R>> {
        Listed {
            records: self.records,
            next: self.next,
        }
    }

    /// Converts the page to the type that [`scan`] takes, and drops the records' versions.
    pub fn without_versions(self) -> Listed<R> {
        let records = self.records.into_iter().map(|stored| stored.record);
        Listed {
            records: records.collect(),
            next: self.next,
        }
    }
}

impl Repository {
    /// As [`Repository::list_stored`], but skips damaged records. Only the last page can be empty.
    pub fn list_readable<R: Record>(
        &self,
        table: Table,
        leading: &[&[u8]],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Readable<R>, Failure> {
        let mut found = Readable {
            records: Vec::new(),
            next: after.cloned(),
            skipped: 0,
        };
        loop {
            let page = self
                .store
                .scan_each(table, leading, found.next.as_ref(), limit)?;
            for (place, row) in page.records {
                match skip_damage(self.decode_scanned(table, leading, &place, row))? {
                    Some(stored) => found.records.push(stored),
                    None => found.skipped += 1,
                }
            }
            found.next = page.next;
            if found.next.is_none() || !found.records.is_empty() {
                return Ok(found);
            }
        }
    }

    /// Returns all readable records of a small table.
    pub fn all_readable<R: Record>(&self, table: Table) -> Result<Readable<R>, Failure> {
        let mut all = self.list_readable(table, &[], None, RECORDS_AT_ONCE)?;
        while let Some(after) = all.next.take() {
            let page = self.list_readable(table, &[], Some(&after), RECORDS_AT_ONCE)?;
            all.records.extend(page.records);
            all.skipped += page.skipped;
            all.next = page.next;
        }
        Ok(all)
    }

    /// Reads a record that the caller can rebuild if it is damaged, and returns it with the version
    /// that a write must expect. A record that does not decrypt is returned as
    /// `(Expect::At(_), None)`. A record in a newer format is still an error.
    pub fn read_replaceable<R: Record>(&self, name: &Name) -> Result<(Expect, Option<R>), Failure> {
        // Read the version before the record. If the record is written in between, the caller's
        // write then conflicts instead of overwriting it.
        let current = self.store.expect_current(name);
        match self.read(name) {
            Ok(Some(stored)) => Ok((Expect::At(stored.version), Some(stored.record))),
            Ok(None) => Ok((Expect::Absent, None)),
            Err(Failure::Internal(Cause::Store(StoreError::Damaged))) => Ok((current?, None)),
            Err(failure) => Err(failure),
        }
    }

    /// Decrypts one page of `table` to note its damaged rows, and returns the cursor of the next
    /// page.
    pub fn find_damage(
        &self,
        table: Table,
        after: Option<&Cursor>,
    ) -> Result<Option<Cursor>, Failure> {
        // `Head` holds a replica's position in the shared store, not a record. Damage in the outbox
        // has its own condition, `audit_records_lost`.
        if matches!(table, Table::Head | Table::Outbox) {
            return Ok(None);
        }
        let page = self.store.scan_each(table, &[], after, RECORDS_AT_ONCE)?;
        for (place, _) in page.records.iter().filter(|(_, row)| row.is_err()) {
            self.note_damage(place.as_bytes(), Name::new(table, &[]), |_| true);
        }
        Ok(page.next)
    }

    /// Returns the account, Region and id of each damaged record in `table` whose name is known.
    pub fn damaged_resources(&self, table: Table) -> Vec<(AccountId, Region, String)> {
        let parse = |name: &Name| {
            let mut parts = name
                .components()
                .iter()
                .map_while(|part| str::from_utf8(part).ok());
            Some((
                parts.next()?.parse().ok()?,
                parts.next()?.parse().ok()?,
                parts.next()?.to_owned(),
            ))
        };
        let damage = locked(&self.damage.rows);
        let names = damage.values().map(|damaged| &damaged.name);
        names
            .filter(|name| name.table() == table)
            .filter_map(parse)
            .collect()
    }

    /// Returns the number of records in `table` that are known to be damaged.
    pub fn damaged_count(&self, table: Table) -> usize {
        let damage = locked(&self.damage.rows);
        damage
            .values()
            .filter(|damaged| damaged.name.table() == table)
            .count()
    }

    /// Describes the records that are known to be damaged.
    pub fn damaged_records(&self) -> Vec<String> {
        let damage = locked(&self.damage.rows);
        damage
            .iter()
            .map(|(key, damaged)| describe(key, &damaged.name))
            .collect()
    }

    /// Returns the stored keys of the records that are known to be damaged.
    pub fn damaged_keys(&self) -> Vec<Vec<u8>> {
        locked(&self.damage.rows).keys().cloned().collect()
    }

    /// Notes the record with the stored `key` if it does not decrypt.
    pub fn suspect_damage(&self, table: Table, key: &[u8]) {
        if self.store.get_stored(key) == Err(StoreError::Damaged) {
            self.note_damage(key, Name::new(table, &[]), |_| true);
        }
    }

    /// Reads the damaged records again, forgets those that were repaired, and reports the others.
    pub fn check_damage(&self) -> Vec<Finding> {
        let (known, mut findings) = (locked(&self.damage.rows).clone(), Vec::new());
        for (key, damaged) in &known {
            let (fault, remedy) = match self.store.get_stored(key) {
                Ok(Some(row)) if !(damaged.decodes)(&row) => (
                    "cannot be decoded",
                    "start the newer version that wrote it, or restore a backup from before it was written",
                ),
                Ok(_) => {
                    locked(&self.damage.rows).remove(key);
                    continue;
                }
                Err(_) if self.is_replaceable(&damaged.name, Table::Restores) => (
                    "is damaged",
                    "run `strongroom resume`, which replaces it; never resume a test copy",
                ),
                Err(_) if self.is_replaceable(&damaged.name, Table::Clock) => (
                    "is damaged",
                    "check the system clock, and run `strongroom domain confirm-clock` if this lasts",
                ),
                Err(_) => (
                    "is damaged",
                    "check the disk; on a node, set the data folder aside and join again; on a single \
                     server, restore a backup from before the damage; a restart alone can leave the \
                     server sealed",
                ),
            };
            let cause = format!("{} {fault}", describe(key, &damaged.name));
            findings.push(Condition::RecordDamaged.found(cause, remedy));
        }
        if findings.len() < known.len() {
            // Some records were repaired. The views and the index of timers were built without
            // them, so rebuild both.
            self.views.clear();
            self.timers.note_all_changed();
        }
        findings
    }

    /// Tries to recover the names of the damaged records in the table `target`, or in any table if
    /// it is `None`. Stored keys are hashes, so names must be guessed: `leading` derives the
    /// leading components of a candidate name from each record of the table `source`. `source` is
    /// searched only once for each damaged record, so this usually reads nothing.
    pub async fn identify_damage<R: Record, const N: usize>(
        &self,
        target: Option<Table>,
        source: Table,
        leading: fn(&R) -> [&str; N],
    ) -> Result<(), Failure> {
        let _searching = self.damage.searching.lock().await;
        let (keys, mut tables) = self.damage.unsearched(target, source, N);
        tables.dedup();
        if tables.is_empty() {
            return Ok(());
        }
        let read = |after: Option<&Cursor>, limit| {
            Ok(self
                .list_readable(source, &[], after, limit)?
                .without_versions())
        };
        let suggest = |record: R| {
            for table in &tables {
                self.suggest_name(&Name::new(*table, &leading(&record).map(str::as_bytes)));
            }
            ControlFlow::Continue(())
        };
        scan::each(None, read, suggest).await?;
        for key in keys {
            if let Some(damaged) = locked(&self.damage.rows).get_mut(&key) {
                damaged.searched.push(source);
            }
        }
        Ok(())
    }

    /// Reads and decodes a row, and notes it if it is damaged.
    pub fn read_row<T: FromRow>(&self, name: &Name) -> Result<Option<T>, Failure> {
        let key = self.store.store_key(name)?;
        let row = self.store.get_stored(&key).transpose();
        row.map(|row| self.decode(&key, &|| name.clone(), row))
            .transpose()
    }

    /// Decodes the row that a scan returned at `place`, and notes it if it is damaged.
    pub(super) fn decode_scanned<R: Record>(
        &self,
        table: Table,
        leading: &[&[u8]],
        place: &Cursor,
        row: Result<Row, StoreError>,
    ) -> Result<Stored<R>, Failure> {
        self.decode(place.as_bytes(), &|| Name::new(table, leading), row)
    }

    /// Notes the damaged rows among `names`, which a failed commit tried to delete. A commit can
    /// delete rows without reading them, so no read may have noted their damage.
    pub(super) fn note_damage_among(&self, names: Vec<Name>) {
        for name in names {
            if let Ok(key) = self.store.store_key(&name)
                && self.store.get_stored(&key) == Err(StoreError::Damaged)
            {
                self.note_damage(&key, name, |_| true);
            }
        }
    }

    fn decode<T: FromRow>(
        &self,
        key: &[u8],
        name: &dyn Fn() -> Name,
        row: Result<Row, StoreError>,
    ) -> Result<T, Failure> {
        let result = row
            .map_err(Failure::from)
            .and_then(|row| Ok(T::from_row(&row)?));
        if result.as_ref().is_err_and(Failure::is_damage) {
            self.note_damage(key, name(), |row| T::from_row(row).is_ok());
        }
        result
    }

    fn note_damage(&self, key: &[u8], name: Name, decodes: fn(&Row) -> bool) {
        // If the engine cannot tell an absent row from a lost one, even names that never existed
        // read as damaged. The condition `store_damaged` reports that state, so note no single
        // record.
        if !self.health().absence_proved {
            return;
        }
        let mut damage = locked(&self.damage.rows);
        if let Some(damaged) = damage.get_mut(key) {
            return damaged.extend_name(&name);
        }
        // Lists omit a damaged access key, so an administrator would not see it. Its cached copy
        // must therefore stop authenticating.
        if name.table() == Table::AccessKeys {
            self.access_keys.clear();
        }
        if damage.len() < OCCURRENCES_MAX {
            let searched = Vec::new();
            damage.insert(
                key.to_vec(),
                Damaged {
                    name,
                    decodes,
                    searched,
                },
            );
        }
    }

    fn is_replaceable(&self, name: &Name, table: Table) -> bool {
        name.table() == table && self.store.expect_current(name).is_ok()
    }

    fn suggest_name(&self, name: &Name) {
        let Ok(prefix) = self.store.store_key(name) else {
            return;
        };
        locked(&self.damage.rows)
            .range_mut(prefix.clone()..)
            .take_while(|(key, _)| key.starts_with(&prefix))
            .for_each(|(_, damaged)| damaged.extend_name(name));
    }
}

impl Damage {
    /// Returns the stored keys and tables of the damaged records in `target` for which `source` has
    /// not been searched yet, and whose known name has fewer than `length` components.
    fn unsearched(
        &self,
        target: Option<Table>,
        source: Table,
        length: usize,
    ) -> (Vec<Vec<u8>>, Vec<Table>) {
        locked(&self.rows)
            .iter()
            .filter(|(_, Damaged { name, searched, .. })| {
                target.is_none_or(|target| target == name.table())
                    && name.components().len() < length
                    && !searched.contains(&source)
            })
            .map(|(key, damaged)| (key.clone(), damaged.name.table()))
            .unzip()
    }
}

impl Damaged {
    fn extend_name(&mut self, name: &Name) {
        if name.components().len() > self.name.components().len() {
            self.name = name.clone();
        }
    }
}

fn describe(key: &[u8], name: &Name) -> String {
    let mut path = vec![format!("{:?}", name.table())];
    for component in name.components() {
        let shown = component.get(..SHOWN_BYTES_MAX).unwrap_or(component);
        path.push(match str::from_utf8(shown) {
            Ok(text) if !text.contains(char::is_control) => text.to_owned(),
            _ => hex::encode(shown),
        });
    }
    format!("a record at {} (row {})", path.join("/"), hex::encode(key))
}
