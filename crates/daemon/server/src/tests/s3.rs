//! Tests the service through the gateway's messages, with requests signed as clients sign them.

use std::borrow::Cow;

use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};
use serde_json::{Value, json};
use strongroom_aws::s3::Error;
use strongroom_aws::s3::admission::{
    Admit, AdmitAll, Admitted, BucketRequest, BucketResponse, Details, Head, Message, ObjectState,
};
use strongroom_aws::sigv4::{self, Credentials};
use strongroom_base::{Clock, hex};
use strongroom_core::storage::records::{InlinePolicyRecord, PoliciesRecord};
use strongroom_crypto::digest::sha256;
use strongroom_service_iam as iam;
use strongroom_service_s3::messages::handle;
use strongroom_workbench::people;

use crate::workbench::Bench;

mod audit;
mod buckets;
mod counts;
mod keys;
mod objects;
mod signatures;

const ACCOUNT: &str = "000000000000";
const OTHER: &str = "111122223333";
const REGION: &str = "us-east-1";

/// A client's credentials and signing Region.
#[derive(Clone, Debug)]
struct Client {
    access_key_id: String,
    secret: String,
    region: &'static str,
}

/// The root user of the account that owns the test buckets.
fn root() -> Client {
    client("test", "test")
}

/// The root user of another account.
fn other_root() -> Client {
    client(OTHER, "test")
}

fn client(access_key_id: &str, secret: &str) -> Client {
    Client {
        access_key_id: access_key_id.to_owned(),
        secret: secret.to_owned(),
        region: REGION,
    }
}

fn allow(actions: impl Into<Value>, resource: &str) -> Value {
    json!({"Effect": "Allow", "Action": actions.into(), "Resource": resource})
}

fn deny(actions: impl Into<Value>, resource: &str) -> Value {
    json!({"Effect": "Deny", "Action": actions.into(), "Resource": resource})
}

fn to(principal: &str, mut statement: Value) -> Value {
    statement["Principal"] = json!({"AWS": principal});
    statement
}

