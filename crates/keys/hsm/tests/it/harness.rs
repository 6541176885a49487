//! Runs an HSM's threads inside the test process, with a service that keeps records in memory and
//! can fail to store them.

use std::collections::BTreeMap;
use std::os::fd::{AsFd, OwnedFd};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::io::Errno;
use rustix::net::sockopt::{Timeout, set_socket_timeout};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, bind, connect,
    listen, recv, send, socket_with, socketpair,
};
use strongroom_base::env::{SystemClock, SystemRandom};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::exchange::{Recipient, seal_to};
use strongroom_crypto::kdf::Argon2Block;
use strongroom_hsm::process::HsmProcess;
use strongroom_hsm_client::{ClientError, Cluster, Endpoint, Hsm, Identity, Trust};
use strongroom_key_process::arena::Heap;
use strongroom_key_process::engine::{KeyEngine, NoMemory, Setup, WorkingMemory};
use strongroom_key_process::process::Role as _;
use strongroom_key_protocol::application::{self, Role};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes};
use strongroom_key_protocol::command::{self as kms, Command, PURPOSE_UNSEAL};
use strongroom_key_protocol::control as api;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::frame::{
    MESSAGE_LENGTH_MAX, ReplyFrame, RequestFrame, append_request,
};
use strongroom_key_protocol::mode::Mode;
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::{List, decode, encode};

pub(crate) const SECRET: [u8; 32] = [9; 32];
pub(crate) const PASSWORD: &[u8] = b"correct horse";

/// A heap without an arena, so memory is unlimited.
pub(crate) static HEAP: Heap = Heap::new();

/// Working memory for Argon2id.
pub(crate) struct Memory;

impl WorkingMemory for Memory {
    fn lend(&mut self, kib: u32, work: &mut dyn FnMut(&mut [Argon2Block])) -> bool {
        work(&mut vec![
            Argon2Block::default();
            usize::try_from(kib).unwrap()
        ]);
        true
    }

    fn give_back(&mut self) {}
}

pub(crate) fn setup(working_memory: Box<dyn WorkingMemory>) -> Setup {
    Setup {
        random: Arc::new(SystemRandom),
        clock: Arc::new(SystemClock),
        working_memory,
        key_cache_bytes: 1 << 20,
        protections: Box::new(Vec::new),
        self_tests_passed: Some(1),
    }
}

/// The state that the service stores for a cluster.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    domain: Vec<u8>,
    pub(crate) cluster: Vec<u8>,
    pub(crate) records: BTreeMap<u64, Vec<u8>>,
    pub(crate) head: Vec<u8>,
    pub(crate) events: Vec<(String, u16)>,
    pub(crate) sequence: u64,
    /// The mode that the service asks for, instead of [`Mode::Unrestricted`].
    pub(crate) mode: Option<Mode>,
    /// Whether transactions are only committed, so that a test must release them.
    pub(crate) holds_replies: bool,
    /// The duration of each commit.
    pub(crate) latency: Duration,
    /// The heap of the HSMs that start from this state, instead of [`HEAP`].
    pub(crate) heap: Option<&'static Heap>,
}

/// The control sockets of all HSMs in a cluster.
type Members = Arc<Mutex<Vec<Arc<OwnedFd>>>>;

/// A running HSM.
pub(crate) struct Harness {
    folder: tempfile::TempDir,
    key: [u8; 32],
    pub(crate) disk: Arc<Mutex<Disk>>,
    /// Whether commits succeed.
    pub(crate) is_writable: Arc<AtomicBool>,
    members: Members,
    // Closing this socket ends the HSM's control lanes.
    control: Arc<OwnedFd>,
}

/// Starts an HSM from the contents of `disk`.
///
/// # Errors
/// The status of the control command that failed.
pub(crate) fn start(disk: Disk) -> Result<Harness, u16> {
    start_member(Arc::new(Mutex::new(disk)), Members::default())
}

