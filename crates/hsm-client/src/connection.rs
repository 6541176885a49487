//! A connection to an HSM, with one request in flight at a time.

use std::io::{self, ErrorKind, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::io::Errno;
use rustix::net::sockopt::{
    Timeout, set_socket_keepalive, set_socket_timeout, set_tcp_keepidle, set_tcp_keepintvl,
    set_tcp_user_timeout, socket_peercred,
};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, connect, recv,
    send, socket_with,
};
use rustix::process::geteuid;
use rustls::ClientConfig;
use strongroom_base::watch::Watch;
use strongroom_base::{Secret, Wipe};
use strongroom_hsm_api::frame::MESSAGE_LENGTH_MAX;

use crate::channel::Channel;
use crate::configuration::{Endpoint, Trust};

/// The timeout for a reply. It is long because an HSM generates RSA keys for all clients in turn.
const REPLY_TIMEOUT: Duration = Duration::from_secs(180);

/// How long a reply may take before the client checks that its server still responds.
const PROBE_INTERVAL: Duration = Duration::from_secs(3);

/// How long a machine may leave data or keepalive probes unacknowledged.
const USER_TIMEOUT_MILLIS: u32 = 5000;
/// The idle time before the first keepalive probe, and the time between probes.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(2);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);

/// The timeout for sending a request.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);

/// The time to poll for a reply before the thread blocks. Most replies take a third of it.
const SPIN_TIME: Duration = Duration::from_micros(60);

/// A socket and its TLS channel.
pub(crate) struct Connection {
    socket: OwnedFd,
    channel: Channel,
    /// Holds one received message.
    buffer: Vec<u8>,
    watch: Watch,
    /// How often a wait for a reply is interrupted to probe the server.
    probes_max: u64,
    pub(crate) endpoint: Arc<Endpoint>,
}

/// The point at which a connection failed.
pub(crate) enum Disconnect {
    /// The request did not reach the HSM, so it can be sent again.
    BeforeSend,
    /// The request may have reached the HSM.
    AfterSend,
    /// Like `AfterSend`, and the server does not respond on any connection.
    Unresponsive,
}

impl Connection {
    /// Connects to `endpoint` and authenticates the HSM, allowing `timeout` for each step. With
    /// [`Trust::Ca`], the caller must still verify [`Connection::key`].
    pub(crate) fn open(
        endpoint: &Arc<Endpoint>,
        trust: &Trust,
        config: &Arc<ClientConfig>,
        timeout: Duration,
    ) -> io::Result<Self> {
        let socket = match &**endpoint {
            Endpoint::Socket(path) => connect_unix(path, timeout)?,
            Endpoint::Address { address, cluster } => {
                connect_tcp(address, cluster.as_deref(), timeout)?
            }
        };
        if *trust == Trust::SameUser && socket_peercred(&socket)?.uid != geteuid() {
            return Err(ErrorKind::PermissionDenied.into());
        }
        let mut connection = Self {
            socket,
            channel: Channel::new(config).map_err(io::Error::other)?,
            buffer: vec![0; MESSAGE_LENGTH_MAX],
            watch: Watch::of(SPIN_TIME),
            probes_max: 0,
            endpoint: Arc::clone(endpoint),
        };
        connection.handshake()?;
        Ok(connection)
    }

    /// Switches to the timeouts for requests, after the HSM has been authenticated.
    pub(crate) fn set_request_timeouts(&self) -> io::Result<()> {
        set_socket_timeout(&self.socket, Timeout::Recv, Some(REPLY_TIMEOUT))?;
        set_socket_timeout(&self.socket, Timeout::Send, Some(SEND_TIMEOUT))?;
        Ok(())
    }

    /// Makes a TCP connection fail within seconds if its machine dies or its server hangs. This
    /// costs the session objects after a short outage, so it is only for clients that can fail over.
    pub(crate) fn detect_failures(&mut self) -> io::Result<()> {
        set_socket_keepalive(&self.socket, true)?;
        set_tcp_keepidle(&self.socket, KEEPALIVE_IDLE)?;
        set_tcp_keepintvl(&self.socket, KEEPALIVE_INTERVAL)?;
        // tcp(7): with keepalive, this timeout also replaces the count of probes.
        set_tcp_user_timeout(&self.socket, USER_TIMEOUT_MILLIS)?;
        set_socket_timeout(&self.socket, Timeout::Recv, Some(PROBE_INTERVAL))?;
        self.probes_max = REPLY_TIMEOUT.as_secs() / PROBE_INTERVAL.as_secs() - 1;
        Ok(())
    }

    /// Returns the HSM's public key as a DER SubjectPublicKeyInfo.
    pub(crate) fn key(&self) -> &[u8] {
        self.channel.key()
    }

