//! The secret arena: the only region of memory that may hold plaintext keys, and the allocator that
//! keeps every allocation of the key process inside it. It must never hand out memory that still
//! contains an earlier owner's data.

use std::io;

mod c_memory;
mod classes;
mod fallback;
mod heap;
mod kernel;
mod lock;
mod mapping;
mod page;
mod runs;
mod scratch;
mod space;
mod wipe;

#[cfg(test)]
pub(crate) mod tests;

pub use c_memory::{free, malloc, realloc, shelter_crypto_library};
pub use fallback::with_root_keys;
pub use heap::Heap;
pub use kernel::Kernel;
#[cfg(test)]
pub(crate) use kernel::simulated::Simulated;
pub(crate) use kernel::{kernel_page_bytes, raise_lock_limit};
pub use scratch::{SCRATCH_BYTES_MAX, Scratch};
pub(crate) use wipe::wipe;

use fallback::{FallbackMemory, RESERVE_BYTES};
use kernel::Accounting;
use mapping::Mapping;

/// The arena's allocation unit, in bytes. The kernel's page size, [`Arena::page_bytes`], is a
/// multiple of it.
pub(crate) const PAGE_BYTES: usize = 4096;

/// The smallest arena a key process can work in, in bytes.
pub const ARENA_BYTES_MIN: usize = 2 << 20;

/// The largest arena, in bytes: page numbers stay far inside 32 bits.
pub const ARENA_BYTES_MAX: usize = 4 << 30;

/// Some kernels limit secret memory per user. There, [`Arena::secret_only`] takes the limit divided
/// by this number, and leaves the rest to the other processes of the server.
const SHARES_OF_USER_LIMIT: usize = 4;

/// Under a per-user limit, [`Arena::secret_only`] requests at least this much beyond its minimum
/// size, for cached keys.
const CACHE_BYTES_MIN: usize = 1 << 20;

/// The kind of memory that the kernel provided for a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Memory {
    /// memfd_secret(2): out of the kernel's direct map, refused to ptrace, /proc/pid/mem and swap.
    Secretmem,
    /// Anonymous memory locked into RAM: never swapped, but readable by root.
    Locked,
    /// Anonymous memory without any lock.
    Unlocked,
}

/// Which memory to ask the kernel for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// memfd_secret, and locked anonymous memory where the kernel has none.
    Secretmem,
    /// Locked anonymous memory even where memfd_secret exists, to test that fallback.
    Anonymous,
}

/// The protections of a region, as confirmed by the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryProtection {
    /// The kind of memory.
    pub memory: Memory,
    /// Left out of core dumps (MADV_DONTDUMP).
    pub dump_excluded: bool,
    /// Absent from, or zero in, a forked child (MADV_DONTFORK, MADV_WIPEONFORK).
    pub fork_excluded: bool,
    /// Its size in bytes.
    pub bytes: usize,
}

/// Why an arena cannot be created or entered.
#[derive(Debug, thiserror::Error)]
pub enum ArenaError {
    /// Not even [`ARENA_BYTES_MIN`] could be mapped and locked.
    #[error(
        "the secret arena needs {ARENA_BYTES_MIN} bytes of locked memory, but RLIMIT_MEMLOCK allows {granted}"
    )]
    TooSmall {
        /// The bytes that RLIMIT_MEMLOCK grants.
        granted: usize,
        /// The kernel's error for the smallest attempt.
        #[source]
        cause: io::Error,
    },
    /// The heap allocates from an arena already.
    #[error("the heap already uses an arena")]
    AlreadyEntered,
}

/// A contiguous region of secret memory, all zero, that no one uses yet.
pub struct Arena {
    mapping: Mapping,
    /// Present if the kernel may refuse pages of `mapping` later.
    fallback: Option<FallbackMemory>,
    /// The limit on the secret memory of all processes of the user, if the kernel charges secret
    /// memory per user.
    user_limit: Option<usize>,
    page_bytes: usize,
}

impl Arena {
    /// Maps at most `requested` bytes, fewer if RLIMIT_MEMLOCK grants fewer. The arena uses secret
    /// memory as far as the kernel provides it, and locked memory beyond that. Its whole size is
    /// available regardless of other processes.
    ///
    /// # Errors
    /// [`ArenaError::TooSmall`] when fewer than [`ARENA_BYTES_MIN`] can be had.
    pub fn create(requested: usize, kernel: &'static dyn Kernel) -> Result<Self, ArenaError> {
        let accounting = Accounting::detect(kernel);
        let mapping = match accounting {
            Some(Accounting::PerProcess) => largest(kernel, requested, Mapping::secret),
            Some(Accounting::PerUser) | None => largest(kernel, requested, Mapping::locked),
        };
        let granted = kernel.lock_limit();
        let mut arena =
            Self::new(mapping.map_err(|cause| ArenaError::TooSmall { granted, cause })?);
        if accounting == Some(Accounting::PerUser) {
            arena.user_limit = Some(granted);
            arena.prefer_secret(kernel);
        }
        Ok(arena)
    }

