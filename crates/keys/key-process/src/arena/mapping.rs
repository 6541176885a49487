//! Memory mappings: memfd_secret if it is available, otherwise locked anonymous memory. A mapping
//! reports only the protections that it really has.

use std::io;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use rustix::mm::{Advice, MapFlags, ProtFlags};

use super::kernel::{Kernel, kernel_page_bytes};
use super::lock::Lock;
use super::{Memory, MemoryProtection};

/// After the kernel refuses a page, this many further requests for pages fail at once, without a
/// system call.
const REQUESTS_SKIPPED: u32 = 256;

/// A private, zero-filled region; unmapped on drop. Only the prefix that [`Mapping::obtain`] has
/// confirmed may be accessed.
pub(super) struct Mapping {
    kernel: &'static dyn Kernel,
    base: NonNull<u8>,
    protection: MemoryProtection,
    /// The length of the accessible prefix, in bytes.
    obtained: AtomicUsize,
    /// Guards changes to `obtained` and `requests_to_skip`.
    growing: Lock,
    requests_to_skip: AtomicU32,
}

// SAFETY: the mapping belongs to the process, not to a thread; only its owner reaches the bytes.
unsafe impl Send for Mapping {}

// SAFETY: shared methods write only to pages beyond the accessible prefix, under a lock.
unsafe impl Sync for Mapping {}

impl Mapping {
    /// Maps `bytes` of secret memory, none of which is accessible before [`Mapping::obtain`].
    pub(super) fn secret(kernel: &'static dyn Kernel, bytes: usize) -> io::Result<Self> {
        let bytes = whole_pages(bytes)?;
        let mut mapping = Self::new(kernel, kernel.map_secret(bytes)?, bytes, Memory::Secretmem);
        mapping.protection.fork_excluded = mapping.advise(Advice::LinuxDontFork);
        Ok(mapping)
    }

    /// Maps `bytes` of anonymous memory that is never swapped.
    pub(super) fn locked(kernel: &'static dyn Kernel, bytes: usize) -> io::Result<Self> {
        let mut mapping = Self::anonymous(kernel, bytes, MapFlags::empty())?;
        // SAFETY: the range is exactly this mapping.
        unsafe { kernel.lock(mapping.base.as_ptr(), mapping.protection.bytes) }?;
        mapping.protection.memory = Memory::Locked;
        Ok(mapping)
    }

    /// Maps `bytes` of anonymous memory without reserving it.
    pub(super) fn ordinary(kernel: &'static dyn Kernel, bytes: usize) -> io::Result<Self> {
        Self::anonymous(kernel, bytes, MapFlags::NORESERVE)
    }

    fn anonymous(kernel: &'static dyn Kernel, bytes: usize, more: MapFlags) -> io::Result<Self> {
        let bytes = whole_pages(bytes)?;
        // SAFETY: a fresh mapping at an address of the kernel's choice touches no existing object.
        let base = unsafe {
            rustix::mm::mmap_anonymous(
                std::ptr::null_mut(),
                bytes,
                ProtFlags::READ | ProtFlags::WRITE,
                MapFlags::PRIVATE | more,
            )
        }?;
        let base = NonNull::new(base.cast()).ok_or(io::ErrorKind::OutOfMemory)?;
        let mut mapping = Self::new(kernel, base, bytes, Memory::Unlocked);
        *mapping.obtained.get_mut() = bytes;
        mapping.protection.fork_excluded = mapping.advise(Advice::LinuxWipeOnFork);
        Ok(mapping)
    }

    fn new(kernel: &'static dyn Kernel, base: NonNull<u8>, bytes: usize, memory: Memory) -> Self {
        let protection = MemoryProtection {
            memory,
            dump_excluded: false,
            fork_excluded: false,
            bytes,
        };
        let mut mapping = Self {
            kernel,
            base,
            protection,
            obtained: AtomicUsize::new(0),
            growing: Lock::new(),
            requests_to_skip: AtomicU32::new(0),
        };
        mapping.protection.dump_excluded = mapping.advise(Advice::LinuxDontDump);
        mapping
    }

