//! The errors for requests that cannot be received.

use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONNECTION, CONTENT_TYPE, HeaderName, HeaderValue};
use http::{Response, StatusCode};
use http_body_util::Full;
use strongroom_aws::error::{Origin, body as error_body};
use strongroom_aws::kms::CONTENT_TYPE as JSON_CONTENT_TYPE;
use strongroom_aws::text;
use strongroom_base::id::uuid;
use strongroom_core::metrics::Rejection;
use strongroom_core::restriction::Restriction;

use super::{BODY_BYTES_MAX, HEADER_BYTES_MAX, HEADERS_MAX};
use crate::protocol::Reply;
use crate::server::Server;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-amzn-requestid");

/// The reason why a request cannot be received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// Its body is too long.
    TooLarge,
    /// It has too many headers.
    TooManyHeaders,
    /// Its headers are too long.
    HeadersTooLarge,
    /// Its body uses chunked transfer encoding.
    Chunked,
    /// It took too long.
    Slow,
    /// Its body is truncated or malformed.
    Broken,
    /// Its handler panicked.
    Bug,
}

impl Fault {
    /// Returns the reason under which the metrics count the request.
    fn rejection(self) -> Rejection {
        match self {
            Self::Bug => Rejection::ServerError,
            Self::TooLarge
            | Self::TooManyHeaders
            | Self::HeadersTooLarge
            | Self::Chunked
            | Self::Slow
            | Self::Broken => Rejection::Unreadable,
        }
    }

    fn response_parts(self) -> (u16, &'static str, String) {
        match self {
            Self::TooLarge => (
                413,
                "RequestEntityTooLargeException",
                text::body_too_large(BODY_BYTES_MAX),
            ),
            Self::TooManyHeaders => (
                431,
                "RequestHeaderSectionTooLargeException",
                text::too_many_headers(HEADERS_MAX),
            ),
            Self::HeadersTooLarge => (
                431,
                "RequestHeaderSectionTooLargeException",
                text::headers_too_large(HEADER_BYTES_MAX),
            ),
            Self::Broken | Self::Chunked => (
                400,
                "MalformedHttpRequestException",
                text::MALFORMED_HTTP.to_owned(),
            ),
            Self::Bug => (500, "KMSInternalException", text::INTERNAL.to_owned()),
            Self::Slow => (
                408,
                "RequestTimeoutException",
                text::REQUEST_TIMEOUT.to_owned(),
            ),
        }
    }
}

/// Counts a request with this fault, and returns the error response.
pub(super) fn refusal(server: &Server, fault: Fault) -> Response<Full<Bytes>> {
    let (status, code, message) = fault.response_parts();
    let request_id = uuid(&*server.env.random);
    server.metrics().note_rejection(fault.rejection());
    if let Fault::Bug = fault {
        tracing::error!(request_id, "a request task ended without a response");
    }
    let mut response = response(Reply {
        status: StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST),
        content_type: JSON_CONTENT_TYPE,
        headers: Vec::new(),
        request_id,
        body: error_body(code, Origin::Common, Some(&message)),
        is_lost: false,
    });
    if let Fault::Chunked = fault {
        // Close the connection, because a proxy may disagree about where the next request starts.
        let headers = response.headers_mut();
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// Converts a reply to an HTTP response.
pub(super) fn response(reply: Reply) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(reply.body)));
    *response.status_mut() = reply.status;
    let headers = response.headers_mut();
    if let Ok(id) = HeaderValue::from_str(&reply.request_id) {
        headers.insert(REQUEST_ID, id);
    }
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(reply.content_type));
    for (name, value) in reply.headers {
        if let Ok(value) = HeaderValue::from_str(&value) {
            headers.insert(name, value);
        }
    }
    headers.insert(
        CACHE_CONTROL,
        HeaderValue::from_static("no-cache, no-store, must-revalidate, private"),
    );
    response
}

/// Adds `Connection: close` to `response` if the client should try another server. A client that
/// kept the connection would stay with this server, even through a load balancer.
///
/// That applies to a 5xx response while this server is not serving, if it is a cluster node or is
/// superseded (another server has taken over from it). It also applies to every response while this
/// server may be superseded.
pub(super) fn close_if_unavailable<B>(server: &Server, mut response: Response<B>) -> Response<B> {
    let has_refused = response.status().is_server_error()
        && (server.is_node() || server.has_restriction(Restriction::Superseded))
        && server.serving().is_err();
    if has_refused || server.has_restriction(Restriction::MayBeSuperseded) {
        response
            .headers_mut()
            .insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}
