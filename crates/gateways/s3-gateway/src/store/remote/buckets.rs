//! Buckets of a remote store. An object in each binds it to the ID that its server assigned. A
//! client's request never takes over, or deletes, a bucket that the server does not know.
//!
//! INVARIANT: only the CreateBucket that creates the server's bucket binds an empty bucket without
//! marking it as partial, and a count needs a binding. So a replaced store never counts as empty.

use std::sync::Arc;
use std::time::Duration;

use http::{Method, StatusCode};
use serde::{Deserialize, Serialize};
use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::Instant;
use tokio::sync::OwnedRwLockReadGuard;
use tracing::warn;

use super::errors::{failed, from_response, is_unavailable, is_unsupported, unsupported};
use super::query::Kind;
use super::response::parse;
use super::scan::{self, Scan};
use super::target::Target;
use super::{
    BINDING_KEY, Inner, OWN_PREFIX, PARTIAL_KEY, cleanup, leftovers, path_like, versioning_state,
};
use crate::store::{Binding, StoreError, StoreFuture};
use crate::xml::Xml;

/// The Region whose buckets have no location constraint.
const DEFAULT_REGION: &str = "us-east-1";
/// How long a binding is cached. Another gateway may delete the bucket meanwhile.
const BINDING_LIFETIME: Duration = Duration::from_secs(10);
/// How often a bucket that is in use is searched for abandoned temporary objects.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// The JSON document at [`BINDING_KEY`].
#[derive(Serialize, Deserialize)]
#[serde(tag = "format")]
enum Record {
    #[serde(rename = "1")]
    V1(Binding),
}

/// A cached binding.
#[derive(Clone)]
pub(super) struct Verified {
    pub(super) binding: Binding,
    read: Instant,
    swept: Instant,
}

pub(super) async fn verify(inner: &Arc<Inner>, bucket: &Bucket) -> Result<(), StoreError> {
    bind(inner, bucket).await.map(drop)
}

/// Prepares a write. The bucket is not deleted while the guard exists.
pub(super) async fn enter(
    inner: &Arc<Inner>,
    bucket: &Bucket,
) -> Result<OwnedRwLockReadGuard<()>, StoreError> {
    let guard = inner.locks.shared(&bucket.name).await;
    let mut recorded = bind(inner, bucket).await?;
    if (bucket.versioning, recorded) == (Versioning::Enabled, Versioning::Suspended) {
        // Another gateway may have enabled it since the binding was cached.
        let binding = read_binding(inner, &bucket.name).await?;
        recorded = binding.map_or(Versioning::Never, |binding| binding.versioning);
        if recorded == Versioning::Suspended {
            return Err(StoreError::Client(Error::new(
                Code::ServiceUnavailable,
                "Versioning was suspended in the backing store. \
                 Try again, or call PutBucketVersioning if the server was restored.",
            )));
        }
    }
    // Earlier releases enabled versioning on the server only.
    if (bucket.versioning, recorded) == (Versioning::Enabled, Versioning::Never) {
        match forward_versioning(inner, bucket, Versioning::Enabled).await {
            Err(error) if is_unavailable(&error) => {
                warn!(
                    bucket = bucket.name,
                    "versioning is off in the backing store; enable it there"
                );
                // The next attempt follows when the cached binding expires.
                remember(inner, bucket, Versioning::Enabled);
            }
            forwarded => forwarded?,
        }
    }
    Ok(guard)
}

/// Checks the binding, and returns the versioning state that was last forwarded to the store.
async fn bind(inner: &Arc<Inner>, bucket: &Bucket) -> Result<Versioning, StoreError> {
    if let Some(cached) = inner.buckets.get(&bucket.name)
        && cached.binding.id == bucket.id
        && inner.clock.monotonic().since(cached.read) < BINDING_LIFETIME
    {
        return Ok(cached.binding.versioning);
    }
    let _binding = inner
        .locks
        .exclusive(&Target::new(&bucket.name, BINDING_KEY).path())
        .await;
    let versioning = match read_binding(inner, &bucket.name).await? {
        Some(binding) if binding.id == bucket.id => binding.versioning,
        Some(_) => return Err(StoreError::ForeignBucket),
        None if bucket.requires_binding => return Err(StoreError::ForeignBucket),
        // An earlier release created the bucket, or an operator adopted it.
        None => {
            mark_if_empty(inner, &bucket.name).await?;
            // Reads must keep working with a store that is full or read-only.
            if let Err(error) = write_binding(inner, bucket, Versioning::Never).await {
                warn!(%error, bucket = bucket.name, "the bucket's binding could not be stored");
            }
            Versioning::Never
        }
    };
    remember(inner, bucket, versioning);
    Ok(versioning)
}

