//! The positions of recently deleted versions, so that a listing can continue after one of them.
//! Only a digest of key and version is kept.

use rusqlite::{Connection, OptionalExtension, params};
use strongroom_crypto::digest::sha256;

use crate::store::StoreError;

/// The number of most recent deletions that are remembered.
const TOMBSTONES_MAX: i64 = 250_000;

pub(super) fn insert(
    database: &Connection,
    bucket: i64,
    key: &[u8],
    version: &str,
    position: i64,
) -> Result<(), StoreError> {
    let insert = "INSERT OR REPLACE INTO tombstones(digest, position) VALUES(?1, ?2)";
    let digest = digest(bucket, key, version);
    let number = database
        .prepare_cached(insert)?
        .insert(params![digest, position])?;
    let mut expire = database.prepare_cached("DELETE FROM tombstones WHERE number<=?1")?;
    expire.execute([number.saturating_sub(TOMBSTONES_MAX)])?;
    Ok(())
}

pub(super) fn position(
    database: &Connection,
    bucket: i64,
    key: &[u8],
    version: &str,
) -> Result<Option<i64>, StoreError> {
    let mut select = database.prepare_cached("SELECT position FROM tombstones WHERE digest=?1")?;
    let position = select.query_row([digest(bucket, key, version)], |row| row.get(0));
    Ok(position.optional()?)
}

fn digest(bucket: i64, key: &[u8], version: &str) -> [u8; 32] {
    // The separator does not occur in UTF-8.
    sha256(&[&bucket.to_be_bytes(), key, &[0xff], version.as_bytes()])
}