/// Starts an HSM as a member of a cluster.
fn start_member(shared_disk: Arc<Mutex<Disk>>, members: Members) -> Result<Harness, u16> {
    // Block commits while the HSM loads.
    let mut disk = shared_disk.lock().unwrap();
    if disk.domain.is_empty() {
        disk.domain = create_seal();
    }
    let folder = tempfile::tempdir().unwrap();
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let pair = || socketpair(family, kind, SocketFlags::CLOEXEC, None).unwrap();
    let ((control, control_peer), (commits, commits_peer)) = (pair(), pair());
    let listener = socket_with(family, kind, SocketFlags::CLOEXEC, None).unwrap();
    bind(
        &listener,
        &SocketAddrUnix::new(folder.path().join("hsm.sock")).unwrap(),
    )
    .unwrap();
    listen(&listener, 64).unwrap();
    // As in a real process, the sockets stay open until exit.
    let sockets: &'static [OwnedFd; 3] =
        Box::leak(Box::new([control_peer, commits_peer, listener]));
    let sockets = HsmProcess::prepare(sockets.iter().map(AsFd::as_fd).collect()).unwrap();
    let hsm: &'static HsmProcess = Box::leak(Box::new(HsmProcess::begin(
        sockets,
        setup(Box::new(Memory)),
        disk.heap.unwrap_or(&HEAP),
    )));
    for lane in 0..4 {
        std::thread::spawn(move || hsm.run_lane(lane, || {}));
    }
    std::thread::spawn(|| hsm.run_pooled(|| {}));
    std::thread::spawn(|| hsm.run_slow(|| {}));

    let status = send_control(&control, &api::GetStatus {})?;
    send_control(&control, &api::LoadSeal { seal: &disk.domain })?;
    let secret = seal_to(&status.exchange_key, PURPOSE_UNSEAL, &SECRET).unwrap();
    send_control(&control, &api::Unseal { secret: &secret })?;
    let opened = send_control(
        &control,
        &api::OpenCluster {
            seal: &disk.cluster,
            label: b"test",
            token_label: b"test",
            created: 0,
            is_for_development: false,
            mode: disk.mode.unwrap_or(Mode::Unrestricted),
        },
    )?;
    if !opened.seal.is_empty() {
        disk.cluster = opened.seal;
    }
    for (id, value) in &disk.records {
        let records = List(vec![api::StoredRecord { id: *id, value }]);
        send_control(&control, &api::LoadRecords { records })?;
    }
    send_control(
        &control,
        &api::Serve {
            head: &disk.head,
            certificate: &[],
        },
    )?;
    drop(disk);
    let control = Arc::new(control);
    members.lock().unwrap().push(Arc::clone(&control));
    let is_writable = Arc::new(AtomicBool::new(true));
    let (disk, writable) = (Arc::clone(&shared_disk), Arc::clone(&is_writable));
    let (own, others) = (Arc::clone(&control), Arc::clone(&members));
    std::thread::spawn(move || store_changes(&commits, &disk, &writable, (&own, &others)));
    Ok(Harness {
        folder,
        key: sha256(&[&opened.public]),
        disk: shared_disk,
        is_writable,
        members,
        control,
    })
}

fn store_changes(
    commits: &OwnedFd,
    disk: &Mutex<Disk>,
    writable: &AtomicBool,
    (own, members): (&Arc<OwnedFd>, &Members),
) {
    while let Ok(changes) = send_control(commits, &api::TakeChanges {}) {
        let sequence = changes.sequence;
        if !writable.load(Ordering::Relaxed) {
            send_control(commits, &api::Abandon { sequence }).unwrap();
            continue;
        }
        let mut disk = disk.lock().unwrap();
        if changes.previous != disk.sequence {
            // Another HSM committed first. This one has applied that transaction and will offer its
            // own again.
            continue;
        }
        disk.sequence = sequence;
        #[allow(clippy::disallowed_methods, reason = "simulates disk latency")]
        std::thread::sleep(disk.latency);
        for other in members.lock().unwrap().iter() {
            if !Arc::ptr_eq(own, other) {
                send_control(other, &to_apply(&changes)).unwrap();
            }
        }
        let is_zeroization = changes.is_zeroized;
        for record in changes.records.0 {
            disk.records.insert(record.id, record.value);
        }
        for id in &changes.deleted.0 {
            assert!(disk.records.remove(id).is_some());
        }
        disk.head = changes.head;
        let events = changes.events.0.into_iter();
        disk.events
            .extend(events.map(|event| (event.operation, event.outcome)));
        match disk.holds_replies {
            true => send_control(commits, &api::Commit { sequence }).unwrap(),
            false => send_control(commits, &api::Confirm { sequence }).unwrap(),
        }
        if is_zeroization {
            members
                .lock()
                .unwrap()
                .retain(|member| !Arc::ptr_eq(own, member));
            return;
        }
    }
}

