//! UploadPart, UploadPartCopy and ListParts.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::admission::Admitted;
use strongroom_aws::s3::{Code, Error};

use super::checksums::{
    add_checksum_headers, open_checksum, upload_checksums, write_checksum, write_upload_checksums,
};
use super::copy;
use super::listing::write_initiator;
use super::write::needs_md5;
use super::{range, upload_admission};
use crate::body::{Content, Declared, Incoming};
use crate::checksum::Algorithm;
use crate::gateway::{Gateway, envelope};
use crate::keys::{CustomerKey, OBJECT};
use crate::object::{ContentKey, Envelope, Piece, Wrapped};
use crate::reader::ObjectReader;
use crate::reply::{self, Reply};
use crate::request::{Request, invalid_argument};
use crate::sealing::Sealing;
use crate::store::{PAGE_ENTRIES_MAX, StoredPart, Upload};
use crate::time::iso8601;
use crate::xml::Xml;

/// S3 User Guide, "Amazon S3 multipart upload limits".
const NUMBER_MAX: u16 = 10_000;
const PART_BYTES_MAX: u64 = 5 << 30;

/// An admitted request for a multipart upload, with the upload's content key.
struct OpenUpload {
    admitted: Admitted,
    upload: Upload,
    envelope: Envelope,
    key: ContentKey,
}

/// Looks up the request's upload, and has the service authorize the request.
pub(super) async fn admit(
    gateway: &Gateway,
    request: &Request,
) -> Result<(Admitted, Upload), Error> {
    let upload = find(gateway, request).await;
    let details = upload_admission::details(request, upload.as_ref().ok())?;
    let admitted = gateway.admit_with(request, None, details).await?;
    Ok((admitted, upload?))
}

pub(super) async fn find(gateway: &Gateway, request: &Request) -> Result<Upload, Error> {
    let id = request.parameter("uploadId").unwrap_or_default();
    let upload = gateway
        .store
        .find_upload(&request.bucket, &request.key, id)
        .await;
    upload.map_err(|it| request.store_error(it))
}

async fn open_for(
    gateway: &Gateway,
    request: &Request,
    admitted: Admitted,
    upload: Upload,
) -> Result<OpenUpload, Error> {
    let envelope = envelope(&upload.attributes)?;
    let key = content_key(gateway, request, &admitted, &envelope).await?;
    Ok(OpenUpload {
        admitted,
        upload,
        envelope,
        key,
    })
}

/// Unwraps the content key in the envelope of an upload.
pub(super) async fn content_key(
    gateway: &Gateway,
    request: &Request,
    admitted: &Admitted,
    envelope: &Envelope,
) -> Result<ContentKey, Error> {
    let customer = CustomerKey::from_request(request, OBJECT)?.map(CustomerKey::repeated);
    if matches!(envelope.wrapped, Wrapped::Customer { .. }) && customer.is_none() {
        return Err(Error::new(
            Code::InvalidRequest,
            "The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate encryption parameters.",
        ));
    }
    gateway
        .open(request, admitted, envelope, customer.as_ref())
        .await
}

pub(super) async fn upload(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    let (admitted, upload) = admit(gateway, request).await?;
    let open = open_for(gateway, request, admitted, upload).await?;
    let number = number(request)?;
    let (stored_algorithm, _) = upload_checksums(&open.upload);
    let mut declared = Declared::parse(request, stored_algorithm)?;
    require_algorithm(&open.upload, declared.client_algorithm())?;
    declared.stored_algorithm = stored_algorithm;
    declared.chunks.clone_from(&open.admitted.chunks);
    declared.needs_md5 |= needs_md5(gateway, &open.envelope);
    // The response echoes the client's checksum, even if another algorithm is stored.
    let claimed = declared.checksum.clone();
    let content = Content::from_request(body, declared, &gateway.service)?;
    let (part, stream) = store(gateway, request, &open, number, content).await?;
    let mut reply = reply::empty(StatusCode::OK);
    let headers = reply.headers_mut();
    reply::etag(headers, &part.etag)?;
    reply::encryption(headers, &open.envelope.wrapped, request)?;
    add_checksum_headers(headers, claimed.as_ref().or(stream.checksum()), None)?;
    Ok(reply)
}

