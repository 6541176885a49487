use std::time::Duration;

use strongroom_aws::s3::admission::Versioning;
use strongroom_s3_gateway::checksum::{Algorithm, Hasher};

use crate::gateway::{Reply, TestGateway};
use crate::service::Rule;

const PART: usize = 5 << 20;
/// Longer than the gateway stays silent.
const SLOW: Duration = Duration::from_secs(12);

async fn begin(gateway: &TestGateway, target: &str, headers: &[(&str, &str)]) -> String {
    let started = gateway
        .send("POST", &format!("{target}?uploads"), headers, "")
        .await;
    assert_eq!(started.status, 200, "{}", started.text());
    started.element("UploadId").unwrap()
}

fn document(parts: &[(u32, &str)]) -> String {
    let parts = parts.iter().map(|(number, etag)| {
        format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
    });
    let parts: String = parts.collect();
    format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>")
}

async fn complete(gateway: &TestGateway, target: &str, id: &str, parts: &[(u32, &str)]) -> Reply {
    let target = format!("{target}?uploadId={id}");
    gateway.send("POST", &target, &[], document(parts)).await
}

fn part(number: u8, length: usize) -> Vec<u8> {
    (0..length)
        .map(|at| (at as u8).wrapping_mul(number))
        .collect()
}

#[tokio::test]
async fn a_multipart_upload_completes_and_can_be_retried() {
    let gateway = TestGateway::new().await;
    gateway
        .service
        .state()
        .create_bucket("secret", Versioning::Never, Rule::Kms);
    for target in ["/orders/big", "/secret/big"] {
        let id = begin(&gateway, target, &[("content-type", "text/plain")]).await;
        let contents = [
            (7_u8, part(7, PART)),
            (2, part(2, PART + 1)),
            (9, part(9, 10)),
        ];
        let mut etags = Vec::new();
        for (number, content) in &contents {
            let target = format!("{target}?partNumber={number}&uploadId={id}");
            // A part that is uploaded again replaces the first one.
            gateway.put(&target, &[], b"first").await;
            let put = gateway.put(&target, &[], content).await;
            etags.push((u32::from(*number), put.header("etag").unwrap().to_owned()));
        }
        etags.sort();
        let parts: Vec<_> = etags
            .iter()
            .map(|(number, etag)| (*number, &**etag))
            .collect();
        let listed = gateway
            .get(&format!("{target}?uploadId={id}&max-parts=2"), &[])
            .await;
        assert_eq!(listed.elements("PartNumber"), ["2", "7"]);
        assert_eq!(listed.element("IsTruncated").as_deref(), Some("true"));
        let uploads = gateway.get(&format!("{}?uploads", &target[..7]), &[]).await;
        assert_eq!(uploads.elements("UploadId"), [&*id]);
        let done = complete(&gateway, target, &id, &parts).await;
        assert_eq!(done.status, 200, "{}", done.text());
        assert!(done.element("ETag").unwrap().ends_with("-3&quot;"));
        let whole = [&*contents[1].1, &contents[0].1, &contents[2].1].concat();
        let read = gateway
            .get(target, &[("x-amz-checksum-mode", "ENABLED")])
            .await;
        assert!(read.body == whole);
        assert_eq!(read.header("content-type"), Some("text/plain"));
        let mut hasher = Hasher::new(Algorithm::Crc64Nvme);
        hasher.update(&whole);
        let checksum = hasher.finish().text();
        assert_eq!(read.header("x-amz-checksum-crc64nvme"), Some(&*checksum));
        let (from, to) = (PART - 3, 2 * PART + 5);
        let range = format!("bytes={from}-{}", to - 1);
        assert!(gateway.get(target, &[("range", &range)]).await.body == whole[from..to]);
        let second = gateway.get(&format!("{target}?partNumber=2"), &[]).await;
        assert!(second.body == contents[0].1);
        assert_eq!(second.header("x-amz-mp-parts-count"), Some("3"));
        let size = gateway
            .get(&format!("{}?list-type=2", &target[..7]), &[])
            .await;
        assert_eq!(size.element("Size"), Some(whole.len().to_string()));
        // A retried completion gets the same response while the object exists.
        let again = complete(&gateway, target, &id, &parts).await;
        assert_eq!((again.status, again.text()), (done.status, done.text()));
        let other = complete(&gateway, target, &id, &parts[1..]).await;
        assert_eq!(other.error(), (404, "NoSuchUpload".to_owned()));
        gateway.put(target, &[], b"newer").await;
        let late = complete(&gateway, target, &id, &parts).await;
        assert_eq!(late.error(), (404, "NoSuchUpload".to_owned()));
    }
}

