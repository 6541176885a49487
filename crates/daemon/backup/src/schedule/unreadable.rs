//! An error that concerns one file, while the rest of its target works.
//!
//! INVARIANT: readers treat such a file like a damaged one. Because it may be intact, only an operator
//! decides to go on without it at the end of a journal, and retention keeps the files that it needs.

use std::{fmt, io};

use rustix::io::Errno;

/// The most unreadable files that a search for the end of a journal passes over.
pub(crate) const SKIPPED_MAX: usize = 16;

/// The payload of an error that concerns only the file `name`. As a reader, it fails with that error.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{name}: {obstacle}")]
pub(crate) struct Unreadable {
    pub(crate) name: String,
    pub(crate) obstacle: Obstacle,
}

/// Why a file that exists cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    System(Errno),
    Archived,
    Denied,
    Failing,
}

impl Unreadable {
    pub(crate) fn of(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}

impl io::Read for Unreadable {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::Error::other(self.clone()))
    }
}

impl Obstacle {
    pub(crate) fn remedy(self) -> &'static str {
        match self {
            Self::System(_) => "let the server's user read that file, or replace it",
            Self::Archived => {
                "restore that object from its archive, and exempt the target from archiving"
            }
            Self::Denied => {
                "allow the access key s3:GetObject on that object, and the use of its KMS key"
            }
            Self::Failing => "check the store's log, or replace that object",
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System(errno) => write!(out, "{errno}"),
            Self::Archived => out.write_str("the store has archived it"),
            Self::Denied => out.write_str("the store denies access to it"),
            Self::Failing => out.write_str("the store keeps failing to send it"),
        }
    }
}
