//! Builds responses: XML results, errors and object headers.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue, Response, StatusCode};
use http_body::{Body, Frame, SizeHint};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use strongroom_aws::s3::admission::Bucket;
use strongroom_aws::s3::admission::Versioning;
use strongroom_aws::s3::{Error, header_value};

use crate::object::Wrapped;
use crate::reader::ObjectReader;
use crate::request::{Ids, Request, invalid_argument};
use crate::xml::Xml;

/// A response body.
pub type ResponseBody = UnsyncBoxBody<Bytes, StreamAborted>;
/// An HTTP response.
pub type Reply = Response<ResponseBody>;

/// The rest of an object could not be read or authenticated. This aborts the connection, so that
/// the client cannot mistake the partial body for the whole object.
#[derive(Debug)]
pub struct StreamAborted;

impl std::fmt::Display for StreamAborted {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("the rest of the object cannot be read")
    }
}

impl std::error::Error for StreamAborted {}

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
    let status = StatusCode::from_u16(error.code.status());
    let status = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut reply = with_xml(status, error.body(resource, &ids.request, &ids.host));
    if let Some(region) = error.region.as_deref().and_then(header_value) {
        reply.headers_mut().insert("x-amz-bucket-region", region);
    }
    // The audit record needs the error, also if an operation returns it as a response with extra
    // headers.
    reply.extensions_mut().insert(error.clone());
    reply
}

pub(crate) fn with_xml(status: StatusCode, body: String) -> Reply {
    let mut reply = full(status, body);
    let xml = HeaderValue::from_static("application/xml");
    reply.headers_mut().insert(CONTENT_TYPE, xml);
    reply
}

/// Sets a header from text in which each character stands for one byte.
///
/// # Errors
///
/// InvalidArgument if the name or the value is not valid in HTTP.
pub(crate) fn insert(headers: &mut HeaderMap, name: &str, text: &str) -> Result<(), Error> {
    let invalid = || invalid_argument("Header value cannot be represented.", name, text);
    let value = header_value(text).ok_or_else(invalid)?;
    let name = HeaderName::try_from(name).map_err(|_| invalid())?;
    headers.insert(name, value);
    Ok(())
}

/// Adds the quoted `ETag` header.
pub(crate) fn etag(headers: &mut HeaderMap, etag: &str) -> Result<(), Error> {
    insert(headers, "etag", &format!("\"{etag}\""))
}

/// Adds `x-amz-version-id` if the bucket has ever had versioning.
pub(crate) fn version(
    headers: &mut HeaderMap,
    bucket: &Bucket,
    version: &str,
) -> Result<(), Error> {
    match bucket.versioning {
        Versioning::Never => Ok(()),
        Versioning::Enabled | Versioning::Suspended => insert(headers, "x-amz-version-id", version),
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
        Wrapped::Owned { .. } => insert(headers, MODE, "AES256"),
        Wrapped::Kms {
            key, is_bucket_key, ..
        } => {
            insert(headers, MODE, "aws:kms")?;
            insert(headers, &format!("{MODE}-aws-kms-key-id"), key)?;
            if *is_bucket_key {
                insert(headers, &format!("{MODE}-bucket-key-enabled"), "true")?;
            }
            Ok(())
        }
        Wrapped::Customer { .. } => {
            for name in ["algorithm", "key-md5"] {
                let name = format!("{MODE}-customer-{name}");
                if let Some(text) = request.header(&name) {
                    insert(headers, &name, &text)?;
                }
            }
            Ok(())
        }
    }
}

/// A response body that streams an object. Each frame is authenticated before it is sent, and the
/// next is read only on demand.
pub(crate) struct ObjectBody {
    /// The frame that was read in advance.
    first: Option<Bytes>,
    state: ReadState,
    remaining: u64,
}

type Next = Result<(Option<Bytes>, ObjectReader), StreamAborted>;

enum ReadState {
    Idle(ObjectReader),
    Reading(Pin<Box<dyn Future<Output = Next> + Send>>),
    Ended,
}

impl ObjectBody {
    /// Returns a body of `length` bytes: `first`, followed by the output of `reader`.
    pub(crate) fn boxed(first: Option<Bytes>, reader: ObjectReader, length: u64) -> ResponseBody {
        let content = Self {
            first,
            state: ReadState::Idle(reader),
            remaining: length,
        };
        content.boxed_unsync()
    }

    fn emit(&mut self, data: Bytes) -> Poll<Option<Result<Frame<Bytes>, StreamAborted>>> {
        self.remaining = self.remaining.saturating_sub(data.len() as u64);
        Poll::Ready(Some(Ok(Frame::data(data))))
    }
}

impl Body for ObjectBody {
    type Data = Bytes;
    type Error = StreamAborted;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, StreamAborted>>> {
        if let Some(first) = self.first.take() {
            return self.emit(first);
        }
        if self.remaining == 0 {
            return Poll::Ready(None);
        }
        let mut reading = match std::mem::replace(&mut self.state, ReadState::Ended) {
            ReadState::Idle(reader) => Box::pin(next(reader)),
            ReadState::Reading(reading) => reading,
            ReadState::Ended => return Poll::Ready(Some(Err(StreamAborted))),
        };
        let Poll::Ready(next) = reading.as_mut().poll(context) else {
            self.state = ReadState::Reading(reading);
            return Poll::Pending;
        };
        let (Some(data), reader) = next? else {
            return Poll::Ready(Some(Err(StreamAborted)));
        };
        self.state = ReadState::Idle(reader);
        self.emit(data)
    }

    fn is_end_stream(&self) -> bool {
        self.remaining == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.remaining)
    }
}

async fn next(mut reader: ObjectReader) -> Next {
    match reader.next().await {
        Ok(data) => Ok((data, reader)),
        Err(error) => {
            tracing::error!(%error, "an object could not be read to its end");
            Err(StreamAborted)
        }
    }
}
