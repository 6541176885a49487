//! Multipart uploads in `index.db`.

use rusqlite::{Connection, OptionalExtension, params};
use strongroom_base::UnixMillis;

use super::content::{self, Segments, encoded};
use crate::store::{StoreError, StoredPart, Upload};

pub(super) fn create(
    database: &Connection,
    bucket: i64,
    upload: &Upload,
) -> Result<(), StoreError> {
    let insert = "INSERT INTO uploads(id, bucket, key, upload) VALUES(?1, ?2, ?3, ?4)";
    let key = upload.key.as_bytes();
    let row = params![upload.id, bucket, key, encoded(upload)];
    database.prepare_cached(insert)?.execute(row)?;
    Ok(())
}

pub(super) fn find(
    database: &Connection,
    bucket: &str,
    key: &str,
    id: &str,
) -> Result<Upload, StoreError> {
    let find = "SELECT upload FROM uploads AS u JOIN buckets AS b ON b.number=u.bucket
         WHERE u.id=?1 AND u.key=?2 AND b.name=?3";
    let mut find = database.prepare_cached(find)?;
    let found = find.query_row(params![id, key.as_bytes(), bucket], |row| {
        row.get::<_, Vec<u8>>(0)
    });
    let found = found.optional()?.ok_or(StoreError::NoSuchUpload)?;
    minicbor::decode(&found).map_err(|_| StoreError::Corrupt("an upload"))
}

/// Returns the row number of an upload in progress.
fn number(database: &Connection, id: &str) -> Result<i64, StoreError> {
    let mut number = database.prepare_cached("SELECT number FROM uploads WHERE id=?1")?;
    let number = number.query_row([id], |row| row.get(0)).optional()?;
    number.ok_or(StoreError::NoSuchUpload)
}

pub(super) fn put_part(
    database: &Connection,
    id: &str,
    part: &StoredPart,
    segments: &Segments,
) -> Result<(), StoreError> {
    let upload = number(database, id)?;
    remove_part(database, upload, part.number)?;
    let content = content::insert(database, segments)?;
    let insert = "INSERT INTO parts(upload, number, modified, size, etag, checksum, content)
         VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7)";
    database.prepare_cached(insert)?.execute(params![
        upload,
        part.number,
        part.modified.0,
        part.size.cast_signed(),
        part.etag,
        part.checksum,
        content,
    ])?;
    Ok(())
}

/// Removes the part with this number, if it exists.
fn remove_part(database: &Connection, upload: i64, number: u16) -> Result<(), StoreError> {
    let delete = "DELETE FROM parts WHERE upload=?1 AND number=?2 RETURNING content";
    let mut delete = database.prepare_cached(delete)?;
    let dropped = delete.query_row(params![upload, number], |row| row.get(0));
    match dropped.optional()? {
        Some(content) => content::release(database, content),
        None => Ok(()),
    }
}

pub(super) fn parts(
    database: &Connection,
    id: &str,
    after: u16,
    max: usize,
) -> Result<Vec<StoredPart>, StoreError> {
    let select = "SELECT number, etag, modified, size, checksum FROM parts
         WHERE upload=?1 AND number>?2 ORDER BY number LIMIT ?3";
    let mut select = database.prepare_cached(select)?;
    let max = i64::try_from(max).unwrap_or(i64::MAX);
    let found = select.query_map(params![number(database, id)?, after, max], |row| {
        Ok(StoredPart {
            number: row.get(0)?,
            etag: row.get(1)?,
            modified: UnixMillis(row.get(2)?),
            size: row.get::<_, i64>(3)?.cast_unsigned(),
            checksum: row.get(4)?,
        })
    })?;
    Ok(found.collect::<Result<_, _>>()?)
}

/// Removes an upload, and joins `parts` and `tail` into one content. Fails if a part has changed
/// since it was listed.
pub(super) fn complete(
    database: &Connection,
    id: &str,
    parts: &[StoredPart],
    tail: Segments,
) -> Result<i64, StoreError> {
    let upload = number(database, id)?;
    let take = "DELETE FROM parts WHERE upload=?1 AND number=?2 AND etag=?3 RETURNING content";
    let mut take = database.prepare_cached(take)?;
    let mut segments = Segments::default();
    for part in parts {
        let taken = take.query_row(params![upload, part.number, part.etag], |row| row.get(0));
        // The part was uploaded again concurrently.
        let taken = taken.optional()?.ok_or(StoreError::NoSuchPart)?;
        let taken = content::take(database, taken)?;
        taken.check_size(part.size)?;
        segments.0.extend(taken.0);
    }
    segments.0.extend(tail.0);
    abort(database, id)?;
    content::insert(database, &segments)
}

pub(super) fn abort(database: &Connection, id: &str) -> Result<(), StoreError> {
    let upload = number(database, id)?;
    for statement in [
        "UPDATE contents SET users=users-1 WHERE number IN (SELECT content FROM parts WHERE upload=?1)",
        "DELETE FROM parts WHERE upload=?1",
        "DELETE FROM uploads WHERE number=?1",
    ] {
        database.prepare_cached(statement)?.execute([upload])?;
    }
    Ok(())
}
