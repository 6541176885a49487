//! A store on another S3 service, with the same buckets and keys but encrypted content. All state
//! lives there, so any number of gateways can share it. ETags and version IDs are the remote
//! store's.

mod attributes;
mod body;
mod buckets;
mod cleanup;
mod client;
mod copying;
mod counting;
mod data;
mod errors;
mod leftovers;
mod listing;
mod lookup;
mod parts;
mod path_like;
mod query;
mod response;
mod rewriting;
mod scan;
mod target;
mod uploads;
mod versioning_state;
mod writes;

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};

use http::Uri;
use quick_cache::sync::Cache;
use strongroom_aws::s3::admission::{Bucket, StoreFault, Versioning};
use strongroom_base::memory;
use strongroom_base::{Clock, Env, UnixMillis};
use strongroom_http_client::{Credentials, Endpoint, Trusted};
use tokio::sync::OnceCell;
use tokio::task::JoinSet;

use self::client::Client;
use self::path_like::{EmptiedDirectories, PathLocks, key_names};
pub use self::target::Target;
use super::{
    Binding, Completion, DeleteRequest, DeleteResult, ListOptions, ListedObject, ListedVersion,
    Lookup, NewObject, Page, Rewrite, SealedStream, Store, StoreError, StoreFuture, StoredObject,
    StoredPart, Summary, Tally, Upload, WritePause, WriteResult,
};
use crate::locks::Locks;

/// The key prefix that the gateway reserves for its own objects.
const OWN_PREFIX: &str = ".strongroom/";
/// The object that binds a bucket to its server.
const BINDING_KEY: &str = ".strongroom/bucket";
/// The object that marks a bucket whose earlier objects can be in another store. It is no part of the
/// binding, because a gateway of 0.7.0 would drop it when it rewrites that.
const PARTIAL_KEY: &str = ".strongroom/partial";
/// Bodies up to this size are buffered and verified before they are sent. Some stores keep the
/// beginning of an interrupted body as the object.
const BUFFERED_BYTES_MAX: u64 = 1 << 20;
/// S3 User Guide, "Uploading objects": the limit of one PUT, part or copy.
const REQUEST_BYTES_MAX: u64 = 5 << 30;
/// The capacity of the cache of multipart object sizes, which take a request to read.
const LENGTHS_MAX: usize = 100_000;
/// The capacity of the cache of upload records.
const UPLOADS_MAX: usize = 1000;
/// The capacity of the cache of bucket bindings.
const BUCKETS_MAX: usize = 10_000;
/// Maximum number of concurrent requests to the store for one client request.
const CONCURRENCY_MAX: usize = 16;

/// The address and credentials of a remote store.
pub struct RemoteOptions {
    /// The endpoint, `http://host:port` or `https://host`. Any path is prepended to the bucket.
    pub endpoint: Uri,
    /// The signing Region.
    pub region: String,
    /// The credentials that sign requests.
    pub credentials: Credentials,
    /// The trust anchors for TLS, or `None` for those of the system.
    pub trusted: Option<Trusted>,
}

/// A [`Store`] on another S3 service.
pub struct Remote(Arc<Inner>);

struct Inner {
    client: Arc<Client>,
    clock: Arc<dyn Clock>,
    lengths: Cache<String, u64>,
    uploads: Cache<String, Upload>,
    buckets: Cache<String, buckets::Verified>,
    /// Bucket and key locks, by path. The lock order is key, `path_locks`, bucket, binding.
    locks: Locks,
    path_locks: PathLocks,
    emptied: EmptiedDirectories,
    /// Whether the store treats keys as file paths, once that is known.
    is_path_like: OnceLock<bool>,
    /// Which conditional writes the store supports, once a move has found out.
    conditional: OnceCell<rewriting::Conditional>,
}

impl Remote {
    /// Creates a client for the store. It connects on first use.
    ///
    /// # Errors
    ///
    /// If the endpoint is not an HTTP or HTTPS URL, or no trust anchors are available.
    pub fn new(options: RemoteOptions, env: &Env) -> io::Result<Self> {
        let endpoint = Endpoint::new(options.endpoint, options.trusted)?;
        let clock = Arc::clone(&env.clock);
        let client = Client::new(endpoint, options.region, options.credentials, clock);
        Ok(Self(Arc::new(Inner {
            client: Arc::new(client),
            clock: Arc::clone(&env.clock),
            lengths: Cache::new(memory::scale(LENGTHS_MAX)),
            uploads: Cache::new(memory::scale(UPLOADS_MAX)),
            buckets: Cache::new(memory::scale(BUCKETS_MAX)),
            locks: Locks::default(),
            path_locks: PathLocks::default(),
            emptied: EmptiedDirectories::default(),
            is_path_like: OnceLock::new(),
            conditional: OnceCell::new(),
        })))
    }

