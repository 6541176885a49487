//! Keeps a deletion in a path-like store from affecting another key. SeaweedFS does not distinguish
//! the null version of `a` from the folder object `a/`.

use std::sync::Arc;

use strongroom_aws::s3::Code;
use strongroom_aws::s3::admission::Versioning;

use super::directory::{folder_object, has_entries, versions_directory};
use super::is_path_like;
use super::key_names::{check_ancestors, check_reserved_name, invalid};
use crate::store::remote::response::is_directory;
use crate::store::remote::target::Target;
use crate::store::remote::{Inner, versioning_state};
use crate::store::{DeleteRequest, NULL_VERSION, StoreError};

const VERSIONED_FOLDER: &str = "The backing store keeps no versions of a key that ends with a \
    slash. Delete that key with the version ID 'null'.";
const OCCUPIED_FOLDER: &str = "The backing store cannot delete this folder object while keys or \
    versions are below it, or were recently. Delete those first, and wait a minute.";
const NAMESAKE: &str = "With versioning, the backing store cannot delete a nested folder object \
    while a top-level folder object has the same name. Delete that one first.";
const SHADOWED_FOLDER: &str = "While versioning is suspended, the backing store cannot delete this \
    key, because a folder object has the same name. Delete the key's versions by their IDs.";

/// What to send to the store for a deletion.
pub(in crate::store::remote) enum Plan {
    /// Nothing: the object does not exist.
    Skip,
    /// The request as the client made it.
    Forward,
    /// The request with the version ID `null`, so that the store writes no delete marker. Check the
    /// result with [`confirm_folder`].
    DeleteVersionedFolder,
}

impl Plan {
    fn forward_if(may_exist: bool) -> Self {
        if may_exist { Self::Forward } else { Self::Skip }
    }
}

/// Decides how to carry out a deletion. Fails if it would damage another key.
pub(in crate::store::remote) async fn plan(
    inner: &Arc<Inner>,
    deletion: &DeleteRequest<'_>,
) -> Result<Plan, StoreError> {
    let bucket = &deletion.bucket.name;
    if !is_path_like(inner, bucket).await? {
        return Ok(Plan::Forward);
    }
    // `None` if the gateway's credentials cannot read the state.
    let versioning = match versioning_state::read(inner, bucket).await {
        Err(StoreError::Denied) => None,
        state => Some(state?),
    };
    let is_folder = deletion.key.ends_with('/');
    if deletion.version.is_some_and(|id| id != NULL_VERSION) {
        // Without versioning, no such version exists, but the store would ignore the ID.
        return Ok(Plan::forward_if(match versioning {
            Some(state) => state != Versioning::Never,
            None => !is_folder && deletion.bucket.versioning != Versioning::Never,
        }));
    }
    match is_folder {
        true => plan_folder(inner, deletion, versioning).await,
        false => plan_file(inner, deletion, versioning).await,
    }
}

/// Returns `b` for the folder object `a/b/`. With versioning, SeaweedFS applies the deletion of
/// `a/b/` to `b/` if the directory has entries, even ones that no listing shows.
pub(super) fn namesake(key: &str) -> Option<&str> {
    let (_, name) = key.strip_suffix('/')?.rsplit_once('/')?;
    Some(name)
}

/// Fails if a folder object has survived its deletion, which hidden entries cause.
pub(in crate::store::remote) async fn confirm_folder(
    inner: &Inner,
    deletion: &DeleteRequest<'_>,
) -> Result<(), StoreError> {
    match folder_object(inner, &deletion.bucket.name, deletion.key).await? {
        Some(_) => Err(invalid(OCCUPIED_FOLDER)),
        None => Ok(()),
    }
}

/// Awaits `request`, the DELETE, and notes the directories that the store may remove after it.
pub(in crate::store::remote) async fn track_directories<T>(
    inner: &Inner,
    deletion: &DeleteRequest<'_>,
    request: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    let bucket = &deletion.bucket.name;
    let key = deletion.key.strip_suffix('/').unwrap_or(deletion.key);
    let Some((parent, _)) = key.rsplit_once('/') else {
        return request.await;
    };
    let parent = Target::new(bucket, &format!("{parent}/"));
    if !is_path_like(inner, bucket).await?
        || !inner
            .client
            .stat(&parent)
            .await?
            .is_some_and(|it| is_directory(&it))
    {
        return request.await;
    }
    if !inner.emptied.has_room(bucket, inner.clock.monotonic()) {
        return Err(StoreError::Client(Code::SlowDown.into()));
    }
    let result = request.await;
    let path = match deletion.version.filter(|id| *id != NULL_VERSION) {
        Some(id) => format!("{}/{id}", versions_directory(key)),
        None => key.to_owned(),
    };
    inner.emptied.record(bucket, &path, inner.clock.monotonic());
    result
}

async fn plan_folder(
    inner: &Arc<Inner>,
    deletion: &DeleteRequest<'_>,
    versioning: Option<Versioning>,
) -> Result<Plan, StoreError> {
    let (bucket, key) = (deletion.bucket.name.as_str(), deletion.key);
    if folder_object(inner, bucket, key).await?.is_none() {
        return Ok(Plan::Skip);
    }
    if versioning == Some(Versioning::Never) {
        return Ok(Plan::Forward);
    }
    if let Some(name) = namesake(key) {
        if has_entries(inner, bucket, key).await? {
            return Err(invalid(OCCUPIED_FOLDER));
        }
        if folder_object(inner, bucket, &format!("{name}/"))
            .await?
            .is_some()
        {
            return Err(invalid(NAMESAKE));
        }
    }
    if deletion.version.is_none() && creates_versions(inner, bucket, versioning).await? {
        return Err(invalid(VERSIONED_FOLDER));
    }
    // A delete marker would be an entry of the directory, and would not hide the folder object.
    Ok(Plan::DeleteVersionedFolder)
}

async fn plan_file(
    inner: &Arc<Inner>,
    deletion: &DeleteRequest<'_>,
    versioning: Option<Versioning>,
) -> Result<Plan, StoreError> {
    let (bucket, key) = (deletion.bucket.name.as_str(), deletion.key);
    let directory = format!("{key}/");
    if deletion.version.is_some() || versioning == Some(Versioning::Never) {
        // An empty directory must stay too. SeaweedFS removes it after a delay, even if an object
        // has taken its name by then.
        let stored = inner.client.stat(&Target::new(bucket, &directory)).await?;
        if stored.is_none() {
            return Ok(Plan::Forward);
        }
        let target = Target::new(bucket, key).with_version(deletion.version);
        let headers = inner.client.stat(&target).await?;
        return Ok(Plan::forward_if(
            headers.is_some_and(|headers| !is_directory(&headers)),
        ));
    }
    // The store writes a delete marker, and also removes the null version unless versioning is
    // enabled.
    check_reserved_name(inner, deletion.bucket, key).await?;
    check_ancestors(inner, bucket, key, &deletion.marker).await?;
    if folder_object(inner, bucket, &directory).await?.is_some()
        && !creates_versions(inner, bucket, versioning).await?
    {
        return Err(invalid(SHADOWED_FOLDER));
    }
    Ok(Plan::Forward)
}

async fn creates_versions(
    inner: &Arc<Inner>,
    bucket: &str,
    versioning: Option<Versioning>,
) -> Result<bool, StoreError> {
    match versioning {
        Some(state) => Ok(state == Versioning::Enabled),
        None => versioning_state::creates_versions(inner, bucket).await,
    }
}
