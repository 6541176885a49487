//! Answers plain HTTP on a TLS listener. Clients report the usual TLS alert as a broken
//! connection, which does not tell their users that the URL needs `https://`.

use std::convert::Infallible;

use bytes::Bytes;
use http::header::EXPECT;
use http::{HeaderMap, Request, Response, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use crate::BoxFuture;

const HEAD_BYTES_MAX: usize = 32 << 10;
/// How much of a body is discarded. Closing with unread input resets the connection, and the
/// client may then lose the response.
const BODY_BYTES_MAX: usize = 16 << 20;

/// Builds the error response to a request.
pub type Refusal = fn(&Uri, &HeaderMap) -> Response<Vec<u8>>;

/// Returns `stream` unless it starts with an HTTP request, which gets `refusal`.
///
/// The caller must limit the time.
pub async fn require_tls(stream: TcpStream, refusal: Refusal) -> Option<TcpStream> {
    let mut first = [0_u8];
    stream.peek(&mut first).await.ok()?;
    // RFC 8446 §5.1: a handshake record starts with the byte 22, and no method does.
    if !first.iter().all(u8::is_ascii_uppercase) {
        return Some(stream);
    }
    refuse(stream, refusal).await;
    None
}

#[inline(never)]
fn refuse(stream: TcpStream, refusal: Refusal) -> BoxFuture<'static, ()> {
    let service = service_fn(move |request| respond(request, refusal));
    let connection = http1::Builder::new()
        .keep_alive(false)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service);
    // Connection errors concern only the client.
    Box::pin(async move { drop(connection.await) })
}

async fn respond(
    request: Request<Incoming>,
    refusal: Refusal,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let (head, body) = request.into_parts();
    // Reading would send 100 Continue, and invite an upload without encryption.
    if !head.headers.contains_key(EXPECT) {
        let mut body = Limited::new(body, BODY_BYTES_MAX);
        while body.frame().await.is_some_and(|frame| frame.is_ok()) {}
    }
    Ok(refusal(&head.uri, &head.headers).map(Full::from))
}
