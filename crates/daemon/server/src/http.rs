//! The network layer: TCP, TLS, the Unix sockets of services, and HTTP/1.1 and HTTP/2 on hyper.
//! Everything that a client can send has a limit.

pub(crate) mod bodies;
pub mod console;
pub mod cors;
mod disks;
mod faults;
mod for_clients;
mod gateway;
pub mod limits;
mod metrics;
pub mod operators;
pub mod places;
pub mod service_sockets;
pub mod sign_in;
pub mod tls;
mod unsupported;
pub mod xks;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{HeaderMap, Method, Response};
use http_body_util::{Either, Full};
use hyper::body::{Body, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use strongroom_aws::unsupported::https_required;
use strongroom_core::threads::queue::body::{self, BodyMemory};
use strongroom_core::threads::unbroken::{Panicked, RunToCompletion};
pub use strongroom_service_vault::Logins as VaultLogins;
use strongroom_workers::connections::{SPARE_DESCRIPTORS, Slot, SlotHandle};
use strongroom_workers::{BoxFuture, cleartext};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixStream};
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;

use crate::development::controls;
use crate::http::bodies::Bodies;
use crate::http::console::{Console, Route};
use crate::http::cors::AllowedOrigins;
use crate::http::faults::{Fault, refusal, response};
use crate::http::places::{
    ConnectionSlots, PKI_CONNECTIONS_MAX, SERVICE_CONNECTIONS_MAX, with_descriptors,
};
use crate::http::service_sockets::ServiceSocket;
use crate::http::tls::negotiated;
use crate::listening::ACCEPT_PAUSE;
use crate::protocol::sign_in::SignIn;
use crate::protocol::{self, Channel, Peer, Request};
use crate::server::Server;
use crate::server::gateway_health::GatewayState;

pub use for_clients::{for_clients, root_of};
pub use gateway::Gateway;

/// The maximum size of a request body. It has room for an escaped policy of 131,072 characters.
pub(crate) const BODY_BYTES_MAX: usize = 1 << 20;
pub(crate) const HEADERS_MAX: usize = 64;
pub(crate) const HEADER_BYTES_MAX: usize = 32 << 10;
/// The header limits that hyper enforces, which exceed ours. A request that exceeds only our limits
/// gets an error message, while a request that exceeds hyper's gets only a status code. hyper
/// parses up to 100 headers without allocating.
const HEADERS_READ_MAX: usize = 100;
const HEADER_BYTES_READ_MAX: usize = 2 * HEADER_BYTES_MAX;
pub(crate) const STREAMS_PER_CONNECTION_MAX: u32 = 32;
/// How long a client may take to send a request's headers, and then its body.
pub(crate) const RECEIVE_TIME_MAX: Duration = Duration::from_secs(30);
/// How long a TLS handshake may take.
pub(crate) const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(10);
/// A connection is closed after it has been idle for this long, or at most twice as long. The time
/// is short because the buffers of TLS, HTTP/1.1 and HTTP/2 retain data, including plaintexts,
/// until they are freed.
pub(crate) const IDLE_TIME_MAX: Duration = Duration::from_secs(5);
/// How long running requests may take to finish at shutdown.
const SHUTDOWN_TIME_MAX: Duration = Duration::from_secs(10);

/// The state that the connections of a listener share.
struct Shared {
    server: Arc<Server>,
    bodies: Arc<Bodies>,
    origins: AllowedOrigins,
    gateway: Option<Arc<dyn Gateway>>,
    /// The listener's protocol.
    api: Api,
    /// The console, if this is its listener.
    console: Option<Console>,
    sign_in: Option<Arc<SignIn>>,
    /// Whether this listener also unlocks disks, as in a development server that has no separate
    /// listener for disks.
    unlocks_disks: bool,
    vault_logins: VaultLogins,
}

/// The protocol of a listener.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Api {
    Aws,
    Vault,
    Crl,
    Acme,
}

/// The listeners of certificate authorities. Each has its own connection limit.
pub struct PkiListeners {
    /// Serves CRLs. It never uses TLS, since a client would need a CRL to validate the TLS
    /// certificate.
    pub crl: Option<TcpListener>,
    /// Serves ACME, with the TLS of the public listener.
    pub acme: Option<TcpListener>,
}

