//! Executes a crypto user's commands on the HSMs of other nodes, over the node link.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::Secret;
use strongroom_core::nodes::{LinkError, MemberState, Message, NodeId, Nodes};
use strongroom_core::storage::records::SecretBytes;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::is_retryable;
use tokio::time::Instant;

use super::link::Request;
use super::login::{Credentials, UserError};
use super::session::Session;
use crate::placement;

/// The most sessions that a node keeps for other nodes. The least recently used is closed first.
const SESSIONS_MAX: usize = 1024;
const SESSION_IDLE_TIME: Duration = Duration::from_secs(30);
/// The time that the other node gets for logging in, beyond the timeout of the command.
const LOGIN_TIME: Duration = Duration::from_secs(3);
/// How often a repeatable command is offered to the nodes while one of them is slow. A first login
/// is a change, so after the leader's death it waits for the takeover.
const ROUNDS_MAX: usize = 3;

/// Asks a node to execute a command on its HSMs.
#[derive(Encode, Decode)]
struct Execute {
    #[n(0)]
    credentials: Credentials,
    #[n(1)]
    command: u8,
    #[n(2)]
    body: SecretBytes,
    /// Whether each HSM executes it, instead of one.
    #[n(3)]
    is_for_each: bool,
}

impl Message for Execute {
    const KIND: &'static str = "hsm.execute";
    /// `None` if the node has done nothing.
    type Reply = Option<Result<Vec<SecretBytes>, UserError>>;
}

/// Chooses the node for the commands of one crypto user.
#[derive(Default)]
pub(super) struct Forwarder {
    /// The node that replied last.
    current: Mutex<Option<NodeId>>,
}

/// The sessions of other nodes by the hash of their credentials, each with its last use.
#[derive(Default)]
struct RemoteSessions(Mutex<BTreeMap<[u8; 32], RemoteSession>>);

type RemoteSession = (Arc<Session>, Instant);

/// Executes the commands of other nodes.
pub(crate) fn serve(core: &Arc<Core>) {
    core.handle(|core, message: Execute| async move {
        let result = execute_here(&core, message).await.transpose()?;
        Some(result.map(|bodies| bodies.into_iter().map(SecretBytes).collect()))
    });
}

/// Logs out the sessions that other nodes no longer use.
pub(crate) fn close_idle_sessions(core: &Core) {
    let sessions = core.extensions.get::<RemoteSessions>();
    locked(&sessions.0).retain(|_, (_, used)| used.elapsed() < SESSION_IDLE_TIME);
}

impl Forwarder {
    /// Executes a request on one HSM of another node.
    pub(super) async fn execute(
        &self,
        core: &Core,
        session: &Session,
        request: &Request,
    ) -> Result<Secret<Vec<u8>>, UserError> {
        let nodes = core.nodes().ok_or(UserError::Unavailable)?;
        let message = Execute::new(session, request);
        let current = *locked(&self.current);
        if let Some(node) = current
            && let Some(body) = self.try_node(nodes, node, session, &message).await?
        {
            return Ok(body);
        }
        for _ in 0..ROUNDS_MAX {
            let start = Instant::now();
            for node in hosts(core, nodes, session)? {
                if let Some(body) = self.try_node(nodes, node, session, &message).await? {
                    return Ok(body);
                }
            }
            if start.elapsed() < LOGIN_TIME {
                break;
            }
        }
        Err(UserError::Unavailable)
    }

    /// Returns `None` if the next node may be tried.
    async fn try_node(
        &self,
        nodes: &Nodes,
        node: NodeId,
        session: &Session,
        message: &Execute,
    ) -> Result<Option<Secret<Vec<u8>>>, UserError> {
        let result = ask(nodes, node, session, message).await;
        let result = result.map(|mut bodies| bodies.pop());
        *locked(&self.current) = matches!(result, Ok(Some(_))).then_some(node);
        match result {
            Err(UserError::Unavailable) if is_retryable(message.command) => Ok(None),
            result => result,
        }
    }
}

/// Executes a request on each HSM of the other nodes.
pub(super) async fn execute_on_each(
    core: &Core,
    session: &Session,
    request: &Request,
) -> Result<Vec<Secret<Vec<u8>>>, UserError> {
    let mut bodies = Vec::new();
    let Some(nodes) = core.nodes() else {
        return Ok(bodies);
    };
    let message = Execute {
        is_for_each: true,
        ..Execute::new(session, request)
    };
    for node in hosts(core, nodes, session)? {
        bodies.extend(ask(nodes, node, session, &message).await?);
    }
    Ok(bodies)
}

/// Returns the other present nodes that have an HSM of the cluster.
fn hosts(core: &Core, nodes: &Nodes, session: &Session) -> Result<BTreeSet<NodeId>, UserError> {
    let hsms = session.cluster(core)?.hsms;
    let members = hsms.iter().filter_map(|hsm| placement::node_of(nodes, hsm));
    let present = members.filter(|member| member.state == MemberState::Present);
    Ok(present
        .map(|it| it.id)
        .filter(|id| *id != nodes.id())
        .collect())
}

/// Returns no bodies if the node has not executed the command.
async fn ask(
    nodes: &Nodes,
    node: NodeId,
    session: &Session,
    message: &Execute,
) -> Result<Vec<Secret<Vec<u8>>>, UserError> {
    let timeout = Request::timeout(message.command) + LOGIN_TIME;
    match nodes.ask(node, message, timeout).await {
        Ok(Some(Ok(bodies))) => Ok(bodies.into_iter().map(|body| body.0).collect()),
        Ok(Some(Err(error))) => Err(session.note(error)),
        Ok(None) | Err(LinkError::NotSent(_)) => Ok(Vec::new()),
        Err(LinkError::Lost) => Err(UserError::Unavailable),
    }
}

async fn execute_here(
    core: &Core,
    message: Execute,
) -> Result<Option<Vec<Secret<Vec<u8>>>>, UserError> {
    if !core.is_current() {
        return Ok(None);
    }
    let session = remote_session(core, message.credentials);
    let request = Request {
        command: message.command,
        body: message.body.0,
    };
    match message.is_for_each {
        true => session.execute_on_each(core, &request).await.map(Some),
        false => Ok(session
            .execute(core, &request)
            .await?
            .map(|body| vec![body])),
    }
}

fn remote_session(core: &Core, credentials: Credentials) -> Arc<Session> {
    let encoded = Secret::new(minicbor::to_vec(&credentials).unwrap_or_default());
    let hash = sha256(&[encoded.expose()]);
    let sessions = core.extensions.get::<RemoteSessions>();
    let mut sessions = locked(&sessions.0);
    if sessions.len() >= SESSIONS_MAX && !sessions.contains_key(&hash) {
        let oldest = sessions.iter().min_by_key(|(_, (_, used))| *used);
        if let Some(oldest) = oldest.map(|(hash, _)| *hash) {
            sessions.remove(&oldest);
        }
    }
    let create = || (Arc::new(Session::new(credentials)), Instant::now());
    let (session, used) = sessions.entry(hash).or_insert_with(create);
    *used = Instant::now();
    Arc::clone(session)
}

impl Execute {
    fn new(session: &Session, request: &Request) -> Self {
        Self {
            credentials: session.credentials.clone(),
            command: request.command,
            body: SecretBytes(request.body.expose().clone().into()),
            is_for_each: false,
        }
    }
}
