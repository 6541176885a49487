//! The health conditions in `strongroom status`.

use std::io::{self, Write};

use strongroom_health::Condition;
use strongroom_server::server::health::ListedFinding;

use crate::BoxError;
use crate::output::Standard;
use crate::table::printable;

/// The conditions of a server that waits for `resume` or its replacement, the most fundamental first.
const WAY_BACK: [Condition; 5] = [
    Condition::Superseded,
    Condition::StoreBehind,
    Condition::StoreForked,
    Condition::RestoreHold,
    Condition::HistoryForked,
];

/// Prints each condition with its next step. Those of a takeover share one.
pub(super) fn show(conditions: &[ListedFinding]) -> io::Result<()> {
    if conditions.is_empty() {
        return writeln!(Standard, "health       no conditions");
    }
    let first = WAY_BACK
        .iter()
        .find_map(|known| conditions.iter().find(|found| found.name == known.name()));
    let (together, others): (Vec<_>, Vec<_>) = conditions
        .iter()
        .partition(|found| first.is_some_and(|first| waits_for(found, first)));
    if let Some(first) = first {
        show_group(first, &together)?;
    }
    others
        .into_iter()
        .try_for_each(|found| show_group(found, &[]))
}

/// Returns whether the next step of `first` ends `found`, or must come before its own.
fn waits_for(found: &ListedFinding, first: &ListedFinding) -> bool {
    found.next_step.contains("`strongroom resume")
        || found.next_step.ends_with(&first.name)
        || [first.name.as_str(), Condition::AuditGap.name()].contains(&found.name.as_str())
}

fn show_group(first: &ListedFinding, group: &[&ListedFinding]) -> io::Result<()> {
    let line = |found: &ListedFinding| {
        let node = found.node.as_ref().map(|node| format!(" on node {node}"));
        printable(&format!(
            "{}{}: {}",
            found.name,
            node.unwrap_or_default(),
            found.cause
        ))
    };
    let severity = group
        .iter()
        .map(|found| found.severity)
        .fold(first.severity, Ord::min);
    writeln!(
        Standard,
        "{:<12} {}",
        severity.name().to_uppercase(),
        line(first)
    )?;
    for found in group.iter().filter(|found| !std::ptr::eq(**found, first)) {
        writeln!(Standard, "  and        {}", line(found))?;
    }
    writeln!(Standard, "  next step  {}", printable(&first.next_step))
}

/// Fails if any condition holds.
pub(super) fn check(conditions: &[ListedFinding]) -> Result<(), BoxError> {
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
