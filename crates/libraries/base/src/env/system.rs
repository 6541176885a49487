//! The clocks and the random number generator of Linux.

use std::cell::RefCell;
use std::time::Duration;

use rustix::rand::{GetRandomFlags, getrandom};
use zeroize::Zeroize;

use super::{Clock, Instant, Random, UnixMillis};

/// The kernel's clocks.
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> UnixMillis {
        let time = clock_gettime(libc::CLOCK_REALTIME);
        let millis = time.tv_sec.saturating_mul(1000);
        moved(millis.saturating_add(time.tv_nsec / 1_000_000))
    }

    fn monotonic(&self) -> Instant {
        let time = clock_gettime(libc::CLOCK_BOOTTIME);
        let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
        let nanos = u32::try_from(time.tv_nsec).unwrap_or(0);
        Instant(Duration::new(seconds, nanos))
    }
}

/// Reads a clock through the C library instead of rustix. rustix looks for the vDSO itself, which
/// crashes under Valgrind on Linux 6.4 and later. That would crash any application that loads the
/// PKCS#11 library under Valgrind.
fn clock_gettime(clock: libc::clockid_t) -> libc::timespec {
    let mut time = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: `time` is valid for writes for the duration of the call.
    if unsafe { libc::clock_gettime(clock, &raw mut time) } != 0 {
        // Without a clock, nothing would expire.
        std::process::abort();
    }
    time
}

/// Returns the time unchanged: release builds have no clock file.
#[cfg(not(debug_assertions))]
fn moved(millis: i64) -> UnixMillis {
    UnixMillis(millis)
}

/// Returns the time as adjusted by a test's clock file, if there is one.
#[cfg(debug_assertions)]
fn moved(millis: i64) -> UnixMillis {
    UnixMillis(super::moved_clock::moved(millis))
}

/// The kernel's random number generator.
pub struct SystemRandom;

impl Random for SystemRandom {
    fn fill(&self, out: &mut [u8]) {
        let mut filled = 0;
        while let Some(rest) = out.get_mut(filled..).filter(|rest| !rest.is_empty()) {
            match getrandom(rest, GetRandomFlags::empty()) {
                Ok(count) => filled += count,
                Err(rustix::io::Errno::INTR) => {}
                // No key may be made from predictable bytes.
                Err(_) => std::process::abort(),
            }
        }
    }

    fn fill_id(&self, out: &mut [u8]) {
        DRAWN.with(|drawn| match drawn.try_borrow_mut() {
            Ok(mut drawn) => drawn.fill(out),
            Err(_) => self.fill(out),
        });
    }
}

/// The size of each thread's buffer of random bytes for ids. A system call would otherwise dominate
/// the cost of an id.
const DRAWN_BYTES: usize = 512;

thread_local! {
    // A fork copies this buffer, but a forked child only executes another program, so no two
    // processes use the same bytes.
    static DRAWN: RefCell<RandomBuffer<DRAWN_BYTES>> = const { RefCell::new(RandomBuffer::empty()) };
}

/// A buffer of up to `N` unused random bytes from the kernel.
pub struct RandomBuffer<const N: usize> {
    bytes: [u8; N],
    left: usize,
}

impl<const N: usize> RandomBuffer<N> {
    /// Creates an empty buffer, which is filled at its first use.
    pub const fn empty() -> Self {
        Self {
            bytes: [0; N],
            left: 0,
        }
    }

    /// Fills `out` with unused bytes, and wipes them from the buffer.
    pub fn fill(&mut self, out: &mut [u8]) {
        if out.len() > N {
            return SystemRandom.fill(out);
        }
        if out.len() > self.left {
            SystemRandom.fill(&mut self.bytes);
            self.left = N;
        }
        let start = self.left.saturating_sub(out.len());
        let given = self.bytes.get_mut(start..self.left).unwrap_or_default();
        out.copy_from_slice(given);
        given.zeroize();
        self.left = start;
    }

    /// Wipes the unused bytes.
    pub fn forget(&mut self) {
        if self.left > 0 {
            self.bytes.zeroize();
            self.left = 0;
        }
    }
}

#[cfg(test)]
mod tests;
