//! Why a round of the schedule failed, and how operators are told.

use std::io;

use strongroom_core::failure::Failure;
use strongroom_health::{Condition, Finding};

use super::target::Target;
use crate::making::NotMade;
use crate::reading::NotRead;

/// Why a round failed.
#[derive(Debug)]
pub(super) enum Fault {
    /// The data folder cannot be backed up.
    Source(NotMade),
    /// The target cannot be listed or written.
    Target(io::Error),
    /// The new backup cannot be read back.
    Unread(io::Error),
    /// The target returned something other than the new backup.
    Damaged(NotRead),
    /// An old backup cannot be removed.
    Removal(io::Error),
    /// The record of the last backup cannot be read or written.
    Records(Failure),
    /// No thread can be started.
    Thread(io::Error),
}

impl Fault {
    /// Describes it without the name of the backup, which changes with each attempt.
    pub(super) fn finding(&self, target: &dyn Target) -> Finding {
        let (cause, next_step) = match self {
            Self::Source(error) => (
                format!("the backup for {target} cannot be made: {error}"),
                match error {
                    NotMade::OtherWriter => "resolve journal_failing",
                    _ => "check the data folder and the free space on its disk",
                },
            ),
            Self::Target(error) => (
                format!("the backup cannot be stored in {target}: {error}"),
                target.remedy(error),
            ),
            Self::Unread(error) => (
                format!("the new backup cannot be read back from {target}: {error}"),
                target.remedy(error),
            ),
            Self::Damaged(error) => {
                tracing::error!(%error, "a new backup failed verification");
                (
                    format!("{target} does not return the backup that was stored in it"),
                    "check its storage, or choose another target",
                )
            }
            Self::Removal(error) => (
                format!("old backups cannot be removed from {target}: {error}"),
                target.remedy(error),
            ),
            Self::Records(failure) => (
                format!("the backup to {target} cannot be completed: {failure}"),
                "resolve the other conditions that `strongroom status` shows",
            ),
            Self::Thread(error) => (
                format!("no thread can be started for the backup: {error}"),
                "raise the server's limit of tasks or memory",
            ),
        };
        Condition::BackupFailed.found(cause, next_step)
    }
}

impl From<NotMade> for Fault {
    fn from(error: NotMade) -> Self {
        match error {
            NotMade::Write(error) => Self::Target(error),
            error => Self::Source(error),
        }
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        Self::Records(failure)
    }
}
