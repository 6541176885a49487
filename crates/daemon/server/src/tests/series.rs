use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use strongroom_aws::kms::KeyLastUsageTrackingOperation as Operation;
use strongroom_base::UnixMillis;
use strongroom_core::domain::sealed_store;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{MetricDimension, MetricKind};
use strongroom_core::storage::repository::{Changes, Series, Span};
use strongroom_core::threads::sharded::SHARDS;
use strongroom_core::usage::series::flushing::{FLUSH_INTERVAL, SERIES_PER_COMMIT};
use strongroom_core::usage::series::noted::{Buffered, Place};
use strongroom_core::usage::series::time::{HOUR_MINUTES, Minute, Minutes};
use strongroom_core::usage::series::{
    MINUTES_MAX, Measurements, SERIES_MAX, flush, measured, note_request, note_sample, retention,
    tick,
};
use strongroom_core::usage::turns::FLUSH_ENTRIES_MIN;
use strongroom_key_protocol::command::GetStoreKeys;
use strongroom_store::{Expect, Memory, Name, Table};
use strongroom_workbench::{DAY, unreadable_record};

use crate::workbench::Bench;

/// The initial time of a bench's clock, which is a full hour.
const START: Minute = Minute(30_000_000);

fn key(account: &str, number: usize) -> KeyName {
    KeyName {
        account: account.parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: format!("00000000-0000-4000-8000-{number:012}")
            .parse()
            .unwrap(),
    }
}

fn own(number: usize) -> KeyName {
    key("000000000000", number)
}

fn encrypts(key: &KeyName) -> Series {
    let dimensions = vec![
        strongroom_core::usage::series::dimension(MetricDimension::KeyArn, key.arn()),
        strongroom_core::usage::series::dimension(MetricDimension::Operation, "Encrypt"),
    ];
    Series::new(key, MetricKind::SuccessfulRequest, dimensions)
}

fn at(minute: i64) -> UnixMillis {
    Minute(START.0 + minute).start()
}

fn note(bench: &Bench, key: &KeyName, minute: i64, times: usize) {
    let keys = std::slice::from_ref(key);
    for _ in 0..times {
        note_request(
            &bench.core.measurements,
            Operation::Encrypt,
            keys,
            at(minute),
        );
    }
}

/// Returns the series that have samples which are not yet stored.
fn unstored(measurements: &Measurements) -> Vec<Series> {
    measurements.merge_counters();
    let copy = |series: &Series, _: &Buffered| series.clone();
    let (all, next) = (measurements.noted).page(&Place::default(), usize::MAX, None, copy);
    assert_eq!(next, None);
    all
}

/// Returns the sample counts of a series, each with its minute after [`START`].
fn counts(bench: &Bench, series: &Series, by_hour: bool) -> Vec<(i64, u64)> {
    let minutes = Minutes {
        from: Minute(0),
        until: Minute(i64::MAX),
        by_hour,
        step: 1,
        detail: strongroom_core::usage::series::Detail::Histograms,
    };
    let (samples, _) = measured(&bench.core, &bench.core.measurements, series, &minutes).unwrap();
    let samples = samples.into_iter();
    samples
        .map(|(minute, one)| (minute.0 - START.0, one.count))
        .collect()
}

#[tokio::test]
async fn counts_are_the_same_before_and_after_they_are_stored() {
    let mut bench = Bench::new().await;
    let (key, series) = (own(1), encrypts(&own(1)));
    // Minutes on both sides of the end of an hour, and one in the next day.
    for (minute, times) in [(0, 2), (59, 1), (60, 3), (16 * HOUR_MINUTES, 1)] {
        note(&bench, &key, minute, times);
    }
    let all = vec![(0, 2), (59, 1), (60, 3), (960, 1)];
    assert_eq!(counts(&bench, &series, false), all);
    flush(&bench.core, &bench.core.measurements).await.unwrap();
    assert!(bench.core.measurements.noted(&series).is_empty());
    assert_eq!(counts(&bench, &series, false), all);
    // Add samples to a minute that is already stored.
    note(&bench, &key, 59, 4);
    let all = vec![(0, 2), (59, 5), (60, 3), (960, 1)];
    assert_eq!(counts(&bench, &series, false), all);
    bench.restart().await;
    assert_eq!(counts(&bench, &series, false), all);
    let stored = bench.core.records.series(&series).unwrap().unwrap().record;
    assert_eq!(stored.days_by_minute, [20_833, 20_834]);
    assert_eq!(stored.last, at(960).into());
}