/// The listeners of a server, and their settings.
pub struct Listeners {
    /// The public endpoint.
    pub public: TcpListener,
    /// Clients of Vault's API. They share TLS and the connection limit with `public`.
    pub vault: Option<TcpListener>,
    /// The settings for the logins of Vault clients.
    pub vault_logins: VaultLogins,
    /// Clients of certificate authorities.
    pub pki: PkiListeners,
    /// Machines that unlock their disks. It never uses TLS, and has its own connection limit.
    pub disks: Option<TcpListener>,
    /// Browsers that use the console. They share TLS and the connection limit with `public`.
    pub console: Option<(TcpListener, Console)>,
    /// Single sign-on, which `public` serves at [`sign_in::PATH`].
    pub sign_in: Option<Arc<SignIn>>,
    /// The XKS proxy, which has its own TLS configuration and connection limit.
    pub xks_proxy: Option<xks::XksListener>,
    /// TLS for the public endpoint. Without it, connections are unencrypted.
    pub tls: Option<TlsAcceptor>,
    /// The [service sockets](service_sockets): one Unix socket for each local service that calls
    /// this server, such as the S3 gateway.
    pub services: Vec<ServiceSocket>,
    /// The maximum number of concurrent public connections. Connections to service sockets do not
    /// count.
    pub connections_max: usize,
    /// The origins whose pages may call the APIs.
    pub origins: AllowedOrigins,
    /// The gateway for S3 requests to the public endpoint. Without one, they get the error for an
    /// unsupported service.
    pub gateway: Option<Arc<dyn Gateway>>,
}

/// Serves connections of `listeners` until `stop` completes, then lets requests under way finish.
#[inline(never)]
pub fn serve(
    server: Arc<Server>,
    listeners: Listeners,
    stop: BoxFuture<'_, ()>,
) -> BoxFuture<'_, ()> {
    protocol::forwarding::register(&server);
    protocol::vault::register(&server);
    protocol::acme::register(&server);
    Box::pin(accept_until(server, listeners, stop))
}

