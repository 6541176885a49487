//! Where objects are kept. A store gets sealed bytes and what is kept beside them; it decides nothing, and could not read what it has.

#[cfg(test)]
pub(crate) mod contract;
pub mod folder;
pub mod remote;

use std::future::Future;
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};
use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::UnixMillis;

/// The most entries of a page.
pub const PAGE_ENTRIES_MAX: usize = 1000;

/// The version ID of an object that was written while versioning was not enabled.
const NULL_VERSION: &str = "null";

/// Something that a store does.
pub type StoreFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>;

/// The guard of [`Store::pause_writes`].
pub type WritePause = tokio::sync::OwnedRwLockReadGuard<()>;

/// Why a store does not do it.
#[derive(Debug)]
pub enum StoreError {
    /// There is no such bucket any more.
    NoSuchBucket,
    /// The store has a bucket of this name that is not the server's.
    ForeignBucket,
    /// The object was replaced or deleted after it was found.
    Replaced,
    /// The bucket has objects.
    NotEmpty,
    /// There is no such upload, or no longer.
    NoSuchUpload,
    /// A part is not there, or was sent again meanwhile.
    NoSuchPart,
    /// There is no such object or version.
    NoSuchObject,
    /// What the write depends on is not so.
    PreconditionFailed,
    /// The gateway's credentials for the store do not allow the call.
    Denied,
    /// There is no room.
    Full,
    /// Reading what was to be stored failed, for this reason.
    Client(Error),
    /// What is stored is not what was.
    Corrupt(&'static str),
    /// The store fails, or cannot be reached; why, is for the log.
    Failed(String),
}

impl std::fmt::Display for StoreError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NoSuchBucket => out.write_str("the bucket does not exist"),
            Self::ForeignBucket => out.write_str("the store's bucket belongs to another server"),
            Self::Replaced => out.write_str("the object was replaced meanwhile"),
            Self::NotEmpty => out.write_str("the bucket is not empty"),
            Self::NoSuchUpload => out.write_str("the upload does not exist"),
            Self::NoSuchPart => out.write_str("a part is missing or was replaced"),
            Self::NoSuchObject => out.write_str("the object does not exist"),
            Self::PreconditionFailed => out.write_str("a precondition failed"),
            Self::Denied => out.write_str("the store denies access; check --store-credentials"),
            Self::Full => out.write_str("the object store is full"),
            Self::Client(error) => write!(out, "the content is unreadable: {}", error.message),
            Self::Corrupt(item) => write!(out, "stored data is damaged: {item}"),
            Self::Failed(reason) => write!(out, "the object store failed: {reason}"),
        }
    }
}

/// The client's error for [`StoreError::Replaced`].
pub(crate) fn replaced() -> Error {
    Error::new(
        Code::SlowDown,
        "The object was replaced during the request. Try again.",
    )
}

/// A store's record of the bucket that its objects belong to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    /// The random ID that the server gave the bucket. SSE-S3 keys are bound to it.
    pub id: String,
    /// The owner, if recorded.
    pub account: Option<String>,
    /// The Region, if recorded.
    pub region: Option<String>,
    /// The versioning state that the store applies.
    pub versioning: Versioning,
}

/// What is kept beside the content of an object. Header values are text in which each character stands for one byte.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Attributes {
    /// `content-type` and others of HTTP, and `x-amz-meta-…`.
    #[n(0)]
    pub headers: Vec<(String, String)>,
    /// The tags.
    #[n(1)]
    pub tags: Vec<(String, String)>,
    /// The envelope ([`Envelope`](crate::object::Envelope)).
    #[cbor(n(2), with = "minicbor::bytes")]
    pub envelope: Vec<u8>,
    /// The sealed checksum, if there is one and the object came in one piece.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub checksum: Vec<u8>,
    /// Whether `tags` is empty only because the store denies reading them. Never stored.
    #[cbor(skip)]
    pub has_unknown_tags: bool,
}

/// What a write depends on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Condition {
    /// There must be no object of this key.
    pub is_absent: bool,
    /// There must be one with this ETag, without quotes.
    pub etag: Option<String>,
}

