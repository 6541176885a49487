//! Closes file descriptors that were inherited from the service.

use std::os::fd::{AsRawFd, BorrowedFd};

const STANDARD_ERROR: u32 = 2;

/// Closes all descriptors but `channels` and standard error; false when the kernel refused.
pub(super) fn close_others(channels: &[BorrowedFd<'_>]) -> bool {
    let numbers = channels.iter().map(|one| u32::try_from(one.as_raw_fd()));
    let Ok(mut kept) = numbers.collect::<Result<Vec<_>, _>>() else {
        return false;
    };
    kept.push(STANDARD_ERROR);
    kept.sort_unstable();
    let mut first = 0;
    for number in kept {
        if first < number && !close_range(first, number - 1) {
            return false;
        }
        first = number + 1;
    }
    close_range(first, u32::MAX)
}

fn close_range(first: u32, last: u32) -> bool {
    // SAFETY: the process has just started and has one thread; it uses only the descriptors that
    // `close_others` keeps.
    (unsafe { libc::syscall(libc::SYS_close_range, first, last, 0) }) == 0
}
