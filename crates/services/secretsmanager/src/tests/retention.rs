//! A version is destroyed only if a caller who may destroy it has asked for that.

use serde_json::{Value, json};
use strongroom_core::identity::Caller;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::secrets::SecretName;
use strongroom_store::Expect;
use strongroom_workbench::DAY;

use super::{HOME, allow, describe, put};
use crate::queries::SecretQueries;
use crate::records::secrets::{Retention, SecretRecord, VersionRecord};
use crate::repository::{SecretChanges, SecretRecords};
use crate::vault_settings::{MAX_VERSIONS_TAG as LIMIT, max_versions};
use crate::workbench::Bench;
use crate::{KEEP_VERSIONS_TAG as KEEP, retention};

const AWAY: &str = "eu-west-1";

/// Sets a tag, or without a value removes it.
type Change = (&'static str, Option<&'static str>);

const CHANGES: [Change; 7] = [
    (KEEP, Some("true")),
    (KEEP, Some("newest")),
    (KEEP, None),
    (LIMIT, Some("2")),
    (LIMIT, Some("500")),
    (LIMIT, Some("0")),
    (LIMIT, None),
];

async fn change(
    bench: &Bench,
    caller: &Caller,
    name: &str,
    (key, value): Change,
) -> Result<(), &'static str> {
    let (operation, input) = match value {
        Some(value) => (
            "TagResource",
            json!({"SecretId": name, "Tags": [{"Key": key, "Value": value}]}),
        ),
        None => ("UntagResource", json!({"SecretId": name, "TagKeys": [key]})),
    };
    let result = bench.secrets_as(caller, HOME, operation, input).await;
    result.map(drop).map_err(|refusal| refusal.exception.name())
}

fn stored(bench: &Bench, region: &str, name: &str) -> SecretRecord {
    let place = (bench.root().account, region.parse().unwrap());
    let secret = bench.core.records.secret(&SecretName::at(&place, name));
    secret.unwrap().unwrap().record.clone()
}

/// Returns the number of old versions that a write leaves.
fn kept(record: &SecretRecord) -> u32 {
    max_versions(record).unwrap_or(match retention::of(record) {
        None => 100,
        Some(Retention::Newest) => 1_000,
        Some(Retention::All) => u32::MAX,
    })
}

#[tokio::test]
async fn only_a_destroyer_who_sets_a_tag_makes_a_secret_keep_fewer_versions() {
    let bench = Bench::new().await;
    let tagging = ["secretsmanager:TagResource", "secretsmanager:UntagResource"].map(allow);
    let (root, tagger) = (
        bench.root(),
        bench.user_with("tagger", json!(tagging)).await,
    );
    // Visits each state that changes of tags can reach, and tries every change in it.
    let (mut paths, mut seen, mut count) = (vec![Vec::new()], Vec::new(), 0);
    while let Some(path) = paths.pop() {
        for next in CHANGES {
            count += 1;
            let name = format!("s{count}");
            let input = json!({"Name": name});
            bench.secrets("CreateSecret", input).await.unwrap();
            for step in &path {
                change(&bench, &root, &name, *step).await.unwrap();
            }
            let before = kept(&stored(&bench, HOME, &name));
            let refusal = change(&bench, &tagger, &name, next).await.err();
            assert!(
                kept(&stored(&bench, HOME, &name)) >= before,
                "{path:?} {next:?}"
            );
            if matches!(next.1, None | Some("0")) {
                assert_eq!(refusal, None, "{path:?} {next:?}");
            }
            let is_done = change(&bench, &root, &name, next).await.is_ok();
            let mut record = stored(&bench, HOME, &name);
            if is_done && next.1 == Some("true") {
                assert_eq!(kept(&record), u32::MAX, "{path:?}");
            }
            record.tags.sort_by(|one, other| one.key.cmp(&other.key));
            let state = (record.tags, record.retention);
            if is_done && !seen.contains(&state) {
                seen.push(state);
                paths.insert(0, [&path[..], &[next]].concat());
            }
        }
    }
    assert!(seen.len() > 12, "{seen:?}");
}

