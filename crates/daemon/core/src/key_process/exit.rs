//! Explains why a child process ended: its signal or exit status, the likely cause, and the remedy.

use std::fmt;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use rustix::process::Signal;
use strongroom_key_protocol::launch::{
    EXIT_NO_LOCKED_MEMORY, EXIT_NO_SECRET_MEMORY, RAISE_LOCK_LIMIT,
};
use tokio::process::Child;

/// How long to wait for the exit status, which becomes available only shortly after a process has
/// closed its sockets.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
const STATUS_POLL_INTERVAL: Duration = Duration::from_millis(2);

const EXTERNAL: &str = "another process sent it; signal only the server, which stops its children";
const FAULT: &str = "this is a bug or a hardware fault; report it with the server's log";

/// Signals, with their names and their likely cause and remedy.
const SIGNALS: &[(Signal, &str, &str)] = &[
    (
        Signal::KILL,
        "SIGKILL",
        "the out-of-memory killer or another process sent it; check `dmesg` and the memory limit \
         of the service",
    ),
    (
        Signal::BUS,
        "SIGBUS",
        "the kernel could not provide a page of memory or of a mapped file; check `dmesg`, the \
         disk, and RLIMIT_MEMLOCK",
    ),
    (
        Signal::SYS,
        "SIGSYS",
        "a seccomp filter forbade one of its system calls; find the call in `dmesg` or the \
         kernel's audit log, and report it",
    ),
    (
        Signal::ABORT,
        "SIGABRT",
        "it ran out of memory or failed an internal check; if the server's log shows a failed \
         allocation, raise RLIMIT_MEMLOCK, otherwise report it",
    ),
    (
        Signal::XCPU,
        "SIGXCPU",
        "it exceeded its CPU time limit; raise RLIMIT_CPU",
    ),
    (
        Signal::XFSZ,
        "SIGXFSZ",
        "it exceeded the file size limit; raise RLIMIT_FSIZE",
    ),
    (Signal::SEGV, "SIGSEGV", FAULT),
    (Signal::ILL, "SIGILL", FAULT),
    (Signal::FPE, "SIGFPE", FAULT),
    (Signal::TRAP, "SIGTRAP", FAULT),
    (Signal::TERM, "SIGTERM", EXTERNAL),
    (Signal::INT, "SIGINT", EXTERNAL),
    (Signal::HUP, "SIGHUP", EXTERNAL),
    (Signal::QUIT, "SIGQUIT", EXTERNAL),
];

/// How a child process ended. Displayed after its name: "the key process {exit}".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// It exited or was killed.
    Status(ExitStatus),
    /// It stopped responding, and the server gave up on it.
    Unresponsive,
}

impl fmt::Display for Exit {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Status(status) = self else {
            return out.write_str(
                "did not respond in time: it was suspended or starved of CPU time; check the load \
                 and the CPU limit of the service",
            );
        };
        match status.signal() {
            Some(signal) => explain_signal(signal, out),
            None => explain_code(status.code().unwrap_or_default(), out),
        }
    }
}

fn explain_signal(number: i32, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(out, "was killed by signal {number}")?;
    match SIGNALS
        .iter()
        .find(|(signal, ..)| signal.as_raw() == number)
    {
        Some((_, name, advice)) => write!(out, " ({name}): {advice}"),
        None => write!(out, ": {EXTERNAL}"),
    }
}

fn explain_code(code: i32, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    write!(out, "exited with status {code}: ")?;
    match u8::try_from(code) {
        Ok(0) => out.write_str(
            "it was asked to stop or lost its connection to the server; check the server's log",
        ),
        Ok(EXIT_NO_LOCKED_MEMORY) => {
            write!(out, "it cannot lock enough memory; {RAISE_LOCK_LIMIT}")
        }
        Ok(EXIT_NO_SECRET_MEMORY) => write!(
            out,
            "`require_secret_memory` is set, but too little secret memory is available: {}",
            super::secret_memory::advice()
        ),
        _ => {
            out.write_str("it failed and wrote the cause to standard error; check the server's log")
        }
    }
}

/// Reads the exit status of a child process through a weak reference, so that the child's owner can
/// still drop the child. The default value refers to no process.
#[derive(Clone, Default)]
pub struct ExitWatch(Weak<Mutex<Child>>);

impl ExitWatch {
    pub(super) fn of(child: &Arc<Mutex<Child>>) -> Self {
        Self(Arc::downgrade(child))
    }

    /// Returns whether the child's owner still has it.
    pub fn is_owned(&self) -> bool {
        self.0.strong_count() > 0
    }

    /// Sends the child SIGKILL, unless it has ended.
    pub fn kill(&self) -> std::io::Result<()> {
        let Some(child) = self.0.upgrade() else {
            return Ok(());
        };
        let mut child = child.lock().unwrap_or_else(PoisonError::into_inner);
        child.start_kill()
    }

    /// Waits briefly for the exit. Returns `None` if the child still runs or its owner dropped it.
    pub(super) async fn wait(&self) -> Option<Exit> {
        let polling = async {
            loop {
                let status = self
                    .0
                    .upgrade()?
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .try_wait();
                if let Some(status) = status.ok()? {
                    return Some(Exit::Status(status));
                }
                tokio::time::sleep(STATUS_POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(STATUS_TIMEOUT, polling).await.ok()?
    }
}
