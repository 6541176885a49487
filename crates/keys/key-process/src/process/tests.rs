//! Tests how a key process divides its arena between threads and keys, on kernels with small and
//! with large pages.

use super::{LANES_MAX, ThreadPlan};

const MIB: usize = 1 << 20;

#[test]
fn keys_have_half_of_what_is_left_whatever_the_size_of_pages() {
    for page_bytes in [4 << 10, 16 << 10, 64 << 10] {
        let least = ThreadPlan::smallest(page_bytes, 1).arena_bytes();
        assert!(least < 5 * MIB, "{page_bytes}: {least}");
        for arena_bytes in [least, 8 * MIB, 112 * MIB] {
            let crew = ThreadPlan::smallest(page_bytes, 1).grown_within(arena_bytes, LANES_MAX);
            let grown = crew.arena_bytes() - least;
            assert!(
                grown <= (arena_bytes - least) / 2,
                "{page_bytes}, {arena_bytes}: {grown}"
            );
            assert_eq!(crew.lanes == 1, arena_bytes == least, "{page_bytes}");
        }
    }
}
