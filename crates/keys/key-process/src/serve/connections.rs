//! The connections of applications to a key process that has its own listening socket. Any lane (a
//! thread that serves sockets) accepts connections, and any free lane serves the next readable
//! connection. Only one lane serves a connection at a time, so its messages stay in order.

use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::event::Timespec;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};
use rustix::io::Errno;
use rustix::net::{RecvFlags, SendFlags, SocketFlags};
use strongroom_base::watch::Watch;
use strongroom_base::{Instant, Wipe};
use strongroom_key_protocol::frame::{CHANNELS_MAX, MESSAGE_LENGTH_MAX};

use super::Ended;
use crate::jail::Peer;

/// The most applications that are connected at once. The service's relay, which forwards the
/// connections of remote clients, allows 1,024. It may also have up to 128 connections that it has
/// replaced but not yet closed.
pub const CONNECTIONS_MAX: usize = 1024 + 128;
/// An upper bound on descriptor numbers, since the kernel always assigns the lowest free number.
const DESCRIPTORS_MAX: usize = CONNECTIONS_MAX + CHANNELS_MAX + 8;
/// How long a lane polls before it sleeps: first the connection that it has just answered, then all
/// connections. Applications often send their next request at once.
const AWAKE: Duration = Duration::from_micros(25);
/// The most consecutive messages that a lane reads from one connection before it checks the others.
const IN_A_ROW_MAX: u32 = 16;
const AT_ONCE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 0,
};
/// How often timeouts are checked while there are connections.
const SWEEP_INTERVAL: Timespec = Timespec {
    tv_sec: 1,
    tv_nsec: 0,
};
/// The most evictable connections that the periodic sweep leaves open. Evicting only when this
/// process is full is not enough: several HSMs share the relay's connection limit, so the relay can
/// be full first.
const EVICTABLE_MAX: usize = 256;
/// The epoll token of the listener. A connection's token is its file descriptor.
const LISTENER: u64 = u64::MAX;

/// Our end of a connection.
pub struct Socket(OwnedFd);

/// The peer has disconnected, or is not reading its replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HungUp;

impl Socket {
    /// Returns the process that opened the connection.
    pub fn peer(&self) -> Option<Peer> {
        Peer::of(self.0.as_fd())
    }

    /// Sends a message without blocking. A peer that does not read its replies loses them.
    ///
    /// # Errors
    /// [`HungUp`] if the peer has disconnected or the socket's buffer is full.
    pub fn send(&self, message: &[u8]) -> Result<(), HungUp> {
        loop {
            match rustix::net::send(&self.0, message, SendFlags::NOSIGNAL | SendFlags::DONTWAIT) {
                Err(Errno::INTR) => {}
                Ok(sent) if sent == message.len() => return Ok(()),
                _ => return Err(HungUp),
            }
        }
    }

    /// Receives a message without blocking, and returns its length, or `None` if there is none.
    fn receive(&self, message: &mut [u8]) -> Option<Result<usize, HungUp>> {
        match rustix::net::recv(&self.0, message, RecvFlags::DONTWAIT) {
            Ok((_, 0)) => Some(Err(HungUp)),
            Ok((_, length)) => Some(Ok(length)),
            Err(Errno::INTR | Errno::AGAIN) => None,
            Err(_) => Some(Err(HungUp)),
        }
    }
}

/// Whether a connection may stay open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The connection stays open.
    Active,
    /// The connection is closed when other connections need its place.
    Evictable,
    /// The connection is to be closed.
    TimedOut,
}

/// The handler of connections from applications.
pub trait Handler: Sync {
    /// The state of one connection.
    type State: Send + Sync;

    /// Returns whether new connections are accepted. Once this is false, it must stay false.
    fn is_accepting(&self) -> bool {
        true
    }

    /// Creates the state of a new connection, or returns `None` to reject it.
    fn on_connect(&self, socket: Arc<Socket>) -> Option<Self::State>;

    /// Handles a message, and replies on the connection's [`Socket`], now or later.
    ///
    /// # Errors
    /// [`HungUp`] to close the connection.
    fn on_message(&self, state: &Arc<Self::State>, message: &[u8]) -> Result<(), HungUp>;

    /// Called when a connection has ended.
    fn on_disconnect(&self, state: &Self::State);

    /// Returns whether a connection may stay open.
    fn standing(&self, state: &Self::State) -> Standing;

    /// Returns the monotonic time.
    fn now(&self) -> Instant;
}

