//! The additional work of a server that is a node of a cluster. It opens its store as a replica,
//! and, while it is the leader, runs the tasks that only one node may run.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::access::managed_keys;
use strongroom_core::audit;
use strongroom_core::audit::audit_folder;
use strongroom_core::domain;
use strongroom_core::domain::distribution;
use strongroom_core::gathering;
use strongroom_core::key_process::Client;
use strongroom_core::key_process::anchor::AnchorError;
use strongroom_core::nodes::{Lease, Message, NodeId, NodeOptions, NodeParts, Nodes, files};
use strongroom_core::state::hold::MARKER_FILE;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::command::{Fit, GetStoreKeys};
use strongroom_service_cloudtrail::copies;
use strongroom_service_cloudtrail::delivery;
use strongroom_store::{Engine, SealedStore, StoreKeys, Table};
use tokio::sync::watch;

use super::readiness::CanServe;
use super::{Parts, Server, StartError, URGENT_FLUSH_TIME_MAX, key_process_failed, settle_within};
use crate::services::CATALOG;

/// How long the removal of a node waits for it to deliver its audit log.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a drained node waits for its removal before it serves again.
const REMOVAL_TIME_MAX: Duration = Duration::from_secs(15);

/// Asks a node that is about to be removed to store and deliver the data that only it has. The
/// reply is `true` on success.
#[derive(Encode, Decode)]
pub struct Drain;

impl Message for Drain {
    const KIND: &'static str = "drain";
    type Reply = bool;
}

/// The error for `anchor accept` on a node.
pub(super) const NO_ROLLBACK: &str = "a node's copy cannot be accepted, because it would differ \
    from the other nodes'; remove this node and join it again, or if it is the last one, run \
    `strongroom move --abandon-etcd --to sqlite` first";

/// Fails if a node would start on a restored or copied data folder, because it could join the
/// cluster that the folder was copied from.
///
/// The hold of a restored server therefore begins only on a single server, before any job has
/// started.
pub(super) fn refuse_copy(parts: &Parts) -> io::Result<()> {
    if parts.node.is_none() || !parts.folder.path().join(MARKER_FILE).try_exists()? {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "the file {MARKER_FILE} marks this data folder as a copy, which must first run as a single \
         server; run `strongroom move --abandon-etcd --to sqlite`, and remove the [cluster] tables"
    )))
}

impl Server {
    /// Returns the cluster, if this server is an unsealed node.
    pub fn nodes(&self) -> Option<Arc<Nodes>> {
        self.core()?.nodes().cloned()
    }

    /// Returns whether this server is a node, sealed or not.
    pub fn is_node(&self) -> bool {
        self.node.is_some()
    }

    /// Returns the address at which a new node finds the shared store.
    pub fn store_address(&self) -> Option<String> {
        let node = self.node.as_ref()?;
        Some(node.shared.current_address(&node.file.store))
    }

    /// Registers `handle` for messages of type `M` from other nodes. It answers them whenever
    /// this server is unsealed.
    pub fn handle<M: Message, F>(
        &self,
        handle: impl Fn(Arc<Self>, NodeId, M) -> F + Send + Sync + 'static,
    ) where
        M::Reply: Default,
        F: Future<Output = M::Reply> + Send + 'static,
    {
        let (Some(node), server) = (&self.node, self.itself.clone()) else {
            return;
        };
        node.handlers.set(move |sender, message| {
            let running = server.upgrade().map(|it| handle(it, sender, message));
            async move {
                match running {
                    Some(running) => running.await,
                    None => M::Reply::default(),
                }
            }
        });
    }

    /// Gives the empty store of an invited node its first anchor.
    pub(super) async fn anchor_if_invited(&self, client: &Client) -> Result<(), AnchorError> {
        if !self.node.as_ref().is_some_and(|it| it.file.is_invited())
            || !self.engine.scan(&[], None, 1)?.entries.is_empty()
            || self.store_anchor.show(client).await?.fit != Fit::AnchorMissing
        {
            return Ok(());
        }
        let (_, statement) = self.store_anchor.accept(client, 0).await?;
        self.store_anchor.attach_anchor(statement).await
    }

