//! CompleteMultipartUpload: validates the client's part list and assembles the object.

use std::sync::Arc;

use http::HeaderMap;
use strongroom_aws::s3::admission::{Admitted, Versioning};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::hex;
use strongroom_crypto::legacy_digest::Md5;

use super::checksums::{open_checksums, upload_checksums};
use super::conditions;
use super::elements::{set_once, unquoted};
use super::parts;
use super::upload_admission::admit_completed;
use super::write::{add_write_headers, announce_write, needs_md5, new_object};
use crate::body::{Incoming, mismatch};
use crate::checksum::{Algorithm, Checksum, ChecksumType};
use crate::documents::{self, DOCUMENT_BYTES_MAX};
use crate::gateway::{Gateway, decode_envelope, envelope};
use crate::keys::{CustomerKey, OBJECT};
use crate::object::{ContentKey, Envelope, Index, ObjectChecksum, Part, Wrapped};
use crate::reader::Opened;
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::store::{Completion, Lookup, StoreError, StoredPart, Upload, WriteResult};
use crate::xml::{self, Xml};

/// Minimum size of all parts but the last (S3 User Guide, "Amazon S3 multipart upload limits").
const PART_BYTES_MIN: u64 = 5 << 20;
const PARTS_MAX: usize = 10_000;

/// An entry of the client's part list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ListedPart {
    number: u16,
    etag: String,
    checksums: Vec<Checksum>,
}

/// An admitted completion.
struct Completing {
    admitted: Admitted,
    upload: Upload,
    envelope: Envelope,
    key: UploadKey,
}

/// The key that seals the object's index.
enum UploadKey {
    /// The content key, which also opens the checksums of the parts.
    Content(ContentKey),
    /// The index key, for an SSE-C upload that is completed without the customer's key.
    Index(ContentKey),
}

pub(super) async fn complete(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    let document = documents::read(gateway, request, body, DOCUMENT_BYTES_MAX).await?;
    let open = match open(gateway, request).await {
        // Once the upload is gone, a policy that depends on its settings denies the request.
        Err(error) if matches!(error.code, Code::NoSuchUpload | Code::AccessDenied) => {
            let id = request.parameter("uploadId").unwrap_or_default();
            let envelope_id = super::uploads::envelope_id(id);
            return replay(
                gateway,
                request,
                &parse(&document.bytes)?,
                envelope_id,
                error,
            )
            .await;
        }
        open => open?,
    };
    let listed = parse(&document.bytes)?;
    drop(document);
    let stored = gateway.store.list_parts(&open.upload, 0, PARTS_MAX).await;
    let stored = match stored.map_err(|it| request.store_error(it)) {
        Err(error) if error.code == Code::NoSuchUpload => {
            let envelope_id = hex::encode(&open.envelope.id);
            return replay(gateway, request, &listed, &envelope_id, error).await;
        }
        stored => stored?,
    };
    let selected = select_parts(&listed, stored)?;
    let (key, index, etag) = match &open.key {
        UploadKey::Content(key) => {
            let index = index(&open.upload, key, &listed, &selected);
            let index = index.map_err(|it| request.store_error(it))?;
            (key, index, etag(gateway, &open.envelope, &listed))
        }
        UploadKey::Index(key) => {
            refuse_checksums(&listed)?;
            (
                key,
                index_without_checksums(&selected),
                etag_of_parts(&listed),
            )
        }
    };
    let content = index.layout().content_bytes();
    check_size(request, content)?;
    check_checksums(request, Some(&index))?;
    let tail = index.seal(key, &gateway.env.random_bytes());
    let attributes = open.upload.attributes.clone();
    let condition = conditions::for_completion(request, &open.upload)?;
    let new_object = new_object(
        request,
        &open.admitted,
        attributes,
        &open.envelope,
        content,
        condition,
    );
    announce_write(
        gateway,
        request,
        &open.envelope,
        &new_object,
        HeaderMap::new(),
    )?;
    let completion = Completion {
        new_object,
        parts: &selected,
        tail,
        etag,
    };
    let written = gateway
        .store
        .complete_upload(&open.upload, completion)
        .await;
    let written = written.map_err(|it| request.store_error(it))?;
    respond(request, &open.envelope, Some(&index), &written)
}

