//! What the compiler does not hold: which crate may use which, and which folder of the server, what the key process is built from,
//! how files begin, where `unsafe` may stand.

mod crates;
mod modules;

use std::fs;
use std::path::{Path, PathBuf};

use crate::Outcome;
use crate::mutants;
use crate::run::{cargo, output, root};
use crate::specification;

/// Where `unsafe` may stand; a folder covers its files.
const UNSAFE_ALLOWED: &[&str] = &[
    // A clock for tests, which no build that is shipped has.
    "crates/libraries/base/src/env/moved_clock.rs",
    // One call that reads a clock.
    "crates/libraries/base/src/env/system.rs",
    // Two calls that keep the C library of a static binary to itself.
    "crates/clients/commands/src/name_lookups.rs",
    // System calls of the client that std lacks: ACLs, the console, jobs and signals.
    "crates/libraries/base/src/durable/windows.rs",
    "crates/libraries/base/src/windows/private.rs",
    "crates/clients/commands/src/platform/",
    "crates/clients/cli-common/src/terminal/windows.rs",
    // The function table of the key storage provider, and its own test as a caller.
    "crates/clients/cng/src/ffi",
    "crates/clients/cng/tests/it/",
    // One call that asks the kernel whether it has secret memory.
    "crates/daemon/core/src/key_process/secret_memory.rs",
    "crates/libraries/crypto/src/ffi.rs",
    "crates/libraries/crypto/src/ffi/",
    // The heap that the crypto library is given in its own test.
    "crates/libraries/crypto/tests/it/allocator.rs",
    // The heap that counts what a decision allocates.
    "crates/libraries/policy/tests/it/allocations.rs",
    // What the jail's and the arena's own tests do to a process.
    "crates/keys/key-process/examples/jailed.rs",
    "crates/keys/key-process/tests/it/memory.rs",
    "crates/keys/key-process/src/arena",
    "crates/keys/key-process/src/jail",
    "crates/keys/key-process/src/threads",
    // What callers of the PKCS#11 library give it, and its own test as such a caller.
    "crates/clients/pkcs11/src/ffi",
    "crates/clients/pkcs11/tests/it/",
    // The signal mask and the privileges of the program that has loaded the library.
    "crates/clients/pkcs11/src/host.rs",
    // One call that exits without running a module's destructors.
    "crates/keys/token/src/exit.rs",
];

/// Folders that hold nothing of the project's own.
const FOREIGN: &[&str] = &[
    ".git",
    ".venv",
    "node_modules",
    "target",
    "strongroom-data",
    "__pycache__",
];

/// Runs every check and reports all that is wrong.
pub(crate) fn tidy() -> Outcome<()> {
    let mut problems = crates::check()?;
    problems.extend(["client", "fuzz"].into_iter().filter_map(check_lock));
    problems.extend(check_client_versions()?);
    problems.extend(check_files()?);
    problems.extend(modules::check()?);
    problems.extend(specification::check()?);
    problems.extend(mutants::check()?);
    if problems.is_empty() {
        println!("tidy");
        return Ok(());
    }
    Err(problems.join("\n"))
}

/// Cargo does not update the lock files of the other workspaces with ours.
fn check_lock(folder: &str) -> Option<String> {
    let manifest = format!("--manifest-path={folder}/Cargo.toml");
    let read = output(cargo().args(["metadata", "--locked", "--format-version=1", &manifest]));
    read.err()
        .map(|error| format!("{folder}/Cargo.lock: run `cargo metadata {manifest}`: {error}"))
}

/// The tests, the licence check and the notices cover only the crates of the main lock file.
fn check_client_versions() -> Outcome<Option<String>> {
    let read =
        |name| fs::read_to_string(root().join(name)).map_err(|error| format!("{name}: {error}"));
    let (main, client) = (read("Cargo.lock")?, read("client/Cargo.lock")?);
    let differs = client
        .lines()
        .any(|line| line.starts_with("checksum") && !main.contains(line));
    Ok(differs.then(|| {
        "client/Cargo.lock has other versions; copy Cargo.lock there, and run \
         `cargo metadata --manifest-path=client/Cargo.toml`"
            .to_owned()
    }))
}

