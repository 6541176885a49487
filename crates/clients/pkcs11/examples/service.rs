//! A minimal host for one HSM, for tests and for trying out PKCS#11 programs. Never ship it.
//!
//! `service FOLDER [PROGRAM]` starts a development HSM, stores its records in FOLDER and writes the
//! library's configuration there. It exits when standard input is closed. The HSM process runs
//! PROGRAM, or this program again.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test program: its failure is the test's failure"
)]

use std::fs;
use std::io::{IoSlice, Read};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::process::{Child, Command as Program, Stdio};
use std::sync::{Arc, OnceLock};

use rustix::net::{
    AddressFamily, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketAddrUnix,
    SocketFlags, SocketType, bind, listen, recv, send, sendmsg, socket_with, socketpair,
};
use strongroom_base::env::{SystemClock, SystemRandom};
use strongroom_base::hex;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::exchange::{Recipient, seal_to};
use strongroom_hsm::process::HsmProcess;
use strongroom_hsm_client::{Configuration, Hsm};
use strongroom_key_process::arena::Heap;
use strongroom_key_process::channels::Channels;
use strongroom_key_process::engine::{KeyEngine, NoMemory, Setup};
use strongroom_key_process::process::{self, Start};
use strongroom_key_protocol::application::{Activate, CreateUser, Role};
use strongroom_key_protocol::command::{self as kms, Command, PURPOSE_UNSEAL, UnsealOutcome};
use strongroom_key_protocol::control as api;
use strongroom_key_protocol::frame::{
    MESSAGE_LENGTH_MAX, ReplyFrame, RequestFrame, append_request,
};
use strongroom_key_protocol::launch::SecretMemory;
use strongroom_key_protocol::mode::Mode;
use strongroom_key_protocol::status::SealKind;
use strongroom_key_protocol::wire::{List, decode, encode};

/// Becomes the secret arena when this program runs as the HSM.
#[global_allocator]
static HEAP: Heap = Heap::new();

static CHANNEL: OnceLock<std::io::Stdin> = OnceLock::new();

/// The unseal secret.
const KEY_FILE: [u8; 32] = [9; 32];
const ADMIN_PASSWORD: &[u8] = b"admin-password";
const USER_PASSWORD: &[u8] = b"1234";

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    match arguments.as_slice() {
        [_, first, count, role] if first == "hsm" && role == "partition" => {
            run_hsm(count.parse().unwrap())
        }
        [_, folder] => serve(Path::new(folder), &std::env::current_exe().unwrap()),
        [_, folder, program] => serve(Path::new(folder), Path::new(program)),
        _ => panic!("usage: service FOLDER [PROGRAM]"),
    }
}

fn run_hsm(count: usize) {
    let first = CHANNEL.get_or_init(std::io::stdin).as_fd();
    let channels = Channels::receive(first, count).unwrap();
    let Err(error) = process::run::<HsmProcess>(Start {
        secret_memory: SecretMemory::Preferred,
        heap: &HEAP,
        channels,
    });
    panic!("{error:?}");
}

fn serve(folder: &Path, program: &Path) {
    fs::create_dir_all(folder.join("records")).unwrap();
    let seal = read_or_create(&folder.join("hsm.seal"), create_seal);
    let socket = folder.join("hsm.sock");
    let _absent = fs::remove_file(&socket);
    let (mut child, control, change_socket) = start(program, &socket);

    let status = call(&control, &api::GetStatus {});
    call(&control, &api::LoadSeal { seal: &seal });
    let secret = seal_to(&status.exchange_key, PURPOSE_UNSEAL, &KEY_FILE).unwrap();
    let progress = call(&control, &api::Unseal { secret: &secret });
    assert_eq!(progress.outcome, UnsealOutcome::Opened);
    let path = folder.join("cluster.seal");
    let opened = call(
        &control,
        &api::OpenCluster {
            seal: &fs::read(&path).unwrap_or_default(),
            label: b"development",
            token_label: b"development",
            created: 0,
            is_for_development: true,
            mode: Mode::Unrestricted,
        },
    );
    if !opened.seal.is_empty() {
        fs::write(&path, &opened.seal).unwrap();
    }
    load_records(folder, &control);
    let head = fs::read(folder.join("head")).unwrap_or_default();
    let certificate = &[];
    call(
        &control,
        &api::Serve {
            head: &head,
            certificate,
        },
    );

    let key = hex::encode(&sha256(&[&opened.public]));
    let configuration =
        format!("[[cluster]]\nname = \"development\"\nsocket = \"hsm.sock\"\nkey = \"{key}\"\n");
    let file = folder.join("pkcs11.toml");
    fs::write(&file, configuration).unwrap();
    let records = folder.to_owned();
    std::thread::spawn(move || store_changes(&records, &change_socket));
    create_users(&file);

    println!("export STRONGROOM_PKCS11={}", file.display());
    let _exited = std::io::stdin().read_to_end(&mut Vec::new());
    drop(control);
    let _exited = child.wait();
}

/// Reads a file, or creates it with the result of `create`.
fn read_or_create(path: &PathBuf, create: impl FnOnce() -> Vec<u8>) -> Vec<u8> {
    fs::read(path).unwrap_or_else(|_| {
        let content = create();
        fs::write(path, &content).unwrap();
        content
    })
}

