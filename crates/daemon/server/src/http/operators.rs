//! The monitoring listener, which serves metrics, health and readiness even while the server is
//! sealed. It has no authentication, so it must not reveal keys, callers or content, or change
//! anything.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, HeaderValue};
use http::{Method, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use strongroom_core::restriction::Restriction;
use strongroom_workers::BoxFuture;
use strongroom_workers::connections::{Connections, Slot};
use tokio::net::{TcpListener, TcpStream};

use crate::http::metrics;
use crate::listening::ACCEPT_PAUSE;
use crate::server::Server;

const CONNECTIONS_MAX: usize = 64;
const HEADERS_MAX: usize = 32;
const HEADER_BYTES_MAX: usize = 8 << 10;
/// The time limit of a connection. Each carries one request.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(10);

const NOT_SERVED: &str = "This port serves only GET /metrics, /health and /ready. The APIs and the \
                          web console have their own ports.\n";

const TEXT: &str = "text/plain; charset=utf-8";
const JSON: &str = "application/json";

/// Answers `/metrics`, `/health` and `/ready` until the server ends.
#[inline(never)]
pub fn serve(server: Arc<Server>, listener: TcpListener) -> BoxFuture<'static, ()> {
    Box::pin(accept_all(server, listener))
}

async fn accept_all(server: Arc<Server>, listener: TcpListener) {
    let connections = Connections::new(CONNECTIONS_MAX);
    loop {
        let Ok((stream, from)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let slot = connections.admit(from.ip());
        if slot.as_ref().is_none_or(Slot::has_evicted) {
            server.metrics().note_refused_connection();
        }
        let Some(slot) = slot else { continue };
        let conversation = converse(Arc::clone(&server), stream);
        strongroom_workers::spawn(async move {
            // A client that is too slow, or does not speak HTTP, is disconnected.
            let _ = tokio::time::timeout(CONNECTION_TIME_MAX, slot.hold(conversation)).await;
        });
    }
}

async fn converse(server: Arc<Server>, stream: TcpStream) -> hyper::Result<()> {
    let respond = service_fn(move |request| respond(Arc::clone(&server), request));
    http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(CONNECTION_TIME_MAX)
        .max_headers(HEADERS_MAX)
        .max_buf_size(HEADER_BYTES_MAX)
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), respond)
        .await
}

async fn respond(
    server: Arc<Server>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        let mut refused = response(StatusCode::METHOD_NOT_ALLOWED, TEXT, NOT_SERVED);
        let headers = refused.headers_mut();
        headers.insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
        return Ok(refused);
    }
    Ok(match request.uri().path() {
        "/metrics" => metrics_response(server).await,
        "/health" => response(StatusCode::OK, TEXT, "ok\n"),
        "/ready" => readiness_response(&server.obstacles().await),
        _ => response(StatusCode::NOT_FOUND, TEXT, NOT_SERVED),
    })
}

async fn metrics_response(server: Arc<Server>) -> Response<Full<Bytes>> {
    // Encoding reads the store and writes much text, which must not delay other requests.
    let written = strongroom_workers::spawn_blocking(move || metrics::openmetrics(&server)).await;
    match written {
        Ok(Ok(text)) => response(StatusCode::OK, metrics::CONTENT_TYPE, text),
        Ok(Err(_)) | Err(_) => response(StatusCode::INTERNAL_SERVER_ERROR, TEXT, "failed\n"),
    }
}

fn readiness_response(obstacles: &[Restriction]) -> Response<Full<Bytes>> {
    let status = match obstacles {
        [] => StatusCode::OK,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    let reasons: Vec<_> = obstacles.iter().map(|one| one.name()).collect();
    let answer = serde_json::json!({ "ready": obstacles.is_empty(), "reasons": reasons });
    response(
        status,
        JSON,
        format!(
            "{answer}
"
        ),
    )
}

fn response(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Bytes>,
) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
