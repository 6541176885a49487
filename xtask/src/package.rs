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
use crate::release::refuse_test_hooks;
use crate::run::{output, root, run, target};
use crate::server::{LIBRARY, build_token, build_tools, empty, library_of};
use crate::tools;

/// Builds the profile-guided binary, and a package of it.
pub(crate) fn package() -> Outcome<()> {
    package_binary(&build_profiled()?)
}

/// Makes a package of a binary that was built, such as a profiled one, and holds it to what users do with it.
pub(crate) fn package_binary(built: &Path) -> Outcome<()> {
    refuse_test_hooks(built)?;
    tools::install_for_package()?;
    let library = library_of(built).map_or_else(build_library, Ok)?;
    let folder = target()?.join("package");
    empty(&folder)?;
    let told =
        output(
            script("build")
                .arg(built)
                .args([folder, library, build_token()?, build_jar()?]),
        )?;
    let package = told.trim();
    run(script("check").arg(package).env("PATH", path_with_aws()?))?;
    println!("{package}");
    Ok(())
}

fn build_library() -> Outcome<PathBuf> {
    build_tools(&[])?;
    Ok(target()?.join("dist").join(LIBRARY))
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
