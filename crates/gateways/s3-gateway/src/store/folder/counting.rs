//! Reads the envelopes of all versions of a bucket. Each page is a transaction of its own, so a large
//! bucket does not keep the write-ahead log from being reset.

use std::sync::Arc;

use rusqlite::{Connection, params};
use strongroom_aws::s3::admission::Bucket;

use super::buckets;
use super::database::Readers;
use crate::store::{Attributes, PAGE_ENTRIES_MAX, StoreError, Tally};

/// The key and number of a row. Neither changes while the version exists.
type Position = (Vec<u8>, i64);

pub(super) async fn count(
    readers: &Arc<Readers>,
    bucket: &Bucket,
    tally: &mut Tally,
) -> Result<(), StoreError> {
    let mut after = Some(Position::default());
    while let Some(start) = after.take() {
        let bucket = bucket.clone();
        let read = move |database: &Connection| page(database, &bucket, &start);
        for (position, attributes) in readers.read(read).await? {
            match minicbor::decode::<Attributes>(&attributes) {
                Ok(attributes) => tally.add_version(&attributes.envelope),
                Err(_) => tally.add_unreadable(),
            }
            after = Some(position);
        }
    }
    Ok(())
}

/// Returns the next versions with their encoded attributes. Delete markers have no content.
fn page(
    database: &Connection,
    bucket: &Bucket,
    (key, number): &Position,
) -> Result<Vec<(Position, Vec<u8>)>, StoreError> {
    let bucket = buckets::require_whole(database, bucket)?;
    let select = "SELECT key, number, attributes FROM objects
         WHERE bucket=?1 AND (key, number)>(?2, ?3) AND content IS NOT NULL
         ORDER BY key, number LIMIT ?4";
    let mut select = database.prepare_cached(select)?;
    let limit = i64::try_from(PAGE_ENTRIES_MAX).unwrap_or(i64::MAX);
    let rows = select.query_map(params![bucket, key, number, limit], |row| {
        Ok(((row.get(0)?, row.get(1)?), row.get(2)?))
    })?;
    Ok(rows.collect::<Result<_, _>>()?)
}
