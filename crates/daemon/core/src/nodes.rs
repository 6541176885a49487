//! This server as one of several nodes that share a store. A node serves only while it holds a
//! lease. A change is reported as done only when every other node has applied it or has lost its
//! lease. See `docs/design/cluster.md`.
//!
//! Terms of this module and its children:
//!
//! - The *shared store* is etcd. A node's *copy* is its local replica of that store.
//! - The *index* of a commit counts the commits up to it. A *term* is one node's period as the
//!   leader. A *position* is an index with its term.
//! - A *history* is one cluster's series of commits under one prefix in etcd. It is unrelated to
//!   the histories of backups.
//! - A *confirmation* is a read from etcd which shows that the copy is current.
//! - A *lease* is the right to serve for a few seconds. A confirmation renews it. While etcd does
//!   not answer or has lost its data, the answers of the other nodes can renew it instead; see
//!   `failsafe.rs`.
//! - The *roster* is the stored list of nodes. [`MemberState`] explains their states, such as
//!   *present* and *absent*.
//! - The *link* is the network connection between nodes.
//! - A node is *established* once other nodes, or an operator, have confirmed that etcd has lost no
//!   commits.

mod addresses;
mod clocks;
mod draining;
mod duplicates;
mod election;
mod failsafe;
pub mod files;
mod health;
mod leases;
mod link;
mod listening;
mod membership;
mod messages;
mod ownership;
mod peers;
mod reachability;
mod roster;
mod status;
pub(crate) mod upkeep;
mod witnesses;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_base::{Env, Instant, Secret};
use strongroom_store::replica::{Applied, Confirmation, Observer, Position, Replica, ReplicaParts};
use strongroom_store::{
    Engine, Folder, SharedStore, SharedUsage, StoreKeys, Table, scale_to_lease,
};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

pub use leases::Lease;
pub use link::{LinkError, LinkKey};
pub use membership::Joiner;
pub use messages::Handlers;
pub use messages::Message;
pub(crate) use roster::SealVersion;
pub use roster::{Member, MemberState};
pub use status::{ClusterStatus, NodeStatus};
pub use strongroom_store::replica::NodeId;

use crate::threads::sharded::locked;
use duplicates::Instances;
use files::{NodeFile, Standing};
use link::{Link, LinkKeys};
use ownership::Ownership;
use peers::Peer;
use roster::Roster;
use status::Problems;

/// How this server takes part in a cluster.
pub struct NodeOptions {
    /// The node file from its data folder.
    pub file: NodeFile,
    /// Its name for operators.
    pub name: String,
    /// Where other nodes reach `listener`, as `HOST:PORT`.
    pub address: String,
    /// Its availability zone.
    pub zone: Option<String>,
    /// How long it may serve after the shared store last confirmed its copy.
    pub lease: Duration,
    /// Whether the other nodes can renew its lease while the shared store does not answer.
    pub serves_without_store: bool,
    /// Whether it exchanges copies of audit logs with the other nodes.
    pub copies_audit_log: bool,
    /// The kernel's boot ID, if it is known.
    pub boot_id: Option<Vec<u8>>,
    /// The socket of the node link.
    pub listener: std::net::TcpListener,
    /// The shared store.
    pub shared: Arc<dyn SharedStore>,
    /// Returns a digest of each setting that should be equal on all nodes, by name.
    pub settings: Box<dyn Fn() -> BTreeMap<String, String> + Send + Sync>,
    /// The handlers for messages from other nodes.
    pub handlers: Handlers,
}

/// The inputs of a node that exist only after unsealing, in addition to its [`NodeOptions`].
pub struct NodeParts<'p> {
    pub env: Env,
    pub folder: &'p Folder,
    /// The node's copy of the store, already attached to its rollback anchor.
    pub copy: Arc<dyn Engine>,
    pub keys: StoreKeys,
    pub root_key: Secret<[u8; 32]>,
    /// The `hsm.seal` that the key process has.
    pub seal: SealVersion,
}

