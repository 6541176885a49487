//! Tests of the allocator's promises: allocations never overlap, free memory is zero, and an
//! exhausted arena returns null.

use std::alloc::{GlobalAlloc, Layout};
use std::ffi::c_void;
use std::ptr::null;
use std::sync::Arc;

use super::classes::{CLASSES, Fit, fit};
use super::page::BLOCKS_MAX;
use super::runs::Runs;
use super::{
    ARENA_BYTES_MIN, Arena, Heap, Memory, PAGE_BYTES, Simulated, Source, kernel_page_bytes, smaller,
};

fn heap() -> Heap {
    let heap = Heap::new();
    let kernel = Simulated::per_process(ARENA_BYTES_MIN);
    heap.enter_arena(Arena::create(ARENA_BYTES_MIN, kernel).unwrap())
        .unwrap();
    heap
}

fn layout(size: usize, align: usize) -> Layout {
    Layout::from_size_align(size, align).unwrap()
}

/// Returns the bytes at `start`, which must stay mapped. That holds even for freed memory of an
/// arena, because arenas are never unmapped.
pub(crate) fn peek<'a>(start: *const u8, length: usize) -> &'a [u8] {
    // SAFETY: the tests look only at mapped memory that no other thread writes meanwhile.
    unsafe { std::slice::from_raw_parts(start, length) }
}

pub(crate) fn fill(start: *mut u8, length: usize, byte: u8) {
    // SAFETY: the tests pass live allocations of at least `length` bytes.
    unsafe { start.write_bytes(byte, length) };
}

pub(crate) fn allocate(heap: &Heap, layout: Layout) -> *mut u8 {
    // SAFETY: no test asks for an empty layout.
    unsafe { heap.alloc(layout) }
}

pub(crate) fn release(heap: &Heap, start: *mut u8, layout: Layout) {
    // SAFETY: the tests release each allocation once, with its layout.
    unsafe { heap.dealloc(start, layout) };
}

fn resize(heap: &Heap, start: *mut u8, layout: Layout, size: usize) -> *mut u8 {
    // SAFETY: the tests resize live allocations to sizes that are not zero.
    unsafe { heap.realloc(start, layout, size) }
}

#[test]
fn every_request_fits_its_class_and_wastes_at_most_a_fifth() {
    for size in 1..=3 * PAGE_BYTES {
        for shift in 0..=13 {
            let align = 1 << shift;
            match fit(layout(size, align)) {
                Fit::Block(class) => {
                    let bytes = CLASSES[class].block_bytes;
                    assert!(bytes >= size, "{size}/{align} in {bytes}");
                    let promised = if align <= 16 { 16 } else { align };
                    assert_eq!(bytes % promised.min(bytes), 0, "{size}/{align} in {bytes}");
                    let tight = align > 16 || size <= 128 || (bytes - size) * 5 <= bytes;
                    assert!(tight, "{size} in {bytes}");
                }
                Fit::Pages {
                    count,
                    align: pages,
                } => {
                    assert!(count * PAGE_BYTES >= size && pages * PAGE_BYTES >= align);
                }
            }
        }
    }
}

#[test]
fn no_span_has_more_blocks_than_its_bitmap() {
    for class in &CLASSES {
        assert!(class.span_pages * PAGE_BYTES / class.block_bytes <= BLOCKS_MAX);
        assert!(class.block_bytes <= class.span_pages * PAGE_BYTES);
    }
}

#[test]
fn allocations_are_zero_aligned_and_inside() {
    let heap = heap();
    for size in [1, 16, 17, 100, 129, 2048, 2049, 4096, 70_000] {
        for align in [1, 8, 16, 64, 1024, 4096, 16_384] {
            let start = allocate(&heap, layout(size, align));
            assert!(heap.contains(start));
            assert_eq!(start.addr() % align, 0, "{size}/{align}");
            assert!(peek(start, size).iter().all(|byte| *byte == 0));
            fill(start, size, 0xa5);
            release(&heap, start, layout(size, align));
            assert!(peek(start, size).iter().all(|byte| *byte == 0));
        }
    }
}

#[test]
fn reallocation_keeps_contents_and_wipes_what_it_leaves() {
    let heap = heap();
    let (mut start, mut size) = (allocate(&heap, layout(10, 1)), 10);
    fill(start, size, 0x5a);
    for new_size in [12, 16, 40, 3000, 2900, 50_000, 9000, 33, 10] {
        let (old, old_size, kept) = (start, size, size.min(new_size).min(10));
        start = resize(&heap, old, layout(size, 1), new_size);
        size = new_size;
        assert!(peek(start, kept).iter().all(|byte| *byte == 0x5a));
        if start != old {
            assert!(
                peek(old, old_size).iter().all(|byte| *byte == 0),
                "{new_size}"
            );
        }
    }
}