async fn open(gateway: &Gateway, request: &Request) -> Result<Completing, Error> {
    let (admitted, upload) = parts::admit(gateway, request).await?;
    let envelope = envelope(&upload.attributes)?;
    let key = match &upload.index_envelope {
        Some(bytes) if lacks_customer_key(request, &envelope) => {
            let sealed = decode_envelope(bytes)?;
            UploadKey::Index(gateway.open(request, &admitted, &sealed, None).await?)
        }
        _ => UploadKey::Content(parts::content_key(gateway, request, &admitted, &envelope).await?),
    };
    Ok(Completing {
        admitted,
        upload,
        envelope,
        key,
    })
}

fn lacks_customer_key(request: &Request, envelope: &Envelope) -> bool {
    matches!(envelope.wrapped, Wrapped::Customer { .. })
        && request.headers_with_prefix(OBJECT).next().is_none()
}

/// Answers a retried completion like the original one, as long as the object exists. The object is
/// recognized by `envelope_id`, which it inherits from its upload.
async fn replay(
    gateway: &Gateway,
    request: &Request,
    listed: &[ListedPart],
    envelope_id: &str,
    error: Error,
) -> Result<Reply, Error> {
    let to_client_error = |error| request.store_error(error);
    let found = gateway.store.find(&request.bucket, &request.key, None);
    let Ok(Lookup::Object(stored)) = found.await else {
        return Err(error);
    };
    let envelope = envelope(&stored.attributes)?;
    if hex::encode(&envelope.id) != envelope_id {
        return Err(error);
    }
    let admitted = admit_completed(gateway, request, &stored.attributes).await?;
    let written = WriteResult {
        etag: stored.etag.clone(),
        version: (admitted.bucket.versioning != Versioning::Never).then(|| stored.version.clone()),
        modified: stored.modified,
    };
    if lacks_customer_key(request, &envelope) {
        // The index cannot be read, so only the ETag shows that these are the same parts.
        if stored.etag != etag_of_parts(listed) {
            return Err(error);
        }
        refuse_checksums(listed)?;
        check_size(request, stored.size)?;
        check_checksums(request, None)?;
        return respond(request, &envelope, None, &written);
    }
    let customer = CustomerKey::from_request(request, OBJECT)?;
    let key = gateway.open(request, &admitted, &envelope, customer.as_ref());
    let opened = Opened::read(&stored, key.await?)
        .await
        .map_err(to_client_error)?;
    // A random ETag says nothing about the parts.
    let has_etags =
        !needs_md5(gateway, &envelope) || stored.etag == etag(gateway, &envelope, listed);
    let index = opened
        .index
        .filter(|index| has_etags && is_index_of(index, listed));
    let index = index.ok_or(error)?;
    check_size(request, stored.size)?;
    check_checksums(request, Some(&index))?;
    respond(request, &envelope, Some(&index), &written)
}

fn respond(
    request: &Request,
    envelope: &Envelope,
    index: Option<&Index>,
    written: &WriteResult,
) -> Result<Reply, Error> {
    let mut xml = Xml::result("CompleteMultipartUploadResult");
    xml.text("Location", location(request));
    xml.text("Bucket", &request.bucket)
        .text("Key", &request.key);
    xml.text("ETag", format!("\"{}\"", written.etag));
    if let Some(index) = index
        && let Some(ObjectChecksum { checksum, kind }) = &index.checksum
    {
        let parts = match kind {
            ChecksumType::Composite => format!("-{}", index.parts.len()),
            ChecksumType::FullObject => String::new(),
        };
        let text = format!("{}{parts}", checksum.text());
        xml.text(checksum.algorithm.element(), text);
        xml.text("ChecksumType", kind.name());
    }
    let mut reply = reply::result(xml);
    add_write_headers(reply.headers_mut(), request, envelope, written)?;
    reply.headers_mut().remove(http::header::ETAG);
    Ok(reply)
}

/// Returns the object's URL as the client addressed it.
fn location(request: &Request) -> String {
    let path = request.head.target.split('?').next().unwrap_or_default();
    format!("{}{path}", request.origin())
}

