//! One connection to an HSM: a question, then its answer, and nothing in between.

use std::io::{self, ErrorKind, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustix::io::Errno;
use rustix::net::sockopt::{Timeout, set_socket_timeout, socket_peercred};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, connect, recv,
    send, socket_with,
};
use rustix::process::geteuid;
use rustls::ClientConfig;
use strongroom_base::Secret;
use strongroom_base::watch::Watch;
use strongroom_hsm_api::frame::MESSAGE_LENGTH_MAX;
use zeroize::Zeroize;

use crate::channel::Channel;
use crate::configuration::{Endpoint, Trust};

/// How long an HSM may take for an answer: it makes RSA keys for one application after the other.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(180);

/// How long it may take to accept a question.
const QUESTION_TIME_MAX: Duration = Duration::from_secs(10);

/// How long an answer is awaited before the thread sleeps. Most take a third of that.
const AWAKE: Duration = Duration::from_micros(60);

/// A connection.
pub(crate) struct Connection {
    socket: OwnedFd,
    channel: Channel,
    /// What comes, one message at a time.
    buffer: Vec<u8>,
    watch: Watch,
    /// Where the HSM is.
    pub(crate) endpoint: Arc<Endpoint>,
}

/// Why there was no answer.
pub(crate) enum Lost {
    /// The question did not get there: it may be asked again.
    Before,
    /// It may have got there.
    After,
}

impl Connection {
    /// Connects to the HSM at `endpoint`, which may take `patience` for each step, and makes sure that it is the right one. With
    /// [`Trust::Ca`] it remains to be seen whose [`Connection::key`] is.
    pub(crate) fn open(
        endpoint: &Arc<Endpoint>,
        trust: &Trust,
        config: &Arc<ClientConfig>,
        patience: Duration,
    ) -> io::Result<Self> {
        let socket = match &**endpoint {
            Endpoint::Socket(path) => beside(path, patience)?,
            Endpoint::Address { address, cluster } => {
                elsewhere(address, cluster.as_deref(), patience)?
            }
        };
        if *trust == Trust::SameUser && socket_peercred(&socket)?.uid != geteuid() {
            return Err(ErrorKind::PermissionDenied.into());
        }
        let mut connection = Self {
            socket,
            channel: Channel::new(config).map_err(io::Error::other)?,
            buffer: vec![0; MESSAGE_LENGTH_MAX],
            watch: Watch::of(AWAKE),
            endpoint: Arc::clone(endpoint),
        };
        connection.shake_hands()?;
        Ok(connection)
    }

    /// The HSM is the right one, and has the time that it needs from now on.
    pub(crate) fn trust(&self) -> io::Result<()> {
        set_socket_timeout(&self.socket, Timeout::Recv, Some(ANSWER_TIME_MAX))?;
        set_socket_timeout(&self.socket, Timeout::Send, Some(QUESTION_TIME_MAX))?;
        Ok(())
    }

    /// The public key that the HSM has, a DER SubjectPublicKeyInfo.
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

    fn shake_hands(&mut self) -> io::Result<()> {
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

    /// Asks `question`, a whole frame, and waits for the answer.
    pub(crate) fn ask(&mut self, question: &[u8]) -> Result<Secret<Vec<u8>>, Lost> {
        let bytes = self.channel.say(question).map_err(|_| Lost::Before)?;
        self.send(&bytes).map_err(|_| Lost::Before)?;
        loop {
            self.receive().map_err(|_| Lost::After)?;
            if let Some(reply) = self.channel.reply() {
                return Ok(reply.into());
            }
        }
    }

    /// Sends `message`: at once to a socket of this machine, which keeps messages apart, and else in as many pieces as it takes.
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
        let taken = self.channel.take(message);
        message.zeroize();
        taken
    }
}

/// A connection to a socket of this machine.
fn beside(path: &Path, patience: Duration) -> io::Result<OwnedFd> {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let socket = socket_with(family, kind, SocketFlags::CLOEXEC, None)?;
    limit(&socket, patience)?;
    connect(&socket, &SocketAddrUnix::new(path)?)?;
    Ok(socket)
}

/// A connection to another machine, where a line says which cluster is meant.
fn elsewhere(address: &str, cluster: Option<&str>, patience: Duration) -> io::Result<OwnedFd> {
    let mut failure = ErrorKind::NotFound.into();
    for address in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, patience) {
            Ok(mut stream) => {
                // A question is one piece, and waits for nothing.
                stream.set_nodelay(true)?;
                stream.set_write_timeout(Some(patience))?;
                if let Some(cluster) = cluster {
                    stream.write_all(format!("{cluster}\n").as_bytes())?;
                }
                let socket = OwnedFd::from(stream);
                limit(&socket, patience)?;
                return Ok(socket);
            }
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn limit(socket: &OwnedFd, patience: Duration) -> io::Result<()> {
    for direction in [Timeout::Recv, Timeout::Send] {
        set_socket_timeout(socket, direction, Some(patience))?;
    }
    Ok(())
}
