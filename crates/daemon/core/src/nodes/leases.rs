//! Renews this node's lease: its right to serve. A renewal in this module needs a *confirmation*, a
//! read of the last commit from etcd. The lease counts from the moment when that read was sent. It
//! is granted only once this node's copy of the store has every commit that etcd or any other node
//! had reported by then. [`super::failsafe`] renews the lease while etcd does not answer.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_base::Instant;
use strongroom_store::replica::{Confirmation, Fault, Relation};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::duplicates::DUPLICATE;
use super::files::FIRST_NODE;
use super::peers::Peer;
use super::status::Problem;
use super::{Member, MemberState, Nodes};

const CONFIRM_INTERVAL: Duration = Duration::from_millis(500);
/// The interval between confirmations while this node has no lease.
const WAITING_INTERVAL: Duration = Duration::from_millis(100);
/// The time limit of one confirmation. It leaves time to try each of three members of etcd within
/// one lease.
pub(super) const CONFIRM_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long to wait for the copy to apply the commit that a confirmation reported.
const APPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the node keeps reporting that something other than a node has altered records in etcd.
/// The leader restores them so quickly that monitoring would otherwise miss the alteration.
const ALTERED_NOTICE: Duration = Duration::from_secs(60 * 60);

const ALTERED: &str = "records in etcd were changed by something other than a node; find out who \
    else can write to this prefix; the leader restores them, and this notice ends after an hour";

/// The right to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    /// When it ends, on the monotonic clock.
    pub until: Instant,
    /// The commit that a reader of the store must have applied in order to rely on this lease, by
    /// its index. This node's copy of the store has already applied it.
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
        let confirmed = nodes.confirm(sent).await;
        if let Ok(confirmation) = &confirmed {
            nodes.is_stranded.store(false, Ordering::Relaxed);
            nodes.set_store_silent(false);
            nodes.extend_lease(sent, confirmation.position.index, |own| {
                own.state == MemberState::Present && nodes.is_established.load(Ordering::SeqCst)
            });
        }
        let is_lasting = confirmed.as_ref().is_err_and(|problem| problem.is_lasting);
        if is_lasting {
            nodes.replica.resign();
        }
        (nodes.confirmation).send_replace(confirmed.as_ref().ok().copied());
        nodes.set_problem(|problems| &mut problems.store, confirmed.err());
        let is_altered = nodes.replica.was_altered_within(ALTERED_NOTICE);
        let altered = is_altered.then(|| Problem::lasting(ALTERED));
        nodes.set_problem(|problems| &mut problems.rows, altered);
        match is_lasting || nodes.check_lease() {
            true => later.await,
            false => soon.await,
        }
    }
}

impl Nodes {
    /// Returns whether this node may serve. If so, its copy and caches have every change that any
    /// node has acknowledged.
    pub fn check_lease(&self) -> bool {
        self.now().0 < Duration::from_nanos(self.lease_end.load(Ordering::Acquire))
    }

    /// Returns a receiver that observes changes to the lease.
    pub fn lease(&self) -> watch::Receiver<Lease> {
        self.lease.subscribe()
    }

    pub(super) fn end_lease(&self) {
        self.lease.send_modify(|lease| {
            self.lease_end.store(0, Ordering::Release);
            *lease = Lease::NONE;
        });
    }

