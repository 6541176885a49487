//! Prints how a store differs from the journals in its backup target.

use std::io::{self, Write};

use strongroom_backup::takeover::{Comparison, Difference, Listing, Losses, Side};

use crate::output::{self, Standard};
use crate::table::printable;

pub(in crate::commands) fn show(comparison: &Comparison) -> io::Result<()> {
    for warning in &comparison.warnings {
        output::note(&format!("strongroom: warning: {}", printable(warning)));
    }
    if let Some(cause) = &comparison.pending_copy {
        output::note(&format!(
            "strongroom: warning: the backup target does not have the resumed store yet ({}); the \
             server keeps trying, and `strongroom status` shows the result",
            printable(cause)
        ));
    }
    if let Some(cause) = &comparison.stopped_standbys {
        output::note(&format!("strongroom: warning: {}", printable(cause)));
    }
    if comparison.is_unconfirmed && comparison.differences.is_empty() {
        writeln!(
            Standard,
            "The server started without the end of its journal. Resuming confirms that it was not \
             reverted, and lets its deletions run."
        )?;
    }
    if comparison.is_moved {
        writeln!(
            Standard,
            "The data folder was moved or copied. Resuming confirms that this server replaces its \
             original, and lets its deletions run."
        )?;
    }
    for difference in &comparison.differences {
        let Difference {
            journal,
            time,
            kept,
            ..
        } = difference;
        writeln!(
            Standard,
            "{journal}, up to {time}, has changes that this store lacks."
        )?;
        if *kept != Some(Side::Journal) {
            writeln!(Standard, "Keeping the store discards them.")?;
            show_losses(&difference.if_store_is_kept)?;
        }
        match (&difference.if_journal_is_kept, kept) {
            (_, Some(Side::Store)) => {}
            (None, Some(Side::Journal)) => writeln!(Standard, "Resuming catches up with it.")?,
            (None, None) => writeln!(
                Standard,
                "Keeping the journal applies them. This store has no changes of its own."
            )?,
            (Some(losses), _) => {
                writeln!(
                    Standard,
                    "Keeping the journal discards this store's own changes. To keep its keys \
                     recoverable, run `strongroom backup create FILE` first."
                )?;
                show_losses(losses)?;
            }
        }
        if *kept != Some(Side::Store) {
            show_listing(
                "Keys and secrets that the journal deletes",
                &difference.deleted_in_journal,
            )?;
        }
    }
    Ok(())
}

/// Prints the comparison that was `applied`, unless it has been `listed`.
pub(in crate::commands) fn show_if_changed(
    listed: &Comparison,
    applied: &Comparison,
) -> io::Result<()> {
    if is_same(listed, applied) || *applied == Comparison::default() {
        return Ok(());
    }
    if !applied.differences.is_empty() {
        writeln!(Standard, "The final comparison was:")?;
    }
    show(applied)
}

/// Ignores the times, which move on while another server writes the journal.
fn is_same(first: &Comparison, second: &Comparison) -> bool {
    let [first, second] = [first, second].map(|comparison| {
        let mut comparison = comparison.clone();
        comparison
            .differences
            .iter_mut()
            .for_each(|difference| difference.time.clear());
        comparison
    });
    first == second
}

fn show_losses(losses: &Losses) -> io::Result<()> {
    show_listing("Keys and secrets that are lost", &losses.keys)?;
    show_listing("Revocations that may be undone", &losses.revocations)?;
    if !losses.other.is_empty() {
        let counts = losses
            .other
            .iter()
            .map(|(table, count)| format!("{table} ({count})"));
        writeln!(
            Standard,
            "  Other records that differ: {}",
            Vec::from_iter(counts).join(", ")
        )?;
    }
    Ok(())
}

fn show_listing(title: &str, listing: &Listing) -> io::Result<()> {
    if listing.count > 0 {
        writeln!(Standard, "  {title}:")?;
    }
    for item in &listing.items {
        writeln!(Standard, "    {}", printable(item))?;
    }
    if listing.count > listing.items.len() {
        writeln!(
            Standard,
            "    and {} more",
            listing.count - listing.items.len()
        )?;
    }
    Ok(())
}
