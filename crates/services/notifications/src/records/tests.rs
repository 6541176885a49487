use strongroom_core::storage::records::Record;

use super::*;

/// Returns an event whose ID, time and resource are its `number`.
pub(crate) fn event(name: &str, number: i64) -> EventRecord {
    EventRecord {
        topic: "t".into(),
        id: number.to_string(),
        name: name.into(),
        watched: None,
        account: Some("a".into()),
        time: Millis(number),
        last_time: Millis(number),
        count: 1,
        description: "d".into(),
        operations: vec!["o".into()],
        people: vec!["p".into()],
        resources: vec![number.to_string()],
        undo: Some("u".into()),
    }
}

#[test]
fn an_event_has_fixed_bytes() {
    let bytes =
        b"\x01\x8d\x61t\x617\x61n\xf6\x61a\x07\x07\x01\x61d\x81\x61o\x81\x61p\x81\x617\x61u";
    assert_eq!(event("n", 7).to_bytes(), bytes);
}

#[test]
fn a_summary_counts_every_event_and_names_a_limited_number() {
    let mut summary = event("n", 50);
    (0..100).for_each(|number| summary.absorb(&event("n", number)));
    assert_eq!(
        (summary.count, summary.time, summary.last_time),
        (101, Millis(0), Millis(99))
    );
    assert_eq!(
        (summary.people.len(), summary.resources.len()),
        (1, NAMES_MAX)
    );
}
