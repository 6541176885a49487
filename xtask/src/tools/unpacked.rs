//! Debian's packages, unpacked below the target folder by `xtask/debian-packages`. Only a process
//! that this script starts can see them, so xtask restarts itself through it.

use std::env;
use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::Outcome;
use crate::run::{exists, root, run, target};

/// Set after the restart.
const RESTARTED_VARIABLE: &str = "STRONGROOM_UNPACKED";

/// Returns whether this process uses unpacked packages. If so, it must install none in the system.
pub(super) fn is_in_use() -> bool {
    env::var_os(RESTARTED_VARIABLE).is_some()
}

/// Unpacks `packages` into `target/{name}`, and replaces this process with one that has them.
pub(super) fn restart_with(name: &str, packages: &[&str]) -> Outcome<()> {
    let folder = target()?.join(name);
    if has_apt()
        && let Err(reason) = run(script("unpack").arg(&folder).args(packages))
    {
        eprintln!("WARNING: {reason}");
    }
    let program = env::current_exe().map_err(|error| format!("own path: {error}"))?;
    let mut command = script("run");
    command.arg(&folder).arg(program);
    command.args(env::args_os().skip(1));
    let error = command.env(RESTARTED_VARIABLE, "1").exec();
    Err(format!("xtask/debian-packages cannot be run: {error}"))
}

pub(super) fn has_apt() -> bool {
    exists(Command::new("apt-get").arg("--version"))
}

pub(super) fn script(action: &str) -> Command {
    let mut command = Command::new(root().join("xtask/debian-packages"));
    command.arg(action);
    command
}