fn policy(statements: &Value) -> String {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

/// Returns an unsigned request.
fn head(method: &str, target: &str, headers: &[(&str, &str)]) -> Head {
    let text = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let mut headers: Vec<_> = headers.iter().map(text).collect();
    headers.push(("host".to_owned(), "127.0.0.1".to_owned()));
    Head {
        method: method.to_owned(),
        target: target.to_owned(),
        headers,
        peer: [203, 0, 113, 7].into(),
        is_secure: true,
        is_trusted_loopback: false,
        tls_version: None,
        form: None,
        host_bucket: None,
    }
}

impl Client {
    /// Signs `head` as SDKs do, at the bench's time.
    fn signed(&self, bench: &Bench, head: Head, body: &[u8]) -> Head {
        let digest = sha256(&[body]);
        let mut headers = HeaderMap::new();
        for (name, value) in &head.headers {
            let name: HeaderName = name.parse().unwrap();
            headers.insert(name, HeaderValue::from_str(value).unwrap());
        }
        let declared = HeaderValue::from_str(&hex::encode(&digest)).unwrap();
        headers.entry("x-amz-content-sha256").or_insert(declared);
        let credentials = Credentials {
            access_key_id: &self.access_key_id,
            secret_access_key: self.secret.as_bytes(),
            session_token: None,
        };
        let method: Method = head.method.parse().unwrap();
        let uri: Uri = head.target.parse().unwrap();
        let (scope, now) = ((self.region, "s3"), bench.clock.now().seconds());
        let signing = &mut headers;
        sigv4::sign(&method, &uri, signing, digest, &credentials, scope, now).unwrap();
        let text = |value: &HeaderValue| value.to_str().unwrap().to_owned();
        let headers = headers.iter();
        Head {
            headers: headers
                .map(|(name, value)| (name.to_string(), text(value)))
                .collect(),
            ..head
        }
    }
}

impl Bench {
    /// Sends a message as the gateway does.
    async fn message<M: Message>(&self, message: &M) -> Result<M::Reply, Error> {
        let body = serde_json::to_vec(message).unwrap();
        let (status, body) = handle(&self.core, (M::PATH, &http::HeaderMap::new()), &body).await;
        if status.is_success() {
            return Ok(serde_json::from_slice(&body).unwrap());
        }
        let error: Error = serde_json::from_slice(&body).unwrap();
        assert_eq!(error.code.status(), status.as_u16());
        Err(error)
    }

    /// Sends a batch of one admission request.
    async fn admit_one(&self, admission: Admit<'static>) -> Result<Admitted, Error> {
        let mut results = self.message(&AdmitAll(vec![admission])).await?;
        assert_eq!(results.len(), 1);
        results.remove(0)
    }

    /// Sends a bucket operation.
    async fn execute(
        &self,
        who: &Client,
        method: &str,
        target: &str,
        body: &str,
    ) -> BucketResponse {
        self.execute_with(who, head(method, target, &[]), body)
            .await
    }

    async fn execute_with(&self, who: &Client, head: Head, body: &str) -> BucketResponse {
        let message = BucketRequest {
            head: who.signed(self, head, body.as_bytes()),
            body: body.as_bytes().to_vec(),
        };
        self.message(&message).await.unwrap()
    }

    /// Creates a bucket that [`root`] owns.
    async fn create_bucket(&self, name: &str) {
        let created = self.execute(&root(), "PUT", &format!("/{name}"), "").await;
        assert_eq!(created.status, 200, "{}", created.body);
    }

    /// Removes the bucket's public access block and sets its policy.
    async fn open_bucket(&self, name: &str, statements: &Value) {
        let block = format!("/{name}?publicAccessBlock");
        let deleted = self.execute(&root(), "DELETE", &block, "").await;
        assert_eq!(deleted.status, 204, "{}", deleted.body);
        let put = format!("/{name}?policy");
        let put = self
            .execute(&root(), "PUT", &put, &policy(statements))
            .await;
        assert_eq!(put.status, 204, "{}", put.body);
    }

    /// Requests admission for `head` without signing it.
    async fn admit_sent(&self, head: Head) -> Result<Admitted, Error> {
        let admission = Admit {
            head: Cow::Owned(head),
            object: None,
            request_id: "1".into(),
            details: Details::None,
        };
        self.admit_one(admission).await
    }

    /// Signs `head` as `who` and requests admission.
    async fn admit(&self, who: &Client, head: Head) -> Result<Admitted, Error> {
        self.admit_found(who, head, None).await
    }

    async fn admit_found(
        &self,
        who: &Client,
        head: Head,
        object: Option<ObjectState>,
    ) -> Result<Admitted, Error> {
        let admission = Admit {
            head: Cow::Owned(who.signed(self, head, b"")),
            object,
            request_id: "1".into(),
            details: Details::None,
        };
        self.admit_one(admission).await
    }

    /// Creates a user with an inline policy and an access key.
    async fn add_client(&self, name: &str, statements: &Value) -> Client {
        let policies = PoliciesRecord {
            inline: vec![InlinePolicyRecord {
                name: "inline".to_owned(),
                document: policy(statements),
            }],
            ..PoliciesRecord::default()
        };
        let entity = self.entity(ACCOUNT, "/", name, "AIDA");
        self.store(&people::user(entity, policies)).await;
        let named = [("UserName", name)];
        let root = self.root();
        let created = self
            .query_with(&root, &iam::SERVICE, "CreateAccessKey", &named)
            .await;
        let created = created.unwrap();
        client(created.one("AccessKeyId"), created.one("SecretAccessKey"))
    }
}

/// The service's operation table must agree with the routing table.
#[test]
fn both_tables_have_the_same_operations_and_actions() {
    use strongroom_aws::s3::operation::{Executor, ROUTES};
    let mut routes: Vec<_> = ROUTES
        .iter()
        .filter(|route| route.executor == Executor::Service)
        .collect();
    routes.sort_by_key(|route| route.operation.name());
    assert_eq!(routes.len(), strongroom_service_s3::OPERATIONS.len());
    for (route, served) in routes.iter().zip(strongroom_service_s3::OPERATIONS) {
        assert_eq!(route.operation.name(), served.op.name);
        assert_eq!(
            served.op.actions.first(),
            Some(&route.action),
            "{}",
            served.op.name
        );
    }
}
