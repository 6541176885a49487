//! The listener of the XKS proxy: HTTP/1.1 over TLS. It may face the internet, so until a
//! connection has sent a request with a valid signature, it has a short deadline and can be
//! evicted.

mod client_certificates;
mod unauthenticated;

use std::convert::Infallible;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{ALLOW, CONNECTION, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use strongroom_audit::Tls;
use strongroom_base::id::uuid;
use strongroom_core::metrics::Rejection;
use strongroom_core::threads::log_limit::LogLimit;
use strongroom_core::threads::unbroken::{Panicked, RunToCompletion};
use strongroom_workers::connections::SlotHandle;
use strongroom_xks::{self as xks, ErrorName, ErrorResponse, Invalid};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::accept_for_worker;
use super::places::ConnectionSlots;
use super::tls::{Acceptor, negotiated};
use crate::listening::ACCEPT_PAUSE;
use crate::server::Server;
use crate::xks_proxy::{Outcome, Proxy, Received, Rejected};

pub use client_certificates::acceptor;
use unauthenticated::{Admission, Unauthenticated};

/// The maximum number of connections. They do not count towards the limit of the API.
pub(super) const CONNECTIONS_MAX: usize = 2048;
/// The maximum time from accepting a connection to its first authenticated request.
const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(5);
/// A connection is closed after this time without an authenticated request, or at most twice as
/// long. It is longer than the API's idle time, because a new handshake takes much of the 250 ms
/// that AWS KMS waits for a response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit for a request body, and for the last request of a connection that is being
/// closed.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const HEAD_BYTES_MAX: usize = 16 << 10;
/// The path of the health check for load balancers.
const PING_PATH: &str = "/ping";

/// A bound socket and what it serves.
pub struct XksListener {
    /// The socket.
    pub socket: TcpListener,
    /// The TLS configuration, from [`acceptor`].
    pub tls: Acceptor,
    /// The key stores.
    pub proxy: Proxy,
}

/// The state that all connections share.
struct Shared {
    server: Arc<Server>,
    tls: Acceptor,
    proxy: Proxy,
    failed_handshakes: LogLimit,
}

/// The state that the requests of one connection share.
struct Connection {
    shared: Arc<Shared>,
    address: IpAddr,
    admission: Admission,
    slot: SlotHandle,
}

/// Accepts connections until `stopped` changes.
pub(super) async fn serve(
    server: Arc<Server>,
    listener: XksListener,
    places: ConnectionSlots,
    mut stopped: watch::Receiver<()>,
) {
    let XksListener { socket, tls, proxy } = listener;
    let shared = Arc::new(Shared {
        server,
        tls,
        proxy,
        failed_handshakes: LogLimit::default(),
    });
    let unauthenticated = Arc::new(Unauthenticated::default());
    loop {
        let accepted = tokio::select! {
            accepted = accept_for_worker(Some(&socket)) => accepted,
            _ = stopped.changed() => return,
        };
        let (stream, from) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "the XKS proxy could not accept a connection");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Some(place) = places.take(from.ip()) else {
            continue;
        };
        let address = from.ip().to_canonical();
        let connection = Arc::new(Connection {
            shared: Arc::clone(&shared),
            address,
            admission: unauthenticated.admit(address),
            slot: place.handle(),
        });
        let (counted, stopped) = (shared.server.metrics().connection(), stopped.clone());
        shared.server.workers.spawn(async move {
            tokio::select! {
                _ = place.hold(connection.serve(stream, stopped)) => {}
                () = connection.admission.rejected(AUTHENTICATION_TIMEOUT) => {}
            }
            drop((counted, place));
        });
    }
}

