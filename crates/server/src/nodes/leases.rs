//! Renews this node's lease. It runs from the moment a confirmation was sent, and only once the
//! copy has every commit that etcd or any other node had reported by then.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_store::replica::{Confirmation, Fault, Position, Relation};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::files::FIRST_NODE;
use super::status::Problem;
use super::{MemberState, Nodes};

const CONFIRM_INTERVAL: Duration = Duration::from_millis(500);
/// The interval while this node has no lease.
const WAITING_INTERVAL: Duration = Duration::from_millis(100);
/// Leaves time to try each of three members of etcd within one lease.
const CONFIRM_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long a confirmation waits for the copy to reach it.
const APPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// The right to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lease {
    /// When it ends, on the monotonic clock.
    pub(crate) until: Instant,
    /// It covers whoever has all commits up to this index, as the copy does.
    pub(crate) index: u64,
}

impl Lease {
    pub(super) const NONE: Self = Self {
        until: Instant(Duration::ZERO),
        index: 0,
    };
}

pub(super) async fn run(nodes: Arc<Nodes>) {
    loop {
        let (soon, later) = (sleep(WAITING_INTERVAL), sleep(CONFIRM_INTERVAL));
        let sent = nodes.now();
        let confirmed = nodes.confirm().await;
        if let Ok(confirmation) = &confirmed {
            nodes.renew(sent, confirmation.position.index);
        }
        let is_lasting = confirmed.as_ref().is_err_and(|problem| problem.is_lasting);
        if is_lasting {
            nodes.replica.resign();
        }
        (nodes.confirmation).send_replace(confirmed.as_ref().ok().copied());
        nodes.set_problem(|problems| &mut problems.store, confirmed.err());
        match is_lasting || nodes.check_lease() {
            true => later.await,
            false => soon.await,
        }
    }
}

impl Nodes {
    /// Returns whether this node may serve. If so, its copy and caches have every change that any
    /// node has acknowledged.
    pub(crate) fn check_lease(&self) -> bool {
        self.now().0 < Duration::from_nanos(self.lease_end.load(Ordering::Acquire))
    }

    /// Follows the lease.
    pub(crate) fn lease(&self) -> watch::Receiver<Lease> {
        self.lease.subscribe()
    }

    pub(super) fn end_lease(&self) {
        self.lease.send_modify(|lease| {
            self.lease_end.store(0, Ordering::Release);
            *lease = Lease::NONE;
        });
    }

    /// Checks the copy against etcd and against the other nodes.
    async fn confirm(&self) -> Result<Confirmation, Problem> {
        let reported = self.reported_positions()?;
        let confirmed = timeout(CONFIRM_TIMEOUT, self.replica.confirm()).await;
        let confirmation = match confirmed {
            Ok(Err(Fault::Empty)) if self.id() == FIRST_NODE && self.index() == 0 => {
                self.found().await?;
                return Err(Problem::passing("the cluster is being created"));
            }
            // Whoever moved the store may already be making changes.
            Ok(Err(Fault::Moved)) => {
                self.end_lease();
                return Err(Fault::Moved.into());
            }
            Ok(confirmed) => confirmed?,
            Err(_) => {
                return Err(Problem::passing(
                    "etcd does not answer; check that a majority of its members run, and that this node reaches them",
                ));
            }
        };
        if !self.reach(confirmation.position.index, APPLY_TIMEOUT).await {
            return Err(self.explain_lag());
        }
        for (name, position) in reported {
            let relation = self.replica.relation_to(position);
            if position.index > confirmation.position.index || relation == Relation::Diverged {
                return Err(Problem::lasting(format!(
                    "node {name} has changes that etcd lacks, as after restoring a snapshot; stop \
                     all nodes and run `strongroom move --abandon-etcd --to etcd://…` with an \
                     unused prefix on node {name}"
                )));
            }
        }
        Ok(confirmation)
    }

    /// Returns the position that each other member has reported, by name.
    fn reported_positions(&self) -> Result<Vec<(String, Position)>, Problem> {
        let roster = self.roster();
        let peers = self.peers.borrow();
        let others = roster.joined().filter(|member| member.id != self.id());
        let reported = others.map(|member| {
            let peer = peers.get(&member.id).copied().unwrap_or_default();
            // Before its first lease, a node asks everyone whether etcd is showing it the past.
            (peer.was_asked || self.check_lease())
                .then(|| (member.name.clone(), peer.position))
                .ok_or_else(|| Problem::passing("the other nodes have not been asked yet"))
        });
        reported.collect()
    }

    fn explain_lag(&self) -> Problem {
        match (self.replica.lag(), self.missing_seal()) {
            (Some(fault), _) => fault.into(),
            (None, Some(_)) => Problem::passing(
                "this node lacks the current hsm.seal; if this lasts, copy it from another node",
            ),
            (None, None) => Problem::passing("this node is catching up with etcd"),
        }
    }

    fn renew(&self, sent: Instant, index: u64) {
        // Under the lock of the lease, so that no renewal follows the end of it.
        self.lease.send_if_modified(|lease| {
            let roster = self.roster();
            let own = roster
                .member(self.id())
                .filter(|own| own.state == MemberState::Present && own.key == self.keys.own.public);
            let Some(own) = own.filter(|_| !self.is_leaving.load(Ordering::SeqCst)) else {
                return false;
            };
            // Other nodes wait for as long as the roster says.
            let until = sent.0 + own.lease().min(self.options.lease);
            let nanos = u64::try_from(until.as_nanos()).unwrap_or(0);
            self.lease_end.store(nanos, Ordering::Release);
            (lease.until, lease.index) = (Instant(until), index);
            true
        });
    }
}