/// Parses the part list.
pub(crate) fn parse(document: &[u8]) -> Result<Vec<ListedPart>, Error> {
    let (mut all, mut number, mut etag, mut checksums) = (Vec::new(), None, None, Vec::new());
    let malformed = || Error::from(Code::MalformedXml);
    xml::read(document, |path, text| {
        match path
            .strip_prefix("CompleteMultipartUpload")
            .ok_or_else(malformed)?
        {
            // Some clients repeat these elements of ListParts; the ETag already implies them.
            "" | "/Part/Size" | "/Part/LastModified" => {}
            "/Part/PartNumber" => set_once(&mut number, text.trim().parse::<u16>().ok())?,
            "/Part/ETag" => set_once(&mut etag, Some(unquoted(&text)))?,
            "/Part" if all.len() < PARTS_MAX => all.push(ListedPart {
                number: number.take().filter(|it| *it > 0).ok_or_else(malformed)?,
                etag: etag
                    .take()
                    .filter(|it| !it.is_empty())
                    .ok_or_else(malformed)?,
                checksums: std::mem::take(&mut checksums),
            }),
            other => {
                let algorithm = other
                    .strip_prefix("/Part/")
                    .and_then(Algorithm::from_element);
                checksums.push(
                    algorithm
                        .and_then(|it| Checksum::parse(it, &text))
                        .ok_or_else(malformed)?,
                );
            }
        }
        Ok(())
    })?;
    match all.is_empty() {
        true => Err(malformed()),
        false => Ok(all),
    }
}

/// Selects the stored parts that the client lists, and checks their order and sizes.
fn select_parts(listed: &[ListedPart], stored: Vec<StoredPart>) -> Result<Vec<StoredPart>, Error> {
    if listed.is_sorted_by(|part, next| part.number < next.number) {
        let mut stored = stored.into_iter();
        let selected = listed.iter().map(|listed| {
            let part = stored.find(|part| part.number >= listed.number);
            let part = part.filter(|it| it.number == listed.number && it.etag == listed.etag);
            part.ok_or_else(|| invalid_part(listed))
        });
        let selected: Vec<StoredPart> = selected.collect::<Result<_, _>>()?;
        return check_lengths(&selected).map(|()| selected);
    }
    Err(Code::InvalidPartOrder.into())
}

fn check_lengths(parts: &[StoredPart]) -> Result<(), Error> {
    let [all_but_last @ .., _] = parts else {
        return Ok(());
    };
    match all_but_last.iter().find(|part| part.size < PART_BYTES_MIN) {
        None => Ok(()),
        Some(part) => Err(Error::from(Code::EntityTooSmall)
            .with("ProposedSize", part.size.to_string())
            .with("MinSizeAllowed", PART_BYTES_MIN.to_string())
            .with("PartNumber", part.number.to_string())
            .with("ETag", &part.etag)),
    }
}

/// Builds the object's index, including the part checksums.
fn index(
    upload: &Upload,
    key: &ContentKey,
    listed: &[ListedPart],
    selected: &[StoredPart],
) -> Result<Index, StoreError> {
    let (algorithm, kind) = upload_checksums(upload);
    let parts = listed.iter().zip(selected).map(|(listed, part)| {
        Ok(Part {
            number: part.number,
            size: part.size,
            checksum: part_checksum(upload, key, listed, part)?,
        })
    });
    let parts: Vec<Part> = parts.collect::<Result<_, StoreError>>()?;
    let values = parts.iter().map(|part| (&*part.checksum, part.size));
    let checksum = Checksum::from_parts(algorithm, kind, values);
    Ok(Index {
        checksum: checksum.map(|checksum| ObjectChecksum { checksum, kind }),
        parts,
    })
}

fn index_without_checksums(selected: &[StoredPart]) -> Index {
    let parts = selected.iter().map(|part| Part {
        number: part.number,
        size: part.size,
        checksum: Vec::new(),
    });
    Index {
        parts: parts.collect(),
        checksum: None,
    }
}

/// Part checksums are encrypted, so they cannot be compared without the customer's key.
fn refuse_checksums(listed: &[ListedPart]) -> Result<(), Error> {
    if listed.iter().all(|part| part.checksums.is_empty()) {
        return Ok(());
    }
    let message = "The checksums of the parts cannot be verified without the customer-provided \
        key. Send the encryption parameters, or omit the checksums.";
    Err(Error::new(Code::InvalidRequest, message))
}

