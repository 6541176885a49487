use serde_json::{Value, json};
use strongroom_aws::sigv4::BearerToken;
use strongroom_core::restriction::Restriction;
use strongroom_service_iam as iam;
use strongroom_workbench::causes::CAUSES;

use super::status::HealthCodes;
use super::{Error, answer_open};
use crate::protocol::{Channel, Peer, Request};
use crate::workbench::Bench;

struct Database {
    bench: Bench,
    access_key_id: String,
    token: String,
}

impl Database {
    /// Returns the client of a user who is allowed `action`.
    async fn new(action: &str) -> Self {
        let bench = Bench::new().await;
        bench
            .user_with(
                "db",
                json!({"Effect": "Allow", "Action": action, "Resource": "*"}),
            )
            .await;
        let key = bench
            .query_with(
                &bench.root(),
                &iam::SERVICE,
                "CreateAccessKey",
                &[("UserName", "db")],
            )
            .await
            .unwrap();
        let (id, secret) = (key.one("AccessKeyId"), key.one("SecretAccessKey"));
        let token = BearerToken::issue(id, secret.as_bytes(), &"us-east-1".parse().unwrap());
        Self {
            bench,
            access_key_id: id.to_owned(),
            token: token.expose().clone(),
        }
    }

    /// Returns the `data` of the response, or the status of an error.
    async fn send(&self, line: &str, body: Value) -> Result<Value, u16> {
        let (method, path) = line.split_once(' ').unwrap();
        let header = (
            "x-vault-token".parse().unwrap(),
            self.token.parse().unwrap(),
        );
        let request = Request {
            method: method.parse().unwrap(),
            uri: format!("/v1/{path}").parse().unwrap(),
            headers: [header].into_iter().collect(),
            body: body.to_string().into(),
            peer: Peer {
                address: [127, 0, 0, 1].into(),
                channel: Channel::Clear,
            },
        };
        let id = "00000000-0000-4000-8000-000000000000";
        let result = Box::pin(answer_open(&self.bench.kms, &request, id)).await;
        let body = result.map_err(|error| error.response(id).0.as_u16())?;
        Ok(serde_json::from_slice::<Value>(&body).unwrap()["data"].take())
    }

    async fn get(&self, path: &str) -> Result<Value, u16> {
        self.send(&format!("GET {path}"), Value::Null).await
    }
}

