//! GetObject and HeadObject.

use std::ops::Range;
use std::sync::Arc;

use http::{HeaderMap, StatusCode};
use strongroom_aws::s3::admission::{Admitted, Versioning};
use strongroom_aws::s3::{Code, Error, Operation};

use super::checksums::{add_object_checksum, add_part_checksum};
use super::conditions::{self, Outcome};
use super::lookup::{admit_read, missing};
use super::range;
use crate::gateway::{Gateway, envelope};
use crate::headers::insert_header;
use crate::keys::{CustomerKey, OBJECT};
use crate::object::{Index, Wrapped};
use crate::reader::{ObjectReader, Opened};
use crate::reply::{self, ObjectBody, Reply};
use crate::request::{Request, invalid_argument};
use crate::store::{Lookup, StoreError, StoredObject};
use crate::time::http_date;

/// Query parameters that override response headers.
const OVERRIDES: [(&str, &str); 6] = [
    ("response-cache-control", "cache-control"),
    ("response-content-disposition", "content-disposition"),
    ("response-content-encoding", "content-encoding"),
    ("response-content-language", "content-language"),
    ("response-content-type", "content-type"),
    ("response-expires", "expires"),
];
/// The content type of an object that was stored without one.
const DEFAULT_CONTENT_TYPE: &str = "binary/octet-stream";

pub(super) async fn read(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let customer = CustomerKey::from_request(request, OBJECT)?;
    let admission = admit_read(gateway, request).await?;
    let admitted = admission.admitted;
    let stored = match admission.found {
        Lookup::Object(stored) => *stored,
        Lookup::DeleteMarker(version) => {
            return delete_marker_response(request, &admitted, &version);
        }
        Lookup::Missing => return Err(missing(&admitted, request.name(), request.version())),
    };
    let envelope = envelope(&stored.attributes)?;
    let mut headers = HeaderMap::new();
    describe(&mut headers, request, &admitted, &stored)?;
    if conditions::check(request, "", &stored)? == Outcome::NotModified {
        let mut reply = reply::empty(StatusCode::NOT_MODIFIED);
        headers.remove(http::header::CONTENT_TYPE);
        *reply.headers_mut() = headers;
        return Ok(reply);
    }
    reply::encryption(&mut headers, &envelope.wrapped, request)?;
    let options = ReadOptions {
        is_head: request.route.operation == Operation::HeadObject,
        has_checksum: request.input().wants_checksum,
        part: part_number(request)?,
    };
    // A plain HEAD needs no key, but S3 still verifies an SSE-C key.
    let needs_key = !options.is_head
        || options.has_checksum
        || options.part.is_some()
        || customer.is_some()
        || matches!(envelope.wrapped, Wrapped::Customer { .. });
    let opened = match needs_key {
        true => {
            let key = gateway.open(request, &admitted, &envelope, customer.as_ref());
            let opened = Opened::read(&stored, key.await?).await;
            Some(opened.map_err(|it| request.store_error(it))?)
        }
        false => None,
    };
    respond(request, &stored, opened, &options, headers).await
}

/// The options of a GetObject or HeadObject request.
struct ReadOptions {
    is_head: bool,
    has_checksum: bool,
    part: Option<u16>,
}

async fn respond(
    request: &Request,
    stored: &StoredObject,
    opened: Option<Opened>,
    options: &ReadOptions,
    mut headers: HeaderMap,
) -> Result<Reply, Error> {
    let index = opened.as_ref().and_then(|opened| opened.index.as_ref());
    let range = match (options.part, request.header("range")) {
        (Some(part), _) => Some(part_range(&mut headers, index, stored.size, part)?),
        (None, Some(header)) if !if_range_fails(request, stored) => {
            range::parse(&header, stored.size)?
        }
        _ => None,
    };
    let selected = range.clone().unwrap_or(0..stored.size);
    if let (Some(opened), true) = (
        &opened,
        options.has_checksum && selected == (0..stored.size),
    ) {
        // Clients verify the body against any checksum header, so a range must not carry the
        // object's.
        add_object_checksum(&mut headers, stored, &opened.key, index)
            .map_err(|it| request.store_error(it))?;
    } else if let (Some(index), Some(part), true) = (index, options.part, options.has_checksum) {
        add_part_checksum(&mut headers, index, part)?;
    }
    let length = selected.end.saturating_sub(selected.start);
    insert_header(&mut headers, "content-length", &length.to_string())?;
    if range.is_some() && stored.size > 0 {
        let last = selected.end.saturating_sub(1);
        let value = format!("bytes {}-{last}/{}", selected.start, stored.size);
        insert_header(&mut headers, "content-range", &value)?;
    }
    let body = match opened.filter(|_| !options.is_head) {
        Some(opened) => content(stored, &opened, selected).await,
        None => Ok(reply::empty(StatusCode::OK).into_body()),
    };
    let mut reply = http::Response::new(body.map_err(|it| request.store_error(it))?);
    if range.is_some() {
        *reply.status_mut() = StatusCode::PARTIAL_CONTENT;
    }
    *reply.headers_mut() = headers;
    Ok(reply)
}

