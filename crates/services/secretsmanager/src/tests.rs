use serde_json::{Value, json};
use strongroom_core::identity::Caller;

use crate::workbench::Bench;

mod access;
mod lifecycle;
mod lists;
mod replicas;
mod rescue;
mod retention;
mod rotation;
mod values;

const HOME: &str = "us-east-1";
const OTHER_ACCOUNT: &str = "111122223333";

/// Returns a VersionId.
fn token(number: usize) -> String {
    format!("{number:032}")
}

fn other_root() -> Caller {
    Caller::root(
        OTHER_ACCOUNT.parse().unwrap(),
        "test".to_owned(),
        &HOME.parse().unwrap(),
    )
}

fn allow(action: &str) -> Value {
    json!({"Effect": "Allow", "Action": action, "Resource": "*"})
}

/// Returns a policy that allows `action` to `principals`.
fn policy(principals: Value, action: &str) -> String {
    let statement = json!({"Effect": "Allow", "Principal": {"AWS": principals}, "Action": action, "Resource": "*"});
    json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()
}

/// Creates a KMS key, and returns its ARN.
async fn key(bench: &Bench, input: Value) -> Value {
    bench.call("CreateKey", &input).await.unwrap()["KeyMetadata"]["Arn"].take()
}

/// Puts the version `number` of the secret `s`.
async fn put(
    bench: &Bench,
    number: usize,
    value: &str,
    stages: Value,
) -> Result<Value, &'static str> {
    let input = json!({"SecretId": "s", "ClientRequestToken": token(number), "SecretString": value, "VersionStages": stages});
    bench.secrets("PutSecretValue", input).await
}

/// Reads the value of the secret `s` with this label.
async fn read(bench: &Bench, stage: &str) -> Result<Value, &'static str> {
    let value = bench.secrets(
        "GetSecretValue",
        json!({"SecretId": "s", "VersionStage": stage}),
    );
    Ok(value.await?["SecretString"].take())
}

async fn describe(bench: &Bench) -> Value {
    bench
        .secrets("DescribeSecret", json!({"SecretId": "s"}))
        .await
        .unwrap()
}

/// Returns the number of stored values of all secrets.
fn stored_values(bench: &Bench) -> usize {
    use crate::records::secrets::SecretValueRecord;
    let table = strongroom_store::Table::SecretValues;
    let values = bench
        .core
        .records
        .list::<SecretValueRecord>(table, &[], None, 1000);
    values.unwrap().records.len()
}
