//! The last use of each token key. It is buffered and stored like that of a KMS key, so a first use
//! is stored at once, and busy keys do not enlarge the backup journal.

use std::sync::{Arc, Mutex};

use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::state::State;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::last_use::{self, KEYS_PER_COMMIT, LastUses, Usage};
use strongroom_core::usage::turns::Deadline;
use strongroom_key_protocol::uses::Total;
use strongroom_store::{Cursor, Expect, Name, StoreVersion, Table};

use crate::queries::{HsmQueries, record_store_name};
use crate::records::HsmKeyUsageRecord;

/// The number of buffered uses at which they are all stored. A much fuller buffer would drop uses.
const BUFFERED_MAX: usize = 100_000;
/// The number of pages that one sweep reads without finding a deleted key.
const SWEPT_PAGES_MIN: usize = 4;
/// The maximum number of pages in one sweep.
const SWEPT_PAGES_MAX: usize = 64;

/// The storage id of a cluster, and the handle of a key.
type KeyName = ([u8; 16], u64);

/// Where the next sweep begins.
#[derive(Default)]
struct SweepPosition(Mutex<Option<Cursor>>);

impl Usage for HsmKeyUsageRecord {
    type Key = KeyName;

    const TABLE: Table = Table::HsmKeyUsage;

    fn time(&self) -> Millis {
        self.time
    }

    fn read(state: &State, key: &KeyName) -> Result<(Expect, Option<Self>), Failure> {
        state.records.read_replaceable(&row(key))
    }

    fn put(
        &self,
        state: &State,
        name: &KeyName,
        expect: Expect,
        changes: &mut Changes,
    ) -> Result<bool, Failure> {
        let (storage_id, handle) = name;
        let Some(key) = state.records.hsm_record(storage_id, *handle)? else {
            return Ok(false);
        };
        *changes = std::mem::take(changes)
            .relying_on(record_store_name(storage_id, *handle), key.version)
            .put(row(name), expect, self);
        Ok(true)
    }
}

/// Notes totals of allowed uses. Nothing is stored until the upgrade from 0.7.0 is finalized.
pub(crate) fn note(core: &Core, storage_id: [u8; 16], totals: &[Total]) {
    if core
        .records
        .version()
        .is_ok_and(|version| version < StoreVersion::V5)
    {
        return;
    }
    let uses = totals.iter().filter(|total| total.key != 0).map(|total| {
        let record = HsmKeyUsageRecord {
            storage_id,
            handle: total.key,
            time: Millis(total.period.last),
            user: total.user.clone(),
            kind: total.kind.name().to_owned(),
        };
        ((storage_id, total.key), record)
    });
    buffer(core).note_all(&uses.collect::<Vec<_>>());
}

/// Returns the last use of a key that the store or this node has.
pub(crate) fn of(core: &Core, key: &KeyName) -> Result<Option<HsmKeyUsageRecord>, Failure> {
    // The buffer is read first. Otherwise a flush between the two reads could hide a use from both.
    let noted = buffer(core).noted(key);
    let stored = core.records.read::<HsmKeyUsageRecord>(&row(key))?;
    let uses = noted.into_iter().chain(stored.map(|stored| stored.record));
    Ok(uses.max_by_key(|used| used.time))
}

/// Restores the buffer from its copy in the local store.
pub(crate) fn load(core: &Core) -> Result<(), Failure> {
    last_use::load_deferred(core, &*buffer(core))
}

/// Stores first uses, and the other uses whose turn it is.
pub(crate) async fn flush_if_due(core: &Core) {
    let result = last_use::flush_if_due(core, &*buffer(core)).await;
    // A tick between two flushes must not count as a success.
    if !matches!(result, Ok(false)) {
        core.record_job("the last-use records of HSM keys", result.as_ref().err());
    }
}

/// Stores all buffered uses.
pub(crate) async fn flush(core: &Core) -> Result<(), Failure> {
    last_use::flush(core, &*buffer(core), Deadline::default()).await
}

/// Ensures that the buffer has room for further uses.
pub(crate) async fn make_room(core: &Core) -> Result<(), Failure> {
    match buffer(core).count() < BUFFERED_MAX {
        true => Ok(()),
        false => flush(core).await,
    }
}

/// Removes the last uses of keys that no longer exist, from the next part of the table. Removing
/// them with their keys would let a concurrent use make the destruction of a key fail.
pub(crate) async fn sweep(core: &Core) -> Result<(), Failure> {
    let position = core.extensions.get::<SweepPosition>();
    let mut pages_left = SWEPT_PAGES_MIN;
    for _ in 0..SWEPT_PAGES_MAX {
        let after = locked(&position.0).clone();
        let page = core.records.list_readable::<HsmKeyUsageRecord>(
            Table::HsmKeyUsage,
            &[],
            after.as_ref(),
            KEYS_PER_COMMIT,
        )?;
        let mut removals: Option<Changes> = None;
        for stored in &page.records {
            let (storage_id, handle) = (stored.record.storage_id, stored.record.handle);
            if let Some(None) = skip_damage(core.records.hsm_record(&storage_id, handle))? {
                let name = row(&(storage_id, handle));
                removals = Some(removals.unwrap_or_default().delete(name, stored.version));
            }
        }
        match removals {
            Some(removals) => core.records.commit(removals.using_reserve()).await?,
            None => pages_left -= 1,
        }
        locked(&position.0).clone_from(&page.next);
        if page.next.is_none() || pages_left == 0 {
            break;
        }
    }
    Ok(())
}

fn buffer(core: &Core) -> Arc<LastUses<HsmKeyUsageRecord>> {
    core.extensions.get()
}

fn row((storage_id, handle): &KeyName) -> Name {
    Name::new(Table::HsmKeyUsage, &[storage_id, &handle.to_be_bytes()])
}
