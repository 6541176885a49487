//! The cluster status that operators see, and the reasons why a node is not serving.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};
use strongroom_store::StoreVersion;
use strongroom_store::replica::Fault;
use tokio::time::{Instant, sleep};

use super::{Member, MemberState, Message, NodeId, Nodes};
use crate::threads::sharded::locked;

const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long [`Nodes::wait_until_serving`] waits.
const SERVING_WAIT_MAX: Duration = Duration::from_secs(15);
const SERVING_PAUSE: Duration = Duration::from_millis(20);

const WRONG_CLOCK: &str = "this node's clock disagrees with those of most other nodes; correct it";

/// One node.
#[derive(Clone, Debug, Serialize, Deserialize, Encode, Decode)]
pub struct NodeStatus {
    /// Its number.
    #[n(0)]
    pub id: NodeId,
    /// Its name.
    #[n(1)]
    pub name: String,
    /// The address at which other nodes connect to it.
    #[n(2)]
    pub address: String,
    /// Its availability zone.
    #[n(3)]
    pub zone: Option<String>,
    /// The version of its program; absent if it does not answer.
    #[n(4)]
    pub version: Option<String>,
    /// `leader` or `follower`.
    #[n(5)]
    pub role: String,
    /// `serving`, `waiting`, `unreachable` or `invited`.
    #[n(6)]
    pub state: String,
    /// A description of its problem, with the remedy.
    #[n(7)]
    pub problem: Option<String>,
    /// The index of the last commit in its copy of the store; absent if it does not answer.
    #[n(8)]
    pub index: Option<u64>,
    /// The node that made that commit.
    #[n(9)]
    pub leader: Option<String>,
    /// Whether the list of nodes marks it as present: it may renew its lease, so each change waits
    /// for its acknowledgment.
    #[n(10)]
    pub present: bool,
    /// The bytes that etcd uses, as the node last saw.
    #[n(11)]
    pub store_used_bytes: Option<u64>,
    /// The bytes that etcd may use.
    #[n(12)]
    pub store_quota_bytes: Option<u64>,
    /// The newest stored version that its program supports. It is absent if the node does not
    /// answer, or if its program supports only version 1 and does not send this field.
    #[n(13)]
    pub program_version: Option<u8>,
}

/// All nodes.
#[derive(Serialize, Deserialize)]
pub struct ClusterStatus {
    /// The nodes and open invitations, in the order of their numbers.
    pub nodes: Vec<NodeStatus>,
    /// The settings that differ between the nodes that answer.
    pub differences: Vec<String>,
}

/// Something that keeps this node from working.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    pub(super) text: String,
    /// Whether it needs an operator.
    pub(super) is_lasting: bool,
    /// Whether etcd answers, but its commits do not continue this node's copy of the store.
    pub(super) is_history_lost: bool,
}

/// The last problem of each of this node's background tasks.
#[derive(Clone, Default)]
pub(super) struct Problems {
    pub(super) store: Option<Problem>,
    pub(super) election: Option<Problem>,
    pub(super) membership: Option<Problem>,
    /// Why the other nodes cannot renew the lease in place of etcd.
    pub(super) failsafe: Option<Problem>,
    /// Why etcd's used space cannot be measured. Neither this problem nor `rows` or `compaction`
    /// keeps the node from serving.
    pub(super) usage: Option<Problem>,
    pub(super) rows: Option<Problem>,
    pub(super) compaction: Option<Problem>,
}

/// Asks a node for its status and the digests of its settings.
#[derive(Encode, Decode)]
struct Describe;

impl Message for Describe {
    const KIND: &'static str = "describe";
    type Reply = Option<(NodeStatus, BTreeMap<String, String>)>;
}

impl Problem {
    pub(super) fn transient(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            is_lasting: false,
            is_history_lost: false,
        }
    }

    pub(super) fn lasting(text: impl Into<String>) -> Self {
        Self {
            is_lasting: true,
            ..Self::transient(text)
        }
    }

    pub(super) fn history_lost(text: impl Into<String>) -> Self {
        Self {
            is_history_lost: true,
            ..Self::lasting(text)
        }
    }
}

