//! A test that is killed, and therefore runs no destructors, leaves no server behind.

use std::env;
use std::io::{BufRead, BufReader, read_to_string, stdin};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use strongroom_testkit::{Process, Server, eventually};

use crate::{program, scratch};

const TEST: &str = "leftovers::a_killed_test_leaves_no_server_behind";
/// Names a data folder, and makes the test play the one that is killed.
const VICTIM_DATA: &str = "STRONGROOM_TEST_VICTIM_DATA";
const END_MAX: Duration = Duration::from_secs(60);

#[test]
fn a_killed_test_leaves_no_server_behind() {
    if let Some(data) = env::var_os(VICTIM_DATA) {
        return hang_with_server(Path::new(&data));
    }
    let test = || Command::new(env::current_exe().unwrap());
    check(test().env_remove("NEXTEST"));
    check(test().env("NEXTEST", "1").process_group(0));
}

fn hang_with_server(data: &Path) {
    let server = Server::dev(&program(), data);
    println!("server={}", server.process().id());
    read_to_string(stdin()).unwrap();
}

fn check(test: &mut Command) {
    let (_folder, data) = scratch();
    test.args(["--exact", "--nocapture", TEST]);
    test.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut victim = test.env(VICTIM_DATA, data).spawn().unwrap();
    let mut lines = BufReader::new(victim.stdout.take().unwrap()).lines();
    let id = lines.find_map(|line| line.unwrap().split_once("server=")?.1.parse().ok());
    let server = Process::find(id.unwrap()).unwrap();
    let key_process = server.children()[0];
    victim.kill().unwrap();
    victim.wait().unwrap();
    eventually("the end of the server", END_MAX, || {
        (!server.runs() && !key_process.runs()).then_some(())
    });
}
