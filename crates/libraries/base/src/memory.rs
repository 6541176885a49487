//! The memory that this process may use, and the size of values that caches keep.

mod cgroup;

use std::cell::Cell;
use std::path::Path;
use std::sync::LazyLock;

/// The memory limit at or above which every cache has its full capacity.
const FULL_CAPACITY_MIB: usize = 4096;
/// Allocators round sizes up by about this much.
const ALLOCATION_OVERHEAD_BYTES: usize = 8;

static LIMIT: LazyLock<usize> = LazyLock::new(|| {
    let machine = rustix::system::sysinfo();
    let installed = u128::from(machine.totalram) * u128::from(machine.mem_unit);
    let installed = usize::try_from(installed).unwrap_or(usize::MAX);
    let membership = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    cgroup::limit(Path::new("/sys/fs/cgroup"), &membership, std::process::id())
        .map_or(installed, |limit| limit.min(installed))
});

thread_local! {
    /// The bytes that this thread has allocated, less those that it has freed. It wraps around.
    static BALANCE: Cell<usize> = const { Cell::new(0) };
}

/// Returns the lowest limit of this process's cgroups in bytes, and at most the machine's memory.
///
/// The first call reads files, so make it before entering a sandbox that forbids that.
pub fn limit() -> usize {
    *LIMIT
}

/// Reduces the `capacity` of a cache in proportion to a [`limit`] below 4 GiB.
pub fn scale(capacity: usize) -> usize {
    let mib = (limit() >> 20).clamp(1, FULL_CAPACITY_MIB);
    capacity.saturating_mul(mib).div_ceil(FULL_CAPACITY_MIB)
}

/// Runs `work`, and also returns by how many bytes it has grown the heap.
///
/// The growth is zero unless the global allocator calls [`note_allocated`] and [`note_freed`].
pub fn measure<T>(work: impl FnOnce() -> T) -> (T, isize) {
    let before = BALANCE.get();
    let result = work();
    (result, BALANCE.get().wrapping_sub(before).cast_signed())
}

/// Counts an allocation for [`measure`].
#[inline]
pub fn note_allocated(bytes: usize) {
    add_to_balance(bytes.wrapping_add(ALLOCATION_OVERHEAD_BYTES));
}

/// Counts a deallocation for [`measure`].
#[inline]
pub fn note_freed(bytes: usize) {
    add_to_balance(bytes.wrapping_add(ALLOCATION_OVERHEAD_BYTES).wrapping_neg());
}

/// Adds `bytes` to [`BALANCE`] with a single thread-local lookup, because this runs at every
/// allocation.
#[inline]
fn add_to_balance(bytes: usize) {
    BALANCE.with(|balance| balance.set(balance.get().wrapping_add(bytes)));
}
