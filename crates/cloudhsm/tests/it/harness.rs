//! An HSM without its process: the threads of its role run in the test. The service keeps records in memory, and may refuse to.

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
use strongroom_cloudhsm::process::HsmProcess;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::exchange::{Recipient, seal_to};
use strongroom_crypto::kdf::Argon2Block;
use strongroom_hsm::arena::Heap;
use strongroom_hsm::core::{Core, NoMemory, Setup, WorkingMemory};
use strongroom_hsm::process::Role as _;
use strongroom_hsm_api::application::{self, Role};
use strongroom_hsm_api::attribute::{self as cka, AttributeSet, Attributes};
use strongroom_hsm_api::command::{self as kms, Command, PURPOSE_UNSEAL};
use strongroom_hsm_api::control as api;
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::frame::{MESSAGE_LENGTH_MAX, ReplyFrame, RequestFrame, append_request};
use strongroom_hsm_api::status::SealKind;
use strongroom_hsm_api::wire::{List, decode, encode};
use strongroom_hsm_client::{ClientError, Cluster, Endpoint, Hsm, Identity, Trust};

pub(crate) const SECRET: [u8; 32] = [9; 32];
pub(crate) const PASSWORD: &[u8] = b"correct horse";

/// It has no arena: there is as much memory as the machine has.
pub(crate) static HEAP: Heap = Heap::new();

/// Memory of the test for Argon2id.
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

/// What a service keeps of a cluster.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    domain: Vec<u8>,
    pub(crate) cluster: Vec<u8>,
    pub(crate) records: BTreeMap<u64, Vec<u8>>,
    pub(crate) head: Vec<u8>,
    pub(crate) events: Vec<(String, u16)>,
    sequence: u64,
    /// How long it takes to store something.
    pub(crate) latency: Duration,
}

/// The service's sockets of all HSMs of a cluster.
type Members = Arc<Mutex<Vec<Arc<OwnedFd>>>>;

/// A running HSM.
pub(crate) struct Bench {
    folder: tempfile::TempDir,
    key: [u8; 32],
    pub(crate) disk: Arc<Mutex<Disk>>,
    /// Whether the disk takes what it is given.
    pub(crate) is_writable: Arc<AtomicBool>,
    members: Members,
    // Ends the lanes of the service.
    asking: Arc<OwnedFd>,
}

/// Starts an HSM for development with what a disk has.
///
/// # Errors
/// The status of the command that was refused.
pub(crate) fn start(disk: Disk) -> Result<Bench, u16> {
    start_beside(Arc::new(Mutex::new(disk)), Members::default())
}

/// Starts another HSM of a cluster.
fn start_beside(kept: Arc<Mutex<Disk>>, members: Members) -> Result<Bench, u16> {
    // Nothing changes while an HSM begins.
    let mut disk = kept.lock().unwrap();
    if disk.domain.is_empty() {
        disk.domain = make_seal();
    }
    let folder = tempfile::tempdir().unwrap();
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let pair = || socketpair(family, kind, SocketFlags::CLOEXEC, None).unwrap();
    let ((asking, asked), (changing, changed)) = (pair(), pair());
    let listener = socket_with(family, kind, SocketFlags::CLOEXEC, None).unwrap();
    bind(
        &listener,
        &SocketAddrUnix::new(folder.path().join("hsm.sock")).unwrap(),
    )
    .unwrap();
    listen(&listener, 64).unwrap();
    // As in a process: nobody closes them before it ends.
    let sockets: &'static [OwnedFd; 3] = Box::leak(Box::new([asked, changed, listener]));
    let sockets = HsmProcess::prepare(sockets.iter().map(AsFd::as_fd).collect()).unwrap();
    let hsm: &'static HsmProcess = Box::leak(Box::new(HsmProcess::begin(
        sockets,
        setup(Box::new(Memory)),
        &HEAP,
    )));
    for lane in 0..4 {
        std::thread::spawn(move || hsm.run_lane(lane, || {}));
    }
    std::thread::spawn(|| hsm.run_pooled(|| {}));
    std::thread::spawn(|| hsm.run_slow(|| {}));

    let status = ask(&asking, &api::GetStatus {})?;
    ask(&asking, &api::LoadSeal { seal: &disk.domain })?;
    let secret = seal_to(&status.exchange_key, PURPOSE_UNSEAL, &SECRET).unwrap();
    ask(&asking, &api::Unseal { secret: &secret })?;
    let opened = ask(
        &asking,
        &api::OpenCluster {
            seal: &disk.cluster,
            label: b"test",
            is_for_development: false,
        },
    )?;
    if !opened.seal.is_empty() {
        disk.cluster = opened.seal;
    }
    for (id, value) in &disk.records {
        let records = List(vec![api::StoredRecord { id: *id, value }]);
        ask(&asking, &api::LoadRecords { records })?;
    }
    ask(
        &asking,
        &api::Serve {
            head: &disk.head,
            certificate: &[],
        },
    )?;
    drop(disk);
    let asking = Arc::new(asking);
    members.lock().unwrap().push(Arc::clone(&asking));
    let is_writable = Arc::new(AtomicBool::new(true));
    let (disk, takes) = (Arc::clone(&kept), Arc::clone(&is_writable));
    let (own, others) = (Arc::clone(&asking), Arc::clone(&members));
    std::thread::spawn(move || keep_changes(&changing, &disk, &takes, (&own, &others)));
    Ok(Bench {
        folder,
        key: sha256(&[&opened.public]),
        disk: kept,
        is_writable,
        members,
        asking,
    })
}

