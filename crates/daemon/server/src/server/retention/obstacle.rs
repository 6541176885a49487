//! The reasons why segments stay although they are due, each with its remedy.

use std::{fmt, io};

use strongroom_core::failure::Failure;
use strongroom_service_cloudtrail::delivery::backlog::Consumer;

/// Why pruning stopped.
#[derive(Debug)]
pub(super) enum Obstacle {
    Sealed,
    Undelivered(Consumer),
    Backup,
    OnHold,
    /// Records have expired by the system clock, but not by domain time.
    Clocks,
    /// Records have expired by their own dates, but the checkpoint that signs them is too recent.
    SignedLate,
    /// Removing the next segment would hide this fault.
    Fault(String),
    Unwritten,
    Unsigned,
    Files(io::Error),
    Store(Failure),
}

impl Obstacle {
    /// Returns whether this is a failure, as opposed to a delay that a healthy server can also
    /// have.
    pub(super) fn is_failure(&self) -> bool {
        match self {
            Self::Sealed
            | Self::Undelivered(_)
            | Self::Backup
            | Self::OnHold
            | Self::Clocks
            | Self::SignedLate => false,
            Self::Fault(_) | Self::Unwritten | Self::Unsigned | Self::Files(_) | Self::Store(_) => {
                true
            }
        }
    }

    pub(super) fn cause(&self) -> String {
        let reason = match self {
            Self::Sealed => "the server is sealed".to_owned(),
            Self::Undelivered(consumer) => {
                format!("the oldest records are not yet delivered to {consumer}")
            }
            Self::OnHold => "the restored server is on hold".to_owned(),
            Self::Backup => "a backup is reading it".to_owned(),
            Self::Clocks => "the system clock is ahead of domain time".to_owned(),
            Self::SignedLate => {
                "the oldest records are dated earlier than they were signed".to_owned()
            }
            Self::Fault(fault) => format!("that would hide a fault in {fault}"),
            Self::Unwritten => "it cannot be written".to_owned(),
            Self::Unsigned => "the key process did not sign the statement".to_owned(),
            Self::Files(error) => error.to_string(),
            Self::Store(failure) => format!("the store failed: {failure}"),
        };
        format!("the audit log cannot be pruned: {reason}")
    }

    pub(super) fn next_step(&self) -> &'static str {
        match self {
            Self::Sealed => "run `strongroom unseal`",
            Self::Undelivered(Consumer::Trail(_)) => {
                "wait for the next delivery; if `aws cloudtrail get-trail-status` shows an error, \
                 repair the destination or delete the trail"
            }
            Self::Undelivered(Consumer::Syslog) => {
                "repair the receiver, or remove [delivery.syslog] from the configuration"
            }
            Self::OnHold => {
                "free some space if the disk is full, and run `strongroom resume`, unless this is a \
                 test copy"
            }
            Self::Backup => "wait for the backup, or stop it",
            Self::Clocks => {
                "correct the system clock, or run `strongroom domain confirm-clock` if it is right"
            }
            Self::SignedLate => {
                "rule out backdating with `strongroom audit verify --checkpoint FILE`, then wait, \
                 or run `strongroom audit prune --before TIME` with a later time"
            }
            Self::Fault(_) => {
                "investigate with `strongroom audit verify`, then run \
                 `strongroom audit prune --before TIME --accept-fault`"
            }
            Self::Unwritten => "free 4 MiB on its disk; the server's log has the cause",
            Self::Unsigned | Self::Store(_) => "check `strongroom status` and the server's log",
            Self::Files(_) => "check the disk, and that the server's user owns the audit folder",
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}; {}", self.cause(), self.next_step())
    }
}

impl From<io::Error> for Obstacle {
    fn from(error: io::Error) -> Self {
        Self::Files(error)
    }
}

impl From<Failure> for Obstacle {
    fn from(failure: Failure) -> Self {
        Self::Store(failure)
    }
}
