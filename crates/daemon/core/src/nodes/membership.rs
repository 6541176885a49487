//! How nodes enter and leave the [`Roster`], the stored list of nodes. Only the leader changes the
//! roster, one change at a time. [`MemberState`] explains the states of a node, such as *present*
//! and *absent*.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_base::UnixMillis;
use strongroom_store::replica::{Fault, transfer};
use strongroom_store::{Commit, Engine, Outcome, StoreError};
use tokio::time::{sleep, timeout};

use super::files::{NodeFile, new_seed};
use super::link::LinkKey;
use super::peers::COMPARE_TIMEOUT;
use super::roster::{MEMBERS_MAX, Roster};
use super::status::Problem;
use super::{Member, MemberState, Message, NodeId, Nodes, SealVersion};

/// How long an invitation can be used.
const INVITATION_TIME: Duration = Duration::from_secs(24 * 60 * 60);
/// A node that has not kept up for this long is marked absent.
const SILENCE_MAX: Duration = Duration::from_secs(2);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The pause after the leader has refused this node.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);
/// How long a graceful shutdown tries to notify the other nodes.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);
/// The name prefix of an invitation that was obtained with a join credential, the shared secret
/// with which a new node can request its own invitation.
const JOINING: &str = "joining:";
/// The most revoked join credentials that are remembered.
const REVOKED_MAX: usize = 1000;

/// A node that asks for an invitation with a join credential.
#[derive(Clone, Copy)]
pub struct Joiner<'j> {
    /// Its name. Once admitted, it replaces a stopped node of that name.
    pub name: &'j str,
    /// The ID of its credential.
    pub credential: &'j str,
}

/// Asks the leader to mark the sender as present, with these settings.
#[derive(Clone, PartialEq, Encode, Decode)]
pub(super) struct Enroll {
    #[n(0)]
    name: String,
    #[n(1)]
    address: String,
    #[n(2)]
    zone: Option<String>,
    #[n(3)]
    lease_millis: u32,
    #[cbor(n(4), with = "minicbor::bytes")]
    key: Vec<u8>,
}

impl Message for Enroll {
    const KIND: &'static str = "enroll";
    /// The index of a commit by which the sender is present, or why the sender was refused. `None`
    /// if the receiver does not lead, or could not commit.
    type Reply = Option<Result<u64, String>>;
}

/// Informs the leader that the sender has ended its lease.
#[derive(Encode, Decode)]
struct Leave {
    /// The sender's [`Member::state_changes`], so that a delayed message has no effect after the
    /// node has rejoined.
    #[n(0)]
    state_changes: u64,
}

impl Message for Leave {
    const KIND: &'static str = "leave";
    /// The index of a commit by which the roster has the change. `None` if the receiver does not
    /// lead, or could not commit.
    type Reply = Option<u64>;
}

/// Why the roster was not changed.
pub enum Unchanged {
    /// The change is not allowed, for this reason.
    Refused(String),
    /// It could not be committed.
    Failed(StoreError),
}

impl From<StoreError> for Unchanged {
    fn from(error: StoreError) -> Self {
        Self::Failed(error)
    }
}

impl std::fmt::Display for Unchanged {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Refused(reason) => out.write_str(reason),
            Self::Failed(error) => error.fmt(out),
        }
    }
}

impl Leave {
    /// Moves `member` one step towards having left.
    ///
    /// A present node only becomes absent. Before this change is committed, the node could restart
    /// and get a new lease from the other nodes instead of etcd, and commits must still wait for
    /// that lease. Once the node sees that it is absent, it sends a second `Leave`.
    fn apply_to(&self, member: &mut Member) {
        match member.state {
            _ if member.state_changes != self.state_changes => {}
            MemberState::Present => member.set_state(MemberState::Absent),
            MemberState::Absent => member.set_state(MemberState::Left),
            _ => {}
        }
    }
}

impl Joiner<'_> {
    /// Validates the request, withdraws any earlier invitation for this node, and returns the new
    /// invitation's name.
    fn prepare_invitation(self, roster: &mut Roster) -> Result<String, String> {
        let mut revoked = roster.revoked.iter().flatten();
        if revoked.any(|id| id == self.credential) {
            return Err(
                "the join credential was revoked; put a new one into the file of every node"
                    .to_owned(),
            );
        }
        if (roster.joined()).any(|it| it.name == self.name && it.may_hold_lease()) {
            return Err(format!(
                "the cluster still waits for node {}; this node replaces it once it has stopped; \
                 if that is not intended, give this node another name",
                self.name
            ));
        }
        let name = format!("{JOINING}{}", self.name);
        roster.members.retain(|member| member.name != name);
        Ok(name)
    }
}

