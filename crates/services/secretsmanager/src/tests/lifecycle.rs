use serde_json::{Value, json};
use std::sync::atomic::Ordering;
use strongroom_core::storage::records::Record;
use strongroom_workbench::DAY;

use strongroom_store::Table;

use super::{describe, put, read, stored_values};
use crate::queries::SecretQueries;
use crate::records::secrets::SecretValueRecord;
use crate::timers;
use crate::workbench::Bench;

#[tokio::test]
async fn a_secret_is_found_by_name_and_by_complete_or_partial_arn() {
    let bench = Bench::new().await;
    let arn = bench.create_secret("my-secret", "one").await;
    let partial = &arn[..arn.len() - 7];
    for id in ["my-secret", &arn, partial] {
        let found = bench
            .secrets("DescribeSecret", json!({"SecretId": id}))
            .await;
        assert_eq!(found.unwrap()["ARN"], arn);
    }
    let force = json!({"SecretId": "my-secret", "ForceDeleteWithoutRecovery": true});
    for _ in 0..2 {
        bench.secrets("DeleteSecret", force.clone()).await.unwrap();
    }
    let new = bench.create_secret("my-secret", "two").await;
    for id in [
        arn,
        new.replace("us-east-1", "eu-west-1"),
        "My-secret".to_owned(),
    ] {
        let found = bench
            .secrets("DescribeSecret", json!({"SecretId": id}))
            .await;
        assert_eq!(found, Err("ResourceNotFoundException"), "{id}");
    }
}

#[tokio::test]
async fn a_deleted_secret_can_be_restored_until_its_window_ends() {
    let mut bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    for number in 0..20 {
        put(&bench, number, "one", Value::Null).await.unwrap();
    }
    let delete = json!({"SecretId": "s", "RecoveryWindowInDays": 7});
    bench.secrets("DeleteSecret", delete.clone()).await.unwrap();
    assert_eq!(
        read(&bench, "AWSCURRENT").await,
        Err("InvalidRequestException")
    );
    assert_eq!(
        bench.secrets("CreateSecret", json!({"Name": "s"})).await,
        Err("InvalidRequestException")
    );
    bench.clock.run(6 * DAY);
    timers::tick(&bench.core).await.unwrap();
    bench
        .secrets("RestoreSecret", json!({"SecretId": "s"}))
        .await
        .unwrap();
    bench.clock.run(2 * DAY);
    timers::tick(&bench.core).await.unwrap();
    assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), "one");
    bench.secrets("DeleteSecret", delete).await.unwrap();
    bench.restart().await;
    bench.clock.run(7 * DAY);
    timers::tick(&bench.core).await.unwrap();
    assert_eq!(
        read(&bench, "AWSCURRENT").await,
        Err("ResourceNotFoundException")
    );
    assert_eq!(stored_values(&bench), 0);
    assert!(
        bench
            .core
            .records
            .list_secret_timers(None, 10)
            .unwrap()
            .records
            .is_empty()
    );
}

#[tokio::test]
async fn the_day_of_a_read_is_visible_at_once_and_survives_a_restart() {
    let mut bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    assert_eq!(describe(&bench).await["LastAccessedDate"], Value::Null);
    read(&bench, "AWSCURRENT").await.unwrap();
    let before = describe(&bench).await;
    assert_eq!(before["LastAccessedDate"], 1_800_000_000 / 86_400 * 86_400);
    bench.restart().await;
    assert_eq!(describe(&bench).await, before);
}

#[tokio::test]
async fn no_record_holds_a_value() {
    const CANARY: &str = "CANARY-of-a-secret-value";
    let bench = Bench::new().await;
    bench.create_secret("s", CANARY).await;
    read(&bench, "AWSCURRENT").await.unwrap();
    bench
        .secrets("BatchGetSecretValue", json!({"SecretIdList": ["s"]}))
        .await
        .unwrap();
    assert!(
        put(&bench, 1, &CANARY.repeat(3000), Value::Null)
            .await
            .is_err()
    );
    let audit = format!("{:?}", bench.records());
    for operation in [
        "CreateSecret",
        "GenerateDataKey",
        "GetSecretValue",
        "Decrypt",
        "PutSecretValue",
    ] {
        assert!(audit.contains(operation), "{operation}");
    }
    assert!(!audit.contains(CANARY));
    let values = bench
        .core
        .records
        .list::<SecretValueRecord>(Table::SecretValues, &[], None, 10);
    let stored = values.unwrap().records[0].to_bytes();
    assert!(!String::from_utf8_lossy(&stored).contains(CANARY));
}

#[tokio::test]
async fn a_forced_deletion_in_another_region_does_not_report_success() {
    let bench = Bench::new().await;
    let input = json!({"SecretId": bench.create_secret("s", "one").await, "ForceDeleteWithoutRecovery": true});
    let result = bench
        .secrets_as(&bench.root(), "eu-west-1", "DeleteSecret", input)
        .await;
    assert_eq!(
        result.unwrap_err().exception.name(),
        "ResourceNotFoundException"
    );
}

#[tokio::test]
async fn a_full_store_extends_the_recovery_window_by_a_day() {
    let (bench, is_full) = Bench::with_fillable_store().await;
    for name in ["s", "other"] {
        bench.create_secret(name, "one").await;
        let delete = json!({"SecretId": name, "RecoveryWindowInDays": 7});
        bench.secrets("DeleteSecret", delete).await.unwrap();
    }
    bench.clock.run(10 * DAY);
    for full in [true, false] {
        is_full.store(full, Ordering::Relaxed);
        timers::run_due(&bench.core).await.unwrap();
    }
    let restore = async |name| {
        bench
            .secrets("RestoreSecret", json!({"SecretId": name}))
            .await
    };
    restore("s").await.unwrap();
    bench.clock.run(DAY);
    timers::run_due(&bench.core).await.unwrap();
    assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), "one");
    assert_eq!(restore("other").await, Err("ResourceNotFoundException"));
}