    /// Opens the anchored store as a replica, and returns its records.
    pub(super) async fn open_node(
        &self,
        options: &Arc<NodeOptions>,
    ) -> Result<(Arc<Nodes>, SealedStore), StartError> {
        let keys = || async {
            let keys = self.key_process.call(&GetStoreKeys {}).await;
            keys.map_err(key_process_failed)
        };
        let seal = distribution::load(&self.key_process, &self.folder).await;
        let own = keys().await?;
        let parts = NodeParts {
            env: self.env.clone(),
            folder: &self.folder,
            copy: Arc::clone(&self.engine),
            keys: StoreKeys {
                seal: own.seal,
                name: own.name,
            },
            root_key: own.anchor,
            seal: seal.map_err(StartError::Domain)?,
        };
        let nodes = Nodes::open(options, parts).map_err(StartError::Node)?;
        let replica: Arc<dyn Engine> = nodes.replica().clone();
        Ok((
            nodes,
            domain::sealed_store(keys().await?, replica, &self.env),
        ))
    }

    /// Joins `core` to the cluster, and registers the handlers for messages from other nodes.
    pub(super) fn start_node(&self, core: &Arc<Core>, nodes: &Arc<Nodes>) {
        core.records.join(nodes);
        managed_keys::register(core);
        gathering::register(core);
        self.backups.serve_nodes(core);
        for definition in CATALOG.definitions() {
            (definition.serve_nodes)(core);
        }
        self.handle(|server, _, stage: distribution::Stage| async move {
            Some(stage.store(&*server.nodes()?, &server.folder).await)
        });
        self.handle(|server, _, CanServe| async move { server.can_serve() });
        self.handle(|server, _, Drain| async move { server.drain().await });
        let weak = Arc::downgrade(core);
        strongroom_workers::spawn(follow_records(
            self.itself.clone(),
            weak.clone(),
            Watched::of(nodes),
        ));
        nodes.start(Box::new(move |applied| {
            if let Some(core) = weak.upgrade() {
                core.records.invalidate(applied);
            }
        }));
        self.running_node.store(Some(Arc::clone(nodes)));
    }

    /// Tells the other nodes that this one stops serving.
    pub(super) async fn leave_cluster(&self) {
        if let Some(nodes) = self.running_node.swap(None) {
            nodes.leave().await;
        }
    }

    /// Stops serving as a node at once.
    pub(super) fn stop_node(&self) {
        if let Some(nodes) = self.running_node.swap(None) {
            nodes.stop();
        }
    }

    async fn drain(&self) -> bool {
        let (Some(core), Some(nodes)) = (self.core(), self.nodes()) else {
            return false;
        };
        let draining = nodes.refuse_calls();
        let is_idle = nodes.wait_for_running_calls().await;
        let settled = settle_within(&core, URGENT_FLUSH_TIME_MAX).await;
        let delivered = match &self.delivery {
            Some(it) => delivery::drain(&core, it, &audit_folder(self.folder.path())).await,
            None => Ok(true),
        };
        copies::hand_over(&core).await;
        let weak = Arc::downgrade(&core);
        strongroom_workers::spawn(async move {
            tokio::time::sleep(REMOVAL_TIME_MAX).await;
            if let Some(core) = weak.upgrade() {
                copies::serve_again(&core).await;
            }
            drop(draining);
        });
        let is_delivered = settled.and(delivered).unwrap_or_else(|failure| {
            tracing::warn!(%failure, "not all of the audit log was delivered before the removal");
            false
        });
        is_idle && is_delivered
    }

    /// Prepares the records when this node becomes the leader, as a single server does at
    /// unsealing.
    async fn prepare_as_leader(&self, core: &Arc<Core>) {
        if let Err(error) = self.prepare(core, false).await {
            tracing::error!(%error, "the records could not be prepared");
        }
        self.follow_audit_keys(core).await;
    }

