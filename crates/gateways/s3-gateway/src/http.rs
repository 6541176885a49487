//! The HTTP/1.1 server. It limits every resource that a client can hold, and disconnects clients
//! that stop sending or reading.

mod bodies;
mod write_timeout;

use std::io;
use std::net::Ipv4Addr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::header::CONNECTION;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::Body;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use strongroom_aws::s3::admission::TlsVersion;
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::unsupported::https_required;
use strongroom_workers::connections::{Connections, Slot, SlotHandle};
use strongroom_workers::{BoxFuture, Workers, cleartext};
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::rustls::ProtocolVersion;

use self::bodies::{PermitBody, TrackedBody};
use self::write_timeout::WriteTimeout;
use crate::cors;
use crate::gateway::Gateway;
use crate::owner::{Budget, Owner};
use crate::reply::{self, Reply};
use crate::request::{Ids, PEER_HEADER, Peer};
pub use tokio_rustls::TlsAcceptor;

/// Maximum number of open connections.
pub const CONNECTIONS_MAX: usize = 4096;
/// The [`Budget`] of requests in flight. Each uses at most one megabyte of memory.
const COMMON_REQUESTS: usize = 512;
const RESERVED_REQUESTS: usize = 128;
const HEADERS_MAX: usize = 100;
/// Maximum size of a connection's read buffer, and of its write buffer.
const BUFFER_BYTES_MAX: usize = 128 << 10;
/// The read buffer below TLS holds two records, because rustls reads only 4 KiB at a time.
const TLS_READ_BYTES: usize = 33 << 10;
/// Timeout for receiving request headers. It also closes idle connections.
const HEADER_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time that a client may go without reading any of a response.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The grace period for requests in flight at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay after a failed `accept`, for example when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// How often expired keys are evicted.
const EVICTION_INTERVAL: Duration = Duration::from_secs(30);

/// With [`PEER_HEADER`], the headers in which a local front end describes its client's connection.
const SECURE: &str = "x-strongroom-secure";
const TLS_VERSION: &str = "x-strongroom-tls-version";

/// A listening socket.
pub enum Listener {
    /// Serves clients directly, in cleartext unless there is a TLS acceptor.
    Tcp(TcpListener, Option<TlsAcceptor>),
    /// Serves a front end. The gateway trusts its `x-strongroom-` headers.
    Unix(UnixListener),
}

/// The state that all connections share.
struct Shared {
    gateway: Arc<Gateway>,
    connections: Connections,
    requests: Arc<Budget>,
}

/// Serves `listener` on `workers` until `stop` completes, then shuts down gracefully.
#[inline(never)]
pub fn serve(
    gateway: Arc<Gateway>,
    listener: Listener,
    workers: Workers,
    stop: BoxFuture<'_, ()>,
) -> BoxFuture<'_, ()> {
    Box::pin(accept_until(gateway, listener, workers, stop))
}

async fn accept_until(
    gateway: Arc<Gateway>,
    listener: Listener,
    workers: Workers,
    mut stop: BoxFuture<'_, ()>,
) {
    let shared = Arc::new(Shared {
        gateway,
        connections: Connections::new(CONNECTIONS_MAX),
        requests: Budget::new(COMMON_REQUESTS, RESERVED_REQUESTS),
    });
    // Every connection holds a receiver, so the channel closes when the last connection ends.
    let (stopping, _) = watch::channel(());
    let mut eviction = tokio::time::interval(EVICTION_INTERVAL);
    loop {
        let accepted = tokio::select! {
            accepted = accept(&shared, &listener, &workers, &stopping) => accepted,
            _ = eviction.tick() => { shared.gateway.evict_expired(); Ok(()) }
            () = &mut stop => break,
        };
        if let Err(error) = accepted {
            tracing::warn!(%error, "a connection could not be accepted");
            tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
        }
    }
    // Connections that outlast the grace period are dropped.
    let _ = stopping.send(());
    let _ = timeout(SHUTDOWN_TIMEOUT, stopping.closed()).await;
}

async fn accept(
    shared: &Arc<Shared>,
    listener: &Listener,
    workers: &Workers,
    stopping: &watch::Sender<()>,
) -> io::Result<()> {
    match listener {
        Listener::Unix(listener) => {
            let (stream, _) = listener.accept().await?;
            let stream = stream.into_std()?;
            // With a single address, no connection is evicted.
            let Some(slot) = shared.connections.admit(Ipv4Addr::LOCALHOST.into()) else {
                return Ok(());
            };
            let connection = Connection::new(shared, None, &slot, stopping);
            workers.spawn(async move {
                if let Ok(stream) = UnixStream::from_std(stream) {
                    slot.hold(connection.serve(stream)).await;
                }
            });
        }
        Listener::Tcp(listener, tls) => {
            let (stream, from) = listener.accept().await?;
            let is_secure = tls.is_some();
            let peer = Some(Peer {
                address: from.ip(),
                is_secure,
                is_trusted_loopback: shared.gateway.allows_loopback_sse
                    && from.ip().to_canonical().is_loopback(),
                tls_version: None,
            });
            let Some(slot) = shared.connections.admit(from.ip()) else {
                return Ok(());
            };
            let connection = Connection::new(shared, peer, &slot, stopping);
            // Many responses are small, so latency matters more than packet count. If the client
            // has already disconnected, the first read reports it.
            let _ = stream.set_nodelay(true);
            let (stream, tls) = (stream.into_std()?, tls.clone());
            let serving = Box::pin(async move {
                let Ok(stream) = TcpStream::from_std(stream) else {
                    return;
                };
                let Some(tls) = tls else {
                    return connection.serve(stream).await;
                };
                let handshake = async move {
                    let stream = cleartext::require_tls(stream, https_required).await?;
                    let stream = BufReader::with_capacity(TLS_READ_BYTES, stream);
                    tls.accept(stream).await.ok()
                };
                if let Ok(Some(stream)) = timeout(HANDSHAKE_TIMEOUT, handshake).await {
                    let version = stream.get_ref().1.protocol_version();
                    connection.with_tls(version).serve(stream).await;
                }
            });
            workers.spawn(async move {
                slot.hold(serving).await;
            });
        }
    }
    Ok(())
}

