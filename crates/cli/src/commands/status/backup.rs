//! The lines of `strongroom status` about scheduled backups.

use std::io::{self, Write};

use strongroom_server::server::backups::BackupStatus;

use crate::output::Standard;

pub(super) fn show(status: &BackupStatus) -> io::Result<()> {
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
