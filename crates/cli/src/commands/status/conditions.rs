//! The health conditions in `strongroom status`.

use std::io::{self, Write};

use strongroom_server::server::health::ListedFinding;

use crate::Failed;
use crate::output::Standard;
use crate::table::printable;

/// Prints each condition with its next step.
pub(super) fn show(conditions: &[ListedFinding]) -> io::Result<()> {
    if conditions.is_empty() {
        return writeln!(Standard, "health       no conditions");
    }
    for finding in conditions {
        let severity = finding.severity.name().to_uppercase();
        let node = finding.node.as_ref().map(|node| format!(" on node {node}"));
        let (name, node) = (&finding.name, node.unwrap_or_default());
        let line = printable(&format!("{name}{node}: {}", finding.cause));
        writeln!(Standard, "{severity:<12} {line}")?;
        writeln!(Standard, "  next step  {}", printable(&finding.next_step))?;
    }
    Ok(())
}

/// Fails unless the server has reported that no condition holds.
pub(super) fn check(conditions: Option<&[ListedFinding]>) -> Result<(), Failed> {
    let conditions = conditions
        .ok_or("the running server reports no health conditions; restart it with this version")?;
    let mut names: Vec<_> = conditions.iter().map(|it| it.name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    match names.is_empty() {
        true => Ok(()),
        false => Err(format!(
            "the server needs attention: {}",
            printable(&names.join(", "))
        )
        .into()),
    }
}
