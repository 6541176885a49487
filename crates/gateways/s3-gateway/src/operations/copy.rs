//! CopyObject. The copy is encrypted under a new content key, unless it only gives the content a
//! second name under the same key. It then reuses the source's ciphertext.

use std::sync::Arc;

use http::HeaderMap;
use strongroom_aws::s3::admission::{Admitted, Details, Encryption, Versioning};
use strongroom_aws::s3::input::{Directive, Tagging};
use strongroom_aws::s3::{Code, Error, Source};
use strongroom_base::hex;

use super::checksums::{object_checksum, unknown_algorithm, write_checksum};
use super::conditions::{self, Outcome};
use super::lookup::{Admission, admit_change, missing, object_to_read, read_access};
use super::metadata;
use super::write::{add_write_headers, announce_write, needs_md5, new_object};
use crate::body::{Content, Declared};
use crate::checksum::{Algorithm, Checksum, ChecksumType};
use crate::gateway::{Gateway, envelope};
use crate::headers::insert_header;
use crate::keys::{COPY_SOURCE, CustomerKey, OBJECT};
use crate::object::{Envelope, ObjectName, Piece, Wrapped};
use crate::reader::{ObjectReader, Opened};
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::sealing::Sealing;
use crate::store::{Attributes, Lookup, StoredObject, Summary, WriteResult};
use crate::time::iso8601;
use crate::xml::Xml;

/// S3 API, CopyObject: larger objects must be copied in parts.
const SOURCE_BYTES_MAX: u64 = 5 << 30;
const CONDITIONS: &str = "x-amz-copy-source-";
const REDIRECT: &str = "x-amz-website-redirect-location";
/// The prefix of the headers that change a copy's encryption.
const ENCRYPTION: &str = "x-amz-server-side-encryption";

/// A copy source that the caller is authorized to read.
pub(super) struct OpenSource {
    /// The bucket, key and version in the request.
    name_in_request: Source,
    pub(super) admitted: Admitted,
    pub(super) stored: StoredObject,
    pub(super) opened: Opened,
    /// The source's encryption.
    wrapped: Wrapped,
}

/// Looks up the source, has the service authorize both the read and the write, and opens it.
pub(super) async fn admit(
    gateway: &Gateway,
    request: &Request,
    details: Details,
) -> Result<OpenSource, Error> {
    let source = request.input().source.clone().ok_or(Code::InternalError)?;
    let customer = CustomerKey::from_request(request, COPY_SOURCE)?;
    let (name, version) = object_to_read(request);
    let Admission { admitted, found } =
        admit_change(gateway, request, |_| Ok(details.clone())).await?;
    let stored = match found {
        Lookup::Object(stored) => *stored,
        Lookup::DeleteMarker(_) if version.is_some() => {
            return Err(Error::new(
                Code::InvalidRequest,
                "The source of a copy request may not specifically refer to a delete marker by version id.",
            ));
        }
        Lookup::Missing | Lookup::DeleteMarker(_) => {
            return Err(missing(&admitted, name, version));
        }
    };
    if conditions::check(request, CONDITIONS, &stored)? == Outcome::NotModified {
        return Err(Code::PreconditionFailed.into());
    }
    let access = read_access(request, &admitted, customer.as_ref());
    let envelope = envelope(&stored.attributes)?;
    let key = gateway.keys.open(&access, name, &envelope).await?;
    let opened = Opened::read(&stored, key).await;
    Ok(OpenSource {
        opened: opened.map_err(|it| request.store_error(it))?,
        wrapped: envelope.wrapped,
        name_in_request: source,
        admitted,
        stored,
    })
}

