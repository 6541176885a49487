//! Precautions for code that runs in the process of another program.

/// Returns whether the program has more privileges than the user who set its environment, as after
/// a set-user-ID start. That user must not choose a `credential_process` or a file to write.
pub(crate) fn is_privileged() -> bool {
    #[cfg(unix)]
    // SAFETY: the call has no preconditions.
    return unsafe { libc::getauxval(libc::AT_SECURE) } != 0;
    #[cfg(windows)]
    false
}

/// Runs `work` so that a write to a closed connection fails, instead of ending a C program.
#[cfg(unix)]
pub(crate) fn without_sigpipe<T>(work: impl FnOnce() -> T) -> T {
    use std::ptr::null_mut;

    // SAFETY: zero is a valid value of a signal set, and on Linux the empty one.
    let mut pipe: libc::sigset_t = unsafe { std::mem::zeroed() };
    let mut before = pipe;
    // SAFETY: the set is initialized.
    unsafe { libc::sigaddset(&raw mut pipe, libc::SIGPIPE) };
    // SAFETY: both sets are valid.
    unsafe { libc::pthread_sigmask(libc::SIG_BLOCK, &raw const pipe, &raw mut before) };
    let result = work();
    // SAFETY: the set is initialized.
    if unsafe { libc::sigismember(&raw const before, libc::SIGPIPE) } == 0 {
        let at_once = libc::timespec {
            tv_sec: 0,
            tv_nsec: 0,
        };
        // SAFETY: the set and the timeout are valid, and the signal's details are optional.
        unsafe { libc::sigtimedwait(&raw const pipe, null_mut(), &raw const at_once) };
        // SAFETY: the set is valid, and the former one is optional.
        unsafe { libc::pthread_sigmask(libc::SIG_UNBLOCK, &raw const pipe, null_mut()) };
    }
    result
}

/// Windows has no such signal.
#[cfg(windows)]
pub(crate) fn without_sigpipe<T>(work: impl FnOnce() -> T) -> T {
    work()
}
