use std::time::Duration;

use serde_json::{Value, json};
use strongroom_aws::error::CloudTrailException;
use strongroom_core::failure::Cause;
use strongroom_core::identity::Caller;

use super::*;
use crate::SERVICE;
use crate::workbench::Bench;

/// Returns a key that root uses for the secret `database`, and the user `shop` directly.
async fn used_key(bench: &Bench) -> String {
    let created = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = created["KeyMetadata"]["Arn"].as_str().unwrap().to_owned();
    let input = json!({"Name": "database", "SecretString": "a", "KmsKeyId": key});
    bench.secrets("CreateSecret", input).await.unwrap();
    bench.clock.run(Duration::from_secs(2));
    encrypt(bench, &key).await.unwrap();
    key
}

async fn user(bench: &Bench, name: &str, actions: &[&str]) -> Caller {
    let statement = json!([{"Effect": "Allow", "Action": actions, "Resource": "*"}]);
    bench.user_with(name, statement).await
}

async fn encrypt(bench: &Bench, key: &str) -> Result<(), &'static str> {
    let shop = user(bench, "shop", &["kms:Encrypt"]).await;
    let input = json!({"KeyId": key, "Plaintext": "YQ=="});
    let result = bench.call_with(&shop, "Encrypt", &input).await;
    result.map(drop).map_err(|refusal| refusal.exception.name())
}

async fn list(bench: &Bench, caller: &Caller, input: &Value) -> Result<Value, &'static str> {
    let call = bench.json_with(caller, "us-east-1", &SERVICE, "ListKeyDependents", input);
    let result = Box::pin(call).await;
    result.map_err(|refusal| refusal.exception.name())
}

/// Returns the operation of each call of `shop`, and whether it failed.
fn calls_of_shop(answer: &Value) -> Vec<(&str, bool)> {
    let callers = answer["Use"]["Callers"].as_array().unwrap().iter();
    callers
        .filter(|caller| caller["Principal"].as_str().unwrap().ends_with("/shop"))
        .map(|caller| {
            let operation = caller["Operation"].as_str().unwrap();
            (operation, caller["Failed"].as_bool().unwrap())
        })
        .collect()
}

#[tokio::test]
async fn callers_appear_beside_dependents_in_every_state_of_the_key() {
    let bench = Bench::new().await;
    let key = used_key(&bench).await;
    let input = json!({"KeyId": key});
    let answer = list(&bench, &bench.root(), &input).await.unwrap();
    assert_eq!(answer["Dependents"][0]["Type"], "secret");
    assert_eq!(answer["Use"]["LastUse"]["Operation"], "Encrypt");
    assert_eq!(calls_of_shop(&answer), [("Encrypt", false)]);

    for change in ["DisableKey", "ScheduleKeyDeletion"] {
        bench.call(change, &input).await.unwrap();
        encrypt(&bench, &key).await.unwrap_err();
        let answer = list(&bench, &bench.root(), &input).await.unwrap();
        assert_eq!(answer["Dependents"][0]["Type"], "secret");
        let expected = [("Encrypt", false), ("Encrypt", true)];
        assert_eq!(calls_of_shop(&answer), expected, "{change}");
    }
}

#[tokio::test]
async fn the_last_use_and_the_callers_each_need_their_permission() {
    let bench = Bench::new().await;
    let input = json!({"KeyId": used_key(&bench).await});
    for (allowed, missing) in [(READ_LAST_USE, READ_EVENTS), (READ_EVENTS, READ_LAST_USE)] {
        let reader = user(&bench, "reader", &["kms:DescribeKey", allowed]).await;
        let answer = list(&bench, &reader, &input).await.unwrap();
        let used = &answer["Use"];
        assert_eq!(used["LastUse"].is_null(), missing == READ_LAST_USE);
        assert_eq!(used["StartTime"].is_null(), missing == READ_EVENTS);
        assert_eq!(calls_of_shop(&answer).is_empty(), missing == READ_EVENTS);
        let reasons = used["IncompleteReasons"].to_string();
        assert!(reasons.contains(missing) && !reasons.contains(allowed));
    }
}

#[tokio::test]
async fn a_marker_is_checked_and_gives_no_permission() {
    let bench = Bench::new().await;
    let key = used_key(&bench).await;
    for marker in ["a", "-1.success.a", "0.denied.a", "0.success.a"] {
        let input = json!({"KeyId": key, "Marker": marker});
        let refused = list(&bench, &bench.root(), &input).await;
        assert_eq!(refused, Err("ValidationException"), "{marker}");
    }
    let reader = user(&bench, "reader", &["kms:DescribeKey"]).await;
    let input = json!({"KeyId": key, "Marker": "0.success.a"});
    let answer = list(&bench, &reader, &input).await.unwrap();
    assert!(answer["Use"].to_string().contains(READ_EVENTS));
    assert_eq!(answer["Use"]["Callers"], json!([]));
    assert_ne!(answer["IncompleteReasons"], json!([]));
}

#[test]
fn throttling_reaches_the_client_and_a_lasting_failure_becomes_a_reason() {
    let throttled = refuse_with(CloudTrailException::Throttling, "Rate exceeded");
    assert!(needs_another_attempt(&throttled));
    assert!(needs_another_attempt(&Failure::Internal(Cause::Contention)));
    assert!(!needs_another_attempt(&Failure::Internal(
        Cause::Unreadable
    )));
}

#[test]
fn a_marker_keeps_the_period_the_outcome_and_the_place_in_the_log() {
    let position = Position {
        start_seconds: 1_800_000_000,
        outcome: EventOutcome::Failed,
        marker: None,
    };
    let next = EventMarker::from("place.synonyms");
    let parsed = Position::parse(position.marker_at(&next).as_str()).unwrap();
    assert_eq!(parsed.start_seconds, position.start_seconds);
    assert_eq!(parsed.outcome, position.outcome);
    assert_eq!(parsed.marker, Some(next));
}

#[test]
fn each_service_keeps_its_own_last_call() {
    let used = |resource: &str, action: &str, service: &str, time: i64| ResourceUse {
        principal: "root".into(),
        principal_id: "root".into(),
        action: action.into(),
        resource: resource.into(),
        through: None,
        service: Some(service.into()),
        key_naming: None,
        person: None,
        time: EventTime(UnixMillis(time)),
    };
    let uses = vec![
        used("key", "kms:GenerateDataKey", "s3", 1),
        used("key", "kms:Decrypt", "s3", 2),
        used("key", "kms:Encrypt", "secretsmanager", 3),
        used("key", "kms:DescribeKey", "s3", 4),
        used("another key", "kms:ReEncryptTo", "s3", 5),
    ];
    let callers = latest_calls("key", EventOutcome::Success, uses);
    let found = Vec::from_iter(callers.iter().map(|caller| {
        let service = caller.service.as_ref().unwrap();
        (service.as_str(), caller.operation.as_str())
    }));
    assert_eq!(found, [("secretsmanager", "Encrypt"), ("s3", "Decrypt")]);
}

#[tokio::test]
async fn a_secret_says_which_of_its_values_it_would_lose() {
    let bench = Bench::new().await;
    let input = json!({"KeyId": used_key(&bench).await});
    for expected in ["would lose its only value", "would lose its current value"] {
        let answer = list(&bench, &bench.root(), &input).await.unwrap();
        assert_eq!(answer["Dependents"][0]["Resources"][0]["Note"], expected);
        let value = json!({"SecretId": "database", "SecretString": "b"});
        bench.secrets("PutSecretValue", value).await.unwrap();
    }
}
