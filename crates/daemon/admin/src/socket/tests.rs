//! The lines of the socket are those of release 0.7.0.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Refusal;
use super::reply::{Answer, Missing, UnsealProgress};
use super::request::AdminRequest;

fn check<T: Serialize + DeserializeOwned>(line: &str) {
    let parsed: T = serde_json::from_str(line).unwrap();
    assert_eq!(serde_json::to_string(&parsed).unwrap(), line);
}

fn answer(line: &str) -> Answer {
    serde_json::from_str(line).unwrap()
}

#[test]
fn each_form_of_request_keeps_its_bytes() {
    check::<AdminRequest>(r#"{"command":"status"}"#);
    check::<AdminRequest>(r#"{"command":"seal-and-hold-all"}"#);
    check::<AdminRequest>(r#"{"command":"list-keys","after":null}"#);
    check::<AdminRequest>(r#"{"command":"draft-account","id":"111122223333"}"#);
    check::<AdminRequest>(r#"{"command":"open-slot","name":"a","secrets":["00"]}"#);
}

#[test]
fn each_form_of_answer_keeps_its_bytes() {
    check::<Answer>(r#"{"answer":"done"}"#);
    check::<Answer>(r#"{"answer":"refused","reason":"a"}"#);
    check::<Answer>(r#"{"answer":"unseal","outcome":"opened","share":0,"given":1,"needed":1}"#);
    check::<Answer>(r#"{"answer":"went-back","changes":null}"#);
}

#[test]
fn a_request_with_an_unknown_field_is_refused() {
    for line in [
        r#"{"command":"seal-and-hold","all":true}"#,
        r#"{"command":"promote","force":false,"dry_run":true}"#,
    ] {
        assert!(
            serde_json::from_str::<AdminRequest>(line).is_err(),
            "{line}"
        );
    }
}

#[test]
fn the_reply_to_another_request_is_no_success() {
    let missing = r#"{"answer":"missing","arns":[]}"#;
    assert!(answer(missing).into_reply::<Missing>().is_ok());
    assert_eq!(
        answer(missing).into_reply::<()>(),
        Err(Refusal::unexpected_reply())
    );
    assert!(
        answer(missing)
            .into_reply::<Option<UnsealProgress>>()
            .is_err()
    );
    assert!(
        answer(r#"{"answer":"done"}"#)
            .into_reply::<Missing>()
            .is_err()
    );
}
