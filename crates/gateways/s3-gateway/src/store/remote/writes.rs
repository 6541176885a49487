//! Writes to a remote store. The gateway evaluates preconditions under a lock on the key, and also
//! sends them to the store, which arbitrates between gateways. No lock is held while a client sends
//! its body.

use std::sync::Arc;

use http::Method;
use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_aws::s3::{Code, Error};
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard};

use super::body::{buffer, empty_body, full_body};
use super::cleanup::{Cleanup, STAGED_PREFIX};
use super::copying::{self, CopySource};
use super::errors::{from_response, is_unsupported, unsupported};
use super::path_like::PathGuard;
use super::path_like::deletion::Plan;
use super::response::{etag, header, is_directory, version_id};
use super::target::Target;
use super::{
    BINDING_KEY, BUFFERED_BYTES_MAX, Inner, REQUEST_BYTES_MAX, attributes, buckets, key_names,
    lookup, path_like, versioning_state,
};
use crate::object::{content_bytes, stored_bytes};
use crate::store::{
    Attributes, Condition, DeleteCondition, DeleteRequest, DeleteResult, ListedObject,
    NULL_VERSION, NewObject, SealedStream, Source, StoreError, StoredObject, WriteResult,
};

/// Excludes this gateway's conflicting writes, and the deletion of the bucket.
pub(super) struct Guard {
    _bucket: OwnedRwLockReadGuard<()>,
    _path: Option<PathGuard>,
    _key: OwnedRwLockWriteGuard<()>,
}

async fn lock(inner: &Arc<Inner>, bucket: &Bucket, key: &str) -> Result<Guard, StoreError> {
    // Lock the key first: a reader that pauses its writers must not block the whole bucket.
    let key_guard = inner
        .locks
        .exclusive(&Target::new(&bucket.name, key).path())
        .await;
    let path_guard = match inner.is_path_like.get() {
        Some(false) => None,
        Some(true) | None => Some(inner.path_locks.lock(&bucket.name, key).await),
    };
    let bucket_guard = buckets::enter(inner, bucket).await?;
    key_names::check_write(inner, &bucket.name, key).await?;
    Ok(Guard {
        _bucket: bucket_guard,
        _path: path_guard,
        _key: key_guard,
    })
}

/// Locks the key of a write and checks its preconditions.
pub(super) async fn prepare(
    inner: &Arc<Inner>,
    new_object: &NewObject<'_>,
) -> Result<Guard, StoreError> {
    key_names::check_reserved_name(inner, new_object.bucket, new_object.key).await?;
    let guard = lock(inner, new_object.bucket, new_object.key).await?;
    key_names::check_pending_removal(inner, &new_object.bucket.name, new_object.key).await?;
    key_names::check_ancestors(
        inner,
        &new_object.bucket.name,
        new_object.key,
        &new_object.version,
    )
    .await?;
    require_tagging(inner, new_object.bucket, &new_object.attributes).await?;
    if new_object.condition != Condition::default() {
        let current = inner
            .client
            .stat(&Target::new(&new_object.bucket.name, new_object.key))
            .await?;
        new_object
            .condition
            .check(current.as_ref().map(etag).transpose()?.as_deref())?;
    }
    Ok(guard)
}

/// Fails if the store would drop the tags, on which a Deny may depend.
pub(super) async fn require_tagging(
    inner: &Inner,
    bucket: &Bucket,
    attributes: &Attributes,
) -> Result<(), StoreError> {
    if attributes.tags.is_empty() {
        return Ok(());
    }
    let probe = Target::new(&bucket.name, BINDING_KEY).with("tagging", "");
    match inner.client.call(Method::GET, &probe).await {
        Ok(_) | Err(StoreError::NoSuchObject | StoreError::Denied) => Ok(()),
        Err(error) if is_unsupported(&error) => Err(unsupported("object tags")),
        Err(error) => Err(error),
    }
}

/// Returns the encrypted length of `content` bytes, if the store accepts that much in one request.
pub(super) fn request_length(content: u64) -> Result<u64, StoreError> {
    let length = stored_bytes(content);
    if length <= REQUEST_BYTES_MAX {
        return Ok(length);
    }
    let message = "Once encrypted, the body exceeds the backing store's 5 GiB. Use smaller parts.";
    let max = content_bytes(REQUEST_BYTES_MAX).unwrap_or_default();
    let error = Error::new(Code::EntityTooLarge, message).with("ProposedSize", content.to_string());
    Err(StoreError::Client(
        error.with("MaxSizeAllowed", max.to_string()),
    ))
}

