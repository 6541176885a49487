//! The errors that prevent a key process from starting, with their remedies. They occur before any
//! secret exists.

use std::fmt;
use std::io;

use strongroom_key_protocol::launch::{
    EXIT_NO_LOCKED_MEMORY, EXIT_NO_SECRET_MEMORY, RAISE_LOCK_LIMIT,
};

use crate::arena::ArenaError;
use crate::jail::JailError;
use crate::threads::SpawnError;

/// Why the process does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// There is no secret memory to work in.
    #[error(transparent)]
    Arena(ArenaError),
    /// The ordinary memory, for data that is not secret, could not be mapped.
    #[error("cannot allocate memory")]
    Ordinary(#[source] io::Error),
    /// The crypto library would keep keys outside the arena.
    #[error("the crypto library would allocate keys outside the secret arena")]
    Allocator,
    /// The passphrase memory could not be mapped.
    #[error("cannot allocate memory for passphrase derivation")]
    Scratch(#[source] io::Error),
    /// The sockets are not those of its role, or cannot be prepared.
    #[error("the inherited sockets are not valid for this process's role")]
    Sockets(#[source] io::Error),
    /// A mandatory protection is missing.
    #[error(transparent)]
    Jail(JailError),
    /// A thread could not be made.
    #[error(transparent)]
    Thread(SpawnError),
    /// Too little memory may be locked for a single lane.
    #[error(
        "keys need at least {} MiB of locked memory, but the limit RLIMIT_MEMLOCK is {} \
         KiB; {RAISE_LOCK_LIMIT}",
        .least.div_ceil(1 << 20), .allowed >> 10
    )]
    NoRoom {
        /// The bytes that are needed.
        least: usize,
        /// The bytes that RLIMIT_MEMLOCK allows.
        allowed: usize,
    },
    /// Secret memory is required, and the kernel provides too little.
    #[error(fmt = no_secret_memory)]
    NoSecretMemory {
        /// The bytes that are needed.
        least: usize,
        /// The bytes that RLIMIT_MEMLOCK allows.
        allowed: usize,
        /// The kernel's refusal.
        cause: io::Error,
    },
}

impl StartError {
    /// Returns the exit status that reports this error to the service.
    pub fn exit_status(&self) -> u8 {
        match self {
            Self::NoRoom { .. } => EXIT_NO_LOCKED_MEMORY,
            Self::NoSecretMemory { .. } => EXIT_NO_SECRET_MEMORY,
            _ => 1,
        }
    }
}

fn no_secret_memory(
    least: &usize,
    allowed: &usize,
    cause: &io::Error,
    out: &mut fmt::Formatter<'_>,
) -> fmt::Result {
    match cause.kind() {
        io::ErrorKind::OutOfMemory | io::ErrorKind::WouldBlock => write!(
            out,
            "{} MiB of secret memory are required, but less is available under the limit \
             of {} KiB, which other processes of this user may share; {RAISE_LOCK_LIMIT}",
            least.div_ceil(1 << 20),
            allowed >> 10
        ),
        _ => write!(
            out,
            "secret memory is required, but memfd_secret failed: {cause}; it needs Linux \
             5.14 or newer, secretmem.enable=1 before Linux 6.5, and a seccomp profile that \
             allows it"
        ),
    }
}
