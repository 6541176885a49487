//! Objects and their versions in `index.db`.

use std::sync::Arc;

use rusqlite::{Connection, OptionalExtension, Row, params};
use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_base::UnixMillis;

use super::buckets::Buckets;
use super::content::{self, INLINE, Segment, Segments, encoded};
use super::tombstones;
use crate::store::{
    Attributes, Condition, Data, DeleteCondition, DeleteResult, ListedObject, Lookup, NULL_VERSION,
    StoreError, StoredObject, WriteResult,
};

/// Builds a query for the key `?2` in the bucket named `?1`.
macro_rules! find {
    ($which:literal) => {
        concat!(
            "SELECT o.version, o.etag, o.modified, o.size, o.attributes, o.content, o.here, c.segments
             FROM buckets AS b JOIN objects AS o ON o.bucket=b.number LEFT JOIN contents AS c ON c.number=o.content
             WHERE b.name=?1 AND o.key=?2 ",
            $which
        )
    };
}

/// The row of a new object.
pub(super) struct Object {
    pub(super) bucket: Bucket,
    pub(super) key: String,
    /// The version ID, used if versioning is enabled.
    pub(super) version: String,
    pub(super) modified: UnixMillis,
    pub(super) size: u64,
    pub(super) etag: String,
    pub(super) attributes: Attributes,
    pub(super) condition: Condition,
}

/// The latest version or delete marker of a key.
struct Latest {
    number: i64,
    content: Option<i64>,
    has_version: bool,
}

fn latest(database: &Connection, bucket: i64, key: &[u8]) -> Result<Option<Latest>, StoreError> {
    let select = "SELECT number, content, version IS NOT NULL FROM objects
         WHERE bucket=?1 AND key=?2 ORDER BY number DESC LIMIT 1";
    let latest = database
        .prepare_cached(select)?
        .query_row(params![bucket, key], |row| {
            Ok(Latest {
                number: row.get(0)?,
                content: row.get(1)?,
                has_version: row.get(2)?,
            })
        });
    Ok(latest.optional()?)
}

/// Returns the versioning state that applies to a write. The state at admission is stale after a
/// slow upload or a restore of the server, so the state that preserves the most data wins.
fn effective(admitted: Versioning, recorded: Versioning, latest: Option<&Latest>) -> Versioning {
    match (admitted, recorded, latest) {
        (Versioning::Enabled, ..) | (_, Versioning::Enabled, _) => Versioning::Enabled,
        (Versioning::Suspended, ..) | (_, Versioning::Suspended, _) => Versioning::Suspended,
        (
            ..,
            Some(Latest {
                has_version: true, ..
            }),
        ) => Versioning::Enabled,
        (.., Some(Latest { content: None, .. })) => Versioning::Suspended,
        _ => Versioning::Never,
    }
}

/// Maps a version ID to its column value: the null version is SQL NULL.
fn column(version: &str) -> Option<&str> {
    Some(version).filter(|version| *version != NULL_VERSION)
}

/// Returns the row number of a version. Row numbers increase in order of creation.
pub(super) fn number(
    database: &Connection,
    bucket: i64,
    key: &[u8],
    version: &str,
) -> Result<Option<i64>, StoreError> {
    // Only `=` can use the partial index of version IDs.
    let number = match column(version) {
        Some(_) => "SELECT number FROM objects WHERE bucket=?1 AND key=?2 AND version=?3",
        None => "SELECT number FROM objects WHERE bucket=?1 AND key=?2 AND version IS ?3",
    };
    let mut number = database.prepare_cached(number)?;
    let number = number.query_row(params![bucket, key, column(version)], |row| row.get(0));
    Ok(number.optional()?)
}

