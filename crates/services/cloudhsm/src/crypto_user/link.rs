//! One connection to an HSM of this machine, with several requests in flight. Requests that are
//! ready at the same time leave in one message.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, connect, socket_with};
use strongroom_base::Secret;
use strongroom_hsm_client::Channel;
use strongroom_key_protocol::application::{Command, is_retryable};
use strongroom_key_protocol::error::{ErrorCode, SUCCESS};
use strongroom_key_protocol::frame::{
    FRAME_LENGTH_MAX, MESSAGE_LENGTH_MAX, ReplyFrame, append_request,
};
use strongroom_key_protocol::uses::announcement;
use strongroom_key_protocol::wire::{Field, decode};
use strongroom_workers::BoxFuture;
use tokio::net::UnixDatagram;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

/// An HSM drops the replies that do not fit the socket's buffer.
const IN_FLIGHT_MAX: usize = 16;
/// New keys wait for the backup journal, and must leave room for cryptographic requests.
const CHANGES_IN_FLIGHT_MAX: usize = IN_FLIGHT_MAX / 2;
/// Further callers wait until the queue has room.
const QUEUED_MAX: usize = 256;
/// The longest body that fits a frame.
const BODY_BYTES_MAX: usize = FRAME_LENGTH_MAX - 16;
/// A message is sent once it is this long, so that one more frame always fits.
const BATCH_BYTES: usize = 32 << 10;
/// The timeout of the handshake, and of a command that stores nothing.
const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of a change, which may have to wait for a new leader.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);
/// How often a connection looks for an overdue reply, whose caller may have stopped waiting.
const OVERDUE_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// An encoded command.
pub(super) struct Request {
    pub(super) command: u8,
    pub(super) body: Secret<Vec<u8>>,
}

/// The reason that a request has no reply body.
#[derive(Clone, Copy)]
pub(super) enum LinkError {
    Refused(ErrorCode),
    /// The connection is closed. The command may have taken effect.
    Lost,
}

/// A connection, which is closed when this is dropped.
pub(super) struct Link {
    pub(super) socket: PathBuf,
    queue: mpsc::Sender<(Request, ReplySender)>,
    changes: Semaphore,
    task: AbortHandle,
}

type ReplySender = oneshot::Sender<Result<Secret<Vec<u8>>, LinkError>>;

/// The state of the task that owns the socket.
struct Pipeline {
    socket: UnixDatagram,
    channel: Channel,
    buffer: Vec<u8>,
    /// The id, deadline and caller of each request.
    in_flight: Vec<(u64, Instant, ReplySender)>,
    last_id: u64,
}

impl Request {
    pub(super) fn of<'a, C: Command<'a>>(command: &C) -> Self {
        let mut body = Vec::with_capacity(256);
        command.write(&mut body);
        Self {
            command: C::NUMBER,
            body: body.into(),
        }
    }

    /// Returns how long an HSM may take to reply to `command`.
    pub(super) fn timeout(command: u8) -> Duration {
        match is_retryable(command) {
            true => READ_TIMEOUT,
            false => CHANGE_TIMEOUT,
        }
    }

    fn copy(&self) -> Self {
        Self {
            command: self.command,
            body: self.body.expose().clone().into(),
        }
    }
}

impl Link {
    /// Connects to the HSM at `socket`, which must prove that it has `key`.
    pub(super) async fn open(
        socket: PathBuf,
        key: Option<&[u8]>,
        source: Option<&str>,
    ) -> io::Result<Self> {
        let mut pipeline = Pipeline {
            socket: connect_to(&socket)?,
            channel: Channel::local(key)?,
            buffer: vec![0; MESSAGE_LENGTH_MAX],
            in_flight: Vec::new(),
            last_id: 0,
        };
        timeout(READ_TIMEOUT, pipeline.handshake(source)).await??;
        let (queue, requests) = mpsc::channel(QUEUED_MAX);
        let task = strongroom_workers::spawn(pipeline.run(requests)).abort_handle();
        Ok(Self {
            socket,
            queue,
            changes: Semaphore::new(CHANGES_IN_FLIGHT_MAX),
            task,
        })
    }

    pub(super) fn is_open(&self) -> bool {
        !self.queue.is_closed()
    }

    /// Returns the body of the reply. A timeout closes the connection.
    pub(super) async fn execute(&self, request: &Request) -> Result<Secret<Vec<u8>>, LinkError> {
        if request.body.expose().len() > BODY_BYTES_MAX {
            return Err(LinkError::Refused(ErrorCode::DataLengthRange));
        }
        let exchange = async {
            let _permit = match is_retryable(request.command) {
                true => None,
                false => Some(self.changes.acquire().await.ok()?),
            };
            let (sender, reply) = oneshot::channel();
            self.queue.send((request.copy(), sender)).await.ok()?;
            reply.await.ok()
        };
        let reply = timeout(Request::timeout(request.command), exchange).await;
        reply.ok().flatten().unwrap_or_else(|| {
            self.task.abort();
            Err(LinkError::Lost)
        })
    }

