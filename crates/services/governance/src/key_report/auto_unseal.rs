//! Finds the nodes whose `[seal]` names a stored passphrase or shares.

use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::nodes::Message;
use strongroom_core::restriction::Restriction;
use strongroom_core::unsealed::Core;

use super::findings::NO_SPLIT_KNOWLEDGE;
use super::model::SlotEntry;
use super::page::Page;

const NODE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns whether `[seal]` names a stored passphrase or shares, or `None` once the server is gone.
pub struct AutoUnsealSource(pub Box<dyn Fn() -> Option<bool> + Send + Sync>);

/// Asks a node for the answer of its [`AutoUnsealSource`].
#[derive(Encode, Decode)]
struct HasStoredSecret;

impl Message for HasStoredSecret {
    const KIND: &'static str = "report.has-stored-secret";
    type Reply = Option<bool>;
}

/// Answers the nodes that write a report.
pub(crate) fn serve(core: &Arc<Core>) {
    core.handle(|core, HasStoredSecret| async move { has_stored_secret(&core) });
}

/// Returns an entry for each node with a stored secret, and notes the servers that cannot be asked.
pub(super) async fn describe(core: &Core, page: &mut Page<'_>) -> Result<Vec<SlotEntry>, Failure> {
    let omissions = &mut page.summary.omissions;
    if core.records.is(Restriction::ReadOnly) {
        let text = "The auto-unseal of the main site is not checked. Run the report there.";
        omissions.insert(text.to_owned());
    }
    for standby in core.other_standbys()? {
        if standby.until.is_none() {
            omissions.insert(format!(
                "The auto-unseal of the standby {} is not checked. Run the report there.",
                standby.name
            ));
        }
    }
    let Some(nodes) = core.nodes() else {
        let is_stored = has_stored_secret(core).ok_or(Cause::Invariant("a call has no server"))?;
        return Ok(Vec::from_iter(
            is_stored.then(|| entry("[seal]".to_owned())),
        ));
    };
    let members = nodes.members();
    let ids = members.iter().map(|member| member.id).collect();
    let replies = nodes.ask_each(ids, &HasStoredSecret, NODE_TIMEOUT).await;
    let mut entries = Vec::new();
    for member in members {
        let name = member.name;
        match replies.iter().find(|(id, _)| *id == member.id) {
            Some((_, Ok(Some(true)))) => entries.push(entry(format!("[seal] of node {name}"))),
            Some((_, Ok(Some(false)))) => {}
            _ => {
                omissions.insert(format!(
                    "The auto-unseal of node {name} is not checked, because it is sealed or does \
                     not answer."
                ));
            }
        }
    }
    Ok(entries)
}

fn has_stored_secret(core: &Core) -> Option<bool> {
    let absent = || AutoUnsealSource(Box::new(|| None));
    (core.extensions.get_or_insert_with(absent).0)()
}

fn entry(name: String) -> SlotEntry {
    SlotEntry {
        name,
        kind: "auto-unseal",
        threshold: None,
        custodians: Vec::new(),
        findings: vec![NO_SPLIT_KNOWLEDGE.with(
            "The server's configuration names a stored passphrase or shares, which it uses without \
             their holders.",
        )],
    }
}