impl Condition {
    /// Evaluates the condition, given the ETag of the current object.
    fn check(&self, current: Option<&str>) -> Result<(), StoreError> {
        match (self.etag.as_deref(), current) {
            // S3 API, PutObject, "If-Match": 404 if there is no object.
            (Some(_), None) => Err(StoreError::NoSuchObject),
            (Some(etag), Some(current)) if etag != current => Err(StoreError::PreconditionFailed),
            (_, Some(_)) if self.is_absent => Err(StoreError::PreconditionFailed),
            _ => Ok(()),
        }
    }
}

/// The preconditions of a deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeleteCondition {
    /// The ETag without quotes, or `*` for any object.
    pub etag: Option<String>,
    /// The size of the content.
    pub size: Option<u64>,
    /// The modification time.
    pub modified: Option<UnixMillis>,
}

impl DeleteCondition {
    /// S3 API, DeleteObject: only the condition on the ETag requires the object to exist.
    fn check(&self, object: Option<&ListedObject>) -> Result<(), StoreError> {
        let Some(object) = object else {
            return self
                .etag
                .is_none()
                .then_some(())
                .ok_or(StoreError::NoSuchObject);
        };
        let etag = self.etag.as_deref();
        let holds = etag.is_none_or(|etag| etag == "*" || etag == object.etag)
            && self.size.is_none_or(|size| size == object.size)
            && self
                .modified
                .is_none_or(|time| time.seconds() == object.modified.seconds());
        holds.then_some(()).ok_or(StoreError::PreconditionFailed)
    }
}

/// An object that is to be written.
#[derive(Clone, Debug)]
pub struct NewObject<'w> {
    /// Where.
    pub bucket: &'w Bucket,
    /// Its key.
    pub key: &'w str,
    /// The id of the version, where the store takes one.
    pub version: String,
    /// What is kept beside the content.
    pub attributes: Attributes,
    /// How long the content is before it is sealed.
    pub size: u64,
    /// What it depends on.
    pub condition: Condition,
}

/// Sealed bytes on their way into a store.
pub trait SealedStream: Send {
    /// The next of them; nothing when all is there and verified.
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>>;

    /// What is known when nothing more comes.
    fn summary(&mut self) -> Summary;
}

/// What is known of content that arrived.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The ETag, for stores that take one.
    pub etag: String,
    /// The sealed checksum.
    pub checksum: Vec<u8>,
}

/// What was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteResult {
    /// The ETag, without quotes.
    pub etag: String,
    /// The version, if the bucket keeps versions.
    pub version: Option<String>,
    /// When.
    pub modified: UnixMillis,
}

/// An object that was found.
#[derive(Clone)]
pub struct StoredObject {
    /// Its version; `null` of one that was written while the bucket kept none.
    pub version: String,
    /// Its ETag, without quotes.
    pub etag: String,
    /// When it was written.
    pub modified: UnixMillis,
    /// How long the content is.
    pub size: u64,
    /// How long it is as it is stored.
    pub stored_size: u64,
    /// What is kept beside the content.
    pub attributes: Attributes,
    /// What is stored.
    pub data: Arc<dyn Data>,
}

/// What a key or version leads to.
#[derive(Clone)]
pub enum Lookup {
    /// Nothing.
    Missing,
    /// A delete marker, and its version.
    DeleteMarker(String),
    /// An object.
    Object(Box<StoredObject>),
}

/// The stored bytes of an object. A read returns exactly these, or [`StoreError::Replaced`].
pub trait Data: Send + Sync {
    /// Reads some of them, which must be there.
    fn read(&self, range: Range<u64>) -> Box<dyn DataReader>;

    /// Where its store finds it again.
    fn source(&self) -> Source;
}

/// Where a store has the bytes of an object; of use to that store alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// The number of a content.
    Content(i64),
    /// It is short, and this is it.
    Bytes(Bytes),
    /// An object in a remote store.
    Remote(remote::Target),
}

/// Stored bytes that are being read.
pub trait DataReader: Send {
    /// The next of them, a few frames at most; nothing at the end.
    fn next(&mut self) -> StoreFuture<'_, Option<BytesMut>>;
}

/// What was deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeleteResult {
    /// The version that was deleted, or that of the delete marker that was made.
    pub version: Option<String>,
    /// Whether that is a delete marker.
    pub is_marker: bool,
}

/// Which entries of a bucket are wanted.
#[derive(Clone, Debug, Default)]
pub struct ListOptions {
    /// The name of the bucket.
    pub bucket: String,
    /// What their keys begin with.
    pub prefix: String,
    /// Keys that have this behind the prefix are one entry; none if it is empty.
    pub delimiter: String,
    /// Where to begin.
    pub after: PageMarker,
    /// How many; more than [`PAGE_ENTRIES_MAX`] are as many.
    pub max: usize,
}