#[test]
fn shrinking_in_place_wipes_the_tail() {
    let heap = heap();
    let start = allocate(&heap, layout(64, 1));
    fill(start, 64, 0xff);
    assert_eq!(resize(&heap, start, layout(64, 1), 50), start);
    assert_eq!(peek(start, 64)[49..51], [0xff, 0]);
    assert!(peek(start, 64)[50..].iter().all(|byte| *byte == 0));
}

#[test]
fn an_exhausted_arena_gives_null_and_recovers() {
    let heap = heap();
    for size in [16, 700, 2048, PAGE_BYTES, 100_000] {
        let layout = layout(size, 8);
        let taken: Vec<_> = std::iter::repeat_with(|| allocate(&heap, layout))
            .take_while(|start| !start.is_null())
            .collect();
        assert!(taken.len() * size > ARENA_BYTES_MIN * 3 / 4, "{size}");
        assert!(allocate(&heap, layout).is_null());
        for start in taken {
            release(&heap, start, layout);
        }
    }
    // Each class may keep one empty span, no more.
    let kept: usize = CLASSES.iter().map(|class| class.span_pages).sum();
    let rest = layout(ARENA_BYTES_MIN - kept * PAGE_BYTES, 8);
    assert!(!allocate(&heap, rest).is_null());
    assert!(allocate(&heap, layout(usize::MAX >> 2, 8)).is_null());
}

#[test]
fn free_memory_is_counted_in_pages() {
    let heap = heap();
    let before = heap.free_bytes();
    assert_eq!(before, ARENA_BYTES_MIN);
    let layout = layout(5 * PAGE_BYTES, 8);
    let start = allocate(&heap, layout);
    assert_eq!(heap.free_bytes(), before - 5 * PAGE_BYTES);
    release(&heap, start, layout);
    assert_eq!(heap.free_bytes(), before);
}

/// xorshift: the tests need variety, not randomness.
fn next(state: &mut u64) -> usize {
    *state ^= *state << 13;
    *state ^= *state >> 7;
    *state ^= *state << 17;
    usize::try_from(*state >> 20).unwrap()
}

#[test]
fn runs_of_pages_are_allocated_first_fit() {
    const FIRST: usize = 3;
    let mut state = 1;
    for pages in [1, 63, 64, 65, 130] {
        let (runs, mut used) = (Runs::new(pages, FIRST), vec![false; pages]);
        let mut taken = Vec::new();
        for _ in 0..2_000 {
            if next(&mut state).is_multiple_of(3) && !taken.is_empty() {
                let (start, count) = taken.swap_remove(next(&mut state) % taken.len());
                runs.give(start, count);
                used[start..start + count].fill(false);
                continue;
            }
            let count = 1 + next(&mut state) % [2, 8, 70][next(&mut state) % 3];
            let align = 1 << (next(&mut state) % 3);
            let expected = (0..pages).find(|&start| {
                let run = used.get(start..start + count);
                (FIRST + start).is_multiple_of(align) && run.is_some_and(|run| !run.contains(&true))
            });
            assert_eq!(runs.take(count, align), expected, "{count} of {pages}");
            if let Some(start) = expected {
                used[start..start + count].fill(true);
                taken.push((start, count));
            }
        }
    }
}

#[test]
fn threads_never_see_each_others_bytes() {
    let heap = Arc::new(heap());
    let threads: Vec<_> = (1..=4_u8)
        .map(|mark| {
            let heap = Arc::clone(&heap);
            std::thread::spawn(move || churn(&heap, mark))
        })
        .collect();
    for thread in threads {
        thread.join().unwrap();
    }
}

fn churn(heap: &Heap, mark: u8) {
    let mut state = u64::from(mark).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mut live: Vec<(usize, usize)> = Vec::new();
    for _ in 0..20_000 {
        if live.len() < 40 || next(&mut state).is_multiple_of(2) {
            let size = 1 + next(&mut state) % [64, 600, 5000][next(&mut state) % 3];
            let start = allocate(heap, layout(size, 8));
            if start.is_null() {
                continue;
            }
            assert!(peek(start, size).iter().all(|byte| *byte == 0));
            fill(start, size, mark);
            live.push((start.expose_provenance(), size));
        } else {
            let (address, size) = live.swap_remove(next(&mut state) % live.len());
            let start = std::ptr::with_exposed_provenance_mut(address);
            assert!(peek(start, size).iter().all(|byte| *byte == mark));
            release(heap, start, layout(size, 8));
        }
    }
}

#[test]
fn memory_from_the_system_allocator_is_wiped_when_freed() {
    let heap = Heap::new();
    let start = allocate(&heap, layout(1000, 8));
    assert!(!heap.contains(start));
    fill(start, 1000, 0xa5);
    release(&heap, start, layout(1000, 8));
    // The C library keeps its links in the first words of a free block.
    assert!(!peek(start, 1000)[32..].contains(&0xa5));
}

#[test]
fn c_functions_keep_contents_and_take_null() {
    // SAFETY: each block is used between its allocation and its release, within its size.
    unsafe { check_c_functions() };
}

