//! Protected keys, through the operations of every service.

mod approvers;
mod catalog;
mod key_stores;
mod policies;
mod ports;
mod requests;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_aws::error::Refusal;
use strongroom_core::dependents::succession::Succession;
use strongroom_core::identity::Caller;
use strongroom_core::storage::key::KeyName;
use strongroom_crypto::rsa_encryption::{OaepHash, oaep_encrypt};
use strongroom_workbench::DAY;
use strongroom_workbench::approvers::{request_id, signature};

use crate::workbench::Bench;

const HOME: &str = "us-east-1";
const EUROPE: &str = "eu-west-1";
const ROOT: &str = "arn:aws:iam::000000000000:root";

/// Calls an operation that is written as `service:Operation`.
async fn send_as(
    bench: &Bench,
    caller: &Caller,
    operation: &str,
    input: &Value,
) -> Result<Value, Refusal> {
    let (service, operation) = operation.split_once(':').unwrap();
    let service = bench.core.catalog.definition(service).unwrap().service;
    let arn = input["KeyId"].as_str().unwrap_or_default();
    let region = arn.split(':').nth(3).unwrap_or(HOME);
    Box::pin(bench.json_with(caller, region, service, operation, input)).await
}

async fn send(bench: &Bench, operation: &str, input: &Value) -> Result<Value, Refusal> {
    send_as(bench, &bench.root(), operation, input).await
}

async fn with_approvers() -> Bench {
    let bench = Bench::new().await;
    bench.enrol_approvers().await;
    bench
}

async fn new_key(bench: &Bench, input: Value) -> String {
    let created = bench.call("CreateKey", &input).await.unwrap();
    created["KeyMetadata"]["Arn"].as_str().unwrap().to_owned()
}

fn key_name(bench: &Bench, arn: &str) -> KeyName {
    KeyName {
        account: bench.root().account,
        region: HOME.parse().unwrap(),
        id: arn.rsplit('/').next().unwrap().parse().unwrap(),
    }
}

async fn protect(bench: &Bench, key: &str) -> Result<Value, Refusal> {
    send(bench, "strongroom:ProtectKey", &json!({"KeyId": key})).await
}

async fn protected_key(bench: &Bench) -> String {
    let key = new_key(bench, json!({})).await;
    protect(bench, &key).await.unwrap();
    key
}

/// Returns the ID of the request for which `result` waits, and fails on any other result.
#[track_caller]
fn awaited(result: Result<Value, Refusal>) -> String {
    let refusal = result.expect_err("the call needed no approval");
    assert_eq!(refusal.exception.name(), "AccessDeniedException");
    request_id(&refusal.message.unwrap())
}

#[track_caller]
fn message(result: Result<Value, Refusal>) -> String {
    result.unwrap_err().message.unwrap()
}

async fn text_of(bench: &Bench, id: &str) -> String {
    let found = send(
        bench,
        "strongroom:GetApprovalRequest",
        &json!({"RequestId": id}),
    )
    .await;
    found.unwrap()["Text"].as_str().unwrap().to_owned()
}

async fn submit(bench: &Bench, id: &str, signature: &[u8]) -> Result<Value, Refusal> {
    let input = json!({"RequestId": id, "Signature": STANDARD.encode(signature)});
    send(bench, "strongroom:ApproveRequest", &input).await
}

async fn sign(bench: &Bench, id: &str, names: &[&str]) {
    let text = text_of(bench, id).await;
    for name in names {
        submit(bench, id, &signature(name, &text)).await.unwrap();
    }
}

/// Sends a call that must be refused, has it approved, and repeats it.
async fn send_approved(bench: &Bench, operation: &str, input: &Value) -> Value {
    let id = awaited(send(bench, operation, input).await);
    sign(bench, &id, &["alice", "bob"]).await;
    send(bench, operation, input).await.unwrap()
}

/// Returns the input of ImportKeyMaterial for material that expires in `days`, or never.
async fn import(bench: &Bench, key: &str, days: Option<u32>) -> Value {
    import_of(bench, key, &[7; 32], days).await
}

async fn import_of(bench: &Bench, key: &str, material: &[u8], days: Option<u32>) -> Value {
    let input = json!({
        "KeyId": key, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"
    });
    let given = bench.call("GetParametersForImport", &input).await.unwrap();
    let public = STANDARD.decode(given["PublicKey"].as_str().unwrap());
    let wrapped = oaep_encrypt(&public.unwrap(), OaepHash::Sha256, material);
    let mut input = json!({
        "KeyId": key,
        "ImportToken": given["ImportToken"],
        "EncryptedKeyMaterial": STANDARD.encode(wrapped.ok().unwrap()),
    });
    match days {
        Some(days) => {
            input["ValidTo"] = bench.core.env.clock.now().plus(DAY * days).seconds().into()
        }
        None => input["ExpirationModel"] = "KEY_MATERIAL_DOES_NOT_EXPIRE".into(),
    }
    input
}

