//! A blocking Unix or TCP socket on Linux.

use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Duration;

use rustix::io::{Errno, retry_on_intr};
use rustix::net::sockopt::{
    Timeout, set_socket_keepalive, set_socket_timeout, set_tcp_keepidle, set_tcp_keepintvl,
    set_tcp_user_timeout, socket_peercred,
};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, connect, recv,
    send, socket_with,
};
use rustix::process::geteuid;
use strongroom_base::watch::Watch;

use super::connect_tcp;
use crate::configuration::{Endpoint, Trust};

/// How long a machine may leave data or keepalive probes unacknowledged.
const USER_TIMEOUT_MILLIS: u32 = 5000;

/// The time to poll for a reply before the thread blocks. Most replies take a third of it.
const SPIN_TIME: Duration = Duration::from_micros(60);

pub(crate) struct Socket {
    fd: OwnedFd,
    watch: Watch,
}

impl Socket {
    /// Connects, checks [`Trust::SameUser`], and sets both timeouts to `timeout`.
    pub(crate) fn connect(
        endpoint: &Endpoint,
        trust: &Trust,
        timeout: Duration,
    ) -> io::Result<Self> {
        let fd = match endpoint {
            Endpoint::Socket(path) => connect_unix(path, timeout)?,
            Endpoint::Address { address, cluster } => {
                let fd = connect_tcp(address, cluster.as_deref(), timeout)?.into();
                set_timeouts(&fd, timeout)?;
                fd
            }
        };
        if *trust == Trust::SameUser && socket_peercred(&fd)?.uid != geteuid() {
            return Err(ErrorKind::PermissionDenied.into());
        }
        let watch = Watch::of(SPIN_TIME);
        Ok(Self { fd, watch })
    }

    pub(crate) fn set_receive_timeout(&mut self, timeout: Duration) -> io::Result<()> {
        Ok(set_socket_timeout(&self.fd, Timeout::Recv, Some(timeout))?)
    }

    pub(crate) fn set_send_timeout(&mut self, timeout: Duration) -> io::Result<()> {
        Ok(set_socket_timeout(&self.fd, Timeout::Send, Some(timeout))?)
    }

    pub(crate) fn keep_alive(&self, idle: Duration, interval: Duration) -> io::Result<()> {
        set_socket_keepalive(&self.fd, true)?;
        set_tcp_keepidle(&self.fd, idle)?;
        set_tcp_keepintvl(&self.fd, interval)?;
        // tcp(7): with keepalive, this timeout also replaces the count of probes.
        Ok(set_tcp_user_timeout(&self.fd, USER_TIMEOUT_MILLIS)?)
    }

    /// Whether data, an error or the end of the stream is pending.
    pub(crate) fn is_readable(&self) -> bool {
        let flags = RecvFlags::PEEK | RecvFlags::DONTWAIT;
        recv(&self.fd, &mut [0_u8; 1], flags).err() != Some(Errno::AGAIN)
    }

    #[inline]
    pub(crate) fn send(&self, bytes: &[u8]) -> io::Result<usize> {
        Ok(retry_on_intr(|| {
            send(&self.fd, bytes, SendFlags::NOSIGNAL)
        })?)
    }

    #[inline]
    pub(crate) fn receive(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut receive = |flags| recv(&self.fd, &mut *buffer, flags).map(|(_, length)| length);
        let early = self.watch.poll(|| match receive(RecvFlags::DONTWAIT) {
            Err(Errno::INTR | Errno::AGAIN) => None,
            received => Some(received),
        });
        Ok(early.unwrap_or_else(|| retry_on_intr(|| receive(RecvFlags::empty())))?)
    }
}

/// Connects to a Unix socket.
fn connect_unix(path: &Path, timeout: Duration) -> io::Result<OwnedFd> {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let socket = socket_with(family, kind, SocketFlags::CLOEXEC, None)?;
    set_timeouts(&socket, timeout)?;
    connect(&socket, &SocketAddrUnix::new(path)?)?;
    Ok(socket)
}

fn set_timeouts(socket: &OwnedFd, timeout: Duration) -> io::Result<()> {
    for direction in [Timeout::Recv, Timeout::Send] {
        set_socket_timeout(socket, direction, Some(timeout))?;
    }
    Ok(())
}