pub(super) async fn put(
    inner: &Arc<Inner>,
    mut new_object: NewObject<'_>,
    stream: &mut dyn SealedStream,
) -> Result<WriteResult, StoreError> {
    let length = request_length(new_object.size)?;
    key_names::check_folder_write(inner, &new_object.bucket.name, new_object.key, Some(length))
        .await?;
    if length > BUFFERED_BYTES_MAX {
        return put_staged(inner, new_object, length, stream).await;
    }
    let body = full_body(buffer(stream).await?);
    new_object.attributes.checksum = stream.summary().checksum;
    let headers = attributes::to_headers(&new_object.attributes, &new_object.condition)?;
    let _guard = prepare(inner, &new_object).await?;
    let target = Target::new(&new_object.bucket.name, new_object.key);
    let response = inner.client.send(Method::PUT, &target, headers, body);
    let (headers, _) = response.await?.document().await?;
    Ok(copying::write_result(inner, &headers, etag(&headers)?))
}

/// Streams a body to a temporary object, and copies that once all of it is verified.
async fn put_staged(
    inner: &Arc<Inner>,
    mut new_object: NewObject<'_>,
    length: u64,
    stream: &mut dyn SealedStream,
) -> Result<WriteResult, StoreError> {
    let staged = Target::new(
        &new_object.bucket.name,
        &format!("{STAGED_PREFIX}{}", new_object.version),
    );
    let headers = attributes::to_headers(&new_object.attributes, &Condition::default())?;
    let cleanup = Cleanup::for_object(inner, &staged);
    let if_interrupted = Cleanup::for_interrupted_put(inner, &staged);
    let written = async {
        let response = inner.client.send_stream(&staged, headers, length, stream);
        let (headers, _) = response.await?.document().await?;
        if_interrupted.dismiss();
        new_object.attributes.checksum = stream.summary().checksum;
        let copy_source = CopySource {
            target: staged.clone(),
            etag: etag(&headers)?,
            length,
            attributes: new_object.attributes.clone(),
        };
        let _guard = prepare(inner, &new_object).await?;
        copying::copy(inner, &new_object, &copy_source).await
    };
    let written = written.await;
    cleanup.run().await;
    written
}

pub(super) async fn copy(
    inner: &Arc<Inner>,
    new_object: NewObject<'_>,
    from: &StoredObject,
) -> Result<WriteResult, StoreError> {
    key_names::check_folder_write(inner, &new_object.bucket.name, new_object.key, None).await?;
    let _guard = prepare(inner, &new_object).await?;
    copying::copy(inner, &new_object, &copy_source(from)?).await
}

fn copy_source(stored: &StoredObject) -> Result<CopySource, StoreError> {
    let Source::Remote(target) = stored.data.source() else {
        return Err(StoreError::Corrupt("an object of another store"));
    };
    Ok(CopySource {
        target,
        etag: stored.etag.clone(),
        length: stored.stored_size,
        attributes: stored.attributes.clone(),
    })
}

/// Replaces the envelope by copying the object onto itself, the only way that S3 offers.
pub(super) async fn reseal(
    inner: &Arc<Inner>,
    bucket: &Bucket,
    key: &str,
    stored: &StoredObject,
    envelope: Vec<u8>,
) -> Result<(), StoreError> {
    let _guard = lock(inner, bucket, key).await?;
    let target = Target::new(&bucket.name, key);
    let current = inner.client.stat(&target).await?;
    if stored.version != NULL_VERSION
        || current.is_none_or(|headers| version_id(&headers) != NULL_VERSION)
        || versioning_state::creates_versions(inner, &bucket.name).await?
    {
        return Err(StoreError::Client(Error::new(
            Code::InvalidRequest,
            "The backing store cannot change the encryption of a version in place. \
             Copy the object with the new key, then delete the old version.",
        )));
    }
    lookup::require_unchanged(inner, &target, stored).await?;
    let mut attributes = Attributes {
        envelope,
        ..stored.attributes.clone()
    };
    lookup::read_tags(inner, &target, &mut attributes).await?;
    let new_object = NewObject {
        bucket,
        key,
        version: String::new(),
        attributes,
        size: stored.size,
        condition: Condition::default(),
    };
    copying::copy(inner, &new_object, &copy_source(stored)?)
        .await
        .map(drop)
}

