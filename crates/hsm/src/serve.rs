//! The loops around the core. Lanes receive a message, carry out its frames and send one message of replies where it came
//! from. What would keep a lane goes to others: private-key operations of milliseconds to a pool, so that they have every
//! processor that is free; Argon2 and RSA generation to one slow worker. What nobody waits for, spare RSA key pairs, that
//! one makes only while it has nothing else to do.

pub mod connections;
pub mod queue;
#[cfg(test)]
mod tests;

use std::os::fd::BorrowedFd;
use std::sync::Arc;

use rustix::net::{RecvFlags, SendFlags};
use strongroom_base::Wipe;
use strongroom_hsm_api::Code;
use strongroom_hsm_api::command::CONTEXT_LENGTH_MAX;
use strongroom_hsm_api::frame::{MESSAGE_LENGTH_MAX, RequestFrame, append_reply, frames};
use strongroom_hsm_api::wire::{Field, decode};

use crate::core::Core;
use queue::{Bytes, Queue};

/// A state machine that answers its service, frame by frame.
pub trait Answers: Sync {
    /// Carries out one request, which may take seconds, and appends its reply.
    fn handle(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>);

    /// The same, but only if it takes no longer than a lane may be kept.
    fn handle_in_lane(&self, request: &RequestFrame<'_>, out: &mut Vec<u8>) -> InLane;

    /// Whether [`Answers::make_spare`] has something to do.
    fn wants_spare(&self) -> bool;

    /// Makes something ahead of time, for which the slow worker has nothing else to do.
    fn make_spare(&self);

    /// Whether it has answered for the last time: the process ends then.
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

/// What a lane made of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InLane {
    /// It is answered.
    Done,
    /// It is answered, with a spare that [`Answers::make_spare`] may replace.
    DoneWithSpare,
    /// It takes a millisecond, or a few; nothing was done.
    TakesMilliseconds,
    /// It takes a tenth of a second or more; nothing was done.
    TakesLong,
}

/// The most commands that may wait for the pool: of RSA-4096 as many as two processors do in two seconds.
const POOLED_WAITING_MAX: usize = 1024;
/// What they may take of the arena.
const POOLED_WAITING_BYTES_MAX: usize = 1 << 20;
/// The most commands that may wait for the slow worker.
const SLOW_WAITING_MAX: usize = 64;
/// What they may take of the arena.
const SLOW_WAITING_BYTES_MAX: usize = 512 << 10;
/// The longest command that may wait: an encryption context, two tokens of RSA-4096 keys, and a ciphertext or a recipient.
const WAITING_BODY_BYTES_MAX: usize = CONTEXT_LENGTH_MAX + (8 << 10);

/// Replies are sent when this many bytes have gathered: the rest of a message, the longest reply included.
const REPLIES_SENT_AT: usize = MESSAGE_LENGTH_MAX / 2;

/// A core behind its sockets.
pub struct Server<'s, C = Core> {
    core: C,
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

/// A socket closed, or what came through it cannot be framed: there is nobody left to serve.
pub struct Ended;

impl<'s, C: Answers> Server<'s, C> {
    /// Serves `core` on `sockets`, SOCK_SEQPACKET ends.
    pub fn new(core: C, sockets: Vec<BorrowedFd<'s>>) -> Self {
        Self {
            core,
            sockets,
            pooled: Queue::new(POOLED_WAITING_MAX, POOLED_WAITING_BYTES_MAX),
            slow: Queue::new(SLOW_WAITING_MAX, SLOW_WAITING_BYTES_MAX),
        }
    }

    /// Runs lane number `lane` until its socket ends; lanes beyond the sockets share them. `before_waiting` runs
    /// whenever the lane is about to wait.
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

    /// Runs a thread of the pool; it has no end of its own. `before_waiting` as for a lane.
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

    /// Runs the slow worker; it has no end of its own. `before_waiting` as for a lane.
    pub fn run_slow(&self, before_waiting: impl Fn()) -> Ended {
        let mut reply = Vec::new();
        loop {
            before_waiting();
            let Some(command) = self.slow.next(|| self.core.wants_spare()) else {
                self.core.make_spare();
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
            self.core.handle(&request, reply);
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
            // Frames that cannot be told apart cannot be answered either.
            let request = frame.map_err(|_| Ended)?;
            match self.core.handle_in_lane(&request, replies) {
                InLane::Done => {}
                InLane::DoneWithSpare => self.slow.wake(),
                InLane::TakesMilliseconds => hand_on(&self.pooled, socket, &request, replies),
                InLane::TakesLong => hand_on(&self.slow, socket, &request, replies),
            }
            if replies.len() >= REPLIES_SENT_AT {
                send(socket, replies)?;
            }
        }
        send(socket, replies)?;
        match self.core.is_over() {
            true => Err(Ended),
            false => Ok(()),
        }
    }
}

/// Leaves a request to whoever takes from `queue`; one that cannot wait there is refused.
fn hand_on<'s>(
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
    // Replies carry plaintexts. What lies beyond their end was wiped when it was shorter.
    replies.as_mut_slice().wipe();
    replies.clear();
    sent.map(|_| ()).map_err(|_| Ended)
}