#[tokio::test]
async fn what_is_noted_while_it_is_stored_is_not_lost() {
    let bench = Bench::with_late_commits().await;
    let (key, series) = (own(1), encrypts(&own(1)));
    note(&bench, &key, 0, 2);
    let noting = async {
        note(&bench, &key, 0, 3);
        note(&bench, &key, 1, 1);
    };
    let (flushed, ()) = tokio::join!(flush(&bench.core, &bench.core.measurements), noting);
    flushed.unwrap();
    assert_eq!(counts(&bench, &series, false), [(0, 5), (1, 1)]);
    flush(&bench.core, &bench.core.measurements).await.unwrap();
    assert_eq!(counts(&bench, &series, false), [(0, 5), (1, 1)]);
}

#[tokio::test]
async fn two_flushes_at_once_store_a_sample_once() {
    let bench = Bench::with_late_commits().await;
    note(&bench, &own(1), 0, 2);
    let flush = || flush(&bench.core, &bench.core.measurements);
    tokio::try_join!(flush(), flush()).unwrap();
    assert_eq!(counts(&bench, &encrypts(&own(1)), false), [(0, 2)]);
}

#[tokio::test]
async fn they_are_stored_each_minute() {
    let bench = Bench::new().await;
    let (key, series) = (own(1), encrypts(&own(1)));
    tick(&bench.core, &bench.core.measurements).await.unwrap();
    note(&bench, &key, 0, 1);
    bench.clock.run(FLUSH_INTERVAL - Duration::from_millis(1));
    tick(&bench.core, &bench.core.measurements).await.unwrap();
    assert!(bench.core.records.series(&series).unwrap().is_none());
    bench.clock.run(Duration::from_millis(1));
    tick(&bench.core, &bench.core.measurements).await.unwrap();
    assert!(bench.core.records.series(&series).unwrap().is_some());
}

#[tokio::test]
async fn the_series_of_many_keys_are_stored_in_turns_and_others_each_minute() {
    const COUNT: usize = FLUSH_ENTRIES_MIN * 5 / 4;
    let bench = Bench::new().await;
    let measurements = &bench.core.measurements;
    tick(&bench.core, measurements).await.unwrap();
    for number in 0..COUNT {
        note(&bench, &own(number), 0, 2);
    }
    // Enough accounts to have some in every shard.
    for account in 0..10 * SHARDS {
        let key = key(&format!("{account:012}"), 0);
        let total = Series::new(&key, MetricKind::DeniedCalls, Vec::new());
        note_sample(measurements, total, at(0), 1.0);
    }
    bench.clock.run(FLUSH_INTERVAL);
    tick(&bench.core, measurements).await.unwrap();
    let waiting = unstored(measurements);
    assert!(!waiting.is_empty());
    for series in &waiting {
        assert_eq!(series.metric, MetricKind::SuccessfulRequest);
        assert_eq!(counts(&bench, series, false), [(0, 2)]);
    }
    bench.clock.run(FLUSH_INTERVAL);
    tick(&bench.core, measurements).await.unwrap();
    assert_eq!(unstored(measurements), []);
    for series in &waiting {
        assert_eq!(counts(&bench, series, false), [(0, 2)]);
    }
}

#[tokio::test]
async fn many_series_are_stored_in_several_commits() {
    let bench = Bench::new().await;
    let count = 2 * SERIES_PER_COMMIT + 1;
    for number in 0..count {
        for hour in 0..6 {
            note(&bench, &own(number), hour * HOUR_MINUTES, 1);
        }
    }
    flush(&bench.core, &bench.core.measurements).await.unwrap();
    let hours = |all: &[(i64, u64)]| all.len();
    for number in 0..count {
        let series = encrypts(&own(number));
        // The samples that exceed the limit of one flush wait for the next flush.
        assert_eq!(bench.core.measurements.noted(&series).len(), 2);
        assert_eq!(hours(&counts(&bench, &series, false)), 6);
    }
    flush(&bench.core, &bench.core.measurements).await.unwrap();
    assert_eq!(unstored(&bench.core.measurements), []);
}

