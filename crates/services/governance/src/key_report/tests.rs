use std::time::Duration;

use serde_json::json;

use crate::SERVICE;
use crate::workbench::Bench;

const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Checks how many findings of the report name a date in the future.
async fn check(bench: &Bench, expected: usize) {
    let (root, mut input) = (bench.root(), json!({"Format": "json"}));
    let mut report = String::new();
    while report.is_empty() || input["Marker"].is_string() {
        let page = bench
            .json_with(&root, "us-east-1", &SERVICE, "GetKeyReport", &input)
            .await
            .unwrap();
        report.push_str(page["Content"].as_str().unwrap());
        input["Marker"] = page["NextMarker"].clone();
    }
    assert_eq!(report.matches("is in the future").count(), expected);
    assert!(report.contains("Unseal slots are not checked for this account"));
}

#[tokio::test]
async fn a_creation_or_rotation_in_the_future_is_undetermined() {
    let bench = Bench::new().await;
    let key = bench.call("CreateKey", &json!({})).await.unwrap()["KeyMetadata"]["KeyId"].take();
    bench.clock.jump(WEEK);
    for (operation, input) in [
        ("RotateKeyOnDemand", json!({"KeyId": key})),
        ("CreateKey", json!({})),
    ] {
        bench.call(operation, &input).await.unwrap();
    }
    check(&bench, 0).await;
    bench.clock.jump_back(WEEK);
    check(&bench, 2).await;
}
