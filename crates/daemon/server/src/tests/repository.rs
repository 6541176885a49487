use serde_json::{Value, json};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{PolicyKind, PolicyRecord};
use strongroom_core::storage::repository::{Changes, KEY_INVALIDATIONS};
use strongroom_store::Expect;

use crate::workbench::Bench;

async fn new_key(bench: &Bench) -> Value {
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    made["KeyMetadata"]["Arn"].clone()
}

#[tokio::test]
async fn a_replaced_key_policy_decides_at_once() {
    let bench = Bench::new().await;
    let key = new_key(&bench).await;
    for (actions, expected) in [
        (json!(["kms:PutKeyPolicy", "kms:DescribeKey"]), None),
        (json!(["kms:PutKeyPolicy"]), Some("AccessDeniedException")),
        (json!("kms:*"), None),
    ] {
        let statement = json!({
            "Effect": "Allow",
            "Principal": {"AWS": "arn:aws:iam::000000000000:root"},
            "Action": actions,
            "Resource": "*",
        });
        let policy = json!({"Version": "2012-10-17", "Statement": [statement]}).to_string();
        let put = json!({"KeyId": key, "Policy": policy});
        bench.call("PutKeyPolicy", &put).await.unwrap();
        // The second call uses the cached policy.
        for _ in 0..2 {
            let answer = bench.call("DescribeKey", &json!({"KeyId": key})).await;
            assert_eq!(answer.err(), expected, "{actions}");
        }
    }
}

#[tokio::test]
async fn an_alias_names_its_new_key_at_once_and_none_when_it_is_gone() {
    let bench = Bench::new().await;
    let (one, other) = (new_key(&bench).await, new_key(&bench).await);
    let named = async || {
        let input = json!({"KeyId": "alias/a"});
        let answer = bench.call("DescribeKey", &input).await;
        answer.map(|answer| answer["KeyMetadata"]["Arn"].clone())
    };
    for (operation, target, expected) in [
        ("CreateAlias", Some(&one), Ok(&one)),
        ("UpdateAlias", Some(&other), Ok(&other)),
        ("DeleteAlias", None, Err("NotFoundException")),
    ] {
        let mut input = json!({"AliasName": "alias/a"});
        if let Some(target) = target {
            input["TargetKeyId"] = target.clone();
        }
        bench.call(operation, &input).await.unwrap();
        assert_eq!(named().await, expected.cloned(), "{operation}");
    }
}

/// A reader must never see the new key record with the old policy while the caches are invalidated.
/// A decision made on that pair would be committed, because a commit checks only the key's version.
#[tokio::test]
async fn whoever_reads_a_key_while_it_is_forgotten_finds_no_older_policy() {
    let bench = Bench::new().await;
    let arn = new_key(&bench).await;
    let name = KeyName {
        account: "000000000000".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: arn
            .as_str()
            .unwrap()
            .rsplit_once('/')
            .unwrap()
            .1
            .parse()
            .unwrap(),
    };
    let records = &bench.core.records;
    let document = |sid: &str| {
        let statement = json!({
            "Sid": sid, "Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "kms:*", "Resource": "*",
        });
        json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()
    };
    let write = |expect, sid: &str| {
        let key = records.key(&name).unwrap().unwrap();
        let mut record = key.record.clone();
        (record.policy, record.description) = (PolicyKind::Custom, sid.to_owned());
        let document = document(sid);
        Changes::default()
            .put_key(Expect::At(key.version), &record)
            .put_policy(&name, expect, &PolicyRecord { document })
    };
    let read = || {
        let key = records.key(&name).unwrap().unwrap();
        let policy = records.key_policy(&key).unwrap();
        let sid = policy.sid(0).unwrap().to_owned();
        [key.record.description.clone(), sid]
    };
    records.commit(write(Expect::Absent, "old")).await.unwrap();
    assert_eq!(read(), ["old", "old"]);
    // Commit a change without invalidating the caches. The loop below invalidates them one by one.
    let changes = write(Expect::At(1), "new");
    records.commit_behind_the_caches(changes).await.unwrap();
    assert_eq!(read(), ["old", "old"]);
    for forget in KEY_INVALIDATIONS {
        forget(records, &name);
        assert_ne!(read(), ["new", "old"]);
    }
    assert_eq!(read(), ["new", "new"]);
}
