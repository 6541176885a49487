//! Renews this node's lease while etcd does not answer, or has lost its data.
//!
//! A node that holds a lease must have every change that was acknowledged to a client. Without
//! etcd, it relies on the other nodes, which each report the last commit in their copy of the
//! store. If none was ahead of this node at time T, the lease can run for one period from T:
//!
//! 1. Any change that this node lacks reached the other nodes after T.
//! 2. A node acknowledges a change only once this node has it too, or after waiting a whole lease
//!    period.
//! 3. So no change that this node lacks is acknowledged before the renewed lease ends.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strongroom_store::replica::Relation;
use tokio::time::sleep;

use super::peers::is_peer;
use super::status::Problem;
use super::{MemberState, NodeId, Nodes};
use crate::threads::sharded::locked;

const RENEW_INTERVAL: Duration = Duration::from_millis(200);

const OVERRIDE: &str = "run `strongroom node serve-read-only`";

pub(super) async fn run(nodes: Arc<Nodes>) {
    loop {
        sleep(RENEW_INTERVAL).await;
        let is_needed = nodes.is_store_silent.load(Ordering::SeqCst) && nodes.has_sought_original();
        let obstacle = is_needed.then(|| nodes.renew_from_peers().err()).flatten();
        // Once etcd answers again, the regular check against etcd reports any problem and its
        // remedy.
        let obstacle = obstacle.filter(|_| nodes.is_without_store());
        let problem = obstacle.map(Problem::transient);
        nodes.set_problem(|problems| &mut problems.failsafe, problem);
    }
}

impl Nodes {
    /// Returns whether this node has to do without etcd. That is so if etcd has lost its data, or
    /// if it does not answer and has not confirmed this node's copy within the last lease period.
    pub fn is_without_store(&self) -> bool {
        self.is_store_silent.load(Ordering::SeqCst)
            && (self.has_store_lost_data.load(Ordering::SeqCst) || !self.was_confirmed_lately())
    }

    /// Returns the nodes that could lead, this one included.
    pub fn possible_leaders(&self) -> Vec<(NodeId, String)> {
        let roster = self.roster();
        let members = roster.members.iter().filter(|member| is_peer(member));
        members.map(|it| (it.id, it.name.clone())).collect()
    }

    /// Lets this node serve without hearing from the nodes `missing`, until etcd answers. Those
    /// nodes may make changes that this node never sees.
    pub fn serve_read_only(&self, missing: BTreeSet<NodeId>) {
        *locked(&self.waived_nodes) = Some(missing);
    }

    /// Undoes [`Nodes::serve_read_only`], if it applies.
    pub fn end_read_only(&self) {
        if locked(&self.waived_nodes).take().is_some() {
            // The present lease may have been renewed only because of `serve_read_only`: without
            // the answers of some nodes, or while the roster did not mark this node as present. A
            // leader does not wait for such a lease to expire before it acknowledges a change, so
            // end the lease now.
            self.end_lease();
        }
    }

    /// Notes whether etcd has just failed to answer. An answer ends [`Nodes::serve_read_only`].
    pub(super) fn set_store_silent(&self, is_silent: bool) {
        self.is_store_silent.store(is_silent, Ordering::SeqCst);
        if !is_silent {
            self.has_store_lost_data.store(false, Ordering::SeqCst);
            self.end_read_only();
        }
    }

    /// Renews the lease from the other nodes' answers. The lease counts from the time of the last
    /// answer of the node that has been silent longest. The error says what prevents a renewal.
    fn renew_from_peers(&self) -> Result<(), String> {
        // The lock is held until the lease is renewed, so that a renewal that relies on
        // `serve_read_only` cannot take effect after `end_read_only` has ended the lease.
        let waived_nodes = locked(&self.waived_nodes);
        if !self.options.serves_without_store && waived_nodes.is_none() {
            return Err(format!(
                "[cluster] serve_without_etcd is off; repair etcd, or {OVERRIDE}"
            ));
        }
        let (index, roster, has_seal) = {
            let view = self.view.borrow();
            (
                view.position.index,
                Arc::clone(&view.roster),
                view.has_seal(),
            )
        };
        let own = roster.member(self.id()).filter(|own| own.has_joined());
        let Some(own) = own.filter(|_| has_seal) else {
            return Err("this node has no complete copy of the store; repair etcd".to_owned());
        };
        let (mut oldest, mut silent) = (Some(self.now()), Vec::new());
        let others = roster.members.iter().filter(|it| it.id != self.id());
        for member in others.filter(|member| is_peer(member)) {
            let peer = self.peer(member.id);
            let relation = self.replica.relation_to(peer.position);
            if peer.position.index > index || relation == Relation::Diverged {
                return Err(format!(
                    "node {} has changes that this node lacks; repair etcd, and use that node meanwhile",
                    member.name
                ));
            }
            if waived_nodes
                .as_ref()
                .is_some_and(|it| it.contains(&member.id))
            {
                continue;
            }
            oldest = oldest.min(peer.last_answer);
            if self.is_silent(&peer) {
                silent.push(member.name.as_str());
            }
        }
        // A leader waits only for the nodes that the roster marks as present before it acknowledges
        // a change. In any other state, this node could therefore miss an acknowledged change.
        if own.state != MemberState::Present && waived_nodes.is_none() {
            return Err(format!(
                "this node was stopped or absent when etcd failed; repair etcd, or {OVERRIDE}"
            ));
        }
        if !silent.is_empty() {
            return Err(format!(
                "without etcd all nodes must answer, and these do not: {}; start and unseal them, \
                 or if they are lost, {OVERRIDE}",
                silent.join(", ")
            ));
        }
        if let Some(oldest) = oldest {
            self.extend_lease(oldest, index, |own| {
                own.state == MemberState::Present || waived_nodes.is_some() && own.has_joined()
            });
        }
        Ok(())
    }
}
