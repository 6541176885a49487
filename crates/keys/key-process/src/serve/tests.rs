//! Tests which commands a lane delegates, by observing the replies while no thread runs the pool or the slow worker.
//! The engine has no domain, so a command that uses a key fails at once on whichever thread runs it.

use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;

use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use strongroom_base::env::{SystemClock, SystemRandom};
use strongroom_key_protocol::command::{Command, GetStatus, Sign, Unseal};
use strongroom_key_protocol::frame::{ReplyFrame, append_request};
use strongroom_key_protocol::scheme::{SignatureInput, SignatureScheme};

use super::*;
use crate::engine::{NoMemory, Setup};

/// A server with one lane, and the other end of its socket. Its threads end with the process, as those of a key process do.
fn serve() -> (&'static Server<'static>, OwnedFd) {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let (ours, theirs) = socketpair(family, kind, SocketFlags::CLOEXEC, None).unwrap();
    let engine = KeyEngine::new(Setup {
        random: Arc::new(SystemRandom),
        clock: Arc::new(SystemClock),
        working_memory: Box::new(NoMemory),
        key_cache_bytes: 1 << 18,
        protections: Box::new(Vec::new),
        self_tests_passed: Some(1),
    });
    let theirs: &'static OwnedFd = Box::leak(Box::new(theirs));
    let server = Box::leak(Box::new(Server::new(engine, vec![theirs.as_fd()])));
    let server: &'static Server<'static> = server;
    std::thread::spawn(|| server.run_lane(0, || {}));
    (server, ours)
}

fn append<'a, C: Command<'a>>(message: &mut Vec<u8>, id: u64, command: &C) {
    append_request(message, id, 0, C::NUMBER, |out| command.write(out));
}

fn signature(scheme: SignatureScheme) -> Sign<'static> {
    Sign {
        token: b"",
        scheme,
        input: SignatureInput::Message,
        message: b"",
    }
}

/// Receives the next message, and returns the id and status of each reply in it.
fn replies(socket: &OwnedFd) -> Vec<(u64, u16)> {
    let mut message = vec![0; MESSAGE_LENGTH_MAX];
    let (_, length) =
        rustix::net::recv(socket, message.as_mut_slice(), RecvFlags::empty()).unwrap();
    frames::<ReplyFrame<'_>>(&message[..length])
        .map(|frame| frame.map(|frame| (frame.id, frame.status)).unwrap())
        .collect()
}

#[test]
fn quick_commands_do_not_wait_for_slower_ones() {
    let (server, socket) = serve();
    let mut message = Vec::new();
    append(&mut message, 1, &Unseal { secret: b"" });
    append(&mut message, 2, &signature(SignatureScheme::RsaPkcs1Sha256));
    append(&mut message, 3, &GetStatus {});
    append(&mut message, 4, &signature(SignatureScheme::EcdsaSha256));
    rustix::net::send(&socket, &message, SendFlags::empty()).unwrap();

    let (success, sealed) = (Code::Success.number(), Code::Sealed.number());
    assert_eq!(replies(&socket), [(3, success), (4, sealed)]);
    std::thread::spawn(|| server.run_pooled(|| {}));
    assert_eq!(replies(&socket), [(2, sealed)]);
    std::thread::spawn(|| server.run_slow(|| {}));
    let answered = replies(&socket);
    assert_eq!(answered.first().map(|(id, _)| *id), Some(1));
}

#[test]
fn a_full_queue_refuses_a_command_at_once() {
    let (_, socket) = serve();
    for id in 0..=1024 {
        let mut message = Vec::new();
        append(&mut message, id, &signature(SignatureScheme::MlDsa));
        rustix::net::send(&socket, &message, SendFlags::empty()).unwrap();
    }
    assert_eq!(replies(&socket), [(1024, Code::Busy.number())]);
}
