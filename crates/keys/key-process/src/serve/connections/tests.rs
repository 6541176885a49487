//! Serving, timeouts and eviction, with one lane and a handler that echoes.

use std::os::fd::{AsFd, OwnedFd};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::net::sockopt::{Timeout, set_socket_timeout};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, bind, connect,
    listen, recv, send, socket_with,
};
use strongroom_base::Instant;

use super::{Connections, EVICTABLE_MAX, Handler, HungUp, IN_A_ROW_MAX, Socket, Standing};

/// A handler that replies with each message repeated twice. A client's last message sets its
/// [`Standing`].
struct Echo {
    address: SocketAddrUnix,
    free: AtomicUsize,
    seconds: AtomicU64,
}

impl Handler for Echo {
    type State = (Arc<Socket>, Mutex<Standing>);

    fn on_connect(&self, socket: Arc<Socket>) -> Option<Self::State> {
        let free = self.free.load(Ordering::SeqCst).checked_sub(1)?;
        self.free.store(free, Ordering::SeqCst);
        Some((socket, Mutex::new(Standing::Active)))
    }

    fn on_message(&self, state: &Arc<Self::State>, message: &[u8]) -> Result<(), HungUp> {
        *state.1.lock().unwrap() = match message {
            b"idle" => Standing::Evictable,
            b"stalled" => Standing::TimedOut,
            _ => Standing::Active,
        };
        state.0.send(&[message, message].concat())
    }

    fn on_disconnect(&self, _: &Self::State) {
        self.free.fetch_add(1, Ordering::SeqCst);
    }

    fn standing(&self, state: &Self::State) -> Standing {
        *state.1.lock().unwrap()
    }

    fn now(&self) -> Instant {
        Instant(Duration::from_secs(self.seconds.load(Ordering::SeqCst)))
    }
}

impl Echo {
    fn start(name: &str, capacity: usize) -> &'static Self {
        let name = format!("strongroom-{name}-{}", std::process::id());
        let echo: &'static Self = Box::leak(Box::new(Self {
            address: SocketAddrUnix::new_abstract_name(name.as_bytes()).unwrap(),
            free: capacity.into(),
            seconds: 0.into(),
        }));
        let listener: &'static OwnedFd = Box::leak(Box::new(socket()));
        bind(listener, &echo.address).unwrap();
        listen(listener, 8).unwrap();
        let connections = Connections::through(listener.as_fd()).unwrap();
        std::thread::spawn(move || connections.run_lane(echo, || {}));
        echo
    }

    fn connect(&self) -> OwnedFd {
        let client = socket();
        set_socket_timeout(&client, Timeout::Recv, Some(Duration::from_secs(60))).unwrap();
        connect(&client, &self.address).unwrap();
        client
    }

    fn client(&self, message: &[u8]) -> OwnedFd {
        let client = self.connect();
        assert!(echoes(&client, message));
        client
    }
}

fn socket() -> OwnedFd {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    socket_with(family, kind, SocketFlags::CLOEXEC, None).unwrap()
}

fn receive(client: &OwnedFd) -> rustix::io::Result<Vec<u8>> {
    let mut message = vec![0; 16];
    let (length, _) = recv(client, message.as_mut_slice(), RecvFlags::empty())?;
    message.truncate(length);
    Ok(message)
}

fn echoes(client: &OwnedFd, message: &[u8]) -> bool {
    send(client, message, SendFlags::NOSIGNAL).is_ok() && receive(client) == Ok(message.repeat(2))
}

#[test]
fn one_lane_serves_every_client_however_busy_the_others_are() {
    let echo = Echo::start("fairness", 4);
    let talk = || {
        let client = echo.connect();
        for number in 0..4 * IN_A_ROW_MAX {
            assert!(echoes(&client, &number.to_be_bytes()));
        }
    };
    // The lane keeps polling a lone client, but must switch between clients when there are several.
    talk();
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(talk);
        }
    });
}

#[test]
fn a_full_handler_evicts_stalled_and_idle_connections_but_no_active_one() {
    let echo = Echo::start("eviction", 3);
    let active = echo.client(b"active");
    let evicted = [echo.client(b"stalled"), echo.client(b"idle")];
    let newcomers = [echo.client(b"active"), echo.client(b"active")];
    for client in evicted.iter().chain([&echo.connect()]) {
        assert_eq!(receive(client), Ok(Vec::new()));
    }
    for client in newcomers.iter().chain([&active]) {
        assert!(echoes(client, b"active"));
    }
}

#[test]
fn stalled_and_surplus_idle_connections_are_closed_without_any_traffic() {
    let echo = Echo::start("sweep", 2 * EVICTABLE_MAX);
    let (active, stalled) = (echo.client(b"active"), echo.client(b"stalled"));
    let idle: Vec<_> = (0..EVICTABLE_MAX + 3)
        .map(|_| echo.client(b"idle"))
        .collect();
    echo.seconds.store(1, Ordering::SeqCst);
    assert_eq!(receive(&stalled), Ok(Vec::new()));
    assert!(echoes(&active, b"active"));
    let open = idle.iter().filter(|client| echoes(client, b"idle"));
    assert_eq!(open.count(), EVICTABLE_MAX);
}
