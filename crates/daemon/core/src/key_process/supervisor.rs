//! Starts the key process, and holds the connections to the current one.

use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use arc_swap::ArcSwapOption;
use rustix::io::Errno;
use rustix::net::sockopt::{set_socket_recv_buffer_size, set_socket_send_buffer_size};
use rustix::net::{
    AddressFamily, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketFlags,
    SocketType, recv, sendmsg, socketpair,
};
use strongroom_base::{affinity, service_manager};
use strongroom_key_protocol::command::Command as HsmCommand;
use strongroom_key_protocol::frame::CHANNELS_MAX;
use strongroom_key_protocol::launch::{REQUIRE_SECRET_MEMORY, SECRET_MEMORY, SecretMemory};
use strongroom_key_protocol::status::Status;
use tokio::process::{Child, Command};

use super::client::{Answer, Client};
use super::exit::ExitWatch;
use crate::threads::workers;

/// Room for several messages of the largest size in each direction.
const SOCKET_BUFFER_BYTES: usize = 1 << 20;

/// The roles of a child process: the key process of KMS, or an HSM for applications.
const KEYS: &str = "keys";
const PARTITION: &str = "partition";

/// The executable of the key process and of other child processes.
#[derive(Clone, Debug)]
pub struct Program {
    path: PathBuf,
    secret_memory: SecretMemory,
}

/// The error when a key process cannot be started.
pub type StartError = io::Error;

/// A handle to the current key process, if one is running.
#[derive(Clone, Default)]
pub struct KeyProcess {
    current: Arc<ArcSwapOption<Connections>>,
}

/// The connections to one key process: a shared connection, and a connection for each worker
/// thread.
pub struct Connections {
    first: Client,
    of_workers: Vec<Client>,
}

impl Connections {
    /// Creates the set. `of_workers` is in the order of the workers, and every thread without its
    /// own connection uses `first`.
    pub fn new(first: Client, of_workers: Vec<Client>) -> Self {
        Self { first, of_workers }
    }

    /// Returns the connection for the current thread.
    fn of_this_thread(&self) -> &Client {
        let own = workers::number().checked_sub(1);
        let own = own.and_then(|index| self.of_workers.get(index));
        own.unwrap_or(&self.first)
    }
}

impl KeyProcess {
    /// Sends `command` to the current key process. Fails with
    /// [`CallError::Lost`](super::CallError::Lost) if none is running.
    pub fn call<'a, C: HsmCommand<'a>>(&self, command: &C) -> Answer<C::Reply> {
        match &*self.current.load() {
            Some(connections) => connections.of_this_thread().call(command),
            None => Answer::lost(),
        }
    }

    /// Returns the shared connection to the current key process.
    pub fn current(&self) -> Option<Client> {
        let connections = self.current.load();
        Some(connections.as_ref()?.first.clone())
    }

    /// Returns the number of calls that are waiting for a reply from the current key process.
    pub fn calls_in_flight(&self) -> usize {
        let connections = self.current.load();
        connections.as_ref().map_or(0, |connections| {
            let of_workers = connections.of_workers.iter().map(Client::calls_in_flight);
            connections.first.calls_in_flight() + of_workers.sum::<usize>()
        })
    }

    /// Sends all further calls through `client`.
    pub fn connect(&self, client: Client) {
        self.connect_all(Connections::new(client, Vec::new()));
    }

    /// Sends all further calls through `connections`.
    pub fn connect_all(&self, connections: Connections) {
        self.current.store(Some(Arc::new(connections)));
    }

    /// Returns whether a key process is connected.
    pub fn is_connected(&self) -> bool {
        self.current.load().is_some()
    }

    /// Records that no key process is running.
    pub fn disconnect(&self) {
        self.current.store(None);
    }
}

/// A started process: its handle, and our ends of its sockets.
pub struct Started {
    /// The handle of the process. Dropping it kills the process.
    pub child: Child,
    /// Our end of the first socket.
    pub socket: OwnedFd,
    /// Our ends of the other sockets.
    pub more: Vec<OwnedFd>,
}

/// A launcher of key processes and HSMs.
pub trait KeyProcesses: Send + Sync {
    /// Starts a key process that communicates only through its sockets, of which it has between one
    /// and `sockets`. It exits when our ends close.
    fn launch(&self, sockets: usize) -> Result<Launched, StartError>;

