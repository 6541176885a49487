//! A process group that never outlives its owner, even if xtask is interrupted or killed.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use crate::Outcome;

/// Kills its group when it reads a line. If its input closes instead, xtask has died: test runners
/// then get a moment to stop the tests that they run in other groups.
const WATCHDOG: &str = "trap '' HUP TERM; read -r _ || { kill -TERM 0; sleep 2; }; kill -KILL 0";

/// A process group whose members are killed when this value is dropped.
pub(crate) struct Group {
    watchdog: Child,
}

impl Group {
    /// Creates a group and makes `command` start in it.
    pub(crate) fn around(command: &mut Command) -> Outcome<Self> {
        let mut shell = Command::new("sh");
        shell.args(["-c", WATCHDOG]).stdin(Stdio::piped());
        shell.stdout(Stdio::null()).stderr(Stdio::null());
        let started = shell.process_group(0).spawn();
        let watchdog = started.map_err(|error| format!("sh cannot be run: {error}"))?;
        command.process_group(watchdog.id().cast_signed());
        Ok(Self { watchdog })
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        if let Some(mut input) = self.watchdog.stdin.take() {
            let _already_ended = writeln!(input);
        }
        let _status = self.watchdog.wait();
    }
}
