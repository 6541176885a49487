//! The part of `strongroom status` that describes a cluster.

use std::io::{self, Write};

use serde::Serialize;
use strongroom_admin::socket::StatusAnswer;
use strongroom_core::nodes::{ClusterStatus, NodeStatus};

use crate::BoxError;
use crate::output::Standard;

/// Prints the server's status and that of all nodes as one object.
pub(super) fn print_json(server: &StatusAnswer, cluster: &ClusterStatus) -> Result<(), BoxError> {
    #[derive(Serialize)]
    struct Both<'b> {
        #[serde(flatten)]
        server: &'b StatusAnswer,
        #[serde(flatten)]
        cluster: &'b ClusterStatus,
    }
    let text = serde_json::to_string_pretty(&Both { server, cluster })?;
    Ok(writeln!(Standard, "{text}")?)
}

/// Prints the node that was asked.
pub(super) fn show(node: &NodeStatus) -> io::Result<()> {
    writeln!(Standard, "node         {}: {}", node.name, summary(node))?;
    if let Some(problem) = &node.problem {
        writeln!(Standard, "  PROBLEM    {problem}")?;
    }
    if let Some(leader) = &node.leader {
        writeln!(Standard, "leader       {leader}")?;
    }
    if let (Some(used), Some(quota)) = (node.store_used_bytes, node.store_quota_bytes) {
        writeln!(
            Standard,
            "etcd         {} of {} MiB used",
            used >> 20,
            quota >> 20
        )?;
    }
    Ok(())
}

/// Prints all nodes.
pub(super) fn show_all(cluster: &ClusterStatus) -> io::Result<()> {
    writeln!(Standard, "nodes")?;
    for node in &cluster.nodes {
        writeln!(Standard, "  {:<10} {}", node.name, summary(node))?;
        if let Some(problem) = &node.problem {
            writeln!(Standard, "    PROBLEM  {problem}")?;
        }
    }
    for difference in &cluster.differences {
        writeln!(Standard, "DIFFERENT    {difference}")?;
    }
    Ok(())
}

fn summary(node: &NodeStatus) -> String {
    let parts = [
        Some(node.state.clone()),
        node.index
            .map(|index| format!("{}, index {index}", node.role)),
        Some(node.address.clone()).filter(|address| !address.is_empty()),
        node.zone.as_ref().map(|zone| format!("zone {zone}")),
        node.version.as_ref().map(|it| format!("version {it}")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}
