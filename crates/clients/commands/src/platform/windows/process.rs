//! Processes and console events on Windows.

use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::process::{Command, ExitStatus};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, ptr};

use strongroom_base::windows::{check, length_of};
use tokio::runtime::Handle;
use windows_sys::Win32::Foundation::{FALSE, TRUE};
use windows_sys::Win32::System::Console::{CTRL_BREAK_EVENT, CTRL_C_EVENT, SetConsoleCtrlHandler};
use windows_sys::Win32::System::ErrorReporting::{WER_FAULT_REPORTING_FLAG_NOHEAP, WerSetFlags};
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, JOB_OBJECT_LIMIT_BREAKAWAY_OK,
    JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE, JOBOBJECT_EXTENDED_LIMIT_INFORMATION,
    JobObjectExtendedLimitInformation, SetInformationJobObject,
};
use windows_sys::Win32::System::Memory::VirtualLock;
use windows_sys::Win32::System::Threading::GetCurrentProcess;
use windows_sys::core::BOOL;

use crate::BoxError;

/// The program that opens a URL, and its arguments before the URL. No shell sees the URL.
pub(crate) const BROWSER: (&str, &[&str]) = ("rundll32", &["url.dll,FileProtocolHandler"]);

static IS_TERMINATING: AtomicBool = AtomicBool::new(false);
static EXIT: OnceLock<fn() -> !> = OnceLock::new();

/// Keeps the heap of this process out of crash reports.
pub fn forbid_dumps() -> Result<(), BoxError> {
    // SAFETY: the call takes no pointer. It fails where there is no error reporting.
    unsafe { WerSetFlags(WER_FAULT_REPORTING_FLAG_NOHEAP) };
    Ok(())
}

pub(crate) use forbid_dumps as hide_memory;

/// Keeps the pages of `bytes` out of the page file until the process ends.
pub(crate) fn lock_memory(bytes: &mut [u8]) -> io::Result<()> {
    // SAFETY: the range is a live slice, so all of its pages are committed.
    check(unsafe { VirtualLock(bytes.as_mut_ptr().cast(), bytes.len()) })
}

/// Runs `command`, and exits with its status. Returns only if the program does not start.
pub(crate) fn hand_over(command: &mut Command) -> io::Error {
    match supervise(command) {
        Ok(status) => exit_with(status),
        Err(error) => error,
    }
}

/// Waits for a program that uses the console. Editors there read Ctrl-C as a key.
pub(crate) fn run_in_foreground(command: &mut Command) -> io::Result<std::process::ExitStatus> {
    command.status()
}

/// Calls `exit` on Ctrl-C, and when the console closes.
pub(crate) fn on_termination(_runtime: &Handle, exit: fn() -> !) -> io::Result<()> {
    extern "system" fn terminate(_event: u32) -> BOOL {
        IS_TERMINATING.store(true, Ordering::SeqCst);
        EXIT.get().map_or(FALSE, |exit| exit())
    }
    match EXIT.set(exit) {
        Ok(()) => add_handler(terminate),
        Err(_) => Ok(()),
    }
}

/// Returns whether an event of [`on_termination`] has arrived.
pub(crate) fn is_terminating() -> bool {
    IS_TERMINATING.load(Ordering::SeqCst)
}

/// Does nothing: [`supervise`] handles the events of the console.
pub(crate) fn hold_signals() {}

/// Ends this process with the status of a program.
pub(crate) fn exit_with(status: ExitStatus) -> ! {
    std::process::exit(status.code().unwrap_or(1))
}

/// Runs `command` to its end.
pub(crate) fn supervise(command: &mut Command) -> io::Result<ExitStatus> {
    // The console sends each event to the program too, which decides whether to exit.
    extern "system" fn keep_waiting(event: u32) -> BOOL {
        // HandlerRoutine: after any other event, returning ends this process, and with it the program.
        if !matches!(event, CTRL_C_EVENT | CTRL_BREAK_EVENT) {
            loop {
                std::thread::park();
            }
        }
        TRUE
    }
    add_handler(keep_waiting)?;
    let job = enter_job()?;
    // If this process is killed, so are the program and its children, such as the `node` of `npm`.
    set_limits(&job, JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE)?;
    let status = command.spawn().and_then(|mut child| {
        // This frees the secrets, which wipes them.
        command.env_clear();
        child.wait()
    });
    set_limits(&job, 0)?;
    status
}

/// Puts this process, and all that it starts, into a new job.
fn enter_job() -> io::Result<OwnedHandle> {
    // SAFETY: the attributes and the name are optional.
    let handle = unsafe { CreateJobObjectW(ptr::null(), ptr::null()) };
    check((!handle.is_null()).into())?;
    // SAFETY: the handle is open, and has no other owner.
    let job = unsafe { OwnedHandle::from_raw_handle(handle) };
    // SAFETY: the call has no preconditions.
    let process = unsafe { GetCurrentProcess() };
    // SAFETY: both handles are open.
    check(unsafe { AssignProcessToJobObject(handle, process) })?;
    Ok(job)
}

fn set_limits(job: &OwnedHandle, flags: u32) -> io::Result<()> {
    let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
    limits.BasicLimitInformation.LimitFlags = flags | JOB_OBJECT_LIMIT_BREAKAWAY_OK;
    let length = length_of::<JOBOBJECT_EXTENDED_LIMIT_INFORMATION>()?;
    // SAFETY: `limits` has the type and the length of this class.
    check(unsafe {
        SetInformationJobObject(
            job.as_raw_handle(),
            JobObjectExtendedLimitInformation,
            (&raw const limits).cast(),
            length,
        )
    })
}

fn add_handler(handler: extern "system" fn(u32) -> BOOL) -> io::Result<()> {
    // SAFETY: the handler lives as long as the process, and can run on any thread.
    check(unsafe { SetConsoleCtrlHandler(Some(handler), TRUE) })
}
