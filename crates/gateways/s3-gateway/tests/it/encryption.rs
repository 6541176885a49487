use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::s3::admission::Versioning;
use strongroom_crypto::legacy_digest::Md5;

use crate::gateway::TestGateway;
use crate::service::{KEY_ARN, Rule};

const ARN: &str = "aws:s3:arn";

async fn gateway(rule: Rule) -> TestGateway {
    let gateway = TestGateway::new().await;
    let mut state = gateway.service.state();
    state.create_bucket("secret", Versioning::Never, rule);
    drop(state);
    gateway
}

#[tokio::test]
async fn kms_is_called_on_behalf_of_each_caller() {
    let gateway = gateway(Rule::Kms).await;
    let context = [("x-amz-server-side-encryption-context", "e30=")];
    let put = gateway.put("/secret/a", &context, b"content").await;
    for reply in [
        &put,
        &gateway.get("/secret/a", &[("authorization", "bob")]).await,
    ] {
        for (name, value) in [
            ("x-amz-server-side-encryption", Some("aws:kms")),
            ("x-amz-server-side-encryption-aws-kms-key-id", Some(KEY_ARN)),
            ("x-amz-server-side-encryption-bucket-key-enabled", None),
        ] {
            assert_eq!(reply.header(name), value);
        }
    }
    assert_ne!(
        put.header("etag"),
        Some("\"9a0364b9e99bb480dd25e1f0284c8555\"")
    );
    assert_eq!(gateway.get("/secret/a", &[]).await.body, "content");
    // HEAD needs no key.
    gateway.send("HEAD", "/secret/a", &[], "").await;
    let state = gateway.service.state();
    let calls: Vec<_> = state
        .kms_calls
        .iter()
        .map(|(operation, ..)| &**operation)
        .collect();
    assert_eq!(calls, ["GenerateDataKey", "Decrypt", "Decrypt"]);
    let callers: Vec<_> = state
        .kms_calls
        .iter()
        .map(|(_, caller, _)| &**caller)
        .collect();
    assert_eq!(callers, ["alice", "bob", "alice"]);
    for (.., context) in &state.kms_calls {
        assert_eq!(context[ARN], "arn:aws:s3:::secret/a");
        assert_eq!(context["project"], "x");
    }
}

#[tokio::test]
async fn a_bucket_key_is_cached_but_authorized_on_each_request() {
    let gateway = gateway(Rule::BucketKey).await;
    for key in ["a", "b", "c"] {
        let target = format!("/secret/{key}");
        let put = gateway.put(&target, &[], b"content").await;
        let enabled = put.header("x-amz-server-side-encryption-bucket-key-enabled");
        assert_eq!(enabled, Some("true"));
        assert_eq!(gateway.get(&target, &[]).await.body, "content");
    }
    // Another caller does not share the writer's cached key.
    for key in ["a", "b"] {
        let headers = [("authorization", "bob")];
        gateway.get(&format!("/secret/{key}"), &headers).await;
    }
    {
        let state = gateway.service.state();
        let calls: Vec<_> = state
            .kms_calls
            .iter()
            .map(|(operation, ..)| &**operation)
            .collect();
        assert_eq!(calls, ["GenerateDataKey", "Decrypt"]);
        assert_eq!(state.kms_calls[0].2[ARN], "arn:aws:s3:::secret");
        let last = state.admitted.last().unwrap().object.as_ref().unwrap();
        let key = last.bucket_key.as_ref().unwrap();
        assert_eq!(
            (&*key.id, &*key.context[ARN]),
            (KEY_ARN, "arn:aws:s3:::secret")
        );
    }
    gateway
        .service
        .state()
        .denied
        .insert(("alice".to_owned(), "kms"));
    let refused = gateway.send("GET", "/secret/a", &[], "").await;
    assert_eq!(refused.error(), (403, "AccessDenied".to_owned()));
}

#[tokio::test]
async fn kms_errors_are_relayed_and_nothing_is_stored() {
    let gateway = gateway(Rule::Kms).await;
    gateway.put("/secret/old", &[], b"x").await;
    for (exception, status, code) in [
        ("DisabledException", 400, "KMS.DisabledException"),
        ("AccessDeniedException", 403, "AccessDenied"),
    ] {
        gateway.service.state().kms_error = Some((exception, "because"));
        for (method, target) in [("PUT", "/secret/new"), ("GET", "/secret/old")] {
            let refused = gateway.send(method, target, &[], "x").await;
            assert_eq!(refused.error(), (status, code.to_owned()));
            assert_eq!(refused.element("Message").as_deref(), Some("because"));
        }
    }
    gateway.service.state().kms_error = None;
    assert_eq!(
        gateway.send("GET", "/secret/new", &[], "").await.status,
        404
    );
}