/// Returns the response body. The first frame is verified in advance, so that corruption there
/// yields an error response rather than a closed connection.
async fn content(
    stored: &StoredObject,
    opened: &Opened,
    range: Range<u64>,
) -> Result<reply::ResponseBody, StoreError> {
    let length = range.end.saturating_sub(range.start);
    let mut reader = ObjectReader::new(stored, opened, range).await?;
    let first = reader.next().await?;
    Ok(ObjectBody::boxed(first, reader, length))
}

/// Responds to a read of a delete marker (S3 API, GetObject): NoSuchKey, or MethodNotAllowed if the
/// request names its version.
fn delete_marker_response(
    request: &Request,
    admitted: &Admitted,
    version: &str,
) -> Result<Reply, Error> {
    let error = match request.version() {
        Some(_) => Error::from(Code::MethodNotAllowed)
            .with("Method", &request.head.method)
            .with("ResourceType", "DeleteMarker"),
        None => missing(admitted, request.name(), None),
    };
    if !admitted.may_list {
        return Err(error);
    }
    let resource = format!("/{}/{}", request.bucket, request.key);
    let error = error.in_region(&admitted.bucket.region);
    let mut reply = reply::error(&error, &resource, &request.ids);
    insert_header(reply.headers_mut(), "x-amz-delete-marker", "true")?;
    insert_header(reply.headers_mut(), "x-amz-version-id", version)?;
    Ok(reply)
}

/// Adds the headers that do not depend on the requested range.
fn describe(
    headers: &mut HeaderMap,
    request: &Request,
    admitted: &Admitted,
    stored: &StoredObject,
) -> Result<(), Error> {
    insert_header(headers, "content-type", DEFAULT_CONTENT_TYPE)?;
    for (name, value) in &stored.attributes.headers {
        insert_header(headers, name, value)?;
    }
    for (parameter, name) in OVERRIDES {
        let Some(value) = request.parameter(parameter) else {
            continue;
        };
        if admitted.caller.account.is_none() {
            return Err(Error::new(
                Code::InvalidRequest,
                "Request specific response headers cannot be used for anonymous GET requests.",
            ));
        }
        insert_header(headers, name, value)?;
    }
    insert_header(headers, "accept-ranges", "bytes")?;
    insert_header(headers, "last-modified", &http_date(stored.modified))?;
    reply::etag(headers, &stored.etag)?;
    if admitted.bucket.versioning != Versioning::Never {
        reply::version(headers, &admitted.bucket, &stored.version)?;
    }
    match stored.attributes.tags.len() {
        count @ 1.. if admitted.may_count_tags => {
            insert_header(headers, "x-amz-tagging-count", &count.to_string())
        }
        _ => Ok(()),
    }
}

fn part_number(request: &Request) -> Result<Option<u16>, Error> {
    let Some(text) = request.parameter("partNumber") else {
        return Ok(None);
    };
    if request.header("range").is_some() {
        return Err(Error::new(
            Code::InvalidRequest,
            "Cannot specify both Range header and partNumber query parameter",
        ));
    }
    match text.parse() {
        Ok(number @ 1..=10_000) => Ok(Some(number)),
        _ => Err(invalid_argument(
            "Part number must be an integer between 1 and 10000, inclusive",
            "partNumber",
            text,
        )),
    }
}

/// Returns the byte range of a part, counted from 1. A single-part object has only part 1.
fn part_range(
    headers: &mut HeaderMap,
    index: Option<&Index>,
    length: u64,
    part: u16,
) -> Result<Range<u64>, Error> {
    let missing = || Error::from(Code::InvalidPartNumber);
    let Some(index) = index else {
        return (part == 1).then_some(0..length).ok_or_else(missing);
    };
    let mut start = 0_u64;
    let before = usize::from(part).saturating_sub(1);
    let parts = index.parts.iter().take(before).map(|part| part.size);
    parts.for_each(|content| start = start.saturating_add(content));
    let found = index.parts.get(before).ok_or_else(missing)?;
    insert_header(
        headers,
        "x-amz-mp-parts-count",
        &index.parts.len().to_string(),
    )?;
    Ok(start..start.saturating_add(found.size))
}

/// RFC 9110 §13.1.5: `Range` is ignored unless `If-Range` matches the object.
fn if_range_fails(request: &Request, stored: &StoredObject) -> bool {
    let Some(tag) = request.header("if-range") else {
        return false;
    };
    tag.trim_matches('"') != stored.etag && tag != http_date(stored.modified)
}