impl Connection {
    async fn serve(
        self: &Arc<Self>,
        stream: std::net::TcpStream,
        mut stopped: watch::Receiver<()>,
    ) {
        // Responses are small, and latency matters more than the number of packets.
        let _ = stream.set_nodelay(true);
        let Ok(stream) = TcpStream::from_std(stream) else {
            return;
        };
        let stream = match self.shared.tls.accept(stream).await {
            Ok(stream) => stream,
            Err(error) => return self.log_failed_handshake(&error),
        };
        let (this, tls) = (Arc::clone(self), Arc::new(negotiated(&stream)));
        let service = service_fn(move |request| {
            let (this, tls) = (Arc::clone(&this), Arc::clone(&tls));
            async move { Ok::<_, Infallible>(this.respond(request, tls).await) }
        });
        let serving = http1::Builder::new()
            .max_buf_size(HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), service);
        let mut serving = pin!(serving);
        tokio::select! {
            biased;
            _ = serving.as_mut() => return,
            () = self.slot.evicted() => {}
            () = self.admission.idle(IDLE_TIMEOUT) => {}
            _ = stopped.changed() => {}
        }
        serving.as_mut().graceful_shutdown();
        let _ = timeout(REQUEST_TIMEOUT, serving).await;
    }

    /// Logs a handshake that failed with a TLS error. The TCP health check of a load balancer
    /// closes without a handshake, and is not logged.
    fn log_failed_handshake(&self, error: &std::io::Error) {
        if error.kind() == std::io::ErrorKind::InvalidData && self.shared.failed_handshakes.allows()
        {
            tracing::warn!(address = %self.address, %error, "a TLS handshake with the XKS proxy failed");
        }
    }

    async fn respond(&self, request: Request<Incoming>, tls: Arc<Tls>) -> Response<Full<Bytes>> {
        let server = &self.shared.server;
        let (head, body) = request.into_parts();
        if head.uri.path() == PING_PATH && matches!(head.method, Method::GET | Method::HEAD) {
            return closing(ping(server).await);
        }
        let body = match receive(body).await {
            Ok(body) => body,
            Err(error) => {
                server.metrics().note_rejection(Rejection::Unreadable);
                return closing(response(Err(error)));
            }
        };
        let received = Received {
            head,
            body,
            address: self.address,
            tls,
        };
        let request = match self.shared.proxy.authenticate(server, received) {
            Ok(request) => request,
            Err(Rejected::Method) => return closing(method_not_allowed()),
            Err(Rejected::Error(error)) => return closing(response(Err(error))),
        };
        self.admission.note_authenticated_request();
        self.slot.establish();
        let server = Arc::clone(server);
        // A request that has started is finished and audited, even if the client disconnects.
        let answered = RunToCompletion::new(async move {
            let request_id = uuid(&*server.env.random);
            let mut answer = response(request.answer(&server, &request_id).await);
            if let Ok(request_id) = HeaderValue::from_str(&request_id) {
                answer.headers_mut().insert("x-amzn-requestid", request_id);
            }
            super::faults::close_if_unavailable(&server, answer)
        });
        answered.await.unwrap_or_else(|Panicked| {
            response(Err(ErrorResponse::new(
                ErrorName::Internal,
                "The proxy failed.",
            )))
        })
    }
}

async fn receive(body: Incoming) -> Result<Bytes, ErrorResponse> {
    let collecting = Limited::new(body, xks::BODY_BYTES_MAX).collect();
    match timeout(REQUEST_TIMEOUT, collecting).await {
        Ok(Ok(collected)) => Ok(collected.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            Err(Invalid::TooLong("the body", xks::BODY_BYTES_MAX).into())
        }
        Ok(Err(_)) | Err(_) => {
            let message = "The body was incomplete or arrived too slowly.";
            Err(ErrorResponse::new(ErrorName::Validation, message))
        }
    }
}

/// Answers a load balancer's health check with whether the server is ready. The state of the key
/// stores is deliberately ignored.
///
/// If a key store's crypto user is locked, it is locked on every node. A check of the key stores
/// would make the load balancer drop all nodes, and AWS KMS would get no response instead of the
/// error that names the cause.
async fn ping(server: &Server) -> Response<Full<Bytes>> {
    let mut response = Response::default();
    if !server.obstacles().await.is_empty() {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }
    response
}

fn method_not_allowed() -> Response<Full<Bytes>> {
    let error = ErrorResponse::new(ErrorName::UnsupportedOperation, "The method must be POST.");
    let mut response = response(Err(error));
    *response.status_mut() = StatusCode::METHOD_NOT_ALLOWED;
    (response.headers_mut()).insert(ALLOW, HeaderValue::from_static("POST"));
    response
}

fn response(outcome: Outcome) -> Response<Full<Bytes>> {
    let (status, body) = match outcome {
        Ok(mut body) => (Ok(StatusCode::OK), std::mem::take(body.expose_mut())),
        Err(error) => (StatusCode::from_u16(error.name.status()), error.encode()),
    };
    let mut response = Response::new(Full::from(body));
    *response.status_mut() = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    (response.headers_mut()).insert(CONTENT_TYPE, HeaderValue::from_static(xks::CONTENT_TYPE));
    response
}

/// Ends the connection after `response`, so that each unauthenticated request costs a handshake.
fn closing(mut response: Response<Full<Bytes>>) -> Response<Full<Bytes>> {
    (response.headers_mut()).insert(CONNECTION, HeaderValue::from_static("close"));
    response
}
