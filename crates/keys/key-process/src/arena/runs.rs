//! Allocates runs of consecutive pages, by first fit in a bitmap with one bit per page.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use super::lock::Lock;

pub(super) struct Runs {
    lock: Lock,
    /// One bit per page, set while the page is in use.
    used: Box<[AtomicU64]>,
    pages: usize,
    /// The address of the first page divided by the page size. Alignment applies to addresses, so
    /// it must take this offset into account.
    first: usize,
    /// The number of set bits in `used`.
    used_pages: AtomicUsize,
    /// The number of words of `used` that are not zero.
    used_words: AtomicUsize,
}

impl Runs {
    pub(super) fn new(pages: usize, first: usize) -> Self {
        Self {
            lock: Lock::new(),
            used: (0..pages.div_ceil(64)).map(|_| AtomicU64::new(0)).collect(),
            pages,
            first,
            used_pages: AtomicUsize::new(0),
            used_words: AtomicUsize::new(0),
        }
    }

    /// Takes `count` consecutive free pages, starting at an address that is a multiple of `align`
    /// pages. Returns the index of the first page.
    pub(super) fn take(&self, count: usize, align: usize) -> Option<usize> {
        let _held = self.lock.hold();
        let mut at = 0;
        loop {
            let start = self.aligned(self.find(at..self.pages, Bit::Free)?, align)?;
            let end = start.checked_add(count)?;
            if end > self.pages {
                return None;
            }
            match self.find(start..end, Bit::Used) {
                Some(busy) => at = busy,
                None => {
                    self.mark(start, end, Bit::Used);
                    return Some(start);
                }
            }
        }
    }

    /// Gives back the `count` pages from `start` on.
    pub(super) fn give(&self, start: usize, count: usize) {
        let _held = self.lock.hold();
        self.mark(start, start + count, Bit::Free);
    }

    /// Returns the number of free pages, which other threads may change at any time.
    pub(super) fn free(&self) -> usize {
        self.pages - self.used_pages.load(Ordering::Relaxed)
    }

    /// Returns a lower bound on the free pages that lie in runs of at least 64.
    pub(super) fn unfragmented(&self) -> usize {
        (self.pages / 64).saturating_sub(self.used_words.load(Ordering::Relaxed)) * 64
    }

    fn aligned(&self, page: usize, align: usize) -> Option<usize> {
        let page = self.first.checked_add(page)?;
        page.checked_next_multiple_of(align.max(1))?
            .checked_sub(self.first)
    }

    /// The first of `pages` that is in state `bit`.
    fn find(&self, pages: Range<usize>, bit: Bit) -> Option<usize> {
        let mut mask = u64::MAX << (pages.start % 64);
        let words = self.used.get(..pages.end.div_ceil(64))?;
        for (index, word) in words.iter().enumerate().skip(pages.start / 64) {
            let bits = match bit {
                Bit::Used => word.load(Ordering::Relaxed),
                Bit::Free => !word.load(Ordering::Relaxed),
            };
            let found = bits & mask;
            if found != 0 {
                let page = index * 64 + usize::try_from(found.trailing_zeros()).ok()?;
                return (page < pages.end).then_some(page);
            }
            mask = u64::MAX;
        }
        None
    }

    fn mark(&self, start: usize, end: usize, bit: Bit) {
        bit.count(&self.used_pages, end - start);
        let mut at = start;
        while at < end {
            let here = (64 - at % 64).min(end - at);
            let mask = (u64::MAX >> (64 - here)) << (at % 64);
            if let Some(word) = self.used.get(at / 64) {
                let before = word.load(Ordering::Relaxed);
                let bits = match bit {
                    Bit::Used => before | mask,
                    Bit::Free => before & !mask,
                };
                word.store(bits, Ordering::Relaxed);
                if before == 0 || bits == 0 {
                    bit.count(&self.used_words, 1);
                }
            }
            at += here;
        }
    }
}

#[derive(Clone, Copy)]
enum Bit {
    Used,
    Free,
}

impl Bit {
    /// Updates a count of used items when `items` change to this state. The caller holds the lock.
    fn count(self, used: &AtomicUsize, items: usize) {
        let before = used.load(Ordering::Relaxed);
        let after = match self {
            Self::Used => before + items,
            Self::Free => before - items,
        };
        used.store(after, Ordering::Relaxed);
    }
}
