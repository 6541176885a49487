use serde_json::{Value, json};

use super::{HOME, OTHER_ACCOUNT, allow, describe, key, other_root, policy, put, stored_values};
use crate::workbench::Bench;

const AWAY: &str = "eu-west-1";

async fn away(bench: &Bench, operation: &str, mut input: Value) -> Result<Value, &'static str> {
    input["SecretId"] = "s".into();
    let result = bench
        .secrets_as(&bench.root(), AWAY, operation, input)
        .await;
    result.map_err(|refusal| refusal.exception.name())
}

async fn value_away(bench: &Bench) -> Value {
    away(bench, "GetSecretValue", json!({})).await.unwrap()["SecretString"].take()
}

async fn replicate(bench: &Bench, key: &Value, force: bool) -> Value {
    let input = json!({"SecretId": "s", "AddReplicaRegions": [{"Region": AWAY, "KmsKeyId": key}], "ForceOverwriteReplicaSecret": force});
    bench
        .secrets("ReplicateSecretToRegions", input)
        .await
        .unwrap();
    describe(bench).await["ReplicationStatus"][0]["Status"].take()
}

#[tokio::test]
async fn a_replica_follows_its_primary_until_it_is_promoted() {
    let bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    for number in 0..6 {
        put(&bench, number, "labelled", json!([number.to_string()]))
            .await
            .unwrap();
    }
    assert_eq!(replicate(&bench, &Value::Null, false).await, "InSync");
    put(&bench, 7, "two", Value::Null).await.unwrap();
    bench
        .secrets(
            "TagResource",
            json!({"SecretId": "s", "Tags": [{"Key": "a"}]}),
        )
        .await
        .unwrap();
    let (primary, replica) = (
        describe(&bench).await,
        away(&bench, "DescribeSecret", json!({})).await.unwrap(),
    );
    for member in ["VersionIdsToStages", "Tags", "PrimaryRegion"] {
        assert_eq!(replica[member], primary[member]);
    }
    assert_eq!(value_away(&bench).await, "two");
    let write = json!({"SecretString": "three"});
    assert_eq!(
        away(&bench, "PutSecretValue", write.clone()).await,
        Err("InvalidParameterException")
    );
    let delete = json!({"SecretId": "s", "ForceDeleteWithoutRecovery": true});
    assert_eq!(
        bench.secrets("DeleteSecret", delete.clone()).await,
        Err("InvalidParameterException")
    );
    away(&bench, "StopReplicationToReplica", json!({}))
        .await
        .unwrap();
    bench.secrets("DeleteSecret", delete).await.unwrap();
    assert_eq!(value_away(&bench).await, "two");
    away(&bench, "PutSecretValue", write).await.unwrap();
}

#[tokio::test]
async fn a_secret_in_the_way_is_overwritten_only_on_request() {
    let bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    away(
        &bench,
        "CreateSecret",
        json!({"Name": "s", "SecretString": "theirs"}),
    )
    .await
    .unwrap();
    assert_eq!(replicate(&bench, &Value::Null, false).await, "Failed");
    put(&bench, 2, "two", Value::Null).await.unwrap();
    let only_home = json!({"Effect": "Allow", "Action": "*", "Resource": format!("arn:aws:secretsmanager:{HOME}:*")});
    let user = bench
        .user_with("u", json!([only_home, allow("kms:*")]))
        .await;
    let input = json!({"SecretId": "s", "AddReplicaRegions": [{"Region": AWAY}], "ForceOverwriteReplicaSecret": true});
    assert!(
        bench
            .secrets_as(&user, HOME, "ReplicateSecretToRegions", input)
            .await
            .is_err()
    );
    assert_eq!(
        replicate(&bench, &"alias/typo".into(), true).await,
        "Failed"
    );
    assert_eq!(value_away(&bench).await, "theirs");
    assert_eq!(replicate(&bench, &Value::Null, true).await, "InSync");
    assert_eq!(value_away(&bench).await, "two");
    let remove = json!({"SecretId": "s", "RemoveReplicaRegions": [AWAY, "ap-south-1"]});
    bench
        .secrets("RemoveRegionsFromReplication", remove)
        .await
        .unwrap();
    assert_eq!(
        away(&bench, "DescribeSecret", json!({})).await,
        Err("ResourceNotFoundException")
    );
    assert_eq!(stored_values(&bench), 2);
}