    async fn follow_audit_keys(&self, core: &Core) {
        let log = audit_folder(self.folder.path());
        if let Err(failure) =
            audit::keys::maintain_checkpoint_keys(core, &core.audit_keys, &log, &core.health).await
        {
            tracing::warn!(%failure, "the keys that sign the audit log cannot be read");
        }
    }
}

/// The changes in the cluster to which this node must react with more than the invalidation of a
/// cache.
struct Watched {
    lease: watch::Receiver<Lease>,
    roster: watch::Receiver<u64>,
    audit_keys: watch::Receiver<u64>,
    clock: watch::Receiver<u64>,
}

impl Watched {
    fn of(nodes: &Nodes) -> Self {
        let mut roster = nodes.changes(Table::Nodes);
        roster.mark_changed();
        Self {
            lease: nodes.lease(),
            roster,
            audit_keys: nodes.changes(Table::AuditKeys),
            clock: nodes.changes(Table::Clock),
        }
    }
}

/// Keeps this node's files and other uncached state in step with the cluster, until it is sealed.
async fn follow_records(server: Weak<Server>, core: Weak<Core>, mut watched: Watched) {
    let (mut is_prepared, mut noted) = (false, None);
    let mut noted_lease = None;
    loop {
        let changed = tokio::select! {
            changed = watched.lease.changed() => changed.map(|()| None),
            changed = watched.roster.changed() => changed.map(|()| None),
            changed = watched.audit_keys.changed() => changed.map(|()| Some(Table::AuditKeys)),
            changed = watched.clock.changed() => changed.map(|()| Some(Table::Clock)),
            () = tokio::time::sleep(distribution::RETRY_PAUSE) => Ok(None),
        };
        let (Ok(table), Some(server), Some(core)) = (changed, server.upgrade(), core.upgrade())
        else {
            return;
        };
        let Some(nodes) = core.nodes() else { return };
        let installed = distribution::install(&core, nodes, &server.folder).await;
        core.health
            .record_job("this node's hsm.seal", installed.as_ref().err());
        if let Err(error) = installed {
            tracing::error!(%error, "the new hsm.seal cannot be installed");
        }
        if let Some(standing) = nodes.standing().filter(|it| Some(*it) != noted) {
            // The standing is what `strongroom move` must know about this node, such as that it was
            // removed. If it cannot be written, the next round tries again.
            let written = standing.write(server.folder.path());
            core.health
                .record_job("this node's standing", written.as_ref().err());
            noted = written.is_ok().then_some(standing);
        }
        let lease = nodes.longest_other_lease();
        if noted_lease != Some(lease) {
            let written = files::write_other_lease(server.folder.path(), lease);
            core.health
                .record_job("this node's lease file", written.as_ref().err());
            noted_lease = written.is_ok().then_some(lease);
        }
        nodes.set_has_steady_clock(core.differing_clocks().is_none());
        nodes.set_has_room(core.has_disk_room());
        let lead = nodes.lead();
        // A node that does not lead normally adopts the leader's domain time only while it has a
        // lease. If its own clock is wrong, it adopts that time without a lease too, so that the
        // wrong clock does not become its domain time.
        let is_following = lead.is_none() && (nodes.check_lease() || nodes.is_clock_wrong());
        match table {
            Some(Table::AuditKeys) => server.follow_audit_keys(&core).await,
            // Only a node that `is_following` takes the clock record as the current time. Any other
            // node may be catching up, and read a record that is far behind.
            Some(Table::Clock) if is_following => core.follow_domain_time(),
            // Any other follower reloads domain time from the clock record, as it does at startup.
            // A node that has just joined would otherwise have only its own clock to go by.
            Some(Table::Clock) if lead.is_none() => core.reload_domain_time(),
            _ => {}
        }
        if lead.is_some() && !std::mem::replace(&mut is_prepared, true) {
            server.prepare_as_leader(&core).await;
        }
        is_prepared &= lead.is_some();
    }
}
