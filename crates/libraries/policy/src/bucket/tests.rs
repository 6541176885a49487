use super::InvalidStatement::*;
use super::{InvalidStatement, is_public, validate};
use crate::{Grammar, Policy};

const BUCKET: &str = "arn:aws:s3:::b";

/// Parses one statement, written with single quotes and with `@` for the bucket's ARN.
fn policy(statement: &str) -> Policy {
    let document = format!("{{'Version': '2012-10-17', 'Statement': {{{statement}}}}}");
    let document = document.replace('\'', "\"").replace('@', BUCKET);
    Policy::parse(&document, Grammar::Key).unwrap()
}

fn check(elements: &str, expected: Option<InvalidStatement<'_>>) {
    let policy = policy(&format!("'Effect': 'Deny', 'Principal': '*', {elements}"));
    assert_eq!(validate(&policy, BUCKET).err(), expected, "{elements}");
}

#[test]
fn actions_must_exist() {
    for action in [
        "s3:DeleteObjekt",
        "s3:HeadObject",
        "s3:Remove*",
        "s3:ListAllMyBuckets",
        "kms:*",
    ] {
        for element in ["Action", "NotAction"] {
            let elements = format!("'{element}': ['s3:GetObject', '{action}'], 'Resource': '*'");
            check(&elements, Some(Action(action)));
        }
    }
    for action in ["*", "S3:getobject", "s3:*Object?cl", "s3:ReplicateObject"] {
        check(&format!("'Action': '{action}', 'Resource': '@/*'"), None);
    }
}

#[test]
fn each_action_needs_a_resource_of_its_type() {
    for (resources, unmatched) in [
        ("'Resource': ['@', '@/a']", None),
        ("'Resource': '*'", None),
        ("'NotResource': '@/public/*'", None),
        ("'Resource': '@'", Some("s3:GetObject")),
        ("'Resource': ['@', '@/']", Some("s3:GetObject")),
        ("'Resource': '@/*'", Some("s3:ListBucket")),
        ("'NotResource': '@/*'", Some("s3:GetObject")),
        ("'NotResource': '@'", Some("s3:ListBucket")),
    ] {
        let elements = format!("'Action': ['s3:GetObject', 's3:ListBucket'], {resources}");
        check(&elements, unmatched.map(ActionWithoutResource));
    }
    check("'NotAction': 's3:GetObject', 'Resource': '@'", None);
    check(
        "'NotAction': 's3:*', 'Resource': '@'",
        Some(ActionWithoutResource("NotAction")),
    );
    check(
        "'Action': '*', 'Resource': '@2/*'",
        Some(Resource("arn:aws:s3:::b2/*")),
    );
    check("'Action': '*'", Some(Missing("Resource")));
}

#[test]
fn condition_keys_must_exist_and_apply() {
    let with = |action: &str, key: &str| {
        format!(
            "'Action': ['{action}'], 'Resource': '*', 'Condition': {{'Null': {{'{key}': true}}}}"
        )
    };
    for key in [
        "aws:SecureTransprot",
        "awz:SecureTransport",
        "s3:TlsVersoin",
        "s3:ExistingObjectTag",
    ] {
        check(&with("s3:*", key), Some(ConditionKey(key)));
    }
    for (action, key) in [
        ("s3:GetObject", "s3:prefix"),
        ("s3:GetObject", "s3:locationconstraint"),
        ("s3:PutObject", "s3:versionid"),
        ("s3:PutObject", "s3:x-amz-object-if-match"),
        ("s3:DeleteObject", "s3:x-amz-acl"),
        ("s3:DeleteObject", "s3:if-none-match"),
        ("s3:DeleteObject", "s3:ExistingObjectTag/a"),
        ("s3:GetObject', 's3:PutObject", "s3:ExistingObjectTag/a"),
        ("s3:GetObject", "s3:RequestObjectTag/a"),
        ("s3:DeleteObject", "s3:x-amz-server-side-encryption"),
        ("s3:ListBucket", "s3:ExistingObjectTag/a"),
        ("s3:*", "kms:ViaService"),
    ] {
        check(&with(action, key), Some(ConditionWithoutAction(key)));
    }
    for key in [
        "S3:Prefix",
        "s3:ExistingObjectTag/a",
        "keycloak:sub",
        "keycloak:8443/realms/a:sub",
        "ec2:SourceInstanceARN",
        "s3:RequestObjectTag/a:b",
        "aws:SourceVpce",
        "idp.example.com:sub",
    ] {
        check(&with("s3:*", key), None);
    }
}

#[test]
fn allow_with_not_principal_is_invalid() {
    let policy =
        policy("'Effect': 'Allow', 'NotPrincipal': {'AWS': '111122223333'}, 'Action': '*'");
    assert_eq!(validate(&policy, BUCKET), Err(AllowWithNotPrincipal));
}

#[test]
fn a_policy_is_public_unless_it_names_fixed_identities_or_networks() {
    let allow = |rest: &str| {
        policy(&format!(
            "'Effect': 'Allow', 'Action': '*', 'Resource': '@/*', {rest}"
        ))
    };
    for (principal, expected) in [
        ("'*'", true),
        ("{'AWS': '*'}", true),
        ("{'AWS': '111122223333'}", false),
        ("{'Service': 'logs.amazonaws.com'}", false),
    ] {
        let policy = allow(&format!("'Principal': {principal}"));
        assert_eq!(is_public(&policy), expected, "{principal}");
    }
    let (ip, point) = ("aws:SourceIp", "s3:DataAccessPointArn");
    for (operator, key, values, expected) in [
        ("StringEquals", "aws:SourceVpc", "'vpc-1'", false),
        ("StringLike", "aws:SourceVpc", "'vpc-*'", true),
        ("StringEqualsIfExists", "aws:SourceVpc", "'vpc-1'", true),
        ("ForAllValues:StringLike", "aws:SourceVpc", "'vpc-1'", true),
        ("StringNotEquals", "aws:SourceVpc", "'vpc-1'", true),
        ("StringEquals", "aws:Referer", "'a'", true),
        ("StringEquals", "aws:userid", "'${aws:userid}'", true),
        ("StringEqualsIgnoreCase", "aws:userid", "'Anonymous'", true),
        ("StringEquals", "aws:PrincipalAccount", "'anonymous'", true),
        ("ArnLike", point, "'arn:aws:s3:*:111122223333:*'", false),
        ("ArnLike", point, "'arn:aws:s3:*:*:accesspoint/a'", true),
        ("IpAddress", ip, "'203.0.113.0/24'", false),
        ("IpAddress", ip, "'10.0.0.0/8'", false),
        ("IpAddress", ip, "'10.0.0.0/7'", true),
        ("IpAddress", ip, "'10.0.0.0/1'", true),
        ("IpAddress", ip, "'192.168.0.0/2'", true),
        ("IpAddress", ip, "['203.0.113.7', '0.0.0.0/1']", true),
        ("IpAddress", ip, "'2001:db8::/32'", false),
        ("IpAddress", ip, "'2000::/3'", true),
    ] {
        let condition = format!("{{'{operator}': {{'{key}': {values}}}}}");
        let policy = allow(&format!("'Principal': '*', 'Condition': {condition}"));
        assert_eq!(is_public(&policy), expected, "{condition}");
    }
}
