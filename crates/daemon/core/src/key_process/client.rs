//! The client for one socket of the key process. Calls are batched: all that are queued before the
//! sending task next runs go out in one message. Likewise, a message with several replies wakes the
//! service only once.

use std::fmt;
use std::io;
use std::marker::PhantomData;
use std::os::fd::OwnedFd;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use strongroom_base::Wipe;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::Command;
use strongroom_key_protocol::frame::{
    FRAME_LENGTH_MAX, MESSAGE_LENGTH_MAX, ReplyFrame, append_request, frames,
};
use strongroom_key_protocol::wire::{self, Field};
use tokio::net::UnixDatagram;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::exit::{Exit, ExitWatch};
use super::waiting::{Refused, Reply, Waiting};
use crate::metrics::Metrics;
use crate::threads::scope::{self, Wait};

/// The connection is closed if calls are waiting and the key process answers none for this long.
/// The slowest command takes seconds.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// The session number in the frame of each request. 0 stands for the KMS service.
const SERVICE_SESSION: u32 = 0;

/// Why a call has no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallError {
    /// The key process answered with this code.
    Refused(Code),
    /// The key process ended before it answered.
    Ended(Exit),
    /// No key process is running, it ended for an unknown reason, or its reply is unreadable.
    Lost,
    /// Too many calls are waiting, or the call is too long for a frame.
    Overloaded,
}

impl CallError {
    /// Writes the error as a sentence about `process`, such as "the HSM".
    pub fn describe(self, process: &str, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(code) => write!(out, "{process} refused the command: {code}"),
            Self::Ended(exit) => write!(out, "{process} {exit}"),
            Self::Lost => write!(
                out,
                "{process} is not running or sent an invalid reply; check `strongroom status`"
            ),
            Self::Overloaded => write!(out, "{process} is overloaded; try again"),
        }
    }
}

impl fmt::Display for CallError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.describe("the key process", out)
    }
}

/// A connection to one key process. Cheap to clone; all clones share the socket.
#[derive(Clone)]
pub struct Client {
    shared: Arc<Shared>,
}

/// Fails all calls when it is dropped. The serving future owns it, so this also happens when the
/// runtime shuts down.
struct Serving(Arc<Shared>);

impl Drop for Serving {
    fn drop(&mut self) {
        self.0.end();
    }
}

struct Shared {
    metrics: Arc<Metrics>,
    state: Mutex<State>,
    outgoing: Notify,
    process: OnceLock<ExitWatch>,
    /// Set before the waiting calls fail, if the cause is known.
    exit: OnceLock<Exit>,
}

#[derive(Default)]
struct State {
    outgoing: Outgoing,
    waiting: Waiting,
    answered: u64,
}

/// The messages to be sent, each within the maximum message length.
#[derive(Default)]
struct Outgoing {
    messages: Vec<Vec<u8>>,
    /// The buffer of a sent message, which is reused for the next one.
    spare: Vec<u8>,
}

/// A frame exceeds the maximum frame length.
struct TooLong;

impl Outgoing {
    /// Appends the frame that `write` produces. Returns whether the queue was empty before.
    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) -> Result<bool, TooLong> {
        let is_first = self.messages.is_empty();
        if is_first {
            self.messages.push(std::mem::take(&mut self.spare));
        }
        let message = self.messages.last_mut().ok_or(TooLong)?;
        let start = message.len();
        write(message);
        let frame = message.get_mut(start..).unwrap_or_default();
        if frame.len() > FRAME_LENGTH_MAX {
            frame.wipe();
            message.truncate(start);
            if is_first {
                self.spare = self.messages.pop().unwrap_or_default();
            }
            return Err(TooLong);
        }
        if message.len() > MESSAGE_LENGTH_MAX {
            let frame = message.get_mut(start..).unwrap_or_default();
            let next = frame.to_vec();
            frame.wipe();
            message.truncate(start);
            self.messages.push(next);
        }
        Ok(is_first)
    }

    /// Wipes a sent message, and keeps its buffer for reuse.
    fn reuse(&mut self, mut message: Vec<u8>) {
        message.as_mut_slice().wipe();
        message.clear();
        self.spare = message;
    }
}

impl Client {
    /// Creates a client on `socket`, and a future that serves the connection until either side
    /// closes it.
    ///
    /// The future completes when the key process is gone. All waiting and later calls then fail
    /// with [`Client::end_cause`]. Reply latencies are recorded in `metrics`.
    pub fn connect(
        socket: OwnedFd,
        metrics: Arc<Metrics>,
    ) -> io::Result<(Self, impl Future<Output = ()> + Send + use<>)> {
        Self::connect_with(socket, metrics, Some(SILENCE_MAX))
    }

