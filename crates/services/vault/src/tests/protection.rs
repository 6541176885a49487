//! A protected key on the Vault port.

use serde_json::{Value, json};
use strongroom_aws::text::NEEDS_APPROVAL;

use super::Program;

#[tokio::test]
async fn a_protected_transit_key_is_deleted_only_with_approval() {
    let program = Program::new("*").await;
    let (bench, path) = (&program.bench, "transit/keys/orders");
    program.post(path, json!({})).await.unwrap();
    let keys = bench.call("ListKeys", &json!({})).await.unwrap();
    let id = keys["Keys"][0]["KeyId"].as_str().unwrap();
    bench.protect(id).await;

    // Retired versions keep their material, so one person can bring them back.
    program
        .post(&format!("{path}/rotate"), json!({}))
        .await
        .unwrap();
    let config = json!({"deletion_allowed": true, "min_decryption_version": 2});
    program
        .post(&format!("{path}/config"), config)
        .await
        .unwrap();
    // Vault's other ways to destroy or replace a key, or to change a policy, are not served.
    for (other, body) in [
        (
            "transit/keys/orders/trim",
            json!({"min_available_version": 2}),
        ),
        (
            "transit/keys/orders/import_version",
            json!({"ciphertext": "YQ=="}),
        ),
        (
            "transit/restore/orders",
            json!({"backup": "YQ==", "force": true}),
        ),
        (
            "sys/policies/acl/orders",
            json!({"policy": "path \"*\" {}"}),
        ),
    ] {
        assert!(program.post(other, body).await.is_err(), "{other}");
    }

    let deletion = format!("DELETE {path}");
    let (status, body) = program.exchange(&deletion, Value::Null).await;
    let refusal = body["errors"][0].as_str().unwrap();
    assert!(status == 403 && refusal.contains(NEEDS_APPROVAL), "{body}");
    program.get(path).await.unwrap();
    bench.approve(refusal).await;
    program.send(&deletion, Value::Null).await.unwrap();
    let key = bench.call("DescribeKey", &json!({"KeyId": id})).await;
    assert_eq!(key.unwrap()["KeyMetadata"]["KeyState"], "PendingDeletion");
}
