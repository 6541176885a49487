//! Makes a memory fault end the process with its own signal.

/// Removes the standard library's handlers for SIGSEGV and SIGBUS. They call `sigaction`, which the
/// seccomp filter forbids, so the service would see SIGSYS instead of the real cause.
pub(super) fn restore_defaults() {
    for signal in [libc::SIGSEGV, libc::SIGBUS] {
        // SAFETY: the default action runs no code in this process. Both signal numbers are valid.
        unsafe { libc::signal(signal, libc::SIG_DFL) };
    }
}
