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
pub struct Line(OwnedFd);

/// The peer has disconnected, or is not reading its replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HungUp;

impl Line {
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
pub trait Host: Sync {
    /// The state of one connection.
    type Guest: Send + Sync;

    /// Creates the state of a new connection, or returns `None` to reject it.
    fn welcome(&self, line: Arc<Line>) -> Option<Self::Guest>;

    /// Handles a message, and replies on the connection's [`Line`], now or later.
    ///
    /// # Errors
    /// [`HungUp`] to close the connection.
    fn hear(&self, guest: &Arc<Self::Guest>, message: &[u8]) -> Result<(), HungUp>;

    /// Called when a connection has ended.
    fn part(&self, guest: &Self::Guest);

    /// Returns whether a connection may stay open.
    fn standing(&self, guest: &Self::Guest) -> Standing;

    /// Returns the monotonic time.
    fn now(&self) -> Instant;
}

/// The connections of a process.
pub struct Connections<G> {
    poll: OwnedFd,
    listener: BorrowedFd<'static>,
    /// The connections, indexed by file descriptor.
    places: Box<[Place<G>]>,
    /// The number of connections, and the number of lanes that serve them.
    count: AtomicUsize,
    lanes: AtomicUsize,
    /// The second of [`Host::now`] in which the last sweep began.
    swept: AtomicU64,
}

type Place<G> = Mutex<Option<Arc<Held<G>>>>;

struct Held<G> {
    line: Arc<Line>,
    guest: Arc<G>,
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

impl<G: Send + Sync> Connections<G> {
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
    pub fn run_lane<H: Host<Guest = G>>(&self, host: &H, before_waiting: impl Fn()) -> Ended {
        self.lanes.fetch_add(1, Ordering::Relaxed);
        let mut lane = Lane {
            message: vec![0; MESSAGE_LENGTH_MAX],
            watch: Watch::of(AWAKE),
            before_waiting,
        };
        loop {
            self.sweep(host);
            (lane.before_waiting)();
            let timeout = (self.count.load(Ordering::Relaxed) > 0).then_some(&SWEEP_INTERVAL);
            let next = lane.watch.poll(|| self.next(Some(&AT_ONCE)).transpose());
            match next.or_else(|| self.next(timeout).transpose()) {
                Some(Ok(LISTENER)) => self.accept(host),
                Some(Ok(descriptor)) => self.serve(host, descriptor, &mut lane),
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

    fn accept<H: Host<Guest = G>>(&self, host: &H) {
        match rustix::net::accept_with(self.listener, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK)
        {
            Ok(socket) => self.take_in(host, socket),
            // Out of resources. Return without rearming the listener, which would report the same
            // connection again at once. Closing any connection rearms it.
            Err(Errno::MFILE | Errno::NFILE | Errno::NOBUFS | Errno::NOMEM) => {
                self.make_room(host);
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

    fn take_in<H: Host<Guest = G>>(&self, host: &H, socket: OwnedFd) {
        let Some((descriptor, place)) = self.place_of(&socket) else {
            return;
        };
        let line = Arc::new(Line(socket));
        let guest = loop {
            match host.welcome(Arc::clone(&line)) {
                Some(guest) => break guest,
                None if self.make_room(host) => {}
                None => return,
            }
        };
        let held = Arc::new(Held {
            line: Arc::clone(&line),
            guest: Arc::new(guest),
        });
        self.count.fetch_add(1, Ordering::Relaxed);
        *hold(place) = Some(Arc::clone(&held));
        let data = EventData::new_u64(descriptor);
        if epoll::add(&self.poll, &line.0, data, WATCHED).is_err() {
            self.end(host, place);
        }
    }

    fn serve<H: Host<Guest = G>>(&self, host: &H, descriptor: u64, lane: &mut Lane<impl Fn()>) {
        let place = usize::try_from(descriptor).map(|index| self.places.get(index));
        let Ok(Some(place)) = place else {
            return;
        };
        // This reference protects the connection from eviction.
        let Some(held) = hold(place).clone() else {
            return;
        };
        let is_over = self.converse(host, &held, lane).is_err();
        let data = EventData::new_u64(descriptor);
        if is_over || epoll::modify(&self.poll, &held.line.0, data, WATCHED).is_err() {
            self.end(host, place);
        }
    }

    /// Serves the messages of a connection for as long as they arrive promptly and no other
    /// connection needs the lane.
    fn converse<H: Host<Guest = G>>(
        &self,
        host: &H,
        held: &Held<G>,
        lane: &mut Lane<impl Fn()>,
    ) -> Result<(), HungUp> {
        let mut in_a_row = 0;
        let mut length = held.line.receive(&mut lane.message);
        while let Some(heard) = length.transpose()? {
            let heard = lane.message.get_mut(..heard).unwrap_or_default();
            let outcome = host.hear(&held.guest, heard);
            heard.wipe();
            outcome?;
            in_a_row += 1;
            let is_crowded =
                self.count.load(Ordering::Relaxed) > self.lanes.load(Ordering::Relaxed);
            if is_crowded || in_a_row == IN_A_ROW_MAX {
                break;
            }
            (lane.before_waiting)();
            length = lane.watch.poll(|| held.line.receive(&mut lane.message));
        }
        Ok(())
    }

    /// Closes connections that timed out and surplus evictable ones, at most once a second.
    fn sweep<H: Host<Guest = G>>(&self, host: &H) {
        let second = host.now().0.as_secs();
        if self.swept.fetch_max(second, Ordering::Relaxed) >= second {
            return;
        }
        let mut evictable = 0;
        for place in &self.places {
            self.evict_if(host, place, |standing| match standing {
                Standing::Active => false,
                Standing::Evictable => {
                    evictable += 1;
                    evictable > EVICTABLE_MAX
                }
                Standing::TimedOut => true,
            });
        }
    }

    /// Ends one connection that can be spared, and returns whether there was one.
    fn make_room<H: Host<Guest = G>>(&self, host: &H) -> bool {
        let mut places = self.places.iter();
        places.any(|place| self.evict_if(host, place, |standing| standing != Standing::Active))
    }

    fn evict_if<H: Host<Guest = G>>(
        &self,
        host: &H,
        place: &Place<G>,
        condition: impl FnOnce(Standing) -> bool,
    ) -> bool {
        // A second reference means that a lane is serving the connection. It must not be evicted
        // then, because `Host::hear` must never be called after `Host::part`.
        let evicted = hold(place)
            .take_if(|held| Arc::strong_count(held) == 1 && condition(host.standing(&held.guest)));
        evicted.map(|held| self.close(host, held)).is_some()
    }

    fn end<H: Host<Guest = G>>(&self, host: &H, place: &Place<G>) {
        let held = hold(place).take();
        if let Some(held) = held {
            self.close(host, held);
        }
    }

    fn close<H: Host<Guest = G>>(&self, host: &H, held: Arc<Held<G>>) {
        self.count.fetch_sub(1, Ordering::Relaxed);
        host.part(&held.guest);
        drop(held);
        self.watch_listener();
    }

    fn place_of(&self, socket: &OwnedFd) -> Option<(u64, &Place<G>)> {
        let descriptor = socket.as_fd().as_raw_fd();
        let place = self.places.get(usize::try_from(descriptor).ok()?)?;
        Some((u64::try_from(descriptor).ok()?, place))
    }
}

fn hold<G>(place: &Place<G>) -> MutexGuard<'_, Option<Arc<Held<G>>>> {
    place.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
