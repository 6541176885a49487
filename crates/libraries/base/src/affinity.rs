//! Keeps a thread on one processor.
//!
//! New threads and processes inherit that restriction, so a pinned thread starts them inside
//! [`unpinned`]. If the kernel refuses a call here, only throughput is lost.

use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::getpid;
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

/// Whether any thread was pinned. Until then, [`unpin`] and [`unpinned`] make no system calls,
/// because the sandboxes of the gateways forbid the affinity calls.
static IS_USED: AtomicBool = AtomicBool::new(false);

/// Pins this thread, which has `index` among `count` threads, to a processor of its own. Does
/// nothing unless there are exactly `count` processors: with any other number, the kernel places
/// the threads better than pinning does.
pub fn pin(index: usize, count: usize) {
    let Some(all) = of_process().filter(|all| usize::try_from(all.count()) == Ok(count)) else {
        return;
    };
    let mut processors = (0..CpuSet::MAX_CPU).filter(|processor| all.is_set(*processor));
    if let Some(processor) = processors.nth(index) {
        let mut only = CpuSet::new();
        only.set(processor);
        IS_USED.store(true, Ordering::Relaxed);
        let _ = sched_setaffinity(None, &only);
    }
}

/// Lets this thread run on all processors of the process.
pub fn unpin() {
    if IS_USED.load(Ordering::Relaxed)
        && let Some(all) = of_process()
    {
        let _ = sched_setaffinity(None, &all);
    }
}

/// Runs `start`, whose new threads and processes can use all processors of this process.
pub fn unpinned<T>(start: impl FnOnce() -> T) -> T {
    if !IS_USED.load(Ordering::Relaxed) {
        return start();
    }
    let Ok(own) = sched_getaffinity(None) else {
        return start();
    };
    unpin();
    let started = start();
    let _ = sched_setaffinity(None, &own);
    started
}

/// Returns the processors of the main thread, which is never pinned.
fn of_process() -> Option<CpuSet> {
    sched_getaffinity(Some(getpid())).ok()
}