impl Enroll {
    /// Returns `member` with the settings of this enrollment, marked as present.
    fn applied_to(&self, member: &Member) -> Member {
        // Never shorten the recorded lease of a node that may hold one. The node may restart with
        // its former lease duration before its copy of the store has this change.
        let lease_millis = match member.may_hold_lease() {
            true => self.lease_millis.max(member.lease_millis),
            false => self.lease_millis,
        };
        let mut member = Member {
            name: self.name.clone(),
            address: self.address.clone(),
            zone: self.zone.clone(),
            lease_millis,
            key: self.key.clone(),
            expires: None,
            ..member.clone()
        };
        member.set_state(MemberState::Present);
        member
    }
}

pub(super) fn register(nodes: &Arc<Nodes>) {
    let weak = Arc::downgrade(nodes);
    nodes.handle(move |sender, enroll: Enroll| {
        let nodes = weak.upgrade();
        async move {
            let nodes = nodes.filter(|nodes| nodes.replica.progress().is_leading)?;
            match nodes.admit(sender, &enroll).await {
                Ok(()) => Some(Ok(nodes.index())),
                Err(Unchanged::Refused(reason)) => Some(Err(reason)),
                Err(Unchanged::Failed(_)) => None,
            }
        }
    });
    let weak = Arc::downgrade(nodes);
    nodes.handle(move |sender, leave: Leave| {
        let nodes = weak.upgrade();
        async move {
            let nodes = nodes?;
            let left = nodes.change_roster(|roster| {
                if let Some(member) = roster.member_mut(sender) {
                    leave.apply_to(member);
                }
                Ok(())
            });
            left.await.ok().map(|()| nodes.index())
        }
    });
}

/// Asks the leader to admit this node whenever the roster does not show it present as configured.
pub(super) async fn keep_enrolled(nodes: Arc<Nodes>) {
    let mut confirmations = nodes.confirmation.subscribe();
    while confirmations.changed().await.is_ok() {
        if confirmations.borrow().is_none() || nodes.is_leaving.load(Ordering::SeqCst) {
            continue;
        }
        let problem = nodes.enroll().await.err();
        let is_refused = problem.is_some();
        nodes.set_problem(|problems| &mut problems.membership, problem);
        if is_refused {
            sleep(REFUSED_PAUSE).await;
        }
    }
}

/// On the leader, marks silent nodes as absent, and records when their leases have ended.
pub(super) async fn mark_absent(nodes: Arc<Nodes>) {
    loop {
        sleep(CHECK_INTERVAL).await;
        if !nodes.replica.progress().is_leading {
            continue;
        }
        // A failure is ignored, because the next round or the next leader marks the nodes.
        let _marked = (nodes.change_roster(|roster| {
            for member in roster.members.iter_mut().filter(|it| it.id != nodes.id()) {
                member.set_state(nodes.next_state(member));
            }
            Ok(())
        }))
        .await;
    }
}

impl Nodes {
    /// Makes the cluster's first commit in etcd, with this node as the only member.
    pub(super) async fn create_cluster(&self) -> Result<(), Fault> {
        let invited = invited(self.id(), Vec::new(), None);
        let roster = Roster {
            members: vec![self.enrollment().applied_to(&invited)],
            last_id: self.id(),
            seal: Some(self.view.borrow().seal),
            // Revoked join credentials stay revoked when the cluster moves to another prefix in
            // etcd.
            revoked: Roster::read(self.replica.records()).map_or(None, |it| it.revoked),
        };
        let mut first = roster.replacement(self.replica.records())?;
        // After `init --unattended`, this is also the first commit of the store.
        if let Some(initial) = self.replica.records().initial_commit()? {
            first.writes.extend(initial.writes);
        }
        self.replica.begin_history(first).await.map(drop)
    }

    /// Adds an invitation, and returns the new node's file with the time when it expires.
    pub async fn invite(
        &self,
        joiner: Option<Joiner<'_>>,
    ) -> Result<(NodeFile, UnixMillis), Unchanged> {
        let seed = new_seed(&self.env);
        let key = LinkKey::from_seed(&seed).map_err(|it| Unchanged::Refused(it.to_string()))?;
        let now = self.env.clock.now();
        let expires = now.plus(INVITATION_TIME);
        let id = self.change_roster(|roster| {
            roster.prune(now.0);
            let name = joiner.map(|it| it.prepare_invitation(roster)).transpose()?;
            let counted = roster.members.iter();
            if counted.filter(|it| it.state != MemberState::Retired).count() >= MEMBERS_MAX {
                return Err(format!(
                    "a cluster has at most {MEMBERS_MAX} nodes and open invitations; remove one with `strongroom node remove`"
                ));
            }
            roster.last_id += 1;
            let mut member = invited(roster.last_id, key.public, Some(expires.0));
            member.name = name.unwrap_or(member.name);
            roster.members.push(member);
            Ok(roster.last_id)
        });
        let id = id.await?;
        let shared = &*self.options.shared;
        let opened = transfer::open_invitation(shared, id).await;
        opened.map_err(|error| Unchanged::Refused(error.to_string()))?;
        let file = (self.options.file).invited(id, self.replica.records(), seed.expose());
        Ok((file, expires))
    }

