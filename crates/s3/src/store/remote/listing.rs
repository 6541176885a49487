//! Listings of a remote store, without the gateway's own objects and with plaintext sizes. They
//! keep the store's order and markers, because not every store sorts keys by their bytes.

use std::sync::Arc;

use strongroom_aws::s3::Code;
use strongroom_base::UnixMillis;

use super::data::RemoteData;
use super::query::{Kind, Query, Row, Rows};
use super::response::{etag, header};
use super::target::Target;
use super::{Inner, OWN_PREFIX, concurrently, key_names, path_like};
use crate::store::{
    Entry, ListOptions, ListedObject, ListedVersion, PAGE_ENTRIES_MAX, Page, PageMarker, StoreError,
};

/// Maximum number of requests that are sent to fill one page.
const REQUESTS_MAX: usize = 16;
/// Sorts after all of the gateway's own keys, and before the clients' keys that follow them.
const AFTER_OWN_KEYS: &str = ".strongroom/~";

/// Lists one page for a client. `convert` turns a row into an entry, or drops it.
pub(super) async fn page<T, F>(
    inner: &Inner,
    kind: Kind,
    options: &ListOptions,
    id_after: String,
    convert: impl Fn(Row) -> F,
) -> Result<Page<T>, StoreError>
where
    T: Send + 'static,
    F: Future<Output = Result<Option<T>, StoreError>> + Send + 'static,
{
    key_names::check_read(inner, &options.bucket, &options.prefix).await?;
    let max = options.max.min(PAGE_ENTRIES_MAX);
    let mut query = Query::new(kind, &options.bucket, &options.prefix);
    query.delimiter = &options.delimiter;
    let is_aliased = key_names::is_aliased_prefix(inner, &options.bucket, &options.prefix).await?;
    match &options.after {
        _ if max == 0 || is_aliased || options.prefix.starts_with(OWN_PREFIX) => {
            query.marker = None
        }
        // Such a marker excludes nothing, and SeaweedFS rejects it in a listing of uploads.
        PageMarker::Key(key) | PageMarker::Prefix(key) if *key < options.prefix => {}
        // No key with the prefix follows such a marker, and SeaweedFS would list its directory.
        PageMarker::Key(key) | PageMarker::Prefix(key) if !key.starts_with(&options.prefix) => {
            query.marker = None
        }
        // S3 API, ListObjects: a marker that is a common prefix skips all keys under that prefix.
        PageMarker::Key(key) | PageMarker::Prefix(key) => {
            query.marker = Some((store_marker(inner, kind, options, key).await?, id_after))
        }
        PageMarker::Start => {}
    }
    let mut entries = Vec::new();
    for _ in 0..REQUESTS_MAX {
        query.max = max.saturating_sub(entries.len());
        if query.max == 0 || !query.has_more() {
            break;
        }
        query.prefix = store_prefix(inner, kind, options, query.marker.as_ref()).await?;
        let Rows { mut rows, prefixes } = query.next_page(inner).await?;
        if query.prefix != options.prefix
            && rows.iter().any(|row| !row.key.starts_with(&options.prefix))
        {
            query.marker = None;
        }
        rows.retain(|row| row.key.starts_with(&options.prefix) && !row.key.starts_with(OWN_PREFIX));
        let is_prefix_only = matches!(rows.as_slice(), [row] if row.key == options.prefix);
        if kind == Kind::Objects
            && max == 1
            && is_prefix_only
            && !query.has_more()
            && has_keys_in_directory(inner, options).await?
        {
            query.marker = Some((options.prefix.clone(), String::new()));
        }
        let tasks: Vec<F> = rows.into_iter().map(&convert).collect();
        let converted = concurrently(tasks).await?;
        entries.extend(converted.into_iter().flatten().map(Entry::Item));
        for prefix in prefixes {
            if !is_own_prefix(inner, kind, &options.bucket, &prefix).await? {
                entries.push(Entry::Prefix(prefix));
            }
        }
        if let Some(marker) = &mut query.marker
            && marker.0.as_str() > OWN_PREFIX
            && marker.0.as_str() < AFTER_OWN_KEYS
        {
            *marker = (AFTER_OWN_KEYS.to_owned(), String::new());
        }
    }
    let (next, next_id) = query.marker.unzip();
    Ok(Page {
        entries,
        next: next.map(PageMarker::Key),
        next_id: next_id.filter(|id| !id.is_empty()),
    })
}

/// Returns the prefix to send. From a marker inside `logs/`, SeaweedFS ends a listing of the prefix
/// `logs` with that directory and omits `logs2/`, so it gets the prefix without its last character.
async fn store_prefix<'o>(
    inner: &Inner,
    kind: Kind,
    options: &'o ListOptions,
    marker: Option<&(String, String)>,
) -> Result<&'o str, StoreError> {
    let prefix = options.prefix.as_str();
    let rest = marker.and_then(|(key, _)| key.strip_prefix(prefix));
    if kind == Kind::Objects
        && options.delimiter.is_empty()
        && rest.is_some_and(|rest| rest.starts_with('/'))
        && let Some(shorter) = prefix.strip_suffix(|last| last != '/')
        && path_like::is_path_like(inner, &options.bucket).await?
    {
        return Ok(shorter);
    }
    Ok(prefix)
}

