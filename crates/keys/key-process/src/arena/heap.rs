//! The global allocator of the whole binary. In every process, freed memory is zeroed before it is
//! reused. In the key process, all new allocations come from the arena.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::OnceLock;

use strongroom_base::memory;

use super::fallback::{Fallback, Overflow};
use super::space::Space;
use super::{Arena, ArenaError, wipe};

thread_local! {
    /// Whether this thread is inside [`Heap::in_ordinary`].
    static IS_ORDINARY: Cell<bool> = const { Cell::new(false) };
}

/// An allocator that delegates to another until [`Heap::enter_arena`], and then uses the arena.
pub struct Heap {
    outside: &'static (dyn GlobalAlloc + Sync),
    space: OnceLock<Space>,
    /// Serves the allocations for which the kernel refuses pages of `space`.
    fallback: OnceLock<Fallback>,
    /// Ordinary memory, for data that is not secret and too large for the arena.
    ordinary: OnceLock<Space>,
}

impl Heap {
    /// Creates a heap that delegates to the system allocator.
    pub const fn new() -> Self {
        Self::over(&System)
    }

    /// Creates a heap that delegates to `outside`.
    pub const fn over(outside: &'static (dyn GlobalAlloc + Sync)) -> Self {
        Self {
            outside,
            space: OnceLock::new(),
            fallback: OnceLock::new(),
            ordinary: OnceLock::new(),
        }
    }

    /// Takes every later allocation from `arena`; when it is exhausted, allocations fail. What was
    /// allocated before stays where it is, so call this before the first secret is in memory.
    ///
    /// # Errors
    /// [`ArenaError::AlreadyEntered`] on the second call.
    pub fn enter_arena(&self, arena: Arena) -> Result<(), ArenaError> {
        let space = Space::new(arena.mapping, arena.page_bytes);
        // Built before the arena is entered, so that its tables lie in ordinary memory.
        let fallback = arena
            .fallback
            .map(|memory| Fallback::new(memory, arena.page_bytes));
        self.space
            .set(space)
            .map_err(|_| ArenaError::AlreadyEntered)?;
        if let Some(fallback) = fallback {
            self.fallback.get_or_init(|| fallback);
        }
        Ok(())
    }

    /// Adds ordinary memory, for [`Heap::in_ordinary`] alone.
    ///
    /// # Errors
    /// [`ArenaError::AlreadyEntered`] on the second call.
    pub fn add_ordinary(&self, arena: Arena) -> Result<(), ArenaError> {
        let space = Space::new(arena.mapping, arena.page_bytes);
        self.ordinary
            .set(space)
            .map_err(|_| ArenaError::AlreadyEntered)
    }

    /// Runs `work` with its allocations in ordinary memory, if any was added. They must not hold
    /// secrets.
    pub fn in_ordinary<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Restores the flag, even if `work` panics.
        struct Before(bool);
        impl Drop for Before {
            fn drop(&mut self) {
                IS_ORDINARY.set(self.0);
            }
        }
        let _before = Before(IS_ORDINARY.replace(true));
        work()
    }

    /// Returns the free ordinary memory in bytes, or `usize::MAX` if none was added.
    pub fn free_ordinary_bytes(&self) -> usize {
        self.ordinary.get().map_or(usize::MAX, Space::free_bytes)
    }

    /// Returns the free ordinary memory that is guaranteed to serve allocations of up to 256 KiB.
    pub fn unfragmented_ordinary_bytes(&self) -> usize {
        let ordinary = self.ordinary.get();
        ordinary.map_or(usize::MAX, Space::unfragmented_bytes)
    }

    /// Allocates in `arena`, or in the fallback if that fails. Inside [`Heap::in_ordinary`], it
    /// uses only ordinary memory, if any was added.
    fn allocate(&self, arena: &Space, layout: Layout) -> *mut u8 {
        if let Some(ordinary) = self.ordinary.get().filter(|_| IS_ORDINARY.get()) {
            return ordinary.allocate(layout);
        }
        let start = arena.allocate(layout);
        if start.is_null()
            && let Some(fallback) = self.fallback.get()
        {
            return fallback.allocate(layout);
        }
        start
    }

    /// Returns the space that contains `address`, or `None` for an allocation that predates the
    /// arena.
    fn space_of<'s>(&'s self, arena: &'s Space, address: *const u8) -> Option<&'s Space> {
        if arena.contains(address) {
            return Some(arena);
        }
        let ordinary = self.ordinary.get();
        let ordinary = ordinary.filter(|ordinary| ordinary.contains(address));
        ordinary.or_else(|| self.fallback_of(address))
    }

    fn fallback_of(&self, address: *const u8) -> Option<&Space> {
        self.fallback.get()?.space_of(address)
    }

    /// Returns whether `address` is in the arena or its fallback.
    pub fn contains(&self, address: *const u8) -> bool {
        self.space().is_some_and(|space| space.contains(address))
            || self.fallback_of(address).is_some()
    }

    /// Returns which allocations have fallen back from secret to locked memory.
    pub(crate) fn overflow(&self) -> Overflow {
        self.fallback
            .get()
            .map(Fallback::overflow)
            .unwrap_or_default()
    }

    /// Returns the free memory of the arena in bytes, or `usize::MAX` without an arena. A failed
    /// allocation ends the process, so code that retains client data must reject it in time.
    pub fn free_bytes(&self) -> usize {
        let free = self.space().map_or(usize::MAX, Space::free_bytes);
        // Other processes may take the secret pages, so only the locked fallback is guaranteed. The
        // fallback is as large as the arena. Subtracting the bytes in use there therefore gives an
        // amount that the fallback could supply on its own.
        free.saturating_sub(
            self.fallback
                .get()
                .map_or(0, |fallback| fallback.locked().used_bytes()),
        )
    }

    /// Returns the free memory that is guaranteed to serve allocations of up to 256 KiB.
    pub fn unfragmented_bytes(&self) -> usize {
        let guaranteed = self.fallback.get().map(Fallback::locked).or(self.space());
        guaranteed.map_or(usize::MAX, Space::unfragmented_bytes)
    }

    /// Returns [`Arena::page_bytes`], or `None` before the arena is entered.
    pub(crate) fn kernel_page_bytes(&self) -> Option<usize> {
        self.space().map(Space::kernel_page_bytes)
    }

    fn space(&self) -> Option<&Space> {
        self.space.get()
    }
}

