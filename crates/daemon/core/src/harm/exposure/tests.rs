use serde_json::json;

use super::*;

const OWNER: &str = "111122223333";

#[test]
fn only_principals_beyond_the_owners_account_are_outsiders() {
    let star = |operator: &str, key: &str, values: &[&str]| json!({"Principal": "*", "Condition": {operator: {key: values}}});
    let trail_of = |account: &str| {
        let source = json!({"aws:SourceArn": format!("arn:aws:cloudtrail:*:{account}:trail/*")});
        json!({"Principal": {"Service": "cloudtrail.amazonaws.com"}, "Condition": {"ArnLike": source}})
    };
    let conditional = Some("everybody who meets its conditions");
    let cases = [
        (json!({"Principal": {"AWS": OWNER}}), None),
        (
            json!({"Principal": {"AWS": "arn:aws:iam::111122223333:user/a"}}),
            None,
        ),
        (
            json!({"Principal": {"Service": "cloudtrail.amazonaws.com"}}),
            Some("other accounts through cloudtrail.amazonaws.com"),
        ),
        (
            trail_of("444455556666"),
            Some("other accounts through cloudtrail.amazonaws.com"),
        ),
        (trail_of(OWNER), None),
        (json!({"Principal": "*", "Effect": "Deny"}), None),
        (star("StringEquals", "kms:calleraccount", &[OWNER]), None),
        (json!({"Principal": "*"}), Some(EVERYBODY)),
        (json!({"NotPrincipal": {"AWS": OWNER}}), Some(EVERYBODY)),
        (
            json!({"Principal": {"AWS": [OWNER, "arn:aws:iam::444455556666:role/r"]}}),
            Some("account 444455556666"),
        ),
        (
            json!({"Principal": {"AWS": "AIDAAAAAAAAAAAAAAAAAA"}}),
            Some("AIDAAAAAAAAAAAAAAAAAA"),
        ),
        (
            star(
                "StringEquals",
                "kms:CallerAccount",
                &[OWNER, "444455556666"],
            ),
            conditional,
        ),
        (
            star("StringNotEquals", "kms:CallerAccount", &[OWNER]),
            conditional,
        ),
        (
            star("StringEqualsIfExists", "aws:PrincipalAccount", &[OWNER]),
            conditional,
        ),
        (
            star(
                "ForAllValues:StringEquals",
                "aws:PrincipalAccount",
                &[OWNER],
            ),
            conditional,
        ),
        (
            star("StringEquals", "aws:ResourceAccount", &[OWNER]),
            conditional,
        ),
    ];
    for (members, expected) in cases {
        let mut statement = json!({"Effect": "Allow", "Action": "kms:Decrypt", "Resource": "*"});
        statement
            .as_object_mut()
            .unwrap()
            .extend(members.as_object().unwrap().clone());
        let document = json!({"Version": "2012-10-17", "Statement": [statement]}).to_string();
        let policy = Policy::parse_stored(&document, Grammar::Key).unwrap();
        let found = new_outsiders(None, OWNER.parse().unwrap(), None, &policy);
        assert_eq!(
            Vec::from_iter(found.iter().map(String::as_str)),
            Vec::from_iter(expected),
            "{members}"
        );
    }
}

#[test]
fn a_lifted_deny_frees_every_principal_of_its_account() {
    let policy = |statements: &[(&str, &str)]| {
        let statements = Vec::from_iter(statements.iter().map(|(effect, arn)| {
            json!({"Effect": effect, "Principal": {"AWS": arn}, "Action": "kms:*", "Resource": "*"})
        }));
        let document = json!({"Version": "2012-10-17", "Statement": statements});
        Policy::parse_stored(&document.to_string(), Grammar::Key).unwrap()
    };
    let role = "arn:aws:iam::444455556666:role/r";
    let session = "arn:aws:sts::444455556666:assumed-role/r/s";
    for (allowed, denied, count) in [
        (role, session, 1),
        (session, role, 1),
        (role, "777788889999", 0),
    ] {
        let former = policy(&[("Allow", allowed), ("Deny", denied)]);
        let new = policy(&[("Allow", allowed)]);
        let found = new_outsiders(None, OWNER.parse().unwrap(), Some(&former), &new);
        assert_eq!(found.len(), count, "{allowed}, {denied}");
    }
}
