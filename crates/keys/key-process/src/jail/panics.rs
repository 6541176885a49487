//! Limits the output of a panic to its source location, so that it reveals no values.

use std::io::Write;
use std::panic::PanicHookInfo;

/// Makes every panic of the process print its source position and abort. The standard hook would
/// print the message, which may quote a value, and open files for a backtrace.
pub(super) fn install_hook() {
    std::panic::set_hook(Box::new(report_and_abort));
}

fn report_and_abort(panic: &PanicHookInfo<'_>) {
    if let Some(place) = panic.location() {
        let line = format!("key process: assertion failed at {place}\n");
        // A failure to write to standard error cannot be reported.
        let _untold = std::io::stderr().write_all(line.as_bytes());
    }
    std::process::abort();
}
