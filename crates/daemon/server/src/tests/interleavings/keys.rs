//! Tests of concurrent changes to keys, their grants and their aliases.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::json;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{GrantParty, KeyRecord, KeyState, Millis};
use strongroom_core::storage::repository::AliasName;
use strongroom_core::timers;
use strongroom_workbench::DAY;

use super::{Act, Scene, Stage, check};
use crate::workbench::Bench;

const ROOT: &str = "arn:aws:iam::000000000000:root";
const MANY: usize = 100;

const REVOKE: Act = Act::Kms("RevokeGrant", r#"{"KeyId": "{KEY}", "GrantId": "{GRANT}"}"#);
const RETIRE: Act = Act::Kms("RetireGrant", r#"{"KeyId": "{KEY}", "GrantId": "{GRANT}"}"#);
const RETIRE_BY_TOKEN: Act = Act::Kms("RetireGrant", r#"{"GrantToken": "{TOKEN}"}"#);
/// The input that creates the scene's grant.
const GRANT: &str = r#"{"KeyId": "{KEY}", "Name": "g", "GranteePrincipal": "arn:aws:iam::000000000000:root",
    "RetiringPrincipal": "arn:aws:iam::000000000000:root", "Operations": ["DescribeKey"]}"#;
const CREATE_GRANT: Act = Act::Kms("CreateGrant", GRANT);
const MOVE_ALIAS: Act = Act::Kms(
    "UpdateAlias",
    r#"{"AliasName": "{ALIAS}", "TargetKeyId": "{OTHER}"}"#,
);
const DELETE_ALIAS: Act = Act::Kms("DeleteAlias", r#"{"AliasName": "{ALIAS}"}"#);
const DESCRIBE: Act = Act::Kms("DescribeKey", r#"{"KeyId": "{ALIAS}"}"#);
const DISABLE: Act = Act::Kms("DisableKey", r#"{"KeyId": "{KEY}"}"#);
const SCHEDULE_DELETION: Act = Act::Kms("ScheduleKeyDeletion", r#"{"KeyId": "{KEY}"}"#);
/// Sets a key policy that leaves the account only `kms:Put*` and `kms:Describe*`.
const RESTRICT: Act = Act::Kms(
    "PutKeyPolicy",
    concat!(
        r#"{"KeyId": "{KEY}", "Policy": "{\"Version\": \"2012-10-17\", \"Statement\": {\"Effect\": \"Allow\", "#,
        r#"\"Principal\": {\"AWS\": \"arn:aws:iam::000000000000:root\"}, \"Resource\": \"*\", "#,
        r#"\"Action\": [\"kms:Put*\", \"kms:Describe*\"]}}"}"#
    ),
);

/// A key with one grant and one alias, and another key.
struct Living;

impl Stage for Living {
    async fn set(bench: &Arc<Bench>) -> Scene {
        scene(bench).await
    }

    fn look(scene: &Scene) -> String {
        look(scene)
    }
}

/// The same key when it is due for deletion.
struct Due;

impl Stage for Due {
    async fn set(bench: &Arc<Bench>) -> Scene {
        timers::run_due_key_timers(&bench.core).await;
        let scene = scene(bench).await;
        let input = json!({"KeyId": scene.get("KEY"), "PendingWindowInDays": 7});
        bench.call("ScheduleKeyDeletion", &input).await.unwrap();
        bench.clock.run(7 * DAY);
        scene
    }

    /// Ignores the details of a key that is being deleted, because it does not matter how far the
    /// deletion has got.
    fn look(scene: &Scene) -> String {
        let key = scene.bench.core.records.key(&name_of(scene.get("KEY")));
        match key.unwrap().map(|key| key.record.state) {
            Some(KeyState::PendingDeletion) => {
                let other = look_at_key(scene, scene.get("OTHER"));
                scene.hide(&format!("being deleted, {other}"))
            }
            _ => look(scene),
        }
    }
}

async fn scene(bench: &Arc<Bench>) -> Scene {
    let mut arns = Vec::new();
    for _ in 0..2 {
        let made = bench.call("CreateKey", &json!({})).await.unwrap();
        arns.push(made["KeyMetadata"]["Arn"].as_str().unwrap().to_owned());
    }
    let [key, other] = <[String; 2]>::try_from(arns).unwrap();
    let id = |arn: &str| name_of(arn).id.as_str().to_owned();
    let names = vec![
        ("ALIAS", format!("alias/{}-a", id(&key))),
        ("KEY", key.clone()),
        ("OTHER", other.clone()),
        ("KEY-ID", id(&key)),
        ("OTHER-ID", id(&other)),
    ];
    let bench = Arc::clone(bench);
    let mut scene = Scene {
        root: bench.root(),
        user: None,
        bench,
        names,
    };
    let alias = json!({"AliasName": scene.get("ALIAS"), "TargetKeyId": key});
    scene.bench.call("CreateAlias", &alias).await.unwrap();
    let grant = serde_json::from_str(&scene.fill(GRANT)).unwrap();
    let made = scene.bench.call("CreateGrant", &grant).await.unwrap();
    for (name, member) in [("GRANT", "GrantId"), ("TOKEN", "GrantToken")] {
        let value = made[member].as_str().unwrap();
        scene.names.push((name, value.to_owned()));
    }
    scene
}

fn name_of(arn: &str) -> KeyName {
    let (_, id) = arn.split_once("key/").unwrap();
    KeyName {
        account: "000000000000".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: id.parse().unwrap(),
    }
}

fn look(scene: &Scene) -> String {
    let [key, other] = ["KEY", "OTHER"].map(|name| look_at_key(scene, scene.get(name)));
    let seen = format!("{key}\n{other}\n{}", look_at_alias(scene));
    scene.hide(&seen)
}

fn look_at_key(scene: &Scene, arn: &str) -> String {
    let (records, name) = (&scene.bench.core.records, name_of(arn));
    let key = records.key(&name).unwrap();
    let timer = records.timer(&name).unwrap();
    let timer = timer.map(|timer| (timer.record.due, timer.record.kind));
    let due = key.as_ref().and_then(|key| key.record.next_due());
    assert_eq!(timer, due, "{arn}");
    let record = key.map(|key| without_chance(&key.record));
    let policy = records.policy(&name).unwrap();
    let policy = policy.map(|stored| stored.record.document);
    let aliases = records.list_key_aliases(&name, None, MANY).unwrap();
    // Sort the aliases. They are listed by a hash of their names, which differ between scenes.
    let aliases = aliases.records.iter().map(|alias| scene.hide(&alias.name));
    let aliases = BTreeSet::from_iter(aliases);
    let grants = look_at_grants(scene, &name);
    format!("{record:?} {policy:?} aliases {aliases:?} grants {grants}")
}

/// Returns the record without the random values and times that differ between scenes.
fn without_chance(record: &KeyRecord) -> KeyRecord {
    let mut record = record.clone();
    record.created = Millis(0);
    record.deletion = record.deletion.map(|_| Millis(0));
    for material in &mut record.materials {
        material.id = [0; 32];
        material.token = material.token.take().map(|_| Vec::new());
    }
    record
}

/// Returns the number of grants, and checks that every index and the stored count agree on it.
fn look_at_grants(scene: &Scene, key: &KeyName) -> usize {
    let records = &scene.bench.core.records;
    let listed = records.list_grants(key, None, MANY).unwrap().records;
    let counted = records.grant_count(key).unwrap();
    let counted = counted.map_or(0, |count| count.record.grants);
    assert_eq!(usize::try_from(counted).unwrap(), listed.len(), "counted");
    let root = GrantParty::Principal(key.account, ROOT.to_owned());
    let to_root = records.list_grants_to(key, &root, None, MANY).unwrap();
    assert_eq!(to_root.records.len(), listed.len(), "by grantee");
    for grant in &listed {
        let named = records.named_grant(key, &grant.terms).unwrap();
        assert_eq!(named.as_ref(), Some(grant), "by name");
    }
    listed.len()
}

fn look_at_alias(scene: &Scene) -> String {
    let name = AliasName {
        account: "000000000000".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        name: scene.get("ALIAS").to_owned(),
    };
    let alias = scene.bench.core.records.alias(&name).unwrap();
    let target = alias.map(|alias| alias.record.target.as_str().to_owned());
    format!("alias of {target:?}")
}

#[tokio::test]
async fn a_grant_ends_once() {
    let acts = [REVOKE, RETIRE, RETIRE_BY_TOKEN, CREATE_GRANT];
    check::<Living>(&acts, &acts).await;
}

#[tokio::test]
async fn what_a_key_policy_takes_away_changes_nothing_any_more() {
    let changes = [REVOKE, CREATE_GRANT, MOVE_ALIAS, DELETE_ALIAS, DISABLE];
    check::<Living>(&changes, &[RESTRICT]).await;
}

#[tokio::test]
async fn changes_of_a_key_come_one_after_another() {
    let alias = Act::Kms(
        "CreateAlias",
        r#"{"AliasName": "{ALIAS}-b", "TargetKeyId": "{KEY}"}"#,
    );
    let rotate = Act::Kms("RotateKeyOnDemand", r#"{"KeyId": "{KEY}"}"#);
    let acts = [
        alias,
        MOVE_ALIAS,
        DELETE_ALIAS,
        rotate,
        SCHEDULE_DELETION,
        DESCRIBE,
    ];
    check::<Living>(&acts, &acts).await;
}

#[tokio::test]
async fn a_deletion_that_has_begun_comes_before_or_after_everything_else() {
    let cancel = Act::Kms("CancelKeyDeletion", r#"{"KeyId": "{KEY}"}"#);
    let acts = [cancel, REVOKE, MOVE_ALIAS, DELETE_ALIAS, DESCRIBE];
    check::<Due>(&[Act::Timers], &acts).await;
    check::<Due>(&acts, &[Act::Timers]).await;
}

/// An alias can give permissions on its key, and a commit detects an outdated authorization by the
/// key's version. Losing an alias must therefore change that version.
#[tokio::test]
async fn a_key_that_loses_an_alias_has_another_version() {
    for act in [MOVE_ALIAS, DELETE_ALIAS] {
        let bench = Arc::new(Bench::new().await);
        let scene = scene(&bench).await;
        let name = name_of(scene.get("KEY"));
        let version = || bench.core.records.key(&name).unwrap().unwrap().version;
        let before = version();
        assert_eq!(scene.perform(act).await, "succeeded");
        assert_ne!(version(), before, "{act:?}");
    }
}
