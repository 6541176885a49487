use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use strongroom_aws::error::Refusal;
use strongroom_core::usage::quotas::{Quotas, iam};
use strongroom_service_kms as kms;
use strongroom_workbench::all_at_once;

use crate::services::operations;
use crate::services::quotas::Written;
use crate::workbench::Bench;

fn quotas(written: Value) -> Result<Quotas, String> {
    let written: Written = serde_json::from_value(written).map_err(|error| error.to_string())?;
    written.validate()
}

/// A bench with these quotas.
async fn limited(written: Value) -> Bench {
    let mut bench = Bench::new().await;
    let core = Arc::get_mut(&mut bench.core).unwrap();
    core.settings.quotas = Some(Arc::new(quotas(written).unwrap()));
    bench
}

/// Makes `calls` calls, and returns how many were not throttled.
async fn let_through(bench: &Bench, operation: &str, input: &Value, calls: usize) -> usize {
    let mut through = 0;
    for _ in 0..calls {
        match bench.call(operation, input).await {
            Err("ThrottlingException") => {}
            _ => through += 1,
        }
    }
    through
}

#[tokio::test]
async fn a_quota_lets_so_many_calls_a_second_through() {
    let requests = json!({"symmetric": 3, "rsa": 2, "ListKeys": 0, "GenerateDataKeyPair_SM2": 1});
    let bench = limited(json!({"requests": requests})).await;
    let (nothing, random) = (json!({}), json!({"NumberOfBytes": 1}));
    let absent = "00000000-0000-4000-8000-000000000000";
    let rsa =
        json!({"KeyId": absent, "Plaintext": "", "EncryptionAlgorithm": "RSAES_OAEP_SHA_256"});
    let pair = json!({"KeyId": absent, "KeyPairSpec": "SM2"});
    let other_pair = json!({"KeyId": absent, "KeyPairSpec": "RSA_2048"});
    for _ in 0..3 {
        // All operations with symmetric keys share one quota, and calls that fail count too.
        assert_eq!(let_through(&bench, "GenerateRandom", &random, 2).await, 2);
        assert_eq!(
            let_through(&bench, "Encrypt", &json!({"KeyId": absent}), 3).await,
            1
        );
        assert_eq!(let_through(&bench, "Encrypt", &rsa, 3).await, 2);
        assert_eq!(
            let_through(&bench, "GenerateDataKeyPair", &pair, 2).await,
            1
        );
        assert_eq!(
            let_through(&bench, "GenerateDataKeyPair", &other_pair, 2).await,
            2
        );
        assert_eq!(let_through(&bench, "ListKeys", &nothing, 1).await, 0);
        assert_eq!(let_through(&bench, "ListAliases", &nothing, 9).await, 9);
        // Other Regions and accounts have their own quotas.
        let elsewhere = bench.call_in("eu-west-1", "GenerateRandom", &random).await;
        assert!(elsewhere.is_ok());
        let other = bench
            .call_as("111122223333", "GenerateRandom", &random)
            .await;
        assert!(other.is_ok());
        bench.clock.run(Duration::from_secs(1));
    }
}

#[tokio::test]
async fn a_replica_counts_as_two_keys_made_in_its_region() {
    let requests = json!({"CreateKey": 3, "UpdatePrimaryRegion": 1});
    let bench = limited(json!({"requests": requests})).await;
    let absent = "mrk-00000000000040008000000000000000";
    let replica = |region: &str| json!({"KeyId": absent, "ReplicaRegion": region});
    let (there, elsewhere) = (replica("eu-west-1"), replica("eu-west-3"));
    assert_eq!(let_through(&bench, "ReplicateKey", &there, 3).await, 1);
    assert_eq!(let_through(&bench, "ReplicateKey", &elsewhere, 3).await, 1);
    assert_eq!(let_through(&bench, "CreateKey", &json!({}), 4).await, 3);
    let throttled = |made: Result<Value, Refusal>| {
        made.is_err_and(|refusal| refusal.exception.name() == "ThrottlingException")
    };
    for (calls, too_many) in [(1, false), (2, true)] {
        let made = bench.call_in("eu-west-1", "CreateKey", &json!({})).await;
        assert_eq!(throttled(made), too_many, "{calls}");
    }

    let moved = json!({"KeyId": absent, "PrimaryRegion": "eu-west-1"});
    assert_eq!(
        let_through(&bench, "UpdatePrimaryRegion", &moved, 2).await,
        1
    );
    let back = json!({"KeyId": absent, "PrimaryRegion": "us-east-1"});
    let back = bench
        .call_in("eu-west-1", "UpdatePrimaryRegion", &back)
        .await;
    assert!(throttled(back));
}

