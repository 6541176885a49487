//! A store in a local directory. `index.db` holds keys, versions and small objects; larger objects
//! go into numbered files, so no path is ever derived from an object key. Acknowledged writes are
//! durable, and unacknowledged ones leave no files behind.

mod buckets;
mod content;
mod counting;
mod data;
mod database;
mod files;
mod listing;
mod move_space;
mod objects;
mod removal;
mod snapshot;
mod tombstones;
mod uploads;
mod writer;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rusqlite::Connection;
use rustix::fs::statvfs;
use strongroom_aws::s3::admission::{Bucket, StoreFault, Versioning};
use strongroom_base::{Clock, Env, UnixMillis, hex};

use self::buckets::Buckets;
use self::content::{Segment, Segments};
use self::data::FolderData;
use self::database::{Database, Lock, Readers};
use self::files::{Files, NewFile};
use self::move_space::MoveSpace;
use self::objects::{Deletion, Object, ObjectData};
use self::removal::{Pin, Pins, Removal, Remover};
pub use self::snapshot::{Export, Import, Snapshot, bindings};
use self::writer::Writer;
use super::sections::Sections;
use super::{
    Attributes, Completion, DeleteRequest, DeleteResult, ListOptions, ListedObject, ListedVersion,
    Lookup, NULL_VERSION, NewObject, Page, Rewrite, SealedStream, Source, Store, StoreError,
    StoreFuture, StoredObject, StoredPart, Summary, Tally, Upload, WritePause, WriteResult,
};

/// Writes are rejected below this much free space, so that the index can still be updated.
pub const FREE_BYTES_RESERVE: u64 = 64 << 20;

/// A disk is low when less than this fraction of it is left.
const LOW_DIVISOR: u64 = 5;
/// A disk with this much left is never low.
const PLENTY_BYTES: u64 = 10 << 30;

/// Why a folder cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has locked it.
    #[error("another process is using this object folder")]
    InUse,
    /// A newer release wrote it.
    #[error("this object folder was written by a newer version of Strongroom; start that version")]
    Newer,
    /// It has a pre-release format.
    #[error(
        "this object folder has a pre-release format; copy its objects out with the \
         version that wrote it, then start this version with a new folder"
    )]
    Unreleased,
    /// This directory contains files that are newer than the index.
    #[error(
        "index.db is missing or older than the files in {}; put back the matching index.db, or move those files away",
        .0.display()
    )]
    StaleIndex(PathBuf),
    /// The index is corrupt, or belongs to another application.
    #[error("index.db in the object folder is damaged ({0}); restore the folder from a backup")]
    Corrupt(String),
    /// An I/O operation failed.
    #[error("cannot use the object folder ({0}); check its path, owner and disk")]
    Io(io::Error),
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// A [`Store`] in a local directory.
pub struct Folder {
    id: String,
    path: PathBuf,
    clock: Arc<dyn Clock>,
    buckets: Arc<Buckets>,
    files: Arc<Files>,
    pins: Arc<Pins>,
    readers: Arc<Readers>,
    move_space: MoveSpace,
    // Declared before `writer` so that it is dropped first: the remover uses the writer.
    _remover: Remover,
    writer: Arc<Writer>,
    _lock: Lock,
}