/// The connections of a process.
pub struct Connections<S> {
    poll: OwnedFd,
    listener: BorrowedFd<'static>,
    /// The connections, indexed by file descriptor.
    places: Box<[Place<S>]>,
    /// The number of connections, and the number of lanes that serve them.
    count: AtomicUsize,
    lanes: AtomicUsize,
    /// When the last check for timeouts began, in whole seconds of [`Handler::now`].
    swept: AtomicU64,
}

type Place<S> = Mutex<Option<Arc<Held<S>>>>;

struct Held<S> {
    socket: Arc<Socket>,
    state: Arc<S>,
}

/// The state of one lane.
struct Lane<W> {
    message: Vec<u8>,
    watch: Watch,
    /// Runs before each wait.
    before_waiting: W,
}

/// One-shot events: a connection is not reported again until it has been served.
const WATCHED: EventFlags = EventFlags::IN.union(EventFlags::ONESHOT);

impl<S: Send + Sync> Connections<S> {
    /// Prepares to accept connections on `listener`, a SOCK_SEQPACKET socket. Call it before the
    /// seccomp filter is applied.
    ///
    /// # Errors
    /// The listener cannot be made non-blocking or registered with epoll.
    pub fn through(listener: BorrowedFd<'static>) -> io::Result<Self> {
        // A peer may disconnect before a lane accepts it, and the lane must not block then.
        rustix::io::ioctl_fionbio(listener, true)?;
        let poll = epoll::create(CreateFlags::CLOEXEC)?;
        epoll::add(&poll, listener, EventData::new_u64(LISTENER), WATCHED)?;
        Ok(Self {
            poll,
            listener,
            places: (0..DESCRIPTORS_MAX).map(|_| Mutex::new(None)).collect(),
            count: AtomicUsize::new(0),
            lanes: AtomicUsize::new(0),
            swept: AtomicU64::new(0),
        })
    }

    /// Serves connections, as one of several lanes. `before_waiting` runs whenever the lane is about to wait.
    pub fn run_lane<H: Handler<State = S>>(&self, handler: &H, before_waiting: impl Fn()) -> Ended {
        self.lanes.fetch_add(1, Ordering::Relaxed);
        let mut lane = Lane {
            message: vec![0; MESSAGE_LENGTH_MAX],
            watch: Watch::of(AWAKE),
            before_waiting,
        };
        loop {
            self.sweep(handler);
            (lane.before_waiting)();
            let timeout = (self.count.load(Ordering::Relaxed) > 0).then_some(&SWEEP_INTERVAL);
            let next = lane.watch.poll(|| self.next(Some(&AT_ONCE)).transpose());
            match next.or_else(|| self.next(timeout).transpose()) {
                Some(Ok(LISTENER)) if handler.is_accepting() => self.accept(handler),
                Some(Ok(LISTENER)) => {}
                Some(Ok(descriptor)) => self.serve(handler, descriptor, &mut lane),
                Some(Err(Ended)) => return Ended,
                None => {}
            }
        }
    }

    /// Returns the token of a socket that becomes ready within `timeout`. It takes only one event,
    /// to leave the others to other lanes.
    fn next(&self, timeout: Option<&Timespec>) -> Result<Option<u64>, Ended> {
        let mut events = [const { MaybeUninit::uninit() }; 1];
        match epoll::wait(&self.poll, &mut events, timeout) {
            Ok((found, _)) => Ok(found.first().map(|event| event.data.u64())),
            Err(Errno::INTR) => Ok(None),
            Err(_) => Err(Ended),
        }
    }

    fn accept<H: Handler<State = S>>(&self, handler: &H) {
        match rustix::net::accept_with(self.listener, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK)
        {
            Ok(socket) => self.register(handler, socket),
            // Out of resources. Return without rearming the listener, which would report the same
            // connection again at once. Closing any connection rearms it.
            Err(Errno::MFILE | Errno::NFILE | Errno::NOBUFS | Errno::NOMEM) => {
                self.make_room(handler);
                return;
            }
            // The peer has already disconnected.
            Err(_) => {}
        }
        self.watch_listener();
    }

    fn watch_listener(&self) {
        let data = EventData::new_u64(LISTENER);
        // This cannot fail: the listener was registered at the start, and is never removed.
        let _watched = epoll::modify(&self.poll, self.listener, data, WATCHED);
    }

