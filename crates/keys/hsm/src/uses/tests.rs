use std::sync::atomic::AtomicI64;
use std::time::Duration;

use strongroom_base::{Instant, UnixMillis};
use strongroom_key_protocol::frame::FRAME_LENGTH_MAX;
use strongroom_key_protocol::uses::{LABEL_BYTES_MAX, SOURCE_BYTES_MAX};
use strongroom_key_protocol::wire::encode;

use super::*;
use crate::records::OBJECTS_MAX;

/// A table with a clock that advances by one millisecond at each reading.
struct Bench {
    table: UseTable,
    time: AtomicI64,
}

impl Clock for Bench {
    fn now(&self) -> UnixMillis {
        UnixMillis(self.time.fetch_add(1, Ordering::Relaxed))
    }

    fn monotonic(&self) -> Instant {
        Instant(Duration::ZERO)
    }
}

impl Bench {
    fn new() -> Self {
        Self {
            table: UseTable::new(None),
            time: AtomicI64::new(0),
        }
    }

    fn allow(&self, key: u64) {
        let user = "u".repeat(USER_NAME_LENGTH_MAX);
        self.table
            .count_allowed(self, subject(1, key), &user, longest_label);
    }

    fn deny(&self, user: u32, key: u64) {
        self.table
            .count_denied(self, subject(user, key), &user.to_string(), longest_label);
    }

    fn take(&self, queue: UseQueue, limit: u8) -> Uses {
        self.table.take(self, queue, limit, longest_label)
    }

    /// Returns the key and the count of each total that it takes.
    fn counts(&self, queue: UseQueue, limit: u8) -> Vec<(u64, u64)> {
        let totals = self.take(queue, limit).totals.0;
        totals
            .iter()
            .map(|total| (total.key, total.count))
            .collect()
    }
}

fn subject(user: u32, key: u64) -> Subject {
    Subject {
        key,
        user,
        kind: KeyUse::Sign,
        source: Source::new(&[b'f'; SOURCE_BYTES_MAX]),
    }
}

fn longest_label(_: u64) -> Option<Vec<u8>> {
    Some(vec![b'l'; LABEL_BYTES_MAX])
}

#[test]
fn only_the_first_use_after_a_quiet_hour_is_a_first_use() {
    let bench = Bench::new();
    for (pause, queue) in [
        (0, UseQueue::First),
        (QUIET_MILLIS - 100, UseQueue::Allowed),
        (QUIET_MILLIS - 100, UseQueue::Allowed),
        (QUIET_MILLIS, UseQueue::First),
    ] {
        bench.time.fetch_add(pause, Ordering::Relaxed);
        bench.allow(7);
        bench.allow(7);
        assert_eq!(bench.counts(queue, 9), [(7, 2)]);
    }
    bench.allow(0);
    assert_eq!(bench.counts(UseQueue::Allowed, 9), [(0, 1)], "session keys");
}

#[test]
fn the_oldest_totals_are_taken_while_the_others_keep_counting() {
    let bench = Bench::new();
    [5, 3, 19, 4].into_iter().for_each(|key| bench.allow(key));
    let uses = bench.take(UseQueue::First, 2);
    let keys: Vec<_> = uses.totals.0.iter().map(|total| total.key).collect();
    assert_eq!((keys, uses.complete_until), (vec![5, 3], 2));
    bench.allow(19);
    assert_eq!(bench.counts(UseQueue::First, 9), [(19, 2), (4, 1)]);
}

#[test]
fn denied_uses_are_summed_instead_of_displacing_other_totals() {
    let bench = Bench::new();
    let attempts = 2 * SHARDS * DENIED_MAX;
    (1..).take(attempts).for_each(|key| bench.deny(0, key));
    bench.deny(2, 7);
    let uses = bench.take(UseQueue::Denied, u8::MAX);
    let (anonymous, users): (Vec<_>, Vec<_>) =
        uses.totals.0.iter().partition(|total| total.user == "0");
    assert_eq!(anonymous.len(), SHARDS * ANONYMOUS_DENIED_MAX + 1);
    let counted: u64 = anonymous.iter().map(|total| total.count).sum();
    assert_eq!(counted, attempts as u64);
    assert_eq!(anonymous.iter().filter(|total| total.is_sum()).count(), 1);
    assert_eq!((users.len(), users[0].key), (1, 7));

    (1..).take(attempts).for_each(|key| bench.deny(2, key));
    bench.allow(7);
    let uses = bench.take(UseQueue::First, 9);
    assert_eq!((uses.totals.0.len(), uses.overflows.0.len()), (1, 0));
}

#[test]
fn totals_are_final_only_after_the_last_admitted_command() {
    let bench = Bench::new();
    assert!(!bench.take(UseQueue::First, 9).is_drained);
    let running = bench.table.admit().unwrap();
    bench.table.stop();
    assert!(bench.table.admit().is_none());
    assert!(!bench.take(UseQueue::First, 9).is_drained);
    bench.deny(1, 7);
    drop(running);
    assert!(!bench.take(UseQueue::First, 9).is_drained);
    assert!(bench.take(UseQueue::Denied, 9).is_drained);
}

#[test]
fn every_key_of_a_full_hsm_fits_and_a_full_table_needs_at_most_64_mib() {
    let bench = Bench::new();
    let mut keys = 1..;
    keys.by_ref()
        .take(OBJECTS_MAX)
        .for_each(|key| bench.allow(key));
    assert_eq!(bench.take(UseQueue::First, 0).overflows.0, []);

    let before = bench.now().0;
    keys.by_ref()
        .take(SHARDS * ALLOWED_MAX - OBJECTS_MAX)
        .for_each(|key| bench.allow(key));
    let mut bytes = 0;
    // A node of a B-tree has room for 11 items, and holds at least 5. At most one node in six is an
    // inner node, which has 12 pointers.
    let tree_bytes = |items: usize, size: usize| items * (11 * size + 16 + 12 * 8 / 6) / 5;
    for mut shard in bench.table.shards.iter().map(lock) {
        bytes += tree_bytes(shard.last_uses.len(), 16);
        for queue in UseQueue::ALL {
            let queue = shard.queue(*queue);
            let labels = queue.entries.iter().flat_map(|entry| &entry.label);
            bytes += labels.map(|label| label.len()).sum::<usize>()
                + queue.entries.capacity() * size_of::<Entry>()
                + tree_bytes(queue.positions.len(), 12);
        }
        bytes += DENIED_WITH_SUMS_MAX * (size_of::<Entry>() + LABEL_BYTES_MAX);
    }
    assert!(bytes <= 64 << 20, "{bytes}");

    keys.take(2 * SHARDS * FIRST_MAX)
        .for_each(|key| bench.allow(key));
    let uses = bench.take(UseQueue::Allowed, u8::MAX);
    assert_eq!(uses.overflows.0.len(), SHARDS);
    assert!(uses.overflows.0.iter().all(|period| period.first > before));
    assert!(encode(&uses).len() < FRAME_LENGTH_MAX - 64);
    assert_eq!(bench.take(UseQueue::Allowed, 0).overflows.0, []);
}
