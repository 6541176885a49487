//! Identifies the process at the other end of a Unix socket. The seccomp filter of an HSM allows
//! the system call for this.

use std::os::fd::{AsRawFd, BorrowedFd};

/// The process that connected a socket or created a socket pair, as the kernel recorded it then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Its process id, or `None` if it runs in a PID namespace that this process cannot see.
    pub process: Option<u32>,
    /// Its effective user id.
    pub user: u32,
}

impl Peer {
    /// Returns the peer of `socket`, or `None` if the kernel does not report one.
    // rustix has this call too, but its result cannot represent the process id 0 of a container.
    pub fn of(socket: BorrowedFd<'_>) -> Option<Self> {
        let mut peer = libc::ucred {
            pid: 0,
            uid: 0,
            gid: 0,
        };
        let mut length = libc::socklen_t::try_from(size_of_val(&peer)).ok()?;
        // SAFETY: the kernel writes at most `length` bytes to `peer`, which has that size and is
        // valid with any content.
        let result = unsafe {
            libc::getsockopt(
                socket.as_raw_fd(),
                libc::SOL_SOCKET,
                libc::SO_PEERCRED,
                (&raw mut peer).cast(),
                &raw mut length,
            )
        };
        (result == 0).then_some(Self {
            process: u32::try_from(peer.pid).ok().filter(|id| *id != 0),
            user: peer.uid,
        })
    }
}
