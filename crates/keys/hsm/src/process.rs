//! Runs an HSM as a role of the key process: its three sockets and the threads that serve them.

use std::io::{self, ErrorKind};
use std::os::fd::BorrowedFd;
use std::sync::Arc;

use strongroom_base::Instant;
use strongroom_key_process::arena::Heap;
use strongroom_key_process::engine::Setup;
use strongroom_key_process::jail::{Contacts, Peer};
use strongroom_key_process::process::Role;
use strongroom_key_process::serve::connections::{Connections, Handler, HungUp, Socket, Standing};
use strongroom_key_process::serve::{Ended, Server};

use crate::connection::{Connection, Transport};
use crate::hsm::Hsm;
use crate::memory::MemoryBudget;
use crate::source::Origin;

/// The number of control sockets, each with its own lane: one for commands, and one on which the
/// service waits for changes.
const CONTROL_SOCKETS: usize = 2;

/// The HSM role. It inherits two SOCK_SEQPACKET control sockets, and a listener of the same type
/// for applications.
pub struct HsmProcess {
    hsm: Arc<Hsm>,
    service: Server<'static, Arc<Hsm>>,
    /// The process that created the control sockets.
    service_process: Option<u32>,
    connections: Connections<Connection>,
}

/// The sockets of an HSM process.
pub struct Sockets {
    service: Vec<BorrowedFd<'static>>,
    connections: Connections<Connection>,
}

impl Role for HsmProcess {
    const CONTACTS: Contacts = Contacts::Applications;
    const LANES_MIN: usize = CONTROL_SOCKETS + 1;
    const ORDINARY_BYTES: usize = 1 << 30;
    // The pool keeps normal priority. Otherwise clients that saturate the processors would starve
    // their own RSA signatures.
    const POOL_NICENESS: Option<i32> = None;
    type Sockets = Sockets;

    fn prepare(mut sockets: Vec<BorrowedFd<'static>>) -> io::Result<Self::Sockets> {
        let listener = sockets.pop().filter(|_| sockets.len() == CONTROL_SOCKETS);
        let listener = listener.ok_or(ErrorKind::InvalidInput)?;
        Ok(Sockets {
            service: sockets,
            connections: Connections::through(listener)?,
        })
    }

    fn begin(sockets: Self::Sockets, setup: Setup, heap: &'static Heap) -> Self {
        let budget = MemoryBudget::new(heap);
        let hsm = Arc::new(Hsm::new(setup, budget));
        let service = sockets.service.first().copied().and_then(Peer::of);
        Self {
            service_process: service.and_then(|peer| peer.process),
            service: Server::new(Arc::clone(&hsm), sockets.service),
            hsm,
            connections: sockets.connections,
        }
    }

    fn run_lane(&self, lane: usize, before_waiting: fn()) -> Ended {
        if lane < CONTROL_SOCKETS {
            return self.service.run_lane(lane, before_waiting);
        }
        self.hsm.wait_until_open();
        self.connections.run_lane(self, before_waiting)
    }

    fn run_pooled(&self, before_waiting: fn()) -> Ended {
        loop {
            before_waiting();
            self.hsm.run_pool_job();
        }
    }

    fn run_slow(&self, before_waiting: fn()) -> Ended {
        loop {
            before_waiting();
            self.hsm.run_slow_job();
        }
    }
}

impl Handler for HsmProcess {
    type State = Connection;

    fn is_accepting(&self) -> bool {
        !self.hsm.uses.is_stopped()
    }

    fn on_connect(&self, socket: Arc<Socket>) -> Option<Connection> {
        let origin = socket.peer().map_or(Origin::Unknown, |peer| {
            match peer.process.is_some() && peer.process == self.service_process {
                true => Origin::Service,
                false => Origin::LocalUser(peer.user),
            }
        });
        self.hsm
            .accept(Arc::new(ApplicationSocket { socket, origin }))
            .ok()
    }

    fn on_message(&self, connection: &Arc<Connection>, message: &[u8]) -> Result<(), HungUp> {
        if self.hsm.receive(connection, message) {
            Ok(())
        } else {
            Err(HungUp)
        }
    }

    fn on_disconnect(&self, connection: &Connection) {
        self.hsm.close(connection);
    }

    fn standing(&self, connection: &Connection) -> Standing {
        self.hsm.standing(connection)
    }

    fn now(&self) -> Instant {
        self.hsm.clock.monotonic()
    }
}

/// The socket of an application, with the process that opened it.
struct ApplicationSocket {
    socket: Arc<Socket>,
    origin: Origin,
}

impl Transport for ApplicationSocket {
    fn send(&self, message: &[u8]) -> bool {
        self.socket.send(message).is_ok()
    }

    fn origin(&self) -> Origin {
        self.origin
    }
}