impl Default for Heap {
    fn default() -> Self {
        Self::new()
    }
}

// SAFETY: all underlying allocators keep the contract: a live allocation overlaps no other and is
// aligned as requested. An allocation is freed only by the allocator that made it, which its
// address identifies. Nothing unwinds.
unsafe impl GlobalAlloc for Heap {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        match self.space() {
            Some(arena) => self.allocate(arena, layout),
            None => {
                memory::note_allocated(layout.size());
                // SAFETY: the caller's guarantees about `layout` are exactly what `outside`
                // requires.
                unsafe { self.outside.alloc(layout) }
            }
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        match self.space() {
            // Free memory of a space is zero already.
            Some(arena) => self.allocate(arena, layout),
            None => {
                memory::note_allocated(layout.size());
                // SAFETY: the caller's guarantees about `layout` are exactly what `outside`
                // requires.
                unsafe { self.outside.alloc_zeroed(layout) }
            }
        }
    }

    unsafe fn dealloc(&self, start: *mut u8, layout: Layout) {
        let Some(arena) = self.space() else {
            // SAFETY: without an arena, `outside` allocated `start` with this layout.
            return unsafe { self.release_outside(start, layout) };
        };
        match self.space_of(arena, start) {
            // SAFETY: `start` lies in this space, so the space allocated it with this layout.
            Some(space) => unsafe { space.release(start, layout) },
            // The block was allocated before the arena was entered. It is wiped but leaked, because
            // freeing it may need system calls that the sandbox forbids.
            // SAFETY: the caller gives the bytes up, so no one else uses them.
            None => unsafe { wipe(start, layout.size()) },
        }
    }

    unsafe fn realloc(&self, start: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        let Ok(new) = Layout::from_size_align(new_size, layout.align()) else {
            return std::ptr::null_mut();
        };
        let space = self.space().and_then(|arena| self.space_of(arena, start));
        if space.is_some() && Space::fits_in_place(layout, new) {
            let cut = layout.size().saturating_sub(new_size);
            // SAFETY: the last `cut` bytes of the allocation are the caller's no longer, and the
            // allocation has `new_size` bytes before them when `cut` is not zero.
            unsafe { wipe(start.wrapping_add(layout.size() - cut), cut) };
            return start;
        }
        // Never call the `realloc` of `outside`, which moves a block without wiping its old
        // location.
        // SAFETY: the caller owns `start` of `layout` and asks for a valid, non-zero new size.
        unsafe { self.relocate(start, layout, new) }
    }
}

impl Heap {
    /// # Safety
    /// `start` must be a live allocation of `layout`, and `new` not empty.
    unsafe fn relocate(&self, start: *mut u8, layout: Layout, new: Layout) -> *mut u8 {
        // SAFETY: the caller guarantees that `new` is not empty.
        let moved = unsafe { self.alloc(new) };
        if moved.is_null() {
            return moved;
        }
        let kept = layout.size().min(new.size());
        // SAFETY: both allocations have at least `kept` bytes, and the new one overlaps no live one.
        unsafe { start.copy_to_nonoverlapping(moved, kept) };
        // SAFETY: `start` is live with `layout`; after this the caller has only `moved`.
        unsafe { self.dealloc(start, layout) };
        moved
    }

    /// # Safety
    /// `start` must be a live allocation of `outside` with `layout`.
    unsafe fn release_outside(&self, start: *mut u8, layout: Layout) {
        memory::note_freed(layout.size());
        // SAFETY: the caller gives the bytes up, so no one else uses them.
        unsafe { wipe(start, layout.size()) };
        // SAFETY: the caller guarantees that `outside` made this allocation.
        unsafe { self.outside.dealloc(start, layout) };
    }
}
