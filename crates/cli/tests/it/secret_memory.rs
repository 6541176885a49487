//! Real servers under the default limit of 8 MiB, on this machine's kernel and on one without
//! secret memory. The unit tests of the key process simulate both kinds of accounting.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rustix::net::{AddressFamily, SendFlags, SocketAddrUnix, SocketType, connect, send, socket};
use rustix::process::geteuid;
use serde_json::{Value, json};
use strongroom_hsm_client::{ClientError, Hsm};
use strongroom_key_process::arena::{Arena, Kernel, Source};
use strongroom_key_protocol::application::{CreateObject, DestroyObject};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_testkit::{
    Process, Program, Server, base64, now, skip_without, with_own_secret_memory,
};

use crate::children::{child, log_in, status};
use crate::seal::{Made, PASSPHRASE};
use crate::{program, scratch};

const REQUIRE: &str = "--require-secret-memory";

/// The program with the default limit, and without the capabilities that lift it.
fn with_default_limit() -> Program {
    program().under(&default_limit())
}

fn default_limit() -> Vec<&'static str> {
    let mut words = vec!["prlimit", "--memlock=8388608"];
    if geteuid().is_root() {
        words.extend(["setpriv", "--bounding-set=-ipc_lock,-sys_resource"]);
    }
    words
}

fn without_secret_memory(folder: &Path) -> Program {
    let strace =
        "strace -D -f --seccomp-bpf -e trace=memfd_secret -e inject=memfd_secret:error=ENOSYS -o";
    let trace = folder.join("trace");
    let mut words = default_limit();
    words.extend(strace.split(' ').chain(trace.to_str()));
    program().under(&words)
}

fn holds(process: &Value, protection: &str) -> bool {
    let mut protections = process["protections"].as_array().unwrap().iter();
    protections.find(|pair| pair[0] == protection).unwrap()[1] == true
}

/// Compares the reported protection with the mappings of the process, which only root can read.
fn assert_truthful(reported: &Value, process: Process) {
    assert!(holds(reported, "never-swapped"));
    if geteuid().is_root() {
        let maps = fs::read_to_string(format!("/proc/{}/maps", process.id())).unwrap();
        assert_eq!(
            holds(reported, "root-keys-secret"),
            maps.contains("/secretmem")
        );
    }
}

fn assert_round_trip(server: &Server) {
    let mut client = server.client();
    let input = json!({"KeyId": client.create_key(), "Plaintext": base64(b"a secret")});
    let blob = &client.ok("Encrypt", &input)["CiphertextBlob"];
    let decrypted = client.ok("Decrypt", &json!({"CiphertextBlob": blob}));
    assert_eq!(decrypted["Plaintext"], input["Plaintext"]);
}

#[test]
fn twenty_servers_of_one_user_each_serve_an_hsm_login() {
    let program = with_default_limit();
    let folders: Vec<_> = (0..20).map(|_| scratch()).collect();
    let servers: Vec<_> = with_own_secret_memory(|| {
        folders
            .iter()
            .map(|(_, data)| (Server::dev(&program, data), log_in(data)))
            .collect()
    });
    for ((server, _session), (_, data)) in servers.iter().zip(&folders) {
        assert_round_trip(server);
        program
            .run(["domain", "rotate", "--data", data.to_str().unwrap()])
            .succeeded();
        let status = status(data);
        assert_eq!(status["key_process"]["failures"], 0, "{status}");
        assert_eq!(status["hsms"][0]["failures"], 0, "{status}");
        assert_truthful(&status, child(server, "keys"));
        assert_truthful(&status["hsms"][0], child(server, "partition"));
    }
}

#[test]
fn a_passphrase_unseals_under_the_default_limit() {
    let made = Made::new(&[]);
    let server = Server::serve(&with_default_limit(), &made.path("c.toml"));
    made.unseal("not the passphrase").failed();
    made.unseal(PASSPHRASE).succeeded();
    made.client(&server).create_key();
    let status = made.status();
    assert_eq!(status["key_process"]["failures"], 0);
    assert!(!holds(&status, "full-memory: 8 of 112 MiB"));
}

#[test]
fn without_secret_memory_a_server_works_and_reports_it() {
    if skip_without("strace") {
        return;
    }
    let (folder, data) = scratch();
    let server = Server::dev(&without_secret_memory(folder.path()), &data);
    let _session = log_in(&data);
    assert_round_trip(&server);
    let status = status(&data);
    for process in [&status, &status["hsms"][0]] {
        assert!(!holds(process, "secret-memory") && !holds(process, "root-keys-secret"));
        assert!(holds(process, "never-swapped"));
    }
}

#[test]
fn every_command_that_holds_keys_honours_the_requirement() {
    if skip_without("strace") {
        return;
    }
    let made = Made::new(&[]);
    let program = without_secret_memory(&made.path("")).within(&made.path(""));
    for name in ["data", "new"] {
        let config =
            format!("data = '{name}'\nlisten = '127.0.0.1:0'\nrequire_secret_memory = true");
        fs::write(made.path(&format!("{name}.toml")), config).unwrap();
    }
    for error in [
        Server::try_serve(&program, &made.path("data.toml"))
            .err()
            .unwrap()
            .stderr,
        Server::try_dev_with(&program, &made.path("dev"), &[REQUIRE])
            .err()
            .unwrap()
            .stderr,
        program
            .run([
                "init",
                "--config",
                "new.toml",
                "--passphrase-file",
                "passphrase",
            ])
            .failed(),
    ] {
        assert!(error.contains("memfd_secret failed"), "{error}");
        assert!(
            error.contains("exited with status 4: `require_secret_memory`"),
            "{error}"
        );
    }
    assert!(!made.path("new").exists());
}