/// The cluster as one unsealed node sees it.
pub struct Nodes {
    env: Env,
    options: Arc<NodeOptions>,
    replica: Arc<Replica>,
    keys: LinkKeys,
    link: Link,
    view: watch::Sender<View>,
    tables: Mutex<BTreeMap<Table, watch::Sender<u64>>>,
    lease: watch::Sender<Lease>,
    /// The end of `lease`, in nanoseconds on the monotonic clock. It is repeated in an atomic
    /// because every request reads it.
    lease_end: AtomicU64,
    /// The last confirmation from etcd. `None` if the last attempt failed, or if the copy has not
    /// yet applied the commit that etcd reported.
    confirmation: watch::Sender<Option<Confirmation>>,
    peers: watch::Sender<BTreeMap<NodeId, Peer>>,
    /// The highest commit index that any caller has waited for all nodes to reach.
    awaited: watch::Sender<u64>,
    /// Each [`Lead`] holds a clone, so the reference count shows whether any exist.
    leads: Arc<()>,
    changing_roster: tokio::sync::Mutex<()>,
    /// When this node last received a message from another node.
    last_reached: Mutex<Instant>,
    /// The addresses that other nodes have announced, which take precedence over the addresses in
    /// the roster.
    addresses: Mutex<BTreeMap<NodeId, String>>,
    has_room: AtomicBool,
    /// Whether this node cannot use the backup target, although another node can.
    lacks_target: AtomicBool,
    has_steady_clock: AtomicBool,
    /// The settings that differed between nodes when they were last compared.
    differences: Mutex<Vec<String>>,
    usage: Mutex<Option<SharedUsage>>,
    problems: Mutex<Problems>,
    /// Whether other nodes, or an operator, have confirmed that etcd has lost no commits.
    is_established: AtomicBool,
    /// When etcd last confirmed the copy.
    last_confirmed: Mutex<Option<Instant>>,
    /// Whether etcd is unusable, because it has failed to answer or has lost its data. This stays
    /// set until etcd confirms the copy or contradicts it.
    is_store_silent: AtomicBool,
    has_store_lost_data: AtomicBool,
    ownership: Mutex<Ownership>,
    instances: Mutex<Instances>,
    is_duplicate: AtomicBool,
    /// The nodes whose answers this node does not need until etcd is back, because an operator has
    /// run `strongroom node serve-read-only`.
    waived_nodes: Mutex<Option<BTreeSet<NodeId>>>,
    /// Whether the last check found that the commits in etcd do not continue those of the copy, as
    /// after etcd was restored from a snapshot.
    is_stranded: AtomicBool,
    is_leaving: AtomicBool,
    /// How many guards of [`Nodes::refuse_calls`] exist.
    drains: AtomicUsize,
    running_calls: AtomicUsize,
    tasks: Mutex<Option<AbortHandle>>,
}

/// The leader's permission to make changes. Hold it from before the records are read until the
/// commit.
///
/// While a `Lead` exists, this node does not begin a new term. Otherwise the node could lose the
/// leadership after the read, and regain it after another leader has changed the records. It would
/// then commit a decision that rests on outdated reads. Without a new term, that commit fails
/// because the node does not lead.
pub struct Lead {
    _owner: Option<Arc<()>>,
}

/// The state of the copy and of the caches above it.
#[derive(Clone)]
struct View {
    position: Position,
    /// When the copy reached `position`. That is no earlier than the time of the commit.
    reached: Instant,
    roster: Arc<Roster>,
    /// When each member was first seen in its present state.
    since: BTreeMap<NodeId, Instant>,
    /// The `hsm.seal` that the key process has.
    seal: SealVersion,
    /// The index at which the roster last required a different `hsm.seal`, and when that was.
    seal_changed: (u64, Instant),
    /// The index and time of the last reload of the whole copy, which may have changed any table.
    reloaded: Option<(u64, Instant)>,
    /// The index and time of the last change of each table since that reload, by table number.
    tables_changed: BTreeMap<u8, (u64, Instant)>,
}

impl Lead {
    /// The permission that a single server always has.
    pub(crate) const ALONE: Self = Self { _owner: None };
}

