use super::KeyCase::{Insensitive, Sensitive};
use super::{TagRecord, TooManyTags, merge, remove};

fn parse(text: &str) -> Vec<TagRecord> {
    let pairs = text.split_whitespace();
    pairs
        .map(|pair| TagRecord::from(pair.split_once('=').unwrap()))
        .collect()
}

#[test]
fn merging_replaces_in_place_appends_in_order_and_enforces_the_limit() {
    for (case, added, max, expected) in [
        (Sensitive, "", 2, Ok("b=1 a=2")),
        (Sensitive, "d=3 c=", 4, Ok("b=1 a=2 d=3 c=")),
        (Sensitive, "b=3", 2, Ok("b=3 a=2")),
        (Sensitive, "B=3", 3, Ok("b=1 a=2 B=3")),
        (Sensitive, "B=3", 2, Err(TooManyTags)),
        (Insensitive, "B=3", 2, Ok("B=3 a=2")),
        (Insensitive, "é=3 É=4", 3, Ok("b=1 a=2 É=4")),
        (Insensitive, "c=3", 2, Err(TooManyTags)),
    ] {
        let mut tags = parse("b=1 a=2");
        let merged = merge(&mut tags, parse(added), case, max).map(|()| tags);
        assert_eq!(merged, expected.map(parse), "{case:?} {added}");
    }
}

#[test]
fn removal_keeps_the_order_and_ignores_absent_keys() {
    for (case, keys, expected, is_changed) in [
        (Sensitive, "", "c=1 B=2 a=3", false),
        (Sensitive, "b x", "c=1 B=2 a=3", false),
        (Sensitive, "B x", "c=1 a=3", true),
        (Insensitive, "x", "c=1 B=2 a=3", false),
        (Insensitive, "b C", "a=3", true),
    ] {
        let mut tags = parse("c=1 B=2 a=3");
        let was_changed = remove(&mut tags, keys.split_whitespace(), case);
        assert_eq!(
            (tags, was_changed),
            (parse(expected), is_changed),
            "{case:?} {keys}"
        );
    }
}
