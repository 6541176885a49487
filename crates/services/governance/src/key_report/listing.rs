//! The order of the entries of a section. A printed report sorts a short list by name. All others
//! have the order of the store, which needs no pass over the whole list for each page.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_aws::error::KmsException;
use strongroom_base::hex;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::{Record, Stored};
use strongroom_core::storage::scan::RECORDS_AT_ONCE;
use strongroom_core::threads::aside::aside;
use strongroom_store::{Cursor, Table};

use super::page::Page;

/// The longest list that is sorted.
const SORTED_MAX: usize = 1000;

/// A position in a section.
#[derive(Clone, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum After {
    /// A cursor of the store, in hexadecimal.
    Cursor(String),
    /// The name of the previous entry of a sorted list.
    Name { name: String },
    /// A cluster, and the handle after which its remaining keys begin.
    HsmKey { cluster: String, handle: u64 },
}

/// A record, or the end of a list that has only damaged ones left.
pub(super) struct Item<R> {
    pub record: Option<Stored<R>>,
    /// The number of damaged records before it.
    pub skipped: usize,
    /// The position of the remaining records, if there can be any.
    pub next: Option<After>,
}

impl After {
    pub(super) fn of(cursor: &Cursor) -> Self {
        Self::Cursor(hex::encode(cursor.as_bytes()))
    }

    pub(super) fn cursor(&self) -> Option<Cursor> {
        match self {
            Self::Cursor(text) => Some(Cursor::from_bytes(&hex::decode(text)?)),
            Self::Name { .. } | Self::HsmKey { .. } => None,
        }
    }

    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::Cursor(_) | Self::HsmKey { .. } => None,
            Self::Name { name } => Some(name),
        }
    }
}

/// Reads as many of the Region's records as fit on `page`. `name_of` returns a unique sort key.
pub(super) async fn read<R: Record>(
    call: &Call<'_>,
    page: &Page<'_>,
    table: Table,
    after: Option<&After>,
    name_of: impl Fn(&R) -> String,
) -> Result<Vec<Item<R>>, Failure> {
    let (cursor, last) = (after.and_then(After::cursor), after.and_then(After::name));
    let may_sort = page.is_printable && cursor.is_none();
    let limit = match (may_sort, last) {
        (false, _) => page.room(),
        (true, None) => SORTED_MAX,
        // The list can have grown since its first page.
        (true, Some(_)) => 2 * SORTED_MAX,
    };
    let mut items = in_store_order::<R>(call, table, cursor, limit).await?;
    let is_whole = items.last().is_none_or(|item| item.next.is_none());
    if last.is_some() && !is_whole {
        return Err(refuse_with(
            KmsException::InvalidMarker,
            "Too many resources were created during this export. Start it again.",
        ));
    }
    if may_sort && is_whole {
        let skipped = items
            .iter()
            .filter(|_| last.is_none())
            .map(|item| item.skipped)
            .sum();
        let named = items
            .into_iter()
            .filter_map(|item| item.record)
            .map(|record| (name_of(&record.record), record));
        let sorted: BTreeMap<String, _> = named
            .filter(|(name, _)| Some(name.as_str()) > last)
            .collect();
        items = sorted
            .into_iter()
            .map(|(name, record)| Item {
                record: Some(record),
                skipped: 0,
                next: Some(After::Name { name }),
            })
            .collect();
        items.push(Item {
            record: None,
            skipped: 0,
            next: None,
        });
        if let Some(first) = items.first_mut() {
            first.skipped = skipped;
        }
    }
    items.truncate(page.room());
    Ok(items)
}

async fn in_store_order<R: Record>(
    call: &Call<'_>,
    table: Table,
    mut cursor: Option<Cursor>,
    limit: usize,
) -> Result<Vec<Item<R>>, Failure> {
    let leading = [call.caller.account.as_str(), call.region.as_str()].map(str::as_bytes);
    let mut items = Vec::new();
    loop {
        if items.len().is_multiple_of(RECORDS_AT_ONCE) {
            aside().await;
        }
        // One entry can fill a page, so each needs its own cursor.
        let mut listed = call
            .core
            .records
            .list_readable(table, &leading, cursor.as_ref(), 1)?;
        cursor = listed.next;
        items.push(Item {
            record: listed.records.pop(),
            skipped: listed.skipped,
            next: cursor.as_ref().map(After::of),
        });
        if cursor.is_none() || items.len() >= limit {
            return Ok(items);
        }
    }
}
