//! Copies within a remote store, and the multipart calls that large or conditional copies share
//! with uploads.

use http::{HeaderMap, Method};
use strongroom_aws::s3::admission::Versioning;
use strongroom_aws::time::parse_iso8601;

use super::body::{empty_body, full_body};
use super::cleanup::Cleanup;
use super::client::header_map;
use super::data::as_replaced;
use super::response::{element, etag, header, version_id};
use super::target::Target;
use super::{Inner, REQUEST_BYTES_MAX, attributes, path_like};
use crate::store::{Attributes, Condition, NULL_VERSION, NewObject, StoreError, WriteResult};
use crate::xml::Xml;

/// The source of a copy.
pub(super) struct CopySource {
    pub(super) target: Target,
    pub(super) etag: String,
    pub(super) length: u64,
    pub(super) attributes: Attributes,
}

impl CopySource {
    /// Returns whether CopyObject yields `wanted` even if the store ignores `REPLACE`. SeaweedFS
    /// keeps the source's standard headers, and merges user metadata and tags.
    fn is_compatible_with(&self, wanted: &Attributes) -> bool {
        let source = &self.attributes;
        let is_metadata = |name: &str| name.starts_with("x-amz-meta-");
        let is_overwritten =
            |name: &str| is_metadata(name) && wanted.headers.iter().any(|(it, _)| it == name);
        !source.has_unknown_tags
            && source.tags.iter().all(|tag| wanted.tags.contains(tag))
            && source
                .headers
                .iter()
                .all(|it| is_overwritten(&it.0) || wanted.headers.contains(it))
            && wanted
                .headers
                .iter()
                .all(|it| is_metadata(&it.0) || source.headers.contains(it))
    }

    fn headers(&self) -> Result<HeaderMap, StoreError> {
        header_map(&[("x-amz-copy-source", &self.target.path())])
    }

    async fn require_unchanged(&self, inner: &Inner) -> Result<(), StoreError> {
        match inner.client.stat(&self.target).await? {
            Some(headers) if etag(&headers)? == self.etag => Ok(()),
            _ => Err(StoreError::Replaced),
        }
    }
}

/// Copies an object. Many stores ignore conditions and directives in CopyObject, but honour the
/// headers of a multipart upload.
pub(super) async fn copy(
    inner: &Inner,
    new_object: &NewObject<'_>,
    source: &CopySource,
) -> Result<WriteResult, StoreError> {
    let target = Target::new(&new_object.bucket.name, new_object.key);
    // Only CopyObject can preserve tags that the gateway may not read.
    let keeps_attributes =
        new_object.attributes.has_unknown_tags || source.is_compatible_with(&new_object.attributes);
    if keeps_attributes
        && new_object.condition == Condition::default()
        && source.length <= REQUEST_BYTES_MAX
    {
        match copy_whole(inner, &target, new_object, source).await {
            Ok(written) => return Ok(written),
            // SeaweedFS also fails the precondition for an unchanged multipart source.
            Err(StoreError::Replaced) => source.require_unchanged(inner).await?,
            // S3 answers 404 for a deleted source, other stores 400.
            Err(StoreError::Client(error)) => {
                source.require_unchanged(inner).await?;
                return Err(StoreError::Client(error));
            }
            Err(error) => return Err(error),
        }
    }
    copy_in_parts(inner, &target, new_object, source).await
}

async fn copy_whole(
    inner: &Inner,
    target: &Target,
    new_object: &NewObject<'_>,
    source: &CopySource,
) -> Result<WriteResult, StoreError> {
    let quoted = format!("\"{}\"", source.etag);
    // The store copies the tags that the gateway may not read.
    let tagging = if new_object.attributes.has_unknown_tags {
        "COPY"
    } else {
        "REPLACE"
    };
    let known = Attributes {
        has_unknown_tags: false,
        ..new_object.attributes.clone()
    };
    let mut headers = attributes::to_headers(&known, &new_object.condition)?;
    headers.extend(source.headers()?);
    headers.extend(header_map(&[
        ("x-amz-copy-source-if-match", quoted.as_str()),
        ("x-amz-metadata-directive", "REPLACE"),
        ("x-amz-tagging-directive", tagging),
    ])?);
    let response = inner
        .client
        .send(Method::PUT, target, headers, empty_body());
    let (headers, document) = response
        .await
        .map_err(as_replaced)?
        .document()
        .await
        .map_err(as_replaced)?;
    let mut written = write_result(
        inner,
        &headers,
        element(&document, "CopyObjectResult", "ETag")?,
    );
    let modified = element(&document, "CopyObjectResult", "LastModified").ok();
    written.modified = modified
        .and_then(|it| parse_iso8601(&it))
        .unwrap_or(written.modified);
    Ok(written)
}