/// Where a page begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum PageMarker {
    /// At the beginning.
    #[default]
    Start,
    /// Behind this key.
    Key(String),
    /// Behind all keys that begin so.
    Prefix(String),
}

/// A page of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page<T> {
    /// Keys and common prefixes, each kind in the store's order.
    pub entries: Vec<Entry<T>>,
    /// Where the next page begins, if there is one.
    pub next: Option<PageMarker>,
    /// The version or upload of the key `next` after which the next page begins.
    pub next_id: Option<String>,
}

/// An entry of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry<T> {
    /// One of its own.
    Item(T),
    /// All whose keys begin so.
    Prefix(String),
}

/// An object in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedObject {
    /// Its key.
    pub key: String,
    /// Its ETag, without quotes.
    pub etag: String,
    /// When it was written.
    pub modified: UnixMillis,
    /// How long the content is.
    pub size: u64,
}

/// A version in a list, or a delete marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedVersion {
    /// Its id.
    pub version: String,
    /// Whether it is the newest of its key.
    pub is_latest: bool,
    /// Whether it is a delete marker, which has neither ETag nor content.
    pub is_marker: bool,
    /// All else.
    pub object: ListedObject,
}

/// An upload of parts that is neither completed nor aborted.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Upload {
    /// Its id.
    #[n(0)]
    pub id: String,
    /// The name of the bucket.
    #[n(1)]
    pub bucket: String,
    /// The key of the object to be.
    #[n(2)]
    pub key: String,
    /// When it began, in milliseconds since 1970.
    #[n(3)]
    pub initiated: i64,
    /// The ARN of who began it.
    #[n(4)]
    pub initiator: String,
    /// What is kept beside the object.
    #[n(5)]
    pub attributes: Attributes,
    /// The numbers of the checksums' algorithm and kind; zeros if there are none.
    #[n(6)]
    pub checksums: (u8, u8),
    /// The headers of CreateMultipartUpload that also apply to its parts and its completion.
    #[n(7)]
    pub policy_headers: Option<Vec<(String, String)>>,
    /// Set by a remote store if only parts with a receipt count. Older records lack it.
    #[n(8)]
    pub has_receipts: Option<bool>,
}

/// A part that is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredPart {
    /// Its number.
    pub number: u16,
    /// Its ETag, without quotes.
    pub etag: String,
    /// When it was written.
    pub modified: UnixMillis,
    /// How long the content is.
    pub size: u64,
    /// The sealed checksum; empty if there is none.
    pub checksum: Vec<u8>,
}

/// An upload that is to become an object.
#[derive(Clone, Debug)]
pub struct Completion<'w> {
    /// The object. Its attributes are those of the upload.
    pub new_object: NewObject<'w>,
    /// The parts it is made of, in their order; others are dropped.
    pub parts: &'w [StoredPart],
    /// What follows them.
    pub tail: Bytes,
    /// The ETag, for stores that take one.
    pub etag: String,
}

/// A store.
pub trait Store: Send + Sync {
    /// Returns the folder for unnamed temporary files.
    fn scratch_folder(&self) -> std::path::PathBuf {
        std::env::temp_dir()
    }

    /// Whether it keeps the ETags it is given. Others have their own.
    fn stores_etags(&self) -> bool;

    /// Whether clients may use this key; some stores need a few themselves.
    fn allows_key(&self, key: &str) -> bool;

    /// Fails with [`StoreError::ForeignBucket`] if the store's bucket of this name is bound to another ID.
    fn verify_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()>;

