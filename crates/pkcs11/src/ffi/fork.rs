//! Detects fork() with a flag in a page that the kernel zeroes in the child (`MADV_WIPEONFORK`).

use std::io;
use std::ptr::{NonNull, null_mut};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU8, Ordering};

use rustix::mm::{Advice, MapFlags, ProtFlags, madvise, mmap_anonymous};

const PAGE_BYTES: usize = 4096;

/// The flag. Its page is mapped once and never unmapped.
static MARK: OnceLock<&'static AtomicU8> = OnceLock::new();

/// Returns whether [`mark_process`] was called in this process, as opposed to an ancestor.
pub(crate) fn is_marked_process() -> bool {
    MARK.get()
        .is_some_and(|mark| mark.load(Ordering::Relaxed) != 0)
}

/// Sets the flag for this process.
///
/// # Errors
/// Fails if the kernel cannot map the page or does not support `MADV_WIPEONFORK`.
pub(crate) fn mark_process() -> io::Result<()> {
    let mark = match MARK.get() {
        Some(mark) => mark,
        None => {
            let mark = map_mark()?;
            MARK.get_or_init(|| mark)
        }
    };
    mark.store(1, Ordering::Relaxed);
    Ok(())
}

fn map_mark() -> io::Result<&'static AtomicU8> {
    let (access, flags) = (ProtFlags::READ | ProtFlags::WRITE, MapFlags::PRIVATE);
    // SAFETY: the kernel chooses the address, so no existing mapping is replaced.
    let page = unsafe { mmap_anonymous(null_mut(), PAGE_BYTES, access, flags) }?;
    // SAFETY: the page was just mapped and is not in use yet.
    unsafe { madvise(page, PAGE_BYTES, Advice::LinuxWipeOnFork) }?;
    let mark = NonNull::new(page.cast::<AtomicU8>()).ok_or(io::ErrorKind::OutOfMemory)?;
    // SAFETY: the page is zeroed, readable, writable, aligned and never unmapped.
    Ok(unsafe { mark.as_ref() })
}