    fn advise(&self, advice: Advice) -> bool {
        // SAFETY: the range is exactly this mapping, and none of the advices used here changes what
        // this process reads from it.
        unsafe { rustix::mm::madvise(self.base.as_ptr().cast(), self.protection.bytes, advice) }
            .is_ok()
    }

    /// Makes the first `bytes` accessible. Returns false if the mapping is shorter or the kernel
    /// refuses a page; pages obtained so far stay accessible.
    pub(super) fn obtain(&self, bytes: usize) -> bool {
        bytes <= self.obtained.load(Ordering::Acquire)
            || (bytes <= self.protection.bytes && self.grow(bytes))
    }

    #[cold]
    fn grow(&self, bytes: usize) -> bool {
        let _held = self.growing.hold();
        let page_bytes = kernel_page_bytes();
        for offset in (self.obtained.load(Ordering::Relaxed)..bytes).step_by(page_bytes) {
            if let Some(left) = self.requests_to_skip.load(Ordering::Relaxed).checked_sub(1) {
                self.requests_to_skip.store(left, Ordering::Relaxed);
                return false;
            }
            // SAFETY: only a secret mapping has pages beyond its prefix, and they are not in use.
            if !unsafe { self.kernel.obtain(self.base.as_ptr().wrapping_add(offset)) } {
                self.requests_to_skip
                    .store(REQUESTS_SKIPPED, Ordering::Relaxed);
                return false;
            }
            self.obtained.store(offset + page_bytes, Ordering::Release);
        }
        true
    }

    /// Obtains as many pages as the kernel grants and unmaps the rest. Returns `None` if it grants
    /// none.
    pub(super) fn into_obtained(mut self) -> Option<Self> {
        if self.obtain(self.protection.bytes) {
            return Some(self);
        }
        let obtained = Some(*self.obtained.get_mut()).filter(|bytes| *bytes > 0)?;
        let rest = self.base.as_ptr().wrapping_add(obtained);
        // SAFETY: the range is the inaccessible end of this mapping, which is shortened below.
        unsafe { self.kernel.unmap(rest, self.protection.bytes - obtained) };
        self.protection.bytes = obtained;
        Some(self)
    }

    /// Frees the pages, if the kernel can do so without giving up the reservation. The contents
    /// must already be wiped.
    pub(super) fn release_pages(&mut self) {
        let advice = match self.protection.memory {
            Memory::Locked => Advice::LinuxDontneedLocked,
            Memory::Unlocked => Advice::LinuxDontNeed,
            // Secret pages are freed only when they are unmapped, so the mapping is replaced with a
            // new one.
            Memory::Secretmem => {
                if *self.obtained.get_mut() > 0
                    && let Ok(unused) = Self::secret(self.kernel, self.protection.bytes)
                {
                    *self = unused;
                }
                return;
            }
        };
        // SAFETY: the range is exactly this private mapping, which is borrowed exclusively. It
        // reads as zeros afterwards. Before Linux 5.18, locked pages stay.
        let _freed = unsafe {
            rustix::mm::madvise(self.base.as_ptr().cast(), self.protection.bytes, advice)
        };
    }

    pub(super) fn protection(&self) -> MemoryProtection {
        self.protection
    }

    pub(super) fn base(&self) -> NonNull<u8> {
        self.base
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: `base` came from mmap with exactly this length, and no borrow of the bytes
        // outlives `self`.
        unsafe { self.kernel.unmap(self.base.as_ptr(), self.protection.bytes) };
    }
}

fn whole_pages(bytes: usize) -> io::Result<usize> {
    let rounded = bytes.max(1).checked_next_multiple_of(kernel_page_bytes());
    rounded.ok_or_else(|| io::ErrorKind::InvalidInput.into())
}
