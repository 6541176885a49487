use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body::Frame;
use http_body_util::BodyExt;
use strongroom_base::env::{Clock, SystemClock};
use strongroom_base::hex;
use strongroom_crypto::digest::sha256;
use strongroom_s3_gateway::checksum::{Algorithm, Hasher};

use crate::gateway::TestGateway;
use crate::service::sign;

const DIGEST: &str = "x-amz-content-sha256";

fn checksum(algorithm: Algorithm, content: &[u8]) -> String {
    let mut hasher = Hasher::new(algorithm);
    hasher.update(content);
    hasher.finish().text()
}

#[tokio::test]
async fn content_with_a_wrong_digest_or_checksum_is_not_stored() {
    let gateway = TestGateway::new().await;
    let content = vec![3; 100_000];
    let (right, wrong) = (hex::encode(&sha256(&[&content])), hex::encode(&[0; 32]));
    gateway
        .put("/orders/a", &[(DIGEST, &right)], &content)
        .await;
    let refused = gateway
        .send("PUT", "/orders/b", &[(DIGEST, &wrong)], content.clone())
        .await;
    assert_eq!(
        refused.error(),
        (400, "XAmzContentSHA256Mismatch".to_owned())
    );
    let refused = gateway
        .send("PUT", "/orders/b", &[(DIGEST, "x")], content.clone())
        .await;
    assert_eq!(refused.error(), (400, "InvalidArgument".to_owned()));
    for algorithm in Algorithm::all() {
        let (name, right) = (algorithm.header(), checksum(algorithm, &content));
        let put = gateway.put("/orders/a", &[(name, &right)], &content).await;
        let read = gateway
            .get("/orders/a", &[("x-amz-checksum-mode", "ENABLED")])
            .await;
        assert_eq!([put.header(name), read.header(name)], [Some(&*right); 2]);
        let wrong = checksum(algorithm, b"other");
        let refused = gateway
            .send("PUT", "/orders/b", &[(name, &wrong)], content.clone())
            .await;
        assert_eq!(refused.error(), (400, "BadDigest".to_owned()));
        let text = format!(
            "The {} you specified did not match the calculated checksum.",
            algorithm.name()
        );
        assert_eq!(refused.element("Message"), Some(text));
    }
    let wrong = STANDARD.encode([0; 16]);
    let refused = gateway
        .send("PUT", "/orders/b", &[("content-md5", &wrong)], content)
        .await;
    assert_eq!(refused.error(), (400, "BadDigest".to_owned()));
    assert_eq!(gateway.send("GET", "/orders/b", &[], "").await.status, 404);
}

#[tokio::test]
async fn trailing_checksums_are_verified() {
    let gateway = TestGateway::new().await;
    let content = b"hello, world".repeat(9000);
    let body = |trailer: &str| {
        let mut body = Vec::new();
        for part in content.chunks(50_000) {
            body.extend_from_slice(format!("{:x}\r\n", part.len()).as_bytes());
            body.extend_from_slice(part);
            body.extend_from_slice(b"\r\n");
        }
        body.extend_from_slice(format!("0\r\nx-amz-checksum-crc32:{trailer}\r\n\r\n").as_bytes());
        body
    };
    let length = content.len().to_string();
    let headers = [
        (DIGEST, "STREAMING-UNSIGNED-PAYLOAD-TRAILER"),
        ("x-amz-decoded-content-length", &*length),
        ("x-amz-trailer", "x-amz-checksum-crc32"),
        ("content-encoding", "aws-chunked"),
    ];
    let right = checksum(Algorithm::Crc32, &content);
    let put = gateway.put("/orders/a", &headers, &body(&right)).await;
    assert_eq!(put.header("x-amz-checksum-crc32"), Some(&*right));
    let read = gateway.get("/orders/a", &[]).await;
    assert_eq!(
        (&*read.body, read.header("content-encoding")),
        (&*content, None)
    );
    for (body, code) in [
        (body("AAAAAA=="), "BadDigest"),
        (body(&right)[..60_000].to_vec(), "IncompleteBody"),
        (b"0\r\n\r\n".to_vec(), "InvalidRequest"),
        (b"zz\r\n".to_vec(), "IncompleteBody"),
    ] {
        let refused = gateway.send("PUT", "/orders/b", &headers, body).await;
        assert_eq!(refused.error(), (400, code.to_owned()));
    }
    assert_eq!(gateway.send("GET", "/orders/b", &[], "").await.status, 404);
}

