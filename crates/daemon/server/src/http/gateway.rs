//! Proxies S3 requests from the public endpoint to the S3 gateway, which stores the objects.
//! Requests are streamed as they were sent, without a size limit. They are inspected only to find
//! their service.

mod stream;

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::uri::PathAndQuery;
use http::{
    HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode, Uri, Version,
};
use http_body_util::{BodyExt, Either, Full};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::{cbor, query};
use strongroom_base::Env;
use strongroom_base::id::uuid;
use tokio::net::UnixStream;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use self::stream::GatewayStream;
use crate::protocol::{Channel, Peer};
use crate::server::gateway_health::GatewayHealth;

/// How long a body may stall, on the sending or the receiving side.
const QUIET_TIME_MAX: Duration = super::RECEIVE_TIME_MAX;
/// How long the gateway may take to respond once it has the whole request. It may have to assemble
/// gigabytes.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(5 * 60);
/// The number of frames that are buffered between the sender and the receiver of a body.
const PIECES_WAITING_MAX: usize = 2;

/// The end of the credential scope of an S3 signature, plain and percent-encoded.
const SCOPES: &[&str] = &[
    "/s3/aws4_request",
    "%2Fs3%2Faws4_request",
    "%2fs3%2faws4_request",
];
/// The headers that give the gateway the client's address and transport security. Only this server
/// may set them.
const PEER: HeaderName = HeaderName::from_static("x-strongroom-peer");
const SECURE: HeaderName = HeaderName::from_static("x-strongroom-secure");
const TLS_VERSION: HeaderName = HeaderName::from_static("x-strongroom-tls-version");
/// The hop-by-hop headers, which are not forwarded.
const HOP_BY_HOP: &[&str] = &[
    "connection",
    "keep-alive",
    "proxy-connection",
    "transfer-encoding",
    "upgrade",
];

/// The S3 gateway, which is a separate process behind a Unix socket.
pub trait Gateway: Send + Sync {
    /// Connects to the gateway. The first call starts the process, whose state is reported to
    /// `health`.
    fn connect(
        &self,
        health: Arc<GatewayHealth>,
    ) -> Pin<Box<dyn Future<Output = io::Result<UnixStream>> + Send + '_>>;
}

/// Returns whether a request is for S3. It is if it is signed for S3, or if it is unsigned and is
/// not recognizable as a request for another service.
pub(super) fn is_for_s3<B>(request: &Request<B>, peer: &Peer) -> bool {
    if let Channel::Service(_) = peer.channel {
        return false;
    }
    match request.headers().get(AUTHORIZATION) {
        Some(value) => value.to_str().is_ok_and(|value| {
            // The prefix `AWS ` marks Signature Version 2, which in this form only S3 used.
            let is_signed = value.contains("/s3/aws4_request") || value.starts_with("AWS ");
            is_signed && !names_other(request.headers())
        }),
        None => is_unsigned_for_s3(request.method(), request.uri(), request.headers()),
    }
}

fn is_unsigned_for_s3(method: &Method, uri: &Uri, headers: &HeaderMap) -> bool {
    let query = uri.query().unwrap_or_default();
    if query.contains("X-Amz-Credential=") {
        return SCOPES.iter().any(|scope| query.contains(scope));
    }
    let is_api_post = method == Method::POST && !is_form_upload(headers);
    let is_of_others = uri.path() == "/" && (is_api_post || query::is_form(query))
        || uri.path().starts_with("/_strongroom/")
        || names_other(headers);
    !is_of_others
}

/// Returns whether the body is `multipart/form-data`, which only S3's PostObject takes.
fn is_form_upload(headers: &HeaderMap) -> bool {
    let content_type = headers.get(CONTENT_TYPE);
    let media_type = content_type.and_then(|value| value.to_str().ok()?.split(';').next());
    media_type.is_some_and(|name| name.trim().eq_ignore_ascii_case("multipart/form-data"))
}

/// Returns whether the headers name another service, regardless of the signature's scope.
fn names_other(headers: &HeaderMap) -> bool {
    headers.contains_key(cbor::PROTOCOL_HEADER) || headers.contains_key("x-amz-target")
}

/// Forwards a request, and returns the gateway's response. `held` is dropped when the whole
/// response body has been passed on.
pub(super) async fn pass(
    gateway: &Arc<dyn Gateway>,
    health: &Arc<GatewayHealth>,
    env: &Env,
    (request, peer): (Request<Incoming>, &Peer),
    held: impl Send + 'static,
) -> Response<Either<Full<Bytes>, Piped>> {
    let path = request.uri().path().to_owned();
    match passed(gateway, health, request, peer, held).await {
        Ok(response) => response,
        Err(error) => {
            let code = match error.kind() {
                // The client caused this, so it is not logged.
                io::ErrorKind::UnexpectedEof => Code::IncompleteBody,
                _ => {
                    tracing::warn!(%error, "cannot forward a request to the S3 gateway");
                    Code::ServiceUnavailable
                }
            };
            refusal(code, &path, &uuid(&*env.random))
        }
    }
}

