use super::*;
use crate::records::tests::event;

fn counts(collected: &Collected) -> (usize, u64) {
    (
        collected.ready.len(),
        collected.ready.iter().map(|event| event.count).sum(),
    )
}

#[test]
fn a_flood_takes_bounded_memory_and_loses_no_count() {
    let (mut collected, start) = (Collected::default(), Instant(Duration::ZERO));
    (0..10_000).for_each(|number| collected.add(start, event("flood", number)));
    collected.add(start, event("other", 0));
    collected.close_windows(start, Flush::Due);
    assert_eq!(counts(&collected), (SINGLES_MAX + 1, 11));
    collected.close_windows(Instant(WINDOW), Flush::Due);
    assert_eq!(counts(&collected), (SINGLES_MAX + 2, 10_001));
    assert!(collected.windows.is_empty());
}

#[test]
fn events_stay_bounded_while_no_flush_succeeds() {
    let mut collected = Collected::default();
    for minute in 0..2000 {
        let now = Instant(WINDOW * minute);
        (0..20).for_each(|number| collected.add(now, event("flood", number)));
        collected.close_windows(now, Flush::Due);
    }
    collected.close_windows(Instant(Duration::ZERO), Flush::All);
    let (length, count) = counts(&collected);
    assert!(length <= READY_MAX + 2, "{length}");
    assert_eq!(count, 40_000);
}
