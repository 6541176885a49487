//! Applies a backup or journal file to a store that has no anchor yet.

use std::sync::Arc;

use super::{Transaction, Writer};
use crate::anchor::{Root, Statement};
use crate::backup::{BackupFault, BackupReader};
use crate::engine::{Outcome, StoreError};
use crate::replay::Replay;
use crate::sqlite::failure::{self, Failure};
use crate::sqlite::keys::KeyHash;
use crate::sqlite::open::{write_statement, write_totals};
use crate::sqlite::{AnchorState, AuthenticatedRoot};

const MISMATCH: Failure = Failure::Answer(StoreError::Damaged);

impl From<BackupFault> for Failure {
    fn from(_: BackupFault) -> Self {
        MISMATCH
    }
}

impl Writer {
    /// Applies the rows and the anchor statement of a backup or journal file, or changes nothing if
    /// the result does not match the file. Implements [`Engine::replay`](crate::Engine::replay).
    pub(super) fn replay(&mut self, replay: Replay) -> Result<Outcome, StoreError> {
        self.refusal().map_or(Ok(()), Err)?;
        let shared = Arc::clone(&self.shared);
        let mut anchorage = shared.anchorage();
        if anchorage.attached.is_some() {
            return Err(StoreError::Closed);
        }
        self.begin()?;
        let mut transaction = Transaction::new(&self.connection, &shared, self.totals);
        let authenticated = transaction.replay(replay, &anchorage);
        let (totals, changed) = (transaction.totals, transaction.changed);
        let authenticated =
            authenticated.map_err(|failure| self.undo(failure, "write a transaction"))?;
        self.settle(totals, &changed, Some(authenticated), &mut anchorage)?;
        Ok(self.committed())
    }
}

impl Transaction<'_> {
    fn replay(
        &mut self,
        replay: Replay,
        anchorage: &AnchorState,
    ) -> Result<AuthenticatedRoot, Failure> {
        let mut reader = BackupReader::open(replay.source)?;
        let inventory = reader.head().store.clone();
        reader.changes(|row| match row.is_deletion() {
            true => self.remove(row.key),
            false => self.replace(row),
        })?;
        if replay.is_full && self.totals.keys.count != inventory.rows {
            let stale = self.unwritten_keys();
            for key in stale.map_err(|error| failure::of_transaction(&error))? {
                self.remove(&key)?;
            }
        }
        let root = Root::from_bytes(&replay.root);
        let rows = self.changed.values().map(|row| (row.before, row.after));
        if self.totals.keys != inventory.totals().keys
            || (anchorage.rooted.as_ref()).is_some_and(|rooted| rooted.root_after(rows) != root)
        {
            return Err(MISMATCH);
        }
        self.totals.sequence += 1;
        self.follow_markers()?;
        write_totals(self.connection, &self.totals)
            .and_then(|()| write_statement(self.connection, &inventory.statement))
            .map_err(|error| failure::of_transaction(&error))?;
        let statement = Statement {
            // A placeholder: the sequence is read only while a store has an anchor, and this store
            // has none.
            sequence: 0,
            bytes: inventory.statement,
        };
        Ok(AuthenticatedRoot { root, statement })
    }

    /// Returns the keys of the rows that this transaction has not written.
    fn unwritten_keys(&self) -> rusqlite::Result<Vec<Vec<u8>>> {
        let mut query = self.connection.prepare("SELECT key FROM kv")?;
        let is_written = |key: &Vec<u8>| self.changed.contains_key(&KeyHash::of(key));
        let keys = query.query_map([], |row| row.get(0))?;
        keys.filter(|key| !key.as_ref().is_ok_and(is_written))
            .collect()
    }
}