#[test]
fn a_server_that_requires_secret_memory_has_it_or_does_not_start() {
    let ((_folder, data), program) = (scratch(), with_default_limit());
    match with_own_secret_memory(|| Server::try_dev_with(&program, &data, &[REQUIRE])) {
        Ok(server) => {
            assert_round_trip(&server);
            assert!(holds(&status(&data), "secret-memory"));
            assert_truthful(&status(&data), server.key_process());
        }
        Err(ending) => {
            assert!(ending.stderr.contains("exited with status 4"), "{ending:?}");
            // Without root, other tests may hold the user's secret memory.
            assert!(
                !geteuid().is_root() || Source::Secretmem.map_secret(4096).is_err(),
                "{ending:?}"
            );
        }
    }
}

/// Creates session objects of `bytes` each until the HSM is full, and returns their handles.
fn fill(hsm: &Hsm, bytes: usize) -> Vec<u64> {
    let mut set = AttributeSet::default();
    set.set_number(cka::CLASS, class::DATA);
    set.set(cka::VALUE, vec![7; bytes]);
    let encoded = set.encode();
    let create = || match hsm.call(&CreateObject {
        template: Attributes::from_encoded(&encoded),
    }) {
        Ok(object) => Some(object.handle),
        Err(ClientError::Refused(ErrorCode::DeviceMemory)) => None,
        Err(failure) => panic!("{failure}"),
    };
    std::iter::from_fn(create).collect()
}

#[test]
fn an_hsm_keeps_its_capacity_when_another_process_takes_the_secret_memory() {
    let ((_folder, data), program) = (scratch(), with_default_limit());
    let (_server, hsm, taken) = with_own_secret_memory(|| {
        let (server, hsm) = (Server::dev(&program, &data), log_in(&data));
        let take = |_| Arena::secret_only(&Source::Secretmem, 0, 2 << 20).ok();
        (server, hsm, (0..4).map_while(take).collect::<Vec<_>>())
    });
    let before = status(&data)["hsms"][0].take();
    assert!(fill(&hsm, 15_000).len() > 150);
    let after = status(&data)["hsms"][0].take();
    assert_eq!(after["failures"], 0);
    assert_eq!(
        holds(&after, "root-keys-secret"),
        holds(&before, "root-keys-secret")
    );
    // A kernel with a per-user limit has less than 2 MiB left after the server's start.
    if geteuid().is_root() && taken.len() < 2 {
        assert!(!holds(&after, "secret-memory"));
    }
}

#[test]
fn a_fragmented_arena_refuses_objects_and_recovers() {
    if skip_without("strace") {
        return;
    }
    let (folder, data) = scratch();
    let _server = Server::dev(&without_secret_memory(folder.path()), &data);
    let hsm = log_in(&data);
    let mut kept = Vec::new();
    for bytes in [3_000, 7_000, 15_000, 30_000] {
        for pair in fill(&hsm, bytes).chunks(2) {
            hsm.call(&DestroyObject { object: pair[0] }).unwrap();
            kept.extend_from_slice(&pair[1..]);
        }
    }
    for object in kept {
        hsm.call(&DestroyObject { object }).unwrap();
    }
    assert!(fill(&hsm, 30_000).len() > 70);
    // A full HSM still accepts users, who can then delete objects.
    fill(&hsm, 100);
    log_in(&data);
    assert_eq!(status(&data)["hsms"][0]["failures"], 0);
}

#[test]
fn incomplete_tls_records_do_not_exhaust_an_hsm() {
    if skip_without("strace") {
        return;
    }
    let (folder, data) = scratch();
    let _server = Server::dev(&without_secret_memory(folder.path()), &data);
    let hsm = log_in(&data);
    let address = SocketAddrUnix::new(data.join("hsm.sock")).unwrap();
    let open = |_| {
        let client = socket(AddressFamily::UNIX, SocketType::SEQPACKET, None).unwrap();
        connect(&client, &address).unwrap();
        client
    };
    let (start, greeting_timeout) = (now(), Duration::from_secs(10));
    let clients: Vec<_> = (0..500).map(open).collect();
    // Connections are accepted in order, so the HSM has all the others after this one.
    log_in(&data);
    let record = [[0x16, 3, 1, 0x40, 0].as_slice(), &[0; 16_000]].concat();
    for client in &clients {
        let sent = send(client, &record, SendFlags::NOSIGNAL);
        // On a busy machine, the HSM closes the last ones for not greeting it in time.
        assert!(
            sent.is_ok() || now().since(start) >= greeting_timeout,
            "{sent:?}"
        );
        let answer = hsm.call(&DestroyObject { object: u64::MAX });
        assert!(matches!(
            answer,
            Err(ClientError::Refused(ErrorCode::ObjectHandleInvalid))
        ));
    }
    assert_eq!(status(&data)["hsms"][0]["failures"], 0);
}
