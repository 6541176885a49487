use std::time::Duration;

use http::{HeaderMap, HeaderValue, Method, Uri};
use serde_json::{Value, json};
use strongroom_aws::s3::Code;
use strongroom_aws::s3::admission::{GenerateOwnedKey, KmsKey, ObjectState, UnwrapOwnedKey};
use strongroom_base::Clock;
use strongroom_core::storage::records::{SessionOf, SessionRecord};

use super::{ACCOUNT, REGION, allow, head, root};
use crate::protocol::{Channel, Peer, Request, answer_alone};
use crate::workbench::Bench;

impl Bench {
    /// Calls KMS with a forward session on the socket of `principal`, and returns the status and
    /// body.
    async fn forwarded(
        &self,
        principal: &str,
        session: &str,
        operation: &str,
        input: &Value,
    ) -> (u16, Value) {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("authorization", format!("Strongroom-Forward {session}")),
            ("content-type", "application/x-amz-json-1.1".to_owned()),
            ("x-amz-target", format!("TrentService.{operation}")),
        ] {
            headers.insert(name, HeaderValue::from_str(&value).unwrap());
        }
        let request = Request {
            method: Method::POST,
            uri: Uri::from_static("/"),
            headers,
            body: input.to_string().into(),
            peer: Peer {
                address: [127, 0, 0, 1].into(),
                channel: Channel::Service(principal.into()),
            },
        };
        let reply = answer_alone(&self.core, &request).await;
        (
            reply.status.as_u16(),
            serde_json::from_slice(&reply.body).unwrap_or_default(),
        )
    }

    async fn add_kms_key(&self) -> String {
        let created = self.call("CreateKey", &json!({})).await.unwrap();
        created["KeyMetadata"]["Arn"].as_str().unwrap().to_owned()
    }
}

const S3: &str = "s3.amazonaws.com";

#[tokio::test]
async fn a_session_has_only_the_callers_current_permissions() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let key = bench.add_kms_key().await;
    let mut through_s3 = allow("kms:*", "*");
    through_s3["Condition"] =
        json!({"StringEquals": {"kms:ViaService": "s3.us-east-1.amazonaws.com"}});
    let dave = bench
        .add_client("dave", &json!([through_s3, allow("s3:*", "*")]))
        .await;
    let admitted = bench
        .admit(&dave, head("GET", "/orders/a", &[]))
        .await
        .unwrap();
    let session = admitted.session.unwrap();
    let input = json!({"KeyId": key, "KeySpec": "AES_256"});
    let (status, created) = bench
        .forwarded(S3, &session, "GenerateDataKey", &input)
        .await;
    assert_eq!(status, 200, "{created}");
    let decrypt = json!({"CiphertextBlob": created["CiphertextBlob"]});
    let (status, _) = bench.forwarded(S3, &session, "Decrypt", &decrypt).await;
    assert_eq!(status, 200);

    for (principal, session, operation, input) in [
        (S3, session.as_str(), "ListKeys", &json!({})),
        (
            S3,
            session.as_str(),
            "ScheduleKeyDeletion",
            &json!({"KeyId": key}),
        ),
        (S3, "0", "GenerateDataKey", &input),
        (
            "rds.amazonaws.com",
            session.as_str(),
            "GenerateDataKey",
            &input,
        ),
    ] {
        let (status, result) = bench.forwarded(principal, session, operation, input).await;
        assert_eq!(status, 400, "{principal} {operation}: {result}");
    }
    bench.delete_user(ACCOUNT, "dave").await;
    let (status, result) = bench
        .forwarded(S3, &session, "GenerateDataKey", &input)
        .await;
    assert_eq!(status, 400, "{result}");
}

#[tokio::test]
async fn a_session_expires_after_five_minutes() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let key = json!({"KeyId": bench.add_kms_key().await});
    let admitted = bench
        .admit(&root(), head("GET", "/orders/a", &[]))
        .await
        .unwrap();
    let session = admitted.session.unwrap();
    for (time, expected) in [(299, 200), (1, 400)] {
        bench.clock.run(Duration::from_secs(time));
        let (status, result) = bench.forwarded(S3, &session, "DescribeKey", &key).await;
        assert_eq!(status, expected, "{result}");
    }
}