impl From<Fault> for Problem {
    fn from(fault: Fault) -> Self {
        match fault {
            _ if fault.is_transient() => Self::transient(fault.to_string()),
            Fault::Shared(_) | Fault::Copy(_) => Self::lasting(fault.to_string()),
            _ => Self::history_lost(fault.to_string()),
        }
    }
}

impl Problems {
    /// Returns the most fundamental problem, which may explain the others.
    fn first(&self) -> Option<&Problem> {
        let all = [&self.store, &self.election, &self.membership];
        all.into_iter().flatten().next()
    }
}

pub(super) fn register(nodes: &Arc<Nodes>) {
    let weak = Arc::downgrade(nodes);
    nodes.handle(move |_, Describe| {
        let nodes = weak.upgrade();
        async move { nodes.map(|nodes| (nodes.status(), (nodes.options.settings)())) }
    });
}

impl Nodes {
    /// Returns this node's status.
    pub fn status(&self) -> NodeStatus {
        let (roster, usage) = (self.roster(), self.usage());
        let leader = self.leader().and_then(|leader| roster.member(leader));
        let own = roster.member(self.id());
        let problems = locked(&self.problems);
        let problem = problems
            .first()
            .or(problems.rows.as_ref())
            .or(problems.usage.as_ref());
        let problem = problem.map(|it| it.text.clone());
        drop(problems);
        let problem = (self.is_clock_wrong().then(|| WRONG_CLOCK.to_owned())).or(problem);
        let duplicate = self.duplicate_findings().pop();
        let problem = problem.or(duplicate.map(|it| format!("{}; {}", it.cause, it.next_step)));
        let is_leading = self.replica.progress().is_leading;
        NodeStatus {
            id: self.id(),
            name: self.options.name.clone(),
            address: self.options.address.clone(),
            zone: self.options.zone.clone(),
            version: Some(env!("CARGO_PKG_VERSION").to_owned()),
            role: if is_leading { "leader" } else { "follower" }.to_owned(),
            state: if self.check_lease() {
                "serving"
            } else {
                "waiting"
            }
            .to_owned(),
            problem: problem.or_else(|| self.check_room().err().map(|it| it.to_string())),
            index: Some(self.index()),
            program_version: Some(StoreVersion::NEWEST.number()),
            leader: leader.map(|leader| leader.name.clone()),
            present: own.is_some_and(|own| own.state == MemberState::Present),
            store_used_bytes: usage.map(|usage| usage.used_bytes),
            store_quota_bytes: usage.map(|usage| usage.quota_bytes),
        }
    }

    /// Asks every node for its status.
    pub async fn cluster_status(self: &Arc<Self>) -> ClusterStatus {
        let roster = self.roster();
        let ids = roster.joined().map(|member| member.id).chain([self.id()]);
        let ids = Vec::from_iter(ids.collect::<BTreeSet<_>>());
        let (mut nodes, mut settings) = (Vec::new(), Vec::new());
        for (id, reply) in self.ask_each(ids, &Describe, DESCRIBE_TIMEOUT).await {
            let problem = match reply {
                Ok(Some((status, mut own))) => {
                    own.extend(status.version.clone().map(|it| ("version".to_owned(), it)));
                    settings.push((status.name.clone(), own));
                    nodes.push(status);
                    continue;
                }
                Ok(None) => "the node is sealed".to_owned(),
                Err(error) => error.to_string(),
            };
            let member = roster.member(id);
            nodes.extend(member.map(|it| silent(it, "unreachable", Some(problem))));
        }
        let now = self.env.clock.now().0;
        let is_open = |it: &&Member| it.id != self.id() && it.expires > Some(now);
        let invited = roster.members.iter().filter(is_open);
        nodes.extend(invited.map(|member| silent(member, "invited", None)));
        nodes.sort_by_key(|node| node.id);
        let differences = differences(&settings);
        ClusterStatus { nodes, differences }
    }

