//! Installs pinned programs that both conda-forge and crates.io publish, below the target folder.

use std::process::Command;

use crate::Outcome;
use crate::run::{cargo, exists, run, target};
use crate::tools::{has_micromamba, install_from_conda_forge};

/// Returns a command that runs this version of `name`. Without micromamba, it is compiled once.
pub(crate) fn command(name: &str, version: &str) -> Outcome<Command> {
    if has_micromamba() {
        let programs = install_from_conda_forge(&[(name, version)], [name, "--version"])?;
        return Ok(Command::new(programs.join(name)));
    }
    let prefix = target()?.join(format!("{name}-{version}"));
    let program = prefix.join("bin").join(name);
    if !exists(Command::new(&program).arg("--version")) {
        let mut install = cargo();
        install.args(["install", "--locked", "--debug", name, "--version", version]);
        run(install.arg("--root").arg(prefix))?;
    }
    Ok(Command::new(program))
}