    /// Checks the copy against etcd and against the other nodes.
    async fn confirm(&self, sent: Instant) -> Result<Confirmation, Problem> {
        if self.is_duplicate() {
            self.set_store_silent(false);
            return Err(Problem::lasting(DUPLICATE));
        }
        let peers = self.known_peers();
        let confirmed = timeout(self.scaled(CONFIRM_TIMEOUT), self.replica.confirm()).await;
        let confirmation = match confirmed {
            Ok(Err(Fault::Empty)) if self.id() == FIRST_NODE && self.index() == 0 => {
                self.create_cluster().await?;
                return Err(Problem::transient("the cluster is being created"));
            }
            // The store was moved out of this prefix in etcd. The server that moved it may already
            // be making changes that this node cannot see, so the lease ends at once.
            Ok(Err(Fault::Moved)) => {
                self.set_store_silent(false);
                self.end_lease();
                return Err(Fault::Moved.into());
            }
            Ok(Err(fault @ Fault::Shared(_))) => {
                self.set_store_silent(true);
                return Err(fault.into());
            }
            // An etcd that is empty, foreign or rolled back cannot reveal changes that the copy
            // lacks, so it is treated as unreachable.
            Ok(Err(fault @ (Fault::Empty | Fault::Foreign | Fault::RolledBack { .. })))
                if self.index() > 0 =>
            {
                self.has_store_lost_data.store(true, Ordering::SeqCst);
                self.set_store_silent(true);
                return Err(self.note_fault(fault));
            }
            Ok(Err(fault)) => {
                self.set_store_silent(false);
                return Err(self.note_fault(fault));
            }
            Ok(Ok(confirmation)) => confirmation,
            Err(_) => {
                self.set_store_silent(true);
                return Err(Problem::transient(
                    "etcd is not responding; check that a majority of its members are running, and that this node can reach them",
                ));
            }
        };
        let time_max = self.scaled(APPLY_TIMEOUT);
        if !self.reach(confirmation.position.index, time_max).await {
            self.set_store_silent(false);
            return Err(self.explain_lag());
        }
        for (Member { name, .. }, Peer { position, .. }) in &peers {
            let relation = self.replica.relation_to(*position);
            if position.index > confirmation.position.index || relation == Relation::Diverged {
                self.set_store_silent(false);
                return Err(Problem::history_lost(format!(
                    "node {name} has changes that etcd lacks, as after restoring a snapshot; stop \
                     all nodes, keep their data folders, and run `strongroom move --abandon-etcd \
                     --to etcd://…` with an unused prefix on node {name}, which drops any changes \
                     made since the restore"
                )));
            }
        }
        self.has_store_lost_data.store(false, Ordering::SeqCst);
        self.check_ownership(confirmation.owner, sent).await?;
        self.check_witnesses(&peers)?;
        Ok(confirmation)
    }

    /// Returns each other member, with its last known state.
    fn known_peers(&self) -> Vec<(Member, Peer)> {
        let roster = self.roster();
        let others = roster.joined().filter(|member| member.id != self.id());
        others.map(|it| (it.clone(), self.peer(it.id))).collect()
    }

    /// Marks this node as stranded if `fault` proves that etcd has lost commits that the copy has.
    fn note_fault(&self, fault: Fault) -> Problem {
        if matches!(fault, Fault::Diverged | Fault::RolledBack { .. }) {
            self.is_stranded.store(true, Ordering::Relaxed);
        }
        fault.into()
    }

    fn explain_lag(&self) -> Problem {
        match (self.replica.lag(), self.missing_seal()) {
            (Some(fault), _) => self.note_fault(fault),
            (None, Some(_)) => Problem::transient(
                "this node lacks the current hsm.seal; if this persists, copy it from another node, \
                 and restart with the secret of a current slot",
            ),
            (None, None) => Problem::transient("this node is catching up with etcd"),
        }
    }

    /// Returns whether nothing in this node's own condition forbids it to begin a lease or to
    /// become the leader. The caller must also check etcd and the roster.
    pub(super) fn may_act(&self) -> bool {
        !self.is_leaving.load(Ordering::SeqCst) && !self.is_clock_wrong() && !self.is_duplicate()
    }

    /// Extends the lease, counting from `since`: a time at which no commit after `index` had
    /// reached any node.
    pub(super) fn extend_lease(
        &self,
        since: Instant,
        index: u64,
        is_eligible: impl FnOnce(&Member) -> bool,
    ) {
        // This holds the lease's lock, so that a renewal cannot race with `end_lease`.
        self.lease.send_if_modified(|lease| {
            let roster = self.roster();
            let own = roster.member(self.id());
            let own = own.filter(|own| own.key == self.keys.own.public && is_eligible(own));
            let Some(own) = own.filter(|_| self.may_act()) else {
                return false;
            };
            // Use the shorter of the configured and the roster's lease duration, because other
            // nodes wait only for the duration that the roster records.
            let until = Instant(since.0 + own.lease().min(self.options.lease));
            if until <= lease.until {
                return false;
            }
            let nanos = u64::try_from(until.0.as_nanos()).unwrap_or(0);
            self.lease_end.store(nanos, Ordering::Release);
            (lease.until, lease.index) = (until, index);
            true
        });
    }
}
