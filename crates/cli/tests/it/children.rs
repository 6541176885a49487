//! When a child of the server dies, the log, the command's error, `status` and the metrics say how,
//! why, and what to do.

use std::fs;
use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::{Value, json};
use strongroom_hsm_client::{Configuration, Hsm};
use strongroom_key_protocol::application::Role;
use strongroom_testkit::{Credentials, Process, Request, Server, eventually};

use crate::seal::{FIRST_ACCOUNT, Made, PASSPHRASE};
use crate::{program, s3, scratch};

const TIMEOUT: Duration = Duration::from_secs(60);
const METRICS: [&str; 2] = ["--metrics", "127.0.0.1:0"];

pub(crate) fn status(data: &Path) -> Value {
    let output = program().run(["status", "--json", "--data", data.to_str().unwrap()]);
    serde_json::from_str(&output.succeeded()).unwrap()
}

fn status_text(data: &Path) -> String {
    program()
        .run(["status", "--data", data.to_str().unwrap()])
        .succeeded()
}

/// Waits until the process at the JSON `pointer` has this state and this many failures.
fn wait_for(data: &Path, pointer: &str, state: &str, failures: u64) -> Value {
    eventually(
        &format!("{pointer} {state} after {failures} failures"),
        TIMEOUT,
        || {
            let process = status(data).pointer(pointer).cloned();
            process.filter(|process| process["state"] == state && process["failures"] == failures)
        },
    )
}

/// Returns the child that has `argument` on its command line.
pub(crate) fn child(server: &Server, argument: &str) -> Process {
    let matches = |process: &Process| {
        let line = fs::read_to_string(format!("/proc/{}/cmdline", process.id()));
        line.is_ok_and(|line| line.split('\0').any(|word| word == argument))
    };
    eventually(argument, TIMEOUT, || {
        server.process().children().into_iter().find(matches)
    })
}

/// Logs in to the HSM of a development server.
pub(crate) fn log_in(data: &Path) -> Hsm {
    let configuration = Configuration::read(&data.join("pkcs11.toml")).unwrap();
    let hsm = Hsm::new(&configuration.clusters[0]).unwrap();
    hsm.log_in(Role::CryptoUser, "user", b"1234").unwrap();
    hsm
}

fn metric(server: &Server, name: &str) -> Option<f64> {
    server
        .watcher()
        .scrape()
        .value(&format!("strongroom_{name}"))
}

#[track_caller]
fn assert_explained(server: &Server, data: &Path, explanation: &str) {
    for text in [server.stderr(), status_text(data)] {
        assert!(text.contains(explanation), "{explanation} not in {text}");
    }
}

#[test]
fn the_signal_that_ends_the_key_process_is_named_with_its_cause() {
    let (_folder, data) = scratch();
    let server = Server::dev_with(&program(), &data, &METRICS);
    let looping = "crash_looping_processes{process=\"key_process\"}";
    assert_eq!(metric(&server, looping), Some(0.0));
    let signals = [
        (Signal::KILL, "9 (SIGKILL): the out-of-memory killer"),
        (Signal::BUS, "7 (SIGBUS): the kernel could not provide"),
        (Signal::SEGV, "11 (SIGSEGV): this is a bug"),
        (Signal::SYS, "31 (SIGSYS): a seccomp filter"),
        (Signal::USR1, "10: another process sent it"),
    ];
    for (failures, (signal, text)) in (1..).zip(signals) {
        server.key_process().signal(signal);
        wait_for(&data, "/key_process", "running", failures);
        assert_explained(
            &server,
            &data,
            &format!("the key process was killed by signal {text}"),
        );
    }
    assert!(status_text(&data).contains("key process  running, CRASH LOOP"));
    assert_eq!(metric(&server, looping), Some(1.0));
}

#[test]
fn a_command_that_the_key_process_dies_in_reports_the_signal() {
    let made = Made::new(&[]);
    let server = made.serve_with("[metrics]\nlisten = \"127.0.0.1:0\"\n");
    let key_process = server.key_process();
    key_process.signal(Signal::STOP);
    let error = std::thread::scope(|scope| {
        let command = scope.spawn(|| made.run("anchor show", &[]).failed());
        // The other call is the server's own health check.
        eventually("a waiting call", TIMEOUT, || {
            metric(&server, "key_process_calls_in_flight").filter(|calls| *calls > 1.0)
        });
        key_process.kill();
        command.join().unwrap()
    });
    assert!(
        error.contains("(SIGKILL)") && error.contains("dmesg"),
        "{error}"
    );
}

#[test]
fn sealing_is_not_a_failure() {
    let made = Made::new(&[]);
    let _server = made.serve();
    made.unseal(PASSPHRASE).succeeded();
    made.run("seal", &[]).succeeded();
    let data = made.data();
    assert_eq!(
        wait_for(&data, "/key_process", "running", 0)["last_failure"],
        Value::Null
    );
    assert_eq!(status(&data)["gateway"]["state"], "not-configured");
}

