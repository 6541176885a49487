//! Writes a key from a backup over a record that is absent or damaged.

use strongroom_store::{Expect, Table};

use super::{Changes, Repository, key_store_name};
use crate::failure::Failure;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyRecord, TimerRecord};

impl Repository {
    /// As [`Repository::read_replaceable`], for a key.
    pub fn replaceable_key(&self, name: &KeyName) -> Result<(Expect, Option<KeyRecord>), Failure> {
        self.read_replaceable(&key_store_name(Table::Keys, name))
    }

    /// Adds writes of `record` and its timer to `changes`. Unlike [`Repository::change_key`], it
    /// does not need the key's previous record.
    pub fn replace_key(
        &self,
        changes: Changes,
        expect: Expect,
        record: &KeyRecord,
    ) -> Result<Changes, Failure> {
        let name = KeyName::of(record);
        let (timer, _) =
            self.read_replaceable::<TimerRecord>(&key_store_name(Table::Timers, &name))?;
        let changes = match record.has_all_material() {
            true => self.remove_expiry(changes, record)?,
            false => changes,
        };
        Ok(changes
            .put_key(expect, record)
            .set_timer(&name, timer, record.next_due()))
    }
}
