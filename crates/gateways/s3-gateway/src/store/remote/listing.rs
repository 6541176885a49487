//! Listings of a remote store, without the gateway's own objects and with plaintext sizes.

use std::sync::Arc;

use strongroom_aws::s3::Code;
use strongroom_base::UnixMillis;

use super::data::RemoteData;
use super::query::{Kind, Query, Row, Rows};
use super::response::{etag, header};
use super::target::Target;
use super::{Inner, OWN_PREFIX, concurrently, key_names, path_like, scan};
use crate::store::{
    Entry, ListOptions, ListedObject, ListedVersion, PAGE_ENTRIES_MAX, Page, PageMarker, StoreError,
};

/// Maximum number of requests that are sent to fill one page.
const REQUESTS_MAX: usize = 16;
/// Sorts after all of the gateway's own keys, and before the clients' keys that follow them.
const AFTER_OWN_KEYS: &str = ".strongroom/~";

/// Lists one page for a client. `convert` turns a row into an entry, or drops it.
pub(super) async fn page<T, F>(
    inner: &Arc<Inner>,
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
    let is_aliased = key_names::is_aliased_prefix(inner, &options.bucket, &options.prefix).await?;
    if options.max == 0 || is_aliased || options.prefix.starts_with(OWN_PREFIX) {
        return Ok(Page {
            entries: Vec::new(),
            next: None,
            next_id: None,
        });
    }
    if !path_like::is_path_like(inner, &options.bucket).await? {
        return direct_page(inner, kind, options, id_after, convert).await;
    }
    let page = path_like::list(inner, kind, options, &id_after).await?;
    let (mut tasks, mut prefixes) = (Vec::new(), Vec::new());
    for entry in page.entries {
        match entry {
            Entry::Item(row) => tasks.push(convert(row)),
            Entry::Prefix(prefix) => prefixes.push(Entry::Prefix(prefix)),
        }
    }
    let items = concurrently(tasks).await?.into_iter().flatten();
    Ok(Page {
        entries: items.map(Entry::Item).chain(prefixes).collect(),
        next: page.next,
        next_id: page.next_id,
    })
}

/// Forwards a listing to the store, and keeps the store's order and markers.
async fn direct_page<T, F>(
    inner: &Arc<Inner>,
    kind: Kind,
    options: &ListOptions,
    id_after: String,
    convert: impl Fn(Row) -> F,
) -> Result<Page<T>, StoreError>
where
    T: Send + 'static,
    F: Future<Output = Result<Option<T>, StoreError>> + Send + 'static,
{
    let max = options.max.min(PAGE_ENTRIES_MAX);
    let mut query = Query::new(kind, &options.bucket, &options.prefix);
    query.delimiter = &options.delimiter;
    match &options.after {
        // Such a marker excludes nothing.
        PageMarker::Key(key) | PageMarker::Prefix(key) if *key < options.prefix => {}
        // No key with the prefix follows such a marker.
        PageMarker::Key(key) | PageMarker::Prefix(key) if !key.starts_with(&options.prefix) => {
            query.marker = None
        }
        // S3 API, ListObjects: a marker that is a common prefix skips all keys under that prefix.
        PageMarker::Key(key) | PageMarker::Prefix(key) => {
            query.marker = Some((key.clone(), id_after))
        }
        PageMarker::Start => {}
    }
    let mut entries = Vec::new();
    for _ in 0..REQUESTS_MAX {
        query.max = max.saturating_sub(entries.len());
        if query.max == 0 || !query.has_more() {
            break;
        }
        let Rows { mut rows, prefixes } = query.next_page(inner).await?;
        rows.retain(|row| row.key.starts_with(&options.prefix) && !row.key.starts_with(OWN_PREFIX));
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

/// Returns whether a common prefix covers only the gateway's own keys.
async fn is_own_prefix(
    inner: &Arc<Inner>,
    kind: Kind,
    bucket: &str,
    prefix: &str,
) -> Result<bool, StoreError> {
    Ok(prefix.starts_with(OWN_PREFIX)
        || OWN_PREFIX.starts_with(prefix)
            && !scan::has_client_keys(inner, kind, bucket, prefix).await?)
}

pub(super) async fn objects(
    inner: &Arc<Inner>,
    options: ListOptions,
) -> Result<Page<ListedObject>, StoreError> {
    let convert = |row: Row| {
        let measured = measure(Arc::clone(inner), options.bucket.clone(), row);
        async move { measured.await.map(Some) }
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
