//! The shipped binary, compiled for what servers do: a first build counts how often each branch is taken while it works, and the
//! compiler lays out a second one by what was counted, the linker by what was called after what. It takes two whole builds.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::lab::start_program;
use super::load::Load;
use super::setup::{self, Port};
use super::{parameters, pkcs11, secrets, transit};
use crate::Outcome;
use crate::run::{build_with_flags, cargo, compiler_detail, host, run, standard_library, target};
use crate::server::{SERVER, build_library, build_tools, building, empty};
use crate::tools::{CURL, has_micromamba, install, install_from_conda_forge};

/// The training load of a server from `setup`: each operation, with its connections and seconds.
/// The compiler favours the code that runs most often.
const WORK: &[(&str, u64, u64)] = &[
    ("Encrypt", 64, 4),
    ("Encrypt", 16, 4),
    ("Decrypt", 64, 2),
    ("Decrypt", 16, 2),
    ("GenerateDataKey", 64, 2),
    ("GenerateDataKey", 16, 2),
    ("Sign-ECC_NIST_P256", 16, 2),
    ("Sign-RSA_2048", 16, 2),
    ("GenerateMac", 16, 2),
    ("DescribeKey", 16, 2),
    ("CreateKey", 16, 2),
];
/// More keys than the key process caches with the default limit on locked memory.
const MANY_KEYS: u64 = 10_000;
/// The number of secrets, and of parameters.
const VALUES: u64 = 1000;
/// Values are not counted: the files that processes map have no room for them.
const WITHOUT_VALUES: &str = "-Cllvm-args=-disable-vp";

/// When each function was first called is noted, too.
const WITH_ORDER: &str = "-Cllvm-args=-pgo-temporal-instrumentation";

/// Counters are inserted before link-time optimization, so it would only lengthen the first build.
/// Another Cargo profile would change the names of the functions.
const WITHOUT_LTO: &[&str] = &["-Clto=off", "-Clinker-plugin-lto=no"];
/// Without link-time optimization, LLVM specializes the functions of a program before it inserts
/// counters, so they would not match the second build. Libraries are unaffected.
const WITHOUT_SPECIALIZATION: &str = "-Cllvm-args=-funcspec-max-iters=0";

/// Builds it, and returns where it is.
pub(crate) fn build() -> Outcome<PathBuf> {
    let merger = provide_merger()?;
    // The training waits for servers with it.
    install(&[CURL])?;
    build_tools(&["strongroom-load", "strongroom-pkcs11-times"])?;
    let folder = target()?.join("profiled");
    let (counts, profile) = (folder.join("counts"), folder.join("profile"));
    empty(&counts)?;
    // Cargo does not notice that a profile has changed.
    empty(&folder.join("binary"))?;
    // Each process maps a file of its own when it starts (%c, %p): the key process can open none later.
    let counting = format!("-Cprofile-generate={}/%c%p", counts.display());
    let relocated = "-Cllvm-args=-runtime-counter-relocation";
    let counting = [
        &[counting.as_str(), relocated, WITHOUT_VALUES, WITH_ORDER],
        WITHOUT_LTO,
    ]
    .concat();
    // Instrumentation keeps unused functions of `nix`, whose versioned symbols the static C library lacks.
    let mut dynamic = cargo();
    dynamic.args(["rustc", "--profile=dist", "--locked", "--package", SERVER]);
    dynamic.args(["--bin", "strongroom", "--", WITHOUT_SPECIALIZATION]);
    // Otherwise every commit would compile it again.
    dynamic.env("STRONGROOM_COMMIT", "instrumented build");
    let counter = build_in(&folder.join("counting"), &counting, &mut dynamic)?;
    work(&counter, &folder.join("training"))?;
    merge(&merger, &counts, &profile)?;
    let using = format!("-Cprofile-use={}", profile.display());
    let mut ordered = building();
    if cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        ordered.arg(in_order(&profile));
    }
    build_in(
        &folder.join("binary"),
        &[&using, WITHOUT_VALUES],
        &mut ordered,
    )
}

/// Has lld, which links for this platform, put functions together that are called together.
fn in_order(profile: &Path) -> String {
    let profile = profile.display();
    format!("-Clink-arg=-Wl,--bp-startup-sort=function,--irpgo-profile={profile}")
}

/// Has `building` build everything with `flags`, and returns the server.
fn build_in(folder: &Path, flags: &[&str], building: &mut Command) -> Outcome<PathBuf> {
    let built = build_with_flags(building, flags, folder)?;
    Ok(built.join("dist").join("strongroom"))
}

/// Runs the training load: KMS with and without TLS, transit, secrets, parameters and PKCS#11.
/// Other code is optimized for size.
fn work(server: &Path, folder: &Path) -> Outcome<()> {
    let (programs, work) = (target()?.join("dist"), folder.join("work"));
    let program = programs.join("strongroom-load");
    empty(folder)?;
    let production = setup::serve(server, &folder.join("kms"), Port::Api)?;
    for (operation, connections, seconds) in WORK {
        Load::new(operation, *connections).run(&program, &production, *seconds)?;
    }
    // This kills it, but its counts are already in mapped files.
    drop(production);
    transit::exercise(&program, server, &folder.join("transit"))?;
    let subject = start_program(server, &work)?;
    Load::new("Encrypt", 16).run(&program, &subject, 2)?;
    Load::new("Decrypt", 16)
        .with("--keys", MANY_KEYS)
        .with("--prepared", MANY_KEYS)
        .run(&program, &subject, 2)?;
    for (creations, reads) in [
        (
            secrets::creations("load"),
            secrets::reads().with("--prepared", VALUES),
        ),
        (parameters::creations("/rare"), parameters::reads()),
    ] {
        creations
            .with("--calls", VALUES)
            .prepare(&program, &subject)?;
        reads.run(&program, &subject, 2)?;
    }
    let library = build_library()?;
    pkcs11::exercise(&programs, library, &work)?;
    subject.stop()
}

/// Makes one profile of what every process counted.
fn merge(merger: &Path, counts: &Path, profile: &Path) -> Outcome<()> {
    let fault = |error| format!("{}: {error}", counts.display());
    let mut counted = Vec::new();
    for process in fs::read_dir(counts).map_err(fault)? {
        for file in fs::read_dir(process.map_err(fault)?.path()).map_err(fault)? {
            counted.push(file.map_err(fault)?.path());
        }
    }
    run(Command::new(merger)
        .arg("merge")
        .arg("--output")
        .arg(profile)
        .args(counted))
}

/// Returns an `llvm-profdata` of the compiler's own version of LLVM, from rustup or conda-forge.
fn provide_merger() -> Outcome<PathBuf> {
    const NAME: &str = "llvm-profdata";
    let of_rustup = standard_library(&host()?)?.with_file_name("bin").join(NAME);
    if of_rustup.exists() {
        return Ok(of_rustup);
    }
    if !has_micromamba() {
        run(Command::new("rustup").args(["component", "add", "llvm-tools"]))?;
        return Ok(of_rustup);
    }
    let version = compiler_detail("LLVM version")?;
    let package = ("llvm-tools", version.as_str());
    Ok(install_from_conda_forge(&[package], [NAME, "--version"])?.join(NAME))
}
