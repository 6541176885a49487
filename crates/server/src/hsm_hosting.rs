//! The HSMs for applications, as the service hosts them: a process each, while the server is open. What the store says of a cluster is
//! made so: HSMs start, end, and are backed up. The service decides nothing that an HSM decides: passwords, keys and data of
//! applications never pass here (docs/design/hsm.md).

mod backups;
mod commits;
mod events;
mod lifecycle;
mod metrics;
mod process;
mod reconciler;
mod relay;
mod replication;
mod retention;
pub(crate) mod roster;
mod socket_access;
mod sockets;
mod standby;
mod supervisor;
mod unsealing;

use std::fmt;
use std::io;
use std::net::TcpListener;
use std::os::fd::BorrowedFd;
use std::path::PathBuf;
use std::pin::Pin;

use strongroom_base::Secret;
use strongroom_hsm_api::status::Status;

use crate::failure::Failure;
use crate::key_process::{CallError, Launched};

pub(crate) use reconciler::start;
pub(crate) use sockets::remove_stale_sockets;
pub(crate) use standby::Standby;

/// The name of the cluster that a development server has from the start.
pub const DEVELOPMENT: &str = "development";

/// Where HSMs are reached.
pub struct Hosting {
    /// The folder where applications of this machine find them: a folder for each cluster, a socket for each HSM.
    pub folder: PathBuf,
    /// Where those of other machines do, if they may.
    pub listener: Option<TcpListener>,
    /// The cluster that a development server has from the start.
    pub development: Option<DevelopmentHsm>,
}

/// The HSM of a development server, which starts when somebody connects.
pub struct DevelopmentHsm {
    /// Its socket.
    pub socket: PathBuf,
    /// The PIN that its first admin and its first user get.
    pub pin: Secret<String>,
}

/// What HSMs need of the server that they run on.
pub(crate) trait HostContext: Send + Sync {
    /// Starts an HSM's process, which applications reach through `listener`.
    fn launch_hsm(&self, listener: BorrowedFd<'_>) -> io::Result<Launched>;

    /// The bytes of `hsm.seal`.
    fn domain_seal(&self) -> io::Result<Vec<u8>>;

    /// The secrets that unseal the process that `status` tells of, in boxes to it; nothing where operators bring them.
    fn fetch_unseal_secrets<'s>(&'s self, status: &'s Status) -> FetchSecrets<'s>;

    /// Keeps the certificate that those of all HSMs lead to, in DER, where operators find it.
    fn store_root_certificate(&self, certificate: &[u8]) -> io::Result<()>;

    /// Updates the [`roster`] file if its content differs.
    fn write_roster(&self, text: &str) -> io::Result<()>;
}

/// Unseal secrets, or in words why there are none.
pub(crate) type FetchSecrets<'s> =
    Pin<Box<dyn Future<Output = Result<Vec<Vec<u8>>, String>> + Send + 's>>;

/// Why an HSM does not run.
#[derive(Debug)]
enum HsmError {
    /// The server is sealed, or was sealed meanwhile.
    Sealed,
    /// The process or its socket cannot be started or reached.
    Process(io::Error),
    /// It refused, or is gone.
    Command(CallError),
    /// What it keeps cannot be read or written.
    Storage(Failure),
    /// It did not keep up with the others of its cluster.
    Lagging,
    /// The store does not have the HSM any more, or it is not to run.
    Retired,
}

impl fmt::Display for HsmError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sealed => out.write_str("the server is sealed"),
            Self::Process(error) => write!(out, "its process cannot be started: {error}"),
            Self::Command(error) => error.describe("the HSM", out),
            Self::Storage(failure) => {
                write!(out, "its records could not be read or written: {failure}")
            }
            Self::Lagging => out.write_str("it did not keep up with the other HSMs of its cluster"),
            Self::Retired => out.write_str("it is not to run any more"),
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