    /// Signs all further requests with `credentials`.
    pub fn set_credentials(&self, credentials: Credentials) {
        self.0.client.set_credentials(credentials);
    }

    /// Returns the names of the store's buckets.
    ///
    /// # Errors
    /// If the store is unreachable or denies ListBuckets.
    pub async fn bucket_names(&self) -> Result<Vec<String>, StoreError> {
        buckets::names(&self.0).await
    }

    /// Returns the binding of a bucket, or `None` if no gateway has recorded one.
    ///
    /// # Errors
    /// If the bucket does not exist or cannot be read.
    pub async fn binding(&self, bucket: &str) -> Result<Option<Binding>, StoreError> {
        buckets::read_binding(&self.0, bucket).await
    }

    /// Binds a bucket to a server's bucket. Only an operator may request this.
    ///
    /// # Errors
    ///
    /// If the bucket does not exist or cannot be written.
    pub async fn bind(&self, bucket: &str, binding: Binding) -> Result<(), StoreError> {
        buckets::adopt(&self.0, bucket, binding).await
    }

    /// Returns the versioning state that the store reports for a bucket.
    ///
    /// # Errors
    /// If the bucket does not exist or cannot be read.
    pub async fn versioning(&self, bucket: &str) -> Result<Versioning, StoreError> {
        versioning_state::read(&self.0, bucket).await
    }
}

impl Inner {
    /// Returns the current time in whole seconds, as clients see it.
    fn now(&self) -> UnixMillis {
        UnixMillis(self.clock.now().seconds().saturating_mul(1000))
    }
}

/// Runs `tasks` with bounded concurrency, and returns their results in order.
async fn concurrently<T: Send + 'static>(
    tasks: Vec<impl Future<Output = Result<T, StoreError>> + Send + 'static>,
) -> Result<Vec<T>, StoreError> {
    let (mut waiting, mut running) = (tasks.into_iter().enumerate(), JoinSet::new());
    let mut results = BTreeMap::new();
    loop {
        while running.len() < CONCURRENCY_MAX
            && let Some((index, task)) = waiting.next()
        {
            running.spawn(async move { (index, task.await) });
        }
        let Some(joined) = running.join_next().await else {
            return Ok(results.into_values().collect());
        };
        let (index, result) = joined.map_err(|error| StoreError::Failed(error.to_string()))?;
        results.insert(index, result?);
    }
}

