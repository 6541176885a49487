use strongroom_aws::s3::admission::Versioning;

use crate::gateway::TestGateway;
use crate::service::{KEY_ARN, Rule};

#[tokio::test]
async fn every_version_is_kept_and_listed() {
    let gateway = TestGateway::new().await;
    gateway
        .service
        .state()
        .create_bucket("kept", Versioning::Enabled, Rule::Owned);
    let mut ids = Vec::new();
    for (key, content) in [("a", "1"), ("a", "2"), ("b/c", "3")] {
        let put = gateway
            .put(&format!("/kept/{key}"), &[], content.as_bytes())
            .await;
        ids.push(put.header("x-amz-version-id").unwrap().to_owned());
    }
    let marked = gateway.send("DELETE", "/kept/a", &[], "").await;
    assert_eq!(marked.header("x-amz-delete-marker"), Some("true"));
    let marker = marked.header("x-amz-version-id").unwrap();
    let gone = gateway.send("GET", "/kept/a", &[], "").await;
    assert_eq!(gone.error(), (404, "NoSuchKey".to_owned()));
    assert_eq!(gone.header("x-amz-delete-marker"), Some("true"));
    let first = gateway
        .get(&format!("/kept/a?versionId={}", ids[0]), &[])
        .await;
    assert_eq!(
        (&*first.body, first.header("x-amz-version-id")),
        (&b"1"[..], Some(&*ids[0]))
    );
    let (mut found, mut after) = (Vec::new(), String::new());
    loop {
        let page = gateway
            .get(&format!("/kept?versions&max-keys=1{after}"), &[])
            .await;
        found.extend(page.elements("VersionId"));
        let Some(next) = page.element("NextKeyMarker") else {
            break;
        };
        let version = page.element("NextVersionIdMarker").unwrap();
        after = format!("&key-marker={next}&version-id-marker={version}");
    }
    assert_eq!(found, [marker, &*ids[1], &*ids[0], &*ids[2]]);
    let all = gateway.get("/kept?versions&delimiter=/", &[]).await;
    assert_eq!(all.elements("IsLatest"), ["true", "false", "false"]);
    assert_eq!(all.elements("CommonPrefixes"), ["<Prefix>b/</Prefix>"]);
    let removed = format!("/kept/a?versionId={marker}");
    assert_eq!(gateway.send("DELETE", &removed, &[], "").await.status, 204);
    assert_eq!(gateway.get("/kept/a", &[]).await.body, "2");
    let full = gateway.send("DELETE", "/kept", &[], "").await;
    assert_eq!(full.error(), (409, "BucketNotEmpty".to_owned()));
}

#[tokio::test]
async fn updating_the_encryption_preserves_the_object() {
    let gateway = TestGateway::new().await;
    let content = vec![7; 100_000];
    gateway
        .put("/orders/a", &[("x-amz-meta-a", "b")], &content)
        .await;
    let before = gateway.get("/orders/a", &[]).await;
    let document = format!(
        "<ObjectEncryption><SSE-KMS><KMSKeyArn>{KEY_ARN}</KMSKeyArn></SSE-KMS></ObjectEncryption>"
    );
    let updated = gateway
        .send("PUT", "/orders/a?encryption", &[], document.clone())
        .await;
    assert_eq!(updated.status, 200, "{}", updated.text());
    let after = gateway.get("/orders/a", &[]).await;
    assert!(after.body == content);
    assert_eq!(
        after.header("x-amz-server-side-encryption-aws-kms-key-id"),
        Some(KEY_ARN)
    );
    for name in ["etag", "last-modified", "x-amz-meta-a"] {
        assert_eq!(after.header(name), before.header(name));
    }
    let refused = gateway
        .send("PUT", "/orders/a?encryption", &[], "<ObjectEncryption/>")
        .await;
    assert_eq!(refused.error(), (400, "MalformedXML".to_owned()));
}