impl Folder {
    /// Opens or creates the folder at `path`, and removes files orphaned by a crash.
    ///
    /// # Errors
    ///
    /// [`OpenError`] if the folder is locked, unreadable, corrupt or has an unsupported format.
    pub fn open(path: &Path, env: &Env) -> Result<Self, OpenError> {
        let lock = Lock::acquire(path)?;
        let Database {
            connection,
            readers,
            run,
        } = Database::open(path)?;
        let id = database::identify(&connection, &hex::encode(&env.id::<16>()))?;
        let files = Arc::new(Files::open(path, run)?);
        files.sweep(&connection)?;
        let (waker, wakeups) = removal::waker();
        let (readers, pins) = (Arc::new(readers), Arc::new(Pins::new(waker.clone())));
        let writer = Arc::new(Writer::start(connection, waker.clone())?);
        let removal = Removal {
            readers: Arc::clone(&readers),
            writer: Arc::clone(&writer),
            files: Arc::clone(&files),
            pins: Arc::clone(&pins),
        };
        let remover = Remover::start(removal, waker, wakeups)?;
        Ok(Self {
            id,
            path: path.to_owned(),
            clock: Arc::clone(&env.clock),
            buckets: Arc::new(Buckets::new()),
            files,
            pins,
            readers,
            move_space: MoveSpace::default(),
            _remover: remover,
            writer,
            _lock: lock,
        })
    }

    /// Returns the folder's random ID, which its backups share.
    pub fn id(&self) -> &str {
        &self.id
    }

    fn free_bytes(&self) -> Result<u64, StoreError> {
        let disk = statvfs(&self.path).map_err(|error| StoreError::Failed(error.to_string()))?;
        Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    /// Fails unless `more` bytes can be written without using the reserve.
    fn require_space(&self, more: u64) -> Result<(), StoreError> {
        match self.free_bytes()? >= more.saturating_add(FREE_BYTES_RESERVE) {
            true => Ok(()),
            false => Err(StoreError::Full),
        }
    }

    /// Builds the row for a new object.
    fn object(&self, new_object: NewObject<'_>, summary: Summary) -> Object {
        Object {
            bucket: new_object.bucket.clone(),
            key: new_object.key.to_owned(),
            version: new_object.version,
            modified: self.now(),
            size: new_object.size,
            etag: summary.etag,
            attributes: Attributes {
                checksum: summary.checksum,
                ..new_object.attributes
            },
            condition: new_object.condition,
        }
    }

    async fn change_bucket(
        &self,
        bucket: &Bucket,
        change: impl FnOnce(&Buckets, &Connection, &Bucket) -> Result<(), StoreError> + Send + 'static,
    ) -> Result<(), StoreError> {
        let (buckets, bucket) = (Arc::clone(&self.buckets), bucket.clone());
        let change = move |database: &Connection| change(&buckets, database, &bucket);
        self.writer.change(NewFile::none(), change).await
    }

    async fn change_object(
        &self,
        bucket: &Bucket,
        key: &str,
        stored: &StoredObject,
        change: impl FnOnce(&mut Attributes) + Send + 'static,
    ) -> Result<(), StoreError> {
        let (key, stored) = (key.to_owned(), stored.clone());
        let changed = self.change_bucket(bucket, move |buckets, database, bucket| {
            let bucket = buckets.bind(database, bucket)?.number;
            objects::change(database, bucket, &key, &stored, change).map(drop)
        });
        changed.await
    }

    fn now(&self) -> UnixMillis {
        // Truncate to whole seconds, which is the precision that clients see and compare.
        UnixMillis(self.clock.now().seconds().saturating_mul(1000))
    }
}

impl Store for Folder {
    fn scratch_folder(&self) -> PathBuf {
        self.path.clone()
    }

    fn fault(&self) -> StoreFuture<'_, Option<StoreFault>> {
        Box::pin(async move {
            let disk = statvfs(&self.path).map_err(|it| StoreError::Failed(it.to_string()))?;
            let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
            let room = bytes(disk.f_bavail).saturating_sub(FREE_BYTES_RESERVE);
            let size = bytes(disk.f_blocks.saturating_sub(disk.f_bfree)).saturating_add(room);
            // File systems without a limit on inodes report none.
            Ok(if room == 0 || (disk.f_files > 0 && disk.f_favail == 0) {
                Some(StoreFault::Full)
            } else if !self.files.is_writable() {
                Some(StoreFault::Unusable)
            } else {
                (room < (size / LOW_DIVISOR).min(PLENTY_BYTES)).then_some(StoreFault::Filling)
            })
        })
    }

