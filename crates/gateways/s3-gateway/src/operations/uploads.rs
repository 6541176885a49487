//! CreateMultipartUpload, AbortMultipartUpload and ListMultipartUploads.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::{Code, Error};
use strongroom_base::hex;

use super::checksums::{unknown_algorithm, write_upload_checksums};
use super::listing::{ListParameters, write_initiator, write_prefixes};
use super::{conditions, metadata, parts, upload_admission};
use crate::checksum::{Algorithm, ChecksumType};
use crate::gateway::Gateway;
use crate::headers::insert_header;
use crate::keys::{CustomerKey, OBJECT};
use crate::object::index_key;
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::store::{Entry, PageMarker, Upload};
use crate::time::iso8601;
use crate::xml::Xml;

pub(super) async fn create(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let customer = CustomerKey::from_request(request, OBJECT)?;
    let admitted = gateway.admit(request, None).await?;
    let mut attributes = metadata::for_write(request)?;
    let checksums = chosen_checksums(request)?;
    // Reject preconditions that the completion could not evaluate.
    conditions::for_write(request)?;
    let key = gateway.keys.generate_content_key();
    let sealed = gateway
        .keys
        .seal(&admitted, request.name(), customer.as_ref(), &key);
    let envelope = sealed.await?;
    attributes.envelope = envelope.encode();
    // S3 API, CompleteMultipartUpload: only an upload with a checksum algorithm needs the
    // customer's key again.
    let index_envelope = if customer.is_some() && checksums.is_none() {
        let key = index_key(&key);
        let sealed = gateway
            .keys
            .seal_owned(&admitted.bucket, request.name(), &key);
        Some(sealed.await?.encode())
    } else {
        None
    };
    let upload = Upload {
        // The timestamp sorts the uploads of a key in order of creation.
        id: format!(
            "{:012x}-{}",
            gateway.env.clock.now().0,
            hex::encode(&envelope.id)
        ),
        has_receipts: None,
        index_envelope,
        bucket: request.bucket.clone(),
        key: request.key.clone(),
        initiated: 0,
        initiator: admitted.caller.arn.clone(),
        attributes,
        policy_headers: Some(upload_admission::policy_headers(request, &envelope.wrapped)),
        checksums: checksums.map_or((0, 0), |(algorithm, kind)| {
            (algorithm.number(), kind.number())
        }),
    };
    let created = gateway.store.create_upload(&admitted.bucket, upload).await;
    let created = created.map_err(|it| request.store_error(it))?;
    let mut xml = Xml::result("InitiateMultipartUploadResult");
    xml.text("Bucket", &request.bucket)
        .text("Key", &request.key);
    xml.text("UploadId", &created.id);
    let mut reply = reply::result(xml);
    let headers = reply.headers_mut();
    reply::encryption(headers, &envelope.wrapped, request)?;
    if let Some((algorithm, kind)) = checksums {
        insert_header(headers, "x-amz-checksum-algorithm", algorithm.name())?;
        insert_header(headers, "x-amz-checksum-type", kind.name())?;
    }
    Ok(reply)
}

/// Extracts the envelope ID from an upload ID of the folder store; it identifies the object after
/// completion. Upload IDs of earlier releases begin with it.
pub(super) fn envelope_id(upload_id: &str) -> &str {
    const DIGITS: usize = 32;
    match upload_id.split_once('-') {
        Some((_time, id)) => id,
        None => upload_id.get(..DIGITS).unwrap_or_default(),
    }
}

/// Parses the checksum algorithm and type that the client chose for the upload.
fn chosen_checksums(request: &Request) -> Result<Option<(Algorithm, ChecksumType)>, Error> {
    let algorithm = request.header("x-amz-checksum-algorithm");
    let kind = request.header("x-amz-checksum-type");
    let Some(algorithm) = algorithm else {
        return match kind {
            None => Ok(None),
            Some(_) => Err(Error::new(
                Code::InvalidRequest,
                "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.",
            )),
        };
    };
    let algorithm = Algorithm::from_name(&algorithm).ok_or_else(unknown_algorithm)?;
    let kind = match kind {
        None => algorithm.default_type(),
        Some(name) => ChecksumType::from_name(&name)
            .filter(|kind| algorithm.supports(*kind))
            .ok_or_else(|| {
                let algorithm = algorithm.name().to_ascii_lowercase();
                Error::new(
                    Code::InvalidRequest,
                    format!("The {name} checksum type cannot be used with the {algorithm} checksum algorithm."),
                )
            })?,
    };
    Ok(Some((algorithm, kind)))
}

pub(super) async fn abort(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    gateway.admit(request, None).await?;
    let header = "x-amz-if-match-initiated-time";
    let initiated = conditions::parsed(request, header, conditions::timestamp)?;
    let aborted = async {
        let upload = parts::find(gateway, request).await?;
        if initiated.is_some_and(|time| time.seconds() != upload.initiated / 1000) {
            return Err(Error::from(Code::PreconditionFailed).with("Condition", header));
        }
        gateway
            .store
            .abort_upload(&upload)
            .await
            .map_err(|it| request.store_error(it))
    };
    match aborted.await {
        // S3 API, AbortMultipartUpload: with this condition, a missing upload is a success.
        Err(error) if error.code == Code::NoSuchUpload && initiated.is_some() => {}
        aborted => aborted?,
    }
    Ok(reply::empty(StatusCode::NO_CONTENT))
}

pub(super) async fn list(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let admitted = gateway.admit(request, None).await?;
    let ListParameters {
        mut options,
        encoding,
    } = ListParameters::parse(request, "max-uploads")?;
    let text = |name: &str| request.parameter(name).unwrap_or_default();
    let (marker, upload_marker) = (text("key-marker"), text("upload-id-marker"));
    options.after = super::listing::parse_marker(&options, marker);
    let (max, prefix, delimiter) = (
        options.max,
        options.prefix.clone(),
        options.delimiter.clone(),
    );
    let page = gateway
        .store
        .list_uploads(options, upload_marker.to_owned())
        .await;
    let page = page.map_err(|it| request.store_error(it))?;
    let mut xml = Xml::result("ListMultipartUploadsResult");
    xml.text("Bucket", &request.bucket);
    xml.text("KeyMarker", encoding.encode(marker));
    xml.text("UploadIdMarker", upload_marker);
    if let Some(PageMarker::Key(next) | PageMarker::Prefix(next)) = &page.next {
        xml.text("NextKeyMarker", encoding.encode(next));
    }
    xml.optional("NextUploadIdMarker", page.next_id.as_ref());
    xml.text("Prefix", encoding.encode(&prefix));
    if !delimiter.is_empty() {
        xml.text("Delimiter", encoding.encode(&delimiter));
    }
    encoding.write(&mut xml);
    xml.text("MaxUploads", max)
        .text("IsTruncated", page.next.is_some());
    for entry in &page.entries {
        let Entry::Item(upload) = entry else { continue };
        xml.open("Upload").text("Key", encoding.encode(&upload.key));
        xml.text("UploadId", &upload.id);
        write_initiator(&mut xml, upload, &admitted);
        let initiated = strongroom_base::UnixMillis(upload.initiated);
        xml.text("Initiated", iso8601(initiated));
        write_upload_checksums(&mut xml, upload);
        xml.close();
    }
    write_prefixes(&mut xml, &page, encoding);
    Ok(reply::result(xml))
}