fn keep_changes(
    changing: &OwnedFd,
    disk: &Mutex<Disk>,
    takes: &AtomicBool,
    (own, members): (&Arc<OwnedFd>, &Members),
) {
    while let Ok(changes) = ask(changing, &api::TakeChanges {}) {
        let sequence = changes.sequence;
        if !takes.load(Ordering::Relaxed) {
            ask(changing, &api::Abandon { sequence }).unwrap();
            continue;
        }
        let mut disk = disk.lock().unwrap();
        if changes.previous != disk.sequence {
            // Another HSM was faster: this one has its changes, and gives its own again.
            continue;
        }
        disk.sequence = sequence;
        #[allow(clippy::disallowed_methods, reason = "a disk takes time")]
        std::thread::sleep(disk.latency);
        for other in members.lock().unwrap().iter() {
            if !Arc::ptr_eq(own, other) {
                ask(other, &applying(&changes)).unwrap();
            }
        }
        let is_last = changes.is_zeroized;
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
        ask(changing, &api::Confirm { sequence }).unwrap();
        if is_last {
            members.lock().unwrap().retain(|one| !Arc::ptr_eq(own, one));
            return;
        }
    }
}

pub(crate) fn applying(changes: &api::Changes) -> api::Apply<'_> {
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

fn ask<'a, C: Command<'a>>(socket: &OwnedFd, command: &C) -> Result<C::Reply, u16> {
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

/// An `hsm.seal`, as the key process of the KMS makes it.
pub(crate) fn make_seal() -> Vec<u8> {
    let core = Core::new(setup(Box::new(NoMemory)));
    let ask = |command, body: &[u8]| {
        let request = RequestFrame {
            id: 1,
            session: 0,
            command,
            body,
        };
        let mut out = Vec::new();
        core.handle(&request, &mut out);
        decode::<ReplyFrame<'_>>(&out).unwrap().body.to_vec()
    };
    let status: strongroom_hsm_api::status::Status =
        decode(&ask(kms::GetStatus::NUMBER, &[])).unwrap();
    let secret = seal_to(&status.exchange_key, PURPOSE_UNSEAL, &SECRET).unwrap();
    let initialize = kms::Initialize {
        kind: SealKind::KeyFile,
        threshold: 0,
        shares: 0,
        secret: &secret,
        recipient: Recipient::generate().public(),
    };
    let pending = ask(kms::Initialize::NUMBER, &encode(&initialize));
    decode::<kms::PendingChange>(&pending).unwrap().seal
}

impl Bench {
    /// An HSM with the admin `admin` and the crypto users `alice` and `bob`, all with the same password.
    pub(crate) fn with_users() -> Self {
        let bench = start(Disk::default()).unwrap();
        let admin = bench.stranger();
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
        bench
    }

    /// Another HSM of the same cluster.
    pub(crate) fn another(&self) -> Self {
        start_beside(Arc::clone(&self.disk), Arc::clone(&self.members)).unwrap()
    }

    /// What the HSM answers its service.
    pub(crate) fn ask<'a, C: Command<'a>>(&self, command: &C) -> Result<C::Reply, u16> {
        ask(&self.asking, command)
    }

    /// An application that is not logged in.
    pub(crate) fn stranger(&self) -> Hsm {
        self.stranger_who_expects(self.key)
    }

    /// One that knows another HSM.
    pub(crate) fn stranger_who_expects(&self, key: [u8; 32]) -> Hsm {
        connect_to(vec![Endpoint::Socket(self.socket())], key)
    }

    /// One that looks for the HSM at these endpoints.
    pub(crate) fn stranger_at(&self, endpoints: Vec<Endpoint>) -> Hsm {
        connect_to(endpoints, self.key)
    }

    /// One that shows a certificate where it is asked.
    pub(crate) fn stranger_with(&self, identity: Identity) -> Hsm {
        let endpoints = vec![Endpoint::Socket(self.socket())];
        Hsm::new(&Cluster {
            identity: Some(identity),
            ..cluster(endpoints, self.key)
        })
        .unwrap()
    }

    /// Where the HSM listens.
    pub(crate) fn socket(&self) -> PathBuf {
        self.folder.path().join("hsm.sock")
    }

    /// Whether the HSM ends a connection that begins with `bytes`.
    pub(crate) fn is_cut_off_after(&self, bytes: &[u8]) -> bool {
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

    /// An application of a crypto user.
    pub(crate) fn application(&self, user: &str) -> Hsm {
        let application = self.stranger();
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
        id: None,
        endpoints,
        trust: Trust::PinnedKey(key),
        identity: None,
        availability_check: false,
    }
}

/// A template, of flags, numbers and bytes.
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

/// A new AES key that lasts.
pub(crate) fn make_aes(hsm: &Hsm, template: Template) -> application::Object {
    let template = template.number(cka::VALUE_LEN, 32).encode();
    hsm.call(&application::GenerateKey {
        mechanism: strongroom_hsm_api::mechanism::AES_KEY_GEN,
        parameter: strongroom_hsm_api::mechanism::Parameter::None,
        template: Attributes::from_encoded(&template),
    })
    .unwrap()
}

pub(crate) fn refused<T>(refusal: ErrorCode) -> Result<T, ClientError> {
    Err(ClientError::Refused(refusal))
}

/// The error of a call, or a failure of the test.
pub(crate) fn refusal<T>(outcome: Result<T, ClientError>) -> ErrorCode {
    match outcome.err() {
        Some(ClientError::Refused(refusal)) => refusal,
        other => unreachable!("not refused, but {other:?}"),
    }
}
