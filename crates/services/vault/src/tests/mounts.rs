use serde_json::{Value, json};
use strongroom_aws::sigv4::BearerScope;

use super::Program;

/// Returns the mount and the type of `path`.
async fn mount_of(client: &Program, path: &str) -> String {
    let found = client
        .get(&format!("sys/internal/ui/mounts/{path}"))
        .await
        .unwrap();
    format!(
        "{} {}",
        found["path"].as_str().unwrap(),
        found["type"].as_str().unwrap()
    )
}

#[tokio::test]
async fn a_path_has_the_type_of_the_engine_that_serves_it() {
    let client = Program::new("*").await;
    for key in ["a/b/keys/k", "shop/keys/k", "transit/eu/keys/k"] {
        client.post(key, Value::Null).await.unwrap();
    }
    for secret in ["shop/data/sign/k", "transit/data/encrypt/k"] {
        client
            .post(secret, json!({"data": {"a": "b"}}))
            .await
            .unwrap();
    }
    for (path, expected) in [
        ("transit", "transit/ transit"),
        ("transit/encrypt/k", "transit/ transit"),
        ("transit/random/32", "transit/ transit"),
        ("transit/data/encrypt/k", "transit/ kv"),
        ("transit/other", "transit/ kv"),
        ("a/b/datakey/plaintext/k", "a/b/ transit"),
        ("transit/eu/encrypt/k", "transit/eu/ transit"),
        ("shop", "shop/ kv"),
        ("shop/keys/k", "shop/ kv"),
        ("shop/verify/k", "shop/ transit"),
        ("shop/sign/k", "shop/ kv"),
        ("transit/keys/k", "transit/ transit"),
        ("shop/keys/new", "shop/ kv"),
        ("secret/app/sign/key", "secret/ kv"),
    ] {
        assert_eq!(mount_of(&client, path).await, expected, "{path}");
    }
    assert_eq!(
        client.get("sys/mounts").await.unwrap()["transit/"]["type"],
        "transit"
    );
}

#[tokio::test]
async fn a_kv_mount_may_be_called_transit() {
    let client = Program::new("*").await;
    client
        .post("transit/data/keys/db", json!({"data": {}}))
        .await
        .unwrap();
    assert_eq!(
        client.get("sys/mounts").await.unwrap()["transit/"]["type"],
        "kv"
    );
    assert_eq!(mount_of(&client, "transit/keys/db").await, "transit/ kv");
    for client in [client, Program::with_scope("*", BearerScope::Kv).await] {
        assert_eq!(mount_of(&client, "transit").await, "transit/ kv");
    }
}

#[tokio::test]
async fn deleting_a_secret_never_deletes_the_key_with_its_path() {
    let client = Program::new("*").await;
    for (path, body) in [
        ("transit/data/keys/db", json!({"data": {}})),
        ("transit/keys/db", Value::Null),
        ("transit/keys/db/config", json!({"deletion_allowed": true})),
    ] {
        client.post(path, body).await.unwrap();
    }
    for is_deleted in [false, true] {
        if is_deleted {
            let secret = "DELETE transit/data/keys/db";
            client.send(secret, Value::Null).await.unwrap();
        }
        assert_eq!(mount_of(&client, "transit/keys/db").await, "transit/ kv");
        let deleted = client.send("DELETE transit/keys/db", Value::Null).await;
        assert_eq!(deleted, Err(400));
    }
}

#[tokio::test]
async fn a_transit_request_is_never_stored_as_a_secret() {
    let client = Program::new("*").await;
    for (path, data, is_stored) in [
        (
            "transit/data/encrypt/k",
            json!({"plaintext": "AA=="}),
            false,
        ),
        (
            "a/data/b/encrypt/k",
            json!({"plaintext": "AA==", "context": "AA=="}),
            false,
        ),
        (
            "a/data/decrypt/k",
            json!({"ciphertext": "vault:v1:AA=="}),
            false,
        ),
        ("a/data/hmac/k/sha2-512", json!({"input": "AA=="}), false),
        ("a/data/datakey/plaintext/k", json!({"bits": "256"}), false),
        (
            "a/data/keys/encrypt/a@b",
            json!({"plaintext": "AA==", "nonce": ""}),
            false,
        ),
        ("a/data/hash", json!({"input": "AA=="}), false),
        ("secret/data/encrypt/k", json!({"plaintext": "AA=="}), false),
        ("secret/data/verify/job", json!({"token": "a"}), true),
        ("a/data/sign/k", json!({"algorithm": "rsa"}), true),
        ("a/data/notes/k", json!({"plaintext": "AA=="}), true),
    ] {
        let written = client.post(path, json!({ "data": data })).await;
        assert_eq!(written.err(), (!is_stored).then_some(400), "{path}");
        assert_eq!(client.get(path).await.is_ok(), is_stored, "{path}");
    }
}
