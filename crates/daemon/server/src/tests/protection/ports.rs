//! Valid calls of the S3 and KMIP gateways against a protected key. Neither protocol can name a KMS
//! key as the subject of a change, so the tests send KMS calls to the gateways' sockets, and destroy
//! the data that the protocols keep under the key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, Method, Uri};
use serde_json::{Value, json};
use strongroom_aws::kmip::{self, Scalar};
use strongroom_aws::s3;
use strongroom_aws::sigv4::{self, Credentials};
use strongroom_aws::text::auth::NOT_FORWARDED;
use strongroom_core::identity::Caller;
use strongroom_crypto::digest::sha256;
use strongroom_workbench::DAY;

use super::catalog::{GUARDED, case, substance};
use super::{HOME, ROOT, awaited, protected_key, send, send_as, with_approvers};
use crate::protocol::{Channel, Peer, Request, answer_alone};
use crate::workbench::Bench;

const NOT_KMIP: &str = "serves only the calls of KMIP clients";

/// Sends a KMS call to the socket of `principal`. Without an `authorization`, the root signs it.
/// Returns the message of a refusal.
async fn call_on_socket(
    bench: &Bench,
    (principal, authorization): (&str, Option<&str>),
    operation: &str,
    input: &Value,
) -> Result<(), String> {
    let (method, uri, body) = (Method::POST, Uri::from_static("/"), input.to_string());
    let (mut headers, target) = (HeaderMap::new(), format!("TrentService.{operation}"));
    for (name, value) in [
        ("host", "127.0.0.1"),
        ("content-type", "application/x-amz-json-1.1"),
        ("x-amz-target", target.as_str()),
    ] {
        headers.insert(name, value.parse().unwrap());
    }
    if let Some(authorization) = authorization {
        headers.insert("authorization", authorization.parse().unwrap());
    } else {
        let root = Credentials {
            access_key_id: "test",
            secret_access_key: b"test",
            session_token: None,
        };
        let (digest, scope) = (sha256(&[body.as_bytes()]), (HOME, "kms"));
        let now = bench.core.env.clock.now().seconds();
        sigv4::sign(&method, &uri, &mut headers, digest, &root, scope, now).unwrap();
    }
    let request = Request {
        method,
        uri,
        headers,
        body: body.into(),
        peer: Peer {
            address: [127, 0, 0, 1].into(),
            channel: Channel::Service(principal.into()),
        },
    };
    let reply = Box::pin(answer_alone(&bench.core, &request)).await;
    match reply.status.is_success() {
        true => Ok(()),
        false => Err(String::from_utf8(reply.body).unwrap()),
    }
}

#[tokio::test]
async fn the_socket_of_a_gateway_refuses_a_guarded_call_or_demands_its_approval() {
    let bench = with_approvers().await;
    let (core, root) = (&bench.core, bench.root());
    let regions = vec![HOME.parse().unwrap()];
    let session = core.forwards.begin(&core.env, &root, regions);
    let session = format!("Strongroom-Forward {session}");
    let kmip_socket = kmip::socket_principal(root.account);
    let kmip_client = kmip::Client {
        fingerprint: [0; 32],
        region: HOME.parse().unwrap(),
        address: [127, 0, 0, 1].into(),
    };
    let kmip_client = kmip_client.authorization();
    for operation in GUARDED {
        let Some(name) = operation.strip_prefix("kms:") else {
            continue;
        };
        let (_, input) = case(&bench, operation).await;
        let call = async |sender| call_on_socket(&bench, sender, name, &input).await;
        let refusal = call((s3::PRINCIPAL, None)).await.unwrap_err();
        bench.approve(&refusal).await;
        // These senders cannot even use an approval.
        for (socket, authorization, reason) in [
            (s3::PRINCIPAL, Some(session.as_str()), NOT_FORWARDED),
            (kmip_socket.as_str(), Some(kmip_client.as_str()), NOT_KMIP),
            (kmip_socket.as_str(), None, NOT_KMIP),
        ] {
            let refusal = call((socket, authorization)).await.unwrap_err();
            assert!(refusal.contains(reason), "{name}: {refusal}");
        }
        call((s3::PRINCIPAL, None)).await.unwrap();
    }
}

