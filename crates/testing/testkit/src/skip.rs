//! Reports a test that cannot run, which Rust's test runners would count as passed. Uses only `std`,
//! so that the tests of low-level crates can include this file instead of depending on the server.

use std::io::{self, Write};
use std::{env, thread};

/// Reports that the current test omits some or all of its checks, because the machine lacks what
/// `reason` names. Call it on the test's own thread, whose name identifies the test.
pub fn skip(reason: &str) {
    // `cargo test` would hide the output of `eprintln!` in a test that passes.
    io::stderr().write_all(line(reason).as_bytes()).unwrap();
}

/// Returns whether `program` is missing from `PATH`, and if so reports the test as skipped.
#[allow(dead_code, reason = "not every crate that includes this file needs it")]
#[must_use]
pub fn skip_without(program: &str) -> bool {
    let is_missing = !is_installed(program);
    if is_missing {
        skip(&format!("{program} is not installed"));
    }
    is_missing
}

pub(crate) fn is_installed(program: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|folder| folder.join(program).is_file())
}

/// Returns the line by which xtask recognizes a skipped test.
pub(crate) fn line(reason: &str) -> String {
    let thread = thread::current();
    format!("SKIPPED {}: {reason}\n", thread.name().unwrap_or("a test"))
}
