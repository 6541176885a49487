//! The memory that serves allocations when the kernel refuses more secret pages. It is reserved at
//! start, so other processes cannot take it away.

use std::alloc::Layout;
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};

use super::mapping::Mapping;
use super::space::Space;

/// The secret memory set aside for root and domain keys, in bytes.
pub(super) const RESERVE_BYTES: usize = 256 << 10;

thread_local! {
    /// Whether this thread is inside [`with_root_keys`].
    static HANDLES_ROOT_KEYS: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work`, which creates or copies root or domain keys. If secret memory is exhausted, its
/// allocations come from a reserve of secret memory instead of from locked memory.
pub fn with_root_keys<T>(work: impl FnOnce() -> T) -> T {
    // A panic aborts a key process, so no drop guard is needed to restore the flag.
    let outer = HANDLES_ROOT_KEYS.replace(true);
    let result = work();
    HANDLES_ROOT_KEYS.set(outer);
    result
}

/// The mappings of a [`Fallback`].
pub(super) struct FallbackMemory {
    /// Locked memory, as large as the arena.
    pub(super) locked: Mapping,
    /// [`RESERVE_BYTES`] of secret memory, which the kernel has already backed with RAM.
    pub(super) reserve: Mapping,
}

/// Which allocations of a secret arena have been placed in locked memory since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Overflow {
    pub(crate) any: bool,
    pub(crate) root_keys: bool,
}

pub(super) struct Fallback {
    locked: Space,
    reserve: Space,
    any_overflowed: AtomicBool,
    root_keys_overflowed: AtomicBool,
}

impl Fallback {
    pub(super) fn new(memory: FallbackMemory, page_bytes: usize) -> Self {
        Self {
            locked: Space::new(memory.locked, page_bytes),
            reserve: Space::new(memory.reserve, page_bytes),
            any_overflowed: AtomicBool::new(false),
            root_keys_overflowed: AtomicBool::new(false),
        }
    }

    /// Returns zeroed memory for `layout`, or null if the fallback is exhausted too.
    #[cold]
    pub(super) fn allocate(&self, layout: Layout) -> *mut u8 {
        if HANDLES_ROOT_KEYS.get() {
            let start = self.reserve.allocate(layout);
            if !start.is_null() {
                return start;
            }
            self.root_keys_overflowed.store(true, Ordering::Relaxed);
        }
        self.any_overflowed.store(true, Ordering::Relaxed);
        self.locked.allocate(layout)
    }

    pub(super) fn space_of(&self, address: *const u8) -> Option<&Space> {
        let spaces = [&self.locked, &self.reserve];
        spaces.into_iter().find(|space| space.contains(address))
    }

    pub(super) fn locked(&self) -> &Space {
        &self.locked
    }

    pub(super) fn overflow(&self) -> Overflow {
        Overflow {
            any: self.any_overflowed.load(Ordering::Relaxed),
            root_keys: self.root_keys_overflowed.load(Ordering::Relaxed),
        }
    }
}