    /// Removes the node or invitation called `name`, and returns once that node no longer serves.
    ///
    /// `asking` is the node that received the command, and cannot remove itself. The audit record
    /// in `audit` is committed with the removal.
    pub async fn remove(&self, name: &str, asking: NodeId, audit: Commit) -> Result<(), Unchanged> {
        let removed = self.change_roster_with(audit, |roster| {
            let mut members = roster.members.iter_mut().filter(|it| it.name == name);
            let Some(member) = members.rfind(|it| it.has_joined() || it.expires.is_some()) else {
                let is_removed = roster.members.iter().any(|it| it.name == name);
                return is_removed.then_some(None).ok_or_else(|| {
                    format!("there is no node {name:?}; `strongroom status --all` lists the nodes")
                });
            };
            if member.id == asking {
                return Err(format!(
                    "{name} is this node; run the command on another one"
                ));
            }
            let invitation = member.expires.take().map(|_| member.id);
            member.set_state(match member.may_hold_lease() {
                true => MemberState::Removed,
                false => MemberState::Retired,
            });
            Ok(invitation)
        });
        if let Some(id) = removed.await? {
            // A failure is ignored: the roster already refuses the invitation, and closing it in
            // etcd only lets `strongroom join` fail earlier.
            let _closed = transfer::use_invitation(&*self.options.shared, id).await;
        }
        if !self
            .roster()
            .member(self.id())
            .is_some_and(Member::has_joined)
        {
            // This leader has removed itself. If the handover fails, another node takes over after
            // a pause.
            let _told = self.replica.hand_over().await;
        }
        self.settle().await;
        Ok(())
    }

    /// Refuses the join credential `id` from now on, and withdraws all unused invitations that were
    /// obtained with any join credential. `audit` is committed with the change.
    pub async fn revoke_credential(&self, id: &str, audit: Commit) -> Result<(), Unchanged> {
        let revoked = self.change_roster_with(audit, |roster| {
            let revoked = roster.revoked.get_or_insert_default();
            if !revoked.iter().any(|other| other == id) {
                revoked.push(id.to_owned());
                revoked.drain(..revoked.len().saturating_sub(REVOKED_MAX));
                roster.members.retain(|it| !it.name.starts_with(JOINING));
            }
            Ok(())
        });
        revoked.await
    }

    /// Returns the name of an invitation that can still be used.
    pub(crate) fn open_invitation(&self) -> Option<String> {
        let (roster, now) = (self.roster(), self.env.clock.now().0);
        let open = roster.members.iter().find(|it| it.expires > Some(now));
        open.map(|member| member.name.clone())
    }

    /// Makes `seal` the version of `hsm.seal` that every node must have.
    pub(crate) async fn require_seal(&self, seal: SealVersion) -> Result<(), Unchanged> {
        self.change_roster(|roster| {
            roster.seal = Some(seal);
            Ok(())
        })
        .await
    }

    /// Ends the lease and informs the other nodes, so that they need not wait for it to expire.
    /// Then stops this node.
    pub async fn leave(&self) {
        self.stop_serving();
        let telling = async {
            while let Some(leave) = self.leave_message()
                && let Ok(index) = self.ask_leader(&leave).await
            {
                // Wait until this node's copy of the store has the change, because `strongroom
                // move` needs a copy with the last commit.
                if !self.catch_up(index).await {
                    break;
                }
            }
            let told = self.replica.hand_over().await;
            self.release_ownership().await;
            told
        };
        // If this fails, the other nodes notice this node's silence instead.
        let _told = timeout(self.scaled(LEAVE_TIMEOUT), telling).await;
        self.stop();
    }

    fn leave_message(&self) -> Option<Leave> {
        let roster = self.roster();
        let own = roster.member(self.id())?;
        let state_changes = own.state_changes;
        // etcd records which process acts as this node, and only that process can know that the
        // node's lease has ended. Any other process is a clone, whose original may still serve.
        (own.has_joined() && own.may_hold_lease() && self.was_owner())
            .then_some(Leave { state_changes })
    }