/// Looks up a version of a key, or the latest one. `data` builds the reader for its content.
pub(super) fn find(
    database: &Connection,
    bucket: &str,
    key: &str,
    version: Option<&str>,
    data: impl FnOnce(i64, Segments) -> Arc<dyn Data>,
) -> Result<Lookup, StoreError> {
    let key = key.as_bytes();
    let (mut latest, mut named);
    let mut rows = match version {
        None => {
            latest = database.prepare_cached(find!("ORDER BY o.number DESC LIMIT 1"))?;
            latest.query(params![bucket, key])?
        }
        Some(version) => {
            named = database.prepare_cached(match column(version) {
                Some(_) => find!("AND o.version=?3"),
                None => find!("AND o.version IS ?3"),
            })?;
            named.query(params![bucket, key, column(version)])?
        }
    };
    match rows.next()? {
        None => Ok(Lookup::Missing),
        Some(row) => read(row, data),
    }
}

/// Decodes an object or delete marker. Blobs are decoded straight from SQLite's buffer.
fn read(
    row: &Row<'_>,
    data: impl FnOnce(i64, Segments) -> Arc<dyn Data>,
) -> Result<Lookup, StoreError> {
    let version: Option<String> = row.get(0)?;
    let version = version.unwrap_or_else(|| NULL_VERSION.to_owned());
    let Some(content) = row.get(5)? else {
        return Ok(Lookup::DeleteMarker(version));
    };
    let blob = |column| {
        row.get_ref(column)?
            .as_blob()
            .map_err(rusqlite::Error::from)
    };
    let corrupt = |_| StoreError::Corrupt("the attributes of an object");
    let segments = match content {
        INLINE => Segments(vec![Segment::Inline(blob(6)?.to_vec())]),
        _ => Segments::decode(blob(7)?)?,
    };
    let size = row.get::<_, i64>(3)?.cast_unsigned();
    segments.check_size(size)?;
    Ok(Lookup::Object(Box::new(StoredObject {
        version,
        etag: row.get(1)?,
        modified: UnixMillis(row.get(2)?),
        size,
        stored_size: segments.bytes(),
        attributes: minicbor::decode(blob(4)?).map_err(corrupt)?,
        data: data(content, segments),
        may_have_other_key: false,
    })))
}

/// The content of a new object.
pub(super) enum ObjectData {
    /// Segments that the index does not reference yet.
    New(Segments),
    /// The number of a row in `contents`.
    Existing(i64),
}

impl ObjectData {
    /// Returns the values of the columns `content` and `here`.
    fn into_columns(self, database: &Connection) -> Result<(i64, Option<Vec<u8>>), StoreError> {
        match self {
            Self::Existing(content) => Ok((content, None)),
            Self::New(mut segments) => match segments.0.as_mut_slice() {
                [Segment::Inline(bytes)] => Ok((INLINE, Some(std::mem::take(bytes)))),
                _ => Ok((content::insert(database, &segments)?, None)),
            },
        }
    }
}

/// Writes an object, which becomes the current one of its key.
pub(super) fn write(
    database: &Connection,
    buckets: &Buckets,
    object: &Object,
    data: ObjectData,
) -> Result<WriteResult, StoreError> {
    let (bucket, key) = (
        buckets.bind(database, &object.bucket)?,
        object.key.as_bytes(),
    );
    let latest = latest(database, bucket.number, key)?;
    if object.condition != Condition::default() {
        let current = describe(database, latest.as_ref().map(|it| it.number))?;
        object
            .condition
            .check(current.as_ref().map(|it| it.etag.as_str()))?;
    }
    let versioning = effective(object.bucket.versioning, bucket.versioning, latest.as_ref());
    let version = (versioning == Versioning::Enabled).then_some(object.version.as_str());
    match latest {
        Some(latest) if versioning == Versioning::Never => {
            overwrite(database, &latest, object, data)?
        }
        Some(_) => {
            retire_current(database, bucket.number, key, version)?;
            insert(database, bucket.number, version, object, data)?;
        }
        None => insert(database, bucket.number, version, object, data)?,
    }
    Ok(WriteResult {
        etag: object.etag.clone(),
        version: (versioning != Versioning::Never)
            .then(|| version.unwrap_or(NULL_VERSION).to_owned()),
        modified: object.modified,
    })
}

