use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;

/// The bound, running; its URL.
struct Hello(Child, String);

impl Hello {
    fn start() -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_strongroom-hello"));
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        let stdout = child.stdout.take().unwrap();
        BufReader::new(stdout).read_line(&mut line).unwrap();
        let told: Value = serde_json::from_str(&line).unwrap();
        let url = told["endpoint"].as_str().unwrap().to_owned();
        Self(child, url)
    }

    fn load(&self, more: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_strongroom-load"));
        command.args([
            "--endpoint",
            &self.1,
            "--seconds",
            "0.3",
            "--warm-up",
            "0.1",
        ]);
        command.args(["--process", &self.0.id().to_string()]);
        command.args(more).output().unwrap()
    }
}

impl Drop for Hello {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

#[test]
fn the_load_measures_the_bound() {
    let hello = Hello::start();
    for more in [
        &["--key", "k", "--connections", "8"][..],
        &["--key", "k", "--connections", "8", "--threads", "2"],
        &["--key", "k", "--rate", "200"],
        &["--path", "/", "--body", "{}", "--expect", "CiphertextBlob"],
    ] {
        let done = hello.load(more);
        let told = String::from_utf8(done.stderr).unwrap();
        assert!(done.status.success(), "{more:?} {told}");
        let report: Value = serde_json::from_slice(&done.stdout).unwrap();
        assert!(report["good"].as_u64().unwrap() > 10, "{more:?} {report}");
        assert_eq!(report["errors_total"], 0);
        assert!(report["server_resident_kib"].as_u64().unwrap() > 0);
    }
}

#[test]
fn the_load_fails_when_answers_are_not_those_wanted() {
    let hello = Hello::start();
    for more in [
        &["--path", "/", "--body", "{}", "--expect", "Plaintext"][..],
        &["--operation", "GenerateRandom"],
        &["--operation", "Nonsense"],
        &["--key", "k", "--connections", "0"],
    ] {
        assert!(!hello.load(more).status.success(), "{more:?}");
    }
}

#[test]
fn the_load_spares_other_machines() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_strongroom-load"));
    let done = command.args(["--endpoint", "http://192.0.2.1:80"]).output();
    let told = String::from_utf8(done.unwrap().stderr).unwrap();
    assert!(told.contains("only loopback"), "{told}");
}
