//! Why a journal cannot be written or read.

use std::{fmt, io};

use strongroom_core::failure::Failure;
use strongroom_health::{Condition, Finding};
use strongroom_store::{BackupFault, StoreError};

use super::doubt::Doubt;
use crate::making::NotMade;
use crate::schedule::target::Target;
use crate::schedule::unreadable::{Obstacle, Unreadable};

/// Why a journal cannot be written or read.
#[derive(Debug)]
pub(crate) enum Fault {
    /// The target refuses or does not answer.
    Target(io::Error),
    /// The file with this name cannot be used.
    File(String, Flaw),
    /// The journal that a standby follows may lack keys.
    Doubtful(Doubt),
    /// The journal in this former target has files that the store lacks.
    FormerAhead(String),
    /// The main server has started without the files that the standby has applied.
    Branched,
    /// A serving standby does not follow this live journal unasked.
    Unfollowed(String),
    /// The journal does not end where the writer left it, or the writer no longer leads. On a standby,
    /// a command has taken over from the background task.
    Overtaken,
    /// A server on hold cannot continue the journal, for this cause.
    OnHold(&'static str),
    /// The data folder or its store cannot be used.
    Local(String),
}

/// What is wrong with a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    Missing,
    Unreadable(Obstacle),
    Cut,
    Damaged,
    Newer,
    Foreign,
    /// It has this number inside.
    Misplaced(u64),
    Disconnected,
    Forged,
}

impl Fault {
    pub(crate) fn local(error: impl fmt::Display) -> Self {
        Self::Local(error.to_string())
    }

    pub(crate) fn without_journals() -> Self {
        let cause = "it has no journal, so it may not be mounted";
        Self::Target(io::Error::new(io::ErrorKind::NotFound, cause))
    }

    pub(crate) fn of_read(error: io::Error) -> Self {
        match Unreadable::of(&error) {
            Some(file) => Self::File(file.name.clone(), Flaw::Unreadable(file.obstacle)),
            None => Self::Target(error),
        }
    }

    pub(crate) fn of_file(name: &str, fault: BackupFault) -> Self {
        let flaw = match fault {
            BackupFault::Read(error) => return Self::of_read(error),
            BackupFault::Cut { .. } => Flaw::Cut,
            BackupFault::Newer { .. } => Flaw::Newer,
            BackupFault::NotABackup | BackupFault::Damaged { .. } => Flaw::Damaged,
        };
        Self::File(name.to_owned(), flaw)
    }

    /// Returns whether another file may serve instead.
    pub(crate) fn is_of_one_file(&self) -> bool {
        matches!(self, Self::File(_, flaw) if *flaw != Flaw::Newer)
    }

    /// Returns whether the target has answered, and a file is missing or wrong.
    pub(crate) fn is_damage(&self) -> bool {
        self.is_of_one_file() && !matches!(self, Self::File(_, Flaw::Unreadable(_)))
    }

    pub(crate) fn remedy(&self, target: &dyn Target) -> &'static str {
        match self {
            Self::Target(error) => target.remedy(error),
            Self::File(_, Flaw::Newer) => "upgrade this server",
            Self::File(_, Flaw::Unreadable(obstacle)) => obstacle.remedy(),
            Self::File(..) => {
                "put the right file back, or remove it and restart the main server, which then \
                 copies its whole store; if the journal was begun again, create the standby again"
            }
            Self::Overtaken => "stop the copy of this server that uses the same target",
            Self::Doubtful(Doubt::Moved(_)) => {
                "name that target in [backup], and create the standby again"
            }
            Self::Doubtful(Doubt::Held(_)) => {
                "run 'strongroom resume' on that server; if it is lost, run `strongroom recover` \
                 instead of promoting; if it is a test copy, move that folder out of the target"
            }
            Self::OnHold(_) => "resolve restore_hold",
            Self::Doubtful(_) => {
                "follow 'strongroom status' on the main server; if this then remains, create the \
                 standby again"
            }
            Self::FormerAhead(_) => {
                "name that folder in [backup] and restart, so that the server catches up"
            }
            Self::Branched => {
                "if the main server was reverted, stop it and run `strongroom promote --force`; \
                 otherwise create the standby again"
            }
            Self::Unfollowed(_) => {
                "if it replaces the main site, set `follow` in [standby] to that name, and restart; \
                 if it is a copy, stop it, and run 'strongroom resume --keep store' at the main site"
            }
            Self::Local(_) => "check the data folder and the free space on its disk",
        }
    }

    pub(crate) fn finding(&self, condition: Condition, target: &dyn Target) -> Finding {
        condition.found(
            format!("the journal in {target}: {self}"),
            self.remedy(target),
        )
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Target(error) => error.fmt(out),
            Self::File(name, flaw) => write!(out, "{name} {flaw}"),
            Self::Doubtful(doubt) => doubt.fmt(out),
            Self::Overtaken => out.write_str("another server keeps writing to it"),
            Self::Branched => out.write_str(
                "the main server started without its end, and may lack changes that this standby \
                 has",
            ),
            Self::Unfollowed(name) => write!(
                out,
                "the live history is {name}, which no promotion began, so it may be a copy"
            ),
            Self::FormerAhead(folder) => write!(
                out,
                "the former target {folder} has changes that this store lacks"
            ),
            Self::OnHold(cause) => write!(out, "{cause}, so new key material is refused"),
            Self::Local(cause) => out.write_str(cause),
        }
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Missing => "is missing",
            Self::Unreadable(obstacle) => return write!(out, "cannot be read: {obstacle}"),
            Self::Cut => "is truncated",
            Self::Damaged => "is damaged",
            Self::Newer => "was written by a newer version of Strongroom",
            Self::Foreign => "belongs to another server or history",
            Self::Misplaced(number) => {
                return write!(out, "is out of order: it holds file {number}");
            }
            Self::Disconnected => "does not follow the file before it, so either may be wrong",
            Self::Forged => "is not authentic",
        })
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        match failure.is_not_leader() {
            true => Self::Overtaken,
            false => Self::local(failure),
        }
    }
}

impl From<NotMade> for Fault {
    fn from(error: NotMade) -> Self {
        Self::local(error)
    }
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        Self::local(error)
    }
}
