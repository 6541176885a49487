//! The standard streams on Windows.

use std::fs::File;
use std::io;
use std::os::windows::io::{AsHandle, AsRawHandle};

use windows_sys::Win32::Foundation::{HANDLE, WAIT_OBJECT_0};
use windows_sys::Win32::System::Console::{
    CONSOLE_MODE, ENABLE_ECHO_INPUT, FlushConsoleInputBuffer, GetConsoleMode, INPUT_RECORD,
    KEY_EVENT, ReadConsoleInputW, SetConsoleMode,
};
use windows_sys::Win32::System::Threading::WaitForSingleObject;
use windows_sys::core::BOOL;

/// How long to wait for the next line of a paste.
const PASTE_PAUSE_MILLIS: u32 = 100;

/// Returns a standard stream as a file, which has no buffer and converts nothing.
pub fn duplicate(stream: impl AsHandle) -> io::Result<File> {
    stream.as_handle().try_clone_to_owned().map(File::from)
}

/// Runs `read` without echo, and discards unread input before and after it.
pub(super) fn without_echo<T>(read: impl FnOnce() -> T) -> io::Result<T> {
    let mut shown = 0;
    // SAFETY: `shown` is writable.
    check(unsafe { GetConsoleMode(console(), &raw mut shown) })?;
    set_mode(shown & !ENABLE_ECHO_INPUT)?;
    let result = read();
    set_mode(shown)?;
    Ok(result)
}

/// Returns whether more was pasted than was read. Call it last within [`without_echo`].
pub(super) fn is_paste_unread() -> io::Result<bool> {
    // SAFETY: the handle stays open.
    while unsafe { WaitForSingleObject(console(), PASTE_PAUSE_MILLIS) } == WAIT_OBJECT_0 {
        let (mut record, mut count) = (INPUT_RECORD::default(), 0);
        // SAFETY: `record` has room for one event, and `count` is writable.
        check(unsafe { ReadConsoleInputW(console(), &raw mut record, 1, &raw mut count) })?;
        // SAFETY: the record is initialized, and this member has only integers.
        let key = unsafe { record.Event.KeyEvent };
        // The release of Enter is an event too.
        if u32::from(record.EventType) == KEY_EVENT && key.bKeyDown != 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

fn set_mode(mode: CONSOLE_MODE) -> io::Result<()> {
    // SAFETY: the handle stays open.
    check(unsafe { SetConsoleMode(console(), mode) })?;
    // SAFETY: the handle stays open.
    check(unsafe { FlushConsoleInputBuffer(console()) })
}

fn console() -> HANDLE {
    io::stdin().as_raw_handle()
}

fn check(result: BOOL) -> io::Result<()> {
    if result != 0 {
        return Ok(());
    }
    let cause = io::Error::last_os_error();
    Err(io::Error::other(format!(
        "cannot hide the input in this terminal: {cause}; pass the value in a file or a pipe"
    )))
}