    /// Creates a bucket. `commit` creates it on the server, and runs only if the name is free here.
    fn create_bucket<'a>(
        &'a self,
        name: &'a str,
        commit: StoreFuture<'a, Bucket>,
    ) -> StoreFuture<'a, ()>;

    /// Creates a bucket that the server already has, unless the store has it too.
    fn ensure_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()>;

    /// Deletes a bucket without objects and aborts its uploads. `commit` deletes it on the server;
    /// nothing is removed before that has succeeded. A foreign bucket is left as it is.
    fn delete_bucket<'a>(
        &'a self,
        bucket: &'a Bucket,
        commit: StoreFuture<'a, ()>,
    ) -> StoreFuture<'a, ()>;

    /// Enables or suspends versioning. `commit` does so on the server, unless the store refuses.
    fn set_versioning<'a>(
        &'a self,
        bucket: &'a Bucket,
        versioning: Versioning,
        commit: StoreFuture<'a, ()>,
    ) -> StoreFuture<'a, ()>;

    /// Delays this gateway's writes to a key until the guard is dropped. Only stores whose reads
    /// can fail with [`StoreError::Replaced`] return one.
    fn pause_writes<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
    ) -> StoreFuture<'a, Option<WritePause>>;

    /// Finds an object: the newest, or a version.
    fn find<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
        version: Option<&'a str>,
    ) -> StoreFuture<'a, Lookup>;

    /// Writes an object. It is there when this is done, whatever happens then, and not in part before.
    fn put<'a>(
        &'a self,
        new_object: NewObject<'a>,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, WriteResult>;

    /// Writes an object with the content of another one; its bytes stay where they are, and `writing` brings an envelope for them.
    fn copy<'a>(
        &'a self,
        new_object: NewObject<'a>,
        from: &'a StoredObject,
        summary: Summary,
    ) -> StoreFuture<'a, WriteResult>;

    /// Replaces the tags of an object that is there.
    fn set_tags<'a>(
        &'a self,
        bucket: &'a Bucket,
        key: &'a str,
        stored: &'a StoredObject,
        tags: Vec<(String, String)>,
    ) -> StoreFuture<'a, ()>;

    /// Deletes an object or a version. Where versions are kept and none is named, a delete marker with the id `marker` is made.
    fn delete<'a>(&'a self, deletion: DeleteRequest<'a>) -> StoreFuture<'a, DeleteResult>;

    /// A page of the objects of a bucket.
    fn list(&self, options: ListOptions) -> StoreFuture<'_, Page<ListedObject>>;

    /// A page of the versions of a bucket, of each key the newest first. Behind a key `version_after`, if it is not empty, names the
    /// version to begin behind.
    fn list_versions(
        &self,
        options: ListOptions,
        version_after: String,
    ) -> StoreFuture<'_, Page<ListedVersion>>;

    /// Gives an object another envelope. Where the store allows it, nothing else changes.
    fn reseal<'a>(
        &'a self,
        bucket: &'a Bucket,
        key: &'a str,
        stored: &'a StoredObject,
        envelope: Vec<u8>,
    ) -> StoreFuture<'a, ()>;

    /// Begins an upload of parts; its id is the store's.
    fn create_upload<'a>(&'a self, bucket: &'a Bucket, upload: Upload) -> StoreFuture<'a, Upload>;

    /// Finds an upload.
    fn find_upload<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
        id: &'a str,
    ) -> StoreFuture<'a, Upload>;

    /// Stores a part, in place of an earlier one of its number.
    fn put_part<'a>(
        &'a self,
        upload: &'a Upload,
        number: u16,
        size: u64,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, StoredPart>;

    /// The parts of an upload behind the number `after`, as many as `max`.
    fn list_parts<'a>(
        &'a self,
        upload: &'a Upload,
        after: u16,
        max: usize,
    ) -> StoreFuture<'a, Vec<StoredPart>>;

    /// Makes an object of the parts of an upload, which then is no more.
    fn complete_upload<'a>(
        &'a self,
        upload: &'a Upload,
        completion: Completion<'a>,
    ) -> StoreFuture<'a, WriteResult>;

    /// Drops an upload and its parts.
    fn abort_upload<'a>(&'a self, upload: &'a Upload) -> StoreFuture<'a, ()>;

    /// A page of the uploads of a bucket. Behind a key `upload_after`, if it is not empty, names the upload to begin behind.
    fn list_uploads(
        &self,
        options: ListOptions,
        upload_after: String,
    ) -> StoreFuture<'_, Page<Upload>>;
}

/// What is to be deleted.
#[derive(Clone, Debug)]
pub struct DeleteRequest<'d> {
    /// The bucket.
    pub bucket: &'d Bucket,
    /// The key.
    pub key: &'d str,
    /// The version, if one is named.
    pub version: Option<&'d str>,
    /// The id of the delete marker, if one is made and the store takes ids.
    pub marker: String,
    /// Preconditions on the named version, or else on the current object.
    pub condition: DeleteCondition,
}