    /// Waits until this node serves. Fails with the cause if the cause needs an operator, or after
    /// a timeout.
    pub async fn wait_until_serving(&self) -> Result<(), String> {
        let deadline = Instant::now() + self.scaled(SERVING_WAIT_MAX);
        while !self.accepts_calls() {
            let problems = locked(&self.problems).clone();
            let awaits_peers = self.is_without_store() && problems.failsafe.is_none();
            let is_lasting = problems.first().is_some_and(|it| it.is_lasting) && !awaits_peers;
            let is_blocked = !self.check_lease() && (is_lasting || self.is_clock_wrong());
            if is_blocked || Instant::now() >= deadline {
                let store = problems.store.filter(|_| problems.failsafe.is_some());
                let store = store.map(|it| format!("{}. Also, ", it.text));
                return Err(store.unwrap_or_default() + &self.why_not_serving());
            }
            sleep(SERVING_PAUSE).await;
        }
        Ok(())
    }

    /// Returns why this node has no lease, and the remedy.
    pub fn why_not_serving(&self) -> String {
        let problems = locked(&self.problems).clone();
        match problems.failsafe.as_ref().or(problems.first()) {
            _ if self.is_clock_wrong() => WRONG_CLOCK.to_owned(),
            Some(problem) => problem.text.clone(),
            None => "it is waiting for a leader to admit it".to_owned(),
        }
    }

    /// Returns why no node can become the leader until an operator acts.
    pub(super) fn obstacle_to_election(&self) -> Option<String> {
        let is_without_store = self.is_without_store();
        let problems = locked(&self.problems);
        let store = problems.store.as_ref().filter(|_| is_without_store);
        let election = problems.election.as_ref().filter(|it| it.is_lasting);
        store.or(election).map(|it| it.text.clone())
    }

    /// Records a task's problem, and logs it when it changes.
    pub(super) fn set_problem(
        &self,
        task: fn(&mut Problems) -> &mut Option<Problem>,
        problem: Option<Problem>,
    ) {
        let old = std::mem::replace(task(&mut locked(&self.problems)), problem.clone());
        match problem {
            same if same == old => {}
            // During an outage of etcd the error text keeps changing. Only the first error is
            // logged, because the health conditions describe the outage.
            Some(_) if old.is_some() && self.is_without_store() => {}
            Some(problem) if problem.is_lasting => tracing::error!("{}", problem.text),
            Some(problem) => tracing::info!("{}", problem.text),
            None => tracing::info!(was = old.map(|it| it.text), "this node has recovered"),
        }
    }
}

/// Returns the status of a node that does not answer, from its entry in the stored list of nodes.
fn silent(member: &Member, state: &str, problem: Option<String>) -> NodeStatus {
    NodeStatus {
        id: member.id,
        name: member.name.clone(),
        address: member.address.clone(),
        zone: member.zone.clone(),
        version: None,
        role: "follower".to_owned(),
        state: state.to_owned(),
        problem,
        index: None,
        leader: None,
        present: member.state == MemberState::Present,
        store_used_bytes: None,
        store_quota_bytes: None,
        program_version: None,
    }
}

/// Names each setting whose value differs between nodes, and groups the nodes by their value.
fn differences(settings: &[(String, BTreeMap<String, String>)]) -> Vec<String> {
    let names: BTreeSet<_> = settings.iter().flat_map(|(_, all)| all.keys()).collect();
    let describe = |name: &String| {
        let mut groups = BTreeMap::<_, Vec<&str>>::new();
        for (node, all) in settings {
            groups.entry(all.get(name)).or_default().push(node);
        }
        let mut groups: Vec<_> = groups.values().map(|nodes| nodes.join(", ")).collect();
        groups.sort();
        (groups.len() > 1).then(|| format!("{name} differs between {}", groups.join(" and ")))
    };
    names.into_iter().filter_map(describe).collect()
}
