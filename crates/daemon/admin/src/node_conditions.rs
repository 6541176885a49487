//! The health conditions of the other nodes, for `strongroom status --all`.

use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_core::nodes::Message;

use crate::nodes;
use strongroom_server::server::Server;
use strongroom_server::server::health::{self, ListedFinding};

const REPLY_TIMEOUT: Duration = Duration::from_secs(3);

/// Asks a node for its conditions, in JSON.
#[derive(Encode, Decode)]
struct ListConditions;

impl Message for ListConditions {
    const KIND: &'static str = "list-conditions";
    type Reply = Option<String>;
}

pub(super) fn register(server: &Server) {
    server.handle(|server, _, ListConditions| async move {
        serde_json::to_string(&health::list(&server.health())).ok()
    });
}

/// Returns the conditions of the other nodes. A node that does not answer is one itself.
pub(super) async fn gather(server: &Server) -> Result<Vec<ListedFinding>, String> {
    let (_, nodes) = nodes::open(server)?;
    let mut others = nodes.members();
    others.retain(|member| member.id != nodes.id());
    let ids = others.iter().map(|member| member.id).collect();
    let mut conditions = Vec::new();
    for (id, reply) in nodes.ask_each(ids, &ListConditions, REPLY_TIMEOUT).await {
        let listed = reply.ok().flatten();
        let listed = listed.and_then(|json| serde_json::from_str::<Vec<ListedFinding>>(&json).ok());
        let member = others.iter().find(|member| member.id == id);
        for finding in listed.unwrap_or_else(|| vec![ListedFinding::unreported()]) {
            let node = member.map(|member| member.name.clone());
            conditions.push(ListedFinding { node, ..finding });
        }
    }
    Ok(conditions)
}
