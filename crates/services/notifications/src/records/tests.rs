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
        names: None,
        server: None,
        next_step: None,
        harm: None,
        service: None,
        rejection: None,
        regions: None,
        changes: None,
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

#[test]
fn further_members_follow_those_that_earlier_versions_read() {
    let event = EventRecord {
        names: Some(vec!["s".into()]),
        server: Some("h".into()),
        next_step: Some("x".into()),
        harm: Some("y".into()),
        service: Some("z".into()),
        ..event("n", 7)
    };
    let earlier = b"\x01\x92\x61t\x617\x61n\xf6\x61a\x07\x07\x01\x61d\x81\x61o\x81\x61p\x81\x617";
    let further = b"\x61u\x81\x61s\x61h\x61x\x61y\x61z";
    assert_eq!(event.to_bytes(), [&earlier[..], &further[..]].concat());
}

#[test]
fn a_full_summary_keeps_an_alias_in_place_of_a_key_id() {
    let named = |name: String| EventRecord {
        names: Some(vec![name]),
        ..event("n", 0)
    };
    let mut summary = event("n", 0);
    for number in 0..100 {
        let arn = format!("arn:aws:kms:us-east-1:111122223333:key/{number}");
        summary.absorb(&named(arn));
    }
    summary.absorb(&named("alias/production".into()));
    let names = summary.names.unwrap();
    assert_eq!(names.len(), SHORT_NAMES_MAX);
    assert_eq!(names[0], "alias/production");
}

#[test]
fn a_full_daily_summary_still_says_who_got_what() {
    let change = |sentence: &str, name: String| EventRecord {
        description: sentence.into(),
        names: Some(vec![name]),
        ..event(ROUTINE, 0)
    };
    let mut summary = change("TagResource was called.", "alias/first".into());
    for number in 0..100 {
        summary.absorb(&change("TagResource was called.", number.to_string()));
    }
    for _ in 0..2 {
        summary.absorb(&change("dave got access to key a.", "user/dave".into()));
    }
    let changes = summary.changes();
    assert_eq!(changes.len(), SHORT_NAMES_MAX);
    let expected = [
        "dave got access to key a, by p",
        "TagResource was called (alias/first), by p",
    ];
    assert_eq!(changes[..2], expected);
}
