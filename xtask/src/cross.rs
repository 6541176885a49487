//! Runs cargo for another platform, and provides that platform's standard library.

use std::process::Command;

use crate::Outcome;
use crate::run::{cargo, root, run, standard_library, target};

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
    if standard_library(triple)?.is_dir() {
        return Ok(());
    }
    let mut rustup = Command::new("rustup");
    run(rustup.current_dir(root()).args(["target", "add", triple]))
        .map_err(|reason| format!("{reason}; install Rust's standard library for {triple}"))
}
