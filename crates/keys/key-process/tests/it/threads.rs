//! Tests when a thread cannot start, and that its stack has a guard page, on kernels with small and
//! with large pages.

use std::fs;
use std::sync::mpsc;

use strongroom_key_process::arena::{ARENA_BYTES_MIN, Arena, Heap};
use strongroom_key_process::threads::{SpawnError, spawn, thread_arena_bytes};

const PAGES_BYTES: [usize; 3] = [4 << 10, 16 << 10, 64 << 10];

/// Returns a heap whose arena has pages of `page_bytes`, or this kernel's pages if those are
/// larger, and the resulting page size.
fn heap_in_pages(page_bytes: usize) -> (Heap, usize) {
    let heap = Heap::new();
    let arena = Arena::ordinary(ARENA_BYTES_MIN)
        .unwrap()
        .with_page_bytes(page_bytes);
    let page_bytes = arena.page_bytes();
    heap.enter_arena(arena).unwrap();
    (heap, page_bytes)
}

#[test]
fn no_thread_starts_outside_the_arena() {
    let answer = spawn(&Heap::new(), "lane", || {});
    assert!(matches!(answer, Err(SpawnError::NoStack)));
}

#[test]
fn threads_start_until_the_arena_is_full() {
    for page_bytes in PAGES_BYTES {
        let (heap, page_bytes) = heap_in_pages(page_bytes);
        let started = (0..100)
            .take_while(|_| spawn(&heap, "lane", || {}).is_ok())
            .count();
        let room = ARENA_BYTES_MIN / thread_arena_bytes(page_bytes);
        assert_eq!(started, room, "{page_bytes}");
        let answer = spawn(&heap, "lane", || {});
        assert!(matches!(answer, Err(SpawnError::NoStack)));
    }
}

/// Returns the mapping of this process that contains `address`, and the preceding mapping: the
/// start, end and permissions of each.
fn mappings_at(address: usize) -> [(usize, usize, String); 2] {
    let maps = fs::read_to_string("/proc/self/maps").unwrap();
    let mappings: Vec<_> = maps
        .lines()
        .map(|line| {
            let (range, rest) = line.split_once(' ').unwrap();
            let (start, end) = range.split_once('-').unwrap();
            let [start, end] = [start, end].map(|text| usize::from_str_radix(text, 16).unwrap());
            (start, end, rest[..3].to_owned())
        })
        .collect();
    let has_address = |(start, end, _): &(usize, usize, String)| (*start..*end).contains(&address);
    let at = mappings.iter().position(has_address).unwrap();
    [mappings[at].clone(), mappings[at - 1].clone()]
}

#[test]
fn every_stack_has_a_whole_guard_page_below_it() {
    for page_bytes in PAGES_BYTES {
        let (heap, page_bytes) = heap_in_pages(page_bytes);
        let (tell, told) = mpsc::channel();
        let work = move || {
            let on_the_stack = 0_u8;
            let _told = tell.send(std::ptr::from_ref(&on_the_stack).addr());
        };
        spawn(&heap, "lane", work).unwrap();
        let [stack, guard] = mappings_at(told.recv().unwrap());
        assert_eq!((stack.2.as_str(), guard.2.as_str()), ("rw-", "---"));
        assert_eq!(guard.1, stack.0);
        assert_eq!((guard.0 % page_bytes, guard.1 - guard.0), (0, page_bytes));
    }
}

#[test]
fn a_thread_name_with_a_nul_byte_is_refused() {
    let answer = spawn(&Heap::new(), "la\0ne", || {});
    assert!(matches!(answer, Err(SpawnError::Name)));
}
