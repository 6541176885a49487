//! Buckets in `index.db`. Each is bound to the ID that its server assigned, so a bucket with the
//! same name and another ID can neither read nor remove its contents.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quick_cache::sync::Cache;
use rusqlite::{Connection, OptionalExtension, params};
use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_base::memory;

use crate::store::{Binding, StoreError};

/// The number of buckets whose binding is cached.
const VERIFIED_MAX: usize = 10_000;

const MARK_PARTIAL: &str = "INSERT OR IGNORE INTO partial_buckets(id) VALUES(?1)";
const UNMARK_PARTIAL: &str = "DELETE FROM partial_buckets WHERE id=?1";

/// The in-memory state of the buckets.
pub(super) struct Buckets {
    /// IDs of deleted buckets: a write that was admitted before the deletion must fail.
    closed: Mutex<BTreeSet<String>>,
    /// The IDs found in the database, by bucket name.
    verified: Cache<String, String>,
}

/// A row of `buckets`.
pub(super) struct Row {
    pub(super) number: i64,
    pub(super) versioning: Versioning,
    id: String,
    has_owner: bool,
}

impl Buckets {
    pub(super) fn new() -> Self {
        Self {
            closed: Mutex::default(),
            verified: Cache::new(memory::scale(VERIFIED_MAX)),
        }
    }

    pub(super) fn is_verified(&self, bucket: &Bucket) -> bool {
        self.verified
            .get(&bucket.name)
            .is_some_and(|id| id == bucket.id)
    }

    /// Fails if the name holds the contents of another bucket.
    pub(super) fn verify(&self, database: &Connection, bucket: &Bucket) -> Result<(), StoreError> {
        match find(database, &bucket.name)? {
            Some(row) if row.id == bucket.id => self.verified.insert(bucket.name.clone(), row.id),
            Some(row) if is_in_use(database, row.number)? => return Err(StoreError::ForeignBucket),
            _ => {}
        }
        Ok(())
    }

    /// Returns the bucket's row for a write, and creates it if necessary.
    pub(super) fn bind(&self, database: &Connection, bucket: &Bucket) -> Result<Row, StoreError> {
        if self.closed().contains(&bucket.id) {
            return Err(StoreError::NoSuchBucket);
        }
        match find(database, &bucket.name)? {
            Some(row) if row.id == bucket.id && row.has_owner => return Ok(row),
            Some(row) if row.id == bucket.id => {}
            Some(row) if is_in_use(database, row.number)? => {
                return Err(StoreError::ForeignBucket);
            }
            _ => {
                database.execute(MARK_PARTIAL, [&bucket.id])?;
            }
        }
        self.verified.remove(&bucket.name);
        let upsert = "INSERT INTO buckets(name, id, account, region, versioning)
             VALUES(?1, ?2, ?3, ?4, ?5)
             ON CONFLICT(name) DO UPDATE SET id=?2, account=?3, region=?4, versioning=?5";
        let versioning = encode(bucket.versioning);
        let row = params![
            bucket.name,
            bucket.id,
            bucket.account,
            bucket.region,
            versioning
        ];
        database.execute(upsert, row)?;
        find(database, &bucket.name)?.ok_or(StoreError::NoSuchBucket)
    }

    /// Binds a bucket that the server has just created. It has no objects elsewhere.
    pub(super) fn create(&self, database: &Connection, bucket: &Bucket) -> Result<(), StoreError> {
        self.bind(database, bucket)?;
        database.execute(UNMARK_PARTIAL, [&bucket.id])?;
        Ok(())
    }

    pub(super) fn set_versioning(
        &self,
        database: &Connection,
        bucket: &Bucket,
        versioning: Versioning,
    ) -> Result<(), StoreError> {
        let number = self.bind(database, bucket)?.number;
        let update = "UPDATE buckets SET versioning=?2 WHERE number=?1";
        database.execute(update, [number, encode(versioning)])?;
        Ok(())
    }

    /// Rejects all further writes to a bucket, unless it has objects.
    pub(super) fn close(&self, database: &Connection, bucket: &Bucket) -> Result<(), StoreError> {
        if let Some(row) = find(database, &bucket.name)?.filter(|row| row.id == bucket.id)
            && has_objects(database, row.number)?
        {
            return Err(StoreError::NotEmpty);
        }
        self.closed().insert(bucket.id.clone());
        Ok(())
    }

    pub(super) fn reopen(&self, bucket: &Bucket) {
        self.closed().remove(&bucket.id);
    }

