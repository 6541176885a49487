use http_body_util::{BodyExt, Empty};

use crate::gateway::TestGateway;
use crate::service::PEER;

/// Nearly 200 KiB: four frames.
fn content() -> Vec<u8> {
    (0..200_000_u32).map(|at| (at % 251) as u8).collect()
}

#[tokio::test]
async fn an_object_round_trips() {
    let gateway = TestGateway::new().await;
    let headers = [
        ("content-type", "text/plain"),
        ("x-amz-meta-colour", "bl\u{fc}e"),
        ("x-amz-tagging", "a=b&c=d"),
        ("content-encoding", "aws-chunked,gzip"),
    ];
    for (key, content) in [
        ("small", b"hello".to_vec()),
        ("empty", Vec::new()),
        ("big", content()),
    ] {
        let target = format!("/orders/{key}");
        let put = gateway.put(&target, &headers, &content).await;
        let md5 = {
            let mut md5 = strongroom_crypto::legacy_digest::Md5::new();
            md5.update(&content);
            format!("\"{}\"", strongroom_base::hex::encode(&md5.finish()))
        };
        assert_eq!(put.header("etag"), Some(&*md5));
        assert_eq!(put.header("x-amz-server-side-encryption"), Some("AES256"));
        assert!(put.header("x-amz-checksum-crc64nvme").is_some());
        for method in ["GET", "HEAD"] {
            let read = gateway.send(method, &target, &[], "").await;
            assert_eq!(read.status, 200);
            let body = if method == "GET" { &*content } else { b"" };
            assert_eq!(read.body, body, "{method} {key}");
            for (name, value) in [
                ("etag", &*md5),
                ("content-length", &content.len().to_string()),
                ("content-type", "text/plain"),
                ("content-encoding", "gzip"),
                ("accept-ranges", "bytes"),
                ("x-amz-tagging-count", "2"),
                ("x-amz-server-side-encryption", "AES256"),
            ] {
                assert_eq!(read.header(name), Some(value), "{method} {key}");
            }
            let colour = read.headers["x-amz-meta-colour"].as_bytes();
            assert_eq!(colour, "bl\u{fc}e".as_bytes());
            assert!(read.header("x-amz-version-id").is_none());
            assert!(read.header("x-amz-checksum-crc64nvme").is_none());
        }
    }
    let seen = gateway.service.state().admitted.pop().unwrap().head;
    assert_eq!((seen.peer, seen.is_secure), (PEER, true));
}

#[tokio::test]
async fn no_plaintext_is_stored() {
    let gateway = TestGateway::new().await;
    let content = b"not for the disk".repeat(10_000);
    gateway.put("/orders/a", &[], &content).await;
    gateway.put("/orders/b", &[], b"not for the disk").await;
    let stored = gateway.stored();
    assert!(stored.iter().any(|file| file.len() > content.len()));
    for file in stored {
        let found = file.windows(16).any(|part| part == b"not for the disk");
        assert!(!found);
    }
}

/// This covers the path from the disk to the client; `object::tests` covers the format itself.
#[tokio::test]
async fn modified_or_truncated_files_are_never_served() {
    let gateway = TestGateway::new().await;
    let content = content();
    gateway.put("/orders/a", &[], &content).await;
    let path = gateway.largest_file();
    let stored = std::fs::read(&path).unwrap();
    assert!(stored.len() > content.len());
    let read = async || {
        let headers = [("authorization", "alice"), ("x-strongroom-secure", "true")];
        let nothing = Empty::new().map_err(|never| match never {});
        let reply = gateway.send_raw("GET", "/orders/a", &headers, nothing.boxed_unsync());
        reply.await.filter(|reply| reply.status == 200)
    };
    assert!(read().await.unwrap().body == content);
    let ends = [0, 31, 32, 65_583, 65_584, stored.len() - 1];
    for offset in (0..stored.len()).step_by(4_999).chain(ends) {
        let mut changed = stored.clone();
        changed[offset] ^= 1;
        std::fs::write(&path, &changed).unwrap();
        assert!(read().await.is_none(), "{offset}");
        std::fs::write(&path, &stored[..offset]).unwrap();
        assert!(read().await.is_none(), "{offset}");
    }
    std::fs::write(&path, &stored).unwrap();
    assert!(read().await.unwrap().body == content);
}

