//! Finds the commit that `strongroom --version` names, and makes debug builds start faster.

#![allow(
    clippy::disallowed_methods,
    reason = "Cargo passes its settings to a build script in the environment"
)]

use std::env;
use std::path::Path;
use std::process::Command;

/// Names the commit in a build without the repository.
const VARIABLE: &str = "STRONGROOM_COMMIT";

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    let given = env::var(VARIABLE).ok().filter(|commit| !commit.is_empty());
    let is_debug = env::var_os("CARGO_CFG_DEBUG_ASSERTIONS").is_some();
    if is_debug && links_glibc_dynamically() {
        // Relocating an unoptimized program takes a third of each start, and tests start thousands.
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
    // Otherwise every commit would rebuild the program and its tests.
    let origin = if is_debug {
        "debug build".to_owned()
    } else {
        given
            .or_else(checked_out)
            .unwrap_or_else(|| "unknown commit".to_owned())
    };
    println!("cargo::rustc-env=STRONGROOM_ORIGIN={origin}");
}

fn links_glibc_dynamically() -> bool {
    let variable = |name| env::var(name).unwrap_or_default();
    variable("TARGET").ends_with("-linux-gnu")
        && !variable("CARGO_CFG_TARGET_FEATURE").contains("crt-static")
}

fn checked_out() -> Option<String> {
    // The last two change when the branch moves, in Git's two formats for references.
    for name in ["HEAD", "refs/heads", "reftable"] {
        let path = rev_parse(&["--git-path", name])?;
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    rev_parse(&["--short=12", "HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    // Unpacked sources must not report the commit of a repository around them.
    git.args(["--git-dir=../../.git", "rev-parse"]);
    let output = git.args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
