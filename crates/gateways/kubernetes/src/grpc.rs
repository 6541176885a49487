//! The server side of unary gRPC calls ("gRPC over HTTP2" in the gRPC documentation), without
//! compression.

use std::convert::Infallible;
use std::future::ready;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Method, Request, Response};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Empty, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use prost::Message;
use strongroom_base::grpc::{MEDIA_TYPE, message_length, prefix};
use strongroom_base::percent;

/// The API server allows 32 KiB of annotations, and much less of everything else.
const REQUEST_BYTES_MAX: usize = 64 << 10;
/// Clients limit the size of headers, and KMS may quote long input.
const STATUS_MESSAGE_BYTES_MAX: usize = 1024;

pub(crate) type Body = BoxBody<Bytes, Infallible>;

/// The status codes that the plugin returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
    InvalidArgument = 3,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    FailedPrecondition = 9,
    Aborted = 10,
    Unimplemented = 12,
    Internal = 13,
    Unavailable = 14,
    Unauthenticated = 16,
}

/// A failed call. The message never contains a plaintext.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Status {
    pub code: Code,
    pub message: String,
}

impl Status {
    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { code, message }
    }
}

/// Reads the single message of a request.
pub(crate) async fn receive<M: Message + Default>(request: Request<Incoming>) -> Result<M, Status> {
    let content_type = request.headers().get(CONTENT_TYPE);
    let is_protobuf =
        content_type.is_some_and(|it| it == MEDIA_TYPE || it == "application/grpc+proto");
    if request.method() != Method::POST || !is_protobuf {
        let text = "the request is not a POST of application/grpc";
        return Err(Status::new(Code::InvalidArgument, text));
    }
    match Limited::new(request.into_body(), REQUEST_BYTES_MAX)
        .collect()
        .await
    {
        Ok(body) => decode(&body.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => {
            let text = format!("the request is longer than {REQUEST_BYTES_MAX} bytes");
            Err(Status::new(Code::ResourceExhausted, text))
        }
        Err(_) => Err(Status::new(Code::Aborted, "the request ended early")),
    }
}

/// Returns the response with `message`, followed by the status OK.
pub(crate) fn success(message: &impl Message) -> Response<Body> {
    let encoded = message.encode_to_vec();
    let Some(prefix) = prefix(encoded.len()) else {
        return failure(&Status::new(Code::Internal, "the response is too long"));
    };
    let framed = [&prefix[..], &encoded].concat();
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from(0));
    let body = Full::new(Bytes::from(framed)).with_trailers(ready(Some(Ok(trailers))));
    response(body.boxed())
}

/// Returns a response without a message, which has its status in the headers.
pub(crate) fn failure(status: &Status) -> Response<Body> {
    let mut response = response(Empty::new().boxed());
    let headers = response.headers_mut();
    headers.insert("grpc-status", HeaderValue::from(status.code as u16));
    if let Ok(message) = HeaderValue::try_from(percent_encode(&status.message)) {
        headers.insert("grpc-message", message);
    }
    response
}

fn response(body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    response
}

fn decode<M: Message + Default>(body: &[u8]) -> Result<M, Status> {
    let malformed = || Status::new(Code::Internal, "the request is not one protobuf message");
    let compressed = || Status::new(Code::Unimplemented, "compression is not supported");
    let (prefix, message) = body.split_first_chunk().ok_or_else(malformed)?;
    if message_length(*prefix).ok_or_else(compressed)? != message.len() {
        return Err(malformed());
    }
    M::decode(message).map_err(|_| malformed())
}

fn percent_encode(text: &str) -> String {
    let text = text.get(..text.floor_char_boundary(STATUS_MESSAGE_BYTES_MAX));
    let text = text.unwrap_or_default().trim().as_bytes();
    let mut encoded = String::new();
    percent::encode_unprintable(text, &mut encoded);
    encoded
}

#[cfg(test)]
mod tests;