/// Returns a part's stored checksum, which must match those that the client lists for it.
fn part_checksum(
    upload: &Upload,
    key: &ContentKey,
    listed: &ListedPart,
    part: &StoredPart,
) -> Result<Vec<u8>, StoreError> {
    let (algorithm, _) = upload_checksums(upload);
    let stored = open_checksums(key, &part.checksum)?;
    let own = stored
        .first()
        .filter(|stored| stored.algorithm == algorithm);
    // Parts from earlier releases lack the client's checksum, which UploadPart verified.
    let is_unknown = |claimed: &Checksum| match claimed.algorithm == algorithm {
        true => own.is_none(),
        false => upload.checksums.0 == 0 && stored.len() < 2,
    };
    let is_right = |claimed: &Checksum| stored.contains(claimed) || is_unknown(claimed);
    match listed.checksums.iter().all(is_right) {
        true => Ok(own.map_or_else(Vec::new, |own| own.value.clone())),
        false => Err(StoreError::Client(invalid_part(listed))),
    }
}

fn invalid_part(listed: &ListedPart) -> Error {
    Error::from(Code::InvalidPart)
        .with("PartNumber", listed.number.to_string())
        .with("ETag", &listed.etag)
}

/// Returns whether the numbers and checksums of `listed` agree with those that `index` retains.
fn is_index_of(index: &Index, listed: &[ListedPart]) -> bool {
    let algorithm = index
        .checksum
        .as_ref()
        .map(|whole| whole.checksum.algorithm);
    let agrees = |(part, listed): (&Part, &ListedPart)| {
        let is_right = |claimed: &Checksum| {
            Some(claimed.algorithm) != algorithm || claimed.value == part.checksum
        };
        part.number == listed.number && listed.checksums.iter().all(is_right)
    };
    index.parts.len() == listed.len() && index.parts.iter().zip(listed).all(agrees)
}

/// Checks the object's size against the request headers.
fn check_size(request: &Request, content: u64) -> Result<(), Error> {
    let size = request.header("x-amz-mp-object-size");
    if size.is_some_and(|size| size.parse() != Ok(content)) {
        return Err(Error::new(
            Code::InvalidRequest,
            "The provided 'x-amz-mp-object-size' header does not match what was computed.",
        ));
    }
    Ok(())
}

/// Checks the object's checksum, if it is known, against the request headers.
fn check_checksums(request: &Request, index: Option<&Index>) -> Result<(), Error> {
    let whole = index.and_then(|index| index.checksum.as_ref());
    let parts = index.map_or(0, |index| index.parts.len());
    let kind = conditions::parsed(request, "x-amz-checksum-type", ChecksumType::from_name)?;
    if kind
        .zip(whole)
        .is_some_and(|(kind, whole)| kind != whole.kind)
    {
        let message = "The checksum type differs from that of CreateMultipartUpload.";
        return Err(Error::new(Code::BadDigest, message));
    }
    for algorithm in Algorithm::all() {
        if let Some(claimed) = request.header(algorithm.header()) {
            check_checksum(whole, parts, algorithm, &claimed)?;
        }
    }
    Ok(())
}

fn check_checksum(
    whole: Option<&ObjectChecksum>,
    parts: usize,
    algorithm: Algorithm,
    claimed: &str,
) -> Result<(), Error> {
    let whole = whole.filter(|it| it.checksum.algorithm == algorithm);
    let Some(ObjectChecksum { checksum, kind }) = whole else {
        let name = algorithm.name();
        let message =
            format!("The upload has no {name} checksum. Omit it, or begin a new upload with it.");
        return Err(Error::new(Code::InvalidRequest, message));
    };
    // A composite checksum may be followed by the number of parts.
    let value = claimed.strip_suffix(&format!("-{parts}"));
    match value
        .filter(|_| *kind == ChecksumType::Composite)
        .unwrap_or(claimed)
        == checksum.text()
    {
        true => Ok(()),
        false => Err(mismatch(checksum)),
    }
}

/// Returns the object's ETag. Its digest is random if the part ETags are not MD5s.
fn etag(gateway: &Gateway, envelope: &Envelope, parts: &[ListedPart]) -> String {
    match needs_md5(gateway, envelope) {
        true => etag_of_parts(parts),
        false => format!("{}-{}", hex::encode(&gateway.env.id::<16>()), parts.len()),
    }
}

/// Returns the MD5 of the parts' ETags, followed by the part count (S3 API,
/// CompleteMultipartUpload).
fn etag_of_parts(parts: &[ListedPart]) -> String {
    let mut digest = Md5::new();
    let digests = parts.iter().map(|part| hex::decode(&part.etag));
    digests.flatten().for_each(|md5| digest.update(&md5));
    format!("{}-{}", hex::encode(&digest.finish()), parts.len())
}