    fn enrollment(&self) -> Enroll {
        let options = &self.options;
        Enroll {
            name: options.name.clone(),
            address: options.address.clone(),
            zone: options.zone.clone(),
            lease_millis: u32::try_from(options.lease.as_millis()).unwrap_or(u32::MAX),
            key: self.keys.own.public.clone(),
        }
    }

    async fn enroll(&self) -> Result<(), Problem> {
        let (roster, enroll) = (self.roster(), self.enrollment());
        let refused = |cause: &str| {
            Err(Problem::lasting(format!(
                "{cause}; stop this node and keep its audit log, then join with a new invitation and a new data folder"
            )))
        };
        let Some(own) = roster.member(self.id()) else {
            return refused(
                "this node's invitation was withdrawn or has expired, or the node was removed",
            );
        };
        match own.state {
            MemberState::Removed | MemberState::Retired => {
                return refused("this node was removed from the cluster");
            }
            MemberState::Invited => {}
            _ if own.key != enroll.key => {
                return refused("another machine has already used this node's invitation");
            }
            _ if *own == enroll.applied_to(own) => return Ok(()),
            _ => {}
        }
        let reply = self.ask_leader(&enroll).await.map_err(|error| {
            Problem::transient(format!(
                "this node cannot reach a leader to be admitted: {error}; check the firewall and [cluster] listen and advertise, and unseal another node"
            ))
        })?;
        self.catch_up(reply.map_err(Problem::lasting)?).await;
        Ok(())
    }

    async fn admit(&self, id: NodeId, enroll: &Enroll) -> Result<(), Unchanged> {
        let enrolled = self.check_enrollment(&self.roster(), id, enroll);
        let enrolled = enrolled.map_err(Unchanged::Refused)?;
        // Admit only a node that the leader can reach. Otherwise every change would wait for that
        // node's lease to expire.
        if id != self.id() {
            let compare = self.comparison();
            let reached = self.ask_member(&enrolled, &compare, COMPARE_TIMEOUT).await;
            reached.map_err(|error| {
                Unchanged::Refused(format!(
                    "the leader cannot reach this node ({error}); check [cluster] advertise and the firewall"
                ))
            })?;
        }
        self.change_roster(|roster| {
            let enrolled = self.check_enrollment(roster, id, enroll)?;
            for member in &mut roster.members {
                if member.id == id {
                    member.clone_from(&enrolled);
                } else if member.name == enroll.name && member.has_joined() {
                    member.set_state(MemberState::Retired);
                }
            }
            // Withdraw any invitation to replace this node. The node has returned, and must not be
            // replaced when it next stops.
            let replacement = format!("{JOINING}{}", enroll.name);
            roster.members.retain(|member| member.name != replacement);
            Ok(())
        })
        .await
    }

    /// Returns the member `id` with `enroll` applied, if that enrollment is allowed.
    fn check_enrollment(
        &self,
        roster: &Roster,
        id: NodeId,
        enroll: &Enroll,
    ) -> Result<Member, String> {
        let now = self.env.clock.now().0;
        let member = roster.member(id).filter(|member| match member.state {
            MemberState::Invited => member.expires.is_some_and(|expires| now < expires),
            _ => member.has_joined() && member.key == enroll.key,
        });
        let member = member.ok_or(
            "this node's invitation was used, was withdrawn or has expired; join again with a new one and an empty data folder",
        )?;
        let may_replace = member.name.strip_prefix(JOINING) == Some(&enroll.name);
        let is_replaced =
            |it: &Member| may_replace && it.name == enroll.name && !it.may_hold_lease();
        let mut others = roster.joined().filter(|it| it.id != id && !is_replaced(it));
        if others.any(|other| other.name == enroll.name || other.key == enroll.key) {
            return Err(format!(
                "another node is called {0}; change [cluster] name, or run 'strongroom node remove {0}' on another node",
                enroll.name
            ));
        }
        Ok(enroll.applied_to(member))
    }

    fn next_state(&self, member: &Member) -> MemberState {
        let now = self.now();
        let is_one_way = self.is_unreached_by(member);
        let heard = self.peers.borrow().get(&member.id).and_then(|it| it.heard);
        let view = self.view.borrow();
        let last_sign = heard.max(view.since.get(&member.id).copied());
        let is_silent = last_sign.is_some_and(|last| now.since(last) >= self.scaled(SILENCE_MAX));
        let has_no_lease = view.lease_end(member, now) <= now;
        match member.state {
            MemberState::Present if is_silent => {
                tracing::warn!(
                    node = member.name,
                    "a node is not responding; marking it absent"
                );
                MemberState::Absent
            }
            MemberState::Present if is_one_way => {
                tracing::warn!(
                    node = member.name,
                    "a node cannot reach the leader; marking it absent"
                );
                MemberState::Absent
            }
            MemberState::Absent if has_no_lease => MemberState::Left,
            MemberState::Removed if has_no_lease => MemberState::Retired,
            state => state,
        }
    }

