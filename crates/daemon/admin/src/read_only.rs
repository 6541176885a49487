//! `strongroom node serve-read-only`: lets the nodes that survive a loss of etcd and of other nodes
//! serve from their copies.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};
use strongroom_core::nodes::{Message, NodeId, Nodes};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::nodes::{audit, open};
use strongroom_server::server::Server;

/// How long a node may take to serve, and how long its reply may take.
const SERVING_TIMEOUT: Duration = Duration::from_secs(3);
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);

const HAS_ETCD: &str = "this node has not lost etcd; see `strongroom status`";

/// What became of each node.
#[derive(Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The nodes that serve.
    pub serving: Vec<String>,
    /// The nodes that answer but do not serve, each with the cause.
    pub refusing: Vec<(String, String)>,
    /// The nodes that do not answer.
    pub missing: Vec<String>,
}

/// Asks a node to serve without these others.
#[derive(Encode, Decode)]
struct ServeReadOnly(#[n(0)] BTreeSet<NodeId>);

impl Message for ServeReadOnly {
    const KIND: &'static str = "serve-read-only";
    type Reply = Option<Result<(), String>>;
}

pub(super) fn register(server: &Server) {
    server.handle(|server, _, ServeReadOnly(missing)| async move {
        Some(serve_here(&server, missing).await)
    });
}

/// Lets every node that answers serve without those that do not.
pub(super) async fn serve_on_survivors(server: &Server) -> Result<Outcome, String> {
    let (_, nodes) = open(server)?;
    check_without_store(&nodes)?;
    let mut probes = JoinSet::new();
    for (id, name) in nodes.possible_leaders() {
        let nodes = Arc::clone(&nodes);
        probes.spawn(async move { (id, name, id == nodes.id() || nodes.is_reachable(id).await) });
    }
    let mut probed = probes.join_all().await;
    probed.sort();
    let (survivors, missing): (Vec<_>, Vec<_>) = probed.into_iter().partition(|it| it.2);
    let message = ServeReadOnly(missing.iter().map(|it| it.0).collect());
    let ids = survivors.iter().map(|it| it.0).collect();
    let replies = nodes.ask_each(ids, &message, REPLY_TIMEOUT).await;
    let mut outcome = Outcome {
        missing: missing.into_iter().map(|it| it.1).collect(),
        ..Outcome::default()
    };
    for ((_, name, _), (_, reply)) in survivors.into_iter().zip(replies) {
        match reply {
            Ok(Some(Ok(()))) => outcome.serving.push(name),
            Ok(Some(Err(cause))) => outcome.refusing.push((name, cause)),
            Ok(None) => outcome.refusing.push((name, "it is sealed".to_owned())),
            Err(error) => outcome.refusing.push((name, error.to_string())),
        }
    }
    Ok(outcome)
}

async fn serve_here(server: &Server, missing: BTreeSet<NodeId>) -> Result<(), String> {
    let (core, nodes) = open(server)?;
    check_without_store(&nodes)?;
    let others = nodes.possible_leaders().into_iter();
    let names: Vec<_> = (others.filter(|(id, _)| missing.contains(id)))
        .map(|(_, name)| name)
        .collect();
    let names = names.join(",");
    let details = [("node", nodes.name()), ("missingNodes", &names)];
    // First, so that no call is served in this mode without a record of it.
    let audited = audit(&core, "ServeReadOnly", details).await;
    audited.map_err(|_| "the audit log cannot be written; check its disk".to_owned())?;
    nodes.serve_read_only(missing);
    let mut lease = nodes.lease();
    let is_serving = lease.wait_for(|_| nodes.check_lease());
    let _timed_out = timeout(SERVING_TIMEOUT, is_serving).await.is_err();
    if nodes.check_lease() && nodes.wait_until_serving().await.is_ok() {
        return Ok(());
    }
    let cause = nodes.why_not_serving();
    // A command that has failed must not take effect later.
    nodes.end_read_only();
    Err(cause)
}

fn check_without_store(nodes: &Nodes) -> Result<(), String> {
    if nodes.is_without_store() {
        return Ok(());
    }
    Err(match nodes.check_lease() {
        true => HAS_ETCD.to_owned(),
        false => format!(
            "this node cannot serve read-only: {}",
            nodes.why_not_serving()
        ),
    })
}