    /// Whether the peer has closed this idle TCP connection. A write would still succeed, and leave
    /// the outcome of the command unknown. On a Unix socket the write itself fails.
    pub(crate) fn is_stale(&self) -> bool {
        let flags = RecvFlags::PEEK | RecvFlags::DONTWAIT;
        matches!(*self.endpoint, Endpoint::Address { .. })
            && recv(&self.socket, &mut [0_u8; 1], flags).err() != Some(Errno::AGAIN)
    }

    fn handshake(&mut self) -> io::Result<()> {
        loop {
            let outgoing = self.channel.outgoing()?;
            if !outgoing.is_empty() {
                self.send(&outgoing)?;
            }
            if self.channel.is_open() {
                return Ok(());
            }
            self.receive()?;
        }
    }

    /// Sends a request frame and waits for the reply. After [`Connection::detect_failures`], it
    /// calls `is_responsive` while the reply is late, and gives up if that returns false.
    pub(crate) fn round_trip(
        &mut self,
        request: &[u8],
        is_responsive: impl Fn(&Arc<Endpoint>) -> bool,
    ) -> Result<Secret<Vec<u8>>, Disconnect> {
        let bytes = self
            .channel
            .encrypt(request)
            .map_err(|_| Disconnect::BeforeSend)?;
        self.send(&bytes).map_err(|_| Disconnect::BeforeSend)?;
        let mut probes = 0;
        loop {
            match self.receive().map_err(|error| error.kind()) {
                Ok(()) => {}
                Err(ErrorKind::WouldBlock) if probes < self.probes_max => {
                    probes += 1;
                    if !is_responsive(&self.endpoint) {
                        return Err(Disconnect::Unresponsive);
                    }
                }
                Err(ErrorKind::TimedOut | ErrorKind::HostUnreachable) => {
                    return Err(Disconnect::Unresponsive);
                }
                Err(_) => return Err(Disconnect::AfterSend),
            }
            if let Some(reply) = self.channel.reply() {
                return Ok(reply.into());
            }
        }
    }

    /// Sends `message`. A SOCK_SEQPACKET socket takes it whole, while TCP may need several writes.
    fn send(&self, message: &[u8]) -> io::Result<()> {
        let mut rest = message;
        while !rest.is_empty() {
            match send(&self.socket, rest, SendFlags::NOSIGNAL) {
                Err(Errno::INTR) => {}
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(sent) => rest = rest.get(sent..).unwrap_or_default(),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn receive(&mut self) -> io::Result<()> {
        let (socket, buffer) = (&self.socket, self.buffer.as_mut_slice());
        let mut receive = |flags| match recv(socket, &mut *buffer, flags) {
            Ok((_, length)) => Some(Ok(length)),
            Err(Errno::INTR) => None,
            Err(Errno::AGAIN) if flags == RecvFlags::DONTWAIT => None,
            Err(error) => Some(Err(error)),
        };
        let mut received = self.watch.keep(|| receive(RecvFlags::DONTWAIT));
        while received.is_none() {
            received = receive(RecvFlags::empty());
        }
        let length = match received {
            None | Some(Ok(0)) => return Err(ErrorKind::UnexpectedEof.into()),
            Some(length) => length?,
        };
        let message = self.buffer.get_mut(..length).unwrap_or_default();
        let processed = self.channel.receive(message);
        message.wipe();
        processed
    }
}

/// Connects to a Unix socket.
fn connect_unix(path: &Path, timeout: Duration) -> io::Result<OwnedFd> {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let socket = socket_with(family, kind, SocketFlags::CLOEXEC, None)?;
    set_timeouts(&socket, timeout)?;
    connect(&socket, &SocketAddrUnix::new(path)?)?;
    Ok(socket)
}

/// Connects over TCP, and sends the cluster id on a line of its own if there is one.
fn connect_tcp(address: &str, cluster: Option<&str>, timeout: Duration) -> io::Result<OwnedFd> {
    let mut failure = ErrorKind::NotFound.into();
    for address in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, timeout) {
            Ok(mut stream) => {
                // Each request is a single write, so Nagle's algorithm would only delay it.
                stream.set_nodelay(true)?;
                stream.set_write_timeout(Some(timeout))?;
                if let Some(cluster) = cluster {
                    stream.write_all(format!("{cluster}\n").as_bytes())?;
                }
                let socket = OwnedFd::from(stream);
                set_timeouts(&socket, timeout)?;
                return Ok(socket);
            }
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn set_timeouts(socket: &OwnedFd, timeout: Duration) -> io::Result<()> {
    for direction in [Timeout::Recv, Timeout::Send] {
        set_socket_timeout(socket, direction, Some(timeout))?;
    }
    Ok(())
}
