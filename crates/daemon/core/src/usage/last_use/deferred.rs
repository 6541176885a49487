//! Copies the buffer of last uses to the *local store*, a second store of this server that the
//! journal does not record. With a journal and many busy keys, each use reaches the main store only
//! once an hour. The copy keeps a crash or a backup from missing the uses until then.

use minicbor::{Decode, Encode};
use strongroom_store::{Expect, Name, Table};

use super::{LastUses, Usage};
use crate::failure::Failure;
use crate::state::State;
use crate::storage::records::Record;
use crate::storage::repository::{Changes, Repository};
use crate::threads::aside::aside;
use crate::threads::sharded::SHARDS;
use crate::usage::turns::JOURNALED_ENTRIES_MAX;

/// The number of uses in one record.
const USES_PER_PAGE: usize = 512;

#[derive(Encode, Decode)]
struct Page<K, U>(#[n(0)] Vec<(K, U)>);

impl<U: Usage> Record for Page<U::Key, U> {}

/// Restores the buffer from its local copy. A damaged page is skipped, because a health condition
/// reports the damage.
pub fn load<U: Usage>(state: &State, uses: &LastUses<U>) -> Result<(), Failure> {
    let (local, mut after) = (state.local_records(), None);
    while let Some(page) = local.read_next::<Page<U::Key, U>>(
        Table::DeferredUses,
        &[&[U::TABLE.number()]],
        &mut after,
    )? {
        if let Ok(Page(entries)) = page {
            uses.note_all(&entries);
        }
    }
    Ok(())
}

/// Copies the buffer to the local store if the server has a journal and the buffer is too large to
/// be journaled at every flush. Otherwise it removes any copy. Returns whether a copy exists now.
pub(super) async fn save<U: Usage>(state: &State, uses: &LastUses<U>) -> Result<bool, Failure> {
    if state.earlier_records().is_none() {
        return Ok(false);
    }
    let (local, _saving) = (state.local_records(), uses.saving.lock().await);
    let is_wanted = state.records.has_journal() && uses.count() > JOURNALED_ENTRIES_MAX;
    if !is_wanted && !local.has_any(Table::DeferredUses, &[&[U::TABLE.number()]])? {
        return Ok(false);
    }
    for shard in (0_u8..).take(SHARDS) {
        aside().await;
        let selection = std::array::from_fn(|index| is_wanted && index == usize::from(shard));
        if let Some(changes) = replace_pages(local, shard, &uses.keys.selected(selection))? {
            local.commit(changes).await?;
        }
    }
    Ok(is_wanted)
}

/// Returns the changes, if any, that make the pages of `shard` equal to `entries`.
fn replace_pages<U: Usage>(
    local: &Repository,
    shard: u8,
    entries: &[(U::Key, U)],
) -> Result<Option<Changes>, Failure> {
    let (mut pages, mut changes) = (entries.chunks(USES_PER_PAGE), None::<Changes>);
    for number in 0..=u8::MAX {
        let name = Name::new(
            Table::DeferredUses,
            &[&[U::TABLE.number()], &[shard, number]],
        );
        let (expect, stored) = local.read_replaceable::<Page<U::Key, U>>(&name)?;
        changes = Some(match (pages.next(), expect) {
            (Some(page), _) if stored.is_some_and(|Page(stored)| stored == page) => continue,
            (Some(page), _) => changes
                .unwrap_or_default()
                .put(name, expect, &Page(page.to_vec())),
            (None, Expect::At(version)) => changes.unwrap_or_default().delete(name, version),
            (None, Expect::Absent) => break,
        });
    }
    Ok(changes)
}
