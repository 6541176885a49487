//! Tests of joined descriptions.

use super::Description;

fn full(sentence: &str, word: &str) -> Description {
    Description {
        undo: Some(format!("undo {word}")),
        ..Description::advising(sentence.to_owned(), format!("check {word}"))
    }
    .naming(["both", word])
}

#[test]
fn a_joined_description_keeps_what_the_second_lacks() {
    let joined = full("Opened.", "first").and(Some(Description::new("Locked.", None)));
    assert_eq!(joined.sentence, "Opened. Locked.");
    assert_eq!(joined.undo.as_deref(), Some("undo first"));
    assert_eq!(joined.next_step.as_deref(), Some("check first"));
    assert_eq!(joined.names, ["both", "first"]);
}

#[test]
fn a_joined_description_has_the_second_remedy_and_each_name_once() {
    let joined = full("Opened.", "first").and(Some(full("Locked.", "second")));
    assert_eq!(joined.undo.as_deref(), Some("undo second"));
    assert_eq!(joined.next_step.as_deref(), Some("check second"));
    assert_eq!(joined.names, ["both", "first", "second"]);
}
