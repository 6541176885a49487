use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::{Value, json};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::repository::Changes;
use strongroom_core::threads::sharded::SHARDS;
use strongroom_core::timers;
use strongroom_core::usage::last_use::{
    FLUSH_INTERVAL, KEYS_PER_COMMIT, LastUses, Use, flush_if_due,
};
use strongroom_core::usage::turns::{Deadline, FLUSH_ENTRIES_MIN};
use strongroom_store::{Expect, Name, Table};
use strongroom_workbench::{DAY, all_at_once, unreadable_record};

use crate::workbench::Bench;

async fn new_key(bench: &Bench) -> Value {
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    made["KeyMetadata"]["KeyId"].clone()
}

async fn last(bench: &Bench, key: &Value) -> Value {
    let reply = bench
        .call("GetKeyLastUsage", &json!({"KeyId": key}))
        .await
        .unwrap();
    assert_eq!(reply["KeyId"], *key);
    assert_eq!(reply["TrackingStartDate"], reply["KeyCreationDate"]);
    reply["KeyLastUsage"].clone()
}

fn name(key: &Value) -> KeyName {
    KeyName {
        account: "000000000000".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: key.as_str().unwrap().parse().unwrap(),
    }
}

async fn encrypt(bench: &Bench, key: &Value) -> Value {
    let input = json!({"KeyId": key, "Plaintext": "QUJD"});
    bench.call("Encrypt", &input).await.unwrap()["CiphertextBlob"].clone()
}

#[tokio::test]
async fn successful_cryptographic_operations_are_uses_and_others_are_not() {
    let bench = Bench::new().await;
    let (key, other) = (new_key(&bench).await, new_key(&bench).await);
    for (operation, input) in [
        ("DescribeKey", json!({"KeyId": key})),
        (
            "Encrypt",
            json!({"KeyId": key, "Plaintext": "QUJD", "DryRun": true}),
        ),
        ("Decrypt", json!({"KeyId": key, "CiphertextBlob": "QUJD"})),
        ("GetPublicKey", json!({"KeyId": key})),
        ("GenerateRandom", json!({"NumberOfBytes": 1})),
    ] {
        let _ = bench.call(operation, &input).await;
        assert_eq!(last(&bench, &key).await, json!({}), "{operation}");
    }
    let ciphertext = encrypt(&bench, &key).await;
    let used = last(&bench, &key).await;
    assert_eq!(used["Operation"], "Encrypt");
    assert_eq!(used["Timestamp"], 1_800_000_000);
    assert_eq!(used["KmsRequestId"], "00000000-0000-4000-8000-000000000000");
    assert_eq!(used["CloudTrailEventId"].as_str().unwrap().len(), 36);
    bench.clock.run(Duration::from_secs(5));
    let input = json!({"CiphertextBlob": ciphertext, "DestinationKeyId": other});
    bench.call("ReEncrypt", &input).await.unwrap();
    for key in [&key, &other] {
        let used = last(&bench, key).await;
        assert_eq!(used["Operation"], "ReEncrypt");
        assert_eq!(used["Timestamp"], 1_800_000_005);
    }
}

#[tokio::test]
async fn uses_reach_the_store_in_time_and_when_the_service_ends() {
    let mut bench = Bench::new().await;
    let key = new_key(&bench).await;
    flush_if_due(&bench.core, &bench.core.last_uses)
        .await
        .unwrap();
    encrypt(&bench, &key).await;
    let stored = |bench: &Bench| {
        let stored = bench.core.records.key_usage(&name(&key)).unwrap().unwrap();
        stored.record.time
    };
    flush_if_due(&bench.core, &bench.core.last_uses)
        .await
        .unwrap();
    let first = stored(&bench);
    bench.clock.run(FLUSH_INTERVAL - Duration::from_millis(1));
    encrypt(&bench, &key).await;
    flush_if_due(&bench.core, &bench.core.last_uses)
        .await
        .unwrap();
    assert_eq!(stored(&bench), first);
    bench.clock.run(Duration::from_millis(1));
    flush_if_due(&bench.core, &bench.core.last_uses)
        .await
        .unwrap();
    assert!(stored(&bench) > first);
    assert_eq!(bench.core.last_uses.count(), 0);
    bench
        .call(
            "GenerateDataKey",
            &json!({"KeyId": key, "KeySpec": "AES_256"}),
        )
        .await
        .unwrap();
    bench.restart().await;
    assert_eq!(bench.core.last_uses.count(), 0);
    assert_eq!(last(&bench, &key).await["Operation"], "GenerateDataKey");
}

