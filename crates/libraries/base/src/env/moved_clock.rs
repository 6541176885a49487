//! Lets tests shift the wall clock of whole processes through a file beside the running binary.
//! Only builds with debug assertions contain this module, so it is never shipped.

use std::ffi::OsString;
use std::fs::File;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::ptr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, Ordering};

use rustix::mm::{MapFlags, ProtFlags, mmap};

/// Appended to the binary's path to form the path of the clock file.
const SUFFIX: &str = ".clock";
/// The size of the clock file: two 64-bit integers in native byte order.
pub const BYTES: usize = 16;

/// The content of the clock file, in milliseconds: an offset to add, and a fixed time that replaces
/// the clock unless it is 0.
type ClockFile = [AtomicI64; 2];

/// The mapped clock file, or `None` if there was none at the first use of the clock.
static CLOCK_FILE: OnceLock<Option<&'static ClockFile>> = OnceLock::new();

/// Returns the path of the clock file for the binary at `program`.
pub fn file_of(program: &Path) -> PathBuf {
    let mut name = OsString::from(program);
    name.push(SUFFIX);
    name.into()
}

/// Applies the clock file to the real time `millis`. Only the first call makes system calls.
pub(super) fn moved(millis: i64) -> i64 {
    let Some([ahead, instead]) = CLOCK_FILE.get_or_init(attach) else {
        return millis;
    };
    match instead.load(Ordering::SeqCst) {
        0 => millis.saturating_add(ahead.load(Ordering::SeqCst)),
        instead => instead,
    }
}

/// Maps the file, if there is one.
fn attach() -> Option<&'static ClockFile> {
    let file = File::open(file_of(&std::env::current_exe().ok()?)).ok()?;
    if file.metadata().ok()?.len() < BYTES as u64 {
        return None;
    }
    // SAFETY: a new mapping at an address that the kernel chooses.
    let mapped = unsafe {
        mmap(
            ptr::null_mut(),
            BYTES,
            ProtFlags::READ,
            MapFlags::SHARED,
            file.as_fd(),
            0,
        )
    };
    let mapped = mapped.ok()?.cast::<ClockFile>();
    // SAFETY: the mapping has the size of the type, is page-aligned, and is never unmapped. Only
    // tests write to the file, one word at a time.
    Some(unsafe { &*mapped })
}