    fn stores_etags(&self) -> bool {
        true
    }

    fn future_version(&self, object: &NewObject<'_>) -> Option<String> {
        Some(match object.bucket.versioning {
            Versioning::Enabled => object.version.clone(),
            Versioning::Never | Versioning::Suspended => NULL_VERSION.to_owned(),
        })
    }

    fn allows_key(&self, _: &str) -> bool {
        true
    }

    fn verify_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            if self.buckets.is_verified(bucket) {
                return Ok(());
            }
            let (buckets, bucket) = (Arc::clone(&self.buckets), bucket.clone());
            self.readers
                .lookup(move |database| buckets.verify(database, &bucket))
                .await
        })
    }

    fn find_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            self.verify_bucket(bucket).await?;
            let is_bound = self.buckets.is_verified(bucket);
            is_bound.then_some(()).ok_or(StoreError::NoSuchBucket)
        })
    }

    fn create_bucket<'a>(
        &'a self,
        name: &'a str,
        commit: StoreFuture<'a, Bucket>,
    ) -> StoreFuture<'a, ()> {
        let name = name.to_owned();
        Box::pin(async move {
            let check = move |database: &Connection| buckets::require_unused(database, &name);
            self.readers.read(check).await?;
            let bucket = commit.await?;
            self.buckets.reopen(&bucket);
            self.change_bucket(&bucket, Buckets::create).await
        })
    }

    fn ensure_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()> {
        self.buckets.reopen(bucket);
        Box::pin(self.change_bucket(bucket, |buckets, database, bucket| {
            buckets.bind(database, bucket).map(drop)
        }))
    }

    fn delete_bucket<'a>(
        &'a self,
        bucket: &'a Bucket,
        commit: StoreFuture<'a, ()>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let deleted = async {
                self.change_bucket(bucket, Buckets::close).await?;
                commit.await
            };
            deleted.await.inspect_err(|_| self.buckets.reopen(bucket))?;
            self.change_bucket(bucket, Buckets::remove).await
        })
    }

    fn set_versioning<'a>(
        &'a self,
        bucket: &'a Bucket,
        versioning: Versioning,
        commit: StoreFuture<'a, ()>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            self.verify_bucket(bucket).await?;
            commit.await?;
            let changed = self.change_bucket(bucket, move |buckets, database, bucket| {
                buckets.set_versioning(database, bucket, versioning)
            });
            changed.await
        })
    }

    fn pause_writes<'a>(&'a self, _: &'a str, _: &'a str) -> StoreFuture<'a, Option<WritePause>> {
        Box::pin(async { Ok(None) })
    }

    fn find<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
        version: Option<&'a str>,
    ) -> StoreFuture<'a, Lookup> {
        let (bucket, key) = (bucket.to_owned(), key.to_owned());
        let (version, pins) = (version.map(str::to_owned), Arc::clone(&self.pins));
        let files = Arc::clone(&self.files);
        Box::pin(async move {
            let find = move |database: &Connection| {
                // The gate keeps the remover from deleting the files between lookup and pin.
                let _gate = pins.gate();
                objects::find(
                    database,
                    &bucket,
                    &key,
                    version.as_deref(),
                    |content, segments| {
                        Arc::new(FolderData::new(files, segments, Pin::new(&pins, content)))
                    },
                )
            };
            self.readers.lookup(find).await
        })
    }

    fn put<'a>(
        &'a self,
        new_object: NewObject<'a>,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, WriteResult> {
        Box::pin(async move {
            self.require_space(new_object.size)?;
            let (segments, file) = self.receive(stream).await?;
            let summary = stream.summary();
            let object = self.object(new_object, summary);
            let buckets = Arc::clone(&self.buckets);
            let put = move |database: &Connection| {
                objects::write(database, &buckets, &object, ObjectData::New(segments))
            };
            self.writer.change(file, put).await
        })
    }

    fn copy<'a>(
        &'a self,
        new_object: NewObject<'a>,
        from: &'a StoredObject,
        summary: Summary,
    ) -> StoreFuture<'a, WriteResult> {
        Box::pin(async move {
            let (source, pinned) = (from.data.source(), Arc::clone(&from.data));
            let object = self.object(new_object, summary);
            let buckets = Arc::clone(&self.buckets);
            let put = move |database: &Connection| {
                let data = match source {
                    Source::Content(content) => {
                        content::share(database, content)?;
                        ObjectData::Existing(content)
                    }
                    Source::Bytes(bytes) => {
                        ObjectData::New(Segments(vec![Segment::Inline(bytes.into())]))
                    }
                    Source::Remote(_) => {
                        return Err(StoreError::Corrupt("an object of another store"));
                    }
                };
                // The source stays pinned until the commit, even if the request is cancelled.
                Ok((objects::write(database, &buckets, &object, data)?, pinned))
            };
            let (written, _) = self.writer.change(NewFile::none(), put).await?;
            Ok(written)
        })
    }

    fn set_tags<'a>(
        &'a self,
        bucket: &'a Bucket,
        key: &'a str,
        stored: &'a StoredObject,
        tags: Vec<(String, String)>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(self.change_object(bucket, key, stored, |it| it.tags = tags))
    }

    fn delete<'a>(&'a self, deletion: DeleteRequest<'a>) -> StoreFuture<'a, DeleteResult> {
        let (buckets, now) = (Arc::clone(&self.buckets), self.now());
        let deletion = Deletion {
            bucket: deletion.bucket.clone(),
            key: deletion.key.to_owned(),
            version: deletion.version.map(str::to_owned),
            marker: deletion.marker,
            condition: deletion.condition,
            now,
        };
        Box::pin(async move {
            let delete =
                move |database: &Connection| objects::delete(database, &buckets, &deletion);
            self.writer.change(NewFile::none(), delete).await
        })
    }

    fn list(&self, options: ListOptions) -> StoreFuture<'_, Page<ListedObject>> {
        Box::pin(async move {
            let list = move |database: &Connection| listing::objects(database, &options);
            self.readers.read(list).await
        })
    }

    fn list_versions(
        &self,
        options: ListOptions,
        version_after: String,
    ) -> StoreFuture<'_, Page<ListedVersion>> {
        Box::pin(async move {
            let list =
                move |database: &Connection| listing::versions(database, &options, &version_after);
            self.readers.read(list).await
        })
    }

    fn count_versions<'a>(
        &'a self,
        bucket: &'a Bucket,
        tally: &'a mut Tally,
    ) -> StoreFuture<'a, ()> {
        Box::pin(counting::count(&self.readers, bucket, tally))
    }

    fn reseal<'a>(
        &'a self,
        bucket: &'a Bucket,
        key: &'a str,
        stored: &'a StoredObject,
        envelope: Vec<u8>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(self.change_object(bucket, key, stored, |it| it.envelope = envelope))
    }

    fn rewrites_in_place(&self) -> bool {
        true
    }

    fn rewrite<'a>(
        &'a self,
        rewrite: Rewrite<'a>,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let bytes = rewrite.stored.stored_size;
            let _claim = self.move_space.claim(bytes, self.free_bytes()?)?;
            let mut sections = Sections::new(stream);
            let (mut segments, mut files) = (Segments::default(), NewFile::none());
            for length in rewrite.lengths {
                let (segment, file) = self.receive(sections.take(length)).await?;
                segments.0.extend(segment.0);
                files.absorb(file);
            }
            let (checksum, envelope) = (sections.finish().await?.checksum, rewrite.envelope);
            segments.check_size(rewrite.stored.size)?;
            let (buckets, bucket) = (Arc::clone(&self.buckets), rewrite.bucket.clone());
            let (key, stored) = (rewrite.key.to_owned(), rewrite.stored.clone());
            let replace = move |database: &Connection| {
                let bucket = buckets.bind(database, &bucket)?.number;
                let number = objects::change(database, bucket, &key, &stored, |attributes| {
                    (attributes.envelope, attributes.checksum) = (envelope, checksum);
                })?;
                objects::replace_content(database, number, segments)
            };
            self.writer.change(files, replace).await
        })
    }

    fn create_upload<'a>(
        &'a self,
        bucket: &'a Bucket,
        mut upload: Upload,
    ) -> StoreFuture<'a, Upload> {
        let (buckets, bucket) = (Arc::clone(&self.buckets), bucket.clone());
        upload.initiated = self.now().0;
        Box::pin(async move {
            self.require_space(0)?;
            let record = upload.clone();
            let create = move |database: &Connection| {
                let bucket = buckets.bind(database, &bucket)?.number;
                uploads::create(database, bucket, &record)
            };
            self.writer.change(NewFile::none(), create).await?;
            Ok(upload)
        })
    }

    fn find_upload<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
        id: &'a str,
    ) -> StoreFuture<'a, Upload> {
        let (bucket, key, id) = (bucket.to_owned(), key.to_owned(), id.to_owned());
        Box::pin(async move {
            let find = move |database: &Connection| uploads::find(database, &bucket, &key, &id);
            self.readers.read(find).await
        })
    }

    fn put_part<'a>(
        &'a self,
        upload: &'a Upload,
        number: u16,
        size: u64,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, StoredPart> {
        Box::pin(async move {
            self.require_space(size)?;
            let (segments, file) = self.receive(stream).await?;
            let summary = stream.summary();
            let part = StoredPart {
                number,
                etag: summary.etag,
                modified: self.now(),
                size,
                checksum: summary.checksum,
            };
            let (id, record) = (upload.id.clone(), part.clone());
            let put =
                move |database: &Connection| uploads::put_part(database, &id, &record, &segments);
            self.writer.change(file, put).await?;
            Ok(part)
        })
    }

    fn list_parts<'a>(
        &'a self,
        upload: &'a Upload,
        after: u16,
        max: usize,
    ) -> StoreFuture<'a, Vec<StoredPart>> {
        let id = upload.id.clone();
        Box::pin(async move {
            let list = move |database: &Connection| uploads::parts(database, &id, after, max);
            self.readers.read(list).await
        })
    }

    fn complete_upload<'a>(
        &'a self,
        upload: &'a Upload,
        completion: Completion<'a>,
    ) -> StoreFuture<'a, WriteResult> {
        Box::pin(async move {
            let (tail, file) = self.receive_bytes(completion.tail.clone()).await?;
            let summary = Summary {
                etag: completion.etag,
                checksum: Vec::new(),
            };
            let object = self.object(completion.new_object, summary);
            let buckets = Arc::clone(&self.buckets);
            let (id, parts) = (upload.id.clone(), completion.parts.to_vec());
            let complete = move |database: &Connection| {
                let content = uploads::complete(database, &id, &parts, tail)?;
                objects::write(database, &buckets, &object, ObjectData::Existing(content))
            };
            self.writer.change(file, complete).await
        })
    }

    fn abort_upload<'a>(&'a self, upload: &'a Upload) -> StoreFuture<'a, ()> {
        let id = upload.id.clone();
        Box::pin(async move {
            let abort = move |database: &Connection| uploads::abort(database, &id);
            self.writer.change(NewFile::none(), abort).await
        })
    }

    fn list_uploads(
        &self,
        options: ListOptions,
        upload_after: String,
    ) -> StoreFuture<'_, Page<Upload>> {
        Box::pin(async move {
            let list =
                move |database: &Connection| listing::uploads(database, &options, &upload_after);
            self.readers.read(list).await
        })
    }
}

#[cfg(test)]
mod tests;
