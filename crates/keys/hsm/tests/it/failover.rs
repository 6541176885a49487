//! Client failover between the HSMs of a cluster, simulated by several proxies to one HSM.

use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, RwLock};

use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, Shutdown, SocketAddrUnix, SocketFlags, SocketType, accept,
    bind, connect, listen, recv, send, shutdown, socket_with,
};
use strongroom_hsm_client::{ClientError, Endpoint, Hsm};
use strongroom_key_protocol::application::{Encrypt, Role};
use strongroom_key_protocol::attribute as cka;
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};

use crate::harness::{Harness, PASSWORD, Template, generate_aes};

/// A proxy to an HSM, which a test can close.
struct Proxy {
    endpoint: Endpoint,
    listener: Arc<OwnedFd>,
    /// Both ends of every connection.
    sockets: Arc<Mutex<Vec<Arc<OwnedFd>>>>,
    /// While a test holds this for writing, the proxy forwards nothing, like a server that hangs.
    gate: Arc<RwLock<()>>,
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

impl Proxy {
    fn unix(harness: &Harness, name: &str) -> Self {
        let path = harness.socket().with_file_name(name);
        Self::start(harness, Endpoint::Socket(path.clone()), listener_at(&path))
    }

    fn tcp(harness: &Harness) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let endpoint = Endpoint::Address {
            address,
            cluster: None,
        };
        Self::start(harness, endpoint, listener.into())
    }

    fn start(harness: &Harness, endpoint: Endpoint, listener: OwnedFd) -> Self {
        let (listener, sockets) = (Arc::new(listener), Arc::default());
        let proxy = Self {
            endpoint,
            listener: Arc::clone(&listener),
            sockets: Arc::clone(&sockets),
            gate: Arc::default(),
        };
        let (hsm, gate) = (harness.socket(), Arc::clone(&proxy.gate));
        std::thread::spawn(move || forward(&listener, &sockets, &hsm, &gate));
        proxy
    }

    fn is_used(&self) -> bool {
        !self.sockets.lock().unwrap().is_empty()
    }

    fn close(&self) {
        shutdown(&self.listener, Shutdown::Both).unwrap();
        for end in self.sockets.lock().unwrap().iter() {
            // The peer may have closed it already.
            let _closed = shutdown(end, Shutdown::Both);
        }
    }
}

fn forward(
    listener: &OwnedFd,
    sockets: &Mutex<Vec<Arc<OwnedFd>>>,
    hsm: &PathBuf,
    gate: &Arc<RwLock<()>>,
) {
    while let Ok(application) = accept(listener) {
        let hsm_end = socket();
        connect(&hsm_end, &SocketAddrUnix::new(hsm).unwrap()).unwrap();
        let pair = [application, hsm_end].map(Arc::new);
        sockets.lock().unwrap().extend(pair.iter().cloned());
        let [application, hsm_end] = pair;
        let back = (Arc::clone(&hsm_end), Arc::clone(&application));
        for (from, to) in [(application, hsm_end), back] {
            let gate = Arc::clone(gate);
            std::thread::spawn(move || copy(&from, &to, &gate));
        }
    }
}

