//! Listings of objects, versions and uploads. The cost of a page depends on its number of entries,
//! not on the size of the bucket or the number of keys under a common prefix.

use rusqlite::{Connection, OptionalExtension, params};
use strongroom_aws::s3::{Code, Error};

use super::objects::{self, listed};
use super::tombstones;
use crate::store::{
    Entry, ListOptions, ListedObject, ListedVersion, NULL_VERSION, PAGE_ENTRIES_MAX, Page,
    PageMarker, StoreError, Upload,
};

/// The initial number of rows to fetch when a delimiter may collapse them into one entry.
const ROWS_MIN: usize = 16;
/// Sorts after every key, because UTF-8 never contains this byte.
const AFTER_ALL_KEYS: &[u8] = &[0xff];

/// A position in a listing: at `key`, and after the item `id` of that key if `id` is not empty.
#[derive(Clone)]
struct Position {
    key: Vec<u8>,
    id: String,
}

impl Position {
    fn at(key: Vec<u8>) -> Self {
        let id = String::new();
        Self { key, id }
    }
}

/// An item that is listed in key order.
trait Item {
    fn key(&self) -> &str;
    /// Returns the ID that distinguishes items with the same key.
    fn id(&self) -> Option<&str> {
        None
    }
    /// Returns the position that follows this item.
    fn next_position(&self) -> Position;
}

impl Item for ListedObject {
    fn key(&self) -> &str {
        &self.key
    }

    fn next_position(&self) -> Position {
        Position::at(next_key(&self.key))
    }
}

impl Item for Upload {
    fn id(&self) -> Option<&str> {
        Some(&self.id)
    }

    fn key(&self) -> &str {
        &self.key
    }

    fn next_position(&self) -> Position {
        Position {
            key: self.key.clone().into_bytes(),
            id: self.id.clone(),
        }
    }
}

pub(super) fn objects(
    database: &Connection,
    options: &ListOptions,
) -> Result<Page<ListedObject>, StoreError> {
    let select = "SELECT key, etag, modified, size FROM objects
         WHERE bucket=?1 AND current=1 AND key>=?2 AND key<?3 ORDER BY key LIMIT ?4";
    let mut select = database.prepare_cached(select)?;
    let bucket = number(database, &options.bucket)?;
    page(options, start(options), |from, end, rows| {
        let rows = i64::try_from(rows).unwrap_or(i64::MAX);
        let found = select.query_map(params![bucket, from.key, end, rows], listed)?;
        Ok(found.collect::<Result<_, _>>()?)
    })
}

pub(super) fn uploads(
    database: &Connection,
    options: &ListOptions,
    upload_after: &str,
) -> Result<Page<Upload>, StoreError> {
    let select = "SELECT upload FROM uploads
         WHERE bucket=?1 AND (key, id)>(?2, ?3) AND key<?4 ORDER BY key, id LIMIT ?5";
    let mut select = database.prepare_cached(select)?;
    let bucket = number(database, &options.bucket)?;
    let from = match &options.after {
        PageMarker::Key(key) if !upload_after.is_empty() && *key >= options.prefix => Position {
            key: key.clone().into_bytes(),
            id: upload_after.to_owned(),
        },
        _ => start(options),
    };
    page(options, from, |from, end, rows| {
        let rows = i64::try_from(rows).unwrap_or(i64::MAX);
        let found = params![bucket, from.key, from.id, end, rows];
        let found = select.query_map(found, |row| row.get::<_, Vec<u8>>(0))?;
        let corrupt = |_| StoreError::Corrupt("an upload");
        let read = |upload: rusqlite::Result<Vec<u8>>| minicbor::decode(&upload?).map_err(corrupt);
        found.map(read).collect()
    })
}

/// A version with its row number, which orders the versions of a key.
struct NumberedVersion {
    version: ListedVersion,
    number: i64,
}

impl Item for NumberedVersion {
    fn id(&self) -> Option<&str> {
        Some(&self.version.version)
    }

    fn key(&self) -> &str {
        &self.version.object.key
    }

    fn next_position(&self) -> Position {
        Position {
            key: self.key().as_bytes().to_vec(),
            id: self.number.to_string(),
        }
    }
}

pub(super) fn versions(
    database: &Connection,
    options: &ListOptions,
    version_after: &str,
) -> Result<Page<ListedVersion>, StoreError> {
    let select = "SELECT o.key, o.etag, o.modified, o.size, o.version, o.content IS NULL, o.number,
         o.number=(SELECT max(number) FROM objects WHERE bucket=o.bucket AND key=o.key)
         FROM objects AS o WHERE o.bucket=?1 AND o.key>=?2 AND (o.key>?2 OR o.number<?3) AND o.key<?4
         ORDER BY o.key, o.number DESC LIMIT ?5";
    let mut select = database.prepare_cached(select)?;
    let bucket = number(database, &options.bucket)?;
    let from = match &options.after {
        PageMarker::Key(key) if !version_after.is_empty() && *key >= options.prefix => {
            let key = key.as_bytes().to_vec();
            let id = version_position(database, bucket, &key, version_after)?.to_string();
            Position { key, id }
        }
        _ => start(options),
    };
    let page = page(options, from, |from, end, rows| {
        let rows = i64::try_from(rows).unwrap_or(i64::MAX);
        // Without an ID, start at the key's latest version.
        let before = from.id.parse().unwrap_or(i64::MAX);
        let found = select.query_map(params![bucket, from.key, before, end, rows], |row| {
            let version: Option<String> = row.get(4)?;
            Ok(NumberedVersion {
                version: ListedVersion {
                    version: version.unwrap_or_else(|| NULL_VERSION.to_owned()),
                    is_latest: row.get(7)?,
                    is_marker: row.get(5)?,
                    object: listed(row)?,
                },
                number: row.get(6)?,
            })
        })?;
        Ok(found.collect::<Result<_, _>>()?)
    })?;
    Ok(page.filter_map(|numbered| Some(numbered.version)))
}

