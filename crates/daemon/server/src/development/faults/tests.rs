use std::sync::Arc;

use serde_json::{Value, json};
use strongroom_base::Env;
use strongroom_core::storage::records::PoliciesRecord;
use strongroom_workbench::people::user;

use super::super::Development;
use super::{Faults, Written};
use crate::workbench::Bench;

const ACCOUNT: &str = "000000000000";

fn written(faults: Value) -> Result<Written, String> {
    serde_json::from_value(faults).map_err(|error| error.to_string())
}

fn development(faults: Value) -> Result<Arc<Development>, String> {
    let env = Env::system();
    Ok(Arc::new(Development::new(
        &env,
        Some(&written(faults)?),
        None,
    )?))
}

/// Installs `faults` on `bench`.
fn break_it(bench: &mut Bench, faults: Value) {
    let core = Arc::get_mut(&mut bench.core).unwrap();
    core.settings.development = Some(development(faults).unwrap());
}

/// Calls GenerateRandom `calls` times, and returns one character for the outcome of each call.
async fn endings(bench: &Bench, calls: usize) -> String {
    let mut endings = String::new();
    for _ in 0..calls {
        let ended = bench
            .call("GenerateRandom", &json!({"NumberOfBytes": 1}))
            .await;
        endings.push(match ended {
            Ok(_) => '.',
            Err("ThrottlingException") => 'T',
            Err("KMSInternalException") => 'I',
            Err(other) => panic!("{other}"),
        });
    }
    endings
}

#[tokio::test]
async fn a_rule_strikes_the_calls_it_says() {
    let mut bench = Bench::new().await;
    let throttled = |more: Value| {
        let mut rule = json!({"error": "ThrottlingException"});
        rule.as_object_mut()
            .unwrap()
            .extend(more.as_object().unwrap().clone());
        rule
    };
    for (rules, expected) in [
        (json!([]), "......"),
        (json!([throttled(json!({}))]), "TTTTTT"),
        (json!([throttled(json!({"next": 2}))]), "TT...."),
        (json!([throttled(json!({"every": 3}))]), "..T..T"),
        (json!([throttled(json!({"chance": 0.0}))]), "......"),
        (json!([throttled(json!({"chance": 1.0}))]), "TTTTTT"),
        (
            json!([throttled(json!({"operations": ["GenerateRandom"]}))]),
            "TTTTTT",
        ),
        (
            json!([throttled(json!({"operations": ["Encrypt"]}))]),
            "......",
        ),
        (
            json!([throttled(json!({"account": "111122223333"}))]),
            "......",
        ),
        (
            json!([throttled(
                json!({"caller": format!("arn:aws:iam::{ACCOUNT}:root")})
            )]),
            "TTTTTT",
        ),
        (
            json!([throttled(
                json!({"caller": "arn:aws:iam::000000000000:user/a"})
            )]),
            "......",
        ),
        (json!([throttled(json!({"key": "alias/a"}))]), "......"),
        // The second rule counts only the calls that the first rule lets through.
        (
            json!([throttled(json!({"next": 2})), {"every": 2, "error": "KMSInternalException"}]),
            "TT.I.I",
        ),
    ] {
        break_it(&mut bench, json!({"fault": rules}));
        assert_eq!(endings(&bench, 6).await, expected, "{rules}");
    }
}

#[tokio::test]
async fn a_seed_draws_the_same_chances_again() {
    let mut bench = Bench::new().await;
    let mut draw = async |seed: Value| {
        let rule = json!({"chance": 0.5, "error": "ThrottlingException"});
        break_it(&mut bench, json!({"seed": seed, "fault": [rule]}));
        endings(&bench, 64).await
    };
    let first = draw(json!(7)).await;
    let struck = first.matches('T').count();
    assert!((16..48).contains(&struck), "{first}");
    assert_eq!(draw(json!(7)).await, first);
    assert_ne!(draw(json!(8)).await, first);
    assert_ne!(draw(json!(null)).await, draw(json!(null)).await);
}

#[tokio::test]
async fn a_rule_knows_the_key_by_every_name() {
    let mut bench = Bench::new().await;
    let (one, other) = (made(&bench).await, made(&bench).await);
    let alias = json!({"AliasName": "alias/a", "TargetKeyId": one["KeyId"]});
    bench.call("CreateAlias", &alias).await.unwrap();
    let encrypted = json!({"KeyId": one["KeyId"], "Plaintext": "QQ=="});
    let encrypted = bench.call("Encrypt", &encrypted).await.unwrap();
    let alias_arn = json!(format!("arn:aws:kms:us-east-1:{ACCOUNT}:alias/a"));
    let pasted_id = json!(one["KeyId"].as_str().unwrap().to_uppercase() + " ");
    for name in [
        &one["KeyId"],
        &one["Arn"],
        &json!("alias/a"),
        &alias_arn,
        &pasted_id,
    ] {
        let rule = json!({"key": name, "error": "KMSInvalidStateException"});
        break_it(&mut bench, json!({"fault": [rule]}));
        // The request names no key, so the rule must match the key that the ciphertext names.
        let input = json!({"CiphertextBlob": encrypted["CiphertextBlob"]});
        let refused = bench
            .call_in("us-east-1", "Decrypt", &input)
            .await
            .unwrap_err();
        let arn = one["Arn"].as_str().unwrap();
        assert_eq!(refused.message, Some(format!("{arn} is unavailable.")));
        let other = json!({"KeyId": other["KeyId"]});
        assert!(bench.call("DescribeKey", &other).await.is_ok());
    }
}

