use serde_json::{Value, json};

use super::open_trust;
use crate::policy::{Grammar, Policy};

const GITHUB: &str = "token.actions.githubusercontent.com";

fn statement(issuer: &str, operator: &str, claim: &str, values: &[&str]) -> Value {
    json!({
        "Effect": "Allow",
        "Principal": {"Federated": format!("arn:aws:iam::111122223333:oidc-provider/{issuer}")},
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {operator: {format!("{issuer}:{claim}"): values}},
    })
}

#[track_caller]
fn check(statements: &Value, is_open: bool) {
    let text = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
    let policy = Policy::parse(&text, Grammar::Trust).unwrap();
    assert_eq!(open_trust(&policy).is_some(), is_open, "{text}");
}

#[test]
fn a_condition_must_name_the_tenant() {
    for (operator, claim, value, is_open) in [
        ("StringEquals", "aud", "sts.amazonaws.com", true),
        ("StringEquals", "ref", "refs/heads/main", true),
        ("StringLike", "sub", "*", true),
        ("StringLike", "sub", "?*", true),
        ("StringLike", "sub", "repo:*", true),
        ("StringLike", "sub", "repo:*/shop:*", true),
        ("StringLike", "sub", "repo:*@123/*", true),
        ("StringLike", "sub", "*:acme/shop:*", true),
        ("StringLike", "repository_owner", "*", true),
        ("StringLike", "repository_owner", "a*", false),
        ("StringLike", "repository", "repo*", false),
        ("StringLike", "sub", "repo:acme@123/*", false),
        ("StringEquals", "sub", "${ISSUER:sub}", true),
        ("StringEqualsIgnoreCase", "sub", "REPO:${ISSUER:aud}", true),
        ("StringLike", "sub", "repo:${sts:RoleSessionName}/*", true),
        ("StringLike", "sub", "repo:acme/${ISSUER:aud}:*", false),
        ("StringLike", "sub", "repo:${aws:ResourceTag/repo}:*", false),
        ("StringNotLike", "sub", "repo:acme/*", true),
        ("Null", "sub", "false", true),
        ("StringEqualsIfExists", "enterprise", "acme", true),
        ("ForAllValues:StringLike", "enterprise", "acme", true),
        ("StringLike", "SUB", "repo:acme/*", false),
        ("ForAllValues:StringLike", "sub", "repo:acme/*", false),
        ("StringLike", "job_workflow_ref", "acme/*", false),
        ("StringEquals", "repository_owner_id", "42", false),
    ] {
        let value = value.replace("ISSUER", GITHUB);
        check(&statement(GITHUB, operator, claim, &[&value]), is_open);
    }
}

#[test]
fn each_issuer_has_its_own_tenant_claim() {
    for (issuer, claim, value, is_open) in [
        ("gitlab.com", "sub", "project_path:*", true),
        ("gitlab.com", "sub", "project_path:acme/*", false),
        ("app.terraform.io", "aud", "aws.workload.identity", true),
        ("api.pulumi.com/oidc", "aud", "aws:acme", false),
        ("api.pulumi.com/oidc", "aud", "aws:*", true),
        ("GitLab.com/", "sub", "project_path:*", true),
        ("scalr.io", "sub", "account:*", true),
        ("sandboxes.cloud", "aud", "account*", false),
        ("GitLab.com/", "aud", "sts", true),
        ("gitlab.example.com", "aud", "sts", false),
        ("oidc.vercel.com/acme", "sub", "*", false),
    ] {
        check(&statement(issuer, "StringLike", claim, &[value]), is_open);
    }
}

#[test]
fn every_value_statement_and_principal_counts() {
    let scoped = statement(GITHUB, "StringLike", "sub", &["repo:acme/*"]);
    let open = statement(GITHUB, "StringLike", "sub", &["repo:acme/*", "*"]);
    check(&json!([scoped, open]), true);
    let both = json!({"Federated": [GITHUB, "gitlab.com"]});
    for (base, element, value, is_open) in [
        (&scoped, "Principal", both, true),
        (&open, "Action", json!("sts:*"), true),
        (&open, "Action", json!("sts:TagSession"), false),
        (&open, "Effect", json!("Deny"), false),
    ] {
        let mut changed = base.clone();
        changed[element] = value;
        check(&changed, is_open);
    }
}
