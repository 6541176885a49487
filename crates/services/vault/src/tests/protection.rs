//! A protected key on the Vault port.

use serde_json::{Value, json};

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
    let trim = json!({"min_available_version": 2});
    assert!(program.post(&format!("{path}/trim"), trim).await.is_err());

    let deletion = format!("DELETE {path}");
    let (status, body) = program.exchange(&deletion, Value::Null).await;
    assert_eq!(status, 403);
    program.get(path).await.unwrap();
    bench.approve(body["errors"][0].as_str().unwrap()).await;
    program.send(&deletion, Value::Null).await.unwrap();
    let key = bench.call("DescribeKey", &json!({"KeyId": id})).await;
    assert_eq!(key.unwrap()["KeyMetadata"]["KeyState"], "PendingDeletion");
}
