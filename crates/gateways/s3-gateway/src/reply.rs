//! Builds responses: XML results, errors and object headers.

mod object_body;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_aws::s3::{Error, header_value};

use crate::headers::insert_header;
use crate::object::Wrapped;
use crate::request::{Ids, Request};
use crate::xml::Xml;

pub(crate) use self::object_body::ObjectBody;
pub use self::object_body::{ResponseBody, StreamAborted};

/// An HTTP response.
pub type Reply = Response<ResponseBody>;

/// Returns a response with an in-memory body.
pub(crate) fn full(status: StatusCode, body: impl Into<Bytes>) -> Reply {
    let body = Full::new(body.into()).map_err(|never| match never {});
    let mut reply = Response::new(body.boxed_unsync());
    *reply.status_mut() = status;
    reply
}

pub(crate) fn empty(status: StatusCode) -> Reply {
    full(status, Bytes::new())
}

/// Returns a 200 response with an XML body.
pub(crate) fn result(xml: Xml) -> Reply {
    with_xml(StatusCode::OK, xml.finish())
}

/// Returns an S3 error response. hyper omits the body in response to HEAD.
pub(crate) fn error(error: &Error, resource: &str, ids: &Ids) -> Reply {
    let mut reply = with_xml(status(error), error.body(resource, &ids.request, &ids.host));
    if let Some(region) = error.region.as_deref().and_then(header_value) {
        reply.headers_mut().insert("x-amz-bucket-region", region);
    }
    // The audit record needs the error, also if an operation returns it as a response with extra
    // headers.
    reply.extensions_mut().insert(error.clone());
    reply
}

/// Returns an S3 Control error response.
pub(crate) fn control_error(error: &Error, ids: &Ids) -> Reply {
    with_xml(status(error), error.control_body(&ids.request, &ids.host))
}

fn status(error: &Error) -> StatusCode {
    StatusCode::from_u16(error.code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

pub(crate) fn with_xml(status: StatusCode, body: String) -> Reply {
    let mut reply = full(status, body);
    let xml = HeaderValue::from_static("application/xml");
    reply.headers_mut().insert(CONTENT_TYPE, xml);
    reply
}

/// Adds the quoted `ETag` header.
pub(crate) fn etag(headers: &mut HeaderMap, etag: &str) -> Result<(), Error> {
    insert_header(headers, "etag", &format!("\"{etag}\""))
}

/// Adds `x-amz-version-id` if the bucket has ever had versioning.
pub(crate) fn version(
    headers: &mut HeaderMap,
    bucket: &Bucket,
    version: &str,
) -> Result<(), Error> {
    match bucket.versioning {
        Versioning::Never => Ok(()),
        Versioning::Enabled | Versioning::Suspended => {
            insert_header(headers, "x-amz-version-id", version)
        }
    }
}

/// Adds the server-side encryption headers that S3's responses share.
pub(crate) fn encryption(
    headers: &mut HeaderMap,
    wrapped: &Wrapped,
    request: &Request,
) -> Result<(), Error> {
    const MODE: &str = "x-amz-server-side-encryption";
    match wrapped {
        Wrapped::Owned { .. } => insert_header(headers, MODE, "AES256"),
        Wrapped::Kms {
            key, is_bucket_key, ..
        } => {
            insert_header(headers, MODE, "aws:kms")?;
            insert_header(headers, &format!("{MODE}-aws-kms-key-id"), key)?;
            if *is_bucket_key {
                insert_header(headers, &format!("{MODE}-bucket-key-enabled"), "true")?;
            }
            Ok(())
        }
        Wrapped::Customer { .. } => {
            for name in ["algorithm", "key-md5"] {
                let name = format!("{MODE}-customer-{name}");
                if let Some(text) = request.header(&name) {
                    insert_header(headers, &name, &text)?;
                }
            }
            Ok(())
        }
    }
}