impl View {
    /// Returns whether the key process has the domain keys that the records need.
    fn has_seal(&self) -> bool {
        self.roster.seal.is_none_or(|seal| seal == self.seal)
    }

    fn advance(&mut self, applied: &Applied<'_>, now: Instant) {
        (self.position, self.reached) = (applied.position, now);
        let change = (applied.position.index, now);
        match applied.tables {
            Some(tables) => {
                let changes = tables.iter().map(|table| (*table, change));
                self.tables_changed.extend(changes);
            }
            None => {
                self.reloaded = Some(change);
                self.tables_changed.clear();
            }
        }
    }

    fn set_roster(&mut self, roster: Roster, now: Instant) {
        let is_unchanged = |member: &Member| {
            let old = self.roster.member(member.id);
            old.is_some_and(|old| old.state_changes == member.state_changes)
        };
        let since = roster.members.iter().map(|member| {
            let kept = self.since.get(&member.id).filter(|_| is_unchanged(member));
            (member.id, kept.copied().unwrap_or(now))
        });
        self.since = since.collect();
        if self.roster.seal.is_some_and(|old| Some(old) != roster.seal) {
            self.seal_changed = (self.position.index, now);
        }
        self.roster = Arc::new(roster);
    }
}

impl Nodes {
    /// Opens the copy as a replica. Nothing happens until [`Nodes::start`].
    pub fn open(options: &Arc<NodeOptions>, parts: NodeParts<'_>) -> io::Result<Arc<Self>> {
        let NodeParts { env, seal, .. } = parts;
        let replica = Replica::open(ReplicaParts {
            copy: parts.copy,
            shared: Arc::clone(&options.shared),
            history: options.file.history,
            node: options.file.id,
            lease: options.lease,
            keys: parts.keys,
            root_key: parts.root_key,
            random: Arc::clone(&env.random),
        });
        let replica = replica.map_err(io::Error::other)?;
        let keys = files::link_keys(&env, parts.folder, &options.file, replica.records())?;
        let instance = ownership::instance(&env, options.boot_id.as_deref(), parts.folder.path())?;
        let now = env.clock.monotonic();
        let mut view = View {
            position: replica.progress().position,
            reached: now,
            roster: Arc::default(),
            since: BTreeMap::new(),
            seal,
            seal_changed: (0, now),
            reloaded: None,
            tables_changed: BTreeMap::new(),
        };
        // Read the roster only if the copy has a commit of this history. Otherwise it may still
        // list the nodes of an earlier history.
        if view.position.index > 0 {
            view.set_roster(Roster::read(replica.records())?, now);
        }
        Ok(Arc::new(Self {
            env,
            options: Arc::clone(options),
            replica: Arc::new(replica),
            keys,
            link: Link::new(Handle::current(), instance),
            view: watch::Sender::new(view),
            tables: Mutex::default(),
            lease: watch::Sender::new(Lease::NONE),
            lease_end: AtomicU64::new(0),
            confirmation: watch::Sender::default(),
            peers: watch::Sender::default(),
            awaited: watch::Sender::default(),
            leads: Arc::default(),
            changing_roster: tokio::sync::Mutex::default(),
            last_reached: Mutex::new(now),
            addresses: Mutex::default(),
            has_room: AtomicBool::new(true),
            lacks_target: AtomicBool::new(false),
            has_steady_clock: AtomicBool::new(true),
            differences: Mutex::default(),
            usage: Mutex::default(),
            problems: Mutex::default(),
            is_established: AtomicBool::new(false),
            last_confirmed: Mutex::default(),
            is_store_silent: AtomicBool::new(false),
            has_store_lost_data: AtomicBool::new(false),
            ownership: Mutex::new(Ownership::Unknown),
            instances: Mutex::default(),
            is_duplicate: AtomicBool::new(false),
            waived_nodes: Mutex::default(),
            is_stranded: AtomicBool::new(false),
            is_leaving: AtomicBool::new(false),
            drains: AtomicUsize::new(0),
            running_calls: AtomicUsize::new(0),
            tasks: Mutex::default(),
        }))
    }