impl Store for Remote {
    fn fault(&self) -> StoreFuture<'_, Option<StoreFault>> {
        Box::pin(async move { Ok(self.0.client.fault().await) })
    }

    fn stores_etags(&self) -> bool {
        false
    }

    fn future_version(&self, _: &NewObject<'_>) -> Option<String> {
        None
    }

    fn allows_key(&self, key: &str) -> bool {
        !key.starts_with(OWN_PREFIX)
    }

    fn verify_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()> {
        Box::pin(buckets::verify(&self.0, bucket))
    }

    fn create_bucket<'a>(
        &'a self,
        name: &'a str,
        commit: StoreFuture<'a, Bucket>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(buckets::create(&self.0, name, commit))
    }

    fn ensure_bucket<'a>(&'a self, bucket: &'a Bucket) -> StoreFuture<'a, ()> {
        Box::pin(buckets::ensure(&self.0, bucket))
    }

    fn delete_bucket<'a>(
        &'a self,
        bucket: &'a Bucket,
        commit: StoreFuture<'a, ()>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(buckets::delete(&self.0, bucket, commit))
    }

    fn set_versioning<'a>(
        &'a self,
        bucket: &'a Bucket,
        versioning: Versioning,
        commit: StoreFuture<'a, ()>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(buckets::set_versioning(&self.0, bucket, versioning, commit))
    }

    fn pause_writes<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
    ) -> StoreFuture<'a, Option<WritePause>> {
        let path = Target::new(bucket, key).path();
        Box::pin(async move { Ok(Some(self.0.locks.shared(&path).await)) })
    }

    fn find<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
        version: Option<&'a str>,
    ) -> StoreFuture<'a, Lookup> {
        Box::pin(lookup::find(&self.0, bucket, key, version))
    }

    fn put<'a>(
        &'a self,
        new_object: NewObject<'a>,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, WriteResult> {
        let (bucket, key) = (&new_object.bucket.name, new_object.key);
        let write = writes::put(&self.0, new_object, stream);
        Box::pin(key_names::explain_failure(&self.0, bucket, key, write))
    }

    fn copy<'a>(
        &'a self,
        mut new_object: NewObject<'a>,
        from: &'a StoredObject,
        summary: Summary,
    ) -> StoreFuture<'a, WriteResult> {
        new_object.attributes.checksum = summary.checksum;
        let (bucket, key) = (&new_object.bucket.name, new_object.key);
        let write = writes::copy(&self.0, new_object, from);
        Box::pin(key_names::explain_failure(&self.0, bucket, key, write))
    }

    fn set_tags<'a>(
        &'a self,
        bucket: &'a Bucket,
        key: &'a str,
        stored: &'a StoredObject,
        tags: Vec<(String, String)>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(writes::set_tags(&self.0, bucket, key, stored, tags))
    }

    fn delete<'a>(&'a self, deletion: DeleteRequest<'a>) -> StoreFuture<'a, DeleteResult> {
        Box::pin(writes::delete(&self.0, deletion))
    }

    fn list(&self, options: ListOptions) -> StoreFuture<'_, Page<ListedObject>> {
        Box::pin(listing::objects(&self.0, options))
    }

    fn list_versions(
        &self,
        options: ListOptions,
        version_after: String,
    ) -> StoreFuture<'_, Page<ListedVersion>> {
        Box::pin(listing::versions(&self.0, options, version_after))
    }

    fn count_versions<'a>(
        &'a self,
        bucket: &'a Bucket,
        tally: &'a mut Tally,
    ) -> StoreFuture<'a, ()> {
        Box::pin(counting::count(&self.0, &bucket.name, tally))
    }

    fn reseal<'a>(
        &'a self,
        bucket: &'a Bucket,
        key: &'a str,
        stored: &'a StoredObject,
        envelope: Vec<u8>,
    ) -> StoreFuture<'a, ()> {
        Box::pin(writes::reseal(&self.0, bucket, key, stored, envelope))
    }

    fn rewrites_in_place(&self) -> bool {
        false
    }

    fn rewrite<'a>(
        &'a self,
        rewrite: Rewrite<'a>,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, ()> {
        Box::pin(rewriting::rewrite(&self.0, rewrite, stream))
    }

    fn create_upload<'a>(&'a self, bucket: &'a Bucket, upload: Upload) -> StoreFuture<'a, Upload> {
        Box::pin(uploads::create(&self.0, bucket, upload))
    }

    fn find_upload<'a>(
        &'a self,
        bucket: &'a str,
        key: &'a str,
        id: &'a str,
    ) -> StoreFuture<'a, Upload> {
        Box::pin(uploads::find(&self.0, bucket, key, id))
    }

    fn put_part<'a>(
        &'a self,
        upload: &'a Upload,
        number: u16,
        size: u64,
        stream: &'a mut dyn SealedStream,
    ) -> StoreFuture<'a, StoredPart> {
        Box::pin(parts::put(&self.0, upload, number, size, stream))
    }

    fn list_parts<'a>(
        &'a self,
        upload: &'a Upload,
        after: u16,
        max: usize,
    ) -> StoreFuture<'a, Vec<StoredPart>> {
        Box::pin(parts::list(&self.0, upload, after, max))
    }

    fn complete_upload<'a>(
        &'a self,
        upload: &'a Upload,
        completion: Completion<'a>,
    ) -> StoreFuture<'a, WriteResult> {
        let (bucket, key) = (&upload.bucket, &upload.key);
        let write = uploads::complete(&self.0, upload, completion);
        Box::pin(key_names::explain_failure(&self.0, bucket, key, write))
    }

    fn abort_upload<'a>(&'a self, upload: &'a Upload) -> StoreFuture<'a, ()> {
        Box::pin(uploads::abort(&self.0, upload))
    }

    fn list_uploads(
        &self,
        options: ListOptions,
        upload_after: String,
    ) -> StoreFuture<'_, Page<Upload>> {
        Box::pin(uploads::list(&self.0, options, upload_after))
    }
}

#[cfg(test)]
mod tests;