#[tokio::test]
async fn uses_of_more_keys_than_a_commit_holds_are_all_stored() {
    let mut bench = Bench::new().await;
    let mut keys = Vec::new();
    for _ in 0..=KEYS_PER_COMMIT {
        let key = new_key(&bench).await;
        encrypt(&bench, &key).await;
        keys.push(key);
    }
    bench.restart().await;
    for key in &keys {
        assert_eq!(last(&bench, key).await["Operation"], "Encrypt");
    }
}

#[tokio::test]
async fn many_busy_keys_are_stored_in_turns_and_idle_ones_at_once() {
    const COUNT: usize = FLUSH_ENTRIES_MIN * 5 / 4;
    let bench = Bench::new().await;
    let (core, mut keys) = (&bench.core, Vec::new());
    while keys.len() < COUNT {
        keys.extend(all_at_once((0..32).map(|_| new_key(&bench))).await);
    }
    let use_all = |request_id: &str| {
        let used = Use {
            operation: "Encrypt",
            time: core.env.clock.now().into(),
            event_id: "1",
            request_id,
        };
        for key in &keys {
            core.last_uses.note_one(&name(key), &used);
        }
    };
    let flush_and_count = async |request_id: &str| {
        bench.clock.run(FLUSH_INTERVAL);
        flush_if_due(core, &core.last_uses).await.unwrap();
        let stored = keys.iter().map(|key| core.records.key_usage(&name(key)));
        let stored = stored.filter_map(Result::unwrap);
        stored
            .filter(|it| it.record.request_id == request_id)
            .count()
    };
    assert_eq!(flush_and_count("none").await, 0);
    use_all("first");
    assert_eq!(flush_and_count("first").await, COUNT);

    use_all("busy");
    let stored = flush_and_count("busy").await;
    assert!(stored > FLUSH_ENTRIES_MIN && stored < COUNT, "{stored}");
    for key in keys.iter().step_by(SHARDS) {
        assert_eq!(last(&bench, key).await["KmsRequestId"], "busy");
    }
    assert_eq!(flush_and_count("busy").await, COUNT);

    bench.clock.run(DAY);
    use_all("after a day");
    assert_eq!(flush_and_count("after a day").await, COUNT);
}

#[tokio::test]
async fn usage_is_not_stored_after_the_deadline() {
    let bench = Bench::new().await;
    let key = new_key(&bench).await;
    encrypt(&bench, &key).await;
    let (core, name) = (&bench.core, name(&key));
    let stored = || {
        let series = core
            .records
            .list_series(&name.account, &name.region, None, 1);
        let last_use = core.records.key_usage(&name).unwrap();
        (last_use.is_some(), !series.unwrap().records.is_empty())
    };
    let now = tokio::time::Instant::now();
    for (deadline, expected) in [(now, false), (now + DAY, true)] {
        let deadline = Deadline(Some(deadline));
        timers::settle_until(core, deadline).await.unwrap();
        assert_eq!(stored(), (expected, expected));
    }
}

async fn damage_last_use(bench: &Bench, key: &Value) {
    let damaged = name(key);
    let (account, region) = (damaged.account.as_str(), damaged.region.as_str());
    let components = [account, region, damaged.id.as_str()].map(str::as_bytes);
    let row = Name::new(Table::KeyUsage, &components);
    let changes = Changes::default().put(row, Expect::Absent, &unreadable_record());
    bench.core.records.commit(changes).await.unwrap();
}

/// Lets a minute pass with a tick every 15 seconds, and returns how many jobs are failing.
async fn failing_jobs_after_a_minute(bench: &Bench) -> usize {
    for _ in 0..4 {
        bench.clock.run(Duration::from_secs(15));
        timers::flush_usage_if_due(&bench.core).await;
    }
    bench.core.health.findings().len()
}

