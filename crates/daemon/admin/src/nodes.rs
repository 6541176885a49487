//! Operators' commands that concern the cluster: invitations, removals, and sealing all nodes.

use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::{Record, Value};
use strongroom_core::audit::log::Durability;
use strongroom_core::audit::server_events::{self, encoded};
use strongroom_core::failure::Failure;
use strongroom_core::nodes::files::Invitation;
use strongroom_core::nodes::{Joiner, Message, NodeId, Nodes};
use strongroom_core::unsealed::Core;

use strongroom_server::server::Server;
use strongroom_server::server::node::{DRAIN_TIMEOUT, Drain};

const SEAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The time that a reply gets to leave before sealing closes the link.
const REPLY_TIME: Duration = Duration::from_millis(100);

/// How often, and how long each time, `seal --all` waits for a node to finish.
const LOOKS_MAX: usize = 200;
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// Asks a node to seal itself. Any reply says that it has stopped serving.
#[derive(Encode, Decode)]
struct Seal;

impl Message for Seal {
    const KIND: &'static str = "seal";
    type Reply = ();
}

/// Asks a node to store a seal hold. [`Seal`] follows.
#[derive(Encode, Decode)]
struct Hold;

impl Message for Hold {
    const KIND: &'static str = "seal-hold";
    type Reply = Option<Result<(), String>>;
}

pub(super) fn register(server: &Server) {
    server.handle(|server, _, Hold| async move {
        let held = server.begin_seal_hold().await;
        // A node must not serve under a hold, even if the sender fails now.
        strongroom_workers::spawn(async move {
            tokio::time::sleep(2 * SEAL_TIMEOUT).await;
            if server.has_seal_hold() && server.core().is_some() {
                server.seal().await;
            }
        });
        Some(held)
    });
    server.handle(|server, _, Seal| async move {
        let Some(nodes) = server.nodes() else {
            return;
        };
        nodes.stop_serving();
        strongroom_workers::spawn(async move {
            tokio::time::sleep(REPLY_TIME).await;
            server.seal().await;
        });
    });
}

/// Returns the records and the cluster of an unsealed node.
pub(super) fn open(server: &Server) -> Result<(Arc<Core>, Arc<Nodes>), String> {
    if !server.is_node() {
        return Err("this is a single server; make it the first node of a cluster with `strongroom move --to etcd://…`".to_owned());
    }
    let open = server
        .core()
        .and_then(|core| Some((core.nodes().cloned()?, core)));
    let (nodes, core) = open.ok_or(match server.tamper_status().seal_hold {
        true => "this node is sealed, and auto-unseal is blocked; run this command on another node, or run `strongroom unseal` first",
        false => "this node is sealed; run `strongroom unseal` first",
    })?;
    Ok((core, nodes))
}

/// Invites a node, on the leader, and returns the content of the invitation file.
pub(super) async fn invite(server: &Server, joiner: Option<Joiner<'_>>) -> Result<String, String> {
    let (core, nodes) = open(server)?;
    let (_unchanging, seal) = server.hold_seal().await.map_err(|it| it.to_string())?;
    let (node, expires) = nodes.invite(joiner).await.map_err(|it| it.to_string())?;
    match joiner {
        Some(Joiner { name, credential }) => {
            let is_replacement = nodes.members().iter().any(|it| it.name == name);
            let replaces = is_replacement.to_string();
            let details = [
                ("node", name),
                ("joinCredential", credential),
                ("replaces", &replaces),
            ];
            audit(&core, "InviteNode", details).await?;
        }
        None => {
            let name = format!("invitation:{}", node.id);
            audit(&core, "InviteNode", [("node", &name)]).await?;
        }
    }
    let expires = expires.0;
    let mut invitation = Invitation {
        node,
        seal,
        expires,
        encrypted_secret: Vec::new(),
    };
    if let Some(address) = server.store_address() {
        invitation.node.store = address;
    }
    serde_json::to_string_pretty(&invitation).map_err(|error| error.to_string())
}

/// Removes the node `name`, on the leader, for an operator at the node `asking`. Returns whether
/// it has delivered its audit log.
pub(super) async fn remove(server: &Server, name: &str, asking: NodeId) -> Result<bool, String> {
    let (core, nodes) = open(server)?;
    let members = nodes.members();
    let is_drained = match members.iter().find(|it| it.name == name && it.id != asking) {
        Some(member) => (nodes.ask(member.id, &Drain, DRAIN_TIMEOUT).await).unwrap_or(false),
        None => true,
    };
    // Not in this node's log, since this may be the node that is removed.
    let audit = record(&core, "RemoveNode", [("node", name)])
        .and_then(|record| (core.records).unowned_outbox(&record.event_id, &encoded(&record)?));
    let removed = nodes.remove(name, asking, audit.map_err(|it| it.to_string())?);
    removed.await.map_err(|it| it.to_string())?;
    Ok(is_drained)
}

