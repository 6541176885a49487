//! The listener that unlocks disks. Its clients are anonymous and have no TLS at boot, so each
//! connection carries one small request, and one address gets only a share of the connections.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderValue, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};

use strongroom_base::id::{AccountId, uuid};
use strongroom_core::call::Source;
use strongroom_core::threads::unbroken::RunToCompletion;
use strongroom_service_disks::{BODY_BYTES_MAX, Document, Route};
use strongroom_workers::connections::Slot;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::places::ConnectionSlots;
use crate::listening::ACCEPT_PAUSE;
use crate::server::Server;

/// The maximum number of connections to the listener.
pub(super) const CONNECTIONS_MAX: usize = 1024;
/// The maximum number of connections from one address.
const ADDRESS_CONNECTIONS_MAX: usize = 32;
/// The maximum time from accepting a connection to the end of its response.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(10);
/// The longest request head, which is the least that hyper accepts as a limit.
const HEAD_BYTES_MAX: usize = 8 << 10;

/// A connection. It counts towards the limits until its request has been answered.
struct Client {
    server: Arc<Server>,
    address: IpAddr,
    slot: Slot,
}

impl Client {
    fn admit(server: &Arc<Server>, places: &ConnectionSlots, address: IpAddr) -> Option<Self> {
        if places.connections.count(address) >= ADDRESS_CONNECTIONS_MAX {
            server.metrics().note_refused_connection();
            return None;
        }
        Some(Self {
            server: Arc::clone(server),
            address,
            slot: places.take(address)?,
        })
    }
}

/// Accepts connections until `stopped` changes.
pub(super) async fn serve(
    server: Arc<Server>,
    listener: TcpListener,
    places: ConnectionSlots,
    mut stopped: watch::Receiver<()>,
) {
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            _ = stopped.changed() => return,
        };
        match accepted.and_then(|(stream, from)| Ok((stream.into_std()?, from))) {
            Ok((stream, from)) => {
                let address = from.ip().to_canonical();
                if let Some(client) = Client::admit(&server, &places, address) {
                    let serving = serve_connection(Arc::new(client), stream, stopped.clone());
                    server.workers.spawn(serving);
                }
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection for disks");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Serves one connection. Shutdown waits until `_stopped` is dropped.
async fn serve_connection(
    client: Arc<Client>,
    stream: std::net::TcpStream,
    _stopped: watch::Receiver<()>,
) {
    let _connected = client.server.metrics().connection();
    let Ok(stream) = TcpStream::from_std(stream) else {
        return;
    };
    let service = service_fn(|request: Request<Incoming>| {
        let (server, held) = (Arc::clone(&client.server), Arc::clone(&client));
        let responding = respond(server, client.address, request, held);
        async move { Ok::<_, Infallible>(responding.await) }
    });
    let connection = Builder::new()
        .timer(TokioTimer::new())
        .keep_alive(false)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(stream), service);
    // A client that is slow or goes away gets no response.
    let _ = tokio::time::timeout(CONNECTION_TIME_MAX, client.slot.hold(connection)).await;
}

/// Returns whether a request to the API listener of a development server is from clevis.
pub(super) fn is_requested(request: &Request<Incoming>) -> bool {
    let mut parts = request.uri().path().split('/').skip(1);
    let is_account = |text: &str| text.parse::<AccountId>().is_ok();
    parts.next() == Some("disks")
        && parts.next().is_some_and(is_account)
        && parts.nth(2).is_some_and(|it| matches!(it, "adv" | "rec"))
        && request.uri().query().is_none()
        && !request.headers().contains_key(AUTHORIZATION)
}

/// Answers a request, even if its client goes away. `held` is dropped after that.
pub(super) async fn respond(
    server: Arc<Server>,
    address: IpAddr,
    request: Request<Incoming>,
    held: impl Send + 'static,
) -> Response<Full<Bytes>> {
    let answering = RunToCompletion::new(async move {
        let _held = held;
        answer(&server, address, request).await
    });
    let result = answering.await;
    response(result.unwrap_or(Err(StatusCode::INTERNAL_SERVER_ERROR)))
}

async fn answer(
    server: &Server,
    address: IpAddr,
    request: Request<Incoming>,
) -> Result<Document, StatusCode> {
    let (head, body) = request.into_parts();
    let length = body.size_hint().exact();
    if length.ok_or(StatusCode::LENGTH_REQUIRED)? > BODY_BYTES_MAX as u64 {
        return Err(StatusCode::PAYLOAD_TOO_LARGE);
    }
    let body = tokio::time::timeout(CONNECTION_TIME_MAX, body.collect()).await;
    let body = body.map_err(|_| StatusCode::REQUEST_TIMEOUT)?;
    let body = body.map_err(|_| StatusCode::BAD_REQUEST)?;
    let route = Route::parse(&head.method, head.uri.path(), &body.to_bytes())?;
    let core = server.serving().ok();
    let core = core.ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    let source = Source {
        address,
        // Left empty, so that anonymous clients cannot write text to the audit log.
        user_agent: String::new(),
        is_secure: false,
        tls: None,
        via: None,
        condition_keys: Vec::new(),
    };
    let request_id = uuid(&*core.env.random);
    strongroom_service_disks::answer(&core, &route, source, &request_id).await
}

fn response(result: Result<Document, StatusCode>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::default());
    match result {
        Ok(Document { content_type, body }) => {
            *response.body_mut() = Full::new(Bytes::from(body));
            let content_type = HeaderValue::from_static(content_type);
            response.headers_mut().insert(CONTENT_TYPE, content_type);
        }
        Err(status) => *response.status_mut() = status,
    }
    let never = HeaderValue::from_static("no-store");
    response.headers_mut().insert(CACHE_CONTROL, never);
    response
}