    /// Maps between `least` and `requested` bytes of secret memory that the kernel has guaranteed,
    /// without a fallback.
    ///
    /// # Errors
    /// `OutOfMemory` or `WouldBlock` if the limit leaves too little; otherwise the error of
    /// memfd_secret(2).
    pub fn secret_only(
        kernel: &'static dyn Kernel,
        least: usize,
        requested: usize,
    ) -> io::Result<Self> {
        let mapping = if Accounting::detect(kernel) == Some(Accounting::PerProcess) {
            Some(largest(kernel, requested, Mapping::secret)?)
        } else {
            let share = (kernel.lock_limit() / SHARES_OF_USER_LIMIT).max(least + CACHE_BYTES_MIN);
            Mapping::secret(kernel, share.min(requested))?.into_obtained()
        };
        let mapping = mapping.filter(|mapping| mapping.protection().bytes >= least);
        Ok(Self::new(mapping.ok_or(io::ErrorKind::OutOfMemory)?))
    }

    /// Maps ordinary memory for data that is not secret: as much of `requested` as the kernel
    /// allows. Pages are allocated on first use.
    ///
    /// # Errors
    /// The kernel's error if it cannot map even [`ARENA_BYTES_MIN`].
    pub fn ordinary(requested: usize) -> io::Result<Self> {
        let page_bytes = kernel_page_bytes();
        let mut bytes = requested.clamp(ARENA_BYTES_MIN, ARENA_BYTES_MAX) & !(page_bytes - 1);
        loop {
            match Mapping::ordinary(&Source::Anonymous, bytes) {
                Err(_) if bytes > ARENA_BYTES_MIN => bytes = (bytes / 2).max(ARENA_BYTES_MIN),
                reserved => return reserved.map(Self::new),
            }
        }
    }

    /// Treats the kernel's pages as having at least `page_bytes`, a power of two, so that tests
    /// cover machines with large pages.
    #[must_use]
    pub fn with_page_bytes(mut self, page_bytes: usize) -> Self {
        self.page_bytes = self.page_bytes.max(page_bytes);
        self
    }

    /// Makes the kernel back the first `bytes` with RAM now, for stacks and root keys. If the
    /// kernel refuses, the whole arena becomes locked memory instead of secret memory. Hiding the
    /// keys would be pointless while the stacks that use them are readable.
    pub fn obtain(&mut self, bytes: usize) {
        if let Some(fallback) = self.fallback.take_if(|_| !self.mapping.obtain(bytes)) {
            self.mapping = fallback.locked;
        }
    }

    /// Returns the size for which to plan threads and caches: the arena's size, or the per-user
    /// limit on secret memory if that is smaller but at least `least`. The caches then overflow
    /// into locked memory only if other processes use part of that limit.
    pub fn budget_bytes(&self, least: usize) -> usize {
        let limit = self.user_limit.filter(|limit| *limit >= least);
        self.protection().bytes.min(limit.unwrap_or(usize::MAX))
    }

    /// Returns the arena's protections.
    pub fn protection(&self) -> MemoryProtection {
        self.mapping.protection()
    }

    /// Returns the kernel's page size in bytes, which is the granularity of guard pages.
    pub fn page_bytes(&self) -> usize {
        self.page_bytes
    }

    fn new(mapping: Mapping) -> Self {
        Self {
            mapping,
            fallback: None,
            user_limit: None,
            page_bytes: kernel_page_bytes(),
        }
    }

    /// If any secret memory is left, makes a secret mapping the arena's main memory, and keeps the
    /// locked mapping as its fallback.
    fn prefer_secret(&mut self, kernel: &'static dyn Kernel) {
        if let Ok(secret) = Mapping::secret(kernel, self.protection().bytes)
            && let Ok(reserve) = Mapping::secret(kernel, RESERVE_BYTES)
            && reserve.obtain(RESERVE_BYTES)
        {
            let locked = std::mem::replace(&mut self.mapping, secret);
            self.fallback = Some(FallbackMemory { locked, reserve });
        }
    }
}

/// Calls `map` with `requested` bytes, then with fewer, until it succeeds.
fn largest(
    kernel: &'static dyn Kernel,
    requested: usize,
    map: fn(&'static dyn Kernel, usize) -> io::Result<Mapping>,
) -> io::Result<Mapping> {
    let page_bytes = kernel_page_bytes();
    let mut bytes = requested.clamp(ARENA_BYTES_MIN, ARENA_BYTES_MAX) & !(page_bytes - 1);
    loop {
        match map(kernel, bytes) {
            Err(_) if bytes > ARENA_BYTES_MIN => {
                bytes = smaller(bytes, kernel.lock_limit(), page_bytes)
            }
            mapped => return mapped,
        }
    }
}

/// Returns the size to try after mapping `bytes` has failed: at most `granted`, the limit on locked
/// memory, and at least an eighth less than `bytes`. Sizes below the limit are tried too, because
/// part of it may already be in use. The result is never below [`ARENA_BYTES_MIN`].
fn smaller(bytes: usize, granted: usize, page_bytes: usize) -> usize {
    let next = granted.min(bytes - bytes / 8);
    (next & !(page_bytes - 1)).max(ARENA_BYTES_MIN)
}