fn remember(inner: &Arc<Inner>, bucket: &Bucket, versioning: Versioning) {
    let read = inner.clock.monotonic();
    let swept = inner.buckets.get(&bucket.name).map(|cached| cached.swept);
    let swept = swept.filter(|swept| read.since(*swept) < SWEEP_INTERVAL);
    if swept.is_none() {
        strongroom_workers::spawn(cleanup::logged(leftovers::sweep(
            Arc::clone(inner),
            bucket.name.clone(),
        )));
    }
    let (binding, swept) = (binding(bucket, versioning), swept.unwrap_or(read));
    inner.buckets.insert(
        bucket.name.clone(),
        Verified {
            binding,
            read,
            swept,
        },
    );
}

fn binding(bucket: &Bucket, versioning: Versioning) -> Binding {
    Binding {
        id: bucket.id.clone(),
        account: Some(bucket.account.clone()),
        region: Some(bucket.region.clone()),
        versioning,
    }
}

pub(super) async fn read_binding(inner: &Inner, name: &str) -> Result<Option<Binding>, StoreError> {
    let document = match inner
        .client
        .call(Method::GET, &Target::new(name, BINDING_KEY))
        .await
    {
        Err(StoreError::NoSuchObject) => return Ok(None),
        document => document?,
    };
    match serde_json::from_slice(&document) {
        Ok(Record::V1(binding)) => Ok(Some(binding)),
        Err(_) => Err(StoreError::Corrupt(BINDING_KEY)),
    }
}

async fn write_binding(
    inner: &Inner,
    bucket: &Bucket,
    versioning: Versioning,
) -> Result<(), StoreError> {
    put_binding(inner, &bucket.name, binding(bucket, versioning)).await
}

async fn put_binding(inner: &Inner, name: &str, binding: Binding) -> Result<(), StoreError> {
    let record = serde_json::to_vec(&Record::V1(binding));
    let record = record.map_err(|error| failed(&error))?;
    inner
        .client
        .put_document(&Target::new(name, BINDING_KEY), record)
        .await
}

pub(super) async fn create(
    inner: &Arc<Inner>,
    name: &str,
    commit: StoreFuture<'_, Bucket>,
) -> Result<(), StoreError> {
    let target = Target::new(name, "");
    // In us-east-1, CreateBucket succeeds for an existing bucket of the same owner.
    match inner.client.head(&target).await?.0 {
        StatusCode::OK | StatusCode::MOVED_PERMANENTLY => return Err(StoreError::ForeignBucket),
        // After 403, CreateBucket distinguishes a taken name from invalid credentials.
        StatusCode::NOT_FOUND | StatusCode::FORBIDDEN => create_in_store(inner, name).await?,
        status => return Err(from_response(status, &[])),
    }
    match commit.await {
        Ok(bucket) => {
            write_binding(inner, &bucket, Versioning::Never).await?;
            verify(inner, &bucket).await
        }
        Err(error) => {
            // Another gateway may have created the same bucket at the same time.
            let is_bound = inner
                .client
                .stat(&Target::new(name, BINDING_KEY))
                .await?
                .is_some();
            if !is_bound && !scan::has_client_keys(inner, Kind::Objects, name, "").await? {
                inner.client.call(Method::DELETE, &target).await?;
            }
            Err(error)
        }
    }
}

pub(super) async fn ensure(inner: &Arc<Inner>, bucket: &Bucket) -> Result<(), StoreError> {
    if let Err(StoreError::NoSuchBucket) = read_binding(inner, &bucket.name).await {
        inner.buckets.remove(&bucket.name);
        create_in_store(inner, &bucket.name).await?;
        adopt(inner, &bucket.name, binding(bucket, Versioning::Never)).await?;
    }
    verify(inner, bucket).await
}

