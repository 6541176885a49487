use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use strongroom_store::Table;
use strongroom_workbench::DAY;

use super::{Schedule, Sweep};
use crate::records::AlarmHistoryRecord;
use crate::workbench::Bench;

const MINUTE: Duration = Duration::from_secs(60);

async fn tick(bench: &Bench) {
    // A new schedule knows only the stored progress, as after a restart.
    let service = Arc::downgrade(&bench.core);
    super::tick(&service, &mut Schedule::default())
        .await
        .unwrap();
    Sweep::default().step(&bench.core).await.unwrap();
}

async fn history(bench: &Bench, kind: &str) -> Vec<String> {
    let input = json!({"HistoryItemType": kind, "ScanBy": "TimestampAscending"});
    let output = bench.monitor("DescribeAlarmHistory", &input).await.unwrap();
    let items = output["AlarmHistoryItems"].as_array().unwrap().iter();
    items
        .map(|item| item["HistorySummary"].as_str().unwrap().to_owned())
        .collect()
}

async fn bench_with_alarm() -> Bench {
    let bench = Bench::new().await;
    let alarm = json!({
        "AlarmName": "a",
        "Namespace": "Test",
        "MetricName": "m",
        "Statistic": "Sum",
        "Period": 60,
        "EvaluationPeriods": 1,
        "ComparisonOperator": "GreaterThanThreshold",
        "Threshold": 0,
        "TreatMissingData": "notBreaching",
    });
    bench.clock.run(MINUTE / 2);
    bench.monitor("PutMetricAlarm", &alarm).await.unwrap();
    tick(&bench).await;
    bench
}

#[tokio::test]
async fn a_breach_just_before_an_outage_is_reported() {
    let bench = bench_with_alarm().await;
    let data = json!({"Namespace": "Test", "MetricData": [{"MetricName": "m", "Value": 1}]});
    bench.monitor("PutMetricData", &data).await.unwrap();
    tick(&bench).await;
    assert_eq!(history(&bench, "StateUpdate").await.len(), 1);
    bench.clock.run(60 * MINUTE);
    // The gap in the data is no recovery.
    let (service, mut schedule) = (Arc::downgrade(&bench.core), Schedule::default());
    for _ in 0..4 {
        super::tick(&service, &mut schedule).await.unwrap();
        assert_eq!(history(&bench, "StateUpdate").await.len(), 2);
        bench.clock.run(MINUTE);
    }
    super::tick(&service, &mut schedule).await.unwrap();
    let expected = [
        "Alarm updated from INSUFFICIENT_DATA to OK",
        "Alarm updated from OK to ALARM",
        "Alarm updated from ALARM to OK",
    ];
    assert_eq!(history(&bench, "StateUpdate").await, expected);
}

#[tokio::test]
async fn real_data_clears_an_alarm_right_after_an_outage() {
    let bench = bench_with_alarm().await;
    let publish = async |value: u32| {
        let item = json!({"MetricName": "m", "Value": value});
        let data = json!({"Namespace": "Test", "MetricData": [item]});
        bench.monitor("PutMetricData", &data).await.unwrap();
    };
    publish(1).await;
    bench.clock.run(60 * MINUTE);
    let (service, mut schedule) = (Arc::downgrade(&bench.core), Schedule::default());
    for value in [0, 1, 0, 1] {
        super::tick(&service, &mut schedule).await.unwrap();
        publish(value).await;
        bench.clock.run(MINUTE);
    }
    super::tick(&service, &mut schedule).await.unwrap();
    let summaries = history(&bench, "StateUpdate").await;
    let states: Vec<_> = summaries
        .iter()
        .filter_map(|it| it.rsplit(' ').next())
        .collect();
    assert_eq!(states, ["OK", "ALARM", "OK", "ALARM", "OK", "ALARM"]);
}

#[tokio::test]
async fn history_and_unused_custom_metrics_expire() {
    let bench = bench_with_alarm().await;
    let put = async |unit: &str| {
        let item = json!({"MetricName": "other", "Value": 1, "Unit": unit});
        let data = json!({"Namespace": "Test", "MetricData": [item]});
        bench.monitor("PutMetricData", &data).await.is_ok()
    };
    let stored_items = || {
        let page =
            super::next_page::<AlarmHistoryRecord>(&bench.core, Table::AlarmHistory, &mut None);
        page.unwrap().len()
    };
    assert!(put("Bytes").await);
    for (days, items, is_expired) in [(29, 2, false), (2, 0, false), (430, 0, true)] {
        bench.clock.run(DAY * days);
        tick(&bench).await;
        assert_eq!(
            (stored_items(), put("Count").await),
            (items, is_expired),
            "{days}"
        );
    }
}