/// Encodes `content` as signed chunks of `size` bytes.
fn signed(content: &[u8], size: usize) -> Vec<u8> {
    let (mut body, mut before) = (Vec::new(), "seed".to_owned());
    for part in content.chunks(size).chain([&b""[..]]) {
        before = sign(&before, &hex::encode(&sha256(&[part])));
        let head = format!("{:x};chunk-signature={before}\r\n", part.len());
        body.extend_from_slice(head.as_bytes());
        body.extend_from_slice(part);
        if !part.is_empty() {
            body.extend_from_slice(b"\r\n");
        }
    }
    body.extend_from_slice(b"\r\n");
    body
}

#[tokio::test]
async fn signed_chunks_are_verified_by_the_service_in_batches() {
    let gateway = TestGateway::new().await;
    let content: Vec<u8> = (0..70_000_u32).map(|at| at as u8).collect();
    let length = content.len().to_string();
    let headers = [
        (DIGEST, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"),
        ("x-amz-decoded-content-length", &*length),
    ];
    // 1,401 chunks.
    let body = signed(&content, 50);
    gateway.put("/orders/a", &headers, &body).await;
    assert_eq!(gateway.get("/orders/a", &[]).await.body, content);
    assert_eq!(gateway.service.state().verifications, 3);
    for at in [body.len() / 2, body.len() - 10] {
        let mut changed = body.clone();
        changed[at] ^= 1;
        let refused = gateway.send("PUT", "/orders/b", &headers, changed).await;
        assert!(refused.status.is_client_error(), "{at}");
    }
    assert_eq!(gateway.send("GET", "/orders/b", &[], "").await.status, 404);
}

#[tokio::test]
async fn an_interrupted_upload_leaves_no_files() {
    let gateway = TestGateway::new().await;
    gateway.put("/orders/a", &[], b"first").await;
    for sent in [1, 10_000, 500_000] {
        let part = Frame::data(Bytes::from(vec![5; sent]));
        let broken = std::io::Error::other("the client disconnected");
        let body = Parts(vec![Err(broken), Ok(part)]);
        let headers = [
            ("authorization", "alice"),
            ("x-strongroom-secure", "true"),
            ("content-length", "1000000"),
        ];
        let reply = gateway
            .send_raw("PUT", "/orders/a", &headers, body.boxed_unsync())
            .await;
        assert!(reply.is_none_or(|reply| reply.status.is_client_error()));
    }
    assert_eq!(gateway.get("/orders/a", &[]).await.body, "first");
    let files = || {
        let folder = gateway.folder.path().join("store/objects");
        let runs = std::fs::read_dir(folder).unwrap().flatten();
        let folders = runs.flat_map(|run| std::fs::read_dir(run.path()).unwrap().flatten());
        folders
            .flat_map(|folder| std::fs::read_dir(folder.path()).unwrap())
            .count()
    };
    // The gateway notices the disconnect with a short delay.
    let started = SystemClock.monotonic();
    while files() > 0 {
        assert!(SystemClock.monotonic().since(started) < Duration::from_secs(10));
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// A body whose frames are stored in reverse order.
struct Parts(Vec<Result<Frame<Bytes>, std::io::Error>>);

impl http_body::Body for Parts {
    type Data = Bytes;
    type Error = std::io::Error;

    fn poll_frame(
        mut self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
    ) -> std::task::Poll<Option<Result<Frame<Bytes>, std::io::Error>>> {
        std::task::Poll::Ready(self.0.pop())
    }
}

#[tokio::test]
async fn undeclared_chunk_framing_is_not_stored() {
    let gateway = TestGateway::new().await;
    let headers = [
        (DIGEST, "UNSIGNED-PAYLOAD"),
        ("content-encoding", "aws-chunked"),
        ("x-amz-decoded-content-length", "3"),
    ];
    let refused = gateway
        .send("PUT", "/orders/a", &headers, "3\r\nabc\r\n0\r\n\r\n")
        .await;
    assert_eq!(refused.error(), (400, "InvalidRequest".to_owned()));
}