async fn copy_in_parts(
    inner: &Inner,
    target: &Target,
    new_object: &NewObject<'_>,
    source: &CopySource,
) -> Result<WriteResult, StoreError> {
    let upload = target.with(
        "uploadId",
        initiate(inner, target, &new_object.attributes).await?,
    );
    let abort = Cleanup::for_upload(inner, &upload);
    let mut parts = Vec::new();
    for (number, index) in (1..=u16::MAX).zip(0..source.length.div_ceil(REQUEST_BYTES_MAX)) {
        let mut headers = source.headers()?;
        // S3 API, UploadPartCopy: a range requires a source of more than 5 MB.
        if source.length > REQUEST_BYTES_MAX {
            let start = index * REQUEST_BYTES_MAX;
            let last = source.length.min(start + REQUEST_BYTES_MAX) - 1;
            headers.extend(header_map(&[(
                "x-amz-copy-source-range",
                &format!("bytes={start}-{last}"),
            )])?);
        }
        let part = upload.with("partNumber", number);
        let copied = match inner
            .client
            .send(Method::PUT, &part, headers, empty_body())
            .await
        {
            Ok(response) => response.document().await,
            Err(error) => Err(error),
        };
        // The envelope matches only the content that was looked up.
        source.require_unchanged(inner).await?;
        let (_, document) = copied?;
        parts.push((number, element(&document, "CopyPartResult", "ETag")?));
    }
    let written = assemble(inner, &upload, &parts, &new_object.condition).await?;
    abort.dismiss();
    make_current(inner, new_object, written).await
}

/// Makes the result of [`assemble`] the current version. While versioning is suspended, SeaweedFS
/// 4.18 stores it behind the key's latest version or delete marker, but does not do so for a copy.
pub(super) async fn make_current(
    inner: &Inner,
    new_object: &NewObject<'_>,
    written: WriteResult,
) -> Result<WriteResult, StoreError> {
    let bucket = new_object.bucket;
    let is_null = written
        .version
        .as_deref()
        .is_none_or(|id| id == NULL_VERSION);
    if !is_null
        || bucket.versioning == Versioning::Never
        || !path_like::is_path_like(inner, &bucket.name).await?
    {
        return Ok(written);
    }
    let target = Target::new(&bucket.name, new_object.key);
    let current = inner.client.stat(&target).await?;
    if current.is_some_and(|headers| version_id(&headers) == NULL_VERSION) {
        return Ok(written);
    }
    // A copy onto itself must replace something. The tags are replaced with the same ones, so that
    // the envelope stays with its content even if another gateway writes in between.
    let source = target.with_version(Some(NULL_VERSION)).path();
    let mut headers = header_map(&[
        ("x-amz-copy-source", source.as_str()),
        ("x-amz-tagging-directive", "REPLACE"),
    ])?;
    let mut stored = attributes::to_headers(&new_object.attributes, &Condition::default())?;
    if let Some(tags) = stored.remove("x-amz-tagging") {
        headers.insert("x-amz-tagging", tags);
    }
    let response = inner
        .client
        .send(Method::PUT, &target, headers, empty_body());
    let (_, document) = response.await?.document().await?;
    Ok(WriteResult {
        etag: element(&document, "CopyObjectResult", "ETag")?,
        ..written
    })
}

/// Calls CreateMultipartUpload, and returns the upload ID.
pub(super) async fn initiate(
    inner: &Inner,
    target: &Target,
    attributes: &Attributes,
) -> Result<String, StoreError> {
    let headers = attributes::to_headers(attributes, &Condition::default())?;
    let target = target.with("uploads", "");
    let response = inner
        .client
        .send(Method::POST, &target, headers, empty_body());
    let (_, document) = response.await?.document().await?;
    element(&document, "InitiateMultipartUploadResult", "UploadId")
}

/// Calls CompleteMultipartUpload with these part numbers and ETags.
pub(super) async fn assemble(
    inner: &Inner,
    upload: &Target,
    parts: &[(u16, String)],
    condition: &Condition,
) -> Result<WriteResult, StoreError> {
    let mut xml = Xml::result("CompleteMultipartUpload");
    for (number, etag) in parts {
        xml.open("Part").text("PartNumber", number);
        xml.text("ETag", format!("\"{etag}\"")).close();
    }
    let headers = attributes::conditions(condition)?;
    let response = inner
        .client
        .send(Method::POST, upload, headers, full_body(xml.finish()));
    let (headers, document) = response.await?.document().await?;
    let etag = element(&document, "CompleteMultipartUploadResult", "ETag")?;
    Ok(write_result(inner, &headers, etag))
}

pub(super) fn write_result(inner: &Inner, headers: &HeaderMap, etag: String) -> WriteResult {
    WriteResult {
        etag,
        version: header(headers, "x-amz-version-id"),
        modified: inner.now(),
    }
}
