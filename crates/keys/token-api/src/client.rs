//! A blocking client for a few requests.

use std::io::{self, ErrorKind, Read};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::net::{self, AddressFamily, SendFlags, SocketAddrUnix, SocketFlags, SocketType};
use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Instant, Secret};
use strongroom_key_protocol::wire::{Field, Malformed};

use crate::protocol::{
    Command, FRAME_BYTES_MAX, Inbox, PIN_BYTES_MAX, VERSION, append_request, decode_reply,
};
use crate::refusal::Refusal;
use crate::uri::UriError;

/// The lifetime of a connection, from connecting to the last reply.
const TIME_MAX: Duration = Duration::from_secs(28);

/// A connection to `strongroom-token`. By default, all its calls together end within 30 seconds.
pub struct Connection {
    stream: UnixStream,
    inbox: Inbox,
    start: Instant,
    lifetime: Duration,
}

/// Why a call failed. The text gives the cause and the remedy.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The socket cannot be connected to.
    #[error(
        "cannot connect to strongroom-token at {0:?}: {1}; start it, or correct \
         the path of its socket"
    )]
    Unreachable(PathBuf, io::Error),
    /// No reply arrived in time.
    #[error("strongroom-token did not answer in time; check its log and the token, and try again")]
    TimedOut,
    /// The connection ended before the reply.
    #[error(
        "strongroom-token exited during the request, as it does if the token's module \
         hangs or crashes; check its log, and try again once it has restarted"
    )]
    Closed,
    /// The peer speaks another protocol or version.
    #[error(
        "the socket does not speak this version's protocol of strongroom-token; check its \
         path, and install the same version of both programs"
    )]
    Incompatible,
    /// The program refused the request.
    #[error("{0}")]
    Refused(Refusal),
    /// The URI is invalid.
    #[error(transparent)]
    Uri(#[from] UriError),
    /// The slot needs a PIN, but none was given.
    #[error("the slot needs the token's PIN; enter it with `strongroom unseal`")]
    PinRequired,
    /// The slot needs no PIN, but one was given.
    #[error("the slot uses the PIN of strongroom-token; do not give one")]
    PinUnexpected,
    /// The PIN is empty or too long.
    #[error("the PIN must have 1 to {PIN_BYTES_MAX} bytes")]
    PinLength,
    /// The stored bytes of a slot cannot be read.
    #[error("the PKCS#11 slot is damaged, or a newer version wrote it; unseal with another slot")]
    SlotUnreadable,
}

impl Connection {
    /// Connects, and checks that the program admits this user and has the same protocol version.
    ///
    /// # Errors
    /// [`Error::Unreachable`], [`Error::Incompatible`], and those of [`Connection::call`].
    pub fn open(socket: &Path) -> Result<Self, Error> {
        let start = SystemClock.monotonic();
        let stream = connect(socket).map_err(|error| match error.kind() {
            ErrorKind::WouldBlock => Error::TimedOut,
            _ => Error::Unreachable(socket.to_owned(), error),
        })?;
        let mut connection = Self {
            stream,
            inbox: Inbox::default(),
            start,
            lifetime: TIME_MAX,
        };
        match connection.receive::<u8>()? {
            VERSION => Ok(connection),
            _ => Err(Error::Incompatible),
        }
    }

    /// Replaces the time within which all calls must end.
    #[must_use]
    pub fn with_lifetime(self, lifetime: Duration) -> Self {
        Self { lifetime, ..self }
    }

    /// Sends a command and waits for its reply.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::TimedOut`] or [`Error::Closed`].
    pub fn call<'a, C: Command<'a>>(&mut self, command: &C) -> Result<C::Reply, Error> {
        let mut request = Secret::new(Vec::with_capacity(FRAME_BYTES_MAX));
        append_request(request.expose_mut(), command);
        let mut unsent = request.expose().as_slice();
        while !unsent.is_empty() {
            self.stream.set_write_timeout(Some(self.time_left()?))?;
            match net::send(&self.stream, unsent, SendFlags::NOSIGNAL) {
                Ok(count) => unsent = unsent.get(count..).unwrap_or_default(),
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(io::Error::from(error).into()),
            }
        }
        self.receive()
    }

    fn receive<R: for<'b> Field<'b>>(&mut self) -> Result<R, Error> {
        loop {
            if let Some(body) = self.inbox.next_frame()? {
                return decode_reply(body)?.map_err(Error::Refused);
            }
            self.stream.set_read_timeout(Some(self.time_left()?))?;
            match self.stream.read(self.inbox.space()) {
                Ok(0) => return Err(Error::Closed),
                Ok(count) => self.inbox.advance(count),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn time_left(&self) -> Result<Duration, Error> {
        let left = self
            .lifetime
            .saturating_sub(SystemClock.monotonic().since(self.start));
        (!left.is_zero()).then_some(left).ok_or(Error::TimedOut)
    }
}

/// Unlike `UnixStream::connect`, this does not wait forever while the listener's backlog is full.
fn connect(path: &Path) -> io::Result<UnixStream> {
    let (family, kind) = (AddressFamily::UNIX, SocketType::STREAM);
    let stream = UnixStream::from(net::socket_with(family, kind, SocketFlags::CLOEXEC, None)?);
    stream.set_write_timeout(Some(TIME_MAX))?;
    net::connect(&stream, &SocketAddrUnix::new(path)?)?;
    Ok(stream)
}

impl From<io::Error> for Error {
    /// Classifies an error of an established connection.
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::WouldBlock | ErrorKind::TimedOut => Self::TimedOut,
            _ => Self::Closed,
        }
    }
}

impl From<Malformed> for Error {
    fn from(_: Malformed) -> Self {
        Self::Incompatible
    }
}