pub(super) async fn set_tags(
    inner: &Arc<Inner>,
    bucket: &Bucket,
    key: &str,
    stored: &StoredObject,
    tags: Vec<(String, String)>,
) -> Result<(), StoreError> {
    let _guard = lock(inner, bucket, key).await?;
    let is_versioned = stored.version != NULL_VERSION || bucket.versioning != Versioning::Never;
    if stored.version == NULL_VERSION {
        path_like::versioning::check_null_tagging(inner, bucket, key).await?;
    }
    let target =
        Target::new(&bucket.name, key).with_version(is_versioned.then_some(&stored.version));
    lookup::require_unchanged(inner, &target, stored).await?;
    let target = target.with("tagging", "");
    inner
        .client
        .put_document(&target, attributes::write_tags(&tags).into())
        .await
}

pub(super) async fn delete(
    inner: &Arc<Inner>,
    deletion: DeleteRequest<'_>,
) -> Result<DeleteResult, StoreError> {
    key_names::check_version(inner, &deletion.bucket.name, deletion.version).await?;
    let _guard = lock(inner, deletion.bucket, deletion.key).await?;
    let absent = DeleteResult {
        version: deletion.version.map(str::to_owned),
        is_marker: false,
    };
    let plan = path_like::deletion::plan(inner, &deletion).await?;
    let sent_version = match plan {
        Plan::Skip => return deletion.condition.check(None).map(|()| absent),
        Plan::Forward => deletion.version,
        Plan::DeleteVersionedFolder => Some(NULL_VERSION),
    };
    let target = Target::new(&deletion.bucket.name, deletion.key).with_version(sent_version);
    if let Some(version) = deletion.version {
        // A store that ignores the version ID would delete the current object.
        let (status, headers) = inner.client.head(&target).await?;
        if status.is_success() && version_id(&headers) != version {
            return deletion.condition.check(None).map(|()| absent);
        }
        if status.is_server_error() {
            return Err(from_response(status, &[]));
        }
    }
    let etag = check_deletion(inner, &target, &deletion).await?;
    // The store would compare the ETag with the current version, not with the named one.
    let etag = etag.filter(|_| deletion.version.is_none());
    let headers = attributes::conditions(&Condition {
        is_absent: false,
        etag,
    })?;
    let request = inner
        .client
        .send(Method::DELETE, &target, headers, empty_body());
    let response = path_like::deletion::track_directories(inner, &deletion, request).await;
    if matches!(plan, Plan::DeleteVersionedFolder)
        && matches!(response, Ok(_) | Err(StoreError::Failed(_)))
    {
        path_like::deletion::confirm_folder(inner, &deletion).await?;
    }
    let (headers, _) = match response {
        Err(StoreError::NoSuchObject) => return deletion.condition.check(None).map(|()| absent),
        response => response?.document().await?,
    };
    Ok(DeleteResult {
        version: header(&headers, "x-amz-version-id").or(absent.version),
        is_marker: header(&headers, "x-amz-delete-marker").as_deref() == Some("true"),
    })
}

/// Evaluates the preconditions, and returns the ETag of the object that satisfied them.
async fn check_deletion(
    inner: &Inner,
    target: &Target,
    deletion: &DeleteRequest<'_>,
) -> Result<Option<String>, StoreError> {
    if deletion.condition == DeleteCondition::default() {
        return Ok(None);
    }
    let headers = inner.client.stat(target).await?;
    let Some(headers) = headers.filter(|headers| !is_directory(headers)) else {
        return deletion.condition.check(None).map(|()| None);
    };
    let StoredObject {
        etag,
        modified,
        size,
        ..
    } = lookup::describe(inner, target, &headers).await?;
    let object = ListedObject {
        key: deletion.key.to_owned(),
        etag,
        modified,
        size,
    };
    deletion.condition.check(Some(&object))?;
    Ok(Some(object.etag))
}