pub(crate) fn to_apply(changes: &api::Changes) -> api::Apply<'_> {
    let records = changes.records.0.iter().map(|record| api::StoredRecord {
        id: record.id,
        value: &record.value,
    });
    api::Apply {
        sequence: changes.sequence,
        records: List(records.collect()),
        deleted: List(changes.deleted.0.clone()),
        head: &changes.head,
    }
}

fn send_control<'a, C: Command<'a>>(socket: &OwnedFd, command: &C) -> Result<C::Reply, u16> {
    let mut message = Vec::new();
    append_request(&mut message, 1, 0, C::NUMBER, |out| command.write(out));
    send(socket, &message, SendFlags::NOSIGNAL).unwrap();
    let mut reply = vec![0; MESSAGE_LENGTH_MAX];
    let (_, length) = recv(socket, reply.as_mut_slice(), RecvFlags::empty()).unwrap();
    let frame: ReplyFrame<'_> = decode(&reply[..length]).unwrap();
    match frame.status {
        0 => Ok(decode(frame.body).unwrap()),
        refused => Err(refused),
    }
}

/// Creates an `hsm.seal` with the KMS key process.
pub(crate) fn create_seal() -> Vec<u8> {
    let engine = KeyEngine::new(setup(Box::new(NoMemory)));
    let send_control = |command, body: &[u8]| {
        let request = RequestFrame {
            id: 1,
            session: 0,
            command,
            body,
        };
        let mut out = Vec::new();
        engine.handle(&request, &mut out);
        decode::<ReplyFrame<'_>>(&out).unwrap().body.to_vec()
    };
    let status: strongroom_key_protocol::status::Status =
        decode(&send_control(kms::GetStatus::NUMBER, &[])).unwrap();
    let secret = seal_to(&status.exchange_key, PURPOSE_UNSEAL, &SECRET).unwrap();
    let initialize = kms::Initialize {
        kind: SealKind::KeyFile,
        threshold: 0,
        shares: 0,
        secret: &secret,
        recipient: Recipient::generate().public(),
    };
    let pending = send_control(kms::Initialize::NUMBER, &encode(&initialize));
    decode::<kms::PendingChange>(&pending).unwrap().seal
}

impl Harness {
    /// Starts an HSM with the admin `admin` and the crypto users `alice` and `bob`, who all have
    /// the same password.
    pub(crate) fn with_users() -> Self {
        let harness = start(Disk::default()).unwrap();
        let admin = harness.client();
        let password = PASSWORD;
        admin.call(&application::Activate { password }).unwrap();
        admin.log_in(Role::Admin, "admin", password).unwrap();
        for name in [b"alice".as_slice(), b"bob"] {
            let role = Role::CryptoUser;
            admin
                .call(&application::CreateUser {
                    role,
                    name,
                    password,
                })
                .unwrap();
        }
        harness
    }

    /// Starts another HSM of the same cluster.
    pub(crate) fn another(&self) -> Self {
        start_member(Arc::clone(&self.disk), Arc::clone(&self.members)).unwrap()
    }

    /// Sends a control command.
    pub(crate) fn send_control<'a, C: Command<'a>>(&self, command: &C) -> Result<C::Reply, u16> {
        send_control(&self.control, command)
    }

    /// Returns a client that is not logged in.
    pub(crate) fn client(&self) -> Hsm {
        self.client_pinning(self.key)
    }