#[tokio::test]
async fn a_replica_with_a_disabled_key_still_gets_policies_and_catches_up_later() {
    let bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    let key =
        bench.call_in(AWAY, "CreateKey", &json!({})).await.unwrap()["KeyMetadata"]["KeyId"].take();
    replicate(&bench, &key, false).await;
    bench
        .call_in(AWAY, "DisableKey", &json!({"KeyId": key}))
        .await
        .unwrap();
    assert_eq!(
        put(&bench, 2, "two", Value::Null).await,
        Err("InvalidRequestException")
    );
    put(&bench, 2, "two", json!(["next"])).await.unwrap();
    let document = policy(OTHER_ACCOUNT.into(), "secretsmanager:DescribeSecret");
    bench
        .secrets(
            "PutResourcePolicy",
            json!({"SecretId": "s", "ResourcePolicy": document}),
        )
        .await
        .unwrap();
    assert_eq!(
        describe(&bench).await["ReplicationStatus"][0]["Status"],
        "Failed"
    );
    assert!(
        away(&bench, "GetResourcePolicy", json!({})).await.unwrap()["ResourcePolicy"].is_string()
    );
    bench
        .call_in(AWAY, "EnableKey", &json!({"KeyId": key}))
        .await
        .unwrap();
    assert_eq!(value_away(&bench).await, "one");
    assert_eq!(replicate(&bench, &key, false).await, "InSync");
    let next = away(&bench, "GetSecretValue", json!({"VersionStage": "next"})).await;
    assert_eq!(next.unwrap()["SecretString"], "two");
}

#[tokio::test]
async fn a_replica_in_another_account_needs_the_consent_of_both() {
    let (bench, other) = (Bench::new().await, other_root());
    let input =
        json!({"Name": "s", "SecretString": "one", "KmsKeyId": key(&bench, json!({})).await});
    let primary = bench.secrets("CreateSecret", input).await.unwrap()["ARN"].take();
    let shared = json!({"Policy": policy(json!(["000000000000", OTHER_ACCOUNT]), "kms:*")});
    let key = bench
        .call_as(OTHER_ACCOUNT, "CreateKey", &shared)
        .await
        .unwrap()["KeyMetadata"]["Arn"]
        .take();
    let theirs = async |operation, input| {
        bench
            .secrets_as(&other, HOME, operation, input)
            .await
            .unwrap()
    };
    let link = async |operation, replica: &Value| {
        let input = json!({"SecretId": "s", "CrossAccountReplicaARN": replica["ARN"], "ReplicaRestriction": "NoRestriction"});
        bench.secrets(operation, input).await.map(drop)
    };
    let plain = theirs("CreateSecret", json!({"Name": "plain", "KmsKeyId": key})).await;
    assert_eq!(
        link("AssociateCrossAccountReplica", &plain).await,
        Err("ResourceNotFoundException")
    );
    let replica = theirs(
        "CreateSecret",
        json!({"Name": "r", "KmsKeyId": key, "CrossAccountPrimaryARN": primary}),
    )
    .await;
    let status = async || {
        theirs("DescribeSecret", json!({"SecretId": "r"})).await["CrossAccountPrimary"]["ReplicationStatus"].take()
    };
    assert_eq!(status().await, "Pending");
    link("AssociateCrossAccountReplica", &replica)
        .await
        .unwrap();
    put(&bench, 2, "two", Value::Null).await.unwrap();
    assert_eq!(status().await, "InSync");
    link("DisassociateCrossAccountReplica", &replica)
        .await
        .unwrap();
    put(&bench, 3, "three", Value::Null).await.unwrap();
    assert_eq!(status().await, "Detached");
    assert_eq!(
        theirs("GetSecretValue", json!({"SecretId": "r"})).await["SecretString"],
        "two"
    );
}