fn copy(from: &OwnedFd, to: &OwnedFd, gate: &RwLock<()>) {
    let mut buffer = vec![0; 128 << 10];
    while let Ok((_, length @ 1..)) = recv(from, buffer.as_mut_slice(), RecvFlags::empty()) {
        drop(gate.read());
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

fn log_in(harness: &Harness, proxies: &[&Proxy]) -> Hsm {
    let endpoints = proxies.iter().map(|proxy| proxy.endpoint.clone());
    let application = harness.client_at(endpoints.collect());
    let logged_in = application.log_in(Role::CryptoUser, "alice", PASSWORD);
    logged_in.unwrap();
    application
}

#[test]
fn failover_keeps_the_login() {
    let harness = Harness::with_users();
    let proxies = ["a.sock", "b.sock"].map(|name| Proxy::unix(&harness, name));
    let alice = log_in(&harness, &proxies.each_ref());
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let [used, other] = match proxies[0].is_used() {
        true => [&proxies[0], &proxies[1]],
        false => [&proxies[1], &proxies[0]],
    };
    assert!(!other.is_used());
    used.close();
    assert_eq!(encrypt(&alice, key, &[0; 16]), Ok(16));
    assert!(other.is_used());
    // Remove the sockets, because the client would wait for their server to restart.
    std::fs::remove_file(harness.socket().with_file_name("a.sock")).unwrap();
    std::fs::remove_file(harness.socket().with_file_name("b.sock")).unwrap();
    other.close();
    assert_eq!(
        encrypt(&alice, key, &[0; 16]),
        Err(ClientError::Unreachable)
    );
}

#[test]
fn the_client_waits_for_a_killed_server_to_restart() {
    let harness = Harness::with_users();
    let proxy = Proxy::unix(&harness, "a.sock");
    let alice = log_in(&harness, &[&proxy]);
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    proxy.close();
    drop(proxy);
    std::thread::scope(|scope| {
        let encrypted = scope.spawn(|| encrypt(&alice, key, &[0; 16]));
        let again = Proxy::unix(&harness, "new");
        std::fs::rename(
            harness.socket().with_file_name("new"),
            harness.socket().with_file_name("a.sock"),
        )
        .unwrap();
        assert_eq!(encrypted.join().unwrap(), Ok(16));
        assert!(again.is_used());
    });
}

#[test]
fn an_unresponsive_hsm_is_skipped() {
    let harness = Harness::with_users();
    let silent = harness.socket().with_file_name("silent.sock");
    let _listener = listener_at(&silent);
    let application = harness.client_at(vec![
        Endpoint::Socket(silent),
        Endpoint::Socket(harness.socket().with_file_name("nothing.sock")),
        Endpoint::Socket(harness.socket()),
    ]);
    let logged_in = application.log_in(Role::CryptoUser, "alice", PASSWORD);
    assert_eq!(logged_in, Ok(()));
}

#[test]
fn a_command_moves_on_from_a_server_that_hangs() {
    let harness = Harness::with_users();
    let proxies = [Proxy::tcp(&harness), Proxy::tcp(&harness)];
    let alice = log_in(&harness, &proxies.each_ref());
    let key = generate_aes(&alice, Template::new().flag(cka::TOKEN, true)).handle;
    let used = proxies.iter().find(|proxy| proxy.is_used()).unwrap();
    let _hanging = used.gate.write().unwrap();
    assert_eq!(encrypt(&alice, key, &[0; 16]), Ok(16));
    assert!(proxies.iter().all(Proxy::is_used));
}

#[test]
fn a_slow_command_stays_with_a_server_that_responds() {
    let harness = Harness::with_users();
    let proxies = [Proxy::tcp(&harness), Proxy::tcp(&harness)];
    let alice = log_in(&harness, &proxies.each_ref());
    harness.disk.lock().unwrap().latency = std::time::Duration::from_secs(6);
    generate_aes(&alice, Template::new().flag(cka::TOKEN, true));
    assert!(!proxies.iter().all(Proxy::is_used));
}

#[test]
fn a_tcp_connection_that_was_closed_while_idle_is_replaced() {
    let harness = Harness::with_users();
    let proxy = Proxy::tcp(&harness);
    let alice = log_in(&harness, &[&proxy]);
    shutdown(&proxy.sockets.lock().unwrap()[0], Shutdown::Both).unwrap();
    assert_eq!(alice.log_out(), Ok(()));
}

#[test]
fn large_commands_work_over_tcp() {
    let harness = Harness::with_users();
    let alice = log_in(&harness, &[&Proxy::tcp(&harness)]);
    let key = generate_aes(&alice, Template::new()).handle;
    for length in [16, 32_000, 59_984] {
        assert_eq!(encrypt(&alice, key, &vec![7; length]), Ok(length));
    }
}
