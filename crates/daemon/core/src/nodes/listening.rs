//! Serves messages from other nodes. Each message is authorized against the current roster, the
//! stored list of nodes, so a removal also applies to connections that are already open.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use strongroom_base::hex;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::duplicates::Probe;
use super::link::{INSTANCE_HEADER, PING_INTERVAL, PING_TIMEOUT, read};
use super::membership::Enroll;
use super::peers::Compare;
use super::{MemberState, Message, NodeId, Nodes};
use crate::threads::sharded::locked;

/// The most handshakes at a time. A further handshake cancels the oldest, so that idle connections
/// of strangers cannot keep nodes out.
const HANDSHAKES_MAX: usize = 128;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// The most authenticated connections. Each node needs one.
const CONNECTIONS_MAX: usize = 256;
/// The most messages in flight on one connection. It exceeds the number of calls that a node admits
/// at a time.
const STREAMS_MAX: u32 = 65_536;
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Accepts connections until it is dropped, which closes them.
pub(super) async fn serve(nodes: Arc<Nodes>) {
    if let Err(error) = accept_all(&nodes).await {
        tracing::error!(%error, "the node link cannot listen");
    }
}

async fn accept_all(nodes: &Arc<Nodes>) -> io::Result<()> {
    let listener = nodes.options.listener.try_clone()?;
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let view = nodes.view.subscribe();
    let is_pinned = move |key: &[u8]| view.borrow().roster.with_key(key).is_some();
    let acceptor = nodes.keys.own.acceptor(Box::new(is_pinned))?;
    let (mut handshakes, mut connections) = (JoinSet::new(), JoinSet::new());
    let mut oldest_first = VecDeque::<AbortHandle>::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else {
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                };
                oldest_first.push_back(handshakes.spawn(handshake(acceptor.clone(), stream)));
                if oldest_first.len() > HANDSHAKES_MAX && let Some(oldest) = oldest_first.pop_front() {
                    oldest.abort();
                }
            }
            Some(shaken) = handshakes.join_next() => {
                if let Ok(Some(stream)) = shaken && connections.len() < CONNECTIONS_MAX {
                    connections.spawn(serve_connection(Arc::clone(nodes), stream));
                }
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn handshake(acceptor: TlsAcceptor, stream: TcpStream) -> Option<TlsStream<TcpStream>> {
    stream.set_nodelay(true).ok()?;
    let accepted = timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await;
    accepted.ok()?.ok()
}

async fn serve_connection(nodes: Arc<Nodes>, stream: TlsStream<TcpStream>) {
    let keys = stream.get_ref().1.peer_certificates();
    let Some(key) = keys.and_then(<[_]>::first).map(|key| key.to_vec()) else {
        return;
    };
    let respond = service_fn(move |request: Request<Incoming>| {
        let sender = authorize(&nodes, &key, kind(&request));
        let nodes = Arc::clone(&nodes);
        async move {
            let mut response = Response::new(Full::default());
            match answer(nodes, sender, request).await {
                Ok(reply) => *response.body_mut() = Full::new(reply),
                Err(status) => *response.status_mut() = status,
            }
            Ok::<_, Infallible>(response)
        }
    });
    // An error is ignored, because the peer notices a failed connection and opens a new one.
    let _served = http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(STREAMS_MAX)
        .serve_connection(TokioIo::new(stream), respond)
        .await;
}

fn kind(request: &Request<Incoming>) -> &str {
    request.uri().path().trim_start_matches('/')
}

/// Returns the node with `key`, if it may send a message of this kind.
fn authorize(nodes: &Nodes, key: &[u8], kind: &str) -> Option<NodeId> {
    let roster = nodes.roster();
    let member = roster.with_key(key)?;
    let is_allowed = match member.state {
        MemberState::Present | MemberState::Absent | MemberState::Left => true,
        MemberState::Invited => kind == Enroll::KIND,
        // A removed node may still ask for this node's last commit. If etcd hides commits from the
        // removed node, such as its own removal, the reply reveals that it is behind.
        MemberState::Removed | MemberState::Retired => kind == Compare::KIND,
    };
    is_allowed.then_some(member.id)
}

async fn answer(
    nodes: Arc<Nodes>,
    sender: Option<NodeId>,
    request: Request<Incoming>,
) -> Result<Bytes, StatusCode> {
    let sender = sender.ok_or(StatusCode::FORBIDDEN)?;
    let kind = kind(&request).to_owned();
    if kind != Probe::KIND {
        let instance = request.headers().get(INSTANCE_HEADER);
        let instance = instance
            .and_then(|value| hex::decode_lower(value.to_str().ok()?))
            .ok_or(StatusCode::BAD_REQUEST)?;
        if nodes.is_duplicate() || !nodes.accept_instance(sender, instance) {
            return Err(StatusCode::CONFLICT);
        }
        *locked(&nodes.last_reached) = nodes.now();
    }
    let body = read(request.into_body()).await;
    let body = body.ok_or(StatusCode::BAD_REQUEST)?;
    let running = nodes.options.handlers.start(&kind, sender, &body);
    drop(nodes);
    let reply = running.ok_or(StatusCode::NOT_FOUND)?.await;
    Ok(reply.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?.into())
}
