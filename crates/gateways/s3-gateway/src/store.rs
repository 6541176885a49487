//! The interface to object storage. A store receives only ciphertext and metadata, and makes no
//! access decisions.

mod conditions;
#[cfg(test)]
pub(crate) mod contract;
mod data;
mod error;
pub mod folder;
mod listing;
pub mod remote;
mod sections;
mod tally;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};
use strongroom_aws::s3::admission::{Bucket, StoreFault, Versioning};
use strongroom_base::UnixMillis;

pub use self::conditions::{Condition, DeleteCondition};
pub use self::data::{Data, DataReader, Source};
pub(crate) use self::data::{read_all, read_footer};
pub use self::error::StoreError;
pub(crate) use self::error::{NOT_OURS, replaced};
pub use self::listing::{
    Entry, ListOptions, ListedObject, ListedVersion, PAGE_ENTRIES_MAX, Page, PageMarker,
};
pub use self::tally::Tally;
pub(crate) use self::tally::count;

/// The version ID of an object that was written while versioning was not enabled.
const NULL_VERSION: &str = "null";

/// The future that a [`Store`] method returns.
pub type StoreFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 'a>>;

/// The guard of [`Store::pause_writes`].
pub type WritePause = tokio::sync::OwnedRwLockReadGuard<()>;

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

/// An object's metadata. In header values, each character stands for one byte.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Attributes {
    /// Standard headers such as `content-type`, and `x-amz-meta-*`.
    #[n(0)]
    pub headers: Vec<(String, String)>,
    /// The object's tags.
    #[n(1)]
    pub tags: Vec<(String, String)>,
    /// The encoded [`Envelope`](crate::object::Envelope).
    #[cbor(n(2), with = "minicbor::bytes")]
    pub envelope: Vec<u8>,
    /// The sealed checksum of a single-part object; otherwise empty.
    #[cbor(n(3), with = "minicbor::bytes")]
    pub checksum: Vec<u8>,
    /// Whether `tags` is empty only because the store denies reading them. Never stored.
    #[cbor(skip)]
    pub has_unknown_tags: bool,
}

/// An object to be written.
#[derive(Clone, Debug)]
pub struct NewObject<'w> {
    /// The destination bucket.
    pub bucket: &'w Bucket,
    /// The object key.
    pub key: &'w str,
    /// The version ID, for stores that do not assign their own.
    pub version: String,
    /// The metadata.
    pub attributes: Attributes,
    /// The plaintext size.
    pub size: u64,
    /// The preconditions.
    pub condition: Condition,
}

/// The replacement of an object's ciphertext by that of the same content under another key.
pub struct Rewrite<'r> {
    /// The bucket.
    pub bucket: &'r Bucket,
    /// The object key.
    pub key: &'r str,
    /// The version as it was looked up.
    pub stored: &'r StoredObject,
    /// The envelope of the new content key.
    pub envelope: Vec<u8>,
    /// The stored lengths of the pieces, and then of the tail of a multipart object.
    pub lengths: Vec<u64>,
}

/// A stream of ciphertext to be stored.
pub trait SealedStream: Send {
    /// Returns the next bytes, or `None` once the content is complete and verified.
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>>;

    /// Returns the ETag and checksum. Only for a [`Rewrite`] are they known before the stream has ended.
    fn summary(&mut self) -> Summary;
}

/// The values that are known only once the content is complete.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The ETag, for stores that do not assign their own.
    pub etag: String,
    /// The sealed checksum.
    pub checksum: Vec<u8>,
}

/// The result of writing an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteResult {
    /// The ETag, without quotes.
    pub etag: String,
    /// The version ID, if the bucket has ever had versioning.
    pub version: Option<String>,
    /// The modification time.
    pub modified: UnixMillis,
}

/// An object in a store.
#[derive(Clone)]
pub struct StoredObject {
    /// The version ID; `null` if the object was written while versioning was not enabled.
    pub version: String,
    /// The ETag, without quotes.
    pub etag: String,
    /// The modification time.
    pub modified: UnixMillis,
    /// The plaintext size.
    pub size: u64,
    /// The size of the stored ciphertext.
    pub stored_size: u64,
    /// The metadata.
    pub attributes: Attributes,
    /// Reads the stored ciphertext.
    pub data: Arc<dyn Data>,
    /// Whether the store may have resolved the key to the object of another key. Nothing about
    /// such an object may be revealed unless its envelope opens under the requested key.
    pub may_have_other_key: bool,
}