    /// Starts an HSM, to which applications connect through `listener`. The HSM has two further
    /// sockets: it answers commands on the first, and sends the data that the service must store
    /// for it on the second.
    fn launch_hsm(&self, _listener: BorrowedFd<'_>) -> Result<Launched, StartError> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// A started key process, independent of how it was launched.
pub struct Launched {
    /// Dropping it ends the process.
    pub process: Box<dyn Send + Sync>,
    /// Reports how it ended.
    pub exit: ExitWatch,
    /// Our end of the first of its sockets.
    pub socket: OwnedFd,
    /// Our ends of the other sockets. If the process lacks room for some of these sockets, it has
    /// closed them by the time it answers its first command.
    pub more: Vec<OwnedFd>,
}

impl KeyProcesses for Program {
    fn launch(&self, sockets: usize) -> Result<Launched, StartError> {
        Ok(self.start(sockets)?.into())
    }

    fn launch_hsm(&self, listener: BorrowedFd<'_>) -> Result<Launched, StartError> {
        let (ours, theirs) = pair()?;
        let descriptors = [theirs.as_fd(), listener];
        let mut started = self.start_as(PARTITION, &descriptors)?;
        started.more.push(ours);
        Ok(started.into())
    }
}

impl From<Started> for Launched {
    fn from(started: Started) -> Self {
        let child = Arc::new(Mutex::new(started.child));
        Self {
            exit: ExitWatch::of(&child),
            process: Box::new(child),
            socket: started.socket,
            more: started.more,
        }
    }
}

impl Program {
    /// Returns the running executable, even if its file has been replaced since the start. A child
    /// from a replaced file might not speak the same protocol as the service.
    pub fn itself() -> Self {
        Self::at("/proc/self/exe".into())
    }

    /// Returns the executable at `path`, for tests that run in another binary.
    pub fn at(path: PathBuf) -> Self {
        Self {
            path,
            secret_memory: SecretMemory::Preferred,
        }
    }

    /// Sets whether its key processes and HSMs may keep keys outside [secret
    /// memory](super::secret_memory).
    #[must_use]
    pub fn with_secret_memory(self, secret_memory: SecretMemory) -> Self {
        Self {
            secret_memory,
            ..self
        }
    }

    /// Starts the subcommand `what` of this program, on all processors. Dropping the child kills it.
    pub fn spawn(
        &self,
        what: &str,
        configure: impl FnOnce(&mut Command) -> &mut Command,
    ) -> io::Result<Child> {
        let mut command = Command::new(&self.path);
        command.arg0("strongroom").arg(what).kill_on_drop(true);
        configure(command.env_remove(service_manager::SOCKET_VARIABLE));
        affinity::unpinned(|| command.spawn())
    }

    /// Starts a key process that communicates only through sockets.
    ///
    /// `sockets` is their number, limited to [`CHANNELS_MAX`]. The first socket is the process's
    /// standard input, and the others are passed over it. The process inherits only standard error,
    /// and exits when our end of a socket closes.
    pub fn start(&self, sockets: usize) -> Result<Started, StartError> {
        let others = (1..sockets.min(CHANNELS_MAX)).map(|_| pair());
        let others = others.collect::<io::Result<Vec<_>>>()?;
        let (more, descriptors): (Vec<_>, Vec<_>) = others.into_iter().unzip();
        let descriptors: Vec<BorrowedFd<'_>> = descriptors.iter().map(AsFd::as_fd).collect();
        let started = self.start_as(KEYS, &descriptors)?;
        Ok(Started { more, ..started })
    }

    /// Starts a process in this role with a new socket as its standard input, and passes the
    /// descriptors in `descriptors` over that socket.
    fn start_as(&self, role: &str, descriptors: &[BorrowedFd<'_>]) -> Result<Started, StartError> {
        let (ours, theirs) = pair()?;
        let child = self.spawn("hsm", |command| {
            command
                .arg((1 + descriptors.len()).to_string())
                .arg(role)
                .args(
                    (self.secret_memory == SecretMemory::Required).then_some(REQUIRE_SECRET_MEMORY),
                )
                .env_clear()
                .current_dir("/")
                // A separate process group keeps terminal signals from reaching the child, so that
                // requests in progress can finish first.
                .process_group(0)
                .stdin(Stdio::from(theirs))
                // The child closes its standard output without using it. It gets standard error
                // instead of /dev/null, which may not exist.
                .stdout(Stdio::from(io::stderr()))
                .stderr(Stdio::inherit())
        })?;
        if !descriptors.is_empty() {
            send_descriptors(&ours, descriptors)?;
        }
        Ok(Started {
            child,
            socket: ours,
            more: Vec::new(),
        })
    }
}

/// Logs a warning if a process that has just started has no secret memory.
pub fn warn_without_secret_memory(process: &str, status: &Status) {
    let mut protections = status.protections.0.iter();
    if protections.any(|protection| protection.name == SECRET_MEMORY && !protection.held) {
        tracing::warn!(
            "{process} has no secret memory, so root can read its keys: {}",
            super::secret_memory::advice()
        );
    }
}

/// Creates a socket pair, and returns our end and the child's.
fn pair() -> io::Result<(OwnedFd, OwnedFd)> {
    let (ours, theirs) = socketpair(
        AddressFamily::UNIX,
        SocketType::SEQPACKET,
        SocketFlags::CLOEXEC,
        None,
    )?;
    for socket in [&ours, &theirs] {
        set_socket_send_buffer_size(socket, SOCKET_BUFFER_BYTES)?;
        set_socket_recv_buffer_size(socket, SOCKET_BUFFER_BYTES)?;
    }
    Ok((ours, theirs))
}

/// Passes the descriptors `sockets` to the peer of `socket`.
fn send_descriptors(socket: &OwnedFd, sockets: &[BorrowedFd<'_>]) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(CHANNELS_MAX))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    if !ancillary.push(SendAncillaryMessage::ScmRights(sockets)) {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    // An empty message would look like end of file.
    let word = [IoSlice::new(&[0])];
    match sendmsg(socket, &word, &mut ancillary, SendFlags::NOSIGNAL) {
        // If the process has already ended, the first call reports its exit.
        Ok(_) | Err(Errno::PIPE) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Returns whether the peer of `socket` is still open. Nothing else may be reading `socket`.
pub fn is_open(socket: &OwnedFd) -> bool {
    let mut byte = [0];
    let looked = recv(socket, &mut byte, RecvFlags::DONTWAIT | RecvFlags::PEEK);
    !matches!(looked, Ok((_, 0)))
}
