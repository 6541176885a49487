//! Nodes compare their positions, the last commits in their copies of the store, twice a second and
//! after each change. A reply acknowledges that its sender has the changes up to its position. The
//! comparison also exposes an etcd that shows one node an old or a separate series of commits.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::{Instant, UnixMillis};
use strongroom_store::Table;
use strongroom_store::replica::owners::Instance;
use strongroom_store::replica::{Position, Relation};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::clocks::Reading;
use super::reachability::Directions;
use super::{Member, MemberState, Message, NodeId, Nodes, View};

const COMPARE_INTERVAL: Duration = Duration::from_millis(500);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How long a node delays its reply while it catches up with the sender's position.
const REPLY_DELAY_MAX: Duration = Duration::from_millis(500);
/// How long the sender of a comparison waits for the reply.
pub(super) const COMPARE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long [`Nodes::catch_up`] waits.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
/// The margin that is added to another node's lease, besides 1% of it, to allow for clock drift.
const LEASE_MARGIN: Duration = Duration::from_millis(100);

/// Sends a node the sender's position, and asks for that node's position.
#[derive(Encode, Decode)]
pub(super) struct Compare {
    #[n(0)]
    position: Position,
    /// Whether the sender has recently received a message from any other node.
    #[n(1)]
    is_reached: Option<bool>,
    /// Where the sender listens.
    #[n(2)]
    address: Option<String>,
}

/// The reply to a comparison: a node's position and condition.
#[derive(Encode, Decode)]
pub(super) struct Compared {
    #[n(0)]
    position: Position,
    /// Whether its key process has the domain keys of that position.
    #[n(1)]
    has_seal: bool,
    /// Whether it has made sure, [with other nodes](super::witnesses), that etcd has lost no
    /// commits.
    #[n(2)]
    is_established: bool,
    /// Its system clock, in milliseconds since the epoch.
    #[n(3)]
    time: Option<i64>,
    /// Whether its disk has room for changes.
    #[n(4)]
    has_room: Option<bool>,
    /// The ID of the process that answers, and whether etcd records that process as the only one
    /// that may act as the node.
    #[n(5)]
    instance: Option<(Instance, bool)>,
}

impl Message for Compare {
    const KIND: &'static str = "compare";
    type Reply = Option<Compared>;
}

/// The last known state of another node.
#[derive(Clone, Copy, Default)]
pub(super) struct Peer {
    /// The highest position that it has reported.
    pub(super) position: Position,
    /// The index of the last commit that it has acknowledged. Up to that index, it has the same
    /// commits as this node, and the domain keys that they need.
    acknowledged: u64,
    /// When it last replied that it has every commit that this node had when it asked.
    pub(super) heard: Option<Instant>,
    /// When this node sent the last comparison that the peer answered. At that time, the peer had
    /// no commit beyond `position`.
    pub(super) last_answer: Option<Instant>,
    /// Its system clock in its last answer. `is_full` is whether that answer reported a full disk.
    pub(super) clock: Option<Reading>,
    pub(super) is_full: bool,
    /// Whether this node has tried to reach it.
    pub(super) was_asked: bool,
    /// Whether it has answered since this node started or last lost contact with etcd, and whether
    /// it then reported being [established](super::witnesses).
    pub(super) has_answered: bool,
    pub(super) is_established: bool,
    pub(super) directions: Directions,
}

pub(super) fn register(nodes: &Arc<Nodes>) {
    let weak = Arc::downgrade(nodes);
    nodes.handle(move |sender, compare: Compare| {
        let nodes = weak.upgrade();
        async move {
            let nodes = nodes?;
            let is_reached = compare.is_reached == Some(true);
            if let Some(address) = compare.address {
                nodes.note_address(sender, address);
            }
            nodes.note_peer(sender, |peer| {
                peer.report(compare.position);
                peer.directions.note_received(is_reached, nodes.now());
            });
            nodes.reach(compare.position.index, REPLY_DELAY_MAX).await;
            let view = nodes.view.borrow();
            Some(Compared {
                position: view.position,
                has_seal: view.has_seal(),
                is_established: nodes.can_witness(),
                time: Some(nodes.env.clock.now().0),
                has_room: Some(nodes.has_room.load(Ordering::Relaxed)),
                instance: Some((nodes.link.instance, nodes.is_owner())),
            })
        }
    });
}

