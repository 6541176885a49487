//! The threads that serve the engine.
//!
//! A lane is a thread that receives a message, runs its frames, and sends the replies on the same
//! socket. A lane delegates the commands that would block it. Private-key operations that take
//! milliseconds go to a pool, which can use every free processor. Argon2 and RSA key generation go
//! to one slow worker, which also generates spare RSA key pairs when it is idle.

pub mod connections;
pub mod queue;
#[cfg(test)]
mod tests;

use std::os::fd::BorrowedFd;
use std::sync::Arc;

use rustix::net::{RecvFlags, SendFlags};
use strongroom_base::Wipe;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::CONTEXT_LENGTH_MAX;
use strongroom_key_protocol::frame::{MESSAGE_LENGTH_MAX, RequestFrame, append_reply, frames};
use strongroom_key_protocol::wire::{Field, decode};

use crate::engine::KeyEngine;
use queue::{Bytes, Queue};

/// A state machine that answers its service, frame by frame.
pub trait Answers: Sync {
    /// Carries out one request, which may take seconds, and appends its reply.
    fn handle(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>);

    /// As [`Answers::handle`], but only if the request is quick enough to run on a lane.
    fn handle_in_lane(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> InLane;

    /// Returns whether [`Answers::make_spare`] has work.
    fn wants_spare(&self) -> bool;

    /// Precomputes one spare RSA key pair. The slow worker calls this when it is idle.
    fn make_spare(&self);

    /// Returns whether the process must end once the lane has sent its replies. An HSM returns true
    /// after it was terminated.
    fn is_over(&self) -> bool {
        false
    }
}

impl<A: Answers + Send> Answers for Arc<A> {
    fn handle(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) {
        (**self).handle(request, out);
    }

    fn handle_in_lane(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> InLane {
        (**self).handle_in_lane(request, out)
    }

    fn wants_spare(&self) -> bool {
        (**self).wants_spare()
    }

    fn make_spare(&self) {
        (**self).make_spare();
    }

    fn is_over(&self) -> bool {
        (**self).is_over()
    }
}

/// The result of offering a request to a lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InLane {
    /// The request was answered.
    Done,
    /// The request was answered with a spare RSA key pair, which [`Answers::make_spare`] may
    /// replace.
    DoneWithSpare,
    /// The request was not run, because it takes one or a few milliseconds.
    TakesMilliseconds,
    /// The request was not run, because it takes a tenth of a second or more.
    TakesLong,
}

/// The most commands in the pool's queue: two seconds of RSA-4096 work for two processors.
const POOLED_WAITING_MAX: usize = 1024;
/// The most arena memory for the pool's queue.
const POOLED_WAITING_BYTES_MAX: usize = 1 << 20;
/// The most commands that may wait for the slow worker.
const SLOW_WAITING_MAX: usize = 64;
/// The most arena memory for the slow worker's queue.
const SLOW_WAITING_BYTES_MAX: usize = 512 << 10;
/// The longest command that may wait in a queue. It has room for an encryption context, two
/// encrypted RSA-4096 keys, and a ciphertext or a recipient.
const WAITING_BODY_BYTES_MAX: usize = CONTEXT_LENGTH_MAX + (8 << 10);

/// Replies are sent once they reach this size. The rest of the message has room for the longest
/// reply.
const REPLIES_SENT_AT: usize = MESSAGE_LENGTH_MAX / 2;

/// An engine behind its sockets.
pub struct Server<'s, C = KeyEngine> {
    engine: C,
    sockets: Vec<BorrowedFd<'s>>,
    pooled: Queue<Waiting<'s>>,
    slow: Queue<Waiting<'s>>,
}

/// A command that waits, and the socket its reply goes to.
struct Waiting<'s> {
    frame: Vec<u8>,
    socket: BorrowedFd<'s>,
}

impl Bytes for Waiting<'_> {
    fn bytes(&self) -> usize {
        self.frame.len()
    }
}

/// Serving has ended, because a socket closed or delivered invalid framing.
pub struct Ended;

impl<'s, C: Answers> Server<'s, C> {
    /// Serves `engine` on `sockets`, SOCK_SEQPACKET ends.
    pub fn new(engine: C, sockets: Vec<BorrowedFd<'s>>) -> Self {
        Self {
            engine,
            sockets,
            pooled: Queue::new(POOLED_WAITING_MAX, POOLED_WAITING_BYTES_MAX),
            slow: Queue::new(SLOW_WAITING_MAX, SLOW_WAITING_BYTES_MAX),
        }
    }

