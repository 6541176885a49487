use serde_json::{Value, json};
use strongroom_audit::{Record, cloudtrail};

use super::{OTHER, allow, head, to};
use crate::workbench::Bench;

/// Returns the CloudTrail event that the caller's account sees.
fn event(record: &Record) -> Value {
    let json = cloudtrail::events(record).remove(0).json();
    serde_json::from_str(&json).unwrap()
}

#[tokio::test]
async fn only_bucket_operations_are_audited_by_default() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let bucket = "arn:aws:s3:::orders";
    let statement = to(OTHER, allow("s3:GetBucketTagging", bucket));
    bench.open_bucket("orders", &json!([statement])).await;
    let dave = json!([allow("s3:GetObject", "*")]);
    let dave = bench.add_client("dave", &dave).await;
    let denied = bench.execute(&dave, "DELETE", "/orders", "").await;
    assert_eq!(denied.status, 403);
    let get = head("GET", "/orders/a", &[]);
    assert!(bench.admit(&dave, get.clone()).await.is_ok());
    assert!(bench.admit_sent(get).await.is_err());

    let records = bench.records();
    let of_s3 = records.iter().filter(|record| record.service == "s3");
    let events: Vec<_> = of_s3.map(event).collect();
    let find = |name: &str| {
        let mut found = events.iter().filter(|event| event["eventName"] == name);
        let event = found.next().unwrap();
        assert!(found.next().is_none(), "{name}");
        event
    };
    let created = find("CreateBucket");
    assert_eq!(created["eventSource"], "s3.amazonaws.com");
    assert_eq!(created["sourceIPAddress"], "203.0.113.7");
    assert_eq!(
        created["requestParameters"],
        json!({"bucketName": "orders"})
    );
    assert_eq!(created["resources"][0]["ARN"], bucket);
    assert_eq!(find("DeleteBucketPublicAccessBlock")["readOnly"], false);
    let policy = &find("PutBucketPolicy")["requestParameters"]["bucketPolicy"];
    assert_eq!(policy["Statement"], json!([statement]));
    let denied = find("DeleteBucket");
    assert_eq!(denied["errorCode"], "AccessDenied");
    assert_eq!(denied["userIdentity"]["userName"], "dave");
    assert_eq!(events.len(), 4);
}