/// Returns the position of the version that a marker names, even if it has been deleted.
fn version_position(
    database: &Connection,
    bucket: i64,
    key: &[u8],
    version: &str,
) -> Result<i64, StoreError> {
    if let Some(number) = objects::number(database, bucket, key, version)? {
        return Ok(number);
    }
    match tombstones::position(database, bucket, key, version)? {
        Some(position) => Ok(position),
        // An unversioned object leaves no tombstone, and has no older versions.
        None if version == NULL_VERSION => Ok(0),
        None => Err(StoreError::Client(Error::new(
            Code::InvalidArgument,
            "The version-id-marker is unknown or has expired. Start the listing again.",
        ))),
    }
}

/// Returns a bucket's row number, or 0, which matches nothing, if it has no row yet.
fn number(database: &Connection, bucket: &str) -> Result<i64, StoreError> {
    let mut number = database.prepare_cached("SELECT number FROM buckets WHERE name=?1")?;
    let number = number.query_row([bucket], |row| row.get(0)).optional()?;
    Ok(number.unwrap_or_default())
}

fn start(options: &ListOptions) -> Position {
    let after = match &options.after {
        PageMarker::Start => Vec::new(),
        PageMarker::Key(key) => next_key(key),
        PageMarker::Prefix(prefix) => prefix_end(prefix),
    };
    Position::at(after.max(options.prefix.clone().into_bytes()))
}

/// Builds a page. `fetch` receives a start position, an exclusive end key and a row limit.
fn page<T: Item>(
    options: &ListOptions,
    mut from: Position,
    mut fetch: impl FnMut(&Position, &[u8], usize) -> Result<Vec<T>, StoreError>,
) -> Result<Page<T>, StoreError> {
    let max = options.max.min(PAGE_ENTRIES_MAX);
    let end = match options.prefix.as_str() {
        "" => AFTER_ALL_KEYS.to_vec(),
        prefix => prefix_end(prefix),
    };
    let mut rows = match options.delimiter.as_str() {
        "" => max.saturating_add(1),
        _ => ROWS_MIN,
    };
    let mut entries = Vec::new();
    let (mut next, mut next_id) = (None, None);
    if max == 0 {
        return Ok(Page {
            entries,
            next,
            next_id,
        });
    }
    loop {
        let found = fetch(&from, &end, rows)?;
        let is_last = found.len() < rows;
        let mut ended_in_prefix = false;
        for item in found {
            if let Some(PageMarker::Prefix(prefix)) = &next
                && item.key().starts_with(prefix)
            {
                ended_in_prefix = true;
                continue;
            }
            if entries.len() == max {
                return Ok(Page {
                    entries,
                    next,
                    next_id,
                });
            }
            ended_in_prefix = false;
            from = item.next_position();
            if let Some(prefix) = options.common_prefix(item.key()) {
                from = Position::at(prefix_end(prefix));
                next = Some(PageMarker::Prefix(prefix.to_owned()));
                next_id = None;
                entries.push(Entry::Prefix(prefix.to_owned()));
            } else {
                next = Some(PageMarker::Key(item.key().to_owned()));
                next_id = item.id().map(str::to_owned);
                entries.push(Entry::Item(item));
            }
        }
        if is_last {
            break;
        }
        // If one common prefix covered the rest of the batch, the next ones are probably large too.
        rows = match ended_in_prefix {
            true => ROWS_MIN,
            false => rows
                .saturating_mul(2)
                .min(max.saturating_add(1))
                .max(ROWS_MIN),
        };
    }
    Ok(Page {
        entries,
        next: None,
        next_id: None,
    })
}

/// Returns the smallest key greater than `key`.
fn next_key(key: &str) -> Vec<u8> {
    let mut next = key.as_bytes().to_vec();
    next.push(0);
    next
}

/// Returns the smallest byte string greater than every key that begins with `prefix`.
fn prefix_end(prefix: &str) -> Vec<u8> {
    let mut end = prefix.as_bytes().to_vec();
    // UTF-8 never ends in 0xff, so this cannot overflow.
    match end.last_mut() {
        Some(last) => *last = last.saturating_add(1),
        None => end = AFTER_ALL_KEYS.to_vec(),
    }
    end
}