/// Revokes the join credential `id`, on the leader.
pub(super) async fn revoke_credential(server: &Server, id: &str) -> Result<(), String> {
    let (core, nodes) = open(server)?;
    let audit = record(&core, "RevokeJoinCredential", [("joinCredential", id)])
        .and_then(|record| (core.records).unowned_outbox(&record.event_id, &encoded(&record)?));
    let revoked = nodes.revoke_credential(id, audit.map_err(|it| it.to_string())?);
    revoked.await.map_err(|it| it.to_string())
}

/// Lets this node serve although the others have not confirmed etcd's history.
pub(super) async fn resume(server: &Server) -> Result<(), String> {
    let (core, nodes) = open(server)?;
    if !nodes.resume_alone() {
        return Err("this node is not waiting for other nodes; see `strongroom status`".to_owned());
    }
    // Only the nodes that are gone may know that etcd was full.
    core.start_deletion_grace();
    audit(&core, "ResumeNode", [("node", nodes.name())]).await?;
    nodes.wait_until_serving().await
}

/// Seals every node that answers, this one last. Returns the others, each with the cause.
async fn seal_all(server: &Server) -> Result<Vec<String>, String> {
    let (core, nodes) = open(server)?;
    drop(core);
    nodes.stop_serving();
    let mut others = nodes.members();
    others.retain(|member| member.id != nodes.id());
    let ids = others.iter().map(|member| member.id).collect();
    let mut unreached = Vec::new();
    for (id, reply) in nodes.ask_each(ids, &Seal, SEAL_TIMEOUT).await {
        let cause = match reply {
            Ok(()) if wait_until_sealed(&nodes, id).await => continue,
            Ok(()) => "it has not finished sealing".to_owned(),
            Err(error) => error.to_string(),
        };
        let member = others.iter().find(|member| member.id == id);
        unreached.extend(member.map(|member| format!("{} ({cause})", member.name)));
    }
    server.seal().await;
    Ok(unreached)
}

/// Like [`seal_all`], with a hold on each node. Also returns the nodes that have stored none.
pub(super) async fn seal_and_hold_all(server: &Server) -> Result<Vec<String>, String> {
    let (core, nodes) = open(server)?;
    drop(core);
    let mut others = nodes.members();
    others.retain(|member| member.id != nodes.id());
    let ids = others.iter().map(|member| member.id).collect();
    let mut failed = Vec::new();
    if let Err(cause) = server.begin_seal_hold().await {
        failed.push(format!("{} ({cause})", nodes.name()));
    }
    for (id, reply) in nodes.ask_each(ids, &Hold, SEAL_TIMEOUT).await {
        let cause = match reply {
            Ok(Some(Ok(()))) => continue,
            Ok(Some(Err(cause))) => cause,
            Ok(None) => "it is stopping".to_owned(),
            Err(error) => error.to_string(),
        };
        let member = others.iter().find(|member| member.id == id);
        failed.extend(member.map(|member| format!("{} ({cause})", member.name)));
    }
    drop(nodes);
    failed.extend(server.halt_standbys().await.err());
    failed.extend(seal_all(server).await?);
    failed.sort();
    failed.dedup();
    Ok(failed)
}

/// Returns whether the node closed its link in time, its last step before it ends its key process.
async fn wait_until_sealed(nodes: &Nodes, id: NodeId) -> bool {
    for _ in 0..LOOKS_MAX {
        if !nodes.is_reachable(id).await {
            return true;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
    false
}

fn record<const N: usize>(
    core: &Core,
    operation: &str,
    details: [(&str, &str); N],
) -> Result<Record, Failure> {
    Ok(Record {
        details: Some(Value::texts(details)),
        ..server_events::of_server(&core.env, operation)?
    })
}

pub(super) async fn audit<const N: usize>(
    core: &Core,
    operation: &str,
    details: [(&str, &str); N],
) -> Result<(), String> {
    let record = record(core, operation, details).and_then(|record| encoded(&record));
    let record = record.map_err(|failure| failure.to_string())?;
    let appended = core.audit.append(record, Durability::Synced).await;
    core.wait_for_audit_copies().await;
    appended.map_err(|_| {
        "the command took effect, but the audit log cannot be written; check its disk".into()
    })
}
