//! Removes the gateway's temporary objects from a remote store: after a request, and after its
//! cancellation. Nothing here touches a client's object.

use std::sync::Arc;
use std::time::Duration;

use http::Method;
use tracing::warn;

use super::Inner;
use super::response::header;
use super::target::Target;
use crate::store::{StoreError, StoreFuture, Upload};

/// The prefix for bodies that are not verified yet.
pub(super) const STAGED_PREFIX: &str = ".strongroom/staged/";
/// The prefix for the folder that each multipart upload has.
pub(super) const UPLOADS_PREFIX: &str = ".strongroom/uploads/";
/// The name of an upload's record in its folder.
pub(super) const RECORD: &str = "upload";
/// How long a response waits for its cleanup, which then continues in the background.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// How long the store may take to finish an interrupted PUT.
const SETTLING_TIME: Duration = Duration::from_secs(2);
/// Maximum number of versions of one temporary object that are removed at a time.
const VERSIONS_MAX: usize = 100;

/// Runs a cleanup when it is dropped, so that a cancelled request leaves nothing behind.
pub(super) struct Cleanup(Option<StoreFuture<'static, ()>>);

impl Cleanup {
    pub(super) fn new(task: impl Future<Output = Result<(), StoreError>> + Send + 'static) -> Self {
        Self(Some(Box::pin(task)))
    }

    pub(super) fn for_object(inner: &Arc<Inner>, target: &Target) -> Self {
        Self::new(remove(Arc::clone(inner), target.clone()))
    }

    /// A store may keep the beginning of an interrupted body, and show it only a moment later.
    pub(super) fn for_interrupted_put(inner: &Arc<Inner>, target: &Target) -> Self {
        let removal = remove(Arc::clone(inner), target.clone());
        Self::new(async move {
            tokio::time::sleep(SETTLING_TIME).await;
            removal.await
        })
    }

    /// Aborts the store's multipart upload `target`.
    pub(super) fn for_upload(inner: &Inner, target: &Target) -> Self {
        let (client, target) = (Arc::clone(&inner.client), target.clone());
        Self::new(async move { client.call(Method::DELETE, &target).await.map(drop) })
    }

    pub(super) async fn run(mut self) {
        if let Some(task) = self.0.take() {
            let _still_running =
                tokio::time::timeout(WAIT_MAX, strongroom_workers::spawn(logged(task))).await;
        }
    }

    pub(super) fn dismiss(mut self) {
        self.0 = None;
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        if let (Some(task), Ok(runtime)) = (self.0.take(), tokio::runtime::Handle::try_current()) {
            runtime.spawn(logged(task));
        }
    }
}

pub(super) async fn logged(task: impl Future<Output = Result<(), StoreError>>) {
    match task.await {
        Ok(()) | Err(StoreError::NoSuchBucket | StoreError::NoSuchUpload) => {}
        Err(error) => warn!(%error, "temporary data could not be removed from the store"),
    }
}

/// Removes an object with all its versions, and leaves no delete marker.
pub(super) async fn remove(inner: Arc<Inner>, target: Target) -> Result<(), StoreError> {
    for _ in 0..VERSIONS_MAX {
        let Some(headers) = inner.client.stat(&target).await? else {
            break;
        };
        let version = header(&headers, "x-amz-version-id");
        inner
            .client
            .call(Method::DELETE, &target.with_version(version.as_deref()))
            .await?;
        if version.is_none() {
            break;
        }
    }
    Ok(())
}

/// Reads the record in an upload's folder.
pub(super) async fn read_record(
    inner: &Inner,
    bucket: &str,
    folder: &str,
) -> Result<Upload, StoreError> {
    let target = Target::new(bucket, &format!("{folder}{RECORD}"));
    match inner.client.call(Method::GET, &target).await {
        Err(StoreError::NoSuchObject | StoreError::NoSuchBucket) => Err(StoreError::NoSuchUpload),
        record => minicbor::decode(&record?).map_err(|_| StoreError::Corrupt("an upload's record")),
    }
}