#[tokio::test]
async fn a_session_expires_with_its_credentials() {
    let bench = Bench::new().await;
    let key = json!({"KeyId": bench.add_kms_key().await});
    let root = SessionOf::Root(ACCOUNT.parse().unwrap());
    let ends = bench.clock.now().plus(Duration::from_secs(60));
    let caller = bench.caller_of(SessionRecord {
        expires: ends.into(),
        ..bench.session(root, "")
    });
    let regions = vec![REGION.parse().unwrap()];
    let session = bench.core.forwards.begin(&bench.core.env, &caller, regions);
    for (time, expected) in [(59, 200), (1, 400)] {
        bench.clock.run(Duration::from_secs(time));
        let (status, result) = bench.forwarded(S3, &session, "DescribeKey", &key).await;
        assert_eq!(status, expected, "{result}");
    }
}

#[tokio::test]
async fn a_bucket_key_requires_current_kms_permissions() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let key = bench.add_kms_key().await;
    let permissions = json!([allow("s3:*", "*"), allow("kms:GenerateDataKey", "*")]);
    let writer = bench.add_client("writer", &permissions).await;
    let put = || {
        head(
            "PUT",
            "/orders/a",
            &[
                ("x-amz-server-side-encryption", "aws:kms"),
                ("x-amz-server-side-encryption-aws-kms-key-id", &key),
                ("x-amz-server-side-encryption-bucket-key-enabled", "true"),
            ],
        )
    };
    let found = || {
        let context = [("aws:s3:arn".to_owned(), "arn:aws:s3:::orders".to_owned())];
        Some(ObjectState {
            has_unknown_tags: false,
            tags: Vec::new(),
            bucket_key: Some(KmsKey {
                id: key.clone(),
                context: context.into(),
            }),
        })
    };
    assert!(bench.admit(&writer, put()).await.is_ok());
    let get = head("GET", "/orders/a", &[]);
    let error = bench
        .admit_found(&writer, get.clone(), found())
        .await
        .unwrap_err();
    assert_eq!(error.code, Code::AccessDenied);
    assert!(
        error
            .message
            .contains("kms:Decrypt on resource: arn:aws:kms:"),
        "{error:?}"
    );
    assert!(
        bench
            .admit_found(&root(), get.clone(), found())
            .await
            .is_ok()
    );

    bench
        .call("DisableKey", &json!({"KeyId": key}))
        .await
        .unwrap();
    let disabled = (
        "KMS.DisabledException".to_owned(),
        format!("{key} is disabled."),
    );
    for result in [
        bench.admit(&root(), put()).await,
        bench.admit_found(&root(), get, found()).await,
    ] {
        let error = result.unwrap_err();
        assert_eq!((error.name(), error.message), disabled);
    }
}

#[tokio::test]
async fn sse_s3_keys_are_bound_to_their_bucket_and_survive_domain_key_rotation() {
    let bench = Bench::new().await;
    let generate = GenerateOwnedKey {
        bucket: "0f".to_owned(),
    };
    let created = bench.message(&generate).await.unwrap();
    let open = |bucket: &str| UnwrapOwnedKey {
        bucket: bucket.to_owned(),
        sealed: created.sealed.clone(),
    };
    assert_eq!(created.plaintext.len(), 44);
    bench.replace_domain_key().await;
    let opened = bench.message(&open("0f")).await.unwrap();
    assert_eq!(opened.plaintext, created.plaintext);
    let refused = bench.message(&open("f0")).await.err();
    assert_eq!(refused.map(|error| error.code), Some(Code::AccessDenied));
    // The key that S3 itself owns is not among the account's KMS keys.
    let keys = bench.call("ListKeys", &json!({})).await.unwrap();
    assert_eq!(keys["Keys"], json!([]));
}
