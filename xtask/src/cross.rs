//! Runs cargo for another platform, and provides that platform's standard library.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Outcome;
use crate::run::{cargo, exists, output, root, target};
use crate::tools;

/// Returns `cargo SUBCOMMAND --locked --target TRIPLE`, which writes to `target/TRIPLE/PROFILE`.
///
/// The standard library is rustup's if it can be installed, and is compiled from source otherwise.
/// The caller provides the C compiler and the linker.
pub(crate) fn cargo_for(subcommand: &str, triple: &str) -> Outcome<Command> {
    let mut command = cargo();
    command.args([subcommand, "--locked", "--target", triple]);
    command.env("CARGO_TARGET_DIR", target()?);
    if !install_standard_library(triple)? {
        command.arg("-Zbuild-std").env("RUSTC_BOOTSTRAP", "1");
        // Cargo has no other setting for sources that are outside the toolchain.
        command.env("__CARGO_TESTS_ONLY_SRC_ROOT", install_sources()?);
        // Build scripts watch RUSTC_BOOTSTRAP, so sharing them would invalidate the host's build.
        command.env("CARGO_BUILD_BUILD_DIR", target()?.join("build-std"));
    }
    Ok(command)
}

/// Returns whether the toolchain has the compiled library, after asking rustup if necessary.
fn install_standard_library(triple: &str) -> Outcome<bool> {
    let directory = rustc(&["--print", "target-libdir", "--target", triple])?;
    let mut rustup = Command::new("rustup");
    rustup.current_dir(root()).args(["target", "add", triple]);
    Ok(Path::new(directory.trim()).is_dir() || exists(&mut rustup))
}

/// Installs conda-forge's sources of this compiler's standard library, and returns their directory.
fn install_sources() -> Outcome<PathBuf> {
    let printed = rustc(&["--version"])?;
    let version = printed.split(' ').nth(1).ok_or("rustc has no version")?;
    let library = target()?.join(format!("rust-src-{version}/lib/rustlib/src/rust/library"));
    // The package has no program to probe.
    let probe = ["/bin/ls", &library.to_string_lossy()];
    tools::install_from_conda_forge(&[("rust-src", version)], probe).map_err(|reason| {
        format!("`rustup target add` failed, and so did installing rust-src instead: {reason}")
    })?;
    Ok(library)
}

fn rustc(arguments: &[&str]) -> Outcome<String> {
    output(Command::new("rustc").current_dir(root()).args(arguments))
}