    fn register<H: Handler<State = S>>(&self, handler: &H, socket: OwnedFd) {
        let Some((descriptor, place)) = self.place_of(&socket) else {
            return;
        };
        let socket = Arc::new(Socket(socket));
        let state = loop {
            match handler.on_connect(Arc::clone(&socket)) {
                Some(state) => break state,
                None if self.make_room(handler) => {}
                None => return,
            }
        };
        let held = Arc::new(Held {
            socket: Arc::clone(&socket),
            state: Arc::new(state),
        });
        self.count.fetch_add(1, Ordering::Relaxed);
        *hold(place) = Some(Arc::clone(&held));
        let data = EventData::new_u64(descriptor);
        if epoll::add(&self.poll, &socket.0, data, WATCHED).is_err() {
            self.end(handler, place);
        }
    }

    fn serve<H: Handler<State = S>>(
        &self,
        handler: &H,
        descriptor: u64,
        lane: &mut Lane<impl Fn()>,
    ) {
        let place = usize::try_from(descriptor).map(|index| self.places.get(index));
        let Ok(Some(place)) = place else {
            return;
        };
        // This reference protects the connection from eviction.
        let Some(held) = hold(place).clone() else {
            return;
        };
        let is_over = self.serve_messages(handler, &held, lane).is_err();
        let data = EventData::new_u64(descriptor);
        if is_over || epoll::modify(&self.poll, &held.socket.0, data, WATCHED).is_err() {
            self.end(handler, place);
        }
    }

    /// Serves the messages of a connection for as long as they arrive promptly and no other
    /// connection needs the lane.
    fn serve_messages<H: Handler<State = S>>(
        &self,
        handler: &H,
        held: &Held<S>,
        lane: &mut Lane<impl Fn()>,
    ) -> Result<(), HungUp> {
        let mut in_a_row = 0;
        let mut length = held.socket.receive(&mut lane.message);
        while let Some(received) = length.transpose()? {
            let received = lane.message.get_mut(..received).unwrap_or_default();
            let outcome = handler.on_message(&held.state, received);
            received.wipe();
            outcome?;
            in_a_row += 1;
            let is_crowded =
                self.count.load(Ordering::Relaxed) > self.lanes.load(Ordering::Relaxed);
            if is_crowded || in_a_row == IN_A_ROW_MAX {
                break;
            }
            (lane.before_waiting)();
            length = lane.watch.poll(|| held.socket.receive(&mut lane.message));
        }
        Ok(())
    }

    /// Closes connections that timed out and surplus evictable ones, at most once a second.
    fn sweep<H: Handler<State = S>>(&self, handler: &H) {
        let second = handler.now().0.as_secs();
        if self.swept.fetch_max(second, Ordering::Relaxed) >= second {
            return;
        }
        let mut evictable = 0;
        for place in &self.places {
            self.evict_if(handler, place, |standing| match standing {
                Standing::Active => false,
                Standing::Evictable => {
                    evictable += 1;
                    evictable > EVICTABLE_MAX
                }
                Standing::TimedOut => true,
            });
        }
    }

    /// Closes one connection that is evictable or has timed out, and returns whether there was one.
    fn make_room<H: Handler<State = S>>(&self, handler: &H) -> bool {
        let mut places = self.places.iter();
        places.any(|place| self.evict_if(handler, place, |standing| standing != Standing::Active))
    }

    fn evict_if<H: Handler<State = S>>(
        &self,
        handler: &H,
        place: &Place<S>,
        condition: impl FnOnce(Standing) -> bool,
    ) -> bool {
        // A second reference means that a lane is serving the connection. It must not be evicted
        // then, because `Handler::on_message` must never be called after `Handler::on_disconnect`.
        let evicted = hold(place).take_if(|held| {
            Arc::strong_count(held) == 1 && condition(handler.standing(&held.state))
        });
        evicted.map(|held| self.close(handler, held)).is_some()
    }

    fn end<H: Handler<State = S>>(&self, handler: &H, place: &Place<S>) {
        let held = hold(place).take();
        if let Some(held) = held {
            self.close(handler, held);
        }
    }

    fn close<H: Handler<State = S>>(&self, handler: &H, held: Arc<Held<S>>) {
        self.count.fetch_sub(1, Ordering::Relaxed);
        handler.on_disconnect(&held.state);
        drop(held);
        self.watch_listener();
    }

    fn place_of(&self, socket: &OwnedFd) -> Option<(u64, &Place<S>)> {
        let descriptor = socket.as_fd().as_raw_fd();
        let place = self.places.get(usize::try_from(descriptor).ok()?)?;
        Some((u64::try_from(descriptor).ok()?, place))
    }
}

fn hold<S>(place: &Place<S>) -> MutexGuard<'_, Option<Arc<Held<S>>>> {
    place.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
