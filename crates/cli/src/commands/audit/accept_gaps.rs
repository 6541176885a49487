//! `strongroom audit accept-gaps`: ends the reports of records that were lost with a segment or a node.

use std::io::Write;

use strongroom_admin::socket::reply::AuditGapsAccepted;
use strongroom_admin::socket::request;

use crate::BoxError;
use crate::operator::Server;
use crate::output::Standard;

pub(super) fn run(
    server: &Server,
    standby: Option<String>,
    lost_segments: bool,
) -> Result<(), BoxError> {
    let AuditGapsAccepted { gaps } = match standby {
        Some(name) => server.ask(request::AcceptSilentStandby { name })?,
        None => server.ask(request::AcceptAuditGaps { lost_segments })?,
    };
    if gaps.is_empty() {
        writeln!(Standard, "There is no gap to accept.")?;
    }
    for (node, cause) in gaps {
        let owner = match node.is_empty() {
            true => "this server".to_owned(),
            false => format!("node {node}"),
        };
        writeln!(Standard, "Accepted the gap in the log of {owner}: {cause}.")?;
    }
    Ok(())
}
