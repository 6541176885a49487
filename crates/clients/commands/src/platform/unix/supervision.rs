//! Runs a program as a child that its caller cannot tell from this process: it gets the signals, and
//! its end becomes that of this process.

use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicI32, Ordering};
use std::{io, mem, ptr};

use libc::c_int;
use rustix::io::Errno;
use rustix::process::{WaitOptions, wait};

/// The signals with which people and service managers end or control a program.
const FORWARDED: [c_int; 8] = [
    libc::SIGHUP,
    libc::SIGINT,
    libc::SIGQUIT,
    libc::SIGTERM,
    libc::SIGUSR1,
    libc::SIGUSR2,
    libc::SIGALRM,
    libc::SIGWINCH,
];

/// The program's process ID, or 0 while it does not run.
static PROGRAM: AtomicI32 = AtomicI32::new(0);
/// The last signal that arrived while it did not run.
static PENDING: AtomicI32 = AtomicI32::new(0);

/// Keeps the forwarded signals from ending this process, so that it can clean up.
pub(crate) fn hold_signals() {
    for signal in FORWARDED {
        // SAFETY: zero is a valid value for each member.
        let mut action: libc::sigaction = unsafe { mem::zeroed() };
        // SAFETY: without a new action, the call only writes `action`.
        unsafe { libc::sigaction(signal, ptr::null(), &raw mut action) };
        // As under `nohup`, the program must inherit an ignored signal.
        if action.sa_sigaction != libc::SIG_IGN {
            action.sa_sigaction = forward as *const () as libc::sighandler_t;
            action.sa_flags = libc::SA_SIGINFO | libc::SA_RESTART;
            // SAFETY: `forward` has the signature of SA_SIGINFO, and is async-signal-safe.
            unsafe { libc::sigaction(signal, &raw const action, ptr::null_mut()) };
        }
    }
}

/// Runs `command` to its end. Call [`hold_signals`] first.
pub(crate) fn supervise(command: &mut Command) -> io::Result<ExitStatus> {
    // If it is ignored, the system discards the program's status.
    restore_default(libc::SIGCHLD);
    #[cfg(target_os = "linux")]
    end_with_this_process(command);
    let program = command.spawn()?.id().cast_signed();
    // This frees the secrets, which wipes them.
    command.env_clear();
    PROGRAM.store(program, Ordering::SeqCst);
    match PENDING.swap(0, Ordering::SeqCst) {
        0 => {}
        signal => send(program, signal),
    }
    // The first process of a container must also collect the orphans.
    let status = loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((id, status))) if id.as_raw_nonzero().get() == program => {
                break Ok(ExitStatus::from_raw(status.as_raw()));
            }
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => break Err(error.into()),
        }
    };
    PROGRAM.store(0, Ordering::SeqCst);
    status
}

/// Ends this process with the status or the signal that ended the program.
pub(crate) fn exit_with(status: ExitStatus) -> ! {
    if let Some(signal) = status.signal() {
        restore_default(signal);
        send(std::process::id().cast_signed(), signal);
        // The first process of a container survives its own signals.
        std::process::exit(128 + signal);
    }
    std::process::exit(status.code().unwrap_or(1))
}

extern "C" fn forward(signal: c_int, details: &libc::siginfo_t, _context: *mut libc::c_void) {
    #[cfg(target_os = "linux")]
    let is_from_kernel = details.si_code == libc::SI_KERNEL;
    #[cfg(not(target_os = "linux"))]
    let is_from_kernel = details.si_pid == 0;
    match PROGRAM.load(Ordering::SeqCst) {
        0 if signal == libc::SIGWINCH => {}
        0 => PENDING.store(signal, Ordering::SeqCst),
        // A terminal sends its keys and its new size to the program too.
        _ if is_from_kernel && matches!(signal, libc::SIGINT | libc::SIGQUIT | libc::SIGWINCH) => {}
        program => send(program, signal),
    }
}

fn send(process: i32, signal: c_int) {
    // SAFETY: the call takes no pointer.
    unsafe { libc::kill(process, signal) };
}

fn restore_default(signal: c_int) {
    // SAFETY: the default action needs no handler.
    unsafe { libc::signal(signal, libc::SIG_DFL) };
}

/// SIGKILL cannot be forwarded.
#[cfg(target_os = "linux")]
fn end_with_this_process(command: &mut Command) {
    use rustix::process::{Signal, set_parent_process_death_signal};
    use std::os::unix::process::CommandExt;

    let request = || Ok(set_parent_process_death_signal(Some(Signal::KILL))?);
    // SAFETY: the closure makes one system call, and allocates nothing.
    unsafe { command.pre_exec(request) };
}
