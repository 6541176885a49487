use serde_json::{Value, json};

use crate::workbench::Bench;

const KEEPS: Result<(), &str> = Ok(());
const DENIED: Result<(), &str> = Err("AccessDeniedException");

async fn default_policy(bench: &Bench) -> Value {
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let input = json!({"KeyId": made["KeyMetadata"]["KeyId"]});
    let shown = bench.call("GetKeyPolicy", &input).await.unwrap();
    serde_json::from_str(shown["Policy"].as_str().unwrap()).unwrap()
}

/// The policy with more statements.
fn and(mut policy: Value, more: &[Value]) -> String {
    let statements = policy["Statement"].as_array_mut().unwrap();
    statements.extend_from_slice(more);
    policy.to_string()
}

fn statement(effect: &str, action: &str) -> Value {
    json!({
        "Effect": effect, "Principal": {"AWS": "*"}, "Action": action, "Resource": "*",
    })
}

/// Checks that the account's root can call each sampled operation on `key` except those in
/// `denied`, and can still replace the key's policy.
async fn check(bench: &Bench, key: &Value, denied: &[&str]) {
    let answer = async |operation: &str, mut input: Value| {
        input["KeyId"] = key.clone();
        bench.call(operation, &input).await.map(drop)
    };
    for (operation, input) in [
        ("DescribeKey", json!({})),
        ("Encrypt", json!({"Plaintext": "QUJD"})),
        ("TagResource", json!({"Tags": []})),
        ("ListGrants", json!({})),
        ("GetKeyPolicy", json!({})),
        ("DisableKey", json!({})),
    ] {
        let is_denied = denied.contains(&operation);
        let expected = if is_denied { DENIED } else { KEEPS };
        assert_eq!(answer(operation, input).await, expected, "{operation}");
    }
    let policy = default_policy(bench).await.to_string();
    let put = answer("PutKeyPolicy", json!({"Policy": policy})).await;
    assert_eq!(put, KEEPS);
    assert_eq!(answer("DescribeKey", json!({})).await, KEEPS);
}

#[tokio::test]
async fn the_root_user_loses_only_the_actions_that_the_key_policy_denies() {
    let bench = Bench::new().await;
    let default = default_policy(&bench).await;
    let allow = statement("Allow", "kms:DescribeKey");
    let (encrypt, listing) = (
        statement("Deny", "kms:Encrypt"),
        statement("Deny", "kms:L*"),
    );
    for (more, denied) in [
        (&[][..], &[][..]),
        (std::slice::from_ref(&allow), &[]),
        (&[allow.clone(), allow.clone()], &[]),
        (std::slice::from_ref(&encrypt), &["Encrypt"]),
        (&[allow.clone(), encrypt.clone()], &["Encrypt"]),
        (&[encrypt.clone(), listing], &["Encrypt", "ListGrants"]),
    ] {
        let policy = and(default.clone(), more);
        let made = bench.call("CreateKey", &json!({})).await.unwrap();
        let key = &made["KeyMetadata"]["KeyId"];
        let input = json!({"KeyId": key, "Policy": policy});
        bench.call("PutKeyPolicy", &input).await.unwrap();
        check(&bench, key, denied).await;
        let made = bench.call("CreateKey", &json!({"Policy": policy})).await;
        check(&bench, &made.unwrap()["KeyMetadata"]["KeyId"], denied).await;
    }
}

/// KMS Developer Guide, "Resource quotas": the limit of 32,768 bytes applies to the policy as it is
/// sent. The stored, pretty-printed form is longer, and must still work.
#[tokio::test]
async fn the_longest_policy_leaves_its_key_usable() {
    let bench = Bench::new().await;
    let values: Vec<String> = (0..5000).map(|number| format!("{number:x}")).collect();
    let more = json!({
        "Effect": "Deny", "Principal": {"AWS": "*"}, "Action": "kms:Decrypt", "Resource": "*",
        "Condition": {"StringEquals": {"aws:username": values}},
    });
    let policy = and(default_policy(&bench).await, &[more]);
    assert!((30_000..32_768).contains(&policy.len()), "{}", policy.len());
    let made = bench.call("CreateKey", &json!({"Policy": policy})).await;
    let key = made.unwrap()["KeyMetadata"]["KeyId"].clone();
    let input = json!({"KeyId": key, "Plaintext": "QUJD"});
    bench.call("Encrypt", &input).await.unwrap();
    let shown = bench.call("GetKeyPolicy", &json!({"KeyId": key})).await;
    let shown: Value = serde_json::from_str(shown.unwrap()["Policy"].as_str().unwrap()).unwrap();
    let sent: Value = serde_json::from_str(&policy).unwrap();
    assert_eq!(shown["Statement"][1], sent["Statement"][1]);
}

#[tokio::test]
async fn policy_names_other_than_default_are_refused() {
    let bench = Bench::new().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = &made["KeyMetadata"]["KeyId"];
    let policy = default_policy(&bench).await.to_string();
    let invalid = ("ValidationException", "Invalid policy name");
    for (operation, name, refusal) in [
        ("GetKeyPolicy", "notdefault", invalid),
        ("PutKeyPolicy", "notdefault", invalid),
        (
            "GetKeyPolicy",
            "AWS_RAM",
            ("NotFoundException", "No such policy exists"),
        ),
        (
            "PutKeyPolicy",
            "AWS_RAM",
            (
                "ValidationException",
                "The AWS_RAM policy can only be managed by the RAM service",
            ),
        ),
    ] {
        let input = json!({"KeyId": key, "PolicyName": name, "Policy": policy});
        let refused = bench.call_in("us-east-1", operation, &input).await;
        let refused = refused.unwrap_err();
        let text = refused.message.as_deref().unwrap();
        assert_eq!(
            (refused.exception.name(), text),
            refusal,
            "{operation} {name}"
        );
    }
}

/// Our error names the cause, whereas AWS's does not. `DIFFERENCES` in `lib.rs` lists that for
/// these operations.
#[tokio::test]
async fn a_malformed_policy_is_refused_with_its_cause() {
    let bench = Bench::new().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = &made["KeyMetadata"]["KeyId"];
    for policy in ["no JSON", r#"{"Version":"2012-10-17","Statement":[]}"#] {
        for (operation, input) in [
            ("CreateKey", json!({"Policy": policy})),
            ("PutKeyPolicy", json!({"KeyId": key, "Policy": policy})),
        ] {
            let refused = bench.call_in("us-east-1", operation, &input).await;
            let refused = refused.unwrap_err();
            let exception = "MalformedPolicyDocumentException";
            assert_eq!(refused.exception.name(), exception, "{policy}");
            assert!(refused.message.is_some_and(|text| !text.is_empty()));
        }
    }
}