fn check_files() -> Outcome<Vec<String>> {
    let mut problems = Vec::new();
    for path in files(root())? {
        // Binary files have no lines to check.
        let Ok(text) = fs::read_to_string(&path) else {
            continue;
        };
        let name = path
            .strip_prefix(root())
            .unwrap_or(&path)
            .display()
            .to_string();
        problems.extend(
            check_file(&name, &text)
                .into_iter()
                .map(|problem| format!("{name}: {problem}")),
        );
    }
    Ok(problems)
}

fn check_file(name: &str, text: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if name.ends_with(".rs") && !is_test(name) && !text.starts_with("//!") {
        problems.push("must begin with //! saying what it is for".to_owned());
    }
    let may = UNSAFE_ALLOWED
        .iter()
        .any(|allowed| name.starts_with(allowed));
    if name.ends_with(".rs") && !may && text.lines().any(uses_unsafe) {
        problems.push("must not use unsafe".to_owned());
    }
    if is_manifest(name) && text.lines().any(enables_debug_assertions) {
        problems
            .push("must not turn debug assertions on: they include the hooks for tests".to_owned());
    }
    problems
}

fn is_test(name: &str) -> bool {
    name.ends_with("tests.rs") || name.contains("/tests/")
}

/// Whether the file says what is built.
fn is_manifest(name: &str) -> bool {
    name.ends_with(".toml") || name.starts_with(".ci/")
}

/// Debug builds have a clock that a file can move, and functions that reveal keys to tests.
fn enables_debug_assertions(line: &str) -> bool {
    let line = line.to_lowercase().replace('_', "-");
    line.contains("debug-assertions") && !line.ends_with("false") && !line.starts_with('#')
}

/// Whether the line has `unsafe` as code: not in a comment, a text or a lint's name.
fn uses_unsafe(line: &str) -> bool {
    let code = line.split("//").next().unwrap_or_default();
    let code = code.split('"').step_by(2).collect::<Vec<_>>().join(" ");
    let mut words = code.split(|character: char| !character.is_alphanumeric() && character != '_');
    words.any(|word| word == "unsafe")
}

/// Every file below `folder` that is ours, in the order of their paths.
pub(crate) fn files(folder: &Path) -> Outcome<Vec<PathBuf>> {
    let mut found = Vec::new();
    let read = |error| format!("{}: {error}", folder.display());
    for entry in fs::read_dir(folder).map_err(read)? {
        let entry = entry.map_err(read)?;
        let kind = entry.file_type().map_err(read)?;
        if FOREIGN.iter().any(|name| entry.file_name() == *name) {
            continue;
        }
        if kind.is_dir() {
            found.extend(files(&entry.path())?);
        } else if kind.is_file() {
            found.push(entry.path());
        }
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::check_file;

    fn check(name: &str, text: &str, wanted: usize) {
        assert_eq!(check_file(name, text).len(), wanted, "{name}: {text}");
    }

    #[test]
    fn files_are_held_to_the_rules() {
        check("crates/a/src/lib.rs", "//! For a.", 0);
        check("crates/a/src/lib.rs", "fn a() {}", 1);
        check("crates/a/src/b/tests.rs", "fn a() {}", 0);
        check("crates/a/src/b.rs", "//! b\nlet x = unsafe { y() };", 1);
        check(
            "crates/a/src/b.rs",
            "//! b\n// unsafe\n#![deny(unsafe_code)] f(\"unsafe\")",
            0,
        );
        check(
            "crates/libraries/crypto/src/ffi.rs",
            "//! b\nunsafe { y() }",
            0,
        );
        check(
            "crates/libraries/crypto/src/ffi/x.rs",
            "//! b\nunsafe { y() }",
            0,
        );
        check(
            "crates/libraries/crypto/src/ffix.rs",
            "//! b\nunsafe { y() }",
            1,
        );
        check(
            "crates/keys/key-process/src/jail/x.rs",
            "//! b\nunsafe { y() }",
            0,
        );
        check("Cargo.toml", "debug-assertions = true", 1);
        check(
            ".ci/run",
            "export CARGO_PROFILE_DIST_DEBUG_ASSERTIONS=true",
            1,
        );
        check("fuzz/Cargo.toml", "debug-assertions = false", 0);
    }
}
