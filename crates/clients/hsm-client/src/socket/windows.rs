//! A TCP socket on Windows. It is non-blocking and waits in `WSAPoll`, because Winsock leaves a
//! connection in an indeterminate state once `SO_RCVTIMEO` has expired.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::{SockRef, TcpKeepalive};

use super::connect_tcp;
use crate::configuration::{Endpoint, Trust};

pub(crate) struct Socket {
    stream: TcpStream,
    receive_timeout: Duration,
    send_timeout: Duration,
}

impl Socket {
    /// Connects, and sets both timeouts to `timeout`. [`Trust::SameUser`] needs a Unix socket.
    pub(crate) fn connect(
        endpoint: &Endpoint,
        trust: &Trust,
        timeout: Duration,
    ) -> io::Result<Self> {
        let (Endpoint::Address { address, cluster }, Trust::PinnedKey(_) | Trust::Ca(_)) =
            (endpoint, trust)
        else {
            return Err(ErrorKind::Unsupported.into());
        };
        let stream = connect_tcp(address, cluster.as_deref(), timeout)?;
        stream.set_nonblocking(true)?;
        Ok(Self {
            stream,
            receive_timeout: timeout,
            send_timeout: timeout,
        })
    }

    pub(crate) fn set_receive_timeout(&mut self, timeout: Duration) -> io::Result<()> {
        self.receive_timeout = timeout;
        Ok(())
    }

    pub(crate) fn set_send_timeout(&mut self, timeout: Duration) -> io::Result<()> {
        self.send_timeout = timeout;
        Ok(())
    }

    /// Enables keepalive. Windows gives up after ten probes.
    pub(crate) fn keep_alive(&self, idle: Duration, interval: Duration) -> io::Result<()> {
        let keepalive = TcpKeepalive::new().with_time(idle).with_interval(interval);
        SockRef::from(&self.stream).set_tcp_keepalive(&keepalive)
    }

    /// Whether data, an error or the end of the stream is pending.
    pub(crate) fn is_readable(&self) -> bool {
        !would_block(&self.stream.peek(&mut [0]))
    }

    pub(crate) fn send(&self, bytes: &[u8]) -> io::Result<usize> {
        self.transfer(PollFlags::WRNORM, self.send_timeout, || {
            (&self.stream).write(bytes)
        })
    }

    pub(crate) fn receive(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.transfer(PollFlags::RDNORM, self.receive_timeout, || {
            (&self.stream).read(buffer)
        })
    }

    /// Repeats `attempt` while it would block, unless `event` does not occur within `timeout`.
    fn transfer(
        &self,
        event: PollFlags,
        timeout: Duration,
        mut attempt: impl FnMut() -> io::Result<usize>,
    ) -> io::Result<usize> {
        let timeout = Timespec::try_from(timeout).map_err(io::Error::other)?;
        let mut watched = [PollFd::new(&self.stream, event)];
        loop {
            let result = attempt();
            if !would_block(&result) || poll(&mut watched, Some(&timeout))? == 0 {
                return result;
            }
        }
    }
}

fn would_block(result: &io::Result<usize>) -> bool {
    matches!(result, Err(error) if error.kind() == ErrorKind::WouldBlock)
}
