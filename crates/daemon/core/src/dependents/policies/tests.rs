use serde_json::{Value, json};

use super::{extend_to_successor, storable};
use crate::storage::key::KeyName;

const OLD: &str = "11111111-1111-4111-8111-111111111111";
const NEW: &str = "22222222-2222-4222-8222-222222222222";

fn key(id: &str) -> KeyName {
    KeyName {
        account: "111122223333".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: id.parse().unwrap(),
    }
}

fn check(statement: &Value, expected: Option<Value>) {
    let document = json!({ "Statement": statement }).to_string();
    let extended = extend_to_successor(&document, &key(OLD), &key(NEW));
    let parsed = extended.as_deref().map(|text| text.parse().unwrap());
    assert_eq!(parsed, expected.map(|it| json!({ "Statement": it })));
    let again = extended.and_then(|text| extend_to_successor(&text, &key(OLD), &key(NEW)));
    assert_eq!(again, None);
}

#[test]
fn the_successor_joins_its_predecessor_in_resources_and_conditions() {
    let (old, new) = (key(OLD).arn(), key(NEW).arn());
    for element in ["Resource", "NotResource"] {
        check(
            &json!({ element: old }),
            Some(json!({ element: [old, new] })),
        );
    }
    let anywhere = |id| format!("arn:aws:kms:*:${{aws:PrincipalAccount}}:key/{id}");
    check(
        &json!([{"Resource": ["other", anywhere(OLD)]}]),
        Some(json!([{"Resource": ["other", anywhere(OLD), anywhere(NEW)]}])),
    );
    let partial = "arn:aws:kms:us-east-1:111122223333:key/1111*";
    check(
        &json!([{ "Resource": partial }]),
        Some(json!([{"Resource": [partial, new]}])),
    );
    check(
        &json!([{"Condition": {"StringNotEquals": {"key": OLD, "other": 1}}}]),
        Some(json!([{"Condition": {"StringNotEquals": {"key": [OLD, NEW], "other": 1}}}])),
    );
}

#[test]
fn a_policy_that_treats_both_keys_alike_stays_as_it_is() {
    let another = key("33333333-3333-4333-8333-333333333333").arn();
    for resource in ["*", "arn:aws:kms:*:*:key/*", &another] {
        check(&json!([{"Sid": OLD, "Resource": resource}]), None);
    }
}

#[test]
fn deleted_principals_leave_without_changing_who_is_meant() {
    let (gone, root) = ("AIDAQAAAAAAAKOXGLEJDA", "arn:aws:iam::111122223333:root");
    let policy = json!({"Statement": [
        {"Principal": {"AWS": gone}},
        {"Principal": {"AWS": [gone, root]}},
        {"Principal": {"AWS": gone, "Service": "s"}},
        {"NotPrincipal": {"AWS": gone}},
        {"Principal": "*"},
    ]});
    let expected = json!({"Statement": [
        {"Principal": {"AWS": root}},
        {"Principal": {"Service": "s"}},
        {"Principal": "*"},
        {"Principal": "*"},
    ]});
    assert_eq!(storable(&policy.to_string()), Some(expected.to_string()));
    let orphaned = json!({"Statement": [{"Principal": {"AWS": gone}}]});
    assert_eq!(storable(&orphaned.to_string()), None);
}
