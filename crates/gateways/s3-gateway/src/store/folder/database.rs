//! The schema of `index.db`, and its connections. Only one process writes to it.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, Error, ErrorCode, OpenFlags};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use strongroom_base::Instant;
use strongroom_base::env::{Clock, SystemClock};
use strongroom_base::memory;

use super::OpenError;
use super::files::{create_directory, run_after};
use crate::store::StoreError;

pub(super) const FILE: &str = "index.db";
const LOCK_FILE: &str = "lock";
/// `SRs3`, which identifies the file as an index of this store.
const APPLICATION_ID: i64 = 0x5352_7333;
/// The first released schema version.
const SCHEMA_VERSION: i64 = 2;
/// How long to wait for the lock, which an exiting process may still hold.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Maximum number of idle read connections.
const IDLE_READERS_MAX: usize = 16;
const CACHED_STATEMENTS_MAX: usize = 64;
const CACHE_KIBIBYTES: usize = 4 * 1024;

/// `objects.current` is 1 for the row that a request without a version ID returns. A delete marker
/// has no content and is never current. `objects.here` holds the stored bytes of objects whose
/// content is [`INLINE`](super::content::INLINE).
const SCHEMA: &str = "
CREATE TABLE runs(number INTEGER PRIMARY KEY, first_content INTEGER NOT NULL, is_swept INTEGER NOT NULL) STRICT;
CREATE TABLE buckets(number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, id TEXT NOT NULL) STRICT;
CREATE TABLE contents(number INTEGER PRIMARY KEY AUTOINCREMENT, users INTEGER NOT NULL, has_files INTEGER NOT NULL,
  segments BLOB NOT NULL) STRICT;
CREATE INDEX unused ON contents(number) WHERE users=0;
CREATE TABLE objects(number INTEGER PRIMARY KEY AUTOINCREMENT, bucket INTEGER NOT NULL, key BLOB NOT NULL, version TEXT,
  current INTEGER NOT NULL, modified INTEGER NOT NULL, size INTEGER NOT NULL, etag TEXT NOT NULL, content INTEGER,
  attributes BLOB NOT NULL, here BLOB) STRICT;
CREATE INDEX versions ON objects(bucket, key, number);
CREATE UNIQUE INDEX current ON objects(bucket, key) WHERE current=1;
CREATE TABLE uploads(number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, bucket INTEGER NOT NULL, key BLOB NOT NULL,
  upload BLOB NOT NULL) STRICT;
CREATE INDEX uploads_of_keys ON uploads(bucket, key, id);
CREATE TABLE parts(upload INTEGER NOT NULL, number INTEGER NOT NULL, modified INTEGER NOT NULL, size INTEGER NOT NULL,
  etag TEXT NOT NULL, checksum BLOB NOT NULL, content INTEGER NOT NULL, PRIMARY KEY(upload, number)) STRICT, WITHOUT ROWID;
";

/// Additions that earlier releases ignore, so the schema version stays and a rollback can still
/// open the folder.
const EXTENSIONS: &str = "
ALTER TABLE buckets ADD COLUMN account TEXT;
ALTER TABLE buckets ADD COLUMN region TEXT;
ALTER TABLE buckets ADD COLUMN versioning INTEGER NOT NULL DEFAULT 0;
CREATE INDEX version_ids ON objects(bucket, key, version) WHERE version IS NOT NULL;
CREATE TABLE tombstones(number INTEGER PRIMARY KEY, digest BLOB NOT NULL UNIQUE,
  position INTEGER NOT NULL) STRICT;
";

/// The folder's random ID, by which a cluster recognizes it. Earlier releases ignore it too.
const IDENTITY: &str = "CREATE TABLE IF NOT EXISTS identity(id TEXT NOT NULL) STRICT";

/// The IDs of the buckets that were not created in this folder, but arrived with a later request.
/// Their earlier objects can be in a folder that is lost or not mounted. Earlier releases ignore it.
const PARTIAL_BUCKETS: &str =
    "CREATE TABLE IF NOT EXISTS partial_buckets(id TEXT NOT NULL PRIMARY KEY) STRICT";

/// An exclusive lock on a folder, released on drop.
pub(super) struct Lock(File);

