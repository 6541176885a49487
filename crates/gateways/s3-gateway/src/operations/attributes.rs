//! GetObjectAttributes.

use std::sync::Arc;

use http::HeaderMap;
use strongroom_aws::s3::Error;

use super::checksums::{object_checksum, write_checksum};
use super::lookup::admit_read;
use crate::checksum::Checksum;
use crate::gateway::{Gateway, envelope};
use crate::headers::insert_header;
use crate::keys::{CustomerKey, OBJECT};
use crate::object::{Index, Wrapped};
use crate::reader::Opened;
use crate::reply::{self, Reply};
use crate::request::{Request, invalid_argument};
use crate::store::PAGE_ENTRIES_MAX;
use crate::time::http_date;
use crate::xml::Xml;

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
        let checksum = object_checksum(&stored, &opened.key, opened.index.as_ref());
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
    insert_header(headers, "last-modified", &http_date(stored.modified))?;
    reply::version(headers, &admitted.bucket, &stored.version)?;
    Ok(reply)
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
