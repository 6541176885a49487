//! Runs cargo for another platform, and provides that platform's standard library.

use std::path::Path;
use std::process::Command;

use crate::Outcome;
use crate::run::{cargo, output, root, run, target};

/// Returns `cargo SUBCOMMAND --locked --target TRIPLE`, which writes to `target/TRIPLE/PROFILE`.
/// The caller provides the C compiler and the linker.
pub(crate) fn cargo_for(subcommand: &str, triple: &str) -> Outcome<Command> {
    install_standard_library(triple)?;
    let mut command = cargo();
    command.args([subcommand, "--locked", "--target", triple]);
    command.env("CARGO_TARGET_DIR", target()?);
    Ok(command)
}

fn install_standard_library(triple: &str) -> Outcome<()> {
    let mut rustc = Command::new("rustc");
    rustc.args(["--print", "target-libdir", "--target", triple]);
    if Path::new(output(rustc.current_dir(root()))?.trim()).is_dir() {
        return Ok(());
    }
    let mut rustup = Command::new("rustup");
    run(rustup.current_dir(root()).args(["target", "add", triple]))
        .map_err(|reason| format!("{reason}; install Rust's standard library for {triple}"))
}