#[tokio::test]
async fn an_invalid_completion_leaves_the_upload_usable() {
    let gateway = TestGateway::new().await;
    let id = begin(&gateway, "/orders/a", &[]).await;
    let mut etags = Vec::new();
    for number in 1..=2 {
        let target = format!("/orders/a?partNumber={number}&uploadId={id}");
        let put = gateway.put(&target, &[], b"short").await;
        etags.push(put.header("etag").unwrap().to_owned());
    }
    let (one, two) = (&*etags[0], &*etags[1]);
    for (parts, code) in [
        (&[(2, two), (1, one)][..], "InvalidPartOrder"),
        (&[(1, "\"other\"")], "InvalidPart"),
        (&[(1, one), (3, two)], "InvalidPart"),
        (&[(1, one), (2, two)], "EntityTooSmall"),
        (&[], "MalformedXML"),
    ] {
        let refused = complete(&gateway, "/orders/a", &id, parts).await;
        assert_eq!(refused.error(), (400, code.to_owned()));
    }
    for (query, status) in [
        ("partNumber=0", 400),
        ("partNumber=10001", 400),
        ("partNumber=x", 400),
    ] {
        let target = format!("/orders/a?{query}&uploadId={id}");
        assert_eq!(gateway.send("PUT", &target, &[], "x").await.status, status);
    }
    let done = complete(&gateway, "/orders/a", &id, &[(2, two)]).await;
    assert_eq!(done.status, 200, "{}", done.text());
    assert_eq!(gateway.get("/orders/a", &[]).await.body, "short");
}

#[tokio::test]
async fn an_aborted_upload_is_gone() {
    let gateway = TestGateway::new().await;
    let id = begin(&gateway, "/orders/a", &[]).await;
    let target = format!("/orders/a?partNumber=1&uploadId={id}");
    gateway.put(&target, &[], &vec![1; 100_000]).await;
    let abort = format!("/orders/a?uploadId={id}");
    assert_eq!(gateway.send("DELETE", &abort, &[], "").await.status, 204);
    for (method, target) in [("DELETE", &abort), ("PUT", &target), ("GET", &abort)] {
        let gone = gateway.send(method, target, &[], "").await;
        assert_eq!(gone.error(), (404, "NoSuchUpload".to_owned()), "{method}");
    }
}