/// Binds a bucket of the store to one that the server already has.
pub(super) async fn adopt(
    inner: &Arc<Inner>,
    name: &str,
    binding: Binding,
) -> Result<(), StoreError> {
    mark_if_empty(inner, name).await?;
    put_binding(inner, name, binding).await
}

/// Marks an empty bucket as partial, because it may have been created in place of the original. This
/// must precede the binding, so that no count finds that without the mark.
async fn mark_if_empty(inner: &Arc<Inner>, name: &str) -> Result<(), StoreError> {
    if scan::has_client_keys(inner, Kind::Objects, name, "").await? {
        return Ok(());
    }
    let text = b"This bucket was not created in this store, so it may lack some objects.\n";
    let target = Target::new(name, PARTIAL_KEY);
    inner.client.put_document(&target, text.to_vec()).await
}

/// Fails if the bucket has no binding, or is marked as partial.
pub(super) async fn require_whole(inner: &Inner, name: &str) -> Result<(), StoreError> {
    // The bucket may have been replaced since its binding was cached.
    if read_binding(inner, name).await?.is_none() {
        return Err(failed(&format!(
            "the bucket lacks {BINDING_KEY}; check the store, and let the gateway write to it"
        )));
    }
    let target = Target::new(name, PARTIAL_KEY);
    match inner.client.call(Method::GET, &target).await {
        Err(StoreError::NoSuchObject) => Ok(()),
        Err(error) => Err(error),
        Ok(_) => Err(failed(&format!(
            "the bucket was not created in this store, so it may lack some objects; use the \
             store that has them, or delete {PARTIAL_KEY} once none is missing"
        ))),
    }
}

/// Creates the bucket in the store's Region, which is unrelated to its Region on the server.
async fn create_in_store(inner: &Inner, name: &str) -> Result<(), StoreError> {
    tokio::time::sleep(inner.emptied.bucket_delay(name, inner.clock.monotonic())).await;
    let target = Target::new(name, "");
    if inner.client.region == DEFAULT_REGION {
        return inner.client.call(Method::PUT, &target).await.map(drop);
    }
    let mut xml = Xml::result("CreateBucketConfiguration");
    xml.text("LocationConstraint", &inner.client.region);
    inner
        .client
        .put_document(&target, xml.finish().into())
        .await
}

pub(super) async fn delete(
    inner: &Arc<Inner>,
    bucket: &Bucket,
    commit: StoreFuture<'_, ()>,
) -> Result<(), StoreError> {
    let _closed = inner.locks.exclusive(&bucket.name).await;
    let binding = match read_binding(inner, &bucket.name).await {
        Ok(Some(binding)) if binding.id != bucket.id => return commit.await,
        Err(StoreError::NoSuchBucket) => return commit.await,
        binding => binding?,
    };
    // Also without a binding: it may only be lost, and SSE-S3 objects need the server's record.
    require_empty(inner, bucket).await?;
    commit.await?;
    if binding.is_none() && bucket.requires_binding {
        return Ok(());
    }
    // A new bucket of this name can be requested before the store has answered.
    delay_successor(inner, &bucket.name);
    let purged = purge(inner, bucket).await;
    delay_successor(inner, &bucket.name);
    if let Err(error) = purged {
        warn!(%error, bucket = bucket.name, "a deleted bucket remains in the store; adopt it or delete it there");
        // With its binding, objects that another gateway wrote meanwhile can be adopted.
        cleanup::logged(write_binding(inner, bucket, bucket.versioning)).await;
    }
    inner.buckets.remove(&bucket.name);
    Ok(())
}

/// SeaweedFS's queue of directories to remove outlives their bucket.
fn delay_successor(inner: &Inner, name: &str) {
    if inner.is_path_like.get() == Some(&true) {
        inner.emptied.record_bucket(name, inner.clock.monotonic());
    }
}

