//! A KV path whose versions are all deleted.

use serde_json::{Value, json};
use strongroom_service_secretsmanager::timers::run_due;
use strongroom_workbench::DAY;

use super::Program;

async fn with_deleted_path() -> Program {
    let client = Program::new("secretsmanager:*").await;
    let body = json!({"data": {"n": 1}});
    client.post("db/data/a", body).await.unwrap();
    client.send("DELETE db/data/a", Value::Null).await.unwrap();
    client
}

/// Returns whether the path is listed, and can be undeleted, after the longest recovery window.
async fn survives(client: &Program) -> bool {
    client.bench.clock.run(400 * DAY);
    run_due(&client.bench.core).await.unwrap();
    assert_eq!(client.get("db/data/a").await, Err(404));
    let is_listed = client.get("db/metadata/?list=true").await.is_ok();
    let first = json!({"versions": [1]});
    client.post("db/undelete/a", first).await.unwrap();
    let read = client.get("db/data/a").await;
    assert_eq!(read.is_ok_and(|read| read["data"]["n"] == 1), is_listed);
    is_listed
}

#[tokio::test]
async fn deleting_the_last_version_destroys_nothing() {
    let client = with_deleted_path().await;
    assert!(survives(&client).await);
    let first = json!({"versions": [1]});
    client.post("db/delete/a", first).await.unwrap();
    assert!(survives(&client).await);
}

#[tokio::test]
async fn deleting_the_path_itself_destroys_its_deleted_versions() {
    let client = with_deleted_path().await;
    let removed = client.send("DELETE db/metadata/a", Value::Null);
    removed.await.unwrap();
    assert!(!survives(&client).await);

    let client = with_deleted_path().await;
    let deleted = client
        .bench
        .secrets("DeleteSecret", json!({"SecretId": "db/a"}));
    deleted.await.unwrap();
    assert!(!survives(&client).await);
}

#[tokio::test]
async fn restoring_the_secret_undeletes_its_current_version() {
    let client = with_deleted_path().await;
    let restored = client
        .bench
        .secrets("RestoreSecret", json!({"SecretId": "db/a"}));
    restored.await.unwrap();
    assert_eq!(client.get("db/data/a").await.unwrap()["data"]["n"], 1);
}