#[tokio::test]
async fn sse_kms_requires_a_signature_and_a_secure_transport() {
    let gateway = gateway(Rule::Kms).await;
    gateway.put("/secret/a", &[], b"x").await;
    let empty = || {
        use http_body_util::BodyExt;
        http_body_util::Empty::new()
            .map_err(|never| match never {})
            .boxed_unsync()
    };
    let secure = [("x-strongroom-secure", "true")];
    let anonymous = gateway
        .send_raw("GET", "/secret/a", &secure, empty())
        .await
        .unwrap();
    assert_eq!(anonymous.error(), (400, "InvalidArgument".to_owned()));
    assert!(
        anonymous
            .text()
            .contains("require AWS Signature Version 4.")
    );
    assert_eq!(
        anonymous.element("ArgumentName").as_deref(),
        Some("Authorization")
    );
    let clear = [("authorization", "alice"), ("x-strongroom-secure", "false")];
    let clear = gateway
        .send_raw("GET", "/secret/a", &clear, empty())
        .await
        .unwrap();
    assert!(
        clear
            .text()
            .contains("must be made over a secure connection.")
    );
}

struct Customer {
    key: String,
    md5: String,
}

impl Customer {
    fn new(byte: u8) -> Self {
        let mut md5 = Md5::new();
        md5.update(&[byte; 32]);
        Self {
            key: STANDARD.encode([byte; 32]),
            md5: STANDARD.encode(md5.finish()),
        }
    }

    fn headers(&self) -> [(&str, &str); 3] {
        [
            ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
            ("x-amz-server-side-encryption-customer-key", &self.key),
            ("x-amz-server-side-encryption-customer-key-md5", &self.md5),
        ]
    }
}

#[tokio::test]
async fn sse_c_objects_require_their_key() {
    let gateway = gateway(Rule::Owned).await;
    let (right, wrong) = (Customer::new(1), Customer::new(2));
    let put = gateway.put("/secret/a", &right.headers(), b"content").await;
    let read = gateway.get("/secret/a", &right.headers()).await;
    assert_eq!(read.body, "content");
    for reply in [&put, &read] {
        let md5 = reply.header("x-amz-server-side-encryption-customer-key-md5");
        assert_eq!(md5, Some(&*right.md5));
        assert!(
            reply
                .header("x-amz-server-side-encryption-customer-key")
                .is_none()
        );
        assert!(reply.header("x-amz-server-side-encryption").is_none());
    }
    gateway.put("/secret/plain", &[], b"content").await;
    for (target, headers, status, text) in [
        (
            "/secret/a",
            &[][..],
            400,
            "The object was stored using a form of Server Side Encryption.",
        ),
        (
            "/secret/a",
            &wrong.headers(),
            403,
            "must provide the correct secret key.",
        ),
        (
            "/secret/plain",
            &right.headers(),
            400,
            "are not applicable to this object.",
        ),
    ] {
        let refused = gateway.send("GET", target, headers, "").await;
        assert_eq!(refused.status, status);
        assert!(refused.text().contains(text), "{}", refused.text());
        assert_eq!(
            gateway.send("HEAD", target, headers, "").await.status,
            status
        );
    }
    let [algorithm, key, _] = right.headers();
    let other = [
        algorithm,
        key,
        ("x-amz-server-side-encryption-customer-key-md5", &*wrong.md5),
    ];
    let refused = gateway.send("PUT", "/secret/b", &other, "x").await;
    assert!(
        refused.text().contains("did not match the hash"),
        "{}",
        refused.text()
    );
    let stored = gateway.stored().concat();
    assert!(!stored.windows(32).any(|part| part == [1; 32]));
}