pub(super) async fn copy(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let upload = find(gateway, request).await;
    let details = upload_admission::details(request, upload.as_ref().ok())?;
    let source = copy::admit(gateway, request, details).await?;
    let open = open_for(gateway, request, source.admitted.clone(), upload?).await?;
    let number = number(request)?;
    let length = source.stored.size;
    let range = request.header("x-amz-copy-source-range");
    let range = range.map(|header| range::parse_copy_range(&header, length));
    let range = range.transpose()?.unwrap_or(0..length);
    if range.end.saturating_sub(range.start) > PART_BYTES_MAX {
        let message = "A part can have at most 5 GiB. Copy a range with x-amz-copy-source-range.";
        return Err(Error::new(Code::InvalidRequest, message));
    }
    let mut declared = Declared::with_length(
        range.end.saturating_sub(range.start),
        upload_checksums(&open.upload).0,
    );
    declared.needs_md5 = needs_md5(gateway, &open.envelope);
    let reader = ObjectReader::new(&source.stored, &source.opened, range).await;
    let reader = reader.map_err(|it| request.store_error(it))?;
    let content = Content::new(Box::new(reader), declared);
    let mut headers = copy::source_headers(&source)?;
    reply::encryption(&mut headers, &open.envelope.wrapped, request)?;
    request.progress.announce(headers.clone());
    let (part, stream) = store(gateway, request, &open, number, content).await?;
    let mut xml = Xml::result("CopyPartResult");
    xml.text("LastModified", iso8601(part.modified));
    xml.text("ETag", format!("\"{}\"", part.etag));
    if let Some(checksum) = stream.checksum() {
        write_checksum(&mut xml, checksum);
    }
    let mut reply = reply::result(xml);
    reply.headers_mut().extend(headers);
    Ok(reply)
}

async fn store(
    gateway: &Gateway,
    request: &Request,
    open: &OpenUpload,
    number: u16,
    content: Content,
) -> Result<(StoredPart, Sealing), Error> {
    let length = content.length();
    let mut stream = Sealing::new(&gateway.env, &open.key, Piece::Part(number), content);
    if open.upload.checksums.0 == 0 {
        // SDKs send a checksum even if the upload chose no algorithm, and repeat it on completion.
        stream.keep_client_checksum();
    }
    let put = gateway
        .store
        .put_part(&open.upload, number, length, &mut stream);
    let part = put.await.map_err(|it| request.store_error(it))?;
    Ok((part, stream))
}

fn number(request: &Request) -> Result<u16, Error> {
    let text = request.parameter("partNumber").unwrap_or_default();
    let number = text.parse().ok();
    let number = number.filter(|number| (1..=NUMBER_MAX).contains(number));
    number.ok_or_else(|| {
        let message = "Part number must be an integer between 1 and 10000, inclusive";
        invalid_argument(message, "partNumber", text)
    })
}

/// S3 API, UploadPart: every part must use the upload's checksum algorithm, if it chose one.
fn require_algorithm(upload: &Upload, claimed: Option<Algorithm>) -> Result<(), Error> {
    let chosen = Algorithm::from_number(upload.checksums.0);
    match (chosen, claimed) {
        (Some(chosen), Some(claimed)) if chosen != claimed => {
            let name = |algorithm: Algorithm| algorithm.name().to_ascii_lowercase();
            Err(Error::new(
                Code::InvalidRequest,
                format!(
                    "Checksum Type mismatch occurred, expected checksum Type: {}, actual checksum Type: {}",
                    name(chosen),
                    name(claimed)
                ),
            ))
        }
        _ => Ok(()),
    }
}

pub(super) async fn list(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let (admitted, upload) = admit(gateway, request).await?;
    let max = request.number("max-parts", PAGE_ENTRIES_MAX, PAGE_ENTRIES_MAX)?;
    let after = request.number("part-number-marker", 0, usize::from(u16::MAX))?;
    let after = u16::try_from(after).unwrap_or(u16::MAX);
    let parts = gateway
        .store
        .list_parts(&upload, after, max.saturating_add(1));
    let parts = parts.await.map_err(|it| request.store_error(it))?;
    let page: Vec<&StoredPart> = parts.iter().take(max).collect();
    let mut xml = Xml::result("ListPartsResult");
    xml.text("Bucket", &request.bucket)
        .text("Key", &request.key);
    xml.text("UploadId", &upload.id);
    xml.text("PartNumberMarker", after);
    xml.optional("NextPartNumberMarker", page.last().map(|part| part.number));
    xml.text("MaxParts", max)
        .text("IsTruncated", parts.len() > max);
    write_initiator(&mut xml, &upload, &admitted);
    write_upload_checksums(&mut xml, &upload);
    let has_checksums = upload.checksums.0 != 0;
    let key = match has_checksums || CustomerKey::from_request(request, OBJECT)?.is_some() {
        false => None,
        true => Some(open_for(gateway, request, admitted, upload).await?.key),
    };
    for part in page {
        xml.open("Part").text("PartNumber", part.number);
        xml.text("LastModified", iso8601(part.modified));
        xml.text("ETag", format!("\"{}\"", part.etag));
        xml.text("Size", part.size);
        if let Some(key) = key.as_ref().filter(|_| has_checksums) {
            let checksum = open_checksum(key, &part.checksum);
            let checksum = checksum.map_err(|it| request.store_error(it))?;
            checksum.iter().for_each(|it| write_checksum(&mut xml, it));
        }
        xml.close();
    }
    Ok(reply::result(xml))
}