#[tokio::test]
async fn ranges_and_preconditions_are_honoured() {
    let gateway = TestGateway::new().await;
    let content = content();
    let put = gateway.put("/orders/a", &[], &content).await;
    let etag = put.header("etag").unwrap();
    for (range, from, to) in [
        ("bytes=0-0", 0, 1),
        ("bytes=65535-65536", 65_535, 65_537),
        ("bytes=150000-", 150_000, 200_000),
        ("bytes=-7", 199_993, 200_000),
    ] {
        let headers = [("range", range), ("x-amz-checksum-mode", "ENABLED")];
        let read = gateway.get("/orders/a", &headers).await;
        assert_eq!(read.status, 206);
        assert_eq!(read.body, &content[from..to], "{range}");
        let content_range = format!("bytes {from}-{}/200000", to - 1);
        assert_eq!(read.header("content-range"), Some(&*content_range));
        assert!(read.header("x-amz-checksum-crc64nvme").is_none());
    }
    let whole = gateway
        .get("/orders/a", &[("x-amz-checksum-mode", "ENABLED")])
        .await;
    let checksum = whole.header("x-amz-checksum-crc64nvme");
    assert_eq!(checksum, put.header("x-amz-checksum-crc64nvme"));
    assert_eq!(whole.header("x-amz-checksum-type"), Some("FULL_OBJECT"));
    for (name, value, status) in [
        ("range", "bytes=200000-", 416),
        ("if-match", "\"other\"", 412),
        ("if-match", etag, 200),
        ("if-none-match", etag, 304),
        ("if-none-match", "\"other\"", 200),
        ("if-modified-since", "Fri, 01 Jan 2100 00:00:00 GMT", 304),
        ("if-unmodified-since", "Thu, 01 Jan 1970 00:00:00 GMT", 412),
    ] {
        let read = gateway.send("GET", "/orders/a", &[(name, value)], "").await;
        assert_eq!(read.status, status, "{name}: {value}");
    }
    for (name, value, code) in [
        ("if-none-match", "*", "PreconditionFailed"),
        ("if-match", "\"other\"", "PreconditionFailed"),
    ] {
        let refused = gateway
            .send("PUT", "/orders/a", &[(name, value)], "b")
            .await;
        assert_eq!(refused.error(), (412, code.to_owned()));
    }
    gateway.put("/orders/a", &[("if-match", etag)], b"b").await;
    gateway
        .put("/orders/new", &[("if-none-match", "*")], b"b")
        .await;
    let refused = gateway
        .send("PUT", "/orders/absent", &[("if-match", etag)], "b")
        .await;
    assert_eq!(refused.error(), (404, "NoSuchKey".to_owned()));
}

#[tokio::test]
async fn keys_are_never_treated_as_paths() {
    let gateway = TestGateway::new().await;
    let names = [
        "a/../b",
        "a//b",
        "dir/",
        "/",
        "..",
        ".",
        "../../etc/passwd",
        "\u{1}\n\r\t",
        "<b>&amp;\"'",
        "ä€𝄞",
        "a+b c%20d",
        "\u{fffe}",
    ];
    let encode = |name: &str| {
        let mut encoded = String::new();
        strongroom_base::percent::encode(name.as_bytes(), &mut encoded);
        format!("/orders/{}", encoded.replace("%2F", "/"))
    };
    for name in names {
        gateway.put(&encode(name), &[], name.as_bytes()).await;
    }
    for name in names {
        let read = gateway.get(&encode(name), &[]).await;
        assert_eq!(read.body, name.as_bytes());
    }
    let listed = gateway
        .get("/orders?list-type=2&encoding-type=url", &[])
        .await;
    let mut keys: Vec<String> = listed.elements("Key");
    let mut expected: Vec<String> = names
        .map(|name| encode(name)[8..].replace("%20", "+"))
        .to_vec();
    keys.sort();
    expected.sort();
    assert_eq!(keys, expected);
    let listed = gateway.get("/orders?list-type=2", &[]).await.text();
    for text in [
        "<Key>&#x1;&#xa;&#xd;&#x9;</Key>",
        "<Key>&lt;b&gt;&amp;amp;&quot;'</Key>",
    ] {
        assert!(listed.contains(text), "{listed}");
    }
    let document = names.map(|name| {
        let escape = |letter: char| format!("&#{};", u32::from(letter));
        format!(
            "<Object><Key>{}</Key></Object>",
            name.chars().map(escape).collect::<String>()
        )
    });
    let document = format!("<Delete><Quiet>true</Quiet>{}</Delete>", document.concat());
    let headers = [("x-amz-checksum-sha256", &*sha256(document.as_bytes()))];
    let deleted = gateway
        .send("POST", "/orders?delete", &headers, document)
        .await;
    assert_eq!(
        (deleted.status.as_u16(), deleted.elements("Error").len()),
        (200, 0)
    );
    let listed = gateway.get("/orders?list-type=2", &[]).await;
    assert_eq!(listed.element("KeyCount").as_deref(), Some("0"));
}

fn sha256(bytes: &[u8]) -> String {
    use base64::Engine as _;
    let digest = strongroom_crypto::digest::sha256(&[bytes]);
    base64::engine::general_purpose::STANDARD.encode(digest)
}

