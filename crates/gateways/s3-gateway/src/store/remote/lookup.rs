//! Finds an object in a remote store, with the tags that authorization depends on.

use std::sync::Arc;

use http::{HeaderMap, Method, StatusCode};
use strongroom_aws::s3::admission::Versioning;
use strongroom_base::UnixMillis;

use super::data::{RemoteData, as_replaced};
use super::errors::{failed, from_response, is_unavailable, is_unsupported};
use super::query::{Kind, Query};
use super::response::{etag, header, is_directory, version_id};
use super::target::Target;
use super::{Inner, OWN_PREFIX, attributes, key_names, path_like};
use crate::store::{Attributes, Lookup, NULL_VERSION, StoreError, StoredObject};
use crate::time::parse_http_date;

pub(super) async fn find(
    inner: &Inner,
    bucket: &str,
    key: &str,
    version: Option<&str>,
) -> Result<Lookup, StoreError> {
    if key.starts_with(OWN_PREFIX) {
        return Ok(Lookup::Missing);
    }
    key_names::check_version(inner, bucket, version).await?;
    key_names::check_read(inner, bucket, key).await?;
    if !key_names::may_be_alias(inner, bucket, key).await? {
        return resolve(inner, bucket, key, version).await;
    }
    // Older objects can have such keys, so they cannot simply be missing.
    match resolve(inner, bucket, key, version).await {
        Ok(Lookup::Object(mut stored)) => {
            stored.may_have_other_key = true;
            Ok(Lookup::Object(stored))
        }
        Ok(_) | Err(StoreError::Corrupt(_)) => Ok(Lookup::Missing),
        Err(error) => Err(error),
    }
}

/// Returns the object that the store resolves `key` to.
async fn resolve(
    inner: &Inner,
    bucket: &str,
    key: &str,
    version: Option<&str>,
) -> Result<Lookup, StoreError> {
    let object = Target::new(bucket, key);
    let (status, headers) = inner.client.head(&object.with_version(version)).await?;
    let found = version_id(&headers);
    match status {
        _ if header(&headers, "x-amz-delete-marker").as_deref() == Some("true") => {
            return Ok(Lookup::DeleteMarker(version.map_or(found, str::to_owned)));
        }
        StatusCode::OK if is_directory(&headers) => return Ok(Lookup::Missing),
        StatusCode::OK if version.is_none_or(|version| version == found) => {}
        // The store ignored the version ID, or could not parse it.
        StatusCode::OK | StatusCode::BAD_REQUEST if version.is_some() => {
            return Ok(Lookup::Missing);
        }
        StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => {
            return find_marker(inner, bucket, key, version).await;
        }
        status => return Err(from_response(status, &[])),
    }
    let pinned = header(&headers, "x-amz-version-id");
    let target = object.with_version(pinned.as_deref().or(version));
    let mut stored = describe(inner, &target, &headers).await?;
    // `x-amz-tagging-count` is optional, so its absence does not prove that there are no tags.
    let read = read_tags(inner, &target, &mut stored.attributes).await;
    if found == NULL_VERSION || read.is_err() {
        // GetObjectTagging takes no precondition, so the tags could be those of a replacement.
        require_unchanged(inner, &target, &stored).await?;
    }
    read?;
    Ok(Lookup::Object(Box::new(stored)))
}

/// Builds an object, without its tags, from the response to a HEAD request.
pub(super) async fn describe(
    inner: &Inner,
    target: &Target,
    headers: &HeaderMap,
) -> Result<StoredObject, StoreError> {
    let length = header(headers, "content-length").and_then(|length| length.parse().ok());
    let length = length.ok_or_else(|| failed(&"a response has no Content-Length"))?;
    let modified = header(headers, "last-modified").and_then(|time| parse_http_date(&time));
    let etag = etag(headers)?;
    let data = RemoteData::new(inner, target.clone(), etag.clone(), length);
    Ok(StoredObject {
        attributes: attributes::from_headers(headers)?,
        size: data.content_size(inner).await?,
        data: Arc::new(data),
        may_have_other_key: false,
        version: version_id(headers),
        modified: modified.unwrap_or(UnixMillis(0)),
        etag,
        stored_size: length,
    })
}

/// Reads the tags into `into`, or marks them as unknown if the store denies that.
pub(super) async fn read_tags(
    inner: &Inner,
    target: &Target,
    into: &mut Attributes,
) -> Result<(), StoreError> {
    match inner
        .client
        .call(Method::GET, &target.with("tagging", ""))
        .await
    {
        Ok(document) => into.tags = attributes::read_tags(&document)?,
        Err(StoreError::Denied) => into.has_unknown_tags = true,
        // Writes with tags are refused for such a store.
        Err(error) if is_unsupported(&error) => {}
        Err(error) => return Err(as_replaced(error)),
    }
    Ok(())
}

/// Fails unless `target` is still `stored`. Every write creates a new envelope.
pub(super) async fn require_unchanged(
    inner: &Inner,
    target: &Target,
    stored: &StoredObject,
) -> Result<(), StoreError> {
    let headers = inner
        .client
        .stat(target)
        .await?
        .ok_or(StoreError::Replaced)?;
    let is_same = attributes::from_headers(&headers)?.envelope == stored.attributes.envelope;
    is_same.then_some(()).ok_or(StoreError::Replaced)
}

/// Looks for a delete marker in the version list: SeaweedFS answers HEAD with a plain 404.
async fn find_marker(
    inner: &Inner,
    bucket: &str,
    key: &str,
    version: Option<&str>,
) -> Result<Lookup, StoreError> {
    if inner
        .buckets
        .get(bucket)
        .is_none_or(|it| it.binding.versioning == Versioning::Never)
    {
        return Ok(Lookup::Missing);
    }
    let prefix = match path_like::is_path_like(inner, bucket).await? {
        true => path_like::versions_directory(key),
        false => key.to_owned(),
    };
    let mut query = Query::new(Kind::Versions, bucket, &prefix);
    if version.is_none() {
        query.max = 1;
    }
    let mut rows = match query.next_page(inner).await {
        Err(error) if is_unavailable(&error) => return Ok(Lookup::Missing),
        page => page?.rows.into_iter(),
    };
    let row = rows.find(|row| row.key == key && version.map_or(row.is_latest, |id| id == row.id));
    Ok(row
        .filter(|row| row.is_marker)
        .map_or(Lookup::Missing, |row| Lookup::DeleteMarker(row.id)))
}
