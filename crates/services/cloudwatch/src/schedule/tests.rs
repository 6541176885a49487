use std::time::Duration;

use serde_json::json;
use strongroom_core::storage::repository::Changes;
use strongroom_core::usage::series::Minute;

use super::{RETRY_MINUTES_MAX, Schedule, TIME_PER_ACCOUNT_MAX, next_minute};
use crate::records::{AlarmKey, AlarmState};
use crate::tables;
use crate::tables::CloudWatchQueries;
use crate::workbench::Bench;

const MINUTE: Duration = Duration::from_secs(60);
const ACCOUNTS: [&str; 2] = ["111111111111", "222222222222"];

fn key(account: &str) -> AlarmKey {
    AlarmKey {
        account: account.parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        name: "a".into(),
    }
}

fn states(bench: &Bench) -> [AlarmState; 2] {
    let alarm = |account| bench.core.records.alarm(&key(account)).unwrap().unwrap();
    ACCOUNTS.map(|account| alarm(account).record.state.value)
}

async fn run(bench: &Bench, schedule: &mut Schedule) {
    while schedule.step(&bench.core).await.unwrap() {}
}

/// Stores `definition` in the first account's alarm, and returns the one that it replaces. An empty
/// one makes the evaluation fail.
async fn replace_definition(bench: &Bench, definition: Vec<u8>) -> Vec<u8> {
    let (records, key) = (&bench.core.records, key(ACCOUNTS[0]));
    let mut alarm = records.alarm(&key).unwrap().unwrap();
    let replaced = std::mem::replace(&mut alarm.record.definition, definition);
    let expect = tables::expect(Some(&alarm));
    let changes = Changes::default().put(tables::alarm(&key), expect, &alarm.record);
    records.commit(changes).await.unwrap();
    replaced
}

/// Gives each account an alarm that the next minute raises.
async fn before_a_breach() -> (Bench, Schedule) {
    let (bench, mut schedule) = (Bench::new().await, Schedule::default());
    let alarm = json!({
        "AlarmName": "a", "Namespace": "Test", "MetricName": "m", "Statistic": "Sum", "Period": 60,
        "EvaluationPeriods": 1, "ComparisonOperator": "GreaterThanThreshold", "Threshold": 0,
    });
    let data = json!({"Namespace": "Test", "MetricData": [{"MetricName": "m", "Value": 1}]});
    bench.clock.run(MINUTE / 2);
    for account in ACCOUNTS {
        for (operation, input) in [("PutMetricAlarm", &alarm), ("PutMetricData", &data)] {
            let result = bench.monitor_as(account, "us-east-1", operation, input);
            result.await.unwrap();
        }
    }
    run(&bench, &mut schedule).await;
    bench.clock.run(MINUTE);
    (bench, schedule)
}

#[tokio::test]
async fn an_account_that_has_used_its_time_delays_only_itself() {
    let (bench, mut schedule) = before_a_breach().await;
    let (slow, due) = (
        key(ACCOUNTS[0]).account,
        super::evaluation::due_minute(&bench.core),
    );
    schedule.begin_minute(&bench.core, due).await.unwrap();
    schedule.ready.remove(&(Duration::ZERO, slow));
    schedule.ready.insert((TIME_PER_ACCOUNT_MAX, slow));
    run(&bench, &mut schedule).await;
    assert_eq!(
        states(&bench),
        [AlarmState::InsufficientData, AlarmState::Alarm]
    );
    bench.clock.run(MINUTE);
    run(&bench, &mut schedule).await;
    assert_eq!(states(&bench), [AlarmState::Alarm; 2]);
}

#[tokio::test]
async fn an_alarm_that_fails_does_not_stop_the_others() {
    let (bench, mut schedule) = before_a_breach().await;
    let definition = replace_definition(&bench, Vec::new()).await;
    run(&bench, &mut schedule).await;
    assert_eq!(
        states(&bench),
        [AlarmState::InsufficientData, AlarmState::Alarm]
    );
    assert_eq!(schedule.slowest(), schedule.due);

    // The failed minute is retried, although a later data point is within the threshold.
    let data = json!({"Namespace": "Test", "MetricData": [{"MetricName": "m", "Value": 0}]});
    let published = bench.monitor_as(ACCOUNTS[0], "us-east-1", "PutMetricData", &data);
    published.await.unwrap();
    replace_definition(&bench, definition).await;
    bench.clock.run(MINUTE);
    run(&bench, &mut schedule).await;
    let filter = json!({"HistoryItemType": "StateUpdate"});
    let history = bench.monitor_as(ACCOUNTS[0], "us-east-1", "DescribeAlarmHistory", &filter);
    let newest = &history.await.unwrap()["AlarmHistoryItems"][0];
    assert_eq!(newest["HistorySummary"], "Alarm updated from ALARM to OK");
}

#[tokio::test]
async fn a_failure_while_catching_up_is_retried_for_a_limited_time() {
    let retry_minutes = u32::try_from(RETRY_MINUTES_MAX).unwrap();
    for (failing_minutes, expected) in [
        (retry_minutes, AlarmState::Alarm),
        (retry_minutes + 1, AlarmState::InsufficientData),
    ] {
        let (bench, mut schedule) = before_a_breach().await;
        let definition = replace_definition(&bench, Vec::new()).await;
        bench.clock.run(MINUTE * 30);
        for _ in 0..failing_minutes {
            run(&bench, &mut schedule).await;
            bench.clock.run(MINUTE);
        }
        replace_definition(&bench, definition).await;
        // The oldest minute is retried first, and it is that of the breach.
        schedule.step(&bench.core).await.unwrap();
        assert_eq!(states(&bench)[0], expected, "{failing_minutes}");
    }
}

#[test]
fn minutes_are_skipped_only_in_an_outage_or_far_behind() {
    for (done, due, outage, next) in [
        (90, 100, 0..0, 91),
        (80, 100, 0..0, 100),
        (10, 100, 16..100, 11),
        (15, 101, 16..100, 100),
    ] {
        assert_eq!(
            next_minute(Minute(done), Minute(due), &outage),
            Minute(next)
        );
    }
}
