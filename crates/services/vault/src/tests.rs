mod full_paths;
mod kv;
mod logins;
mod mounts;
mod protection;
mod retired_versions;
mod signing_versions;
mod soft_deletion;
mod transit;

use http::{HeaderMap, Method, Uri};
use serde_json::{Value, json};
use strongroom_aws::sigv4::{BearerScope, BearerToken};
use strongroom_core::call::Source;
use strongroom_service_iam as iam;
use strongroom_workbench::causes::CAUSES;

use crate::{Error, Logins, Request, answer, refuse};

strongroom_workbench::bench!(
    strongroom_service_secretsmanager::DEFINITION,
    strongroom_service_iam::DEFINITION,
    strongroom_service_iam::sts::DEFINITION,
    strongroom_service_kms::DEFINITION
);

const REQUEST_ID: &str = "00000000-0000-4000-8000-000000000000";

/// The client of a user called `app`.
struct Program {
    bench: Bench,
    access_key_id: String,
    token: String,
}

impl Program {
    /// Returns a client that is allowed `action`.
    async fn new(action: &str) -> Self {
        Self::with_scope(action, BearerScope::Full).await
    }

    async fn with_scope(action: &str, scope: BearerScope) -> Self {
        let bench = Bench::new().await;
        let statement = json!({"Effect": "Allow", "Action": action, "Resource": "*"});
        bench.user_with("app", statement).await;
        let (root, input) = (bench.root(), [("UserName", "app")]);
        let key = bench.query_with(&root, &iam::SERVICE, "CreateAccessKey", &input);
        let key = key.await.unwrap();
        let (id, secret) = (key.one("AccessKeyId"), key.one("SecretAccessKey"));
        let region = "us-east-1".parse().unwrap();
        let token = BearerToken::issue(scope, id, secret.as_bytes(), &region).encode();
        Self {
            bench,
            access_key_id: id.to_owned(),
            token: token.expose().clone(),
        }
    }

    /// Returns the status and the body of the response.
    async fn exchange(&self, line: &str, body: Value) -> (u16, Value) {
        let (method, path) = line.split_once(' ').unwrap();
        let method: Method = method.parse().unwrap();
        let uri: Uri = format!("/v1/{path}").parse().unwrap();
        let mut headers = HeaderMap::new();
        headers.insert("x-vault-token", self.token.parse().unwrap());
        let body = body.to_string();
        let logins = Logins::default();
        let request = Request {
            logins: &logins,
            id: REQUEST_ID,
            method: &method,
            uri: &uri,
            headers: &headers,
            body: body.as_bytes(),
            source: Source {
                address: [127, 0, 0, 1].into(),
                user_agent: String::new(),
                is_secure: false,
                tls: None,
                via: None,
                condition_keys: Vec::new(),
            },
        };
        let result = Box::pin(answer(&self.bench.core, request)).await;
        let response = result.unwrap_or_else(|error| refuse(&error, &method, &uri, REQUEST_ID));
        let body = match response.body.as_slice() {
            [] => json!({}),
            body => serde_json::from_slice(body).unwrap(),
        };
        (response.status.as_u16(), body)
    }

    /// Returns the `data` of the response, or the status of an error.
    async fn send(&self, line: &str, body: Value) -> Result<Value, u16> {
        match self.exchange(line, body).await {
            (200 | 204, mut body) => Ok(body["data"].take()),
            (status, _) => Err(status),
        }
    }

    async fn get(&self, path: &str) -> Result<Value, u16> {
        self.send(&format!("GET {path}"), Value::Null).await
    }

    async fn post(&self, path: &str, body: Value) -> Result<Value, u16> {
        self.send(&format!("POST {path}"), body).await
    }
}

#[test]
fn internal_errors_name_their_cause() {
    for (cause, words) in CAUSES {
        let response = Error::from(*cause).response("1");
        let body = String::from_utf8(response.body).unwrap();
        assert_eq!(response.status, 500);
        assert!(body.contains(words), "{body}");
    }
}
