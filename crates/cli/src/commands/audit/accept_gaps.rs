//! `strongroom audit accept-gaps`: ends the reports of records that were lost with a node.

use std::io::Write;

use strongroom_admin::socket::{Answer, Question};

use crate::Failed;
use crate::operator::{Server, unexpected};
use crate::output::Standard;

pub(super) fn run(server: &Server, standby: Option<String>) -> Result<(), Failed> {
    let question = match standby {
        Some(name) => Question::AcceptSilentStandby { name },
        None => Question::AcceptAuditGaps,
    };
    let Answer::AuditGapsAccepted { gaps } = server.ask(&question)? else {
        return Err(unexpected());
    };
    if gaps.is_empty() {
        writeln!(Standard, "There is no gap to accept.")?;
    }
    for (node, cause) in gaps {
        writeln!(
            Standard,
            "Accepted the gap in the log of node {node}: {cause}."
        )?;
    }
    Ok(())
}
