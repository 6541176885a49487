use serde_json::json;
use strongroom_core::storage::records::PoliciesRecord;
use strongroom_health::{Condition, Finding};
use strongroom_workbench::people;

use super::report;
use crate::roles::tests::{ACCOUNT, iam};
use crate::workbench::Bench;

fn trust(subject: &str) -> String {
    let statement = json!({
        "Effect": "Allow",
        "Principal": {"Federated": format!("arn:aws:iam::{ACCOUNT}:oidc-provider/gitlab.com")},
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {"StringLike": {"gitlab.com:sub": subject}},
    });
    json!({"Version": "2012-10-17", "Statement": statement}).to_string()
}

async fn store_open_role(bench: &Bench, name: &str) {
    let entity = bench.entity(ACCOUNT, "/", name, "AROA");
    let role = people::role(entity, PoliciesRecord::default(), &trust("*"));
    bench.store(&role).await;
}

async fn findings(bench: &Bench) -> Vec<Finding> {
    report(&bench.core).await.unwrap();
    let mut findings = bench.core.health.findings();
    findings.retain(|finding| finding.condition == Condition::RoleTrustOpen);
    findings
}

#[tokio::test]
async fn a_stored_open_role_is_reported_until_it_is_fixed_or_deleted() {
    let bench = Bench::new().await;
    store_open_role(&bench, "Deploy").await;
    let found = findings(&bench).await;
    assert!(found[0].cause.contains("the role Deploy "), "{found:?}");
    assert_eq!(found[0].account.as_deref(), Some(ACCOUNT));

    // An older leader can add one while this node runs.
    store_open_role(&bench, "Build").await;
    assert_eq!(findings(&bench).await.len(), 2);

    let scoped = trust("project_path:acme/*");
    let input = [("RoleName", "Deploy"), ("PolicyDocument", scoped.as_str())];
    iam(&bench, "UpdateAssumeRolePolicy", &input).await.unwrap();
    assert_eq!(findings(&bench).await.len(), 1);
    bench.delete_role(ACCOUNT, "Build").await;
    assert!(findings(&bench).await.is_empty());
}

#[tokio::test]
async fn a_role_for_every_google_account_is_reported() {
    let bench = Bench::new().await;
    for (claim, count) in [("hd", 0), ("aud", 1)] {
        let statement = json!({
            "Effect": "Allow",
            "Principal": {"Federated": "accounts.google.com"},
            "Action": "sts:AssumeRoleWithWebIdentity",
            "Condition": {"StringEquals": {format!("accounts.google.com:{claim}"): "example.com"}},
        });
        let trust = json!({"Version": "2012-10-17", "Statement": statement}).to_string();
        let entity = bench.entity(ACCOUNT, "/", claim, "AROA");
        let role = people::role(entity, PoliciesRecord::default(), &trust);
        bench.store(&role).await;
        assert_eq!(findings(&bench).await.len(), count, "{claim}");
    }
}
