//! Ends the process without the module's help.

/// Exits with status 0. Unlike `exit(3)`, it runs none of the module's destructors, which would free
/// state that another thread may still be using.
pub(crate) fn at_once() -> ! {
    // SAFETY: `_exit(2)` has no preconditions.
    unsafe { libc::_exit(0) }
}