#[tokio::test]
async fn minutes_become_hours_and_hours_end() {
    let bench = Bench::new().await;
    let (key, series) = (own(1), encrypts(&own(1)));
    note(&bench, &key, 0, 2);
    note(&bench, &key, 1, 3);
    note(&bench, &key, 60, 4);
    flush(&bench.core, &bench.core.measurements).await.unwrap();
    let sweep = async |days: u32| {
        bench.clock.run(DAY * days);
        bench.core.domain_time();
        retention::sweep(&bench.core, &bench.core.measurements)
            .await
            .unwrap();
    };
    sweep(15).await;
    assert_eq!(counts(&bench, &series, false), [(0, 2), (1, 3), (60, 4)]);
    sweep(1).await;
    assert_eq!(counts(&bench, &series, false), []);
    assert_eq!(counts(&bench, &series, true), [(0, 5), (60, 4)]);
    let hour = Span::Hour(START.hour());
    assert!(bench.core.records.samples(&series, hour).unwrap().is_none());
    // A late sample is added to its hour's total.
    note(&bench, &key, 1, 1);
    flush(&bench.core, &bench.core.measurements).await.unwrap();
    sweep(0).await;
    assert_eq!(counts(&bench, &series, true), [(0, 6), (60, 4)]);
    sweep(455 - 16).await;
    assert_eq!(counts(&bench, &series, true), [(0, 6), (60, 4)]);
    sweep(1).await;
    assert_eq!(counts(&bench, &series, true), []);
    assert!(bench.core.records.series(&series).unwrap().is_none());
    let day = Span::Day(START.day());
    assert!(bench.core.records.samples(&series, day).unwrap().is_none());
}

#[tokio::test]
async fn every_series_is_swept_in_its_turn() {
    let bench = Bench::new().await;
    let count = retention::SERIES_PER_STEP + 1;
    for number in 0..count {
        note(&bench, &own(number), 0, 1);
    }
    flush(&bench.core, &bench.core.measurements).await.unwrap();
    bench.clock.run(DAY * 16);
    let rolled = |number: usize| counts(&bench, &encrypts(&own(number)), false).is_empty();
    for done in [count - 1, count] {
        retention::sweep(&bench.core, &bench.core.measurements)
            .await
            .unwrap();
        assert_eq!((0..count).filter(|one| rolled(*one)).count(), done);
    }
}

#[tokio::test]
async fn a_single_server_ages_the_samples_in_both_of_its_stores() {
    let bench = Bench::new().await;
    let (core, count) = (&bench.core, retention::SERIES_PER_STEP + 1);
    (0..count).for_each(|number| note(&bench, &own(number), 0, 1));
    flush(core, &core.measurements).await.unwrap();
    let keys = core.key_process.call(&GetStoreKeys {}).await.unwrap();
    core.keep_locally(sealed_store(keys, Arc::new(Memory::default()), &core.env));
    note(&bench, &own(0), 1, 1);
    flush(core, &core.measurements).await.unwrap();
    bench.clock.run(DAY * 16);
    core.domain_time();
    for _ in 0..2 {
        retention::sweep(core, &core.measurements).await.unwrap();
    }
    for (records, count) in [(&core.records, count), (core.local_records(), 1)] {
        for series in (0..count).map(|number| encrypts(&own(number))) {
            assert!(
                records
                    .samples(&series, Span::Day(START.day()))
                    .unwrap()
                    .is_some()
            );
        }
    }
}

#[tokio::test]
async fn the_sweep_names_and_skips_a_damaged_series() {
    let bench = Bench::new().await;
    let (records, count) = (&bench.core.records, 2 * retention::SERIES_PER_STEP);
    for number in 0..count {
        note(&bench, &own(number), 0, 1);
    }
    flush(&bench.core, &bench.core.measurements).await.unwrap();
    let KeyName {
        account, region, ..
    } = own(0);
    let listed = records.list_series(&account, &region, None, count).unwrap();
    let last = Series::of(listed.records.last().unwrap());
    let components = [
        account.as_str().as_bytes(),
        region.as_str().as_bytes(),
        &last.id(),
    ];
    let row = Name::new(Table::Series, &components);
    let changes = Changes::default().put(row, Expect::At(1), &unreadable_record());
    records.commit(changes).await.unwrap();
    let run_tick = || tick(&bench.core, &bench.core.measurements);
    for _ in 0..3 {
        assert!(!run_tick().await.unwrap());
        bench.clock.run(FLUSH_INTERVAL);
        assert!(run_tick().await.unwrap());
    }
    assert_eq!(records.damaged_count(Table::Series), 1);
}

