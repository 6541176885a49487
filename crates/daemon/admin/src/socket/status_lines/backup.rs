//! The lines about scheduled backups and the journal.

use strongroom_aws::strongroom::StatusLine as Line;
use strongroom_backup::journal::JournalStatus;
use strongroom_backup::schedule::BackupStatus;

pub(super) fn of_schedule(status: &BackupStatus) -> Vec<Line> {
    let mut lines = Vec::new();
    match &status.last {
        Some(last) => {
            lines.push(Line::new(
                "last backup",
                format!("{}, {}", last.time, last.name),
            ));
            lines.push(Line::detail("stored in", last.target.as_str()));
            let node = last.node.as_ref();
            lines.extend(node.map(|node| Line::detail("made by", format!("node {node}"))));
        }
        None => lines.push(Line::new(
            "last backup",
            format!("none yet, to {}", status.target),
        )),
    }
    let restorable = match (&status.restorable_until, &status.checked) {
        (Some(time), Some(checked)) => format!("up to {time}, checked at {checked}"),
        (None, Some(checked)) => format!("nothing, checked at {checked}"),
        (_, None) => "not checked by this server yet".to_owned(),
    };
    lines.push(Line::detail("restorable", restorable));
    lines
}

pub(super) fn of_journal(status: &JournalStatus, backup: Option<&BackupStatus>) -> Vec<Line> {
    let mode = &status.mode;
    let summary = match status.lag_seconds {
        Some(lag) => format!("{mode}, lag {lag:.1} s"),
        None => format!("{mode}, not written by this server now"),
    };
    let mut lines = vec![Line::new("journal", summary)];
    if let (Some(name), Some(file), Some(time)) = (&status.name, status.file, &status.time) {
        lines.push(Line::detail(
            "last file",
            format!("{time}, number {file} of {name}"),
        ));
    }
    if let Some(seconds) = status.serves_up_to_seconds {
        let served = format!("calls that change nothing, up to a lag of {seconds} s");
        lines.push(Line::detail("serves", served));
    }
    if let Some(count) = status.uncopied_keys {
        let uncopied = match backup.is_some_and(|backup| backup.shares_disk) {
            true => "every key, because the journal shares the data's disk".to_owned(),
            false => format!("{count} new keys, rotations and secret values"),
        };
        lines.push(Line::detail("only here", uncopied));
    }
    lines
}
