//! The client-only program for a release: static on Linux, and built with MinGW-w64 for Windows.

use std::path::PathBuf;
use std::process::Command;

use crate::count::Count;
use crate::counts::Proof;
use crate::options::Options;
use crate::run::{host, root, run, run_and_keep, target};
use crate::tools::{install, install_from_conda_forge};
use crate::{Outcome, conform, cross, licenses, windows};

const POWERSHELL_VERSION: &str = "7.6.6";
const NOTICES: &str = "notices";

/// Builds the client and its licence notices, and prints their paths.
pub(crate) fn client(words: &[&str]) -> Outcome<()> {
    let options = Options::read(words, &["--target"])?;
    let host = host()?;
    let triple = options.text("--target").unwrap_or(&host);
    let program = build(triple)?;
    let notices = program.with_file_name(NOTICES);
    println!("{}\n{}", program.display(), notices.display());
    Ok(())
}

/// Runs `conformance/client` with the programs for Linux and Windows.
pub(crate) fn prove() -> Outcome<Proof> {
    install(windows::FOR_TESTS)?;
    let powershell =
        install_from_conda_forge(&[("powershell", POWERSHELL_VERSION)], ["pwsh", "--version"])?;
    let mut tests = Command::new(conform::python()?);
    tests
        .args(["-m", "pytest", "client"])
        .current_dir(root().join("conformance"))
        .env("STRONGROOM_STATIC_CLIENT", build(&host()?)?)
        .env("STRONGROOM_WINDOWS_CLIENT", build(windows::TRIPLE)?)
        .env("POWERSHELL", powershell.join("pwsh"));
    run(cross::cargo_for("clippy", windows::TRIPLE)?.args([
        "--package",
        "strongroom-cli-client",
        "--",
        "--deny",
        "warnings",
    ]))?;
    let programs = conform::build_debug()?;
    let (printed, succeeded) = conform::run_isolated("client", &programs, tests, run_and_keep)?;
    Ok(Count::of_suite(&printed, succeeded).into())
}

/// Builds the program, with its licence notices beside it.
fn build(triple: &str) -> Outcome<PathBuf> {
    // The server's program has the same name.
    let folder = target()?.join("client");
    let mut program = folder.join(triple).join("release/strongroom");
    let mut cargo = cross::cargo_for("rustc", triple)?;
    cargo
        .args(["--release", "--manifest-path=client/Cargo.toml"])
        .env("CARGO_TARGET_DIR", &folder);
    if triple == windows::TRIPLE {
        install(&[windows::MINGW])?;
        program.set_extension("exe");
    } else if triple.contains("-linux-") {
        cargo.args(["--", "-Ctarget-feature=+crt-static"]);
    }
    run(&mut cargo)?;
    licenses::write_notices(&licenses::CLIENT, triple, &program.with_file_name(NOTICES))?;
    Ok(program)
}