/// Creates an `hsm.seal` as the KMS key process does.
fn create_seal() -> Vec<u8> {
    let engine = KeyEngine::new(Setup {
        random: Arc::new(SystemRandom),
        clock: Arc::new(SystemClock),
        working_memory: Box::new(NoMemory),
        key_cache_bytes: 1 << 18,
        protections: Box::new(Vec::new),
        self_tests_passed: Some(1),
    });
    let execute = |number, body: &[u8]| {
        let request = RequestFrame {
            id: 1,
            session: 0,
            command: number,
            body,
        };
        let mut out = Vec::new();
        engine.handle(&request, &mut out);
        decode::<ReplyFrame<'_>>(&out).unwrap().body.to_vec()
    };
    let status: strongroom_key_protocol::status::Status =
        decode(&execute(kms::GetStatus::NUMBER, &[])).unwrap();
    let secret = seal_to(&status.exchange_key, PURPOSE_UNSEAL, &KEY_FILE).unwrap();
    let initialize = kms::Initialize {
        kind: SealKind::KeyFile,
        threshold: 0,
        shares: 0,
        secret: &secret,
        recipient: Recipient::generate().public(),
    };
    let pending = execute(kms::Initialize::NUMBER, &encode(&initialize));
    decode::<kms::PendingChange>(&pending).unwrap().seal
}

/// Starts the HSM. Its standard input is the control socket, over which it receives the change
/// socket and the listener.
fn start(program: &Path, path: &Path) -> (Child, OwnedFd, OwnedFd) {
    let (family, kind) = (AddressFamily::UNIX, SocketType::SEQPACKET);
    let pair = || socketpair(family, kind, SocketFlags::CLOEXEC, None).unwrap();
    let ((control, hsm_control), (change_socket, hsm_change_socket)) = (pair(), pair());
    let listener = socket_with(family, kind, SocketFlags::CLOEXEC, None).unwrap();
    bind(&listener, &SocketAddrUnix::new(path).unwrap()).unwrap();
    listen(&listener, 64).unwrap();
    let child = Program::new(program)
        .args(["hsm", "3", "partition"])
        .env_clear()
        .stdin(Stdio::from(hsm_control))
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let sockets = [hsm_change_socket.as_fd(), listener.as_fd()];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    assert!(ancillary.push(SendAncillaryMessage::ScmRights(&sockets)));
    let payload = [IoSlice::new(&[0])];
    sendmsg(&control, &payload, &mut ancillary, SendFlags::empty()).unwrap();
    (child, control, change_socket)
}

fn call<'a, C: Command<'a>>(socket: &OwnedFd, command: &C) -> C::Reply {
    let mut message = Vec::new();
    append_request(&mut message, 1, 0, C::NUMBER, |out| {
        strongroom_key_protocol::wire::Field::write(command, out);
    });
    send(socket, &message, SendFlags::NOSIGNAL).unwrap();
    let mut reply = vec![0; MESSAGE_LENGTH_MAX];
    let received = recv(socket, reply.as_mut_slice(), RecvFlags::empty());
    let length = received.map_or(0, |(_, length)| length);
    if length == 0 {
        // The HSM has exited.
        std::process::exit(1);
    }
    reply.truncate(length);
    let frame: ReplyFrame<'_> = decode(&reply).unwrap();
    assert_eq!(frame.status, 0, "command {}", C::NUMBER);
    decode(frame.body).unwrap()
}

fn load_records(folder: &Path, control: &OwnedFd) {
    for file in fs::read_dir(folder.join("records")).unwrap() {
        let file = file.unwrap();
        let name = file.file_name();
        let id = u64::from_str_radix(name.to_str().unwrap(), 16).unwrap();
        let value = fs::read(file.path()).unwrap();
        let records = List(vec![api::StoredRecord { id, value: &value }]);
        call(control, &api::LoadRecords { records });
    }
}

fn store_changes(folder: &Path, change_socket: &OwnedFd) {
    let record = |id: u64| folder.join("records").join(format!("{id:016x}"));
    loop {
        let changes = call(change_socket, &api::TakeChanges {});
        for written in &changes.records.0 {
            fs::write(record(written.id), &written.value).unwrap();
        }
        for deleted in &changes.deleted.0 {
            fs::remove_file(record(*deleted)).unwrap();
        }
        fs::write(folder.join("head"), &changes.head).unwrap();
        let sequence = changes.sequence;
        call(change_socket, &api::Confirm { sequence });
    }
}

/// Activates the cluster and creates the crypto user, as a development server does.
fn create_users(file: &Path) {
    let configuration = Configuration::read(file).unwrap();
    let hsm = Hsm::new(configuration.clusters.first().unwrap()).unwrap();
    if hsm.greet().unwrap().is_activated {
        return;
    }
    hsm.call(&Activate {
        password: ADMIN_PASSWORD,
    })
    .unwrap();
    hsm.log_in(Role::Admin, "admin", ADMIN_PASSWORD).unwrap();
    hsm.call(&CreateUser {
        role: Role::CryptoUser,
        name: b"user",
        password: USER_PASSWORD,
    })
    .unwrap();
    hsm.log_out().unwrap();
}
