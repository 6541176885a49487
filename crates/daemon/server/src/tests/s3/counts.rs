use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::json;
use strongroom_aws::s3::admission::{CountTask, ExchangeCounts, KeyCount, ObjectCounts};
use strongroom_core::dependents::used_keys::UsedKeyRecord;
use strongroom_workbench::DAY;

use super::ACCOUNT;
use crate::workbench::Bench;

async fn report(bench: &Bench, finished: BTreeMap<String, Option<ObjectCounts>>) -> Vec<CountTask> {
    let report = ExchangeCounts {
        gateway: "gateway".to_owned(),
        running: BTreeSet::new(),
        finished,
    };
    bench.message(&report).await.unwrap().counts
}

/// Reports, as the gateway does, that `versions` object versions use the KMS key `key`. The service
/// must have asked for exactly one count: that of `key` in the bucket `orders`.
async fn count(bench: &Bench, key: &str, versions: u64) {
    let [task] = <[CountTask; 1]>::try_from(report(bench, BTreeMap::new()).await).unwrap();
    assert_eq!(task.bucket.name, "orders");
    assert_eq!(task.key_arns, [key]);
    let uploads = 0;
    let counts = ObjectCounts {
        keys: [(key.to_owned(), KeyCount { versions, uploads })].into(),
        unreadable: 0,
    };
    report(bench, [(task.id, Some(counts))].into()).await;
}

async fn remains_after(bench: &Bench, time: Duration, key: &str) -> bool {
    bench.run(time).await;
    let described = bench.call("DescribeKey", &json!({"KeyId": key})).await;
    assert!(matches!(described, Ok(_) | Err("NotFoundException")));
    described.is_ok()
}

#[tokio::test]
async fn a_bucket_holds_its_former_key_until_a_gateway_counts_nothing_under_it() {
    let mut bench = Bench::new().await;
    bench.create_bucket("orders").await;
    bench.create_bucket("unrelated").await;
    let created = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = created["KeyMetadata"]["Arn"].as_str().unwrap();
    let used = UsedKeyRecord {
        account: ACCOUNT.parse().unwrap(),
        resource_arn: "arn:aws:s3:::orders".to_owned(),
        key_arn: key.to_owned(),
    };
    used.remember(&bench.core).await;
    let input = json!({"KeyId": key, "PendingWindowInDays": 7});
    bench.call("ScheduleKeyDeletion", &input).await.unwrap();
    assert!(report(&bench, BTreeMap::new()).await.is_empty());

    assert!(remains_after(&bench, DAY * 8, key).await);
    count(&bench, key, 42).await;
    assert!(remains_after(&bench, Duration::ZERO, key).await);
    assert!(remains_after(&bench, DAY, key).await);
    count(&bench, key, 0).await;
    bench.restart().await;
    assert!(remains_after(&bench, DAY, key).await);
    count(&bench, key, 0).await;
    assert!(!remains_after(&bench, Duration::ZERO, key).await);
}