    pub(super) fn call<'a, C: Command<'a>>(
        &self,
        command: &C,
    ) -> BoxFuture<'_, Result<C::Reply, LinkError>>
    where
        C::Reply: 'static,
    {
        Box::pin(self.send(Request::of(command)))
    }

    async fn send<R: for<'b> Field<'b>>(&self, request: Request) -> Result<R, LinkError> {
        let body = self.execute(&request).await?;
        decode(body.expose()).map_err(|_| LinkError::Lost)
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Pipeline {
    async fn handshake(&mut self, source: Option<&str>) -> io::Result<()> {
        if let Some(source) = source {
            self.socket.send(&announcement(source)).await?;
        }
        loop {
            let outgoing = self.channel.outgoing()?;
            if !outgoing.is_empty() {
                self.socket.send(&outgoing).await?;
            }
            if self.channel.is_open() {
                return Ok(());
            }
            let length = self.socket.recv(&mut self.buffer).await?;
            self.receive(length)?;
        }
    }

    /// Runs until the connection fails. Dropping the reply senders then wakes all callers.
    async fn run(mut self, mut requests: mpsc::Receiver<(Request, ReplySender)>) -> io::Result<()> {
        let (mut batch, mut checks) = (Vec::new(), interval(OVERDUE_CHECK_INTERVAL));
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let capacity = IN_FLIGHT_MAX.saturating_sub(self.in_flight.len());
            tokio::select! {
                biased;
                length = self.socket.recv(&mut self.buffer) => self.receive(length?)?,
                count = requests.recv_many(&mut batch, capacity), if capacity > 0 => match count {
                    0 => return Ok(()),
                    _ => timeout(READ_TIMEOUT, self.send(&mut batch)).await??,
                },
                _ = checks.tick(), if !self.in_flight.is_empty() => {
                    let now = Instant::now();
                    if self.in_flight.iter().any(|(_, deadline, _)| *deadline <= now) {
                        return Err(ErrorKind::TimedOut.into());
                    }
                }
            }
        }
    }

    async fn send(&mut self, batch: &mut Vec<(Request, ReplySender)>) -> io::Result<()> {
        let mut frames = Secret::new(Vec::with_capacity(4096));
        let mut requests = batch.drain(..).peekable();
        while let Some((request, sender)) = requests.next() {
            self.last_id += 1;
            let deadline = Instant::now() + Request::timeout(request.command);
            self.in_flight.push((self.last_id, deadline, sender));
            let write = |out: &mut Vec<u8>| out.extend_from_slice(request.body.expose());
            append_request(frames.expose_mut(), self.last_id, 0, request.command, write);
            if requests.peek().is_none() || frames.expose().len() >= BATCH_BYTES {
                let message = self.channel.encrypt(frames.expose())?;
                frames.expose_mut().clear();
                self.socket.send(&message).await?;
            }
        }
        Ok(())
    }

    fn receive(&mut self, length: usize) -> io::Result<()> {
        let message = self.buffer.get(..length).filter(|it| !it.is_empty());
        self.channel
            .receive(message.ok_or(ErrorKind::UnexpectedEof)?)?;
        let Some(frame) = self.channel.reply().map(Secret::new) else {
            return Ok(());
        };
        let reply: ReplyFrame<'_> = decode(frame.expose()).map_err(|_| ErrorKind::InvalidData)?;
        let index = self.in_flight.iter().position(|(id, ..)| *id == reply.id);
        let (.., sender) = self
            .in_flight
            .swap_remove(index.ok_or(ErrorKind::InvalidData)?);
        // The caller may have stopped waiting.
        let _unread = sender.send(match reply.status {
            SUCCESS => Ok(reply.body.to_vec().into()),
            status => Err(LinkError::Refused(error_code(status))),
        });
        Ok(())
    }
}

pub(super) fn error_code(status: u16) -> ErrorCode {
    decode(&status.to_be_bytes()).unwrap_or(ErrorCode::GeneralError)
}

/// Connects to the socket of an HSM.
pub(crate) fn connect_to(path: &Path) -> io::Result<UnixDatagram> {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = socket_with(family, kind, flags, None)?;
    connect(&socket, &SocketAddrUnix::new(path)?)?;
    // SOCK_SEQPACKET preserves message boundaries like a datagram socket, and also reports EOF.
    UnixDatagram::from_std(socket.into())
}