#[tokio::test]
async fn an_account_has_so_many_keys_and_a_key_so_much() {
    let resources = json!({"keys": 2, "aliases_per_key": 1, "grants_per_key": 1});
    let bench = limited(json!({"resources": resources})).await;
    let key = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = &key["KeyMetadata"]["KeyId"];
    let full = Err("LimitExceededException");
    let alias = |name: &str| json!({"AliasName": name, "TargetKeyId": key});
    assert!(bench.call("CreateAlias", &alias("alias/a")).await.is_ok());
    assert_eq!(bench.call("CreateAlias", &alias("alias/b")).await, full);
    let grantee = "arn:aws:iam::000000000000:root";
    let grant = json!({"KeyId": key, "GranteePrincipal": grantee, "Operations": ["Encrypt"]});
    assert!(bench.call("CreateGrant", &grant).await.is_ok());
    assert_eq!(bench.call("CreateGrant", &grant).await, full);

    assert!(bench.call("CreateKey", &json!({})).await.is_ok());
    assert_eq!(bench.call("CreateKey", &json!({})).await, full);
    let elsewhere = bench.call_in("eu-west-1", "CreateKey", &json!({})).await;
    assert!(elsewhere.is_ok());
    let deleted = json!({"KeyId": key, "PendingWindowInDays": 7});
    bench.call("ScheduleKeyDeletion", &deleted).await.unwrap();
    assert_eq!(bench.call("CreateKey", &json!({})).await, full);
    bench.run(Duration::from_secs(8 * 24 * 60 * 60)).await;
    assert!(bench.call("CreateKey", &json!({})).await.is_ok());
    assert_eq!(bench.call("CreateKey", &json!({})).await, full);
}

#[test]
fn aws_has_a_quota_for_every_operation() {
    let grouped = [
        "Decapsulate",
        "Decrypt",
        "DeriveSharedSecret",
        "Encapsulate",
        "Encrypt",
        "GenerateDataKey",
        "GenerateDataKeyPair",
        "GenerateDataKeyPairWithoutPlaintext",
        "GenerateDataKeyWithoutPlaintext",
        "GenerateMac",
        "GenerateRandom",
        "ReEncrypt",
        "Sign",
        "Verify",
        "VerifyMac",
    ];
    for op in operations().filter(|op| op.service == &kms::SERVICE) {
        let own = quotas(json!({"requests": {op.name: 1}}));
        assert_eq!(own.is_ok(), !grouped.contains(&op.name), "{}", op.name);
    }
}

#[test]
fn quotas_of_iam_are_aws_s_until_they_are_raised() {
    let of_roles = |written: Option<Value>| {
        let quotas = written.map(|written| Arc::new(quotas(written).unwrap()));
        let names = ["RolesPerAccount", "PoliciesPerRole", "ACLSizePerRole"];
        names.map(|name| iam::limit(quotas.clone(), name))
    };
    assert_eq!(of_roles(None), [1_000, 10, 2_048]);
    assert_eq!(of_roles(Some(json!({}))), [1_000, 10, 2_048]);
    let raised = json!({"policies_per_role": 25, "trust_policy_characters": 8_192});
    assert_eq!(of_roles(Some(json!({"iam": raised}))), [1_000, 25, 8_192]);
    assert_eq!(iam::limit(None, "NoneSuch"), 0);
}

#[test]
fn quotas_that_cannot_be_are_refused() {
    for (written, complaint) in [
        (
            json!({"requests": {"Fly": 1}}),
            "there is no request quota Fly",
        ),
        (json!({"requests": {"ListKeys": -1}}), "invalid value"),
        (
            json!({"resources": {"aliases_per_key": 51}}),
            "aliases_per_key must be at most 50",
        ),
        (json!({"resources": {"users": 1}}), "unknown field `users`"),
        (json!({"iam": {"keys": 1}}), "there is no IAM quota keys"),
        (
            json!({"iam": {"roles": 10_001}}),
            "roles must be at most 10000",
        ),
        (
            json!({"cloudhsm": {"hsms": 257}}),
            "hsms must be at most 256",
        ),
        (json!({"defaults": "azure"}), "unknown variant `azure`"),
    ] {
        let refused = quotas(written).err().unwrap();
        assert!(refused.contains(complaint), "{refused}");
    }
}

#[tokio::test]
async fn those_who_count_at_one_time_do_not_all_pass() {
    let bench = limited(json!({"resources": {"keys": 1}})).await;
    let input = json!({});
    let made = all_at_once((0..3).map(|_| bench.call("CreateKey", &input))).await;
    let through = made.iter().filter(|made| made.is_ok());
    assert_eq!(through.count(), 1, "{made:?}");
}
