//! The system calls for secret and locked memory, and how the kernel accounts for them.

#[cfg(test)]
pub(crate) mod simulated;

use std::io;
use std::os::fd::{FromRawFd, OwnedFd};
use std::ptr::NonNull;

use rustix::mm::{MapFlags, MlockFlags, ProtFlags};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::{PAGE_BYTES, Source};

/// How a kernel charges secret memory against RLIMIT_MEMLOCK.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Accounting {
    /// `mmap` charges the whole mapping to the process, or fails. Linux 6.18 does this.
    PerProcess,
    /// The first access to a page charges it to the user, root included, or raises SIGBUS. Locked
    /// memory is counted separately, per process. Linux 7.3 does this.
    PerUser,
}

/// The operations whose behaviour depends on the kernel version and on resource limits.
///
/// # Safety
/// `map_secret` must return a new, page-aligned, zero-filled mapping. A page of it must be readable
/// and writable from the time that `obtain` returns true until it is unmapped.
pub unsafe trait Kernel: Sync {
    /// Maps `bytes` of secret memory. Each page must be obtained before it is accessed.
    fn map_secret(&self, bytes: usize) -> io::Result<NonNull<u8>>;

    /// Backs a page of secret memory with RAM. Returns false if the kernel refuses.
    ///
    /// # Safety
    /// `page` must be an unused page of a mapping from [`Kernel::map_secret`].
    unsafe fn obtain(&self, page: *mut u8) -> bool;

    /// Excludes anonymous memory from swap.
    ///
    /// # Safety
    /// The range must be mapped.
    unsafe fn lock(&self, start: *mut u8, bytes: usize) -> io::Result<()>;

    /// Unmaps a range of pages.
    ///
    /// # Safety
    /// The caller must own the range and never access it again.
    unsafe fn unmap(&self, start: *mut u8, bytes: usize);

    /// Returns RLIMIT_MEMLOCK in bytes. Not permitted in the sandbox.
    fn lock_limit(&self) -> usize;

    /// Returns the locked memory charged to this process, in KiB. Not permitted in the sandbox.
    fn locked_kib(&self) -> Option<usize>;
}

impl Accounting {
    /// Probes `kernel` with a one-page mapping. Returns `None` if it provides no secret memory.
    pub(super) fn detect(kernel: &dyn Kernel) -> Option<Self> {
        let bytes = kernel_page_bytes();
        let before = kernel.locked_kib();
        let probe = kernel.map_secret(bytes).ok()?;
        let after = kernel.locked_kib();
        // SAFETY: the probe was mapped above and is not used.
        unsafe { kernel.unmap(probe.as_ptr(), bytes) };
        Some(match before.zip(after) {
            Some((before, after)) if after > before => Self::PerProcess,
            _ => Self::PerUser,
        })
    }
}

// SAFETY: memfd_secret(2) memory is zero-filled, and the kernel never evicts a page of it.
unsafe impl Kernel for Source {
    fn map_secret(&self, bytes: usize) -> io::Result<NonNull<u8>> {
        if *self == Self::Anonymous {
            return Err(io::ErrorKind::Unsupported.into());
        }
        let file = memfd_secret()?;
        let length = u64::try_from(bytes).map_err(|_| io::ErrorKind::InvalidInput)?;
        rustix::fs::ftruncate(&file, length)?;
        let (anywhere, access) = (std::ptr::null_mut(), ProtFlags::READ | ProtFlags::WRITE);
        // SAFETY: a fresh mapping at an address of the kernel's choice touches no existing object.
        let base =
            unsafe { rustix::mm::mmap(anywhere, bytes, access, MapFlags::SHARED, &file, 0) }?;
        NonNull::new(base.cast()).ok_or_else(|| io::ErrorKind::OutOfMemory.into())
    }

    unsafe fn obtain(&self, page: *mut u8) -> bool {
        // The page is faulted in by letting a system call write to it. If the kernel refuses the
        // page, the call returns EFAULT, whereas an access from user space would raise SIGBUS. The
        // call is made directly, because the C library's getrandom may run in user space (vDSO).
        // MADV_POPULATE_WRITE is no alternative, because secret memory does not support it.
        // SAFETY: the kernel writes at most one byte, to a page that is not in use.
        while unsafe { libc::syscall(libc::SYS_getrandom, page, 1_usize, 0_usize) } != 1 {
            if io::Error::last_os_error().kind() != io::ErrorKind::Interrupted {
                return false;
            }
        }
        // SAFETY: the page is present now, and still not in use.
        unsafe { page.write(0) };
        true
    }

    unsafe fn lock(&self, start: *mut u8, bytes: usize) -> io::Result<()> {
        // mlock2(2): the whole range is charged now, and each page is allocated on first access.
        // SAFETY: the range is mapped, and locking does not change its contents.
        Ok(unsafe { rustix::mm::mlock_with(start.cast(), bytes, MlockFlags::ONFAULT) }?)
    }

    unsafe fn unmap(&self, start: *mut u8, bytes: usize) {
        // SAFETY: the caller gives up the range.
        let unmapped = unsafe { rustix::mm::munmap(start.cast(), bytes) };
        debug_assert!(unmapped.is_ok());
    }

    fn lock_limit(&self) -> usize {
        let limit = getrlimit(Resource::Memlock).current.unwrap_or(u64::MAX);
        usize::try_from(limit).unwrap_or(usize::MAX)
    }

    fn locked_kib(&self) -> Option<usize> {
        let status = std::fs::read_to_string("/proc/self/status").ok()?;
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("VmLck:"))?;
        line.split_whitespace().next()?.parse().ok()
    }
}

/// Removes RLIMIT_MEMLOCK if the process has CAP_SYS_RESOURCE, and otherwise raises it to the hard
/// limit. No finite limit is always enough, because the secret memory of the user's other processes
/// may count against it.
pub(crate) fn raise_lock_limit() {
    for maximum in [None, getrlimit(Resource::Memlock).maximum] {
        let current = maximum;
        if setrlimit(Resource::Memlock, Rlimit { current, maximum }).is_ok() {
            return;
        }
    }
}

/// Returns the kernel's page size in bytes: 4 KiB, or 16 or 64 KiB on some ARM machines.
pub(crate) fn kernel_page_bytes() -> usize {
    // SAFETY: sysconf takes and returns only integers.
    let bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    // On Linux the call cannot fail, and no page is smaller.
    usize::try_from(bytes).unwrap_or(0).max(PAGE_BYTES)
}

fn memfd_secret() -> io::Result<OwnedFd> {
    // SAFETY: memfd_secret takes one flag word and no pointer.
    let answer = unsafe { libc::syscall(libc::SYS_memfd_secret, libc::O_CLOEXEC) };
    if answer < 0 {
        return Err(io::Error::last_os_error());
    }
    let fd = libc::c_int::try_from(answer).map_err(|_| io::ErrorKind::InvalidData)?;
    // SAFETY: the kernel just made this descriptor, so no one else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}