    /// Applies `change` to the roster, and commits the result if it differs.
    async fn change_roster<T>(
        &self,
        change: impl FnOnce(&mut Roster) -> Result<T, String>,
    ) -> Result<T, Unchanged> {
        self.change_roster_with(Commit::default(), change).await
    }

    /// As [`Nodes::change_roster`], together with the writes of `more`.
    async fn change_roster_with<T>(
        &self,
        more: Commit,
        change: impl FnOnce(&mut Roster) -> Result<T, String>,
    ) -> Result<T, Unchanged> {
        let _changing = self.changing_roster.lock().await;
        // This reference keeps the node from beginning a new term as leader until the commit has
        // ended, as a `Lead` does. A `Lead` cannot be used here: it needs a lease, which a leader
        // that is absent or leaving does not have.
        let _owner = Arc::clone(&self.leads);
        if !self.replica.progress().is_leading {
            return Err(StoreError::NotLeader.into());
        }
        let old = self.roster();
        let mut roster = Roster::clone(&old);
        let result = change(&mut roster).map_err(Unchanged::Refused)?;
        if roster == *old {
            return Ok(result);
        }
        if !old.may_become(&roster) {
            let reason = "this change would stop the wait for a node that may still serve";
            return Err(Unchanged::Refused(format!(
                "{reason}; report this as a bug"
            )));
        }
        let records = self.replica.records();
        let mut commit = roster.replacement(records)?;
        // The commit expects the version of the roster that is stored now. That must be the roster
        // to which `change` was applied, or the commit would undo a newer change.
        if !Roster::read(records).is_ok_and(|stored| stored == *old) {
            return Err(StoreError::Busy.into());
        }
        commit.writes.extend(more.writes);
        match self.replica.commit_with_note(commit, &Vec::new).await? {
            Outcome::Committed { .. } => Ok(result),
            Outcome::Conflict { .. } => Err(StoreError::Busy.into()),
        }
    }
}

fn invited(id: NodeId, key: Vec<u8>, expires: Option<i64>) -> Member {
    Member {
        id,
        name: format!("invitation:{id}"),
        address: String::new(),
        zone: None,
        state: MemberState::Invited,
        state_changes: 0,
        lease_millis: 0,
        key,
        expires,
    }
}

#[cfg(test)]
mod tests {
    use super::MemberState::{Absent, Invited, Left, Present, Removed, Retired};
    use super::*;

    const STATES: [MemberState; 6] = [Invited, Present, Absent, Left, Removed, Retired];

    fn member(state: MemberState, lease_millis: u32) -> Member {
        Member {
            state,
            lease_millis,
            ..invited(1, Vec::new(), None)
        }
    }

    fn roster(member: &Member) -> Roster {
        Roster {
            members: vec![member.clone()],
            ..Roster::default()
        }
    }

    #[test]
    fn no_commit_may_shorten_the_wait_for_a_present_node() {
        let old = roster(&member(Present, 5000));
        assert!(!old.may_become(&Roster::default()));
        for state in STATES {
            assert!(!old.may_become(&roster(&member(state, 4999))));
            let is_awaited = matches!(state, Present | Absent | Removed);
            assert_eq!(old.may_become(&roster(&member(state, 5000))), is_awaited);
        }
    }

    #[test]
    fn enrolling_and_leaving_are_allowed_in_every_state() {
        for old in STATES.map(|state| member(state, 5000)) {
            for lease_millis in [4999, 5000, 5001] {
                let enroll = Enroll {
                    name: "a".into(),
                    address: "h:1".into(),
                    zone: None,
                    lease_millis,
                    key: Vec::new(),
                };
                assert!(roster(&old).may_become(&roster(&enroll.applied_to(&old))));
            }
            let mut left = old.clone();
            Leave { state_changes: 0 }.apply_to(&mut left);
            assert!(roster(&old).may_become(&roster(&left)));
        }
    }

    #[test]
    fn a_node_has_left_only_when_it_knows_that_it_is_absent() {
        let mut member = member(Present, 5000);
        for (state_changes, state) in [(0, Absent), (0, Absent), (1, Left)] {
            Leave { state_changes }.apply_to(&mut member);
            assert_eq!(member.state, state);
        }
    }
}