#[tokio::test]
async fn versions_are_numbered_and_shared_with_secrets_manager() {
    let client = Database::new("secretsmanager:*").await;
    let write = async |key, cas: u32| {
        let body = json!({"data": {"key": key}, "options": {"cas": cas}});
        client
            .send("POST db/data/a", body)
            .await
            .map(|data| data["version"].clone())
    };
    assert_eq!(client.get("db/data/a").await, Err(404));
    assert_eq!(write("one", 1).await, Err(400));
    assert_eq!(write("one", 0).await, Ok(json!(1)));
    assert_eq!(write("lost", 0).await, Err(400));
    assert_eq!(write("two", 1).await, Ok(json!(2)));
    let input = json!({"SecretId": "db/a", "SecretString": r#"{"key": "three"}"#});
    client.bench.secrets("PutSecretValue", input).await.unwrap();
    for (query, key, version) in [
        ("", "three", 3),
        ("?version=0", "three", 3),
        ("?version=1", "one", 1),
    ] {
        let data = client.get(&format!("db/data/a{query}")).await.unwrap();
        assert_eq!(
            (&data["data"], &data["metadata"]["version"]),
            (&json!({"key": key}), &json!(version))
        );
    }
    assert_eq!(client.get("db/data/a?version=4").await, Err(404));
    client.bench.create_secret("db/b/c", "no object").await;
    assert_eq!(client.get("db/data/b/c").await, Err(400));
    assert_eq!(
        client.get("db/metadata/?list=true").await.unwrap()["keys"],
        json!(["a", "b/"])
    );
    assert_eq!(
        client.get("sys/mounts/db/tune").await.unwrap()["options"]["version"],
        "2"
    );
}

#[tokio::test]
async fn a_token_has_the_rights_of_its_user_until_it_is_revoked() {
    let mut client = Database::new("secretsmanager:GetSecretValue").await;
    client.bench.create_secret("db/a", "{}").await;
    assert!(client.get("db/data/a").await.is_ok());
    assert_eq!(
        client.send("POST db/data/a", json!({"data": {}})).await,
        Err(403)
    );
    assert_eq!(client.get("db/metadata?list=true").await, Err(403));
    let records = client.bench.records();
    let read = records
        .iter()
        .find(|record| record.operation == "GetSecretValue")
        .unwrap();
    assert_eq!(read.identity.access_key_id, client.access_key_id);
    let valid = client.token.clone();
    let forged = format!("{}{}", &valid[..valid.len() - 40], "0".repeat(40));
    for token in [
        forged,
        valid.replace("us-east-1", "us-east-2"),
        "root".to_owned(),
    ] {
        client.token = token;
        assert_eq!(client.get("sys/mounts/db").await, Err(403));
        assert_eq!(client.get("auth/token/lookup-self").await, Err(403));
    }
    client.token = valid;
    let input = [
        ("UserName", "db"),
        ("AccessKeyId", &client.access_key_id),
        ("Status", "Inactive"),
    ];
    client
        .bench
        .query_with(
            &client.bench.root(),
            &iam::SERVICE,
            "UpdateAccessKey",
            &input,
        )
        .await
        .unwrap();
    assert_eq!(client.get("db/data/a").await, Err(403));
}

#[tokio::test]
async fn what_is_not_supported_is_refused() {
    let client = Database::new("secretsmanager:*").await;
    for (line, body, status) in [
        ("DELETE db/data/a", Value::Null, 405),
        ("GET db/metadata/a", Value::Null, 405),
        ("POST auth/token/renew-self", Value::Null, 405),
        ("GET db/token/lookup-self", Value::Null, 405),
        ("GET db/data/a?version=x", Value::Null, 400),
        ("GET db/data/a%00", Value::Null, 400),
        ("GET arn:aws:secretsmanager/data/a", Value::Null, 400),
        ("POST db/data/a", json!({"data": "text"}), 400),
        (
            "POST db/data/a",
            json!({"data": {}, "options": {"ttl": 1}}),
            400,
        ),
    ] {
        assert_eq!(client.send(line, body).await, Err(status), "{line}");
    }
}

#[test]
fn health_reports_success_only_if_the_server_serves_or_the_client_asks_for_it() {
    use Restriction::{Anchor, AuditLog, Cluster, KeyProcess, Sealed};
    let check = |query, obstacles: &[Restriction]| {
        let codes = HealthCodes::parse(query).ok()?;
        Some(codes.select(obstacles).as_u16())
    };
    assert_eq!(check("", &[]), Some(200));
    assert_eq!(check("", &[Sealed]), Some(503));
    let query = "activecode=201&sealedcode=299&standbyok&haunhealhty=299";
    assert_eq!(check(query, &[]), Some(201));
    assert_eq!(check(query, &[Sealed, Anchor]), Some(299));
    for obstacle in [KeyProcess, AuditLog, Cluster] {
        assert_eq!(check(query, &[obstacle]), Some(503));
    }
    for query in ["activecode", "activecode=101", "sealedcode=600", "other=1"] {
        assert_eq!(check(query, &[]), None, "{query}");
    }
}

#[test]
fn internal_errors_name_their_cause() {
    for (cause, words) in CAUSES {
        let (status, body) = Error::from(*cause).response("1");
        let body = String::from_utf8(body).unwrap();
        assert_eq!(status, 500);
        assert!(body.contains(words), "{body}");
    }
}