#[test]
fn a_full_memory_drops_new_series_and_keeps_counting_others() {
    let measurements = Measurements::default();
    let noted = |key: &KeyName, minute| {
        let keys = std::slice::from_ref(key);
        note_request(&measurements, Operation::Encrypt, keys, at(minute));
    };
    // Shards fill unevenly, so filling all of them takes many more series than the limit.
    for number in 0..SERIES_MAX + SERIES_MAX / 4 {
        noted(&own(number), 0);
    }
    let kept = unstored(&measurements).len();
    assert!(kept <= SERIES_MAX && kept > SERIES_MAX - SERIES_MAX / SHARDS);
    let dropped = measurements.dropped();
    assert_eq!(dropped, (SERIES_MAX + SERIES_MAX / 4 - kept) as u64);
    // Which series were kept depends on their shards, so look for one.
    let is_kept = |key: &KeyName| !measurements.noted(&encrypts(key)).is_empty();
    let known = (0..SERIES_MAX).map(own).find(is_kept).unwrap();
    noted(&known, 0);
    measurements.merge_counters();
    assert_eq!(measurements.dropped(), dropped);
    for minute in 0..i64::try_from(MINUTES_MAX).unwrap() + 2 {
        noted(&known, minute);
    }
    measurements.merge_counters();
    assert_eq!(measurements.dropped(), dropped + 2);
}

#[test]
fn a_list_in_parts_looks_at_each_series_once() {
    const COUNT: usize = 1000;
    let measurements = Measurements::default();
    for number in 0..COUNT {
        for account in ["000000000000", "111111111111", "222222222222"] {
            let key = key(account, number);
            let keys = std::slice::from_ref(&key);
            note_request(&measurements, Operation::Encrypt, keys, at(0));
        }
    }
    measurements.merge_counters();
    let home = key("111111111111", 0);
    let looks = Cell::new(0);
    let show = |series: &Series, _: &Buffered| {
        looks.set(looks.get() + 1);
        series.clone()
    };
    let (mut listed, mut from) = (BTreeSet::new(), Some(Place::default()));
    while let Some(place) = from {
        // Encode and decode the position, as a pagination token does.
        let place = Place::from_bytes(&place.to_bytes()).unwrap();
        let home = Some((&home.account, &home.region));
        let (page, next) = measurements.noted.page(&place, 30, home, show);
        assert!(page.len() == 30 || next.is_none());
        listed.extend(page);
        from = next;
    }
    assert_eq!((listed.len(), looks.get()), (COUNT, COUNT));
    assert!(listed.iter().all(|one| one.account == home.account));
}

#[test]
fn both_owners_see_what_became_of_their_keys() {
    let measurements = Measurements::default();
    let (source, destination) = (key("111111111111", 1), key("222222222222", 2));
    let keys = [source.clone(), destination.clone()];
    note_request(&measurements, Operation::ReEncrypt, &keys, at(0));
    note_request(&measurements, Operation::ReEncrypt, &keys[..1], at(0));
    let seen = |key: &KeyName| {
        let (series, _) =
            measurements.noted_in(&key.account, &key.region, &Place::default(), usize::MAX);
        let values = |one: Series| one.dimensions.into_iter().map(|one| one.value);
        let mut seen: Vec<Vec<String>> = series
            .into_iter()
            .map(|one| values(one).collect())
            .collect();
        seen.sort();
        seen
    };
    let both = vec![destination.arn(), "ReEncrypt".to_owned(), source.arn()];
    let same = vec![source.arn(), "ReEncrypt".to_owned(), source.arn()];
    assert_eq!(seen(&source), [same, both.clone()]);
    assert_eq!(seen(&destination), [both]);
}

#[tokio::test]
async fn failed_and_other_calls_are_not_counted() {
    let bench = Bench::new().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = &made["KeyMetadata"]["KeyId"];
    for (operation, input) in [
        ("DescribeKey", json!({"KeyId": key})),
        ("Decrypt", json!({"KeyId": key, "CiphertextBlob": "QUJD"})),
        ("GenerateRandom", json!({"NumberOfBytes": 1})),
        (
            "Encrypt",
            json!({"KeyId": key, "Plaintext": "QUJD", "DryRun": true}),
        ),
    ] {
        let _ = bench.call(operation, &input).await;
        let mut series = unstored(&bench.core.measurements);
        series.retain(|series| !matches!(series.metric, MetricKind::Latency | MetricKind::Calls));
        assert_eq!(series, [], "{operation}");
    }
}