async fn protected_arns(bench: &Bench) -> Vec<String> {
    let listed = send(bench, "strongroom:ListProtectedResources", &json!({})).await;
    let listed = listed.unwrap();
    let resources = listed["Resources"].as_array().unwrap().iter();
    Vec::from_iter(resources.map(|one| one["Arn"].as_str().unwrap().to_owned()))
}

#[tokio::test]
async fn a_protection_needs_the_finalized_upgrade_and_approvers() {
    let bench = Bench::new().await;
    let key = new_key(&bench, json!({})).await;
    assert!(message(protect(&bench, &key).await).contains("upgrade finalize"));
    let version = strongroom_store::StoreVersion::V5;
    bench.core.raise_version(version).await.unwrap();
    assert!(message(protect(&bench, &key).await).contains("set-approvers"));
    bench.enrol_approvers().await;
    protect(&bench, &key).await.unwrap();
    assert_eq!(protected_arns(&bench).await, [key]);
}

#[tokio::test]
async fn a_key_that_a_timer_would_destroy_cannot_be_protected() {
    let bench = with_approvers().await;
    let primary = new_key(&bench, json!({"MultiRegion": true})).await;
    let replication = json!({"KeyId": primary, "ReplicaRegion": EUROPE});
    bench.call("ReplicateKey", &replication).await.unwrap();
    let replica = json!({"KeyId": primary.replace(HOME, EUROPE)});
    send(&bench, "kms:ScheduleKeyDeletion", &replica)
        .await
        .unwrap();
    assert!(message(protect(&bench, &primary).await).contains("pending deletion"));
    send(&bench, "kms:CancelKeyDeletion", &replica)
        .await
        .unwrap();
    protect(&bench, &primary).await.unwrap();
    awaited(send(&bench, "kms:ScheduleKeyDeletion", &replica).await);

    let imported = new_key(&bench, json!({"Origin": "EXTERNAL"})).await;
    for (days, is_protected) in [(Some(9), false), (None, true)] {
        let input = import(&bench, &imported, days).await;
        bench.call("ImportKeyMaterial", &input).await.unwrap();
        assert_eq!(protect(&bench, &imported).await.is_ok(), is_protected);
    }
}

#[tokio::test]
async fn an_approved_expiry_can_be_postponed_but_not_advanced() {
    let bench = with_approvers().await;
    let key = new_key(&bench, json!({"Origin": "EXTERNAL"})).await;
    protect(&bench, &key).await.unwrap();
    let operation = "kms:ImportKeyMaterial";
    let id = awaited(send(&bench, operation, &import(&bench, &key, Some(9)).await).await);
    sign(&bench, &id, &["alice", "bob"]).await;
    // Each import has another token and ciphertext, as when a client repeats it.
    for (days, is_allowed) in [(9, true), (20, true), (10, false)] {
        let result = send(&bench, operation, &import(&bench, &key, Some(days)).await).await;
        assert_eq!(result.is_ok(), is_allowed, "{days}");
    }
}

#[tokio::test]
async fn only_material_that_is_new_to_the_key_needs_approval_to_be_imported() {
    let bench = with_approvers().await;
    let key = new_key(&bench, json!({"Origin": "EXTERNAL"})).await;
    protect(&bench, &key).await.unwrap();
    let (operation, named) = ("kms:ImportKeyMaterial", json!({"KeyId": key}));
    send_approved(&bench, operation, &import(&bench, &key, None).await).await;
    send_approved(&bench, "kms:DeleteImportedKeyMaterial", &named).await;
    let known = import(&bench, &key, None).await;
    send(&bench, operation, &known).await.unwrap();

    let import_new = async |byte: u8| {
        let mut input = import_of(&bench, &key, &[byte; 32], None).await;
        input["ImportType"] = "NEW_KEY_MATERIAL".into();
        send(&bench, operation, &input).await
    };
    let id = awaited(import_new(8).await);
    sign(&bench, &id, &["alice", "bob"]).await;
    assert_ne!(awaited(import_new(9).await), id);
    let rotate = async || bench.call("RotateKeyOnDemand", &named).await;
    assert_eq!(rotate().await, Err("KMSInvalidStateException"));
    import_new(8).await.unwrap();
    rotate().await.unwrap();
}

#[tokio::test]
async fn a_protection_ends_with_the_last_related_key() {
    let bench = with_approvers().await;
    let primary = new_key(&bench, json!({"MultiRegion": true})).await;
    protect(&bench, &primary).await.unwrap();
    let replication = json!({"KeyId": primary, "ReplicaRegion": EUROPE});
    send_approved(&bench, "kms:ReplicateKey", &replication).await;
    for key in [primary.replace(HOME, EUROPE), primary.clone()] {
        assert_eq!(protected_arns(&bench).await, [primary.replace(HOME, "*")]);
        let deletion = json!({"KeyId": key, "PendingWindowInDays": 7});
        send_approved(&bench, "kms:ScheduleKeyDeletion", &deletion).await;
        bench.run(DAY * 8).await;
    }
    assert_eq!(protected_arns(&bench).await, [""; 0]);
}

