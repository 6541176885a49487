//! Pages through the listings of a remote store, and parses their entries.

use http::Method;
use strongroom_aws::s3::address::percent_decode;
use strongroom_aws::time::parse_iso8601;
use strongroom_base::UnixMillis;

use super::Inner;
use super::errors::failed;
use super::response::parse;
use super::target::Target;
use crate::store::{PAGE_ENTRIES_MAX, StoreError};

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
    pub(super) prefixes: Vec<String>,
}

/// A listing in progress.
pub(super) struct Query<'q> {
    kind: Kind,
    bucket: &'q str,
    prefix: &'q str,
    pub(super) delimiter: &'q str,
    pub(super) max: usize,
    /// The key and ID after which the next page begins; `None` after the last page.
    pub(super) marker: Option<(String, String)>,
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
        let (rows, mut next) = fetch(inner, self.kind, &self.target(&marker)).await?;
        // S3 API, ListObjects: without a delimiter, the last key is the next marker.
        if let (Some((key, _)), Some(last)) = (&mut next, rows.rows.last())
            && key.is_empty()
        {
            key.clone_from(&last.key);
        }
        if next
            .as_ref()
            .is_some_and(|next| *next == marker || next.0.is_empty())
        {
            return Err(failed(&"a truncated listing does not advance"));
        }
        self.marker = next;
        Ok(rows)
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
            // Some stores confirm URL encoding of uploads without applying it.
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

/// Requests a page. If it is truncated, also returns the store's markers, which may be empty.
pub(super) async fn fetch(
    inner: &Inner,
    kind: Kind,
    target: &Target,
) -> Result<(Rows, Option<(String, String)>), StoreError> {
    let document = inner.client.call(Method::GET, target).await?;
    let root = match kind {
        Kind::Objects => "ListBucketResult",
        Kind::Versions => "ListVersionsResult",
        Kind::Uploads => "ListMultipartUploadsResult",
    };
    let (mut page, mut row) = (Rows::default(), Row::default());
    let (mut key, mut id) = (String::new(), String::new());
    let (mut is_truncated, mut is_encoded) = (false, false);
    parse(&document, root, |path, text| {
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
    // Some stores do not encode NextMarker, so a marker that names a listed entry stays as it is.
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
    let key = if is_marker_plain { key } else { decode(&key) };
    Ok((page, is_truncated.then_some((key, id))))
}

fn decode(name: &str) -> String {
    let name = name.replace('+', " ");
    percent_decode(&name).map_or_else(|_| name.clone(), std::borrow::Cow::into_owned)
}
