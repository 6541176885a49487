//! One connection of a load: at most one request under way, nothing that waits.

use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::time::{Duration, Instant};

use rustix::event::epoll::{self, EventData, EventFlags};

use crate::reply;
use crate::stream::{Endpoint, Stream, would_block};

/// Most replies fit; the buffer grows for those that do not.
const RECEIVED_BYTES: usize = 16 << 10;
/// The server closes a connection after five idle seconds, and a request could cross that.
const IDLE_TIME_MAX: Duration = Duration::from_secs(4);

/// A connection.
pub(super) struct Lane {
    /// The index of its group.
    pub(super) group: usize,
    stream: Stream,
    /// When the request under way was due.
    due: Option<Instant>,
    idle_since: Instant,
    unsent: Vec<u8>,
    watched_for_room: bool,
    received: Vec<u8>,
    filled: usize,
}

/// A complete answer, which lies in its lane until it is forgotten.
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) due: Instant,
    pub(super) stays_open: bool,
    length: usize,
    body: std::ops::Range<usize>,
}

impl Lane {
    pub(super) fn connect(endpoint: &Endpoint, group: usize) -> io::Result<Self> {
        let stream = endpoint.connect()?;
        stream.set_nonblocking()?;
        Ok(Self {
            group,
            stream,
            due: None,
            idle_since: Instant::now(),
            unsent: Vec::new(),
            watched_for_room: false,
            received: vec![0; RECEIVED_BYTES],
            filled: 0,
        })
    }

    pub(super) fn watch(&self, epoll: &OwnedFd, index: usize) -> rustix::io::Result<()> {
        epoll::add(epoll, &self.stream, data(index), EventFlags::IN)
    }

    /// Watches for room to write exactly as long as something is unsent.
    pub(super) fn watch_unsent(&mut self, epoll: &OwnedFd, index: usize) -> rustix::io::Result<()> {
        if self.has_unsent() == self.watched_for_room {
            return Ok(());
        }
        self.watched_for_room = self.has_unsent();
        let flags = if self.watched_for_room {
            EventFlags::IN | EventFlags::OUT
        } else {
            EventFlags::IN
        };
        epoll::modify(epoll, &self.stream, data(index), flags)
    }

    pub(super) fn is_busy(&self) -> bool {
        self.due.is_some()
    }

    /// Returns whether the server may be about to close this idle connection.
    pub(super) fn is_stale(&self) -> bool {
        self.idle_since.elapsed() > IDLE_TIME_MAX
    }

    pub(super) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty() || self.stream.wants_write()
    }

    /// Sends a request as far as the connection takes it.
    pub(super) fn send(&mut self, request: &[u8], due: Instant) -> io::Result<()> {
        self.due = Some(due);
        let sent = match self.stream.write(request) {
            Ok(sent) => sent,
            Err(error) if would_block(&error) => 0,
            Err(error) => return Err(error),
        };
        let rest = request.get(sent..).unwrap_or_default();
        self.unsent.extend_from_slice(rest);
        Ok(())
    }

    /// Sends what is unsent and reads what is there; the answer once it is complete.
    pub(super) fn advance(&mut self) -> io::Result<Option<Answer>> {
        self.send_rest()?;
        loop {
            if self.filled == self.received.len() {
                self.received.resize(self.filled * 2, 0);
            }
            let room = self.received.get_mut(self.filled..).unwrap_or_default();
            match self.stream.read(room) {
                Ok(0) => {
                    return Err(io::Error::new(
                        io::ErrorKind::UnexpectedEof,
                        "closed by the server",
                    ));
                }
                Ok(count) => self.filled += count,
                Err(error) if would_block(&error) => return Ok(None),
                Err(error) => return Err(error),
            }
            if let Some(answer) = self.answer()? {
                return Ok(Some(answer));
            }
        }
    }

    fn send_rest(&mut self) -> io::Result<()> {
        if !self.has_unsent() {
            return Ok(());
        }
        let done = match self.stream.write(&self.unsent) {
            Ok(sent) => {
                self.unsent.drain(..sent.min(self.unsent.len()));
                self.stream.flush()
            }
            Err(error) => Err(error),
        };
        done.or_else(|error| match would_block(&error) {
            true => Ok(()),
            false => Err(error),
        })
    }

    fn answer(&self) -> io::Result<Option<Answer>> {
        let bytes = self.received.get(..self.filled).unwrap_or_default();
        let reply = reply::read(bytes).map_err(|fault| io::Error::other(fault.0))?;
        let Some(reply) = reply else { return Ok(None) };
        let due = self.due.ok_or(io::Error::other("an answer to nothing"))?;
        Ok(Some(Answer {
            status: reply.status,
            due,
            stays_open: reply.stays_open,
            length: reply.length,
            body: reply.length - reply.body.len()..reply.length,
        }))
    }

    /// The body of an answer.
    pub(super) fn body(&self, answer: &Answer) -> &[u8] {
        self.received.get(answer.body.clone()).unwrap_or_default()
    }

    /// Makes room for the next answer.
    pub(super) fn forget(&mut self, answer: &Answer, now: Instant) {
        self.received.copy_within(answer.length..self.filled, 0);
        self.filled -= answer.length;
        self.due = None;
        self.idle_since = now;
    }
}

fn data(index: usize) -> EventData {
    EventData::new_u64(u64::try_from(index).unwrap_or(u64::MAX))
}
