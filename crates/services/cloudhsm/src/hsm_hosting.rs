//! Hosts the HSMs of CloudHSM clusters, one process each, while the server is unsealed.
//!
//! This module starts and stops HSMs to match the stored clusters, stores and replicates their
//! changes, and backs them up. It makes no decision for an HSM, and never sees the passwords, keys
//! or data of applications in plaintext (docs/design/hsm.md).

mod backups;
mod commits;
pub(crate) mod conditions;
mod distributed;
mod events;
mod lifecycle;
mod metrics;
mod process;
mod reconciler;
mod recorder;
mod relay;
mod replication;
mod retention;
pub mod roster;
mod socket_access;
mod sockets;
mod standby;
mod supervisor;
mod unsealing;
pub mod verification;

use std::fmt;
use std::io;
use std::net::TcpListener;
use std::os::fd::BorrowedFd;
use std::path::PathBuf;
use std::pin::Pin;

use strongroom_base::Secret;
use strongroom_core::failure::Failure;
use strongroom_core::key_process::{CallError, Launched};
use strongroom_key_protocol::status::Status;

pub use crate::records::DEVELOPMENT;
pub use reconciler::start;
pub use recorder::stop;
pub(crate) use retention::review_held_work;
pub(crate) use sockets::check_socket_path;
pub use sockets::remove_stale_sockets;
pub use standby::Standby;

/// The endpoints at which applications connect to HSMs.
pub struct Hosting {
    /// The folder for local clients. It contains a folder per cluster, with a socket per HSM.
    pub folder: PathBuf,
    /// The listener for remote clients, if they are allowed.
    pub listener: Option<TcpListener>,
    /// The built-in HSM of a development server.
    pub development: Option<DevelopmentHsm>,
}

/// The built-in HSM of a development server, which starts on the first connection.
pub struct DevelopmentHsm {
    /// The path of its socket.
    pub socket: PathBuf,
    /// The PIN of its initial admin and crypto user.
    pub pin: Secret<String>,
}

/// The facilities that the server provides to hosted HSMs.
pub trait HostContext: Send + Sync {
    /// Starts an HSM process that accepts applications on `listener`.
    fn launch_hsm(&self, listener: BorrowedFd<'_>) -> io::Result<Launched>;

    /// Returns the content of `hsm.seal`.
    fn domain_seal(&self) -> io::Result<Vec<u8>>;

    /// Fetches the unseal secrets, encrypted to the exchange key in `status`. The list is empty if
    /// only operators can unseal.
    fn fetch_unseal_secrets<'s>(&'s self, status: &'s Status) -> FetchSecrets<'s>;

    /// Stores the root certificate of all HSMs, given in DER, for operators to read.
    fn store_root_certificate(&self, certificate: &[u8]) -> io::Result<()>;

    /// Updates the [`roster`] file if its content differs.
    fn write_roster(&self, text: &str) -> io::Result<()>;
}

/// Resolves to the encrypted unseal secrets, or to an error message for operators.
pub type FetchSecrets<'s> = Pin<Box<dyn Future<Output = Result<Vec<Vec<u8>>, String>> + Send + 's>>;

/// The reason why an HSM stopped or could not start.
#[derive(Debug)]
enum HsmError {
    /// The server is sealed.
    Sealed,
    /// The server is about to be sealed or to exit, and has stopped its HSMs.
    Stopped,
    /// The process could not be started, or its socket could not be set up.
    Process(io::Error),
    /// The HSM refused a command or exited.
    Command(CallError),
    /// The cluster's records could not be read or written.
    Storage(Failure),
    /// The HSM did not apply or confirm a change in time.
    Lagging,
    /// An HSM of another node created the cluster first.
    Superseded,
    /// The HSM or its cluster was deleted or zeroized, and must not run.
    Retired,
}

impl fmt::Display for HsmError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sealed => out.write_str("the server is sealed"),
            Self::Stopped => out.write_str("the server is stopping"),
            Self::Process(error) => write!(out, "its process cannot be started: {error}"),
            Self::Command(error) => error.describe("the HSM", out),
            Self::Storage(failure) => {
                write!(out, "its records could not be read or written: {failure}")
            }
            Self::Lagging => out.write_str("it fell behind the other HSMs of its cluster"),
            Self::Superseded => out.write_str("another HSM created its cluster first"),
            Self::Retired => out.write_str("it was deleted or zeroized"),
        }
    }
}

impl From<CallError> for HsmError {
    fn from(error: CallError) -> Self {
        Self::Command(error)
    }
}

impl From<io::Error> for HsmError {
    fn from(error: io::Error) -> Self {
        Self::Process(error)
    }
}

impl From<Failure> for HsmError {
    fn from(failure: Failure) -> Self {
        Self::Storage(failure)
    }
}
