//! The package for Debian. Scripts in `packaging/debian` make it of a binary, and try it where nothing else is installed; they
//! need Debian's own tools.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Outcome;
use crate::bench::build_profiled;
use crate::conform::python_programs;
use crate::java::build_jar;
use crate::licenses::{PACKAGE, write_notices};
use crate::manual;
use crate::release::{Programs, refuse_test_hooks};
use crate::run::{host, output, root, run, target};
use crate::server::{LIBRARY, TOKEN, build_library, build_token, empty};
use crate::tools;

/// Builds the profile-guided binary, and a package of it.
pub(crate) fn package() -> Outcome<PathBuf> {
    // The training run needs some of these tools too.
    tools::install_for_package()?;
    package_binary(&build_profiled()?)
}

/// Makes a package of a binary that was built, such as a profiled one, and holds it to what users do with it.
/// The library and `strongroom-token` are compiled only if they are not beside it.
pub(crate) fn package_binary(built: &Path) -> Outcome<PathBuf> {
    refuse_test_hooks(built)?;
    tools::install_for_package()?;
    let library = Some(built.with_file_name(LIBRARY)).filter(|library| library.is_file());
    let library = library.map_or_else(build_library, Ok)?;
    let token = Some(built.with_file_name(TOKEN)).filter(|token| token.is_file());
    let token = token.map_or_else(build_token, Ok)?;
    let folder = target()?.join("package");
    empty(&folder)?;
    let programs = Programs {
        triple: host()?,
        server: built.to_owned(),
        library,
        token,
    };
    let told = output(&mut build_command(&programs, &folder)?)?;
    let package = told.trim();
    run(script("check").arg(package).env("PATH", path_with_aws()?))?;
    warn_of_other_sources(built)?;
    println!("{package}");
    Ok(package.into())
}

/// The documents come from this tree, whichever commit the binary was built from.
fn warn_of_other_sources(built: &Path) -> Outcome<()> {
    let version = output(Command::new(built).arg("--version"))?;
    let mut git = Command::new("git");
    git.args(["rev-parse", "--short=7", "HEAD"]);
    // Sources without `.git` have no commit to compare.
    let head = output(git.current_dir(root())).unwrap_or_default();
    let (version, head) = (version.trim(), head.trim());
    if !version.contains(head) {
        eprintln!(
            "WARNING: the manual and the SBOM describe commit {head}, but the binary is {version}; \
             build it again before you publish the package"
        );
    }
    Ok(())
}

/// Builds the jar and the documents. Returns a command that writes the package into `folder`, and
/// prints its path.
pub(crate) fn build_command(programs: &Programs, folder: &Path) -> Outcome<Command> {
    let documents = folder.join("documents");
    write_notices(&PACKAGE, &programs.triple, &documents)?;
    manual::build(&documents.join("manual"))?;
    let mut command = script("build");
    command.arg(&programs.server).arg(folder);
    command.args([
        &programs.library,
        &programs.token,
        &build_jar()?,
        &documents,
    ]);
    Ok(command)
}

/// The search path, beginning with the pinned AWS CLI of the client suites.
fn path_with_aws() -> Outcome<OsString> {
    let mut path = python_programs()?.into_os_string();
    path.push(":");
    path.push(env::var_os("PATH").unwrap_or_default());
    Ok(path)
}

fn script(name: &str) -> Command {
    Command::new(root().join("packaging/debian").join(name))
}