impl Lock {
    /// Creates the folder at `path` if necessary, and locks it.
    pub(super) fn acquire(path: &Path) -> Result<Self, OpenError> {
        create_directory(path)?;
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(path.join(LOCK_FILE))?;
        let started = SystemClock.monotonic();
        loop {
            match flock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => return Ok(Self(file)),
                Err(Errno::WOULDBLOCK) if waited(started) < LOCK_TIMEOUT => {
                    std::thread::park_timeout(LOCK_RETRY_INTERVAL);
                }
                Err(Errno::WOULDBLOCK) => return Err(OpenError::InUse),
                Err(error) => return Err(OpenError::Io(error.into())),
            }
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough, because a child between fork and exec may still share the
        // descriptor.
        let _ = flock(&self.0, FlockOperation::Unlock);
    }
}

fn waited(started: Instant) -> Duration {
    SystemClock.monotonic().since(started)
}

/// An open database.
pub(super) struct Database {
    /// The only write connection.
    pub(super) connection: Connection,
    pub(super) readers: Readers,
    /// The number of this process's run; see [`files`](super::files).
    pub(super) run: i64,
}

impl Database {
    pub(super) fn open(folder: &Path) -> Result<Self, OpenError> {
        let path = folder.join(FILE);
        create(&path)?;
        let connection = connect(&path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        connection.pragma_update(None, "journal_mode", "WAL")?;
        ensure_schema(&connection)?;
        if !connection.table_exists(None, "tombstones")? {
            connection.execute_batch(&format!("BEGIN;{EXTENSIONS}COMMIT;"))?;
        }
        connection.execute_batch(PARTIAL_BUCKETS)?;
        // The sweep would treat the files of a run that this index does not know as orphans.
        let last_run = "SELECT coalesce(max(number), 0) FROM runs";
        if let Some(files) = run_after(
            folder,
            connection.query_row(last_run, [], |row| row.get(0))?,
        )? {
            return Err(OpenError::StaleIndex(files));
        }
        let run = begin_run(&connection)?;
        let readers = Readers {
            path,
            idle: Mutex::default(),
            offloaded: AtomicU32::new(0),
        };
        Ok(Self {
            connection,
            readers,
            run,
        })
    }
}

/// Returns the ID of the folder. If it has none yet, `fresh` becomes its ID.
pub(super) fn identify(connection: &Connection, fresh: &str) -> Result<String, OpenError> {
    connection.execute_batch(IDENTITY)?;
    let insert = "INSERT INTO identity SELECT ?1 WHERE NOT EXISTS (SELECT 1 FROM identity)";
    connection.execute(insert, [fresh])?;
    Ok(connection.query_row("SELECT id FROM identity", [], |row| row.get(0))?)
}

/// Opens the existing index of `folder` without taking its lock.
pub(super) fn open_read_only(folder: &Path) -> Result<Connection, OpenError> {
    let connection = connect(&folder.join(FILE), OpenFlags::SQLITE_OPEN_READ_ONLY)?;
    ensure_schema(&connection)?;
    Ok(connection)
}

/// As [`open_read_only`], for a process that does not trust the folder's gateway: it follows no
/// symbolic link, and the schema can call no function with side effects.
pub(super) fn open_untrusted(folder: &Path) -> Result<Connection, OpenError> {
    let access = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NOFOLLOW;
    let connection = connect(&folder.join(FILE), access)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_VIEW, false)?;
    connection.pragma_update(None, "cell_size_check", true)?;
    ensure_schema(&connection)?;
    Ok(connection)
}

/// Creates an empty file with mode 0600 if none exists. SQLite gives its other files the same mode.
pub(super) fn create(path: &Path) -> io::Result<()> {
    let created = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path);
    match created {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
        _ => Ok(()),
    }
}

fn connect(path: &Path, access: OpenFlags) -> Result<Connection, Error> {
    let connection = Connection::open_with_flags(path, access | OpenFlags::SQLITE_OPEN_NO_MUTEX)?;
    for (name, value) in [("synchronous", "FULL"), ("temp_store", "MEMORY")] {
        connection.pragma_update(None, name, value)?;
    }
    connection.pragma_update(
        None,
        "cache_size",
        -memory::scale(CACHE_KIBIBYTES).cast_signed(),
    )?;
    connection.set_prepared_statement_cache_capacity(CACHED_STATEMENTS_MAX);
    // Without this, SQLite prepares statements again whenever their bound values change, which
    // costs a fifth of the CPU time of reading a small object.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
    Ok(connection)
}