/// The result of looking up a key or version.
#[derive(Clone)]
pub enum Lookup {
    /// There is no such object or version.
    Missing,
    /// A delete marker with this version ID.
    DeleteMarker(String),
    /// An object.
    Object(Box<StoredObject>),
}

/// A request to delete an object or version.
#[derive(Clone, Debug)]
pub struct DeleteRequest<'d> {
    /// The bucket.
    pub bucket: &'d Bucket,
    /// The object key.
    pub key: &'d str,
    /// The version ID, if the request names one.
    pub version: Option<&'d str>,
    /// The version ID for a new delete marker, for stores that do not assign their own.
    pub marker: String,
    /// Preconditions on the named version, or else on the current object.
    pub condition: DeleteCondition,
}

/// The result of a deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeleteResult {
    /// The deleted version, or the version of the new delete marker.
    pub version: Option<String>,
    /// Whether that version is a delete marker.
    pub is_marker: bool,
}

/// A multipart upload in progress.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Upload {
    /// The upload ID.
    #[n(0)]
    pub id: String,
    /// The bucket name.
    #[n(1)]
    pub bucket: String,
    /// The key of the future object.
    #[n(2)]
    pub key: String,
    /// The creation time, in milliseconds since the Unix epoch.
    #[n(3)]
    pub initiated: i64,
    /// The ARN of the caller who created the upload.
    #[n(4)]
    pub initiator: String,
    /// The metadata of the future object.
    #[n(5)]
    pub attributes: Attributes,
    /// The stored numbers of the checksum algorithm and type; zeros if the client chose none.
    #[n(6)]
    pub checksums: (u8, u8),
    /// The headers of CreateMultipartUpload that also apply to its parts and its completion.
    #[n(7)]
    pub policy_headers: Option<Vec<(String, String)>>,
    /// Set by a remote store if only parts with a receipt count. Older records lack it.
    #[n(8)]
    pub has_receipts: Option<bool>,
    /// For an SSE-C upload without a checksum algorithm: an SSE-S3 envelope of its
    /// [`index_key`](crate::object::index_key). Older records lack it.
    #[cbor(n(9), with = "minicbor::bytes")]
    pub index_envelope: Option<Vec<u8>>,
}

/// A stored part of a multipart upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredPart {
    /// The part number.
    pub number: u16,
    /// The ETag, without quotes.
    pub etag: String,
    /// The time of the upload.
    pub modified: UnixMillis,
    /// The plaintext size.
    pub size: u64,
    /// The sealed checksum; empty if there is none.
    pub checksum: Vec<u8>,
}

/// The inputs for completing a multipart upload.
#[derive(Clone, Debug)]
pub struct Completion<'w> {
    /// The resulting object. Its attributes are those of the upload.
    pub new_object: NewObject<'w>,
    /// The parts to assemble, in order. All others are discarded.
    pub parts: &'w [StoredPart],
    /// The index, padding and footer that follow the parts.
    pub tail: Bytes,
    /// The ETag, for stores that do not assign their own.
    pub etag: String,
}

/// A storage back end for encrypted objects.
pub trait Store: Send + Sync {
    /// Returns the directory for unnamed temporary files.
    fn scratch_folder(&self) -> std::path::PathBuf {
        std::env::temp_dir()
    }

    /// Returns what needs an operator. It is cheap while the store works.
    fn fault(&self) -> StoreFuture<'_, Option<StoreFault>>;

    /// Returns whether the store keeps the ETags that it is given, rather than assigning its own.
    fn stores_etags(&self) -> bool;

    /// Returns the version ID that a write of `object` will get, if that is known before.
    /// Its bucket must have had versioning.
    fn future_version(&self, object: &NewObject<'_>) -> Option<String>;

    /// Returns whether clients may use `key`. Some stores reserve a few keys.
    fn allows_key(&self, key: &str) -> bool;

    /// Fails with [`StoreError::ForeignBucket`] if the store's bucket of this name is bound to
    /// another ID.
    fn verify_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()>;

    /// Like [`Store::verify_bucket`], and also fails if the store does not have the bucket yet.
    fn find_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()> {
        self.verify_bucket(bucket)
    }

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

    /// Looks up a version of an object, or the latest one.
    fn find<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
        version: Option<&'a str>,
    ) -> StoreFuture<'a, Lookup>;