    /// Returns a client that pins `key`.
    pub(crate) fn client_pinning(&self, key: [u8; 32]) -> Hsm {
        connect_to(vec![Endpoint::Socket(self.socket())], key)
    }

    /// Returns a client that connects to `endpoints`.
    pub(crate) fn client_at(&self, endpoints: Vec<Endpoint>) -> Hsm {
        connect_to(endpoints, self.key)
    }

    /// Returns a client with a certificate.
    pub(crate) fn client_with(&self, identity: Identity) -> Hsm {
        let endpoints = vec![Endpoint::Socket(self.socket())];
        Hsm::new(&Cluster {
            identity: Some(identity),
            ..cluster(endpoints, self.key)
        })
        .unwrap()
    }

    /// Returns the path of the HSM's socket.
    pub(crate) fn socket(&self) -> PathBuf {
        self.folder.path().join("hsm.sock")
    }

    /// Whether the HSM closes a connection that starts with `bytes`.
    pub(crate) fn disconnects_after(&self, bytes: &[u8]) -> bool {
        let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
        let socket = socket_with(family, kind, SocketFlags::CLOEXEC, None).unwrap();
        let address = SocketAddrUnix::new(self.folder.path().join("hsm.sock")).unwrap();
        connect(&socket, &address).unwrap();
        send(&socket, bytes, SendFlags::NOSIGNAL).unwrap();
        set_socket_timeout(&socket, Timeout::Recv, Some(Duration::from_secs(20))).unwrap();
        let mut alert = [0; 64];
        loop {
            match recv(&socket, &mut alert, RecvFlags::empty()) {
                Ok((_, 0)) | Err(Errno::CONNRESET) => return true,
                Ok(_) => {}
                Err(_) => return false,
            }
        }
    }

    /// Returns a client that is logged in as a crypto user.
    pub(crate) fn application(&self, user: &str) -> Hsm {
        let application = self.client();
        let logged_in = application.log_in(Role::CryptoUser, user, PASSWORD);
        logged_in.unwrap();
        application
    }
}

fn connect_to(endpoints: Vec<Endpoint>, key: [u8; 32]) -> Hsm {
    Hsm::new(&cluster(endpoints, key)).unwrap()
}

fn cluster(endpoints: Vec<Endpoint>, key: [u8; 32]) -> Cluster {
    Cluster {
        name: "test".to_owned(),
        slot: 0,
        id: None,
        endpoints,
        trust: Trust::PinnedKey(key),
        identity: None,
        label: strongroom_hsm_client::TokenLabel::default(),
        availability_check: false,
    }
}

/// A builder for templates.
pub(crate) struct Template(AttributeSet);

impl Template {
    pub(crate) fn new() -> Self {
        Self(AttributeSet::default())
    }

    pub(crate) fn flag(mut self, number: u32, value: bool) -> Self {
        self.0.set_flag(number, value);
        self
    }

    pub(crate) fn number(mut self, number: u32, value: u64) -> Self {
        self.0.set_number(number, value);
        self
    }

    pub(crate) fn bytes(mut self, number: u32, value: &[u8]) -> Self {
        self.0.set(number, value);
        self
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        self.0.encode()
    }
}

/// Generates an AES-256 key.
pub(crate) fn generate_aes(hsm: &Hsm, template: Template) -> application::Object {
    let template = template.number(cka::VALUE_LEN, 32).encode();
    hsm.call(&application::GenerateKey {
        mechanism: strongroom_key_protocol::mechanism::AES_KEY_GEN,
        parameter: strongroom_key_protocol::mechanism::Parameter::None,
        template: Attributes::from_encoded(&template),
    })
    .unwrap()
}

pub(crate) fn fails_with<T>(error: ErrorCode) -> Result<T, ClientError> {
    Err(ClientError::Refused(error))
}

/// Returns the HSM's error code, and panics on any other outcome.
pub(crate) fn error_code<T>(outcome: Result<T, ClientError>) -> ErrorCode {
    match outcome.err() {
        Some(ClientError::Refused(error)) => error,
        other => unreachable!("expected an HSM error, got {other:?}"),
    }
}