/// Compares positions with every node that has joined or may still serve.
pub(super) async fn run(nodes: Arc<Nodes>) {
    let mut view = nodes.view.subscribe();
    let (mut running, mut tasks) = (BTreeSet::new(), JoinSet::new());
    loop {
        for member in &nodes.roster().members {
            if is_peer(member) && member.id != nodes.id() && running.insert(member.id) {
                tasks.spawn(compare_with(Arc::clone(&nodes), member.id));
            }
        }
        tokio::select! {
            _ = view.changed() => {}
            Some(Ok(id)) = tasks.join_next() => drop(running.remove(&id)),
        }
    }
}

pub(super) fn lease_with_margin(member: &Member) -> Duration {
    member.lease() + member.lease() / 100 + LEASE_MARGIN
}

pub(super) fn is_peer(member: &Member) -> bool {
    member.has_joined() || member.may_hold_lease()
}

async fn compare_with(nodes: Arc<Nodes>, id: NodeId) -> NodeId {
    let mut awaited = nodes.awaited.subscribe();
    while nodes.roster().member(id).is_some_and(is_peer) {
        let (sent, compare) = (nodes.now(), nodes.comparison());
        let reply = nodes.ask(id, &compare, COMPARE_TIMEOUT).await;
        let reply = reply.ok().flatten();
        let acknowledged = reply.as_ref().filter(|reply| {
            reply.has_seal && nodes.replica.relation_to(reply.position) != Relation::Diverged
        });
        let acknowledged = acknowledged.map(|reply| reply.position.index);
        let keeps_up = acknowledged >= Some(compare.position.index);
        // A reply acknowledges changes only if it comes from the one process that acts as that
        // node. Otherwise another process of the node may hold a lease, and lack the changes that
        // the replying process has.
        let process = reply.as_ref().and_then(|reply| reply.instance);
        let is_sole = process
            .is_none_or(|(instance, is_owner)| nodes.accept_instance(id, instance) && is_owner);
        nodes.note_peer(id, |peer| {
            peer.was_asked = true;
            peer.has_answered |= reply.is_some();
            if let Some(reply) = &reply {
                let (time, received) = (reply.time.map(UnixMillis), nodes.now());
                peer.clock = time.map(|time| Reading { time, received });
                peer.last_answer = Some(sent);
                peer.is_full = reply.has_room == Some(false);
            }
            peer.directions.note_sent(reply.is_some(), nodes.now());
            peer.is_established |= reply.as_ref().is_some_and(|it| it.is_established);
            peer.report(reply.map(|reply| reply.position).unwrap_or_default());
            peer.acknowledged = acknowledged
                .filter(|_| is_sole)
                .unwrap_or(peer.acknowledged);
            peer.heard = keeps_up.then(|| nodes.now()).or(peer.heard);
        });
        match keeps_up {
            true => {
                let is_wanted = awaited.wait_for(|index| Some(*index) > acknowledged);
                let _woken = timeout(COMPARE_INTERVAL, is_wanted).await.is_ok();
            }
            false => sleep(RETRY_PAUSE).await,
        }
    }
    id
}

impl Peer {
    fn report(&mut self, position: Position) {
        if position.index >= self.position.index {
            self.position = position;
        }
    }
}

impl View {
    /// Returns the latest time at which `member` can still be serving although it lacks a commit.
    /// `committed` is a time by which that commit had been made.
    pub(super) fn lease_end(&self, member: &Member, committed: Instant) -> Instant {
        let last_renewal = match (member.state, self.since.get(&member.id)) {
            _ if !member.may_hold_lease() => return Instant(Duration::ZERO),
            (MemberState::Present, _) | (_, None) => committed,
            (_, Some(marked)) => committed.min(*marked),
        };
        Instant(last_renewal.0 + lease_with_margin(member))
    }
}

impl Nodes {
    /// Waits until every other node has all of this node's commits, or has lost its lease.
    pub async fn settle(&self) {
        let (index, reached) = {
            let view = self.view.borrow();
            (view.position.index, view.reached)
        };
        self.settle_at(index, reached).await;
    }

