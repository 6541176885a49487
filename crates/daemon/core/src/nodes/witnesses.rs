//! The check with other nodes that a node must pass before it serves or leads, after its start or
//! after losing contact with etcd. An etcd that was restored from a snapshot looks consistent to a
//! node that missed the lost commits, so etcd's confirmation of the node's copy is not enough.
//!
//! The nodes that answer are its *witnesses*. A node that has passed the check is *established*.

use std::sync::atomic::Ordering;

use super::peers::Peer;
use super::status::Problem;
use super::{Member, MemberState, Nodes};
use crate::threads::sharded::locked;

impl Nodes {
    /// Skips the check with other nodes, provided that etcd has lately confirmed that this node's
    /// copy of the store is current. Returns whether this ended a wait for other nodes.
    pub fn resume_alone(&self) -> bool {
        self.was_confirmed_lately() && !self.is_established.swap(true, Ordering::SeqCst)
    }

    /// Returns whether this node is established and etcd has confirmed its copy lately, so that
    /// other nodes can rely on it as a witness.
    pub(super) fn can_witness(&self) -> bool {
        self.is_established.load(Ordering::SeqCst) && self.was_confirmed_lately()
    }

    pub(super) fn was_confirmed_lately(&self) -> bool {
        let last = *locked(&self.last_confirmed);
        last.is_some_and(|last| self.now().since(last) <= self.options.lease)
    }

    /// Notes that etcd has confirmed this node's copy of the store.
    ///
    /// If the previous confirmation is more than a lease ago, etcd may have been restored
    /// meanwhile. The other nodes' earlier answers are then discarded, and this function fails.
    fn note_confirmation(&self) -> Result<(), Problem> {
        let now = self.now();
        let last = *locked(&self.last_confirmed);
        let has_gap = last.is_some_and(|last| now.since(last) > self.options.lease);
        if has_gap {
            self.is_established.store(false, Ordering::SeqCst);
            self.peers.send_modify(|peers| {
                for peer in peers.values_mut() {
                    (peer.has_answered, peer.is_established) = (false, false);
                }
            });
        }
        *locked(&self.last_confirmed) = Some(now);
        match has_gap {
            true => Err(Problem::transient(
                "checking again with the other nodes that etcd has lost no changes",
            )),
            false => Ok(()),
        }
    }

    /// Succeeds once every other node has been asked, and either an established node has answered,
    /// or the answering nodes and this node form a majority of the present nodes. `peers` is the
    /// other nodes' state from before etcd last confirmed the copy.
    pub(super) fn check_witnesses(&self, peers: &[(Member, Peer)]) -> Result<(), Problem> {
        self.note_confirmation()?;
        let roster = self.roster();
        // A node that is not a member skips the check: it can neither serve nor lead, and no other
        // node would answer it.
        let is_member = roster
            .member(self.id())
            .is_some_and(|own| own.has_joined() && own.key == self.keys.own.public);
        if !is_member || self.is_established.load(Ordering::SeqCst) {
            return Ok(());
        }
        let others = roster.joined().filter(|member| member.id != self.id());
        let known = |member: &Member| peers.iter().find(|it| it.0.id == member.id).map(|it| it.1);
        let others: Vec<_> = others
            .map(|it| (it, known(it).unwrap_or_default()))
            .collect();
        let present = others
            .iter()
            .filter(|(it, _)| it.state == MemberState::Present);
        let (answered, silent): (Vec<_>, Vec<_>) = present.partition(|(_, it)| it.has_answered);
        let has_witnesses =
            others.iter().any(|(_, it)| it.is_established) || answered.len() + 1 > silent.len();
        // Ask every node first, because even a node that the majority does not need may know of
        // lost commits.
        if others.iter().any(|(_, peer)| !peer.was_asked) {
            return Err(Problem::transient(
                "the other nodes have not been contacted yet",
            ));
        }
        if has_witnesses {
            self.is_established.store(true, Ordering::SeqCst);
            return Ok(());
        }
        let names: Vec<_> = silent.iter().map(|(it, _)| it.name.as_str()).collect();
        Err(Problem::transient(format!(
            "only other nodes can confirm that etcd has lost no changes, and these do not respond: \
             {}; start and unseal them, or if they are gone and etcd was not restored from a \
             snapshot, run `strongroom node resume`",
            names.join(", ")
        )))
    }
}