#[test]
fn an_hsm_in_a_crash_loop_is_reported() {
    let (_folder, data) = scratch();
    let server = Server::dev_with(&program(), &data, &METRICS);
    assert_eq!(status(&data)["hsms"][0]["state"], "idle");
    for failures in 0..3 {
        drop(log_in(&data));
        let hsm = wait_for(&data, "/hsms/0", "serving", failures);
        assert_eq!(hsm["crash_loop"], false);
        assert!(
            hsm["protections"]
                .as_array()
                .unwrap()
                .contains(&json!(["seccomp", true]))
        );
        child(&server, "partition").signal(Signal::BUS);
        wait_for(&data, "/hsms/0", "failing", failures + 1);
    }
    assert_explained(&server, &data, "the HSM was killed by signal 7 (SIGBUS)");
    assert!(status_text(&data).contains("development: failing, CRASH LOOP"));
    assert_eq!(metric(&server, "hsm_failures_total"), Some(3.0));
    assert_eq!(metric(&server, "hsms{state=\"failing\"}"), Some(1.0));
    assert_eq!(
        metric(&server, "crash_looping_processes{process=\"hsm\"}"),
        Some(1.0)
    );
}

fn call_cloudhsm(made: &Made, server: &Server, operation: &str, input: &Value) -> Value {
    let mut request = Request::json(server.address(), operation, input.to_string().as_bytes());
    request.scope.1 = "cloudhsm".to_owned();
    request.set("x-amz-target", &format!("BaldrApiService.{operation}"));
    let (access_key_id, secret_access_key) = made.root_of(FIRST_ACCOUNT);
    request.credentials = Credentials {
        access_key_id,
        secret_access_key,
    };
    let reply = server.client().send(&request.bytes()).unwrap();
    assert_eq!(reply.status, 200, "{}", reply.text());
    reply.json()
}

#[test]
fn a_waiting_hsm_is_reported_and_restarted() {
    let made = Made::new(&[]);
    let server = made.serve_with("[metrics]\nlisten = \"127.0.0.1:0\"\n");
    let data = made.data();
    made.unseal(PASSPHRASE).succeeded();
    let input =
        json!({"HsmType": "hsm2m.medium", "Mode": "NON_FIPS", "SubnetIds": ["subnet-0123abcd"]});
    let cluster = &call_cloudhsm(&made, &server, "CreateCluster", &input)["Cluster"];
    let zone = cluster["SubnetMapping"].as_object().unwrap().keys().next();
    let input = json!({"ClusterId": cluster["ClusterId"], "AvailabilityZone": zone});
    call_cloudhsm(&made, &server, "CreateHsm", &input);

    let hsm = wait_for(&data, "/hsms/0", "sealed", 0);
    assert_eq!(hsm["cluster"], cluster["ClusterId"]);
    let unseal = format!("run `strongroom unseal --data {}`", data.display());
    assert_eq!(hsm["next_step"], unseal);
    assert_eq!(metric(&server, "hsms{state=\"sealed\"}"), Some(1.0));
    child(&server, "partition").kill();
    wait_for(&data, "/hsms/0", "sealed", 1);

    made.unseal(PASSPHRASE).succeeded();
    wait_for(&data, "/hsms/0", "uninitialized", 1);
    assert_eq!(metric(&server, "hsms{state=\"sealed\"}"), Some(0.0));
    child(&server, "partition").signal(Signal::KILL);
    wait_for(&data, "/hsms/0", "sealed", 2);
    assert_explained(&server, &data, "the HSM was killed by signal 9 (SIGKILL)");
}

#[test]
fn the_gateway_of_a_development_server_is_reported() {
    let (_folder, data) = scratch();
    let server = Server::dev_with(&program(), &data, &METRICS);
    let list_buckets = || s3::send(server.address(), "GET", "/", b"").unwrap().0;
    wait_for(&data, "/gateway", "idle", 0);
    fs::write(data.join("s3"), "not a folder").unwrap();
    assert_eq!(list_buckets(), 503);
    assert_explained(&server, &data, "the S3 gateway exited with status 1");

    fs::remove_file(data.join("s3")).unwrap();
    assert_eq!(list_buckets(), 200);
    assert_eq!(metric(&server, "s3_gateway_up"), Some(1.0));
    child(&server, "s3").kill();
    wait_for(&data, "/gateway", "failing", 2);
    assert_explained(&server, &data, "the S3 gateway was killed by signal 9");
    assert_eq!(metric(&server, "s3_gateway_up"), Some(0.0));
    assert_eq!(list_buckets(), 200);
}

#[test]
fn a_separate_gateway_is_reported_without_any_request() {
    let made = Made::new(&[]);
    let _server =
        made.serve_with("[[service]]\nprincipal = \"s3.amazonaws.com\"\nsocket = \"s3.sock\"\n");
    let data = made.data();
    wait_for(&data, "/gateway", "disconnected", 0);
    let mut command = program().command();
    command.args(["s3", "--listen", "127.0.0.1:0", "--service"]);
    command
        .arg(data.join("s3.sock"))
        .arg("--folder")
        .arg(made.path("objects"));
    let mut gateway = command.spawn().unwrap();
    wait_for(&data, "/gateway", "serving", 0);
    gateway.kill().unwrap();
    gateway.wait().unwrap();
    let gateway = wait_for(&data, "/gateway", "disconnected", 0);
    assert!(
        gateway["next_step"]
            .as_str()
            .unwrap()
            .contains("strongroom s3")
    );
}

#[test]
fn status_answers_while_the_key_process_is_suspended() {
    let (_folder, data) = scratch();
    let server = Server::dev(&program(), &data);
    server.key_process().signal(Signal::STOP);
    let reported = status(&data);
    server.key_process().signal(Signal::CONT);
    assert_eq!(reported["key_process"]["state"], "unresponsive");
    wait_for(&data, "/key_process", "running", 0);
}
