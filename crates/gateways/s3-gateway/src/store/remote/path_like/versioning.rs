//! Guards against the ways in which SeaweedFS's versioning differs from S3's.

use std::collections::BTreeMap;
use std::sync::Arc;

use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_aws::s3::{Code, Error};

use super::is_path_like;
use crate::store::remote::query::{Kind, Query};
use crate::store::remote::response::version_id;
use crate::store::remote::target::Target;
use crate::store::remote::{Inner, versioning_state};
use crate::store::{Entry, ListedVersion, NULL_VERSION, Page, StoreError};

/// Fails for SeaweedFS, unless an operator has accepted its deviations by enabling versioning in
/// the store. In version 4.18, for example, deleting a version can bring back a deleted object.
pub(in crate::store::remote) async fn require_reliable_versions(
    inner: &Arc<Inner>,
    name: &str,
) -> Result<(), StoreError> {
    if !is_path_like(inner, name).await? || versioning_state::creates_versions(inner, name).await? {
        return Ok(());
    }
    Err(StoreError::Client(Error::new(
        Code::NotImplemented,
        "Versioning in the backing store differs from S3's, and can bring back deleted objects. \
         To accept that, an operator must first enable versioning in the store itself.",
    )))
}

/// Returns whether this is a SeaweedFS bucket that never had versioning. Suspending versioning
/// there would bring the same deviations as enabling it, and cannot be undone.
pub(in crate::store::remote) async fn must_stay_unversioned(
    inner: &Inner,
    name: &str,
) -> Result<bool, StoreError> {
    if !is_path_like(inner, name).await? {
        return Ok(false);
    }
    match versioning_state::read(inner, name).await {
        Err(StoreError::Denied) => Ok(false),
        state => Ok(state? == Versioning::Never),
    }
}

/// Fails if tagging the null version of `key` could destroy another object. In a bucket with
/// versioning, SeaweedFS 4.18 writes the updated entry of `a/b` over the object `b`.
pub(in crate::store::remote) async fn check_null_tagging(
    inner: &Inner,
    bucket: &Bucket,
    key: &str,
) -> Result<(), StoreError> {
    if !key.contains('/') || !is_path_like(inner, &bucket.name).await? {
        return Ok(());
    }
    // The store's state can differ from the server's, for example after a restore.
    let versioning = match versioning_state::read(inner, &bucket.name).await {
        Err(StoreError::Denied) => bucket.versioning,
        versioning => versioning?,
    };
    if versioning == Versioning::Never {
        return Ok(());
    }
    Err(StoreError::Client(Error::new(
        Code::InvalidRequest,
        "The backing store cannot change the tags of a null version whose key contains a slash. \
         Copy the object onto itself with the new tags, and specify the source version `null`.",
    )))
}

/// SeaweedFS may flag an object from before versioning as the latest, along with its successor.
pub(in crate::store::remote) async fn keep_one_latest(
    inner: &Inner,
    bucket: &str,
    page: &mut Page<ListedVersion>,
) -> Result<(), StoreError> {
    let mut latest: BTreeMap<String, Vec<&mut ListedVersion>> = BTreeMap::new();
    for entry in &mut page.entries {
        if let Entry::Item(version) = entry
            && version.is_latest
        {
            latest
                .entry(version.object.key.clone())
                .or_default()
                .push(version);
        }
    }
    // The successor can be on another page.
    let doubts_null =
        is_path_like(inner, bucket).await? && may_have_versions(inner, bucket).await?;
    for (key, versions) in latest {
        let is_null = versions.iter().any(|it| it.version == NULL_VERSION);
        let is_doubtful = doubts_null && is_null && !key.ends_with('/');
        if versions.len() == 1 && !is_doubtful {
            continue;
        }
        let current = inner.client.stat(&Target::new(bucket, &key)).await?;
        let current = current.as_ref().map(version_id);
        for version in versions {
            version.is_latest = current
                .as_ref()
                .map_or(version.is_marker, |id| *id == version.version);
        }
    }
    Ok(())
}

/// Returns whether the store's bucket may have versions. An operator can enable versioning there
/// without the server.
pub(in crate::store::remote) async fn may_have_versions(
    inner: &Inner,
    bucket: &str,
) -> Result<bool, StoreError> {
    match versioning_state::read(inner, bucket).await {
        Err(StoreError::Denied) => Ok(true),
        state => Ok(state? != Versioning::Never),
    }
}

/// Returns whether a bucket that lists as empty has versions all the same. SeaweedFS replaces
/// control characters in ListObjectVersions, so a walk cannot enter directories that have them.
pub(in crate::store::remote) async fn has_garbled_versions(
    inner: &Inner,
    bucket: &str,
) -> Result<bool, StoreError> {
    if !is_path_like(inner, bucket).await? || !may_have_versions(inner, bucket).await? {
        return Ok(false);
    }
    let page = Query::new(Kind::Versions, bucket, "")
        .next_page(inner)
        .await?;
    Ok(page
        .rows
        .iter()
        .any(|row| row.key.contains(char::REPLACEMENT_CHARACTER)))
}
