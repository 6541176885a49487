//! The lines of `strongroom status` about scheduled backups.

use std::io::{self, Write};

use strongroom_backup::journal::JournalStatus;
use strongroom_backup::schedule::BackupStatus;

use crate::output::Standard;

pub(super) fn show(status: &BackupStatus) -> io::Result<()> {
    show_last(status)?;
    match (&status.restorable_until, &status.checked) {
        (Some(time), Some(checked)) => {
            writeln!(Standard, "  restorable up to {time}, checked at {checked}")
        }
        (None, Some(checked)) => writeln!(Standard, "  restorable nothing, checked at {checked}"),
        (_, None) => writeln!(Standard, "  restorable not checked by this server yet"),
    }
}

fn show_last(status: &BackupStatus) -> io::Result<()> {
    let Some(last) = &status.last else {
        return writeln!(Standard, "last backup  none yet, to {}", status.target);
    };
    writeln!(Standard, "last backup  {}, {}", last.time, last.name)?;
    writeln!(Standard, "  stored in  {}", last.target)?;
    match &last.node {
        Some(node) => writeln!(Standard, "  made by    node {node}"),
        None => Ok(()),
    }
}

pub(super) fn show_journal(
    status: &JournalStatus,
    backup: Option<&BackupStatus>,
) -> io::Result<()> {
    let mode = &status.mode;
    match status.lag_seconds {
        Some(lag) => writeln!(Standard, "journal      {mode}, lag {lag:.1} s")?,
        None => writeln!(
            Standard,
            "journal      {mode}, not written by this server now"
        )?,
    }
    if let (Some(name), Some(file), Some(time)) = (&status.name, status.file, &status.time) {
        writeln!(Standard, "  last file  {time}, number {file} of {name}")?;
    }
    if let Some(seconds) = status.serves_up_to_seconds {
        let effect = "calls that change nothing, up to a lag of";
        writeln!(Standard, "  serves     {effect} {seconds} s")?;
    }
    match status.uncopied_keys {
        Some(_) if backup.is_some_and(|backup| backup.shares_disk) => writeln!(
            Standard,
            "  only here  every key, because the journal shares the data's disk"
        ),
        Some(count) => writeln!(
            Standard,
            "  only here  {count} new keys, rotations and secret values"
        ),
        None => Ok(()),
    }
}
