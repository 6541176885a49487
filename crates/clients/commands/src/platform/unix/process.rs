//! Processes and signals on Linux and macOS.

use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::{io, mem, ptr};

use rustix::process::{Resource, Rlimit, setrlimit};
use tokio::runtime::Handle;
use tokio::signal::unix::{SignalKind, signal};

use crate::BoxError;

/// The program that opens a URL, and its arguments before the URL.
pub(crate) const BROWSER: (&str, &[&str]) = match cfg!(target_os = "macos") {
    true => ("open", &[]),
    false => ("xdg-open", &[]),
};

/// Set by the signal handler itself, before the task of [`on_termination`] can run.
static IS_TERMINATING: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// Keeps this process and the programs that it starts from writing core dumps.
pub fn forbid_dumps() -> Result<(), BoxError> {
    let none = Rlimit {
        current: Some(0),
        maximum: Some(0),
    };
    setrlimit(Resource::Core, none)?;
    hide_memory()
}

/// Keeps the memory of this process from core dumps and debuggers, as macOS does by default.
/// Unlike [`forbid_dumps`], this does not pass on to other programs.
pub(crate) fn hide_memory() -> Result<(), BoxError> {
    #[cfg(target_os = "linux")]
    rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
    Ok(())
}

/// Keeps the pages of `bytes` out of swap until the process ends.
pub(crate) fn lock_memory(bytes: &mut [u8]) -> io::Result<()> {
    // SAFETY: the range is a live slice, so all of its pages are mapped and readable.
    Ok(unsafe { rustix::mm::mlock(bytes.as_mut_ptr().cast(), bytes.len()) }?)
}

/// Replaces this process with `command`. Returns only if the program does not start.
pub(crate) fn hand_over(command: &mut Command) -> io::Error {
    command.exec()
}

/// Waits for a program that uses the terminal. Meanwhile, Ctrl-C and Ctrl-\ concern only that program.
pub(crate) fn run_in_foreground(command: &mut Command) -> io::Result<ExitStatus> {
    // Unlike SIG_IGN, a handler does not pass on to the program.
    extern "C" fn ignore(_signal: libc::c_int) {}
    let swap = |signal, new: libc::sigaction| {
        let mut old = new;
        // SAFETY: both actions are valid, and the new one is `ignore` or was installed before.
        unsafe { libc::sigaction(signal, &raw const new, &raw mut old) };
        (signal, old)
    };
    // SAFETY: zero is a valid value for each member.
    let mut ignoring: libc::sigaction = unsafe { mem::zeroed() };
    ignoring.sa_sigaction = ignore as *const () as libc::sighandler_t;
    let saved = [libc::SIGINT, libc::SIGQUIT].map(|signal| swap(signal, ignoring));
    let status = command.status();
    for (signal, action) in saved {
        swap(signal, action);
    }
    status
}

/// Calls `exit` on the signals that would have ended the program.
pub(crate) fn on_termination(runtime: &Handle, exit: fn() -> !) -> io::Result<()> {
    let _within = runtime.enter();
    let signal = |kind: SignalKind| {
        let stream = signal(kind)?;
        signal_hook::flag::register(kind.as_raw_value(), Arc::clone(&IS_TERMINATING))
            .map(|_| stream)
    };
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut quit = signal(SignalKind::quit())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = (!is_hangup_ignored())
        .then(|| signal(SignalKind::hangup()))
        .transpose()?;
    runtime.spawn(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = quit.recv() => {}
            _ = terminate.recv() => {}
            Some(()) = async { hangup.as_mut()?.recv().await } => {}
        }
        exit();
    });
    Ok(())
}

/// Returns whether a signal of [`on_termination`] has arrived.
pub(crate) fn is_terminating() -> bool {
    IS_TERMINATING.load(Ordering::SeqCst)
}

/// Returns whether the program runs under `nohup`.
fn is_hangup_ignored() -> bool {
    // SAFETY: zero is a valid value for each member.
    let mut current: libc::sigaction = unsafe { mem::zeroed() };
    // SAFETY: without a new action, the call only writes `current`.
    let result = unsafe { libc::sigaction(libc::SIGHUP, ptr::null(), &raw mut current) };
    result == 0 && current.sa_sigaction == libc::SIG_IGN
}