#[test]
fn a_rule_that_no_call_could_match_is_refused() {
    for field in ["key", "caller"] {
        let error = development(json!({"fault": [{field: "orders", "cut": "after"}]}))
            .err()
            .unwrap();
        assert!(error.contains(&format!("{field} must be")), "{error}");
    }
}

/// Creates a key, and returns its metadata.
async fn made(bench: &Bench) -> Value {
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    made["KeyMetadata"].clone()
}

#[tokio::test]
async fn whoever_may_not_meets_no_fault() {
    let mut bench = Bench::new().await;
    let key = made(&bench).await;
    break_it(
        &mut bench,
        json!({"fault": [{"error": "KeyUnavailableException"}]}),
    );
    let input = json!({"KeyId": key["Arn"]});
    let stranger = bench.call_as("111122223333", "DescribeKey", &input).await;
    assert_eq!(stranger, Err("AccessDeniedException"));
    let own = bench.call("DescribeKey", &input).await;
    assert_eq!(own, Err("KeyUnavailableException"));
}

#[tokio::test]
async fn new_grants_and_aliases_are_seen_later() {
    let mut bench = Bench::new().await;
    let (key, other) = (made(&bench).await, made(&bench).await);
    break_it(
        &mut bench,
        json!({"consistency": {"grants": "5s", "aliases": "5s"}}),
    );
    let by_alias = json!({"KeyId": "alias/a"});
    let id = async || {
        let described = bench.call("DescribeKey", &by_alias).await;
        described.map(|described| described["KeyMetadata"]["KeyId"].clone())
    };
    let named = |key: &Value| json!({"AliasName": "alias/a", "TargetKeyId": key["KeyId"]});
    bench.call("CreateAlias", &named(&key)).await.unwrap();
    assert_eq!(id().await, Err("NotFoundException"));
    bench.clock.run(std::time::Duration::from_secs(5));
    assert_eq!(id().await.as_ref(), Ok(&key["KeyId"]));
    bench.call("UpdateAlias", &named(&other)).await.unwrap();
    assert_eq!(id().await.as_ref(), Ok(&key["KeyId"]));
    bench.clock.run(std::time::Duration::from_secs(5));
    assert_eq!(id().await.as_ref(), Ok(&other["KeyId"]));

    let dave = bench.entity(ACCOUNT, "/", "dave", "AIDA");
    bench.store(&user(dave, PoliciesRecord::default())).await;
    let dave = bench.user("dave");
    let grantee = format!("arn:aws:iam::{ACCOUNT}:user/dave");
    let grant =
        json!({"KeyId": key["KeyId"], "GranteePrincipal": grantee, "Operations": ["DescribeKey"]});
    let granted = bench.call("CreateGrant", &grant).await.unwrap();
    let plain = json!({"KeyId": key["KeyId"]});
    let with_token = json!({"KeyId": key["KeyId"], "GrantTokens": [granted["GrantToken"]]});
    let denied = Err("AccessDeniedException");
    let describe = async |input: &Value| {
        let described = bench.call_with(&dave, "DescribeKey", input).await;
        described
            .map(|_| ())
            .map_err(|refusal| refusal.exception.name())
    };
    assert_eq!(describe(&plain).await, denied);
    assert_eq!(describe(&with_token).await, Ok(()));
    assert_eq!(describe(&plain).await, denied);
    bench.clock.run(std::time::Duration::from_secs(5));
    assert_eq!(describe(&plain).await, Ok(()));
}

#[test]
fn rules_that_cannot_be_are_refused() {
    let error = "ThrottlingException";
    for (faults, complaint) in [
        (json!({"faults": []}), "unknown field `faults`"),
        (
            json!({"fault": [{"error": error}, {}]}),
            "fault 2: the rule has no effect",
        ),
        (
            json!({"fault": [{"error": "Bang"}]}),
            "no exception \"Bang\"",
        ),
        (
            json!({"fault": [{"error": error, "cut": "after"}]}),
            "only one of error and cut",
        ),
        (
            json!({"fault": [{"error": error, "next": 1, "every": 2}]}),
            "only one of next",
        ),
        (
            json!({"fault": [{"error": error, "every": 0}]}),
            "every must be at least 1",
        ),
        (
            json!({"fault": [{"error": error, "chance": 1.5}]}),
            "chance must be between 0 and 1",
        ),
        (
            json!({"fault": [{"error": error, "operations": ["Fly"]}]}),
            "no operation \"Fly\"",
        ),
        (
            json!({"fault": [{"error": error, "account": "me"}]}),
            "account must be a 12-digit account ID",
        ),
        (
            json!({"fault": [{"latency": "1 year"}]}),
            "is not a duration",
        ),
        (
            json!({"fault": [{"latency": ["2s", "1s"]}]}),
            "must start with its lower bound",
        ),
        (json!({"fault": [{"latency": "11m"}]}), "at most 10m"),
        (
            json!({"fault": [{"latency": "1s", "message": "no"}]}),
            "message requires error",
        ),
        (
            json!({"fault": vec![json!({"error": error}); 101]}),
            "more than 100 rules",
        ),
        (
            json!({"consistency": {"grants": "soon"}}),
            "is not a duration",
        ),
        (
            json!({"quotas": {"requests": {"Fly": 1}}}),
            "no request quota Fly",
        ),
    ] {
        let refused = written(faults).and_then(|written| Faults::new(&Env::system(), &written));
        let refused = refused.err().unwrap();
        assert!(refused.contains(complaint), "{refused}");
    }
}