struct Connection {
    shared: Arc<Shared>,
    /// `None` behind a front end, which identifies the client in each request.
    peer: Option<Peer>,
    stopped: watch::Receiver<()>,
    slot: SlotHandle,
}

impl Connection {
    fn new(
        shared: &Arc<Shared>,
        peer: Option<Peer>,
        slot: &Slot,
        stopping: &watch::Sender<()>,
    ) -> Self {
        Self {
            shared: Arc::clone(shared),
            peer,
            stopped: stopping.subscribe(),
            slot: slot.handle(),
        }
    }

    fn with_tls(mut self, version: Option<ProtocolVersion>) -> Self {
        let tls_version = match version {
            Some(ProtocolVersion::TLSv1_2) => Some(TlsVersion::V1_2),
            Some(ProtocolVersion::TLSv1_3) => Some(TlsVersion::V1_3),
            _ => None,
        };
        self.peer = self.peer.map(|peer| Peer {
            tls_version,
            ..peer
        });
        self
    }

    async fn serve<S: AsyncRead + AsyncWrite + Unpin>(mut self, stream: S) {
        let (shared, peer, slot) = (&self.shared, self.peer, &self.slot);
        let respond = service_fn(move |request| async move {
            let response = respond_to_completion(shared, request, peer).await;
            if response.status().is_success() {
                slot.establish();
            }
            Ok::<_, std::convert::Infallible>(response)
        });
        let stream = TokioIo::new(WriteTimeout::new(stream, WRITE_TIMEOUT));
        let mut connection = pin!(
            Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(HEADER_TIMEOUT)
                .max_headers(HEADERS_MAX)
                .max_buf_size(BUFFER_BYTES_MAX)
                .serve_connection(stream, respond)
        );
        tokio::select! {
            biased;
            // Connection errors concern only the client.
            _ = connection.as_mut() => return,
            () = slot.evicted() => {}
            _ = self.stopped.changed() => {}
        }
        connection.as_mut().graceful_shutdown();
        // At shutdown, `serve` bounds this wait with `SHUTDOWN_TIMEOUT`.
        let _ = connection.await;
    }
}

/// Runs a change in a task of its own, because hyper drops the future when the client disconnects.
/// That would release the change's locks while the store is still applying it.
async fn respond_to_completion(
    shared: &Arc<Shared>,
    request: Request<Incoming>,
    peer: Option<Peer>,
) -> Response<PermitBody> {
    let (shared, is_safe) = (Arc::clone(shared), request.method().is_safe());
    let response = async move { respond(&shared, request, peer).await };
    if is_safe {
        return response.await;
    }
    strongroom_workers::spawn(response)
        .await
        .unwrap_or_else(|_| {
            let reply = reply::error(&Code::InternalError.into(), "", &Ids::default());
            reply.map(|body| PermitBody {
                body,
                _permit: None,
            })
        })
}

async fn respond(
    shared: &Arc<Shared>,
    request: Request<Incoming>,
    peer: Option<Peer>,
) -> Response<PermitBody> {
    let owner = Owner::claimed_by(&request);
    let permit = shared.requests.take(owner, 1).ok().map(Arc::new);
    let peer = peer.or_else(|| forwarded_peer(request.headers()));
    let is_read = Arc::new(AtomicBool::new(request.body().is_end_stream()));
    let mut reply = match (&permit, peer) {
        (Some(permit), Some(peer)) => {
            let is_complete = Arc::clone(&is_read);
            let mut request = request.map(|body| {
                let body = TrackedBody { body, is_complete };
                body.map_err(Into::into).boxed_unsync()
            });
            request.extensions_mut().insert(Arc::clone(permit));
            cors::handle(&shared.gateway, request, peer).await
        }
        (None, _) => reject(Code::SlowDown, &request),
        // Fail closed: policies may depend on the client's address and on TLS.
        (Some(_), None) => reject(Code::ServiceUnavailable, &request),
    };
    let error = reply.extensions().get::<Error>();
    let is_unavailable = error.is_some_and(|error| error.code == Code::ServiceUnavailable);
    // The rest of the body is unread, or the retry should be free to reach another node.
    if !is_read.load(Ordering::Relaxed) || is_unavailable {
        let close = HeaderValue::from_static("close");
        reply.headers_mut().insert(CONNECTION, close);
    }
    reply.map(|body| PermitBody {
        body,
        _permit: permit,
    })
}

fn reject(code: Code, request: &Request<Incoming>) -> Reply {
    reply::error(&code.into(), request.uri().path(), &Ids::default())
}

/// Reads the client's address and TLS state from the headers of a front end.
fn forwarded_peer(headers: &HeaderMap) -> Option<Peer> {
    let text = |name| headers.get(name)?.to_str().ok();
    Some(Peer {
        address: text(PEER_HEADER)?.parse().ok()?,
        is_secure: text(SECURE)? == "true",
        is_trusted_loopback: false,
        tls_version: text(TLS_VERSION).and_then(TlsVersion::parse),
    })
}