    /// As [`Client::connect`], but without a time limit for replies.
    pub fn connect_without_timeout(
        socket: OwnedFd,
        metrics: Arc<Metrics>,
    ) -> io::Result<(Self, impl Future<Output = ()> + Send + use<>)> {
        Self::connect_with(socket, metrics, None)
    }

    fn connect_with(
        socket: OwnedFd,
        metrics: Arc<Metrics>,
        silence_max: Option<Duration>,
    ) -> io::Result<(Self, impl Future<Output = ()> + Send + use<>)> {
        // A SOCK_SEQPACKET socket preserves message boundaries like a datagram socket, and also
        // reports when the peer closes it.
        let socket = std::os::unix::net::UnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        let socket = UnixDatagram::from_std(socket)?;
        let shared = Arc::new(Shared {
            metrics,
            state: Mutex::new(State::default()),
            outgoing: Notify::new(),
            process: OnceLock::new(),
            exit: OnceLock::new(),
        });
        let served = Serving(Arc::clone(&shared));
        let serve = async move { served.0.serve(&socket, silence_max).await };
        Ok((Self { shared }, serve))
    }

    /// Names the process behind the socket, so that calls that fail when it ends report its exit.
    pub fn watch_process(&self, process: &ExitWatch) {
        self.shared.process.get_or_init(|| process.clone());
    }

    /// Returns the error with which calls fail after the connection has ended.
    pub fn end_cause(&self) -> CallError {
        self.shared.end_cause()
    }

    /// Returns the number of calls that are waiting for a reply.
    pub fn calls_in_flight(&self) -> usize {
        self.shared.state().waiting.count()
    }

    /// Sends `command`, and returns a future for its reply.
    pub fn call<'a, C: Command<'a>>(&self, command: &C) -> Answer<C::Reply> {
        Answer::new(
            match self.shared.post(C::NUMBER, |out| command.write(out)) {
                Ok(id) => Sent::Posted {
                    shared: Arc::clone(&self.shared),
                    id,
                },
                Err(error) => Sent::Not(error),
            },
        )
    }
}

/// A future for the reply to a call. It borrows nothing from the command.
pub struct Answer<R> {
    sent: Sent,
    reply: PhantomData<fn() -> R>,
}

/// A call that was queued for sending, or the reason why it was not.
enum Sent {
    Posted { shared: Arc<Shared>, id: u64 },
    Not(CallError),
}

impl Sent {
    fn poll(&mut self, context: &Context<'_>) -> Poll<Result<Reply, CallError>> {
        let (shared, id) = match self {
            Self::Posted { shared, id } => (shared, *id),
            Self::Not(error) => return Poll::Ready(Err(*error)),
        };
        let Poll::Ready(reply) = shared.state().waiting.poll(id, context) else {
            scope::note_wait(Wait::KeyProcess);
            return Poll::Pending;
        };
        let reply = reply.ok_or_else(|| shared.end_cause());
        *self = Self::Not(CallError::Lost);
        Poll::Ready(reply)
    }
}

impl Drop for Sent {
    fn drop(&mut self) {
        if let Self::Posted { shared, id } = self {
            shared.state().waiting.leave(*id);
        }
    }
}

impl<R> Answer<R> {
    fn new(sent: Sent) -> Self {
        Self {
            sent,
            reply: PhantomData,
        }
    }

    /// Returns a future that fails with [`CallError::Lost`].
    pub(super) fn lost() -> Self {
        Self::new(Sent::Not(CallError::Lost))
    }
}

impl<R: for<'b> Field<'b>> Future for Answer<R> {
    type Output = Result<R, CallError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let reply = std::task::ready!(self.sent.poll(context));
        Poll::Ready(reply.and_then(Reply::read))
    }
}