#[tokio::test]
async fn a_damaged_last_use_is_reported_and_holds_back_no_other() {
    let bench = Bench::new().await;
    let mut keys = all_at_once((0..2 * KEYS_PER_COMMIT).map(|_| new_key(&bench))).await;
    keys.sort_by_key(name);
    damage_last_use(&bench, &keys[0]).await;
    for key in &keys {
        encrypt(&bench, key).await;
    }
    assert_eq!(failing_jobs_after_a_minute(&bench).await, 0);
    assert_eq!(bench.core.last_uses.count(), 1);
    for key in &keys[1..] {
        assert!(bench.core.records.key_usage(&name(key)).unwrap().is_some());
    }
    assert_eq!(failing_jobs_after_a_minute(&bench).await, 1);
}

#[tokio::test]
async fn a_deletion_that_damage_prevents_is_reported() {
    let bench = Bench::new().await;
    let (damaged, sound) = (new_key(&bench).await, new_key(&bench).await);
    damage_last_use(&bench, &damaged).await;
    for key in [&damaged, &sound] {
        let input = json!({"KeyId": key, "PendingWindowInDays": 7});
        bench.call("ScheduleKeyDeletion", &input).await.unwrap();
    }
    for failing in [0, 0, 1] {
        bench.run(7 * DAY).await;
        assert_eq!(bench.core.health.findings().len(), failing);
    }
    assert!(bench.core.records.key(&name(&sound)).unwrap().is_none());
}

#[tokio::test]
async fn failing_flushes_are_reported_until_they_succeed() {
    let (bench, is_full) = Bench::with_fillable_store().await;
    let key = new_key(&bench).await;
    encrypt(&bench, &key).await;
    timers::flush_usage_if_due(&bench.core).await;
    encrypt(&bench, &key).await;
    for (full, failing) in [(true, 0), (true, 1), (true, 2), (false, 0)] {
        is_full.store(full, Ordering::Relaxed);
        assert_eq!(failing_jobs_after_a_minute(&bench).await, failing);
    }
}

#[tokio::test]
async fn a_clock_that_is_set_back_does_not_move_the_last_use_back() {
    let bench = Bench::new().await;
    let key = new_key(&bench).await;
    let use_and_store = async || {
        encrypt(&bench, &key).await;
        timers::settle(&bench.core).await.unwrap();
        last(&bench, &key).await["Timestamp"].clone()
    };
    // Domain time lags, as after a stop of ten days.
    bench.clock.jump(10 * DAY);
    assert_eq!(use_and_store().await, 1_800_864_000);
    for set_back in [10 * DAY, 30 * DAY] {
        bench.clock.jump_back(set_back);
        assert_eq!(use_and_store().await, 1_800_864_000);
    }
}

#[tokio::test]
async fn the_last_use_goes_with_the_key() {
    let bench = Bench::new().await;
    let (stored, noted) = (new_key(&bench).await, new_key(&bench).await);
    encrypt(&bench, &stored).await;
    strongroom_core::usage::last_use::flush(
        &bench.core,
        &bench.core.last_uses,
        Deadline::default(),
    )
    .await
    .unwrap();
    encrypt(&bench, &noted).await;
    for key in [&stored, &noted] {
        let input = json!({"KeyId": key, "PendingWindowInDays": 7});
        bench.call("ScheduleKeyDeletion", &input).await.unwrap();
    }
    bench.run(7 * DAY).await;
    strongroom_core::usage::last_use::flush(
        &bench.core,
        &bench.core.last_uses,
        Deadline::default(),
    )
    .await
    .unwrap();
    for key in [&stored, &noted] {
        assert!(bench.core.records.key(&name(key)).unwrap().is_none());
        assert!(bench.core.records.key_usage(&name(key)).unwrap().is_none());
    }
    assert_eq!(bench.core.last_uses.count(), 0);
}

#[test]
fn an_earlier_use_does_not_replace_a_later_one() {
    let uses = <LastUses>::default();
    let key = name(&json!("1234abcd-12ab-34cd-56ef-1234567890ab"));
    let used = |time, operation, request_id| Use {
        operation,
        time: Millis(time),
        event_id: "1",
        request_id,
    };
    let [first, last] = [used(5, "Sign", "22"), used(6, "Verify", "3")];
    for (now, expected) in [
        (&first, &first),
        (&used(4, "Sign", "4"), &first),
        (&last, &last),
    ] {
        uses.note_one(&key, now);
        assert_eq!(uses.noted(&key), Some(expected.to_record()));
    }
    uses.forget(&key, &first.to_record());
    assert_eq!(uses.count(), 1);
    uses.forget(&key, &last.to_record());
    assert_eq!(uses.count(), 0);
}