#[expect(
    clippy::multiple_unsafe_ops_per_block,
    reason = "a sequence of C calls"
)]
unsafe fn check_c_functions() {
    // SAFETY: each block is used between its allocation and its release, within its size.
    unsafe {
        let block = super::malloc(40, null(), 0);
        assert_eq!(block.addr() % 16, 0);
        fill(block.cast(), 40, 7);
        let block = super::realloc(block, 4000, null(), 0);
        assert_eq!(peek(block.cast(), 40), [7; 40]);
        let block = super::realloc(block, 0, null(), 0);
        assert!(!block.is_null());
        super::free(block, null(), 0);
        super::free(std::ptr::null_mut::<c_void>(), null(), 0);
        assert!(super::malloc(usize::MAX, null(), 0).is_null());
        let block = super::realloc(std::ptr::null_mut(), 8, null(), 0);
        super::free(block, null(), 0);
    }
}

#[test]
fn anonymous_memory_is_reported_as_such() {
    let arena = Arena::create(ARENA_BYTES_MIN, &Source::Anonymous).unwrap();
    let protection = arena.protection();
    assert_eq!(protection.memory, Memory::Locked);
    assert!(protection.dump_excluded && protection.fork_excluded);
    assert_eq!(protection.bytes, ARENA_BYTES_MIN);
}

#[test]
fn an_arena_has_whole_pages_whatever_their_size() {
    let whole = ARENA_BYTES_MIN + kernel_page_bytes();
    let arena = Arena::create(whole + 4095, &Source::Anonymous).unwrap();
    assert_eq!(arena.protection().bytes, whole);
    for page_bytes in [4 << 10, 16 << 10, 64 << 10] {
        // Eight MiB and a little more are granted: the limit need not be a multiple of pages.
        let granted = (8 << 20) + 5000;
        let next = smaller(112 << 20, granted, page_bytes);
        assert_eq!(next % page_bytes, 0);
        assert_eq!(next >> 20, 8);
    }
}

#[test]
fn a_heap_enters_one_arena_only() {
    let heap = heap();
    let second = Arena::create(ARENA_BYTES_MIN, &Source::Anonymous).unwrap();
    assert!(heap.enter_arena(second).is_err());
}

#[test]
fn gaps_do_not_count_as_unfragmented_ordinary_memory() {
    let heap = heap();
    assert_eq!(heap.unfragmented_ordinary_bytes(), usize::MAX);
    heap.add_ordinary(Arena::ordinary(ARENA_BYTES_MIN).unwrap())
        .unwrap();
    assert!(heap.unfragmented_ordinary_bytes() > 0);
    let small = layout(8 * PAGE_BYTES, 8);
    let blocks: Vec<_> = std::iter::repeat_with(|| heap.in_ordinary(|| allocate(&heap, small)))
        .take_while(|start| !start.is_null())
        .collect();
    for start in blocks.into_iter().step_by(2) {
        release(&heap, start, small);
    }
    assert!(heap.free_ordinary_bytes() > ARENA_BYTES_MIN / 3);
    assert_eq!(heap.unfragmented_ordinary_bytes(), 0);
    let large = layout(17 * PAGE_BYTES, 8);
    assert!(heap.in_ordinary(|| allocate(&heap, large)).is_null());
}

#[test]
fn allocations_use_ordinary_memory_only_on_request() {
    let heap = heap();
    let usual = layout(100, 8);
    // Before ordinary memory has been added, `in_ordinary` allocates in the arena.
    assert!(heap.contains(heap.in_ordinary(|| allocate(&heap, usual))));
    heap.add_ordinary(Arena::ordinary(ARENA_BYTES_MIN).unwrap())
        .unwrap();
    let (free, free_ordinary) = (heap.free_bytes(), heap.free_ordinary_bytes());
    let large = layout(10 * PAGE_BYTES, 8);
    let outside = heap.in_ordinary(|| {
        heap.in_ordinary(|| ());
        allocate(&heap, large)
    });
    assert!(!outside.is_null() && !heap.contains(outside));
    assert_eq!(heap.free_bytes(), free);
    assert_eq!(heap.free_ordinary_bytes(), free_ordinary - 10 * PAGE_BYTES);
    // A block that is resized outside `in_ordinary` moves into the arena, and its old location is
    // wiped and freed.
    fill(outside, large.size(), 7);
    let moved = resize(&heap, outside, large, 20 * PAGE_BYTES);
    assert!(heap.contains(moved));
    assert_eq!(peek(moved, large.size()), [7; 10 * PAGE_BYTES]);
    assert_eq!(peek(outside, large.size()), [0; 10 * PAGE_BYTES]);
    assert_eq!(heap.free_ordinary_bytes(), free_ordinary);
    let panicked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        heap.in_ordinary(|| std::panic::resume_unwind(Box::new(())));
    }));
    assert!(panicked.is_err() && heap.contains(allocate(&heap, usual)));
}
