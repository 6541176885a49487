//! The wire: connections, HTTP/1.1 on hyper as S3 speaks it, and a limit on everything that a client can hold. Who sends or takes nothing
//! for a while is cut off, and has held up nobody.

mod write_timeout;

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::header::CONNECTION;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use strongroom_aws::s3::Code;
use strongroom_aws::s3::admission::TlsVersion;
use strongroom_workers::Workers;
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::timeout;
pub use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ProtocolVersion;

use self::write_timeout::WriteTimeout;
use crate::cors;
use crate::gateway::Gateway;
use crate::reply::{self, Reply, ResponseBody, StreamAborted};
use crate::request::{Ids, Peer};

/// How many connections there may be at one time.
pub const CONNECTIONS_MAX: usize = 4096;
/// How many requests may be under way at one time. Each takes a megabyte at most.
pub const REQUESTS_MAX: usize = 512;
const HEADERS_MAX: usize = 100;
/// What is read of a connection, and kept to be written, at one time.
const BUFFER_BYTES_MAX: usize = 128 << 10;
/// What is taken of a TLS connection at one time, whose library asks for 4 KiB: two records.
const TLS_READ_BYTES: usize = 33 << 10;
/// How long a client may take for the headers of a request, and keep a connection that it does not use.
const HEADER_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a client may take nothing of a reply.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a TLS handshake may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long requests under way may take when the gateway is told to end.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// What is waited when no connection can be accepted, since there are no descriptors for example.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// How often keys are looked for whose time is over.
const EVICTION_INTERVAL: Duration = Duration::from_secs(30);

/// Headers of a front end on the same machine: who its client is, and whether nobody on the way could read what it sent.
pub(crate) const PEER: &str = "x-strongroom-peer";
const SECURE: &str = "x-strongroom-secure";
const TLS_VERSION: &str = "x-strongroom-tls-version";

/// Where requests come in.
pub enum Listener {
    /// From everybody who reaches it; in clear without TLS.
    Tcp(TcpListener, Option<TlsAcceptor>),
    /// From a front end, which says who its clients are.
    Unix(UnixListener),
}

/// What all connections share.
struct Shared {
    gateway: Arc<Gateway>,
    connections: Arc<Semaphore>,
    requests: Arc<Semaphore>,
}

/// Has `workers` serve the connections of `listener` until `stop` completes, then lets requests under way finish.
pub async fn serve(
    gateway: Arc<Gateway>,
    listener: Listener,
    workers: Workers,
    stop: impl Future<Output = ()>,
) {
    let shared = Arc::new(Shared {
        gateway,
        connections: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
        requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
    });
    // Every connection holds a receiver: none is left when all have ended.
    let (stopping, _) = watch::channel(());
    let mut stop = pin!(stop);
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
    // Whoever is not done by then is cut off.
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
            let Some(connection) = Connection::new(shared, None, stopping) else {
                return Ok(());
            };
            workers.spawn(async move {
                if let Ok(stream) = UnixStream::from_std(stream) {
                    connection.serve(stream).await;
                }
            });
        }
        Listener::Tcp(listener, tls) => {
            let (stream, from) = listener.accept().await?;
            let is_secure = tls.is_some();
            let peer = Some(Peer {
                address: from.ip(),
                is_secure,
                tls_version: None,
            });
            let Some(connection) = Connection::new(shared, peer, stopping) else {
                return Ok(());
            };
            // Latency matters more than packets: many replies are small. A client that is gone already is found out soon.
            let _ = stream.set_nodelay(true);
            let (stream, tls) = (stream.into_std()?, tls.clone());
            workers.spawn(async move {
                let Ok(stream) = TcpStream::from_std(stream) else {
                    return;
                };
                let Some(tls) = tls else {
                    return connection.serve(stream).await;
                };
                let stream = BufReader::with_capacity(TLS_READ_BYTES, stream);
                let handshake = timeout(HANDSHAKE_TIMEOUT, tls.accept(stream));
                if let Ok(Ok(stream)) = handshake.await {
                    let version = stream.get_ref().1.protocol_version();
                    connection.with_tls(version).serve(stream).await;
                }
            });
        }
    }
    Ok(())
}

struct Connection {
    shared: Arc<Shared>,
    /// Who sends; a front end tells it of each request.
    peer: Option<Peer>,
    stopped: watch::Receiver<()>,
    _permit: OwnedSemaphorePermit,
}

impl Connection {
    /// Nothing when as many are open as may be: who finds no place learns it by the end of its connection.
    fn new(shared: &Arc<Shared>, peer: Option<Peer>, stopping: &watch::Sender<()>) -> Option<Self> {
        let permit = Arc::clone(&shared.connections).try_acquire_owned().ok()?;
        Some(Self {
            shared: Arc::clone(shared),
            peer,
            stopped: stopping.subscribe(),
            _permit: permit,
        })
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
        let (shared, peer) = (&self.shared, self.peer);
        let respond = service_fn(move |request| async move {
            Ok::<_, std::convert::Infallible>(respond(shared, request, peer).await)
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
            // What ends a connection early is the client's affair.
            _ = connection.as_mut() => return,
            _ = self.stopped.changed() => {}
        }
        connection.as_mut().graceful_shutdown();
        // The gateway waits for it, and no longer than it likes.
        let _ = connection.await;
    }
}

async fn respond(
    shared: &Arc<Shared>,
    request: Request<Incoming>,
    peer: Option<Peer>,
) -> Response<PermitBody> {
    let permit = Arc::clone(&shared.requests).try_acquire_owned().ok();
    let peer = peer.or_else(|| forwarded_peer(request.headers()));
    let is_read = Arc::new(AtomicBool::new(request.body().is_end_stream()));
    let mut reply = match (&permit, peer) {
        (Some(_), Some(peer)) => {
            let is_complete = Arc::clone(&is_read);
            let request = request.map(|body| {
                let body = TrackedBody { body, is_complete };
                body.map_err(Into::into).boxed_unsync()
            });
            cors::answer(&shared.gateway, request, peer).await
        }
        (None, _) => reject(Code::SlowDown, &request),
        // A front end that does not say who its client is could not be told apart from one that hides it.
        (Some(_), None) => reject(Code::ServiceUnavailable, &request),
    };
    if !is_read.load(Ordering::Relaxed) {
        // The connection ends with the rest of the body unread: nobody may send another request on it.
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

/// Whom a front end names as its client.
fn forwarded_peer(headers: &HeaderMap) -> Option<Peer> {
    let text = |name| headers.get(name)?.to_str().ok();
    Some(Peer {
        address: text(PEER)?.parse().ok()?,
        is_secure: text(SECURE)? == "true",
        tls_version: text(TLS_VERSION).and_then(TlsVersion::parse),
    })
}

/// The body of a request, which tells whether all of it was read.
struct TrackedBody {
    body: Incoming,
    is_complete: Arc<AtomicBool>,
}

impl Body for TrackedBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if frame.is_none() || self.body.is_end_stream() {
            self.is_complete.store(true, Ordering::Relaxed);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// The body of a reply. Its request is under way until all of it is gone.
struct PermitBody {
    body: ResponseBody,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Body for PermitBody {
    type Data = Bytes;
    type Error = StreamAborted;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, StreamAborted>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