    /// Takes part in the cluster until [`Nodes::stop`]. `invalidate` is called for each change of
    /// the copy, to clear the caches, before any other node learns that this node has the change.
    pub fn start(self: &Arc<Self>, invalidate: Observer) {
        peers::register(self);
        duplicates::register(self);
        membership::register(self);
        status::register(self);
        let weak = Arc::downgrade(self);
        let observer: Observer = Box::new(move |applied| {
            invalidate(applied);
            if let Some(nodes) = weak.upgrade() {
                nodes.observe(applied);
            }
        });
        let replica = Arc::clone(&self.replica);
        let mut tasks = JoinSet::new();
        tasks.spawn(async move { replica.run(observer).await });
        tasks.spawn(listening::serve(Arc::clone(self)));
        tasks.spawn(peers::run(Arc::clone(self)));
        tasks.spawn(leases::run(Arc::clone(self)));
        tasks.spawn(duplicates::run(Arc::clone(self)));
        tasks.spawn(failsafe::run(Arc::clone(self)));
        tasks.spawn(addresses::run(Arc::clone(self)));
        tasks.spawn(health::compare_settings(Arc::clone(self)));
        tasks.spawn(election::run(Arc::clone(self)));
        tasks.spawn(membership::keep_enrolled(Arc::clone(self)));
        tasks.spawn(membership::mark_absent(Arc::clone(self)));
        tasks.spawn(upkeep::run(Arc::clone(self)));
        let nodes = Arc::clone(self);
        let running = strongroom_workers::spawn(async move {
            tasks.join_next().await;
            tracing::error!("a task of this node ended; restart the server");
            nodes.stop();
        });
        *locked(&self.tasks) = Some(running.abort_handle());
    }

    /// Ends the lease and all communication at once. Other nodes are not informed, so their changes
    /// wait until the lease would have expired.
    pub fn stop(&self) {
        self.stop_serving();
        self.replica.resign();
        if let Some(tasks) = locked(&self.tasks).take() {
            tasks.abort();
        }
        self.link.close();
    }

    /// Ends the lease for good. The node still answers other nodes.
    pub fn stop_serving(&self) {
        self.is_leaving.store(true, Ordering::SeqCst);
        self.end_lease();
    }

    /// Returns the store, whose commits go through the shared store.
    pub fn replica(&self) -> &Arc<Replica> {
        &self.replica
    }

    /// Returns this node's number.
    pub fn id(&self) -> NodeId {
        self.options.file.id
    }

    /// Returns the ID of the shared history, within which node numbers are unique.
    pub fn history(&self) -> [u8; 16] {
        self.options.file.history
    }

    /// Returns whether this node exchanges copies of audit logs with the others.
    pub fn copies_audit_log(&self) -> bool {
        self.options.copies_audit_log
    }

    /// Returns whether this node began the cluster, and so was not invited.
    ///
    /// Only that node can have been a single server before. A single server stores how far it has
    /// delivered its audit log, to CloudTrail trails for example, without naming the log. The
    /// delivery jobs use this function to decide whether such a stored position belongs to this
    /// node's log.
    pub fn is_first(&self) -> bool {
        !self.options.file.is_invited()
    }

    /// Returns this node's name. Unlike its number, the name stays the same when the cluster moves
    /// to another prefix in etcd.
    pub fn name(&self) -> &str {
        &self.options.name
    }

    /// Returns the node that made the last commit, which may no longer run.
    pub fn leader(&self) -> Option<NodeId> {
        self.replica.progress().leader
    }

    /// Returns the nodes that have joined and were not removed, this one included.
    pub fn members(&self) -> Vec<Member> {
        self.roster().joined().cloned().collect()
    }

    /// Returns the nodes that have joined but are not present. Reads that gather data from all
    /// nodes omit the data of these nodes.
    pub fn missing_members(&self) -> Vec<NodeId> {
        let is_missing = |it: &Member| it.has_joined() && it.state != MemberState::Present;
        let missing = self.members().into_iter().filter(is_missing);
        missing.map(|member| member.id).collect()
    }

    /// Returns the index of the last commit that the copy and its caches have.
    pub(crate) fn index(&self) -> u64 {
        self.view.borrow().position.index
    }

