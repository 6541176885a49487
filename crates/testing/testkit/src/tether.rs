//! Kills the processes that a test started when the test process ends, even if no destructor runs.
//!
//! A watchdog shell shares a process group with them and reads from a pipe that only the test
//! process holds. When the pipe closes, the watchdog kills the group.

use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;

use rustix::process::{Pid, getpgid, getpgrp, getpid};

const WATCHDOG: &str = "trap '' HUP INT TERM; read -r _; kill -KILL 0";

/// Ensures that the process that `command` starts does not outlive this test process.
pub fn tether(command: &mut Command) -> &mut Command {
    let group = getpgid(Some(Pid::from_child(watchdog()))).expect("the watchdog runs");
    command.process_group(group.as_raw_nonzero().get())
}

/// The watchdog of this process, started on first use.
pub(crate) fn watchdog() -> &'static Child {
    static STARTED: OnceLock<Child> = OnceLock::new();
    STARTED.get_or_init(|| {
        let mut shell = Command::new("sh");
        shell.args(["-c", WATCHDOG]).stdin(Stdio::piped());
        shell.stdout(Stdio::null()).stderr(Stdio::null());
        // Nextest gives each test a group, and watching that one covers untethered children too.
        // Any other inherited group may contain processes that are not ours.
        let owns_group = std::env::var_os("NEXTEST").is_some() && getpgrp() == getpid();
        if !owns_group {
            shell.process_group(0);
        }
        shell.spawn().expect("sh can be run")
    })
}
