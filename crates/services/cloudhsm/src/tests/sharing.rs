use strongroom_core::storage::records::PoliciesRecord;
use strongroom_workbench::people::user;

use super::*;
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;

const OTHER: &str = "111122223333";

#[tokio::test]
async fn a_policy_stored_with_arns_is_bound_to_the_users_that_exist() {
    let bench = Bench::new().await;
    let records = &bench.core.records;
    bench.store_backup().await;
    let alice = bench.entity(OTHER, "/", "alice", "AIDA");
    bench
        .store(&user(alice.clone(), PoliciesRecord::default()))
        .await;
    let arns = ["alice", "deleted"].map(|name| format!("arn:aws:iam::{OTHER}:user/{name}"));
    let policy = json!({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": {"AWS": arns}, "Action": "cloudhsm:*", "Resource": "*",
    }]});
    let stored = || records.all_hsm_backups().unwrap().records.remove(0);
    let mut old = stored();
    old.record.policy = Some(policy.to_string());
    let changes = Changes::default().put_hsm_backup(Expect::At(old.version), &old.record);
    records.commit(changes).await.unwrap();
    assert_eq!(stored().record.sharing_policy(), None);

    cloudhsm::sharing::migrate(&bench.core).await.unwrap();
    let migrated = stored();
    let bound: Value = serde_json::from_str(migrated.record.sharing_policy().unwrap()).unwrap();
    let principals = &bound["Statement"][0]["Principal"]["AWS"];
    assert_eq!(*principals, json!([alice.id, "ABSENTPRINCIPAL000000"]));
    cloudhsm::sharing::migrate(&bench.core).await.unwrap();
    assert_eq!(stored().version, migrated.version);
}
