use std::time::Duration;

use serde_json::json;
use tokio::time::timeout;

use super::{BYTES_PER_DAY_MAX, spend};
use crate::workbench::Bench;

use strongroom_workbench::DAY;

#[tokio::test]
async fn an_account_has_a_daily_volume() {
    let bench = Bench::new().await;
    let data = json!({"Namespace": "Test", "MetricData": [{"MetricName": "m", "Value": 1}]});
    let put = async |account: &str| {
        let result = bench.monitor_as(account, "us-east-1", "PutMetricData", &data);
        result.await.map(drop).map_err(|it| it.exception.name())
    };
    let account = "111111111111";
    spend(
        &bench.core,
        account.parse().unwrap(),
        BYTES_PER_DAY_MAX - 40,
    )
    .unwrap();
    assert_eq!(put(account).await, Ok(()));
    assert_eq!(put(account).await, Err("LimitExceeded"));
    assert_eq!(put("222222222222").await, Ok(()));
    bench.clock.run(DAY);
    assert_eq!(put(account).await, Ok(()));
}

#[tokio::test]
async fn storing_samples_shares_no_lock_with_another_account() {
    let bench = Bench::new().await;
    let data = json!({"Namespace": "Test", "MetricData": [{"MetricName": "m", "Value": 1}]});
    let other = "222222222222".parse().unwrap();
    let _reading = bench.core.measurements.reading(&other).await;
    let putting = bench.monitor_as("111111111111", "us-east-1", "PutMetricData", &data);
    let result = timeout(Duration::from_secs(60), putting).await;
    assert!(result.expect("it waits for the other account").is_ok());
}