pub(super) async fn copy(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let customer = CustomerKey::from_request(request, OBJECT)?;
    let source = admit(gateway, request, Details::None).await?;
    if source.stored.size > SOURCE_BYTES_MAX {
        return Err(Error::new(
            Code::InvalidRequest,
            format!(
                "The specified copy source is larger than the maximum allowable size for a copy source: {SOURCE_BYTES_MAX}"
            ),
        ));
    }
    reject_unchanged_self_copy(request, &source.name_in_request)?;
    let attributes = copied_attributes(request, &source.stored)?;
    let (stored, opened) = (&source.stored, &source.opened);
    let existing = object_checksum(stored, &opened.key, opened.index.as_ref());
    let existing = existing.map_err(|it| request.store_error(it))?;
    let requested = algorithm(request)?;
    let may_share = may_share_content_key(
        (object_to_read(request).0, &source.wrapped),
        (request.name(), source.admitted.sealing.as_ref()),
    );
    let (written, envelope, checksum) = match &existing {
        Some((existing, ChecksumType::FullObject))
            if may_share && requested.is_none_or(|requested| requested == existing.algorithm) =>
        {
            let (written, envelope) =
                copy_ciphertext(gateway, request, &source, attributes).await?;
            (written, envelope, Some(existing.clone()))
        }
        _ => {
            // S3 API, CopyObject: the copy keeps the algorithm. It has one part, so its checksum
            // covers the whole content.
            let inherited = existing.as_ref().map(|(existing, _)| existing.algorithm);
            let requested = requested.or(inherited).unwrap_or(Algorithm::Crc64Nvme);
            rewrite(
                gateway,
                request,
                &source,
                attributes,
                customer.as_ref(),
                requested,
            )
            .await?
        }
    };
    respond(request, &source, &written, &envelope, checksum)
}

