//! Typed messages between nodes. A message that may have been handled is never sent again.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_store::StoreError;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::duplicates::Probe;
use super::link::LinkKey;
use super::{LinkError, Member, MemberState, NodeId, Nodes};
use crate::threads::queue::{Party, body};
use crate::threads::sharded::locked;

/// How long a message waits for a leader to be elected.
pub(super) const LEADER_WAIT_MAX: Duration = Duration::from_secs(15);
const LEADER_PAUSE: Duration = Duration::from_millis(50);
/// Once a leader has been replaced, a message to it waits for one lease plus this time before its
/// reply counts as lost.
const FORMER_LEADER_WAIT: Duration = Duration::from_secs(2);
/// How long a read waits for another node's part of the result.
const GATHER_TIMEOUT: Duration = Duration::from_secs(5);

/// A request from one node to another. Add only optional fields, so that adjacent versions stay
/// compatible.
pub trait Message: Encode<()> + for<'b> Decode<'b, ()> + Send + Sync + 'static {
    /// Its unique name.
    const KIND: &'static str;

    /// The type that the handler returns.
    type Reply: Encode<()> + for<'b> Decode<'b, ()> + Send + 'static;
}

/// The handler of each kind of message.
#[derive(Default)]
pub struct Handlers(Mutex<HashMap<&'static str, Handler>>);

type Handler = Arc<dyn Fn(NodeId, &[u8]) -> Option<JoinHandle<Vec<u8>>> + Send + Sync>;

impl Handlers {
    /// Sets the handler of `M`. The handler runs in its own task, and runs to completion even if
    /// the sender disconnects.
    pub fn set<M: Message, F>(&self, handle: impl Fn(NodeId, M) -> F + Send + Sync + 'static)
    where
        F: Future<Output = M::Reply> + Send + 'static,
    {
        let handler = move |sender, body: &[u8]| {
            let running = handle(sender, minicbor::decode(body).ok()?);
            Some(strongroom_workers::spawn(
                async move { encode(&running.await) },
            ))
        };
        locked(&self.0).insert(M::KIND, Arc::new(handler));
    }

    /// Starts the handler of `kind`. Returns `None` if there is no such handler, or `body` is not a
    /// message of that kind.
    pub(super) fn start(
        &self,
        kind: &str,
        sender: NodeId,
        body: &[u8],
    ) -> Option<JoinHandle<Vec<u8>>> {
        let handler = locked(&self.0).get(kind).cloned()?;
        handler(sender, body)
    }
}

impl Nodes {
    /// Sets the handler of `M`, as [`Handlers::set`] does. The handler must hold no strong
    /// reference to the `Core`, which has to be dropped when the server is sealed.
    pub fn handle<M: Message, F>(&self, handle: impl Fn(NodeId, M) -> F + Send + Sync + 'static)
    where
        F: Future<Output = M::Reply> + Send + 'static,
    {
        self.options.handlers.set(handle);
    }

    /// Asks the node `id`, which may be this one.
    pub async fn ask<M: Message>(
        &self,
        id: NodeId,
        message: &M,
        time_max: Duration,
    ) -> Result<M::Reply, LinkError> {
        let reply = timeout(time_max, self.send(id, M::KIND, encode(message))).await;
        decode(&reply.unwrap_or(Err(LinkError::Lost))?)
    }

    /// Asks the leader, and waits for a leader to be elected if necessary. A handler replies `None`
    /// if its node does not lead and it has done nothing; the message is then sent again. The wait
    /// for a reply ends if the link fails, or some time after another node has taken over.
    pub async fn ask_leader<M, R>(&self, message: &M) -> Result<R, LinkError>
    where
        M: Message<Reply = Option<R>>,
        R: for<'b> Decode<'b, ()>,
    {
        // The current request's body stays in memory during the wait, so it must count against some
        // party's share of the memory. If it has no party yet, it counts as anonymous, because
        // perhaps only the leader can identify its sender.
        if body::assign(Party::Anonymous).is_err() {
            let cause = "too many requests wait for the leader";
            return Err(LinkError::NotSent(cause.to_owned()));
        }
        let deadline = Instant::now() + self.scaled(LEADER_WAIT_MAX);
        loop {
            let mut cause = "no node is the leader".to_owned();
            if let Some(leader) = self.leader() {
                let reply = tokio::select! {
                    reply = self.send(leader, M::KIND, encode(message)) => reply,
                    () = self.wait_until_replaced(leader) => Err(LinkError::Lost),
                };
                match reply {
                    Ok(reply) => {
                        if let Some(reply) = decode::<Option<R>>(&reply)? {
                            return Ok(reply);
                        }
                    }
                    Err(LinkError::NotSent(reason)) => cause = reason,
                    Err(LinkError::Lost) => return Err(LinkError::Lost),
                }
            }
            if let Some(lasting) = self.obstacle_to_election() {
                return Err(LinkError::NotSent(lasting));
            }
            if Instant::now() >= deadline {
                return Err(LinkError::NotSent(cause));
            }
            sleep(LEADER_PAUSE).await;
        }
    }

    /// Asks all other present nodes at once, and returns their replies in the order of their IDs.
    pub async fn ask_others<M: Message>(
        self: &Arc<Self>,
        message: &M,
        time_max: Duration,
    ) -> Vec<(NodeId, Result<M::Reply, LinkError>)> {
        let mut others = self.present();
        others.retain(|id| *id != self.id());
        self.ask_each(others, message, time_max).await
    }

    /// Returns the nodes that are [present](MemberState::Present). If this node has joined, it is
    /// included in any state.
    pub fn present(&self) -> Vec<NodeId> {
        let roster = self.roster();
        let is_present = |it: &&Member| it.state == MemberState::Present || it.id == self.id();
        roster.joined().filter(is_present).map(|it| it.id).collect()
    }

    /// Returns the reply of each other present node to `message`. Fails if a node does not answer,
    /// because the result would be incomplete; a retry succeeds once that node is marked absent.
    pub(crate) async fn gather<M, R>(self: &Arc<Self>, message: &M) -> Result<Vec<R>, StoreError>
    where
        M: Message<Reply = Option<R>>,
    {
        let replies = self.ask_others(message, GATHER_TIMEOUT).await.into_iter();
        let replies = replies.map(|(_, reply)| reply.ok().flatten().ok_or(StoreError::Busy));
        replies.collect()
    }

    /// Asks the nodes `ids` at once, and returns their replies in the order of their IDs.
    pub async fn ask_each<M: Message>(
        self: &Arc<Self>,
        ids: Vec<NodeId>,
        message: &M,
        time_max: Duration,
    ) -> Vec<(NodeId, Result<M::Reply, LinkError>)> {
        let messages = ids.into_iter().map(|id| (id, message)).collect();
        let mut replies = self.fan_out::<M>(messages, time_max).await;
        replies.sort_by_key(|(id, _)| *id);
        replies
    }

    /// Sends each node its own message at once, and returns the replies in the order of arrival.
    pub async fn fan_out<M: Message>(
        self: &Arc<Self>,
        messages: Vec<(NodeId, &M)>,
        time_max: Duration,
    ) -> Vec<(NodeId, Result<M::Reply, LinkError>)> {
        let mut asking = JoinSet::new();
        for (id, message) in messages {
            let (nodes, body) = (Arc::clone(self), encode(message));
            asking.spawn(async move {
                let reply = timeout(time_max, nodes.send(id, M::KIND, body)).await;
                let reply = reply.unwrap_or(Err(LinkError::Lost));
                (id, reply.and_then(|reply| decode(&reply)))
            });
        }
        asking.join_all().await
    }

    /// Asks a node at the address and with the key in `peer`, which the stored list of nodes may
    /// not have yet.
    pub(super) async fn ask_member<M: Message>(
        &self,
        peer: &Member,
        message: &M,
        time_max: Duration,
    ) -> Result<M::Reply, LinkError> {
        let sending = (self.link).send((self.link_key(), peer), M::KIND, encode(message));
        let reply = timeout(time_max, sending).await;
        decode(&reply.unwrap_or(Err(LinkError::Lost))?)
    }

    /// Completes a while after another node has taken over from `leader`.
    async fn wait_until_replaced(&self, leader: NodeId) {
        let mut progress = self.replica.subscribe();
        let _replaced = progress
            .wait_for(|it| it.leader != Some(leader))
            .await
            .is_ok();
        sleep(self.options.lease + FORMER_LEADER_WAIT).await;
    }

    async fn send(&self, id: NodeId, kind: &str, body: Vec<u8>) -> Result<Vec<u8>, LinkError> {
        let not_sent = |reason: &str| LinkError::NotSent(reason.to_owned());
        if id == self.id() {
            let running = self.options.handlers.start(kind, id, &body);
            let running = running.ok_or_else(|| not_sent("this node is still starting"))?;
            return running.await.map_err(|_| LinkError::Lost);
        }
        if self.is_duplicate() && kind != Probe::KIND {
            return Err(not_sent("another process already runs as the asking node"));
        }
        let roster = self.roster();
        let peer = roster.member(id);
        let peer = self.locate(peer.ok_or_else(|| not_sent("there is no such node"))?);
        let reply = self.link.send((self.link_key(), &peer), kind, body).await?;
        Ok(reply.into())
    }

    /// Returns the key by which other nodes know this one.
    fn link_key(&self) -> &LinkKey {
        let roster = self.roster();
        let is_pinned = |key: &&LinkKey| roster.with_key(&key.public).is_some();
        let invitation = self.keys.invitation.as_ref().filter(is_pinned);
        invitation.unwrap_or(&self.keys.own)
    }
}

pub(super) fn encode(value: &impl Encode<()>) -> Vec<u8> {
    let mut bytes = Vec::new();
    // This cannot fail: neither writing to memory nor the `Encode` implementation of any message
    // returns an error.
    if minicbor::encode(value, &mut bytes).is_err() {
        std::process::abort();
    }
    bytes
}

fn decode<R: for<'b> Decode<'b, ()>>(reply: &[u8]) -> Result<R, LinkError> {
    minicbor::decode(reply).map_err(|_| LinkError::Lost)
}