    /// Runs lane number `lane` until its socket ends. If there are more lanes than sockets, lanes
    /// share sockets. `before_waiting` runs whenever the lane is about to wait.
    pub fn run_lane(&self, lane: usize, before_waiting: impl Fn()) -> Ended {
        let number = lane.checked_rem(self.sockets.len()).unwrap_or(0);
        let Some(socket) = self.sockets.get(number).copied() else {
            return Ended;
        };
        let mut message = vec![0; MESSAGE_LENGTH_MAX];
        let mut replies = Vec::with_capacity(MESSAGE_LENGTH_MAX);
        loop {
            before_waiting();
            let received =
                match rustix::net::recv(socket, message.as_mut_slice(), RecvFlags::empty()) {
                    Ok((_, length)) => length,
                    Err(rustix::io::Errno::INTR) => continue,
                    Err(_) => return Ended,
                };
            let Some(batch) = message
                .get_mut(..received)
                .filter(|batch| !batch.is_empty())
            else {
                return Ended;
            };
            if self.carry_out(socket, batch, &mut replies).is_err() {
                return Ended;
            }
            batch.wipe();
        }
    }

    /// Runs a thread of the pool until a reply cannot be sent. `before_waiting` runs before each
    /// wait.
    pub fn run_pooled(&self, before_waiting: impl Fn()) -> Ended {
        let mut reply = Vec::new();
        loop {
            before_waiting();
            if let Some(command) = self.pooled.next(|| false)
                && self.carry_out_one(command, &mut reply).is_err()
            {
                return Ended;
            }
        }
    }

    /// Runs the slow worker until a reply cannot be sent. `before_waiting` runs before each wait.
    pub fn run_slow(&self, before_waiting: impl Fn()) -> Ended {
        let mut reply = Vec::new();
        loop {
            before_waiting();
            let Some(command) = self.slow.next(|| self.engine.wants_spare()) else {
                self.engine.make_spare();
                continue;
            };
            if self.carry_out_one(command, &mut reply).is_err() {
                return Ended;
            }
        }
    }

    fn carry_out_one(&self, command: Waiting<'s>, reply: &mut Vec<u8>) -> Result<(), Ended> {
        let Waiting { mut frame, socket } = command;
        if let Ok(request) = decode::<RequestFrame<'_>>(&frame) {
            self.engine.handle(&request, reply);
        }
        frame.wipe();
        send(socket, reply)
    }

    fn carry_out(
        &self,
        socket: BorrowedFd<'s>,
        batch: &[u8],
        replies: &mut Vec<u8>,
    ) -> Result<(), Ended> {
        for frame in frames::<RequestFrame<'_>>(batch) {
            // After a framing error, no reply can be matched to a request.
            let request = frame.map_err(|_| Ended)?;
            match self.engine.handle_in_lane(&request, replies) {
                InLane::Done => {}
                InLane::DoneWithSpare => self.slow.wake(),
                InLane::TakesMilliseconds => delegate(&self.pooled, socket, &request, replies),
                InLane::TakesLong => delegate(&self.slow, socket, &request, replies),
            }
            if replies.len() >= REPLIES_SENT_AT {
                send(socket, replies)?;
            }
        }
        send(socket, replies)?;
        match self.engine.is_over() {
            true => Err(Ended),
            false => Ok(()),
        }
    }
}

/// Queues `request` for another thread. Appends an error reply if it is too long or the queue is
/// full.
fn delegate<'s>(
    queue: &Queue<Waiting<'s>>,
    socket: BorrowedFd<'s>,
    request: &RequestFrame<'_>,
    replies: &mut Vec<u8>,
) {
    let queued = if request.body.len() > WAITING_BODY_BYTES_MAX {
        Err(Code::Malformed)
    } else {
        let mut frame = Vec::new();
        request.write(&mut frame);
        queue.push(Waiting { frame, socket })
    };
    if let Err(code) = queued {
        append_reply(replies, request.id, code, |_| {});
    }
}

fn send(socket: BorrowedFd<'_>, replies: &mut Vec<u8>) -> Result<(), Ended> {
    if replies.is_empty() {
        return Ok(());
    }
    let sent = loop {
        match rustix::net::send(socket, replies, SendFlags::NOSIGNAL) {
            Err(rustix::io::Errno::INTR) => {}
            other => break other,
        }
    };
    // Replies carry plaintexts, so they are wiped. The vector's unused capacity needs no wiping,
    // because that was done after the earlier replies.
    replies.as_mut_slice().wipe();
    replies.clear();
    sent.map(|_| ()).map_err(|_| Ended)
}