    /// Removes a closed bucket and aborts its uploads.
    pub(super) fn remove(&self, database: &Connection, bucket: &Bucket) -> Result<(), StoreError> {
        let Some(row) = find(database, &bucket.name)?.filter(|row| row.id == bucket.id) else {
            return Ok(());
        };
        self.verified.remove(&bucket.name);
        for statement in [
            "UPDATE contents SET users=users-1 WHERE number IN (SELECT content FROM parts
             WHERE upload IN (SELECT number FROM uploads WHERE bucket=?1))",
            "DELETE FROM parts WHERE upload IN (SELECT number FROM uploads WHERE bucket=?1)",
            "DELETE FROM uploads WHERE bucket=?1",
            "DELETE FROM buckets WHERE number=?1",
        ] {
            database.execute(statement, [row.number])?;
        }
        database.execute(UNMARK_PARTIAL, [&bucket.id])?;
        Ok(())
    }

    fn closed(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.closed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Fails if a bucket of this name has objects or uploads.
pub(super) fn require_unused(database: &Connection, name: &str) -> Result<(), StoreError> {
    match find(database, name)? {
        Some(row) if is_in_use(database, row.number)? => Err(StoreError::ForeignBucket),
        _ => Ok(()),
    }
}

/// Returns the row number of a bucket. Fails unless this folder has had it since its creation.
pub(super) fn require_whole(database: &Connection, bucket: &Bucket) -> Result<i64, StoreError> {
    let row = find(database, &bucket.name)?.filter(|row| row.id == bucket.id);
    let row = row.ok_or(StoreError::NoSuchBucket)?;
    let mut partial = database.prepare_cached("SELECT 1 FROM partial_buckets WHERE id=?1")?;
    if partial.exists([&bucket.id])? {
        let reason = "the bucket was not created in this folder, so it may lack some \
                      objects; use or restore the folder that has them";
        return Err(StoreError::Failed(reason.to_owned()));
    }
    Ok(row.number)
}

/// Returns all buckets, sorted by name.
pub(super) fn bindings(database: &Connection) -> rusqlite::Result<Vec<(String, Binding)>> {
    let mut select = database.prepare("SELECT * FROM buckets ORDER BY name")?;
    // An index that no gateway has upgraded yet has only names and IDs.
    let is_extended = select.column_index("versioning").is_ok();
    let versions = "SELECT 1 FROM objects WHERE bucket=?1 AND version IS NOT NULL";
    let rows = select.query_map([], |row| {
        let (account, region, mut versioning) = match is_extended {
            true => (
                row.get("account")?,
                row.get("region")?,
                decode(row.get("versioning")?),
            ),
            false => (None, None, Versioning::Never),
        };
        let number: i64 = row.get("number")?;
        if versioning == Versioning::Never && database.prepare_cached(versions)?.exists([number])? {
            versioning = Versioning::Enabled;
        }
        let id = row.get("id")?;
        Ok((
            row.get("name")?,
            Binding {
                id,
                account,
                region,
                versioning,
            },
        ))
    })?;
    rows.collect()
}

fn find(database: &Connection, name: &str) -> Result<Option<Row>, StoreError> {
    let select = "SELECT number, versioning, id, account IS NOT NULL FROM buckets WHERE name=?1";
    let row = database.prepare_cached(select)?.query_row([name], |row| {
        Ok(Row {
            number: row.get(0)?,
            versioning: decode(row.get(1)?),
            id: row.get(2)?,
            has_owner: row.get(3)?,
        })
    });
    Ok(row.optional()?)
}

fn has_objects(database: &Connection, bucket: i64) -> rusqlite::Result<bool> {
    database
        .prepare("SELECT 1 FROM objects WHERE bucket=?1")?
        .exists([bucket])
}

fn is_in_use(database: &Connection, bucket: i64) -> rusqlite::Result<bool> {
    let mut uploads = database.prepare("SELECT 1 FROM uploads WHERE bucket=?1")?;
    Ok(uploads.exists([bucket])? || has_objects(database, bucket)?)
}

fn encode(versioning: Versioning) -> i64 {
    match versioning {
        Versioning::Never => 0,
        Versioning::Enabled => 1,
        Versioning::Suspended => 2,
    }
}

fn decode(column: i64) -> Versioning {
    match column {
        0 => Versioning::Never,
        2 => Versioning::Suspended,
        _ => Versioning::Enabled,
    }
}
