use std::fmt::Debug;

use strongroom_base::hex;
use strongroom_core::storage::records::{Record, Sample, SampleRecord, SamplesRecord};

use super::*;
use crate::catalog;

fn check<R: Record + PartialEq + Debug>(record: &R, golden: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(R::from_bytes(&record.to_bytes()).as_ref(), Ok(record));
}

fn key() -> AlarmKey {
    AlarmKey {
        account: "123456789012".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        name: "a".into(),
    }
}

fn tags() -> Vec<TagRecord> {
    vec![TagRecord {
        key: "k".into(),
        value: "v".into(),
    }]
}

#[test]
fn the_bytes_of_alarms_do_not_change() {
    let alarm = AlarmRecord {
        key: key(),
        definition: b"{}".to_vec(),
        actions_enabled: true,
        tags: tags(),
        configured: Millis(1),
        state: StateRecord {
            value: AlarmState::Alarm,
            reason: "r".into(),
            reason_data: None,
            since: Millis(3),
        },
        as_of: Minute(4),
    };
    check(
        &alarm,
        concat!(
            "0187836c3132333435363738393031326975732d656173742d316161427b7df58182616b61760184",
            "026172f60304",
        ),
    );
    let item = AlarmHistoryRecord {
        alarm: key(),
        sequence: 3,
        time: Millis(4),
        kind: HistoryKind::Action,
        summary: "s".into(),
        data: "d".into(),
    };
    check(
        &item,
        "0186836c3132333435363738393031326975732d656173742d31616103040261736164",
    );
    let notification = NotificationRecord {
        id: "n".into(),
        topic: "t".into(),
        alarm: key(),
        created: Millis(1),
        sequence: 2,
        message: "m".into(),
        has_failed: true,
    };
    check(
        &notification,
        "0187616e6174836c3132333435363738393031326975732d656173742d3161610102616df5",
    );
    check(
        &AlarmJournalRecord {
            history_count: 1,
            waiting: 2,
        },
        "01820102",
    );
    check(
        &AlarmProgressRecord {
            evaluated: Minute(7),
        },
        "018107",
    );
}

#[test]
fn the_bytes_of_dashboards_do_not_change() {
    let dashboard = DashboardRecord {
        name: "d".into(),
        modified: Millis(1),
        body_bytes: 2,
        tags: tags(),
    };
    check(&dashboard, "0184616401028182616b6176");
    check(&DashboardBodyRecord { body: "{}".into() }, "0181627b7d");
    check(&CloudWatchCountRecord { count: 7 }, "018107");
}

#[test]
fn the_bytes_of_custom_metrics_do_not_change() {
    let AlarmKey {
        account, region, ..
    } = key();
    let name = CustomName {
        namespace: "n".into(),
        name: "m".into(),
        dimensions: vec![("d".into(), "v".into())],
    };
    let mut series = catalog::custom((account, &region), name.clone()).unmeasured();
    series.last = Millis(1);
    check(
        &series,
        concat!(
            "01886c3132333435363738393031326975732d656173742d31181e8001808083616e616d81826164",
            "6176",
        ),
    );
    let metric = CustomMetricRecord {
        account,
        region,
        name,
        unit: "Bytes".into(),
        last_day: 1,
    };
    check(
        &metric,
        concat!(
            "01856c3132333435363738393031326975732d656173742d3183616e616d81826164617665427974",
            "657301",
        ),
    );
    let mut sample = Sample::equal(2, 1.0);
    sample.merge(&Sample::one(2.0));
    let samples = vec![SampleRecord { at: 5, sample }];
    check(
        &SamplesRecord { samples },
        concat!(
            "01818182058503fb4010000000000000fb3ff0000000000000fb40000000000000008200a2193ff0",
            "0219400001",
        ),
    );
}