/// Returns whether keys follow the object that the prefix names. SeaweedFS reports a page of one
/// key as the last if that key is the listed directory itself.
async fn has_keys_in_directory(inner: &Inner, options: &ListOptions) -> Result<bool, StoreError> {
    if !options.prefix.ends_with('/') || !path_like::is_path_like(inner, &options.bucket).await? {
        return Ok(false);
    }
    let mut query = Query::new(Kind::Objects, &options.bucket, &options.prefix);
    query.max = 2;
    Ok(query.next_page(inner).await?.rows.len() > 1)
}

/// Returns the marker to send for `key`, avoiding two that SeaweedFS misreads.
async fn store_marker(
    inner: &Inner,
    kind: Kind,
    options: &ListOptions,
    key: &str,
) -> Result<String, StoreError> {
    if kind != Kind::Objects || options.delimiter != "/" {
        return Ok(key.to_owned());
    }
    let rest = key.strip_prefix(options.prefix.as_str());
    let marker = match rest.and_then(|rest| rest.split_once('/')) {
        // For a marker inside a common prefix, it also lists the directories below that prefix.
        Some((directory, inside)) if !inside.is_empty() => {
            format!("{}{directory}/", options.prefix)
        }
        // It takes the listed directory itself for a common prefix, and skips all of its keys.
        None if key == options.prefix && key.ends_with('/') => format!("{key}\x01"),
        _ => return Ok(key.to_owned()),
    };
    if path_like::is_path_like(inner, &options.bucket).await? {
        return Ok(marker);
    }
    Ok(key.to_owned())
}

/// Returns whether a common prefix covers only the gateway's own keys.
async fn is_own_prefix(
    inner: &Inner,
    kind: Kind,
    bucket: &str,
    prefix: &str,
) -> Result<bool, StoreError> {
    Ok(prefix.starts_with(OWN_PREFIX)
        || OWN_PREFIX.starts_with(prefix)
            && !Query::new(kind, bucket, prefix)
                .has_client_keys(inner)
                .await?)
}

pub(super) async fn objects(
    inner: &Arc<Inner>,
    options: ListOptions,
) -> Result<Page<ListedObject>, StoreError> {
    let may_be_deleted =
        path_like::versioning::lists_old_null_versions(inner, &options.bucket).await?;
    let convert = |row: Row| {
        let (inner, bucket) = (Arc::clone(inner), options.bucket.clone());
        async move {
            let target = Target::new(&bucket, &row.key);
            // SeaweedFS cannot return a key that ends in a slash.
            if may_be_deleted
                && !row.key.ends_with('/')
                && inner.client.stat(&target).await?.is_none()
            {
                return Ok(None);
            }
            measure(inner, bucket, row).await.map(Some)
        }
    };
    page(inner, Kind::Objects, &options, String::new(), convert).await
}

pub(super) async fn versions(
    inner: &Arc<Inner>,
    options: ListOptions,
    version_after: String,
) -> Result<Page<ListedVersion>, StoreError> {
    let convert = |row: Row| {
        let (inner, bucket) = (Arc::clone(inner), options.bucket.clone());
        async move {
            Ok(Some(ListedVersion {
                version: row.id.clone(),
                is_latest: row.is_latest,
                is_marker: row.is_marker,
                object: measure(inner, bucket, row).await?,
            }))
        }
    };
    let mut page = page(inner, Kind::Versions, &options, version_after, convert).await?;
    path_like::versioning::keep_one_latest(inner, &options.bucket, &mut page).await?;
    Ok(page)
}

/// Converts a row, replacing its stored length with the plaintext size.
async fn measure(
    inner: Arc<Inner>,
    bucket: String,
    mut row: Row,
) -> Result<ListedObject, StoreError> {
    let version = Some(row.id.as_str()).filter(|id| !id.is_empty());
    let target = Target::new(&bucket, &row.key).with_version(version);
    let data = RemoteData::new(&inner, target.clone(), row.etag.clone(), row.size);
    let mut size = data.content_size(&inner).await;
    // The listed ETag is stale after a write, and SeaweedFS lists multipart versions with a wrong
    // one.
    if matches!(size, Err(StoreError::Replaced))
        && let Some(headers) = inner.client.stat(&target).await?
    {
        let length = header(&headers, "content-length").and_then(|length| length.parse().ok());
        row.size = length.unwrap_or(row.size);
        row.etag = etag(&headers)?;
        let data = RemoteData::new(&inner, target, row.etag.clone(), row.size);
        size = data.content_size(&inner).await;
    }
    let size = match size {
        // A delete marker, or an object that is replaced, archived or not the gateway's.
        Err(StoreError::Replaced | StoreError::Corrupt(_)) => row.size,
        Err(StoreError::Client(error)) if error.code == Code::InvalidRequest => row.size,
        size => size?,
    };
    let modified = row.modified.unwrap_or(UnixMillis(0));
    Ok(ListedObject {
        key: row.key,
        etag: row.etag,
        modified,
        size,
    })
}