fn ensure_schema(connection: &Connection) -> Result<(), OpenError> {
    let number = |name: &str| connection.pragma_query_value(None, name, |row| row.get::<_, i64>(0));
    match (number("application_id")?, number("user_version")?) {
        (APPLICATION_ID, SCHEMA_VERSION) => Ok(()),
        (APPLICATION_ID, version) if version > SCHEMA_VERSION => Err(OpenError::Newer),
        (APPLICATION_ID, 1) => Err(OpenError::Unreleased),
        (0, 0) if number("schema_version")? == 0 => {
            let header = format!(
                "PRAGMA application_id={APPLICATION_ID}; PRAGMA user_version={SCHEMA_VERSION};"
            );
            connection.execute_batch(&format!("BEGIN;{SCHEMA}{header}COMMIT;"))?;
            Ok(())
        }
        _ => Err(OpenError::Corrupt("it is not an object index".to_owned())),
    }
}

fn begin_run(connection: &Connection) -> Result<i64, Error> {
    connection.execute(
        "INSERT INTO runs SELECT coalesce(max(number), 0)+1,
         (SELECT coalesce(max(seq), 0)+1 FROM sqlite_sequence WHERE name='contents'), 0 FROM runs",
        [],
    )?;
    Ok(connection.last_insert_rowid())
}

/// A lookup that takes longer than this is assumed to have waited for the disk. Faster ones run
/// inline, because a thread hand-off adds a tenth to the cost of reading a small object.
const INLINE_LOOKUP_TIME_MAX: Duration = Duration::from_millis(2);
/// The number of lookups that go to blocking threads after a slow one.
const OFFLOADED_LOOKUPS: u32 = 1000;

/// A pool of read-only connections.
pub(super) struct Readers {
    path: PathBuf,
    idle: Mutex<Vec<Connection>>,
    /// The number of lookups still to be run on blocking threads.
    offloaded: AtomicU32,
}

impl Readers {
    /// Runs a query on a blocking thread.
    pub(super) async fn read<T: Send + 'static>(
        self: &Arc<Self>,
        read: impl FnOnce(&Connection) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let readers = Arc::clone(self);
        let done = strongroom_workers::spawn_blocking(move || readers.read_blocking(read)).await;
        done.unwrap_or_else(|_| {
            Err(StoreError::Failed(
                "a query of index.db panicked".to_owned(),
            ))
        })
    }

    /// Runs a point query. It stays on the current thread unless a recent lookup was slow.
    pub(super) async fn lookup<T: Send + 'static>(
        self: &Arc<Self>,
        read: impl FnOnce(&Connection) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let decrement = |lookups: u32| lookups.checked_sub(1);
        let order = Ordering::Relaxed;
        if self.offloaded.try_update(order, order, decrement).is_ok() {
            return self.read(read).await;
        }
        let started = SystemClock.monotonic();
        let found = self.read_blocking(read);
        if SystemClock.monotonic().since(started) > INLINE_LOOKUP_TIME_MAX {
            self.offloaded.store(OFFLOADED_LOOKUPS, order);
        }
        found
    }

    /// Runs a query on the current thread.
    pub(super) fn read_blocking<T>(
        &self,
        read: impl FnOnce(&Connection) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let idle = self.idle().pop();
        let connection = match idle {
            Some(connection) => connection,
            None => connect(&self.path, OpenFlags::SQLITE_OPEN_READ_ONLY)?,
        };
        let outcome = read(&connection);
        let mut idle = self.idle();
        if idle.len() < IDLE_READERS_MAX {
            idle.push(connection);
        }
        outcome
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl From<Error> for OpenError {
    fn from(error: Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => Self::InUse,
            Some(ErrorCode::CannotOpen | ErrorCode::PermissionDenied | ErrorCode::DiskFull) => {
                Self::Io(io::Error::other(error))
            }
            _ => Self::Corrupt(error.to_string()),
        }
    }
}

impl From<Error> for StoreError {
    fn from(error: Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::DiskFull) => Self::Full,
            _ => Self::Failed(error.to_string()),
        }
    }
}