    /// Returns the term of the last commit that the copy and its caches have. Code that keeps a
    /// count in memory, such as the number of keys for a quota, notes the term with it. When the
    /// term changes, another leader may have changed the records, so the code counts again.
    pub fn term(&self) -> u64 {
        self.view.borrow().position.term
    }

    /// Returns permission to make changes, if this node is the leader and holds a lease that etcd
    /// has confirmed.
    pub fn lead(&self) -> Option<Lead> {
        // Clone `leads` before the check. This node stands for election only while no clone exists,
        // so the count must already include a `Lead` that is about to be returned.
        let _owner = Some(Arc::clone(&self.leads));
        (self.replica.progress().is_leading && self.is_confirmed()).then_some(Lead { _owner })
    }

    /// Returns a receiver that gets the index of each change of the copy that may have touched
    /// `table`.
    pub fn changes(&self, table: Table) -> watch::Receiver<u64> {
        locked(&self.tables).entry(table).or_default().subscribe()
    }

    /// Returns this node's membership status, which `strongroom move` needs, or `None` if it is not
    /// yet known.
    pub fn standing(&self) -> Option<Standing> {
        use MemberState::{Removed, Retired};
        let roster = self.roster();
        if (roster.member(self.id())).is_some_and(|own| matches!(own.state, Removed | Retired)) {
            Some(Standing::Removed)
        } else if self.is_stranded.load(Ordering::Relaxed) {
            Some(Standing::Stranded)
        } else {
            self.is_confirmed().then_some(Standing::Member)
        }
    }

    /// Returns the version of `hsm.seal` that all nodes must have, if this node has a different
    /// version.
    pub(crate) fn missing_seal(&self) -> Option<SealVersion> {
        let view = self.view.borrow();
        view.roster.seal.filter(|_| !view.has_seal())
    }

    /// Notes that the key process has loaded `seal`.
    pub(crate) fn set_seal(&self, seal: SealVersion) {
        self.view.send_modify(|view| view.seal = seal);
    }

    fn roster(&self) -> Arc<Roster> {
        Arc::clone(&self.view.borrow().roster)
    }

    fn now(&self) -> Instant {
        self.env.clock.monotonic()
    }

    /// Returns whether this node holds a lease that etcd has confirmed.
    fn is_confirmed(&self) -> bool {
        self.check_lease() && self.can_witness()
    }

    /// Lengthens `wait`, a timeout that involves etcd, in proportion to this node's lease if the
    /// lease is longer than five seconds.
    fn scaled(&self, wait: Duration) -> Duration {
        scale_to_lease(wait, self.options.lease)
    }

    fn observe(&self, applied: &Applied<'_>) {
        let roster = applied.touches(Table::Nodes).then(|| {
            Roster::read(self.replica.records()).unwrap_or_else(|error| {
                tracing::error!(%error, "the list of nodes cannot be read");
                // Keep the last readable roster, without this node. This node then gets no lease,
                // but its changes still wait for the other nodes.
                let mut roster = Roster::clone(&self.roster());
                roster.members.retain(|member| member.id != self.id());
                roster
            })
        });
        let own = roster.as_ref().map(|roster| roster.member(self.id()));
        let has_left = own.is_some_and(|own| {
            !own.is_some_and(|own| matches!(own.state, MemberState::Present | MemberState::Absent))
        });
        self.view.send_modify(|view| {
            // Before this node acknowledges the change, it waits for each node that lacks the
            // change, but at most until one lease after `now`. Such a node can renew its lease from
            // any reply in which this node reports its previous position (see `failsafe.rs`). So no
            // such reply may be made after `now`. Replies read the position from `view`, and the
            // time is therefore read under the view's lock.
            let now = self.now();
            view.advance(applied, now);
            if let Some(roster) = roster {
                view.set_roster(roster, now);
            }
        });
        if has_left {
            self.end_lease();
        }
        for (table, changes) in &*locked(&self.tables) {
            if applied.touches(*table) {
                changes.send_replace(applied.position.index);
            }
        }
    }
}