#[tokio::test]
async fn errors_reveal_only_permitted_information() {
    let gateway = TestGateway::new().await;
    let missing = gateway.send("GET", "/orders/a", &[], "").await;
    assert_eq!(missing.error(), (404, "NoSuchKey".to_owned()));
    assert_eq!(missing.element("Key").as_deref(), Some("a"));
    assert!(
        missing
            .element("RequestId")
            .is_some_and(|id| Some(&*id) == missing.header("x-amz-request-id"))
    );
    let nowhere = gateway.send("PUT", "/nowhere/a", &[], "x").await;
    assert_eq!(nowhere.error(), (404, "NoSuchBucket".to_owned()));
    gateway
        .service
        .state()
        .denied
        .insert(("alice".to_owned(), "list"));
    let hidden = gateway.send("GET", "/orders/a", &[], "").await;
    assert_eq!(hidden.error(), (403, "AccessDenied".to_owned()));
    gateway.put("/orders/a", &[], b"x").await;
    gateway
        .service
        .state()
        .denied
        .insert(("alice".to_owned(), "read"));
    for method in ["GET", "HEAD"] {
        let refused = gateway.send(method, "/orders/a", &[], "").await;
        assert_eq!(refused.status, 403);
    }
    gateway
        .service
        .state()
        .denied
        .insert(("alice".to_owned(), "write"));
    let refused = gateway
        .send("PUT", "/orders/a", &[], vec![0; 1 << 20])
        .await;
    assert_eq!(refused.error(), (403, "AccessDenied".to_owned()));
}

#[tokio::test]
async fn objects_are_deleted_singly_and_in_batches() {
    let gateway = TestGateway::new().await;
    for key in ["a", "b", "kept"] {
        gateway.put(&format!("/orders/{key}"), &[], b"x").await;
    }
    for _ in 0..2 {
        let deleted = gateway.send("DELETE", "/orders/a", &[], "").await;
        assert_eq!((deleted.status.as_u16(), deleted.body.len()), (204, 0));
    }
    let document = "<Delete><Object><Key>b</Key></Object><Object><Key>kept</Key></Object>\
        <Object><Key>never</Key></Object></Delete>";
    let refused = gateway.send("POST", "/orders?delete", &[], document).await;
    assert_eq!(refused.error(), (400, "InvalidRequest".to_owned()));
    let headers = [("x-amz-checksum-sha256", &*sha256(document.as_bytes()))];
    let deleted = gateway
        .send("POST", "/orders?delete=", &headers, document)
        .await;
    assert_eq!(deleted.elements("Key"), ["b", "kept", "never"]);
    assert_eq!(deleted.elements("Code"), ["AccessDenied"]);
    let listed = gateway.get("/orders?list-type=2", &[]).await;
    assert_eq!(listed.elements("Key"), ["kept"]);
}

#[tokio::test]
async fn bucket_operations_are_forwarded_and_only_empty_buckets_are_deleted() {
    let gateway = TestGateway::new().await;
    let created = gateway.send("PUT", "/letters", &[], "<a/>").await;
    assert_eq!(
        (created.status.as_u16(), created.header("location")),
        (200, Some("/letters"))
    );
    assert_eq!(created.body, "<a/>");
    gateway.put("/letters/a", &[], b"x").await;
    let full = gateway.send("DELETE", "/letters", &[], "").await;
    assert_eq!(full.error(), (409, "BucketNotEmpty".to_owned()));
    gateway.put("/letters/b", &[], b"x").await;
    for key in ["a", "b"] {
        gateway
            .send("DELETE", &format!("/letters/{key}"), &[], "")
            .await;
    }
    assert_eq!(
        gateway.send("DELETE", "/letters", &[], "").await.status,
        200
    );
    let gone = gateway.send("GET", "/letters/a", &[], "").await;
    assert_eq!(gone.error(), (404, "NoSuchBucket".to_owned()));
    // A new bucket with the same name starts empty.
    gateway.send("PUT", "/letters", &[], "").await;
    let listed = gateway.get("/letters?list-type=2", &[]).await;
    assert_eq!(listed.element("KeyCount").as_deref(), Some("0"));
    gateway.put("/letters/a", &[], b"x").await;
}

#[tokio::test]
async fn a_copy_never_ignores_a_date_condition() {
    let gateway = TestGateway::new().await;
    gateway.put("/orders/a", &[], b"x").await;
    for (name, date, status) in [
        ("unmodified", "2001-01-01T00:00:00Z", 412),
        ("unmodified", "yesterday", 400),
        ("modified", "yesterday", 400),
    ] {
        let name = format!("x-amz-copy-source-if-{name}-since");
        let headers = [("x-amz-copy-source", "/orders/a"), (&*name, date)];
        let refused = gateway.send("PUT", "/orders/b", &headers, "").await;
        assert_eq!(refused.status, status, "{name}: {date}");
    }
}