    /// Writes an object atomically. It is durable when this returns.
    fn put<'a>(
        &'a self,
        new_object: NewObject<'a>,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, WriteResult>;

    /// Copies an object's ciphertext unchanged. `new_object` carries the envelope for the copy.
    fn copy<'a>(
        &'a self,
        new_object: NewObject<'a>,
        from: &'a StoredObject,
        summary: Summary,
    ) -> StoreFuture<'a, WriteResult>;

    /// Replaces the tags of an existing object.
    fn set_tags<'a>(
        &'a self,
        bucket: &'a Bucket,
        key: &'a str,
        stored: &'a StoredObject,
        tags: Vec<(String, String)>,
    ) -> StoreFuture<'a, ()>;

    /// Deletes an object or a version. In a versioned bucket, a request without a version creates a
    /// delete marker.
    fn delete<'a>(&'a self, deletion: DeleteRequest<'a>) -> StoreFuture<'a, DeleteResult>;

    /// Lists a page of a bucket's objects.
    fn list(&self, options: ListOptions) -> StoreFuture<'_, Page<ListedObject>>;

    /// Lists a page of a bucket's versions, newest first for each key. A non-empty `version_after`
    /// continues after that version of the marker's key.
    fn list_versions(
        &self,
        options: ListOptions,
        version_after: String,
    ) -> StoreFuture<'_, Page<ListedVersion>>;

    /// Adds every version that exists throughout the call to `tally`. Fails if the store cannot be
    /// sure of that.
    fn count_versions<'a>(
        &'a self,
        bucket: &'a Bucket,
        tally: &'a mut Tally,
    ) -> StoreFuture<'a, ()>;

    /// Replaces an object's envelope. Nothing else changes, as far as the store permits.
    fn reseal<'a>(
        &'a self,
        bucket: &'a Bucket,
        key: &'a str,
        stored: &'a StoredObject,
        envelope: Vec<u8>,
    ) -> StoreFuture<'a, ()>;

    /// Returns whether [`Store::rewrite`] accepts any version and changes nothing that clients see.
    /// If not, it accepts only the current version, and acts as a new write.
    fn rewrites_in_place(&self) -> bool;

    /// Replaces an object's ciphertext, envelope and sealed checksum atomically. It undoes no change
    /// since the lookup, and fails with [`StoreError::Replaced`] if it cannot keep one.
    fn rewrite<'a>(
        &'a self,
        rewrite: Rewrite<'a>,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, ()>;

    /// Creates a multipart upload. The store may assign another upload ID.
    fn create_upload<'a>(&'a self, bucket: &'a Bucket, upload: Upload) -> StoreFuture<'a, Upload>;

    /// Looks up a multipart upload.
    fn find_upload<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
        id: &'a str,
    ) -> StoreFuture<'a, Upload>;

    /// Stores a part, replacing any earlier part with the same number.
    fn put_part<'a>(
        &'a self,
        upload: &'a Upload,
        number: u16,
        size: u64,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, StoredPart>;

    /// Lists up to `max` parts whose numbers are greater than `after`.
    fn list_parts<'a>(
        &'a self,
        upload: &'a Upload,
        after: u16,
        max: usize,
    ) -> StoreFuture<'a, Vec<StoredPart>>;

    /// Assembles the parts into an object, and removes the upload.
    fn complete_upload<'a>(
        &'a self,
        upload: &'a Upload,
        completion: Completion<'a>,
    ) -> StoreFuture<'a, WriteResult>;

    /// Removes an upload and its parts.
    fn abort_upload<'a>(&'a self, upload: &'a Upload) -> StoreFuture<'a, ()>;

    /// Lists a page of a bucket's uploads. A non-empty `upload_after` continues after that upload
    /// of the marker's key.
    fn list_uploads(
        &self,
        options: ListOptions,
        upload_after: String,
    ) -> StoreFuture<'_, Page<Upload>>;
}
