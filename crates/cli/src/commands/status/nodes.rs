//! The part of `strongroom status` that describes a cluster.

use std::io::{self, Write};

use serde::Serialize;
use strongroom_admin::socket::StatusAnswer;
use strongroom_admin::socket::status_lines::node_summary;
use strongroom_core::nodes::ClusterStatus;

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

/// Prints all nodes.
pub(super) fn show_all(cluster: &ClusterStatus) -> io::Result<()> {
    writeln!(Standard, "nodes")?;
    for node in &cluster.nodes {
        writeln!(Standard, "  {:<10} {}", node.name, node_summary(node))?;
        if let Some(problem) = &node.problem {
            writeln!(Standard, "    PROBLEM  {problem}")?;
        }
    }
    for difference in &cluster.differences {
        writeln!(Standard, "DIFFERENT    {difference}")?;
    }
    Ok(())
}
