//! Listings of a remote store, without the gateway's own objects and with plaintext sizes. They
//! keep the store's order and markers, because not every store sorts keys by their bytes.

use std::sync::Arc;

use http::Method;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::address::percent_decode;
use strongroom_aws::time::parse_iso8601;
use strongroom_base::UnixMillis;

use super::client::{Target, etag, failed, header, parse};
use super::data::RemoteData;
use super::{Inner, OWN_PREFIX, concurrently, key_names};
use crate::store::{
    Entry, ListOptions, ListedObject, ListedVersion, PAGE_ENTRIES_MAX, Page, PageMarker, StoreError,
};

/// Maximum number of requests that are sent to fill one page.
const REQUESTS_MAX: usize = 16;
/// Sorts after all of the gateway's own keys, and before the clients' keys that follow them.
const AFTER_OWN_KEYS: &str = ".strongroom/~";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// ListObjects, whose markers can be passed on to clients of both API versions.
    Objects,
    Versions,
    Uploads,
}

/// An object, version, delete marker or upload, as the store lists it.
#[derive(Clone, Default)]
pub(super) struct Row {
    pub(super) key: String,
    /// The version ID or upload ID.
    pub(super) id: String,
    pub(super) etag: String,
    pub(super) size: u64,
    pub(super) modified: Option<UnixMillis>,
    pub(super) is_latest: bool,
    pub(super) is_marker: bool,
}

#[derive(Default)]
pub(super) struct Rows {
    pub(super) rows: Vec<Row>,
    prefixes: Vec<String>,
}

/// A listing in progress.
pub(super) struct Query<'q> {
    kind: Kind,
    bucket: &'q str,
    prefix: &'q str,
    delimiter: &'q str,
    pub(super) max: usize,
    /// The key and ID after which the next page begins; `None` after the last page.
    marker: Option<(String, String)>,
}

impl<'q> Query<'q> {
    pub(super) fn new(kind: Kind, bucket: &'q str, prefix: &'q str) -> Self {
        let marker = Some(Default::default());
        Self {
            kind,
            bucket,
            prefix,
            delimiter: "",
            max: PAGE_ENTRIES_MAX,
            marker,
        }
    }

    pub(super) fn has_more(&self) -> bool {
        self.marker.is_some()
    }

    pub(super) async fn next_page(&mut self, inner: &Inner) -> Result<Rows, StoreError> {
        let Some(marker) = self.marker.take() else {
            return Ok(Rows::default());
        };
        let document = inner
            .client
            .call(Method::GET, &self.target(&marker))
            .await?;
        let (rows, next) = read(self.kind, &document)?;
        if next
            .as_ref()
            .is_some_and(|next| *next == marker || next.0.is_empty())
        {
            return Err(failed(&"a truncated listing does not advance"));
        }
        self.marker = next;
        Ok(rows)
    }

    /// Returns whether the listing has any key that is not the gateway's own.
    pub(super) async fn has_client_keys(mut self, inner: &Inner) -> Result<bool, StoreError> {
        while self.has_more() {
            let rows = self.next_page(inner).await?.rows;
            if rows.iter().any(|row| !row.key.starts_with(OWN_PREFIX)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn target(&self, (key, id): &(String, String)) -> Target {
        let bucket = Target::new(self.bucket, "");
        let encoded = bucket
            .with("encoding-type", "url")
            .with("max-keys", self.max);
        let (target, key_marker, id_marker) = match self.kind {
            Kind::Objects => (encoded, "marker", None),
            Kind::Versions => (
                encoded.with("versions", ""),
                "key-marker",
                Some("version-id-marker"),
            ),
            // SeaweedFS confirms URL encoding of uploads without applying it.
            Kind::Uploads => (
                bucket.with("uploads", "").with("max-uploads", self.max),
                "key-marker",
                Some("upload-id-marker"),
            ),
        };
        [
            ("prefix", self.prefix),
            ("delimiter", self.delimiter),
            (key_marker, key),
        ]
        .into_iter()
        .chain(id_marker.map(|name| (name, id.as_str())))
        .filter(|(_, value)| !value.is_empty())
        .fold(target, |target, (name, value)| target.with(name, value))
    }
}

/// Parses a page, and returns the marker of the next one.
fn read(kind: Kind, document: &[u8]) -> Result<(Rows, Option<(String, String)>), StoreError> {
    let root = match kind {
        Kind::Objects => "ListBucketResult",
        Kind::Versions => "ListVersionsResult",
        Kind::Uploads => "ListMultipartUploadsResult",
    };
    let (mut page, mut row) = (Rows::default(), Row::default());
    let (mut key, mut id) = (String::new(), String::new());
    let (mut is_truncated, mut is_encoded) = (false, false);
    parse(document, root, |path, text| {
        match path.split_once('/').unwrap_or((path, "")) {
            ("IsTruncated", _) => is_truncated = text == "true",
            ("EncodingType", _) => is_encoded = text == "url",
            ("NextMarker" | "NextKeyMarker", _) => key = text,
            ("NextVersionIdMarker" | "NextUploadIdMarker", _) => id = text,
            ("CommonPrefixes", "Prefix") => page.prefixes.push(text),
            (element @ ("Contents" | "Version" | "DeleteMarker" | "Upload"), "") => {
                row.is_marker = element == "DeleteMarker";
                page.rows.push(std::mem::take(&mut row));
            }
            (_, "Key") => row.key = text,
            (_, "VersionId" | "UploadId") => row.id = text,
            (_, "IsLatest") => row.is_latest = text == "true",
            (_, "ETag") => row.etag = text.trim_matches('"').to_owned(),
            (_, "Size") => row.size = text.parse().unwrap_or_default(),
            (_, "LastModified") => row.modified = parse_iso8601(&text),
            _ => {}
        }
    })?;
    // SeaweedFS does not encode NextMarker, so a marker that names a listed entry stays as it is.
    let mut is_marker_plain = !is_encoded;
    if is_encoded {
        for name in page
            .rows
            .iter_mut()
            .map(|row| &mut row.key)
            .chain(&mut page.prefixes)
        {
            let is_marker = *name == key;
            *name = decode(name);
            is_marker_plain = (is_marker_plain || *name == key) && !is_marker;
        }
    }
    let key = match page.rows.last() {
        Some(last) if key.is_empty() => last.key.clone(),
        _ if is_marker_plain => key,
        _ => decode(&key),
    };
    Ok((page, is_truncated.then_some((key, id))))
}

fn decode(name: &str) -> String {
    let name = name.replace('+', " ");
    percent_decode(&name).map_or_else(|_| name.clone(), std::borrow::Cow::into_owned)
}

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
    match &options.after {
        _ if max == 0 || options.prefix.starts_with(OWN_PREFIX) => query.marker = None,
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
    let convert = |row| {
        let object = measure(Arc::clone(inner), options.bucket.clone(), row);
        async move { object.await.map(Some) }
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
    page(inner, Kind::Versions, &options, version_after, convert).await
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
