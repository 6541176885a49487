//! The roster: the list of nodes. It is a single record of the store, so that every change to it
//! has a place in the order of the store's commits.

use std::io;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_store::replica::NodeId;
use strongroom_store::{Commit, Expect, Name, SealedStore, StoreError, Table, Transaction};

const FORMAT: u8 = 1;
/// The most nodes and open invitations.
pub(super) const MEMBERS_MAX: usize = 32;
/// The most removed nodes that are remembered, so that they can still learn of their removal.
const RETIRED_MAX: usize = 64;

/// The lifecycle state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum MemberState {
    /// It has an invitation, and has not used it.
    #[n(0)]
    Invited,
    /// It may renew its lease, so changes wait for it.
    #[n(1)]
    Present,
    /// It may not renew its lease, but may still hold one.
    #[n(2)]
    Absent,
    /// It holds no lease. It may come back.
    #[n(3)]
    Left,
    /// An operator removed it, but it may still hold a lease.
    #[n(4)]
    Removed,
    /// It was removed and holds no lease.
    #[n(5)]
    Retired,
}

/// One node.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Member {
    #[n(0)]
    pub id: NodeId,
    /// `invitation:ID` or `joining:NAME` until it has joined.
    #[n(1)]
    pub name: String,
    /// The `HOST:PORT` at which other nodes connect to it.
    #[n(2)]
    pub(crate) address: String,
    #[n(3)]
    pub zone: Option<String>,
    #[n(4)]
    pub state: MemberState,
    /// Counts the changes of `state`, so that a node notices a change even if it missed the commits
    /// and `state` is back at its former value.
    #[n(5)]
    pub(super) state_changes: u64,
    /// The longest lease that the node may hold.
    #[n(6)]
    pub(crate) lease_millis: u32,
    /// The SubjectPublicKeyInfo of the key with which the node authenticates to other nodes. Until
    /// it has joined, that is the key of its invitation.
    #[cbor(n(7), with = "minicbor::bytes")]
    pub(super) key: Vec<u8>,
    /// When its invitation expires, in milliseconds since the epoch.
    #[n(8)]
    pub(super) expires: Option<i64>,
}

/// Identifies one `hsm.seal`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SealVersion {
    /// The SHA-256 of the file.
    #[cbor(n(0), with = "minicbor::bytes")]
    pub(crate) digest: [u8; 32],
}

/// All nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Roster {
    #[n(0)]
    pub(super) members: Vec<Member>,
    /// The highest number that a node was ever given.
    #[n(1)]
    pub(super) last_id: NodeId,
    /// The `hsm.seal` that every node must have before it serves.
    #[n(2)]
    pub(super) seal: Option<SealVersion>,
    /// The IDs of the join credentials that were revoked, oldest first.
    #[n(3)]
    pub(super) revoked: Option<Vec<String>>,
}

impl Member {
    pub(super) fn lease(&self) -> Duration {
        Duration::from_millis(self.lease_millis.into())
    }

    /// Returns whether it has joined and was not removed.
    pub(super) fn has_joined(&self) -> bool {
        use MemberState::{Absent, Left, Present};
        matches!(self.state, Present | Absent | Left)
    }

    /// Returns whether it may be serving.
    pub(super) fn may_hold_lease(&self) -> bool {
        use MemberState::{Absent, Present, Removed};
        matches!(self.state, Present | Absent | Removed)
    }

    pub(super) fn set_state(&mut self, state: MemberState) {
        self.state_changes += u64::from(self.state != state);
        self.state = state;
    }
}

impl Roster {
    pub(super) fn read(records: &SealedStore) -> io::Result<Self> {
        let record = records.get(&name()).map_err(io::Error::other)?;
        record.map_or(Ok(Self::default()), |it| Self::from_bytes(&it.bytes))
    }

