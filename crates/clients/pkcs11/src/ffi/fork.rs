//! Detects fork() with a flag in a page that the kernel zeroes in the child (`MADV_WIPEONFORK`).
//! Where the kernel cannot do that, as in gVisor, each call compares the process ID instead.

use std::io;
use std::ptr::{NonNull, null_mut};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU8, AtomicU32, Ordering};

use rustix::mm::{Advice, MapFlags, ProtFlags, madvise, mmap_anonymous, munmap};

const PAGE_BYTES: usize = 4096;

/// The flag. Its page is mapped once and never unmapped.
static MARK: OnceLock<&'static AtomicU8> = OnceLock::new();
/// The ID of the marked process if there is no such page, and otherwise 0.
static MARKED_ID: AtomicU32 = AtomicU32::new(0);

/// Returns whether [`mark_process`] was called in this process, as opposed to an ancestor.
pub(crate) fn is_marked_process() -> bool {
    match MARK.get() {
        Some(mark) => mark.load(Ordering::Relaxed) != 0,
        None => has_marked_id(),
    }
}

/// Marks this process.
pub(crate) fn mark_process() {
    match MARK.get().copied().map_or_else(map_mark, Ok) {
        Ok(mark) => MARK.get_or_init(|| mark).store(1, Ordering::Relaxed),
        Err(_) => MARKED_ID.store(std::process::id(), Ordering::Relaxed),
    }
}

#[cold]
fn has_marked_id() -> bool {
    MARKED_ID.load(Ordering::Relaxed) == std::process::id()
}

fn map_mark() -> io::Result<&'static AtomicU8> {
    let (access, flags) = (ProtFlags::READ | ProtFlags::WRITE, MapFlags::PRIVATE);
    // SAFETY: the kernel chooses the address, so no existing mapping is replaced.
    let page = unsafe { mmap_anonymous(null_mut(), PAGE_BYTES, access, flags) }?;
    // SAFETY: the page was just mapped and is not in use yet.
    let advised = unsafe { madvise(page, PAGE_BYTES, Advice::LinuxWipeOnFork) };
    if let Err(error) = advised {
        // SAFETY: nothing refers to the page.
        unsafe { munmap(page, PAGE_BYTES) }?;
        return Err(error.into());
    }
    let mark = NonNull::new(page.cast::<AtomicU8>()).ok_or(io::ErrorKind::OutOfMemory)?;
    // SAFETY: the page is zeroed, readable, writable, aligned and never unmapped.
    Ok(unsafe { mark.as_ref() })
}