#[tokio::test]
async fn a_deletion_and_a_protection_at_the_same_time_do_not_both_succeed() {
    let bench = Bench::with_late_commits().await;
    bench.enrol_approvers().await;
    let mut operations = ["strongroom:ProtectKey", "kms:ScheduleKeyDeletion"];
    for _ in 0..2 {
        let input = json!({"KeyId": new_key(&bench, json!({})).await});
        let calls = operations.iter().map(|name| send(&bench, name, &input));
        let results = strongroom_workbench::all_at_once(calls).await;
        assert_eq!(results.iter().filter(|one| one.is_ok()).count(), 1);
        operations.reverse();
    }
}

#[tokio::test]
async fn concurrent_rotations_never_make_disabling_need_approval() {
    let bench = Bench::with_late_commits().await;
    bench.enrol_approvers().await;
    for rotations in 1..4 {
        let input = json!({"KeyId": protected_key(&bench).await});
        let mut names = vec!["kms:RotateKeyOnDemand"; rotations];
        names.push("kms:DisableKey");
        let calls = names.iter().map(|name| async {
            let result = send(&bench, name, &input).await;
            (*name, result.err().map(|refusal| refusal.exception.name()))
        });
        for (name, error) in strongroom_workbench::all_at_once(calls).await {
            let is_too_late = name != "kms:DisableKey" && error == Some("DisabledException");
            assert!(error.is_none() || is_too_late, "{name}: {error:?}");
        }
    }
}

#[tokio::test]
async fn the_replacement_of_a_protected_key_needs_no_approval_and_protects_its_successor() {
    let bench = with_approvers().await;
    let former = new_key(&bench, json!({})).await;
    let grant = json!({"KeyId": former, "GranteePrincipal": ROOT, "Operations": ["Decrypt"]});
    bench.call("CreateGrant", &grant).await.unwrap();
    protect(&bench, &former).await.unwrap();

    let (mut digest, mut successor) = (Value::Null, Value::Null);
    for is_dry_run in [true, false] {
        let mut input = json!({
            "KeyId": former, "Compromised": true, "DryRun": is_dry_run, "AccessDigest": digest
        });
        loop {
            let response = send(&bench, "strongroom:ReplaceKey", &input).await.unwrap();
            for finding in response["Findings"].as_array().unwrap() {
                assert!(
                    finding["Type"] != "obstacle" && finding["Type"] != "unmoved",
                    "{finding}"
                );
            }
            digest = response.get("AccessDigest").cloned().unwrap_or(digest);
            successor = response["SuccessorArn"].clone();
            let Some(marker) = response.get("NextMarker") else {
                break;
            };
            input["Marker"] = marker.clone();
        }
    }
    let named = json!({"KeyId": successor});
    let grants = bench.call("ListGrants", &named).await.unwrap();
    assert_eq!(grants["Grants"].as_array().unwrap().len(), 1);
    awaited(send(&bench, "kms:ScheduleKeyDeletion", &named).await);
    let encryption = json!({"KeyId": former, "Plaintext": "YQ=="});
    assert_eq!(
        bench.call("Encrypt", &encryption).await,
        Err("AccessDeniedException")
    );
}

#[tokio::test]
async fn a_successor_that_was_replicated_during_a_pause_is_not_used() {
    let bench = with_approvers().await;
    let former = new_key(&bench, json!({"MultiRegion": true})).await;
    protect(&bench, &former).await.unwrap();
    let replicated = new_key(&bench, json!({"MultiRegion": true})).await;
    let paused = Succession {
        former: key_name(&bench, &former),
        successor: key_name(&bench, &replicated),
        began: bench.core.env.clock.now().into(),
        is_compromised: false,
        has_access: false,
        has_aliases: false,
    };
    let records = &bench.core.records;
    let changes = paused.changes(records).unwrap();
    records.commit(changes).await.unwrap();
    let replication = json!({"KeyId": replicated, "ReplicaRegion": EUROPE});
    bench.call("ReplicateKey", &replication).await.unwrap();

    let replace = async || {
        let mut input = json!({"KeyId": former});
        loop {
            let response = send(&bench, "strongroom:ReplaceKey", &input).await.unwrap();
            let Some(marker) = response.get("NextMarker") else {
                return response;
            };
            input["Marker"] = marker.clone();
        }
    };
    let refused = replace().await.to_string();
    assert!(refused.contains("has replicated the new key"), "{refused}");
    assert_eq!(protected_arns(&bench).await.len(), 1);

    let named = json!({"KeyId": replicated});
    bench.call("DisableKey", &named).await.unwrap();
    assert_ne!(replace().await["SuccessorArn"], replicated);
    assert_eq!(protected_arns(&bench).await.len(), 2);
}