async fn passed(
    gateway: &Arc<dyn Gateway>,
    health: &Arc<GatewayHealth>,
    request: Request<Incoming>,
    peer: &Peer,
    held: impl Send + 'static,
) -> io::Result<Response<Either<Full<Bytes>, Piped>>> {
    let stream = gateway.connect(Arc::clone(health)).await?;
    // Clients choose the names of metadata headers, so their case is preserved.
    let mut builder = http1::Builder::new();
    let connected = builder
        .preserve_header_case(true)
        .handshake(TokioIo::new(GatewayStream(stream)));
    let connected = connected.await;
    let (mut sender, connection) = connected.map_err(io::Error::other)?;
    strongroom_workers::spawn(connection);
    let (mut parts, body) = request.into_parts();
    let (flowing, ended) = oneshot::channel::<()>();
    prepare(&mut parts, peer)?;
    let sent = sender.send_request(Request::from_parts(parts, piped(body, flowing)));
    let is_late = async {
        // `flowing` is dropped, which completes `ended`, once the whole request body has been
        // passed on.
        let _ = ended.await;
        tokio::time::sleep(ANSWER_TIME_MAX).await;
    };
    let answered = tokio::select! {
        answered = sent => answered.map_err(unsent)?,
        () = is_late => return Err(io::ErrorKind::TimedOut.into()),
    };
    let (mut parts, body) = answered.into_parts();
    for name in HOP_BY_HOP {
        parts.headers.remove(*name);
    }
    parts.version = Version::default();
    Ok(Response::from_parts(parts, piped(body, held)))
}

/// Prepares a request head for the gateway. It removes the hop-by-hop headers, and overwrites the
/// headers that describe the client. Other headers are unchanged.
fn prepare(parts: &mut http::request::Parts, peer: &Peer) -> io::Result<()> {
    let headers = &mut parts.headers;
    for name in HOP_BY_HOP {
        headers.remove(*name);
    }
    // HTTP/2 has the host in its URI, but the gateway gets HTTP/1.1, which needs a Host header.
    if let (None, Some(authority)) = (headers.get(HOST), parts.uri.authority()) {
        let host = HeaderValue::from_str(authority.as_str()).map_err(io::Error::other)?;
        headers.insert(HOST, host);
    }
    let address = HeaderValue::from_str(&peer.address.to_string());
    headers.insert(PEER, address.map_err(io::Error::other)?);
    // Loopback counts as secure: anyone who can capture that traffic can also read the data folder.
    let is_secure = peer.channel != Channel::Clear || peer.address.is_loopback();
    let is_secure = if is_secure { "true" } else { "false" };
    headers.insert(SECURE, HeaderValue::from_static(is_secure));
    headers.remove(TLS_VERSION);
    if let Channel::Tls(tls) = &peer.channel {
        let version = HeaderValue::from_str(tls.version.trim_start_matches("TLSv"));
        headers.insert(TLS_VERSION, version.map_err(io::Error::other)?);
    }
    let target = parts.uri.path_and_query().cloned();
    parts.uri = Uri::from(target.unwrap_or_else(|| PathAndQuery::from_static("/")));
    parts.version = Version::HTTP_11;
    Ok(())
}

/// Classifies a failure to get a response: either the client's body was truncated, or the gateway
/// failed.
fn unsent(error: hyper::Error) -> io::Error {
    match error.is_user() {
        true => io::Error::new(io::ErrorKind::UnexpectedEof, error),
        false => io::Error::other(error),
    }
}

fn refusal(code: Code, path: &str, request_id: &str) -> Response<Either<Full<Bytes>, Piped>> {
    let body = Error::from(code).body(path, request_id, "");
    let mut response = Response::new(Either::Left(Full::new(Bytes::from(body))));
    let status = StatusCode::from_u16(code.status());
    *response.status_mut() = status.unwrap_or(StatusCode::SERVICE_UNAVAILABLE);
    let xml = HeaderValue::from_static("application/xml");
    response.headers_mut().insert(CONTENT_TYPE, xml);
    response
}

/// A body that is streamed from one connection to another.
pub(super) struct Piped {
    pieces: mpsc::Receiver<Piece>,
    length: SizeHint,
    has_ended: bool,
}

/// A part of a body. A truncated body has no `End`.
enum Piece {
    Frame(Frame<Bytes>),
    End,
}

/// The error for a body that was truncated, or stalled for too long.
#[derive(Debug, thiserror::Error)]
#[error("the body ended unexpectedly")]
pub(super) struct BrokenOff;

impl Body for Piped {
    type Data = Bytes;
    type Error = BrokenOff;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BrokenOff>>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let piece = ready!(self.pieces.poll_recv(context));
        if let Some(Piece::Frame(frame)) = piece {
            return Poll::Ready(Some(Ok(frame)));
        }
        self.has_ended = true;
        Poll::Ready(match piece {
            Some(_) => None,
            None => Some(Err(BrokenOff)),
        })
    }

    fn size_hint(&self) -> SizeHint {
        self.length
    }
}

/// Streams `body` at the pace of its receiver. `held` is dropped when the body ends.
fn piped(body: Incoming, held: impl Send + 'static) -> Either<Full<Bytes>, Piped> {
    if body.is_end_stream() {
        return Either::Left(Full::default());
    }
    let (sender, pieces) = mpsc::channel(PIECES_WAITING_MAX);
    let length = body.size_hint();
    strongroom_workers::spawn(async move {
        pump(body, &sender).await;
        drop(held);
    });
    Either::Right(Piped {
        pieces,
        length,
        has_ended: false,
    })
}

async fn pump(mut body: Incoming, pieces: &mpsc::Sender<Piece>) {
    loop {
        let piece = match timeout(QUIET_TIME_MAX, body.frame()).await {
            Ok(None) => Piece::End,
            Ok(Some(Ok(frame))) => Piece::Frame(frame),
            Ok(Some(Err(_))) | Err(_) => return,
        };
        let is_end = matches!(piece, Piece::End);
        let taken = timeout(QUIET_TIME_MAX, pieces.send(piece)).await;
        if is_end || !matches!(taken, Ok(Ok(()))) {
            return;
        }
    }
}

#[cfg(test)]
mod tests;