/// Returns whether a copy may keep the content key of its source.
///
/// A copy to another key, or onto itself, is how a user replaces a key that may have leaked. The
/// former key and an old envelope reveal the content key, so such a copy needs a new one.
fn may_share_content_key(
    (source, wrapped): (ObjectName<'_>, &Wrapped),
    (copy, encryption): (ObjectName<'_>, Option<&Encryption>),
) -> bool {
    let has_same_key = match (wrapped, encryption) {
        // Each bucket has its own SSE-S3 keys.
        (Wrapped::Owned { .. }, Some(Encryption::Owned)) => source.bucket == copy.bucket,
        (Wrapped::Kms { key, .. }, Some(Encryption::Kms { key_arn, .. })) => {
            key_arn.as_ref() == Some(key)
        }
        _ => false,
    };
    has_same_key && (source.bucket, source.key) != (copy.bucket, copy.key)
}

/// Creates the copy from the source's ciphertext, under a new envelope.
async fn copy_ciphertext(
    gateway: &Gateway,
    request: &Request,
    source: &OpenSource,
    attributes: Attributes,
) -> Result<(WriteResult, Envelope), Error> {
    let (admitted, key) = (&source.admitted, &source.opened.key);
    let sealed = gateway.keys.seal(admitted, request.name(), None, key);
    let envelope = sealed.await?;
    let _running = gateway.running_writes.begin(&admitted.bucket, &envelope);
    let stored = &source.stored;
    let is_md5 = !stored.etag.contains('-');
    let etag = match (&envelope.wrapped, is_md5) {
        (Wrapped::Owned { .. }, true) => stored.etag.clone(),
        // Clients treat an SSE-S3 ETag as the MD5 unless it has the multipart form.
        (Wrapped::Owned { .. }, false) => format!("{}-1", hex::encode(&gateway.env.id::<16>())),
        _ => hex::encode(&gateway.env.id::<16>()),
    };
    let summary = Summary {
        etag,
        checksum: stored.attributes.checksum.clone(),
    };
    let condition = conditions::for_write(request)?;
    let content = stored.size;
    let new_object = new_object(request, admitted, attributes, &envelope, content, condition);
    announce_write(
        gateway,
        request,
        &envelope,
        &new_object,
        source_headers(source)?,
    )?;
    let written = gateway.store.copy(new_object, stored, summary).await;
    let written = written.map_err(|it| request.store_error(it))?;
    Ok((written, envelope))
}

/// Decrypts the content, computes its checksum, and encrypts it under a new content key.
async fn rewrite(
    gateway: &Gateway,
    request: &Request,
    source: &OpenSource,
    attributes: Attributes,
    customer: Option<&CustomerKey>,
    requested: Algorithm,
) -> Result<(WriteResult, Envelope, Option<Checksum>), Error> {
    let (admitted, length) = (&source.admitted, source.stored.size);
    let original = &source.name_in_request;
    if (&original.bucket, &original.key) == (&request.bucket, &request.key) {
        // Otherwise the source's data key could open the new envelope too.
        gateway.keys.retire_bucket_key(&source.wrapped);
    }
    let key = gateway.keys.generate_content_key();
    let envelope = gateway
        .keys
        .seal(admitted, request.name(), customer, &key)
        .await?;
    let _running = gateway.running_writes.begin(&admitted.bucket, &envelope);
    let reader = ObjectReader::new(&source.stored, &source.opened, 0..length).await;
    let reader = reader.map_err(|it| request.store_error(it))?;
    let mut declared = Declared::with_length(length, requested);
    declared.needs_md5 = needs_md5(gateway, &envelope);
    let content = Content::new(Box::new(reader), declared);
    let mut stream = Sealing::new(&gateway.env, &key, Piece::Whole, content);
    let condition = conditions::for_write(request)?;
    let new_object = new_object(request, admitted, attributes, &envelope, length, condition);
    announce_write(
        gateway,
        request,
        &envelope,
        &new_object,
        source_headers(source)?,
    )?;
    let written = gateway.store.put(new_object, &mut stream).await;
    let written = written.map_err(|it| request.store_error(it))?;
    Ok((written, envelope, stream.checksum().cloned()))
}

/// Parses the checksum algorithm requested for the copy.
fn algorithm(request: &Request) -> Result<Option<Algorithm>, Error> {
    let Some(name) = request.header("x-amz-checksum-algorithm") else {
        return Ok(None);
    };
    let algorithm = Algorithm::from_name(&name);
    algorithm.map(Some).ok_or_else(unknown_algorithm)
}

/// Returns the copy's headers and tags, from the source or the request as the directives specify.
fn copied_attributes(request: &Request, stored: &StoredObject) -> Result<Attributes, Error> {
    let (input, source) = (request.input(), &stored.attributes);
    let headers = match input.metadata_directive {
        Directive::Replace => metadata::headers(request)?,
        // S3 API, CopyObject: the redirect location is never copied.
        Directive::Copy => {
            let copied = source.headers.iter().filter(|(name, _)| name != REDIRECT);
            copied
                .cloned()
                .chain(request.headers_matching(|name| name == REDIRECT))
                .collect()
        }
    };
    Ok(Attributes {
        headers,
        tags: input.tagging.resolve(&source.tags).to_vec(),
        has_unknown_tags: source.has_unknown_tags && input.tagging == Tagging::Copied,
        ..Attributes::default()
    })
}

/// S3 API, CopyObject: a copy onto itself must change something.
fn reject_unchanged_self_copy(request: &Request, source: &Source) -> Result<(), Error> {
    let is_same = (&source.bucket, &source.key) == (&request.bucket, &request.key);
    let changes = request.input().metadata_directive == Directive::Replace
        || source.version.is_some()
        || request.header(REDIRECT).is_some()
        || request.header("x-amz-storage-class").is_some()
        || request.headers_with_prefix(ENCRYPTION).next().is_some();
    match is_same && !changes {
        false => Ok(()),
        true => Err(Error::new(
            Code::InvalidRequest,
            "This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.",
        )),
    }
}

fn respond(
    request: &Request,
    source: &OpenSource,
    written: &WriteResult,
    envelope: &Envelope,
    checksum: Option<Checksum>,
) -> Result<Reply, Error> {
    let mut xml = Xml::result("CopyObjectResult");
    xml.text("LastModified", iso8601(written.modified));
    xml.text("ETag", format!("\"{}\"", written.etag));
    if let Some(checksum) = checksum {
        write_checksum(&mut xml, &checksum);
        xml.text("ChecksumType", ChecksumType::FullObject.name());
    }
    let mut reply = reply::result(xml);
    let headers = reply.headers_mut();
    add_write_headers(headers, request, envelope, written)?;
    headers.remove(http::header::ETAG);
    headers.extend(source_headers(source)?);
    Ok(reply)
}

/// Returns `x-amz-copy-source-version-id` if the source bucket has ever had versioning.
pub(super) fn source_headers(source: &OpenSource) -> Result<HeaderMap, Error> {
    let (mut headers, bucket) = (HeaderMap::new(), source.admitted.source.as_ref());
    if bucket.is_some_and(|bucket| bucket.versioning != Versioning::Never) {
        let version = &source.stored.version;
        insert_header(&mut headers, "x-amz-copy-source-version-id", version)?;
    }
    Ok(headers)
}

#[cfg(test)]
mod tests;
