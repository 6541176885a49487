//! The sockets that a key process serves. It inherits the first socket, and receives the others
//! over that socket at start. The sandbox forbids receiving descriptors later.

use std::io::{self, ErrorKind, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use strongroom_key_protocol::frame::CHANNELS_MAX;

/// The most sockets that can be received in addition to the first.
const MORE_MAX: usize = CHANNELS_MAX - 1;

/// The sockets of a key process; at least one.
pub struct Channels {
    first: BorrowedFd<'static>,
    more: Vec<OwnedFd>,
}

impl Channels {
    /// Wraps a single SOCK_SEQPACKET socket.
    pub fn one(first: BorrowedFd<'static>) -> Self {
        Self {
            first,
            more: Vec::new(),
        }
    }

    /// Returns `count` sockets: `first`, and the sockets that the first message on `first` carries.
    ///
    /// # Errors
    /// The message cannot be received, or carries the wrong number of sockets.
    pub fn receive(first: BorrowedFd<'static>, count: usize) -> io::Result<Self> {
        let more = match count.saturating_sub(1) {
            0 => Vec::new(),
            wanted => receive(first, wanted)?,
        };
        Ok(Self { first, more })
    }

    /// Returns the number of sockets.
    pub fn count(&self) -> usize {
        1 + self.more.len()
    }

    /// Closes all but the first `count` sockets. The peer of a closed socket thereby learns that
    /// the socket will not be served.
    pub fn keep(&mut self, count: usize) {
        self.more.truncate(count.saturating_sub(1));
    }

    /// Returns all sockets.
    pub fn all(&self) -> Vec<BorrowedFd<'_>> {
        let more = self.more.iter().map(AsFd::as_fd);
        std::iter::once(self.first).chain(more).collect()
    }
}

fn receive(first: BorrowedFd<'_>, wanted: usize) -> io::Result<Vec<OwnedFd>> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MORE_MAX))];
    let mut ancillary = RecvAncillaryBuffer::new(&mut space);
    let mut word = [0];
    let received = recvmsg(
        first,
        &mut [IoSliceMut::new(&mut word)],
        &mut ancillary,
        RecvFlags::CMSG_CLOEXEC,
    )?;
    let mut sockets = Vec::with_capacity(wanted);
    for message in ancillary.drain() {
        if let RecvAncillaryMessage::ScmRights(brought) = message {
            sockets.extend(brought);
        }
    }
    if received.bytes == 0 || sockets.len() != wanted {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(sockets)
}
