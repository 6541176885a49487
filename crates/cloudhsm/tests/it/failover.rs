//! An application of a cluster with several HSMs, which are several ways to one here: each can be closed.

use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, Shutdown, SocketAddrUnix, SocketFlags, SocketType, accept,
    bind, connect, listen, recv, send, shutdown, socket_with,
};
use strongroom_hsm_api::application::{Encrypt, Role};
use strongroom_hsm_api::attribute as cka;
use strongroom_hsm_api::mechanism::{self as ckm, Parameter};
use strongroom_hsm_client::{ClientError, Endpoint, Hsm};

use crate::harness::{Bench, PASSWORD, Template, make_aes};

/// A way to an HSM.
struct Way {
    place: Endpoint,
    listener: Arc<OwnedFd>,
    /// Both ends of every connection.
    ends: Arc<Mutex<Vec<Arc<OwnedFd>>>>,
}

fn socket() -> OwnedFd {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    socket_with(family, kind, SocketFlags::CLOEXEC, None).unwrap()
}

fn listener_at(path: &Path) -> OwnedFd {
    let listener = socket();
    bind(&listener, &SocketAddrUnix::new(path).unwrap()).unwrap();
    listen(&listener, 8).unwrap();
    listener
}

impl Way {
    fn beside(bench: &Bench, name: &str) -> Self {
        let path = bench.socket().with_file_name(name);
        Self::to(bench, Endpoint::Socket(path.clone()), listener_at(&path))
    }

    fn from_elsewhere(bench: &Bench) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let place = Endpoint::Address {
            address,
            cluster: None,
        };
        Self::to(bench, place, listener.into())
    }

    fn to(bench: &Bench, place: Endpoint, listener: OwnedFd) -> Self {
        let (listener, ends) = (Arc::new(listener), Arc::default());
        let way = Self {
            place,
            listener: Arc::clone(&listener),
            ends: Arc::clone(&ends),
        };
        let hsm = bench.socket();
        std::thread::spawn(move || lead(&listener, &ends, &hsm));
        way
    }

    fn is_used(&self) -> bool {
        !self.ends.lock().unwrap().is_empty()
    }

    fn close(&self) {
        shutdown(&self.listener, Shutdown::Both).unwrap();
        for end in self.ends.lock().unwrap().iter() {
            // It may have ended by itself.
            let _closed = shutdown(end, Shutdown::Both);
        }
    }
}

fn lead(listener: &OwnedFd, ends: &Mutex<Vec<Arc<OwnedFd>>>, hsm: &PathBuf) {
    while let Ok(application) = accept(listener) {
        let hsm_end = socket();
        connect(&hsm_end, &SocketAddrUnix::new(hsm).unwrap()).unwrap();
        let pair = [application, hsm_end].map(Arc::new);
        ends.lock().unwrap().extend(pair.iter().cloned());
        let [application, hsm_end] = pair;
        let back = (Arc::clone(&hsm_end), Arc::clone(&application));
        std::thread::spawn(move || copy(&application, &hsm_end));
        std::thread::spawn(move || copy(&back.0, &back.1));
    }
}

fn copy(from: &OwnedFd, to: &OwnedFd) {
    let mut buffer = vec![0; 128 << 10];
    while let Ok((_, length @ 1..)) = recv(from, buffer.as_mut_slice(), RecvFlags::empty()) {
        let mut rest = &buffer[..length];
        while !rest.is_empty() {
            let Ok(sent) = send(to, rest, SendFlags::NOSIGNAL) else {
                return;
            };
            rest = &rest[sent..];
        }
    }
    let _closed = shutdown(to, Shutdown::Both);
}

fn encrypt(hsm: &Hsm, key: u64, data: &[u8]) -> Result<usize, ClientError> {
    let command = Encrypt {
        mechanism: ckm::AES_ECB,
        parameter: Parameter::None,
        key,
        data,
    };
    hsm.call(&command).map(|done| done.data.expose().len())
}

fn log_in(bench: &Bench, ways: &[&Way]) -> Hsm {
    let places = ways.iter().map(|way| way.place.clone());
    let application = bench.stranger_at(places.collect());
    let logged_in = application.log_in(Role::CryptoUser, "alice", PASSWORD);
    logged_in.unwrap();
    application
}

#[test]
fn an_application_goes_on_at_the_next_hsm_without_the_password() {
    let bench = Bench::with_users();
    let ways = ["a.sock", "b.sock"].map(|name| Way::beside(&bench, name));
    let alice = log_in(&bench, &ways.each_ref());
    let key = make_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let [used, other] = match ways[0].is_used() {
        true => [&ways[0], &ways[1]],
        false => [&ways[1], &ways[0]],
    };
    assert!(!other.is_used());
    used.close();
    assert_eq!(encrypt(&alice, key, &[0; 16]), Ok(16));
    assert!(other.is_used());
    // A socket without a server would be waited for: that may come back.
    std::fs::remove_file(bench.socket().with_file_name("a.sock")).unwrap();
    std::fs::remove_file(bench.socket().with_file_name("b.sock")).unwrap();
    other.close();
    assert_eq!(
        encrypt(&alice, key, &[0; 16]),
        Err(ClientError::Unreachable)
    );
}

#[test]
fn an_hsm_whose_server_was_killed_is_waited_for() {
    let bench = Bench::with_users();
    let way = Way::beside(&bench, "a.sock");
    let alice = log_in(&bench, &[&way]);
    let key = make_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    way.close();
    drop(way);
    std::thread::scope(|scope| {
        let encrypted = scope.spawn(|| encrypt(&alice, key, &[0; 16]));
        let again = Way::beside(&bench, "new");
        std::fs::rename(
            bench.socket().with_file_name("new"),
            bench.socket().with_file_name("a.sock"),
        )
        .unwrap();
        assert_eq!(encrypted.join().unwrap(), Ok(16));
        assert!(again.is_used());
    });
}

#[test]
fn an_hsm_that_does_not_answer_is_passed_over() {
    let bench = Bench::with_users();
    let silent = bench.socket().with_file_name("silent.sock");
    let _listener = listener_at(&silent);
    let application = bench.stranger_at(vec![
        Endpoint::Socket(silent),
        Endpoint::Socket(bench.socket().with_file_name("nothing.sock")),
        Endpoint::Socket(bench.socket()),
    ]);
    let logged_in = application.log_in(Role::CryptoUser, "alice", PASSWORD);
    assert_eq!(logged_in, Ok(()));
}

#[test]
fn a_tcp_connection_that_was_closed_while_idle_is_replaced() {
    let bench = Bench::with_users();
    let way = Way::from_elsewhere(&bench);
    let alice = log_in(&bench, &[&way]);
    shutdown(&way.ends.lock().unwrap()[0], Shutdown::Both).unwrap();
    assert_eq!(alice.log_out(), Ok(()));
}

#[test]
fn an_hsm_of_another_machine_is_the_same() {
    let bench = Bench::with_users();
    let alice = log_in(&bench, &[&Way::from_elsewhere(&bench)]);
    let key = make_aes(&alice, Template::new()).handle;
    for length in [16, 32_000, 59_984] {
        assert_eq!(encrypt(&alice, key, &vec![7; length]), Ok(length));
    }
}
