//! Reports a test that cannot run, which Rust's test runners would count as passed. Uses only `std`,
//! so that the tests of low-level crates can include this file instead of depending on the server.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;
use std::{env, thread};

/// Names the file from which `cargo xtask test` counts skipped tests.
const REPORT_VARIABLE: &str = "STRONGROOM_SKIPPED_TESTS";

/// Reports that the current test omits some or all of its checks, because the machine lacks what
/// `reason` names. Call it on the test's own thread, whose name identifies the test.
#[allow(clippy::print_stdout, reason = "the output belongs to the test")]
pub fn skip(reason: &str) {
    println!("skipped: {reason}");
    if let Some(report) = env::var_os(REPORT_VARIABLE) {
        append(Path::new(&report), reason);
    }
}

/// Appends the line `PROGRAM TEST: REASON` to `report`.
pub(crate) fn append(report: &Path, reason: &str) {
    let (path, thread) = (env::current_exe().unwrap(), thread::current());
    let program = path.file_name().unwrap().to_string_lossy();
    let test = thread.name().expect("the thread of a test");
    // A single write keeps the lines of concurrent tests apart.
    let line = format!("{program} {test}: {reason}\n");
    let file = OpenOptions::new().create(true).append(true).open(report);
    file.unwrap().write_all(line.as_bytes()).unwrap();
}