#[tokio::test]
async fn parts_are_copied_and_checksums_chosen() {
    let gateway = TestGateway::new().await;
    let content = part(3, 200_000);
    gateway.put("/orders/source", &[], &content).await;
    let headers = [("x-amz-checksum-algorithm", "CRC32")];
    let id = begin(&gateway, "/orders/a", &headers).await;
    let target = format!("/orders/a?partNumber=1&uploadId={id}");
    let headers = [
        ("x-amz-copy-source", "orders/source"),
        ("x-amz-copy-source-range", "bytes=65000-165000"),
    ];
    let copied = gateway.put(&target, &headers, b"").await;
    let etag = copied.element("ETag").unwrap();
    assert!(copied.element("ChecksumCRC32").is_some());
    let mismatch = [("x-amz-checksum-sha1", "2jmj7l5rSw0yVb/vlWAYkK/YBwk=")];
    let refused = gateway.send("PUT", &target, &mismatch, "x").await;
    assert!(
        refused
            .text()
            .contains("expected checksum Type: crc32, actual checksum Type: sha1")
    );
    let done = complete(&gateway, "/orders/a", &id, &[(1, &etag)]).await;
    assert_eq!(done.element("ChecksumType").as_deref(), Some("COMPOSITE"));
    let read = gateway
        .get("/orders/a", &[("x-amz-checksum-mode", "ENABLED")])
        .await;
    assert!(read.body == content[65_000..=165_000]);
    assert!(read.header("x-amz-checksum-crc32").unwrap().ends_with("-1"));
    let expected = [(
        "x-amz-object-attributes",
        "ETag,ObjectParts,ObjectSize,Checksum",
    )];
    let attributes = gateway.get("/orders/a?attributes", &expected).await;
    for (name, value) in [
        ("PartsCount", "1"),
        ("ObjectSize", "100001"),
        ("Size", "100001"),
    ] {
        assert_eq!(attributes.element(name).as_deref(), Some(value));
    }
}

#[tokio::test]
async fn slow_copies_and_completions_begin_their_responses_early() {
    let gateway = TestGateway::new().await;
    gateway
        .service
        .state()
        .create_bucket("kept", Versioning::Enabled, Rule::Kms);
    let original = gateway.put("/kept/source", &[], b"text").await;
    let (copied, completed) = (
        begin(&gateway, "/orders/part", &[]).await,
        begin(&gateway, "/kept/whole", &[]).await,
    );
    let part = gateway
        .put(
            &format!("/kept/whole?partNumber=1&uploadId={completed}"),
            &[],
            b"text",
        )
        .await;
    let parts = [(1, part.header("etag").unwrap())];

    gateway.service.state().audit_delay = Some(SLOW);
    let source = ("x-amz-copy-source", "kept/source");
    let (reusing, rewriting) = ([source], [source, ("x-amz-checksum-algorithm", "SHA256")]);
    let part_target = format!("/orders/part?partNumber=1&uploadId={copied}");
    let (reused, rewritten, part, whole, refused) = tokio::join!(
        gateway.put("/orders/reused", &reusing, b""),
        gateway.put("/kept/rewritten", &rewriting, b""),
        gateway.put(&part_target, &reusing, b""),
        complete(&gateway, "/kept/whole", &completed, &parts),
        gateway.send(
            "PUT",
            "/orders/refused",
            &[("x-amz-copy-source", "kept/missing")],
            ""
        ),
    );
    gateway.service.state().audit_delay = None;

    assert_eq!(refused.error(), (404, "NoSuchKey".to_owned()));
    for reply in [&reused, &rewritten, &part, &whole] {
        assert_eq!(reply.header("transfer-encoding"), Some("chunked"));
        assert_eq!(reply.header("x-accel-buffering"), Some("no"));
        assert!(reply.element("ETag").is_some(), "{}", reply.text());
    }
    for copy in [&reused, &rewritten, &part] {
        assert_eq!(
            copy.header("x-amz-copy-source-version-id"),
            original.header("x-amz-version-id")
        );
    }
    for (key, reply) in [("rewritten", &rewritten), ("whole", &whole)] {
        let version = reply.header("x-amz-version-id").unwrap();
        let read = gateway
            .get(&format!("/kept/{key}?versionId={version}"), &[])
            .await;
        assert_eq!(read.text(), "text");
    }
}

#[tokio::test]
async fn a_slow_copy_over_http_1_0_has_a_length() {
    let mut gateway = TestGateway::new().await;
    gateway.put("/orders/source", &[], b"text").await;
    gateway.service.state().audit_delay = Some(SLOW);
    gateway.version = http::Version::HTTP_10;
    let source = [("x-amz-copy-source", "orders/source")];
    let copied = gateway.put("/orders/copy", &source, b"").await;
    let length = copied.body.len().to_string();
    assert_eq!(copied.header("content-length"), Some(length.as_str()));
}