fn insert(
    database: &Connection,
    bucket: i64,
    version: Option<&str>,
    object: &Object,
    data: ObjectData,
) -> Result<(), StoreError> {
    let key = object.key.as_bytes();
    let (content, here) = data.into_columns(database)?;
    let insert = "INSERT INTO objects(bucket, key, version, current, modified, size, etag, content, attributes, here)
         VALUES(?1, ?2, ?3, 1, ?4, ?5, ?6, ?7, ?8, ?9)";
    database.prepare_cached(insert)?.execute(params![
        bucket,
        key,
        version,
        object.modified.0,
        object.size.cast_signed(),
        object.etag,
        content,
        encoded(&object.attributes),
        here,
    ])?;
    Ok(())
}

/// Updates an unversioned object's row in place, which leaves the SQL indexes untouched.
fn overwrite(
    database: &Connection,
    latest: &Latest,
    object: &Object,
    data: ObjectData,
) -> Result<(), StoreError> {
    content::release(database, latest.content.unwrap_or(INLINE))?;
    let (content, here) = data.into_columns(database)?;
    let overwrite = "UPDATE objects SET modified=?2, size=?3, etag=?4, content=?5, attributes=?6, here=?7 WHERE number=?1";
    database.prepare_cached(overwrite)?.execute(params![
        latest.number,
        object.modified.0,
        object.size.cast_signed(),
        object.etag,
        content,
        encoded(&object.attributes),
        here,
    ])?;
    Ok(())
}

/// Returns the object in row `number`, unless that is a delete marker.
fn describe(
    database: &Connection,
    number: Option<i64>,
) -> Result<Option<ListedObject>, StoreError> {
    let select =
        "SELECT key, etag, modified, size FROM objects WHERE number=?1 AND content IS NOT NULL";
    let object = database.prepare_cached(select)?.query_row([number], listed);
    Ok(object.optional()?)
}

/// Reads the columns `key, etag, modified, size`.
pub(super) fn listed(row: &Row<'_>) -> rusqlite::Result<ListedObject> {
    Ok(ListedObject {
        key: String::from_utf8(row.get(0)?).unwrap_or_default(),
        etag: row.get(1)?,
        modified: UnixMillis(row.get(2)?),
        size: row.get::<_, i64>(3)?.cast_unsigned(),
    })
}

/// Marks the current version as noncurrent. If the next version is null, this also removes the
/// existing null version.
fn retire_current(
    database: &Connection,
    bucket: i64,
    key: &[u8],
    version: Option<&str>,
) -> Result<(), StoreError> {
    if version.is_none()
        && let Some(null) = number(database, bucket, key, NULL_VERSION)?
    {
        remove(database, null)?;
    }
    let retire = "UPDATE objects SET current=0 WHERE bucket=?1 AND key=?2 AND current=1";
    database
        .prepare_cached(retire)?
        .execute(params![bucket, key])?;
    Ok(())
}

/// Removes the row `number`, and returns whether it was a delete marker.
fn remove(database: &Connection, number: i64) -> Result<bool, StoreError> {
    let mut remove =
        database.prepare_cached("DELETE FROM objects WHERE number=?1 RETURNING content")?;
    let content: Option<i64> = remove.query_row([number], |row| row.get(0))?;
    if let Some(content) = content {
        content::release(database, content)?;
    }
    Ok(content.is_none())
}

/// An owned [`DeleteRequest`](crate::store::DeleteRequest) with its time.
pub(super) struct Deletion {
    pub(super) bucket: Bucket,
    pub(super) key: String,
    pub(super) version: Option<String>,
    pub(super) marker: String,
    pub(super) condition: DeleteCondition,
    pub(super) now: UnixMillis,
}

