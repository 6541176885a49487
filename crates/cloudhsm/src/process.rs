//! An HSM as a role of the key process: its three sockets, and who serves them.

use std::io::{self, ErrorKind};
use std::os::fd::BorrowedFd;
use std::sync::Arc;

use strongroom_base::Instant;
use strongroom_hsm::arena::Heap;
use strongroom_hsm::core::Setup;
use strongroom_hsm::jail::Contacts;
use strongroom_hsm::process::Role;
use strongroom_hsm::serve::connections::{Connections, Host, HungUp, Line, Standing};
use strongroom_hsm::serve::{Ended, Server};

use crate::connection::{Guest, Outlet};
use crate::hsm::Hsm;
use crate::memory::Room;

/// The sockets of the service, each with a lane of its own: one for what it asks, one that waits for changes.
const OF_SERVICE: usize = 2;

/// The role. Its sockets are two SOCK_SEQPACKET ends of the service, and a listener for applications of the same type.
pub struct HsmProcess {
    hsm: Arc<Hsm>,
    service: Server<'static, Arc<Hsm>>,
    connections: Connections<Guest>,
}

/// The sockets, ready for use.
pub struct Sockets {
    service: Vec<BorrowedFd<'static>>,
    connections: Connections<Guest>,
}

impl Role for HsmProcess {
    const CONTACTS: Contacts = Contacts::Applications;
    const LANES_MIN: usize = OF_SERVICE + 1;
    const ORDINARY_BYTES: usize = 1 << 30;
    // Programs that keep all processors busy wait for their own RSA signatures: these must not wait for the programs.
    const POOL_NICENESS: Option<i32> = None;
    type Sockets = Sockets;

    fn prepare(mut sockets: Vec<BorrowedFd<'static>>) -> io::Result<Self::Sockets> {
        let listener = sockets.pop().filter(|_| sockets.len() == OF_SERVICE);
        let listener = listener.ok_or(ErrorKind::InvalidInput)?;
        Ok(Sockets {
            service: sockets,
            connections: Connections::through(listener)?,
        })
    }

    fn begin(sockets: Self::Sockets, setup: Setup, heap: &'static Heap) -> Self {
        let room = Room::of(heap);
        let hsm = Arc::new(Hsm::new(setup, room));
        Self {
            service: Server::new(Arc::clone(&hsm), sockets.service),
            hsm,
            connections: sockets.connections,
        }
    }

    fn run_lane(&self, lane: usize, before_waiting: fn()) -> Ended {
        if lane < OF_SERVICE {
            return self.service.run_lane(lane, before_waiting);
        }
        self.hsm.wait_until_open();
        self.connections.run_lane(self, before_waiting)
    }

    fn run_pooled(&self, before_waiting: fn()) -> Ended {
        loop {
            before_waiting();
            self.hsm.work_in_pool();
        }
    }

    fn run_slow(&self, before_waiting: fn()) -> Ended {
        loop {
            before_waiting();
            self.hsm.work_slowly();
        }
    }
}

impl Host for HsmProcess {
    type Guest = Guest;

    fn welcome(&self, line: Arc<Line>) -> Option<Guest> {
        self.hsm.welcome(line).ok()
    }

    fn hear(&self, guest: &Arc<Guest>, message: &[u8]) -> Result<(), HungUp> {
        if self.hsm.hear(guest, message) {
            Ok(())
        } else {
            Err(HungUp)
        }
    }

    fn part(&self, guest: &Guest) {
        self.hsm.part(guest);
    }

    fn standing(&self, guest: &Guest) -> Standing {
        self.hsm.standing(guest)
    }

    fn now(&self) -> Instant {
        self.hsm.clock.monotonic()
    }
}

impl Outlet for Line {
    fn send(&self, message: &[u8]) -> bool {
        Line::send(self, message).is_ok()
    }
}
