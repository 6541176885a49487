//! Replaces rows with those of a shared store, versions included, in one anchored transaction.

use std::sync::Arc;

use rusqlite::params;

use super::{Transaction, Writer};
use crate::anchor::Identity;
use crate::engine::{Outcome, Overwrites, StoreError};
use crate::sqlite::failure::Failure;
use crate::sqlite::keys::KeyHash;
use crate::sqlite::snapshot::Row;

impl Writer {
    /// Replaces rows of the local copy with `rows` from the shared store, whatever their versions.
    /// Implements [`Engine::overwrite`](crate::Engine::overwrite).
    pub(super) fn overwrite(&mut self, mut rows: Overwrites) -> Result<Outcome, StoreError> {
        self.check_writable()?;
        let shared = Arc::clone(&self.shared);
        let mut anchorage = shared.anchorage();
        self.begin()?;
        let mut transaction = Transaction::new(&self.connection, &shared, self.totals);
        transaction.totals.sequence += 1;
        let written = rows.try_for_each(|row| match row.map_err(Failure::Answer)? {
            (key, Some(entry)) => transaction.replace(Row {
                key: &key,
                version: entry.version,
                value: &entry.value,
            }),
            (key, None) => transaction.remove(&key),
        });
        let authenticated = written.and_then(|()| transaction.authenticate_root(&anchorage));
        let (totals, changed) = (transaction.totals, transaction.changed);
        let authenticated =
            authenticated.map_err(|failure| self.undo(failure, "write a transaction"))?;
        self.settle(totals, &changed, authenticated, &mut anchorage)?;
        Ok(self.committed())
    }
}

impl Transaction<'_> {
    pub(super) fn replace(&mut self, row: Row<'_>) -> Result<(), Failure> {
        let Row {
            key,
            version,
            value,
        } = row;
        if !row.is_possible() {
            return Err(Failure::Answer(StoreError::TooLarge));
        }
        match self.find(key)? {
            Some(place) => self.change_one(
                "UPDATE kv SET version=?2, value=?3 WHERE rowid=?1",
                params![place.row, version.cast_signed(), value],
            )?,
            None => {
                self.change_one(
                    "INSERT INTO kv(key, version, value) VALUES(?1, ?2, ?3)",
                    params![key, version.cast_signed(), value],
                )?;
                self.totals.keys.add(KeyHash::of(key));
            }
        }
        self.note(key, Some(Identity::of(key, version, value)));
        Ok(())
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Result<(), Failure> {
        if self.find(key)?.is_some() {
            self.delete(key)?;
            self.totals.keys.remove(KeyHash::of(key));
            self.note(key, None);
        }
        Ok(())
    }
}