    /// As [`Nodes::settle`], but only for the changes of `table` that this process has applied.
    ///
    /// It does not wait for changes from before this process started. While etcd is down, no node
    /// acknowledges such earlier changes, so after a restart the wait would stall the caller.
    pub(crate) async fn settle_table(&self, table: Table) {
        // A commit is readable in this node's copy of the store before `view` records it, so first
        // wait until `view` is up to date.
        self.replica.quiesce().await;
        let change = {
            let view = self.view.borrow();
            let changed = view.tables_changed.get(&table.number());
            changed.copied().or(view.reloaded)
        };
        if let Some((index, reached)) = change {
            self.settle_at(index, reached).await;
        }
    }

    /// Waits until every other node has the domain keys with which this node's key process now
    /// encrypts keys, or has lost its lease.
    pub async fn settle_seal(&self) {
        let (index, reached) = self.view.borrow().seal_changed;
        if index > 0 {
            self.settle_at(index, reached).await;
        }
    }

    /// Returns whether the node `id` answers.
    pub async fn is_reachable(&self, id: NodeId) -> bool {
        let compare = Compare {
            position: Position::default(),
            ..self.comparison()
        };
        self.ask(id, &compare, COMPARE_TIMEOUT).await.is_ok()
    }

    pub(super) fn comparison(&self) -> Compare {
        let position = self.view.borrow().position;
        Compare {
            position,
            is_reached: Some(self.is_reached()),
            address: Some(self.options.address.clone()),
        }
    }

    /// Waits until this node has the commit `index`. Returns `false` if that takes more than a few
    /// seconds.
    pub(crate) async fn catch_up(&self, index: u64) -> bool {
        self.reach(index, self.scaled(CATCH_UP_TIMEOUT)).await
    }

    /// Returns the latest time at which the node `id` can still be serving although it lacks a
    /// commit. `committed` is a time by which that commit had been made.
    pub fn lease_end_of(&self, id: NodeId, committed: Instant) -> Instant {
        let view = self.view.borrow();
        let member = view.roster.member(id);
        member.map_or(Instant(Duration::ZERO), |it| view.lease_end(it, committed))
    }

    /// Returns the nodes that may hold a lease, this one and recently removed ones included.
    pub fn lease_holders(&self) -> Vec<NodeId> {
        let roster = self.roster();
        let holders = roster.members.iter().filter(|it| it.may_hold_lease());
        holders.map(|member| member.id).collect()
    }

    /// Returns the longest time for which another node can serve after its last lease renewal, or
    /// zero if no other node may hold a lease.
    pub fn longest_other_lease(&self) -> Duration {
        let roster = self.roster();
        let holders = roster.members.iter().filter(|it| it.may_hold_lease());
        let others = holders.filter(|member| member.id != self.id());
        others.map(lease_with_margin).max().unwrap_or_default()
    }

    pub(super) async fn reach(&self, index: u64, time_max: Duration) -> bool {
        let mut view = self.view.subscribe();
        let reached = view.wait_for(|view| view.position.index >= index && view.has_seal());
        timeout(time_max, reached).await.is_ok()
    }

    async fn settle_at(&self, index: u64, committed: Instant) {
        let (mut view, mut peers) = (self.view.subscribe(), self.peers.subscribe());
        self.awaited
            .send_if_modified(|awaited| std::mem::replace(awaited, index.max(*awaited)) < index);
        loop {
            let holders = self.lease_holders().into_iter();
            let behind = holders.filter(|id| {
                let peers = self.peers.borrow();
                *id != self.id() && peers.get(id).is_none_or(|peer| peer.acknowledged < index)
            });
            let end = behind.map(|id| self.lease_end_of(id, committed)).max();
            let remaining = end.map_or(Duration::ZERO, |end| end.since(self.now()));
            if remaining.is_zero() {
                return;
            }
            tokio::select! {
                _ = view.changed() => {}
                _ = peers.changed() => {}
                () = sleep(remaining) => {}
            }
        }
    }

    pub(super) fn peer(&self, id: NodeId) -> Peer {
        self.peers.borrow().get(&id).copied().unwrap_or_default()
    }

    /// Returns whether `peer` was asked, and has not answered within the last lease.
    pub(super) fn is_silent(&self, peer: &Peer) -> bool {
        let is_old = |asked| self.now().since(asked) >= self.options.lease;
        peer.was_asked && peer.last_answer.is_none_or(is_old)
    }

    fn note_peer(&self, id: NodeId, change: impl FnOnce(&mut Peer)) {
        self.peers
            .send_modify(|peers| change(peers.entry(id).or_default()));
    }
}
