//! Provides the programs of the Debian package to the client suites.

use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;
use std::{env, fs};

use super::results::{MODIFIED, checked_out};
use crate::conform::{TEST_PROGRAMS, build_debug};
use crate::run::{run, target};
use crate::server::{LIBRARY, SERVER, empty};
use crate::{Outcome, package};

/// Names a package to test instead of building one.
const VARIABLE: &str = "STRONGROOM_PACKAGE";

/// Builds the package, unless an earlier run built it from the same commit.
pub(super) fn build() -> Outcome<PathBuf> {
    static BUILT: OnceLock<Outcome<PathBuf>> = OnceLock::new();
    let build = || {
        let commit = checked_out()?;
        // Building any package empties this folder.
        let link = target()?.join("package").join(&commit);
        if commit.ends_with(MODIFIED) || !link.exists() {
            symlink(package::package()?, &link)
                .map_err(|error| format!("{}: {error}", link.display()))?;
        }
        Ok(link)
    };
    BUILT.get_or_init(build).clone()
}

/// Unpacks the package once per run, and returns the folder of its programs.
pub(super) fn programs() -> Outcome<PathBuf> {
    static UNPACKED: OnceLock<Outcome<PathBuf>> = OnceLock::new();
    UNPACKED.get_or_init(unpack).clone()
}

fn unpack() -> Outcome<PathBuf> {
    let package = env::var_os(VARIABLE).map_or_else(build, |given| Ok(given.into()))?;
    let folder = target()?.join("packaged");
    empty(&folder)?;
    run(Command::new("dpkg-deb")
        .arg("--extract")
        .args([&package, &folder]))?;
    // The suites expect all of these beside the server.
    let (programs, debug) = (folder.join("usr/bin"), build_debug()?);
    let library = (folder.join("usr/lib/strongroom"), LIBRARY);
    for (source, name) in TEST_PROGRAMS
        .map(|name| (debug.clone(), name))
        .into_iter()
        .chain([library])
    {
        fs::copy(source.join(name), programs.join(name))
            .map_err(|error| format!("{name}: {error}"))?;
    }
    run(Command::new(programs.join(SERVER)).arg("--version"))?;
    Ok(programs)
}
