//! GetObjectAttributes.

use std::sync::Arc;

use http::HeaderMap;
use strongroom_aws::s3::{Code, Error};

use super::admit_read;
use super::read::checksum;
use crate::checksum::{Checksum, ChecksumType};
use crate::gateway::{Gateway, envelope};
use crate::keys::{CustomerKey, OBJECT};
use crate::object::{Index, Wrapped};
use crate::reader::Opened;
use crate::reply::{self, Reply};
use crate::request::{Request, invalid_argument};
use crate::store::{Attributes, PAGE_ENTRIES_MAX};
use crate::time::http_date;
use crate::xml::Xml;

/// S3 User Guide, "User-defined object metadata".
const METADATA_BYTES_MAX: usize = 2048;
const METADATA_PREFIX: &str = "x-amz-meta-";
const STORED_HEADERS: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
    "x-amz-website-redirect-location",
];

/// Returns the headers and tags to store with a new object.
pub(super) fn for_write(request: &Request) -> Result<Attributes, Error> {
    Ok(Attributes {
        headers: headers(request)?,
        tags: request.input().tagging.resolve(&[]).to_vec(),
        ..Attributes::default()
    })
}

pub(super) fn headers(request: &Request) -> Result<Vec<(String, String)>, Error> {
    let mut headers: Vec<(String, String)> = Vec::new();
    let is_stored =
        |name: &str| STORED_HEADERS.contains(&name) || name.starts_with(METADATA_PREFIX);
    let all = request.headers_matching(is_stored);
    for (name, value) in all {
        let value = match name.as_str() {
            "content-encoding" => without_framing(&value),
            _ => value,
        };
        if value.is_empty() && !name.starts_with(METADATA_PREFIX) {
            continue;
        }
        headers.push((name, value));
    }
    let metadata = headers.iter().filter_map(|(name, value)| {
        let name = name.strip_prefix(METADATA_PREFIX)?;
        // Each character stands for one byte.
        Some(name.len().saturating_add(value.chars().count()))
    });
    let bytes: usize = metadata.sum();
    if bytes > METADATA_BYTES_MAX {
        return Err(Error::from(Code::MetadataTooLarge)
            .with("Size", bytes.to_string())
            .with("MaxSizeAllowed", METADATA_BYTES_MAX.to_string()));
    }
    Ok(headers)
}

/// `aws-chunked` describes the transfer, not the object (S3 User Guide, "Signature calculations").
fn without_framing(encodings: &str) -> String {
    let remaining = encodings
        .split(',')
        .filter(|one| !matches!(one.trim(), "" | "aws-chunked"));
    remaining.collect::<Vec<_>>().join(",").trim().to_owned()
}

/// The valid names in `x-amz-object-attributes`.
const ATTRIBUTES: [&str; 5] = [
    "ETag",
    "Checksum",
    "ObjectParts",
    "StorageClass",
    "ObjectSize",
];

