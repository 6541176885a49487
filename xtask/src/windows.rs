//! The PKCS#11 library for 64-bit Windows: built with MinGW-w64, and tested under Wine.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::count::Count;
use crate::counts::Proof;
use crate::run::{cargo, output, root, run, run_and_keep, target};
use crate::tools::{PYTHON, Tool, install, tool};
use crate::{Outcome, conform, cross, licenses};

const TRIPLE: &str = "x86_64-pc-windows-gnu";
const SELECTION: [&str; 3] = ["--release", "--package", "strongroom-pkcs11"];

const MINGW: Tool = tool(
    &["x86_64-w64-mingw32-gcc", "--version"],
    "gcc-mingw-w64-x86-64-win32",
    "GCC of MinGW-w64",
);
const FOR_TESTS: &[Tool] = &[
    PYTHON,
    tool(&["wine", "--version"], "wine", "Wine 8 or newer"),
    tool(&["openssl", "version"], "openssl", "openssl 3 or newer"),
];

/// Builds the DLL and its licence notices, and prints their paths.
pub(crate) fn windows() -> Outcome<()> {
    let library = build()?;
    let notices = library.with_file_name("notices");
    licenses::write_notices(&licenses::DLL, TRIPLE, &notices)?;
    println!("{}\n{}", library.display(), notices.display());
    Ok(())
}

/// Builds and lints the DLL, and runs `conformance/windows` with it.
pub(crate) fn prove() -> Outcome<Proof> {
    install(FOR_TESTS)?;
    let library = build()?;
    run(cross::cargo_for("clippy", TRIPLE)?
        .args(SELECTION)
        .args(["--", "--deny", "warnings"]))?;
    let mut tests = Command::new(conform::python_programs()?.join("python"));
    tests
        .args(["-m", "pytest", "windows"])
        .current_dir(root().join("conformance"))
        .env("STRONGROOM_DLL", library)
        .env("PKCS11_HEADERS", standard_headers()?);
    let programs = conform::build_debug()?;
    let (printed, succeeded) = conform::run_isolated("windows", &programs, tests, run_and_keep)?;
    Ok(Count::of_suite(&printed, succeeded).into())
}

fn build() -> Outcome<PathBuf> {
    install(&[MINGW])?;
    run(cross::cargo_for("rustc", TRIPLE)?
        .args(SELECTION)
        .args(["--crate-type", "cdylib"]))?;
    Ok(target()?.join(TRIPLE).join("release/strongroom_pkcs11.dll"))
}

/// Returns the directory of the PKCS#11 3.2 header that comes with cryptoki-sys.
fn standard_headers() -> Outcome<PathBuf> {
    let metadata = output(
        cargo()
            .args(["metadata", "--format-version=1", "--locked"])
            .arg("--filter-platform=host-tuple"),
    )?;
    let manifest = metadata
        .split('"')
        .find(|text| text.contains("/cryptoki-sys") && text.ends_with("/Cargo.toml"))
        .ok_or("cargo metadata does not list cryptoki-sys")?;
    Ok(Path::new(manifest).with_file_name("vendor"))
}