#[tokio::test]
async fn a_history_outlasts_its_tags_and_reaches_a_replica_that_is_then_promoted() {
    let bench = Bench::new().await;
    let root = bench.root();
    bench.create_secret("s", "first").await;
    change(&bench, &root, "s", (LIMIT, Some("500")))
        .await
        .unwrap();
    for number in 1..105 {
        put(&bench, number, "a", Value::Null).await.unwrap();
    }
    bench.clock.run(2 * DAY);
    let input = json!({"SecretId": "s", "AddReplicaRegions": [{"Region": AWAY}]});
    bench
        .secrets("ReplicateSecretToRegions", input)
        .await
        .unwrap();
    assert_eq!(stored(&bench, AWAY, "s").versions.len(), 105);
    let tags = Vec::from_iter((1..50).map(|number| json!({"Key": number.to_string()})));
    let input = json!({"SecretId": "s", "Tags": tags});
    bench.secrets("TagResource", input).await.unwrap();
    for (value, count) in [(Some("0"), 50), (None, 49)] {
        change(&bench, &root, "s", (LIMIT, value)).await.unwrap();
        assert_eq!(stored(&bench, HOME, "s").tags.len(), count);
    }
    assert_eq!(
        describe(&bench).await["ReplicationStatus"][0]["Status"],
        "InSync"
    );
    let promotion = bench.secrets_as(
        &root,
        AWAY,
        "StopReplicationToReplica",
        json!({"SecretId": "s"}),
    );
    promotion.await.unwrap();
    for region in [HOME, AWAY] {
        let input = json!({"SecretId": "s", "SecretString": "last"});
        let write = bench.secrets_as(&root, region, "PutSecretValue", input);
        write.await.unwrap();
        assert_eq!(stored(&bench, region, "s").versions.len(), 106);
    }
}

#[tokio::test]
async fn a_setting_that_would_not_be_honoured_is_refused() {
    let bench = Bench::new().await;
    bench.create_secret("s", "first").await;
    let limit = |value: &str| json!({"Key": LIMIT, "Value": value});
    let malformed = ["5000", "1001", "-1", "ten", ""];
    let malformed = malformed.map(|value| (json!([limit(value)]), "InvalidParameterException"));
    let both = json!([{"Key": KEEP, "Value": "true"}, limit("2")]);
    for (tags, error) in malformed
        .into_iter()
        .chain([(both, "InvalidRequestException")])
    {
        let input = json!({"SecretId": "s", "Tags": tags});
        assert_eq!(bench.secrets("TagResource", input).await, Err(error));
        let input = json!({"Name": "new", "Tags": tags});
        assert_eq!(bench.secrets("CreateSecret", input).await, Err(error));
    }
}

#[tokio::test]
async fn a_secret_that_an_older_program_has_filled_is_reported_without_a_write() {
    let bench = Bench::new().await;
    let records = &bench.core.records;
    let mut full = Vec::new();
    for index in 0..3 {
        let name = format!("s{index}");
        let input = json!({"Name": name, "SecretString": "a", "Tags": [{"Key": KEEP}]});
        bench.secrets("CreateSecret", input).await.unwrap();
        let mut record = stored(&bench, HOME, &name);
        let first = record.versions[0].clone();
        record
            .versions
            .extend((2..=800).map(|number: u32| VersionRecord {
                id: number.to_string(),
                value: None,
                number: Some(number),
                ..first.clone()
            }));
        let version = records
            .secret(&record.full_name())
            .unwrap()
            .unwrap()
            .version;
        let changes = Changes::default().put_secret(Expect::At(version), &record);
        records.commit(changes).await.unwrap();
        full.push(record.full_name());
    }
    (crate::DEFINITION.migrate)(&bench.core).await.unwrap();
    for name in full {
        let timer = records.secret_timer(&name).unwrap().unwrap();
        assert_eq!(timer.record.writes_left, Some(200));
    }
}