    /// Returns the commit that stores this roster in place of the present one.
    pub(super) fn replacement(&self, records: &SealedStore) -> Result<Commit, StoreError> {
        let old = records.get(&name())?;
        let expect = old.map_or(Expect::Absent, |old| Expect::At(old.version));
        records.seal_transaction(Transaction::new().put(name(), expect, self.to_bytes()))
    }

    pub(super) fn member(&self, id: NodeId) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    pub(super) fn member_mut(&mut self, id: NodeId) -> Option<&mut Member> {
        self.members.iter_mut().find(|member| member.id == id)
    }

    pub(super) fn with_key(&self, key: &[u8]) -> Option<&Member> {
        self.members.iter().find(|member| member.key == key)
    }

    pub(super) fn joined(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.has_joined())
    }

    /// Returns whether `next` may replace this roster.
    ///
    /// The commit of `next` can take effect arbitrarily late, and a present node can renew its
    /// lease until then. So each node that is present now must keep a state in which it may hold a
    /// lease, and commits wait for it. A node that keeps such a state must not get a shorter lease.
    pub(super) fn may_become(&self, next: &Self) -> bool {
        let mut holders = self.members.iter().filter(|it| it.may_hold_lease());
        holders.all(|old| match next.member(old.id) {
            Some(new) if new.may_hold_lease() => new.lease_millis >= old.lease_millis,
            _ => old.state != MemberState::Present,
        })
    }

    /// Drops the invitations that have expired by `now`, and the oldest retired nodes beyond
    /// [`RETIRED_MAX`].
    pub(super) fn prune(&mut self, now: i64) {
        let is_retired = |member: &Member| member.state == MemberState::Retired;
        let retired = self.members.iter().filter(|it| is_retired(it)).count();
        let mut surplus = RETIRED_MAX..retired;
        self.members.retain(|member| match is_retired(member) {
            true => surplus.next().is_none(),
            false => member.expires.is_none_or(|expires| now < expires),
        });
    }

    fn to_bytes(&self) -> Vec<u8> {
        [vec![FORMAT], super::messages::encode(self)].concat()
    }

    fn from_bytes(bytes: &[u8]) -> io::Result<Self> {
        let body = bytes.strip_prefix(&[FORMAT]);
        let roster = body.and_then(|body| minicbor::decode(body).ok());
        roster.ok_or_else(|| io::Error::other("a newer version wrote the list of nodes; upgrade"))
    }
}

fn name() -> Name {
    Name::new(Table::Nodes, &[])
}

#[cfg(test)]
mod tests {
    use strongroom_base::hex;

    use super::*;

    fn member(id: NodeId, state: MemberState, expires: Option<i64>) -> Member {
        Member {
            id,
            name: "a".into(),
            address: "h:1".into(),
            zone: None,
            state,
            state_changes: 3,
            lease_millis: 5000,
            key: vec![9],
            expires,
        }
    }

    #[test]
    fn a_roster_has_fixed_bytes() {
        let roster = Roster {
            members: vec![member(2, MemberState::Present, None)],
            last_id: 4,
            seal: Some(SealVersion { digest: [7; 32] }),
            revoked: None,
        };
        let digest = "07".repeat(32);
        let expected = format!("0183818802616163683a31f60103191388410904815820{digest}");
        assert_eq!(hex::encode(&roster.to_bytes()), expected);
        assert_eq!(Roster::from_bytes(&roster.to_bytes()).unwrap(), roster);
    }

    #[test]
    fn pruning_drops_expired_invitations_and_the_oldest_retired_nodes() {
        let retired = (10..=74).map(|id| member(id, MemberState::Retired, None));
        let mut roster = Roster::default();
        roster.members.extend([
            member(1, MemberState::Left, None),
            member(2, MemberState::Invited, Some(100)),
            member(3, MemberState::Invited, Some(101)),
        ]);
        roster.members.extend(retired);
        roster.prune(100);
        let kept: Vec<_> = roster.members.iter().map(|member| member.id).collect();
        assert_eq!(kept, [1, 3].into_iter().chain(11..=74).collect::<Vec<_>>());
    }
}
