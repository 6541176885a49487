//! A whole Encrypt from headers and body to the bytes of the reply, without sockets to clients, to be counted:
//! `cargo build --release -p strongroom-server --example request_cost --features fuzzing`, then
//! `valgrind --tool=callgrind target/release/examples/request_cost [COUNT]`. The core answers on a thread of its own.
#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a measurement, no part of the product"
)]

use std::net::IpAddr;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::{Arc, LazyLock};
use std::time::{Instant as Began, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use strongroom_aws::sigv4::{Credentials, sign};
use strongroom_base::env::SystemRandom;
use strongroom_base::{Clock, Env, Instant, UnixMillis};
use strongroom_core::identity::oidc::Providers;
use strongroom_crypto::digest::sha256;
use strongroom_hsm::core::{Core, NoMemory, Setup};
use strongroom_hsm::serve::Server;
use strongroom_server::fuzzing::World;
use strongroom_server::protocol::{Channel, Peer, Reply, Request};
use strongroom_store::Memory;

const COUNT: usize = 500;
const AGENT: &str = "Boto3/1.40.40 md/Botocore#1.40.40 ua/2.1 os/linux#6.1.0-18-amd64 md/arch#x86_64 lang/python#3.11.2 md/pyimpl#CPython m/Z,b,D cfg/retry-mode#legacy Botocore/1.40.40";

/// Time as the standard library tells it: the service's own clock looks for the kernel's page of functions, which Valgrind hides.
struct StandardClock;

static BEGAN: LazyLock<Began> = LazyLock::new(Began::now);

impl Clock for StandardClock {
    fn now(&self) -> UnixMillis {
        let time = SystemTime::now().duration_since(UNIX_EPOCH);
        let millis = time.expect("a time after 1970").as_millis();
        UnixMillis(i64::try_from(millis).expect("a time before the end"))
    }

    fn monotonic(&self) -> Instant {
        Instant(BEGAN.elapsed())
    }
}

fn env() -> Env {
    Env {
        clock: Arc::new(StandardClock),
        random: Arc::new(SystemRandom),
    }
}

fn main() {
    let count = std::env::args().nth(1).and_then(|count| count.parse().ok());
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime");
    runtime.block_on(run(count.unwrap_or(COUNT)));
}

async fn run(count: usize) {
    let folder = tempfile::tempdir().expect("a folder");
    let engine = Arc::new(Memory::new());
    let core = start_core();
    let world = World::open(env(), folder.path(), engine, core, Providers::default());
    let world = world.await.expect("an open service");
    let made = answer(&world, &signed("CreateKey", "{}")).await;
    let (_, rest) = made.split_once("\"KeyId\":\"").expect("a key id");
    let (key, _) = rest.split_once('"').expect("an id");
    let plaintext =
        "YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYQ==";
    let body = format!(
        r#"{{"KeyId":"{key}","Plaintext":"{plaintext}","EncryptionContext":{{"tenant":"customer-4711","purpose":"measurement"}}}}"#
    );
    let request = signed("Encrypt", &body);
    for _ in 0..count {
        answer(&world, &request).await;
    }
}

async fn answer(world: &World, request: &Request) -> String {
    let Reply { status, body, .. } = world.answer(request).await;
    let body = String::from_utf8(body).expect("a text");
    assert_eq!(status, StatusCode::OK, "{body}");
    body
}

/// A request of the root of an account.
fn signed(operation: &str, body: &str) -> Request {
    let mut headers = HeaderMap::new();
    let target = format!("TrentService.{operation}");
    for (name, value) in [
        ("host", "localhost:8080"),
        ("content-type", "application/x-amz-json-1.1"),
        ("x-amz-target", target.as_str()),
        ("user-agent", AGENT),
    ] {
        let value = HeaderValue::from_str(value).expect("a header");
        headers.insert(name, value);
    }
    let credentials = Credentials {
        access_key_id: "111122223333",
        secret_access_key: b"test",
        session_token: None,
    };
    let (method, uri, scope) = (Method::POST, Uri::from_static("/"), ("eu-central-1", "kms"));
    let (hash, now) = (sha256(&[body.as_bytes()]), StandardClock.now());
    let signed = sign(
        &method,
        &uri,
        &mut headers,
        hash,
        &credentials,
        scope,
        now.seconds(),
    );
    signed.unwrap();
    Request {
        method,
        uri,
        headers,
        body: Bytes::copy_from_slice(body.as_bytes()),
        peer: Peer {
            address: IpAddr::from([127, 0, 0, 1]),
            channel: Channel::Clear,
        },
    }
}

/// Starts a core on threads of this process, and returns the service's end of its socket.
fn start_core() -> OwnedFd {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let pair = socketpair(family, kind, SocketFlags::CLOEXEC, None);
    let (ours, theirs) = pair.expect("a pair of sockets");
    let core = Core::new(Setup {
        random: Arc::new(SystemRandom),
        clock: Arc::new(StandardClock),
        working_memory: Box::new(NoMemory),
        key_cache_bytes: 1 << 18,
        protections: Box::new(Vec::new),
        self_tests_passed: Some(1),
    });
    // Its threads end with the process, as those of a key process do.
    let theirs: &'static OwnedFd = Box::leak(Box::new(theirs));
    let server: &'static Server<'static> =
        Box::leak(Box::new(Server::new(core, vec![theirs.as_fd()])));
    std::thread::spawn(|| server.run_lane(0, || {}));
    std::thread::spawn(|| server.run_pooled(|| {}));
    std::thread::spawn(|| server.run_slow(|| {}));
    ours
}