impl Reply {
    fn read<R: for<'b> Field<'b>>(mut self) -> Result<R, CallError> {
        let result = match wire::decode::<Code>(&self.status.to_be_bytes()) {
            Ok(Code::Success) => wire::decode(&self.body).map_err(|_| CallError::Lost),
            Ok(code) => Err(CallError::Refused(code)),
            Err(_) => Err(CallError::Lost),
        };
        self.body.wipe();
        result
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn end_cause(&self) -> CallError {
        self.exit
            .get()
            .copied()
            .map_or(CallError::Lost, CallError::Ended)
    }

    /// Queues a call for sending, and returns its id.
    fn post(&self, command: u8, write_body: impl FnOnce(&mut Vec<u8>)) -> Result<u64, CallError> {
        let since = Instant::now();
        let mut state = self.state();
        let id = state
            .waiting
            .begin(since)
            .map_err(|refused| match refused {
                Refused::Full => CallError::Overloaded,
                Refused::Ended => self.end_cause(),
            })?;
        let appended = state.outgoing.append(|message| {
            append_request(message, id, SERVICE_SESSION, command, write_body);
        });
        let Ok(is_first) = appended else {
            state.waiting.leave(id);
            return Err(CallError::Overloaded);
        };
        drop(state);
        if is_first {
            self.outgoing.notify_one();
        }
        Ok(id)
    }

    /// Sends and receives concurrently. If it only sent until its queue was empty, the key process
    /// could block on writing a reply and stop reading, and both sides would wait forever.
    async fn serve(&self, socket: &UnixDatagram, silence_max: Option<Duration>) {
        tokio::select! {
            // A random order would make the simulator's runs differ.
            biased;
            () = self.receive_all(socket) => {}
            () = self.send_all(socket) => {}
            () = self.watch(silence_max) => {
                self.exit.get_or_init(|| Exit::Unresponsive);
                return;
            }
        }
        if let Some(process) = self.process.get()
            && let Some(exit) = process.wait().await
        {
            self.exit.get_or_init(|| exit);
        }
    }

    async fn send_all(&self, socket: &UnixDatagram) {
        loop {
            self.outgoing.notified().await;
            if strongroom_workers::number() != 0 {
                // Yield first, so that the calls of requests that have arrived in the meantime join
                // this message.
                tokio::task::yield_now().await;
            }
            if self.flush(socket).await.is_err() {
                return;
            }
        }
    }

    async fn receive_all(&self, socket: &UnixDatagram) {
        let mut buffer = vec![0; MESSAGE_LENGTH_MAX];
        let mut wakers = Vec::new();
        loop {
            let received = socket.recv(&mut buffer).await;
            if self.deliver(received, &mut buffer, &mut wakers).is_err() {
                return;
            }
        }
    }

    /// Completes when a call has waited for `silence_max` and no reply has arrived in that time.
    /// Without a limit, it never completes.
    async fn watch(&self, silence_max: Option<Duration>) {
        let Some(silence_max) = silence_max else {
            return std::future::pending().await;
        };
        let mut seen = (0, 0);
        loop {
            tokio::time::sleep(silence_max).await;
            let state = self.state();
            let (answered, begun) = seen;
            let silent = state.answered == answered;
            // Calls that began since the last check have not waited long enough.
            if silent && state.waiting.any_of_first(begun) {
                return;
            }
            seen = (state.answered, state.waiting.begun());
        }
    }

    async fn flush(&self, socket: &UnixDatagram) -> io::Result<()> {
        let messages = std::mem::take(&mut self.state().outgoing.messages);
        for message in messages {
            socket.send(&message).await?;
            self.state().outgoing.reuse(message);
        }
        Ok(())
    }

    /// Hands the replies in a message to their calls. `wakers` is empty before and after.
    fn deliver(
        &self,
        received: io::Result<usize>,
        buffer: &mut [u8],
        wakers: &mut Vec<Waker>,
    ) -> io::Result<()> {
        let length = received?;
        let message = buffer
            .get_mut(..length)
            .filter(|message| !message.is_empty());
        let message = message.ok_or(io::ErrorKind::UnexpectedEof)?;
        let read = self.read(message, wakers);
        message.wipe();
        // Wake only after the state is unlocked, because waking may drop a task and run its
        // destructors.
        wakers.drain(..).for_each(Waker::wake);
        read
    }

    fn read(&self, message: &[u8], wakers: &mut Vec<Waker>) -> io::Result<()> {
        let now = Instant::now();
        let mut state = self.state();
        for frame in frames::<ReplyFrame<'_>>(message) {
            let frame = frame.map_err(|_| io::ErrorKind::InvalidData)?;
            state.answered += 1;
            let reply = Reply {
                status: frame.status,
                body: frame.body.to_vec(),
            };
            // The reply to a cancelled call is dropped, which wipes it.
            if let Some((since, waker)) = state.waiting.answer(frame.id, reply) {
                let took = now.saturating_duration_since(since);
                self.metrics.note_key_process_reply(took);
                wakers.extend(waker);
            }
        }
        Ok(())
    }

    fn end(&self) {
        let mut state = self.state();
        let wakers = state.waiting.end();
        state.outgoing = Outgoing::default();
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
    }
}