/// Checks that each call succeeds and takes nothing from `key`, whose deletion still needs approval.
async fn check_harmless(bench: &Bench, key: &str, calls: &[(&Caller, &str, Value)]) {
    let before = substance(bench, key).await;
    for (caller, operation, input) in calls {
        let result = send_as(bench, caller, operation, input).await;
        assert!(result.is_ok(), "{operation}: {result:?}");
        assert_eq!(substance(bench, key).await, before, "{operation}");
    }
    bench.run(DAY * 31).await;
    assert_eq!(substance(bench, key).await, before);
    awaited(send(bench, "kms:ScheduleKeyDeletion", &json!({"KeyId": key})).await);
}

#[tokio::test]
async fn destroying_a_bucket_or_changing_its_policy_takes_nothing_from_its_key() {
    let bench = with_approvers().await;
    let (key, root) = (protected_key(&bench).await, bench.root());
    let default = json!({"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": key});
    let rules = json!({"Rules": [{"ApplyServerSideEncryptionByDefault": default}]});
    let encryption = json!({"Bucket": "orders", "ServerSideEncryptionConfiguration": rules});
    let denial = json!({
        "Effect": "Deny", "Principal": {"AWS": ROOT}, "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::orders/*",
    });
    let policy = json!({"Version": "2012-10-17", "Statement": [denial]}).to_string();
    let bucket = json!({"Bucket": "orders"});
    let calls = [
        ("s3:CreateBucket", bucket.clone()),
        ("s3:PutBucketEncryption", encryption.clone()),
        (
            "s3:PutBucketPolicy",
            json!({"Bucket": "orders", "Policy": policy}),
        ),
        ("s3:DeleteBucketPolicy", bucket.clone()),
        ("s3:DeleteBucketEncryption", bucket.clone()),
        ("s3:PutBucketEncryption", encryption),
        ("s3:DeleteBucket", bucket),
    ];
    let calls = calls.map(|(operation, input)| (&root, operation, input));
    check_harmless(&bench, &key, &calls).await;
}

#[tokio::test]
async fn destroying_kmip_objects_takes_nothing_from_their_key() {
    let bench = with_approvers().await;
    let (key, root) = (protected_key(&bench).await, bench.root());
    let everything = json!({"Effect": "Allow", "Action": "*", "Resource": "*"});
    let mut client = bench.user_with("database", everything).await;
    client.access_key_id = "X509-1".to_owned();
    let space = json!({"Space": "database", "KeyId": key});
    send(&bench, "kmip:UpdateSpace", &space).await.unwrap();

    let attribute = |name: &str, value: Scalar| {
        let encoded = minicbor::to_vec(kmip::Value::from(value)).unwrap();
        json!({"Name": name, "Value": STANDARD.encode(encoded)})
    };
    let aes_256 = json!({"ObjectType": 2, "Attributes": [
        attribute("Cryptographic Algorithm", Scalar::Enumeration(3)),
        attribute("Cryptographic Length", Scalar::Integer(256)),
    ]});
    let created = send_as(&bench, &client, "kmip:Create", &aes_256).await;
    let named = created.unwrap();
    let id = named["UniqueIdentifier"].as_str().unwrap();
    let reference = json!({"Object": format!("database/{id}")});
    let compromise = json!({"UniqueIdentifier": id, "ReasonCode": 2});
    let calls = [
        (&client, "kmip:Activate", named.clone()),
        (&client, "kmip:Revoke", compromise),
        (&client, "kmip:Destroy", named.clone()),
        (&root, "kmip:RestoreObject", reference.clone()),
        (&root, "kmip:DestroyObject", reference),
    ];
    check_harmless(&bench, &key, &calls).await;

    // The KMS key is no object of the protocol.
    for id in [key.as_str(), key.rsplit('/').next().unwrap()] {
        let named = json!({"UniqueIdentifier": id});
        let refusal = send_as(&bench, &client, "kmip:Destroy", &named).await;
        assert_eq!(refusal.unwrap_err().exception.name(), "ItemNotFound");
    }
}
