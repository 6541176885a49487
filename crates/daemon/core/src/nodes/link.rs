//! The node link: HTTP/2 over mutually authenticated TLS.
//!
//! A message is a POST to `/KIND`, where `KIND` names its type. If a message gets no reply, the
//! sender always learns whether it may have been delivered.

mod tls;

use std::collections::HashMap;
use std::fmt;
use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rustls::pki_types::ServerName;
use rustls::{AlertDescription, Error as TlsError};
use strongroom_base::hex;
use strongroom_store::replica::owners::Instance;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::timeout;

pub use tls::LinkKey;

use super::{Member, NodeId};
use crate::threads::sharded::locked;

/// Names the process that sends a message.
pub(super) const INSTANCE_HEADER: &str = "strongroom-instance";
/// The largest message or reply.
const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);
/// How often a connection is pinged. It is closed when a ping stays unanswered for `PING_TIMEOUT`,
/// which fails the messages on it.
pub(super) const PING_INTERVAL: Duration = Duration::from_secs(1);
pub(super) const PING_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a message has no reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkError {
    /// No handler ran, for this reason.
    NotSent(String),
    /// The handler may have run, or may still be running.
    Lost,
}

/// The keys with which a node connects.
pub(super) struct LinkKeys {
    pub(super) own: LinkKey,
    /// The key from the node's invitation. It is used until the roster, the stored list of nodes,
    /// has `own`.
    pub(super) invitation: Option<LinkKey>,
}

/// The connections to other nodes.
pub(super) struct Link {
    /// The ID of this process, which distinguishes it from a clone of the same node.
    pub(super) instance: Instance,
    /// The runtime that runs the connections, so that no connection depends on a worker thread.
    runtime: Handle,
    connections: Mutex<HashMap<NodeId, Arc<Connection>>>,
}

/// A connection that is opened again when it has closed.
struct Connection {
    address: String,
    peer_key: Vec<u8>,
    own_key: LinkKey,
    sender: tokio::sync::Mutex<Option<Sender>>,
}

type Sender = SendRequest<Full<Bytes>>;

impl fmt::Display for LinkError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotSent(reason) => out.write_str(reason),
            Self::Lost => out.write_str("the node did not reply"),
        }
    }
}

impl Link {
    pub(super) fn new(runtime: Handle, instance: Instance) -> Self {
        Self {
            instance,
            runtime,
            connections: Mutex::default(),
        }
    }

    /// Sends one message to `peer`, and returns the reply.
    pub(super) async fn send(
        &self,
        (own_key, peer): (&LinkKey, &Member),
        kind: &str,
        body: Vec<u8>,
    ) -> Result<Bytes, LinkError> {
        let not_sent = |cause: &dyn fmt::Display| {
            LinkError::NotSent(format!("node {} at {}: {cause}", peer.name, peer.address))
        };
        let connection = self.connection(own_key, peer);
        let opening = async move { timeout(CONNECT_TIMEOUT, connection.sender()).await };
        let mut sender = match self.runtime.spawn(opening).await {
            Ok(Ok(Ok(sender))) => sender,
            Ok(Ok(Err(error))) => return Err(not_sent(&explain(&error))),
            Ok(Err(_)) | Err(_) => return Err(not_sent(&"no reply; it may be sealed or isolated")),
        };
        let request = Request::post(format!("https://node/{kind}"))
            .header(INSTANCE_HEADER, hex::encode(&self.instance))
            .body(body.into());
        let request = request.map_err(|error| not_sent(&error))?;
        let response = match sender.try_send_request(request).await {
            Ok(response) => response,
            Err(error) if error.message().is_some() => {
                return Err(not_sent(&"the connection closed"));
            }
            Err(_) => return Err(LinkError::Lost),
        };
        match response.status() {
            StatusCode::OK => read(response.into_body()).await.ok_or(LinkError::Lost),
            StatusCode::FORBIDDEN => Err(not_sent(&"it does not know this node as a member")),
            StatusCode::CONFLICT => Err(not_sent(
                &"another process runs, or just ran, as one of the two nodes",
            )),
            status if status.is_client_error() => Err(not_sent(&format_args!(
                "it cannot handle `{kind}`; it is still starting, or runs another version"
            ))),
            _ => Err(LinkError::Lost),
        }
    }

    /// Closes each connection as soon as its messages have their replies.
    pub(super) fn close(&self) {
        locked(&self.connections).clear();
    }

    fn connection(&self, own_key: &LinkKey, peer: &Member) -> Arc<Connection> {
        let mut connections = locked(&self.connections);
        let known = connections.get(&peer.id).filter(|known| {
            (&known.address, &known.peer_key) == (&peer.address, &peer.key)
                && known.own_key.public == own_key.public
        });
        if let Some(known) = known {
            return Arc::clone(known);
        }
        let connection = Arc::new(Connection {
            address: peer.address.clone(),
            peer_key: peer.key.clone(),
            own_key: own_key.clone(),
            sender: tokio::sync::Mutex::default(),
        });
        connections.insert(peer.id, Arc::clone(&connection));
        connection
    }
}

impl Connection {
    async fn sender(&self) -> io::Result<Sender> {
        let mut sender = self.sender.lock().await;
        match sender.as_ref().filter(|sender| !sender.is_closed()) {
            Some(open) => Ok(open.clone()),
            None => Ok(sender.insert(self.open().await?).clone()),
        }
    }

    async fn open(&self) -> io::Result<Sender> {
        let stream = TcpStream::connect(&self.address).await?;
        stream.set_nodelay(true)?;
        // The pinned key identifies the peer, so the name is not used.
        let name = ServerName::from(Ipv4Addr::UNSPECIFIED);
        let connector = self.own_key.connector(self.peer_key.clone())?;
        let stream = connector.connect(name, stream).await?;
        let (sender, connection) = http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .handshake(TokioIo::new(stream))
            .await
            .map_err(io::Error::other)?;
        strongroom_workers::spawn(connection);
        Ok(sender)
    }
}

/// Returns a whole message, unless it is too large or its stream fails.
pub(super) async fn read(body: hyper::body::Incoming) -> Option<Bytes> {
    let collected = Limited::new(body, MESSAGE_BYTES_MAX).collect().await;
    Some(collected.ok()?.to_bytes())
}

fn explain(error: &io::Error) -> String {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(TlsError::InvalidCertificate(_)) => "another node answers at this address".to_owned(),
        Some(TlsError::AlertReceived(AlertDescription::NoApplicationProtocol)) => {
            "its version is incompatible with this node's; upgrade one version at a time".to_owned()
        }
        _ => error.to_string(),
    }
}
