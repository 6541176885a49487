use serde_json::{Value, json};
use strongroom_policy::Grammar;

use super::*;

const NEW: &str = "2012-10-17";
const OLD: &str = "2008-10-17";

fn policy(version: &str, condition: &Value) -> Policy {
    let statement = json!({
        "Effect": "Allow", "Principal": "*", "Action": "kms:*", "Resource": "*", "Condition": condition
    });
    let document = json!({"Version": version, "Statement": [statement]});
    Policy::parse_stored(&document.to_string(), Grammar::Key).unwrap()
}

fn is_matched(policy: &Policy, other: &Policy) -> bool {
    let owner = "111122223333".parse().unwrap();
    unmatched(Effect::Allow, Some(policy), Some(other), owner).is_empty()
}

#[test]
fn a_variable_does_not_match_the_same_text_of_another_version() {
    let variable = json!({"StringEquals": {"kms:EncryptionContext:user": "${aws:username}"}});
    let literal = json!({"StringEquals": {"kms:EncryptionContext:user": "a"}});
    assert!(is_matched(&policy(NEW, &variable), &policy(NEW, &variable)));
    assert!(!is_matched(
        &policy(NEW, &variable),
        &policy(OLD, &variable)
    ));
    assert!(!is_matched(
        &policy(OLD, &variable),
        &policy(NEW, &variable)
    ));
    assert!(is_matched(&policy(NEW, &literal), &policy(OLD, &literal)));
}

#[test]
fn the_order_of_values_does_not_matter() {
    let from = |networks: &[&str]| policy(NEW, &json!({"IpAddress": {"aws:SourceIp": networks}}));
    let (one, other) = ("192.0.2.0/24", "198.51.100.0/24");
    assert!(is_matched(&from(&[one, other]), &from(&[other, one])));
    assert!(!is_matched(&from(&[one, other]), &from(&[one])));
}

#[test]
fn a_wildcard_stays_within_its_part_of_an_arn() {
    let key = "arn:aws:kms:us-east-1:111122223333:key/1234";
    for wide in [
        "*",
        key,
        "arn:aws:kms:*",
        "arn:aws:kms:us-*:*:key/*",
        "arn:*:*:*:*:*",
    ] {
        assert!(includes_resource(wide, key), "{wide}");
    }
    for wide in [
        "arn:aws:kms:*:key/1234",
        "arn:aws:kms:*:key/*",
        "arn:aws:kms:us-east-1:*/1234",
        "arn:aws:*3333:*",
        "arn:aws:kms:eu-*:*:*",
    ] {
        assert!(!includes_resource(wide, key), "{wide}");
    }
    assert!(!includes_resource("arn:*:*:*:*:*", "*"));
    assert!(!includes_resource(
        "arn:aws:s3:::*e}",
        "arn:aws:s3:::${aws:username}"
    ));
}