/// Deletes an object or a version, or inserts a delete marker.
pub(super) fn delete(
    database: &Connection,
    buckets: &Buckets,
    deletion: &Deletion,
) -> Result<DeleteResult, StoreError> {
    let row = buckets.bind(database, &deletion.bucket)?;
    let (bucket, key) = (row.number, deletion.key.as_bytes());
    if let Some(version) = &deletion.version {
        return delete_version(database, bucket, key, version, &deletion.condition);
    }
    let latest = latest(database, bucket, key)?;
    let current = describe(database, latest.as_ref().map(|it| it.number))?;
    deletion.condition.check(current.as_ref())?;
    let version = match effective(deletion.bucket.versioning, row.versioning, latest.as_ref()) {
        Versioning::Never => {
            if let Some(latest) = latest {
                remove(database, latest.number)?;
                promote(database, bucket, key)?;
            }
            return Ok(DeleteResult::default());
        }
        Versioning::Enabled => Some(deletion.marker.as_str()),
        Versioning::Suspended => None,
    };
    retire_current(database, bucket, key, version)?;
    let mark =
        "INSERT INTO objects(bucket, key, version, current, modified, size, etag, attributes)
         VALUES(?1, ?2, ?3, 0, ?4, 0, '', x'')";
    let now = deletion.now.0;
    database
        .prepare_cached(mark)?
        .execute(params![bucket, key, version, now])?;
    Ok(DeleteResult {
        version: Some(version.unwrap_or(NULL_VERSION).to_owned()),
        is_marker: true,
    })
}

fn delete_version(
    database: &Connection,
    bucket: i64,
    key: &[u8],
    version: &str,
    condition: &DeleteCondition,
) -> Result<DeleteResult, StoreError> {
    let number = number(database, bucket, key, version)?;
    condition.check(describe(database, number)?.as_ref())?;
    let mut is_marker = false;
    if let Some(number) = number {
        is_marker = remove(database, number)?;
        tombstones::insert(database, bucket, key, version, number)?;
        promote(database, bucket, key)?;
    }
    Ok(DeleteResult {
        version: Some(version.to_owned()),
        is_marker,
    })
}

/// Makes the latest remaining version current, unless it is a delete marker.
fn promote(database: &Connection, bucket: i64, key: &[u8]) -> Result<(), StoreError> {
    let promote = "UPDATE objects SET current=1 WHERE content IS NOT NULL AND number=
         (SELECT number FROM objects WHERE bucket=?1 AND key=?2 ORDER BY number DESC LIMIT 1)";
    database
        .prepare_cached(promote)?
        .execute(params![bucket, key])?;
    Ok(())
}

/// Changes the attributes of `stored`, and never those of an object that has replaced it. Returns
/// its row number.
pub(super) fn change(
    database: &Connection,
    bucket: i64,
    key: &str,
    stored: &StoredObject,
    change: impl FnOnce(&mut Attributes),
) -> Result<i64, StoreError> {
    let number = number(database, bucket, key.as_bytes(), &stored.version)?;
    let number = number.ok_or(StoreError::Replaced)?;
    let find = "SELECT attributes FROM objects WHERE number=?1 AND content IS NOT NULL";
    let found = database
        .prepare_cached(find)?
        .query_row([number], |row| row.get(0));
    let attributes: Vec<u8> = found.optional()?.ok_or(StoreError::Replaced)?;
    let mut attributes: Attributes = minicbor::decode(&attributes)
        .map_err(|_| StoreError::Corrupt("the attributes of an object"))?;
    if attributes.envelope != stored.attributes.envelope {
        return Err(StoreError::Replaced);
    }
    change(&mut attributes);
    let set = "UPDATE objects SET attributes=?2 WHERE number=?1";
    database
        .prepare_cached(set)?
        .execute(params![number, encoded(&attributes)])?;
    Ok(number)
}

/// Replaces the stored bytes of the object in row `number`. Its readers keep the former ones.
pub(super) fn replace_content(
    database: &Connection,
    number: i64,
    segments: Segments,
) -> Result<(), StoreError> {
    let mut former = database.prepare_cached("SELECT content FROM objects WHERE number=?1")?;
    content::release(database, former.query_row([number], |row| row.get(0))?)?;
    let (content, here) = ObjectData::New(segments).into_columns(database)?;
    let replace = "UPDATE objects SET content=?2, here=?3 WHERE number=?1";
    database
        .prepare_cached(replace)?
        .execute(params![number, content, here])?;
    Ok(())
}
