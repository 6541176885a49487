//! A KV path with as many versions as a secret holds.

use serde_json::{Value, json};
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::secrets::SecretName;
use strongroom_service_secretsmanager::KEEP_VERSIONS_TAG;
use strongroom_service_secretsmanager::records::secrets::VersionRecord;
use strongroom_service_secretsmanager::repository::{SecretChanges, SecretRecords};
use strongroom_store::Expect;

use super::Program;

/// Gives `db/a`, which has version 1, the versions up to `last`. They have no values, to be quick.
async fn fill(client: &Program, last: u32) {
    let place = (client.bench.root().account, "us-east-1".parse().unwrap());
    let records = &client.bench.core.records;
    let secret = records
        .secret(&SecretName::at(&place, "db/a"))
        .unwrap()
        .unwrap();
    let mut record = secret.record.clone();
    for number in 2..=last {
        record.versions.push(VersionRecord {
            id: format!("{number:036}"),
            value: None,
            number: Some(number),
            ..record.versions[0].clone()
        });
    }
    record.last_number = last;
    let changes = Changes::default().put_secret(Expect::At(secret.version), &record);
    records.commit(changes).await.unwrap();
}

async fn write(client: &Program) -> (u16, Value) {
    client.exchange("POST db/data/a", json!({"data": {}})).await
}

async fn tag(client: &Program, value: &str) {
    let input = json!({"SecretId": "db/a", "Tags": [{"Key": KEEP_VERSIONS_TAG, "Value": value}]});
    client.bench.secrets("TagResource", input).await.unwrap();
}

#[tokio::test]
async fn a_new_path_drops_a_version_only_to_take_another() {
    let client = Program::new("secretsmanager:*").await;
    write(&client).await;
    fill(&client, 999).await;
    for (version, oldest) in [(1000, 0), (1001, 2), (1002, 3)] {
        let (_, response) = write(&client).await;
        assert_eq!(response["data"]["version"], version);
        assert_eq!(response["warnings"], Value::Null);
        let metadata = client.get("db/metadata/a").await.unwrap();
        assert_eq!(metadata["oldest_version"], oldest);
        assert_eq!(client.get("db/data/a?version=1").await.is_ok(), oldest == 0);
    }
}

/// 0.6.0 gave every path this tag, and the guide gives it to the keys of a database.
#[tokio::test]
async fn a_path_that_keeps_its_versions_warns_and_drops_nothing_until_it_gets_a_limit() {
    let client = Program::new("secretsmanager:*").await;
    write(&client).await;
    tag(&client, "true").await;
    fill(&client, 999).await;
    let (_, response) = write(&client).await;
    assert!(
        response["warnings"].to_string().contains("only 0 more"),
        "{response}"
    );
    let (status, response) = write(&client).await;
    assert_eq!(status, 412);
    assert!(response.to_string().contains("max_versions"), "{response}");
    assert!(client.get("db/data/a?version=1").await.is_ok());
    let body = json!({"max_versions": 2});
    client.post("db/metadata/a", body).await.unwrap();
    assert_eq!(write(&client).await.1["data"]["version"], 1001);
    assert_eq!(
        client.get("db/metadata/a").await.unwrap()["oldest_version"],
        1000
    );
}

#[tokio::test]
async fn each_remedy_for_a_full_path_makes_room() {
    for remedy in ["max_versions", "destroy", "newest"] {
        let client = Program::new("secretsmanager:*").await;
        write(&client).await;
        tag(&client, "true").await;
        fill(&client, 1000).await;
        // The secret goes on keeping every version without its tag.
        let untag = json!({"SecretId": "db/a", "TagKeys": [KEEP_VERSIONS_TAG]});
        client.bench.secrets("UntagResource", untag).await.unwrap();
        let (status, response) = write(&client).await;
        assert_eq!(status, 412);
        assert!(response.to_string().contains(remedy), "{response}");
        let done = match remedy {
            "max_versions" => client.post("db/metadata/a", json!({remedy: 1000})).await,
            "destroy" => client.post("db/destroy/a", json!({"versions": [1]})).await,
            _ => {
                tag(&client, remedy).await;
                Ok(Value::Null)
            }
        };
        done.unwrap();
        assert_eq!(write(&client).await.1["data"]["version"], 1001);
    }
}

#[tokio::test]
async fn no_way_to_end_a_limit_leaves_only_the_hundred_versions_of_secrets_manager() {
    for (request, body) in [
        ("POST db/metadata/a", json!({"max_versions": 0})),
        ("PATCH db/metadata/a", json!({"max_versions": null})),
        ("DELETE db/metadata/a", Value::Null),
    ] {
        let client = Program::new("secretsmanager:*").await;
        client.bench.create_secret("db/a", "{}").await;
        let limit = json!({"max_versions": 500});
        client.post("db/metadata/a", limit).await.unwrap();
        fill(&client, 110).await;
        client.bench.clock.run(2 * strongroom_workbench::DAY);
        assert_eq!(write(&client).await.1["data"]["version"], 111);
        client.send(request, body).await.unwrap();
        assert_eq!(write(&client).await.1["data"]["version"], 112);
        let metadata = client.get("db/metadata/a").await.unwrap();
        assert_eq!(metadata["versions"]["1"]["destroyed"], false, "{request}");
    }
}

#[tokio::test]
async fn a_version_with_a_label_stays_and_does_not_stop_writes() {
    for settings in [json!({}), json!({"max_versions": 1000})] {
        let client = Program::new("secretsmanager:*").await;
        client.post("db/metadata/a", settings).await.unwrap();
        let stages = ["AWSCURRENT", "pinned"];
        let input = json!({"SecretId": "db/a", "SecretString": "{}", "VersionStages": stages});
        client.bench.secrets("PutSecretValue", input).await.unwrap();
        fill(&client, 1000).await;
        assert_eq!(write(&client).await.1["data"]["version"], 1001);
        assert!(client.get("db/data/a?version=1").await.is_ok());
    }
}
