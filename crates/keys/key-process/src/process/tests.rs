//! Tests how a key process divides its arena between threads and keys, on kernels with small and
//! with large pages.

use super::{LANES_MAX, ThreadPlan};

const MIB: usize = 1 << 20;

#[test]
fn further_threads_take_at_most_half_of_the_spare_arena_at_every_page_size() {
    for page_bytes in [4 << 10, 16 << 10, 64 << 10] {
        let least = ThreadPlan::smallest(page_bytes, 1).arena_bytes();
        assert!(least < 5 * MIB, "{page_bytes}: {least}");
        for arena_bytes in [least, 8 * MIB, 112 * MIB] {
            let plan = ThreadPlan::smallest(page_bytes, 1).grown_within(arena_bytes, LANES_MAX);
            let grown = plan.arena_bytes() - least;
            assert!(
                grown <= (arena_bytes - least) / 2,
                "{page_bytes}, {arena_bytes}: {grown}"
            );
            assert_eq!(plan.lanes == 1, arena_bytes == least, "{page_bytes}");
        }
    }
}