async fn accept_until(server: Arc<Server>, listeners: Listeners, mut stop: BoxFuture<'_, ()>) {
    let Listeners {
        public: listener,
        vault,
        vault_logins,
        xks_proxy,
        pki,
        disks,
        console,
        sign_in,
        tls,
        services,
        connections_max,
        origins,
        gateway,
    } = listeners;
    if gateway.is_some() {
        server.gateway_health.set(GatewayState::Idle);
    } else if services.iter().any(ServiceSocket::is_for_s3) {
        server.gateway_health.set(GatewayState::Disconnected);
    }
    for socket in &services {
        server.kmip_gateways.expect_on(&socket.principal());
    }
    let of_services = services.len().saturating_mul(SERVICE_CONNECTIONS_MAX);
    let of_xks_proxy = xks_proxy.as_ref().map_or(0, |_| xks::CONNECTIONS_MAX);
    let of_pki = [&pki.crl, &pki.acme].into_iter().flatten().count() * PKI_CONNECTIONS_MAX;
    let of_disks = disks.as_ref().map_or(0, |_| disks::CONNECTIONS_MAX);
    let reserved = of_services.saturating_add(of_xks_proxy + of_pki + of_disks + SPARE_DESCRIPTORS);
    let all = with_descriptors(connections_max.saturating_add(reserved));
    let metrics = server.metrics();
    let places = ConnectionSlots::new(connections_max, &all, &metrics);
    let [crl_places, acme_places] =
        [PKI_CONNECTIONS_MAX; 2].map(|count| ConnectionSlots::new(count, &all, &metrics));
    let bodies = Arc::new(Bodies::for_api());
    let only = |api| {
        Arc::new(Shared {
            server: Arc::clone(&server),
            bodies: match api {
                Api::Aws | Api::Vault => Arc::clone(&bodies),
                Api::Crl | Api::Acme => Arc::new(Bodies::for_pki()),
            },
            origins: AllowedOrigins::Listed(Vec::new()),
            gateway: None,
            api,
            console: None,
            sign_in: None,
            unlocks_disks: false,
            vault_logins: vault_logins.clone(),
        })
    };
    let [for_vault, for_crls, for_acme] = [Api::Vault, Api::Crl, Api::Acme].map(only);
    let (console_listener, console) = console.unzip();
    let for_console = Arc::new(Shared {
        server: Arc::clone(&server),
        bodies: Arc::clone(&bodies),
        origins: AllowedOrigins::Listed(Vec::new()),
        gateway: None,
        api: Api::Aws,
        console,
        sign_in: None,
        unlocks_disks: false,
        vault_logins: vault_logins.clone(),
    });
    let shared = Arc::new(Shared {
        unlocks_disks: disks.is_none() && server.hooks().is_some(),
        vault_logins: vault_logins.clone(),
        server,
        bodies,
        origins,
        gateway,
        api: Api::Aws,
        console: None,
        sign_in,
    });
    // Every connection holds a receiver, so the channel closes when all have ended.
    let (stopping, _) = watch::channel(());
    if let Some(listener) = xks_proxy {
        let places = ConnectionSlots::new(xks::CONNECTIONS_MAX, &all, &metrics);
        let server = Arc::clone(&shared.server);
        strongroom_workers::spawn(xks::serve(server, listener, places, stopping.subscribe()));
    }
    if let Some(listener) = disks {
        let places = ConnectionSlots::new(disks::CONNECTIONS_MAX, &all, &metrics);
        let server = Arc::clone(&shared.server);
        strongroom_workers::spawn(disks::serve(server, listener, places, stopping.subscribe()));
    }
    for socket in services {
        let places = ConnectionSlots::new(SERVICE_CONNECTIONS_MAX, &all, &metrics);
        let shared = Arc::clone(&shared);
        strongroom_workers::spawn(serve_socket(shared, socket, places, stopping.subscribe()));
    }
    loop {
        let (accepted, shared) = tokio::select! {
            accepted = accept_for_worker(Some(&listener)) => (accepted, &shared),
            accepted = accept_for_worker(vault.as_ref()) => (accepted, &for_vault),
            accepted = accept_for_worker(pki.crl.as_ref()) => (accepted, &for_crls),
            accepted = accept_for_worker(pki.acme.as_ref()) => (accepted, &for_acme),
            accepted = accept_for_worker(console_listener.as_ref()) => (accepted, &for_console),
            () = &mut stop => break,
        };
        match accepted {
            // If the connection limit leaves no slot for the connection, it is closed without a
            // response, because a response would need a TLS handshake.
            Ok((stream, from)) => {
                let places = match shared.api {
                    Api::Crl => &crl_places,
                    Api::Acme => &acme_places,
                    Api::Aws | Api::Vault => &places,
                };
                if let Some(place) = places.take(from.ip()) {
                    accept(
                        shared,
                        stream,
                        from,
                        tls.clone().filter(|_| shared.api != Api::Crl),
                        place,
                        stopping.subscribe(),
                    );
                }
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    // Connections that are still open after the timeout are cut off.
    let _ = stopping.send(());
    let _ = tokio::time::timeout(SHUTDOWN_TIME_MAX, stopping.closed()).await;
}

/// Accepts a connection. Never completes if `listener` is `None`.
async fn accept_for_worker(
    listener: Option<&TcpListener>,
) -> io::Result<(std::net::TcpStream, SocketAddr)> {
    let Some(listener) = listener else {
        return std::future::pending().await;
    };
    let (stream, from) = listener.accept().await?;
    Ok((stream.into_std()?, from))
}

async fn serve_socket(
    shared: Arc<Shared>,
    socket: ServiceSocket,
    places: ConnectionSlots,
    mut stopped: watch::Receiver<()>,
) {
    loop {
        let accepted = tokio::select! {
            accepted = accept_service(&socket) => accepted,
            _ = stopped.changed() => return,
        };
        match accepted {
            Ok(stream) => {
                if socket.is_for_s3() {
                    shared.server.gateway_health.record_connection();
                }
                // All connections of this socket count under one address, so none is evicted to
                // make room for another address.
                let Some(place) = places.take(Ipv4Addr::LOCALHOST.into()) else {
                    continue;
                };
                let peer = Peer {
                    address: Ipv4Addr::LOCALHOST.into(),
                    channel: Channel::Service(socket.principal()),
                };
                let (for_all, stopped) = (Arc::clone(&shared), stopped.clone());
                let connected = shared.server.metrics().connection();
                shared.server.workers.spawn(async move {
                    if let Ok(stream) = UnixStream::from_std(stream) {
                        serve_connection(for_all, stream, peer, place.handle(), stopped).await;
                    }
                    drop((connected, place));
                });
            }
            Err(error) => {
                tracing::warn!(%error, service = %socket.principal(), "cannot accept a connection on a service socket");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn accept_service(socket: &ServiceSocket) -> io::Result<std::os::unix::net::UnixStream> {
    socket.accept().await?.into_std()
}

/// Passes a connection to one of the workers, which registers the socket with its own runtime.
fn accept(
    shared: &Arc<Shared>,
    stream: std::net::TcpStream,
    from: SocketAddr,
    tls: Option<TlsAcceptor>,
    place: Slot,
    stopped: watch::Receiver<()>,
) {
    let shared = Arc::clone(shared);
    // An IPv4 client of an IPv6 socket gets its IPv4 address, because policies name it in that form
    // (aws:SourceIp).
    let address = from.ip().to_canonical();
    let peer = move |channel| Peer { address, channel };
    let connected = shared.server.metrics().connection();
    let workers = Arc::clone(&shared);
    let slot = place.handle();
    let serving = async move {
        let _held = connected;
        // Latency matters more than packets: replies are small.
        let _ = stream.set_nodelay(true);
        let Ok(stream) = TcpStream::from_std(stream) else {
            return;
        };
        match tls {
            None => {
                serve_connection(shared, stream, peer(Channel::Clear), slot, stopped).await;
            }
            Some(acceptor) => {
                let handshake = async move {
                    let stream = cleartext::require_tls(stream, https_required).await?;
                    acceptor.accept(stream).await.ok()
                };
                if let Ok(Some(stream)) = tokio::time::timeout(HANDSHAKE_TIME_MAX, handshake).await
                {
                    let negotiated = Arc::new(negotiated(&stream));
                    serve_connection(
                        shared,
                        stream,
                        peer(Channel::Tls(negotiated)),
                        slot,
                        stopped,
                    )
                    .await;
                }
            }
        }
    };
    let serving = Box::pin(serving);
    workers.server.workers.spawn(async move {
        place.hold(serving).await;
    });
}

async fn serve_connection<S>(
    shared: Arc<Shared>,
    stream: S,
    peer: Peer,
    slot: SlotHandle,
    mut stopped: watch::Receiver<()>,
) where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(RECEIVE_TIME_MAX)
        .max_headers(HEADERS_READ_MAX)
        .max_buf_size(HEADER_BYTES_READ_MAX)
        // Some clients look for `Content-Length` with these capitals, MongoDB's drivers among them.
        .title_case_headers(true)
        // Vectored writes do not copy replies, so no plaintext remains in hyper's buffer.
        .writev(true);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_header_list_size(u32::try_from(HEADER_BYTES_READ_MAX).unwrap_or(u32::MAX))
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .keep_alive_interval(RECEIVE_TIME_MAX);
    let requests = Arc::new(Requests {
        slot: Some(slot.clone()),
        ..Requests::default()
    });
    let counted = Arc::clone(&requests);
    let respond = service_fn(move |request: http::Request<Incoming>| {
        let (shared, peer) = (Arc::clone(&shared), peer.clone());
        let under_way = ActiveRequest::begin(&counted);
        async move {
            if let Some(console) = &shared.console {
                let route = console.route(&request);
                // Boxed, so that it does not enlarge the future of every API call.
                let response = Box::pin(respond_to_console(shared, route, request, peer)).await;
                drop(under_way);
                return response.map(|response| response.map(Either::Left));
            }
            if let Some(flow) = &shared.sign_in
                && sign_in::is_requested(&request)
            {
                let answer = |server, request| sign_in::answer(Arc::clone(flow), server, request);
                let response = Box::pin(respond_with(&shared, (request, peer), answer)).await;
                return Ok(response.map(Either::Left));
            }
            if shared.unlocks_disks && disks::is_requested(&request) {
                let (server, address) = (Arc::clone(&shared.server), peer.address.to_canonical());
                let responding = disks::respond(server, address, request, under_way);
                return Ok(Box::pin(responding).await.map(Either::Left));
            }
            let origin = shared.origins.check(&request);
            if cors::is_preflight(&request) {
                let response = cors::preflight(request.headers(), origin);
                return Ok(response.map(|text| Either::Left(Full::from(text))));
            }
            if let Some(gateway) = &shared.gateway
                && gateway::is_for_s3(&request, &peer)
            {
                let passed = gateway::pass(
                    gateway,
                    &shared.server.gateway_health,
                    &shared.server.env,
                    (request, &peer),
                    under_way,
                );
                return Ok(Box::pin(passed).await);
            }
            let is_head = request.method() == Method::HEAD;
            let mut response = respond(shared, request, peer).await;
            if response
                .as_ref()
                .is_ok_and(|response| response.status().is_success())
            {
                under_way.note_success();
            }
            if is_head && let Ok(response) = &mut response {
                remove_body(response);
            }
            if let (Some(origin), Ok(response)) = (origin, &mut response) {
                cors::allow(response.headers_mut(), origin);
            }
            drop(under_way);
            response.map(|response| response.map(Either::Left))
        }
    });
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), respond));
    tokio::select! {
        biased;
        // Connection errors are caused by the client, and are ignored.
        _ = connection.as_mut() => return,
        () = slot.evicted() => {
            connection.as_mut().graceful_shutdown();
            // Wait for running requests without a timeout, because they can take longer than the
            // final timeout below allows.
            tokio::select! {
                _ = connection.as_mut() => return,
                () = requests.wait_until_idle() => {}
            }
        }
        () = requests.wait_until_idle() => {}
        _ = stopped.changed() => {}
    }
    connection.as_mut().graceful_shutdown();
    // A request or reply that is in transit still gets time to finish.
    let _ = tokio::time::timeout(RECEIVE_TIME_MAX, connection).await;
}

/// The request counters of a connection.
#[derive(Default)]
struct Requests {
    begun: AtomicU64,
    ended: AtomicU64,
    slot: Option<SlotHandle>,
}

impl Requests {
    /// Completes when no request has run for [`IDLE_TIME_MAX`]. It polls, so that requests need not
    /// set timers.
    async fn wait_until_idle(&self) {
        let mut seen = None;
        loop {
            let ended = self.ended.load(Ordering::Relaxed);
            let quiet = Some(self.begun.load(Ordering::Relaxed)).filter(|begun| *begun == ended);
            if quiet.is_some() && quiet == seen {
                return;
            }
            seen = quiet;
            tokio::time::sleep(IDLE_TIME_MAX).await;
        }
    }
}

/// A running request. It counts as ended when dropped, which includes a stream that the client
/// resets.
struct ActiveRequest(Arc<Requests>);

impl ActiveRequest {
    fn note_success(&self) {
        if let Some(slot) = &self.0.slot {
            slot.establish();
        }
    }

    fn begin(requests: &Arc<Requests>) -> Self {
        requests.begun.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(requests))
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        self.0.ended.fetch_add(1, Ordering::Relaxed);
    }
}

/// The error that drops a reply. It closes the connection, or resets the stream in HTTP/2.
#[derive(Debug, thiserror::Error)]
#[error("the response was dropped")]
struct Lost;

async fn respond(
    shared: Arc<Shared>,
    request: http::Request<Incoming>,
    peer: Peer,
) -> Result<Response<Full<Bytes>>, Lost> {
    let api = shared.api;
    if api == Api::Crl {
        let answer = |server: Arc<Server>, request: Request| async move {
            protocol::crl::answer(&server, &request).await
        };
        // Boxed, so that it does not enlarge the future of every API call.
        let response = Box::pin(respond_with(&shared, (request, peer), answer)).await;
        return Ok(faults::close_if_unavailable(&shared.server, response));
    }
    if api == Api::Aws
        && !matches!(peer.channel, Channel::Service(_))
        && let Some(rejection) = unsupported::rejection(&shared.server, &request)
    {
        let discarding = tokio::time::timeout(RECEIVE_TIME_MAX, unsupported::discard(request));
        // A client that does not finish its upload in time still gets `rejection`.
        let _ = Box::pin(discarding).await;
        return Ok(rejection);
    }
    // Boxed, so that it does not enlarge the future of every API call.
    let vault_target =
        (api == Api::Vault).then(|| Box::new((request.method().clone(), request.uri().clone())));
    let (request, memory) = match receive(&shared, request, peer).await {
        Ok(received) => received,
        Err(fault) => {
            return Ok(match (fault, vault_target.as_deref()) {
                (Fault::TooLarge, Some((method, uri))) => {
                    response(protocol::vault::refuse_size(&shared.server, method, uri))
                }
                _ => refusal(&shared.server, fault),
            });
        }
    };
    let server = Arc::clone(&shared.server);
    let vault_logins = (api == Api::Vault).then(|| shared.vault_logins.clone());
    // A request that has started is finished and audited, even if the client disconnects.
    let answered = RunToCompletion::new(body::holding(memory, async move {
        if let Some(logins) = &vault_logins {
            // Boxed, so that it does not enlarge the future of every API call.
            Box::pin(protocol::vault::answer(&server, logins, &request)).await
        } else if api == Api::Acme {
            Box::pin(protocol::acme::answer(&server, &request)).await
        } else if let Some(reply) = controls::answer(&server, &request).await {
            reply
        } else {
            protocol::answer(&server, request).await
        }
    }));
    Ok(match answered.await {
        Ok(reply) if reply.is_lost => return Err(Lost),
        Ok(reply) => faults::close_if_unavailable(&shared.server, response(reply)),
        // A panic fails only this request.
        Err(Panicked) => refusal(&shared.server, Fault::Bug),
    })
}

async fn respond_to_console(
    shared: Arc<Shared>,
    route: Route,
    request: http::Request<Incoming>,
    peer: Peer,
) -> Result<Response<Full<Bytes>>, Lost> {
    let is_head = request.method() == Method::HEAD;
    let mut response = match route {
        Route::Static(response) => response,
        Route::Api => respond(shared, request, peer).await?,
        Route::SignIn(flow) => {
            let answer = |server, request| sign_in::answer(flow, server, request);
            respond_with(&shared, (request, peer), answer).await
        }
        Route::Bucket => {
            let answer = |server: Arc<Server>, request| async move {
                protocol::buckets::answer(&server, request).await
            };
            respond_with(&shared, (request, peer), answer).await
        }
    };
    if is_head {
        remove_body(&mut response);
    }
    console::add_security_headers(&mut response);
    Ok(response)
}

/// Receives a request, and runs `answer` to completion even if the client disconnects.
async fn respond_with<B, F>(
    shared: &Shared,
    (request, peer): (http::Request<Incoming>, Peer),
    answer: impl FnOnce(Arc<Server>, Request) -> F,
) -> Response<Full<Bytes>>
where
    B: Into<Bytes>,
    F: Future<Output = Response<B>> + Send + 'static,
{
    let (request, memory) = match receive(shared, request, peer).await {
        Ok(received) => received,
        Err(fault) => return refusal(&shared.server, fault),
    };
    let answering = answer(Arc::clone(&shared.server), request);
    let answered = RunToCompletion::new(body::holding(memory, async move {
        answering.await.map(|body| Full::new(body.into()))
    }));
    (answered.await).unwrap_or_else(|Panicked| refusal(&shared.server, Fault::Bug))
}

/// RFC 9110 §9.3.2: a response to HEAD has no content. hyper enforces this only for HTTP/1.
fn remove_body(response: &mut Response<Full<Bytes>>) {
    let length = std::mem::take(response.body_mut()).size_hint().lower();
    response.headers_mut().insert(CONTENT_LENGTH, length.into());
}

async fn receive(
    shared: &Shared,
    request: http::Request<Incoming>,
    peer: Peer,
) -> Result<(Request, BodyMemory), Fault> {
    let (parts, body) = request.into_parts();
    // RFC 9112 §6.3: a request with both Transfer-Encoding and Content-Length may be an attempt at
    // request smuggling, and hyper then drops the Content-Length. Signed requests have a length, so
    // chunked bodies are always refused.
    if parts.headers.contains_key(TRANSFER_ENCODING) {
        return Err(Fault::Chunked);
    }
    check_headers(&parts.headers)?;
    if body.size_hint().lower() > BODY_BYTES_MAX as u64 {
        return Err(Fault::TooLarge);
    }
    let received = tokio::time::timeout(RECEIVE_TIME_MAX, shared.bodies.receive(body));
    let (body, room) = received.await.unwrap_or(Err(Fault::Slow))?;
    let memory = shared.bodies.memory(room, body.len());
    let request = Request {
        method: parts.method,
        uri: parts.uri,
        headers: parts.headers,
        body,
        peer,
    };
    Ok((request, memory))
}

fn check_headers(headers: &HeaderMap) -> Result<(), Fault> {
    if headers.len() > HEADERS_MAX {
        return Err(Fault::TooManyHeaders);
    }
    let lengths = headers
        .iter()
        .map(|(name, value)| name.as_str().len() + value.len());
    match lengths.sum::<usize>() > HEADER_BYTES_MAX {
        true => Err(Fault::HeadersTooLarge),
        false => Ok(()),
    }
}