/// Returns the kind of listing that shows everything in the bucket. This check cannot be left to
/// the store: SeaweedFS deletes buckets with their contents.
async fn require_empty(inner: &Arc<Inner>, bucket: &Bucket) -> Result<Kind, StoreError> {
    for kind in [Kind::Objects, Kind::Versions] {
        match scan::has_client_keys(inner, kind, &bucket.name, "").await {
            Ok(true) => return Err(StoreError::NotEmpty),
            Ok(false) => {}
            Err(StoreError::Denied)
                if kind == Kind::Versions && bucket.versioning == Versioning::Never =>
            {
                return Ok(Kind::Objects);
            }
            Err(error) if kind == Kind::Versions && is_unsupported(&error) => {
                return Ok(Kind::Objects);
            }
            Err(error) => return Err(error),
        }
    }
    match path_like::versioning::has_garbled_versions(inner, &bucket.name).await? {
        true => Err(StoreError::NotEmpty),
        false => Ok(Kind::Versions),
    }
}

/// Removes the uploads, the gateway's own objects, and then the bucket.
async fn purge(inner: &Arc<Inner>, bucket: &Bucket) -> Result<(), StoreError> {
    let objects = require_empty(inner, bucket).await?;
    for (kind, prefix, id) in [
        (Kind::Uploads, "", "uploadId"),
        (objects, OWN_PREFIX, "versionId"),
    ] {
        let mut scan = Scan::new(inner, kind, &bucket.name, prefix).await?;
        loop {
            let rows = match scan.next_rows().await {
                Err(error) if kind == Kind::Uploads && is_unavailable(&error) => None,
                rows => rows?,
            };
            let Some(rows) = rows else { break };
            for row in rows {
                let target = Target::new(&bucket.name, &row.key);
                let target = if kind == Kind::Objects {
                    target
                } else {
                    target.with(id, &row.id)
                };
                inner.client.call(Method::DELETE, &target).await?;
            }
        }
    }
    require_empty(inner, bucket).await?;
    inner
        .client
        .call(Method::DELETE, &Target::new(&bucket.name, ""))
        .await
        .map(drop)
}

pub(super) async fn set_versioning(
    inner: &Arc<Inner>,
    bucket: &Bucket,
    versioning: Versioning,
    commit: StoreFuture<'_, ()>,
) -> Result<(), StoreError> {
    let _no_writes = inner.locks.exclusive(&bucket.name).await;
    verify(inner, bucket).await?;
    if versioning == Versioning::Enabled && bucket.versioning != Versioning::Enabled {
        path_like::versioning::require_reliable_versions(inner, &bucket.name).await?;
    }
    if versioning == Versioning::Suspended
        && path_like::versioning::must_stay_unversioned(inner, &bucket.name).await?
    {
        return commit.await;
    }
    let changed = async {
        forward_versioning(inner, bucket, versioning).await?;
        commit.await
    };
    let changed = changed.await;
    if changed.is_err() && bucket.versioning == Versioning::Enabled {
        forward_versioning(inner, bucket, Versioning::Enabled).await?;
    }
    changed
}

async fn forward_versioning(
    inner: &Arc<Inner>,
    bucket: &Bucket,
    options: Versioning,
) -> Result<(), StoreError> {
    let _binding = inner
        .locks
        .exclusive(&Target::new(&bucket.name, BINDING_KEY).path())
        .await;
    let is_enabled = options == Versioning::Enabled;
    let mut xml = Xml::result("VersioningConfiguration");
    xml.text("Status", if is_enabled { "Enabled" } else { "Suspended" });
    let target = Target::new(&bucket.name, "").with("versioning", "");
    match inner
        .client
        .put_document(&target, xml.finish().into())
        .await
    {
        // An operator may have set it in the store.
        Err(error) if is_unavailable(&error) => {}
        sent => sent?,
    }
    if versioning_state::creates_versions(inner, &bucket.name).await? != is_enabled {
        return Err(unsupported(
            "this change of versioning, or does not permit the gateway to make it",
        ));
    }
    if read_binding(inner, &bucket.name).await?.is_none() {
        mark_if_empty(inner, &bucket.name).await?;
    }
    write_binding(inner, bucket, options).await?;
    remember(inner, bucket, options);
    Ok(())
}

pub(super) async fn names(inner: &Inner) -> Result<Vec<String>, StoreError> {
    let document = inner.client.call(Method::GET, &Target::new("", "")).await?;
    let mut names = Vec::new();
    parse(&document, "ListAllMyBucketsResult", |path, text| {
        if path == "Buckets/Bucket/Name" {
            names.push(text);
        }
    })?;
    Ok(names)
}