#[tokio::test]
async fn a_copy_uses_the_encryption_of_its_destination() {
    let gateway = gateway(Rule::Kms).await;
    let content = vec![7; 100_000];
    let put = gateway
        .put("/orders/a", &[("content-type", "text/plain")], &content)
        .await;
    let source = ("x-amz-copy-source", "/orders/a");
    let copied = gateway.put("/secret/b%2F%2Fc", &[source], b"").await;
    assert_eq!(
        copied.header("x-amz-server-side-encryption"),
        Some("aws:kms")
    );
    let read = gateway.get("/secret/b//c", &[]).await;
    assert_eq!(
        (&*read.body, read.header("content-type")),
        (&*content, Some("text/plain"))
    );
    assert_ne!(read.header("etag"), put.header("etag"));
    // Copy it back, and then over the original.
    for (target, source) in [("/orders/d", "secret/b//c"), ("/orders/a", "/orders/d")] {
        let headers = [
            ("x-amz-copy-source", source),
            ("x-amz-metadata-directive", "REPLACE"),
            ("x-amz-meta-a", "b"),
        ];
        gateway.put(target, &headers, b"").await;
        let read = gateway.get(target, &[]).await;
        assert_eq!(
            (&*read.body, read.header("x-amz-meta-a")),
            (&*content, Some("b"))
        );
        assert_eq!(read.header("x-amz-server-side-encryption"), Some("AES256"));
    }
    // The copy survives the deletion of its source.
    gateway.send("DELETE", "/secret/b//c", &[], "").await;
    assert_eq!(gateway.get("/orders/a", &[]).await.body, content);
    let idle = gateway.send("PUT", "/orders/a", &[source], "").await;
    assert_eq!(idle.error(), (400, "InvalidRequest".to_owned()));
    let another = [source, ("x-amz-checksum-algorithm", "SHA256")];
    let copied = gateway.put("/orders/e", &another, b"").await;
    assert!(copied.element("ChecksumSHA256").is_some());
    assert_eq!(gateway.get("/orders/e", &[]).await.body, content);
}

#[tokio::test]
async fn only_the_authorized_kms_key_is_used() {
    for rule in [Rule::Kms, Rule::BucketKey] {
        let gateway = gateway(rule).await;
        gateway.put("/secret/old", &[], b"x").await;
        gateway.service.state().alias_target = Some("arn:aws:kms:us-east-1:111122223333:key/2");
        let refused = gateway.send("PUT", "/secret/new", &[], "x").await;
        assert_eq!(refused.error(), (503, "SlowDown".to_owned()), "{rule:?}");
        assert_eq!(
            gateway.send("GET", "/secret/new", &[], "").await.status,
            404
        );
    }
}

#[tokio::test]
async fn a_copy_to_another_key_or_onto_itself_keeps_none_of_the_ciphertext() {
    let content = vec![7; 1 << 20];
    for (source, target, is_shared) in [
        ("/orders/a", "/orders/b", true),
        ("/secret/a", "/secret/b", true),
        ("/orders/a", "/orders/a", false),
        ("/secret/a", "/secret/a", false),
        ("/orders/a", "/secret/a", false),
        ("/secret/a", "/orders/a", false),
    ] {
        let gateway = gateway(Rule::Kms).await;
        gateway.put(source, &[], &content).await;
        let stored = std::fs::read(gateway.largest_file()).unwrap();
        let sample = &stored[stored.len() / 2..][..32];
        let headers = [
            ("x-amz-copy-source", source),
            ("x-amz-metadata-directive", "REPLACE"),
        ];
        gateway.put(target, &headers, b"").await;
        if source != target {
            gateway.send("DELETE", source, &[], "").await;
        }
        assert_eq!(gateway.get(target, &[]).await.body, content);
        let stored = std::fs::read(gateway.largest_file()).unwrap();
        let remains = stored.windows(sample.len()).any(|bytes| bytes == sample);
        assert_eq!(remains, is_shared, "{source} to {target}");
    }
}

#[tokio::test]
async fn a_copy_onto_itself_does_not_reuse_the_bucket_key_of_its_source() {
    let gateway = gateway(Rule::BucketKey).await;
    let targets = ["/secret/a", "/secret/b"];
    for target in targets {
        gateway.put(target, &[], b"content").await;
    }
    for target in targets {
        let headers = [
            ("x-amz-copy-source", target),
            ("x-amz-metadata-directive", "REPLACE"),
        ];
        gateway.put(target, &headers, b"").await;
        assert_eq!(gateway.get(target, &[]).await.body, "content");
    }
    // The originals share one bucket key, and the copies another.
    let state = gateway.service.state();
    let calls: Vec<_> = state
        .kms_calls
        .iter()
        .map(|(operation, ..)| &**operation)
        .collect();
    assert_eq!(calls, ["GenerateDataKey"; 2]);
}