pub(super) async fn read(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let customer = CustomerKey::from_request(request, OBJECT)?;
    let requested: Vec<String> = request
        .headers_with_prefix("x-amz-object-attributes")
        .flat_map(|(_, names)| {
            names
                .split(',')
                .map(|it| it.trim().to_owned())
                .collect::<Vec<_>>()
        })
        .collect();
    let (admitted, stored) = admit_read(gateway, request).await?.into_object(request)?;
    if requested.is_empty()
        || requested
            .iter()
            .any(|name| !ATTRIBUTES.contains(&name.as_str()))
    {
        return Err(invalid_argument(
            "Invalid attribute name specified.",
            "x-amz-object-attributes",
            &requested.join(","),
        ));
    }
    let is_requested = |name: &str| requested.iter().any(|requested| requested == name);
    let envelope = envelope(&stored.attributes)?;
    let needs_key = is_requested("Checksum") || is_requested("ObjectParts");
    let needs_key = needs_key || matches!(envelope.wrapped, Wrapped::Customer { .. });
    let opened = match needs_key || customer.is_some() {
        true => {
            let key = gateway.open(request, &admitted, &envelope, customer.as_ref());
            let opened = Opened::read(&stored, key.await?).await;
            Some(opened.map_err(|it| request.store_error(it))?)
        }
        false => None,
    };
    let mut xml = Xml::result("GetObjectAttributesResponse");
    if is_requested("ETag") {
        xml.text("ETag", &stored.etag);
    }
    if let Some(opened) = &opened {
        let checksum = checksum(&stored, &opened.key, opened.index.as_ref());
        let checksum = checksum.map_err(|it| request.store_error(it))?;
        if let (Some((checksum, kind)), true) = (checksum, is_requested("Checksum")) {
            xml.open("Checksum");
            write_checksum(&mut xml, &checksum);
            xml.text("ChecksumType", kind.name()).close();
        }
        if let (Some(index), true) = (&opened.index, is_requested("ObjectParts")) {
            write_parts(&mut xml, request, index)?;
        }
    }
    if is_requested("StorageClass") {
        xml.text("StorageClass", "STANDARD");
    }
    if is_requested("ObjectSize") {
        xml.text("ObjectSize", stored.size);
    }
    let mut reply = reply::result(xml);
    let headers: &mut HeaderMap = reply.headers_mut();
    reply::insert(headers, "last-modified", &http_date(stored.modified))?;
    reply::version(headers, &admitted.bucket, &stored.version)?;
    Ok(reply)
}

/// Writes a checksum element, which is named after the algorithm.
pub(super) fn write_checksum(xml: &mut Xml, checksum: &Checksum) {
    xml.text(checksum.algorithm.element(), checksum.text());
}

fn write_parts(xml: &mut Xml, request: &Request, index: &Index) -> Result<(), Error> {
    let header = |name: &str| {
        let parse = |text: &str| {
            let invalid =
                |_| invalid_argument("The value must be a non-negative integer.", name, text);
            text.parse::<usize>().map_err(invalid)
        };
        request.header(name).as_deref().map(parse).transpose()
    };
    let after = header("x-amz-part-number-marker")?.unwrap_or_default();
    let max = header("x-amz-max-parts")?.unwrap_or(PAGE_ENTRIES_MAX);
    let max = max.min(PAGE_ENTRIES_MAX);
    let rest = index
        .parts
        .iter()
        .filter(|part| usize::from(part.number) > after);
    let page: Vec<_> = rest.clone().take(max).collect();
    let is_truncated = rest.count() > page.len();
    xml.open("ObjectParts")
        .text("PartsCount", index.parts.len())
        .text("PartNumberMarker", after);
    if let Some(last) = page.last() {
        xml.text("NextPartNumberMarker", last.number);
    }
    xml.text("MaxParts", max).text("IsTruncated", is_truncated);
    // S3 API, GetObjectAttributes: a part's checksum is included if it has one.
    let algorithm = index
        .checksum
        .as_ref()
        .map(|whole| whole.checksum.algorithm);
    for part in page {
        xml.open("Part").text("PartNumber", part.number);
        xml.text("Size", part.size);
        if let Some(algorithm) = algorithm.filter(|_| !part.checksum.is_empty()) {
            let value = part.checksum.clone();
            write_checksum(xml, &Checksum { algorithm, value });
        }
        xml.close();
    }
    xml.close();
    Ok(())
}

/// Adds the checksum headers to a response.
pub(super) fn add_checksum_headers(
    headers: &mut HeaderMap,
    checksum: Option<&Checksum>,
    kind: Option<ChecksumType>,
) -> Result<(), Error> {
    if let Some(checksum) = checksum {
        reply::insert(headers, checksum.algorithm.header(), &checksum.text())?;
    }
    match kind {
        Some(kind) => reply::insert(headers, "x-amz-checksum-type", kind.name()),
        None => Ok(()),
    }
}
