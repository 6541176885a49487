use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use strongroom_aws::s3::admission::{Chunk, Head, VerifyChunks};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::hex;
use strongroom_crypto::digest::sha256;
use strongroom_crypto::hmac::{HmacSha256, sha1};

use super::{Client, allow, head, root};
use crate::workbench::Bench;

/// The initial time of the bench's clock.
const TIME: &str = "20270115T080000Z";
const SECONDS: i64 = 1_800_000_000;
const SCOPE: &str = "20270115/us-east-1/s3/aws4_request";
const WEEK: i64 = 7 * 24 * 60 * 60;

/// Derives the Signature Version 4 key independently of the code under test.
fn signing_key(secret: &str) -> HmacSha256 {
    let mut key = format!("AWS4{secret}").into_bytes();
    for part in SCOPE.split('/') {
        key = HmacSha256::new(&key).sign(&[part.as_bytes()]).to_vec();
    }
    HmacSha256::new(&key)
}

/// Returns a request for a Signature Version 4 presigned URL that is valid for a week.
fn presigned(who: &Client, path: &str) -> Head {
    let credential = format!("{}/{SCOPE}", who.access_key_id).replace('/', "%2F");
    let query = format!(
        "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={credential}&X-Amz-Date={TIME}&X-Amz-Expires={WEEK}&X-Amz-SignedHeaders=host"
    );
    let request = format!("GET\n{path}\n{query}\nhost:127.0.0.1\n\nhost\nUNSIGNED-PAYLOAD");
    let request = hex::encode(&sha256(&[request.as_bytes()]));
    let text = format!("AWS4-HMAC-SHA256\n{TIME}\n{SCOPE}\n{request}");
    let signature = signing_key(&who.secret).sign(&[text.as_bytes()]);
    let signature = hex::encode(&signature);
    head(
        "GET",
        &format!("{path}?{query}&X-Amz-Signature={signature}"),
        &[],
    )
}

/// Returns a request for a Signature Version 2 presigned URL that is valid for a week.
fn presigned_v2(who: &Client, method: &str, path: &str, headers: &[(&str, &str)]) -> Head {
    let expires = SECONDS + WEEK;
    let signed: String = headers
        .iter()
        .map(|(name, value)| format!("{name}:{value}\n"))
        .collect();
    let text = format!("{method}\n\n\n{expires}\n{signed}{path}");
    let signature = STANDARD.encode(sha1(who.secret.as_bytes(), text.as_bytes()));
    let signature = signature.replace('+', "%2B").replace('/', "%2F");
    let key = &who.access_key_id;
    head(
        method,
        &format!("{path}?AWSAccessKeyId={key}&Signature={signature}&Expires={expires}"),
        headers,
    )
}

/// Returns the code and message of an error.
fn error_of<T>(result: Result<T, Error>) -> Option<(Code, String)> {
    result.err().map(|error| (error.code, error.message))
}

#[tokio::test]
async fn presigned_urls_are_valid_until_they_expire() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let permissions = json!([allow("s3:GetObject", "arn:aws:s3:::orders/*")]);
    let reader = bench.add_client("reader", &permissions).await;
    let urls = [&root(), &reader].map(|who| {
        let by_4 = presigned(who, "/orders/a%20b");
        let by_2 = presigned_v2(who, "GET", "/orders/a%20b", &[]);
        [by_4, by_2]
    });
    let late = (Code::AccessDenied, "Request has expired".to_owned());
    // A user's secret stays in the key process, which must still derive the signing key a week
    // later.
    for (time, expected) in [(0, None), (WEEK, None), (1, Some(late))] {
        bench.clock.run(Duration::from_secs(time.unsigned_abs()));
        for url in urls.iter().flatten() {
            let result = bench.admit_sent(url.clone()).await;
            assert_eq!(error_of(result), expected, "{}", url.target);
        }
    }
}

#[tokio::test]
async fn a_sigv2_url_covers_only_the_signed_request_and_no_kms_key() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let writer = json!([allow("s3:PutObject", "arn:aws:s3:::orders/*")]);
    let writer = bench.add_client("writer", &writer).await;
    let put = presigned_v2(&writer, "PUT", "/orders/a", &[]);
    let admitted = bench.admit_sent(put.clone()).await.unwrap();
    assert_eq!((admitted.session, admitted.may_list), (None, false));
    let mut other = put.clone();
    other.target = other.target.replace("/orders/a", "/orders/b");
    let refused = bench.admit_sent(other).await.unwrap_err();
    assert_eq!(refused.code, Code::SignatureDoesNotMatch);
    let mut unknown = put;
    unknown.target = unknown.target.replace(&writer.access_key_id, "AKIANOBODY");
    let refused = bench.admit_sent(unknown).await.unwrap_err();
    assert_eq!(refused.code, Code::InvalidAccessKeyId);
    let kms = [("x-amz-server-side-encryption", "aws:kms")];
    let refused = bench
        .admit_sent(presigned_v2(&writer, "PUT", "/orders/a", &kms))
        .await
        .unwrap_err();
    assert_eq!(refused.code, Code::InvalidArgument);
    assert!(
        refused
            .message
            .ends_with("require AWS Signature Version 4."),
        "{refused:?}"
    );
}

#[tokio::test]
async fn signed_chunks_are_verified_in_batches() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let put = head(
        "PUT",
        "/orders/a",
        &[(
            "x-amz-content-sha256",
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
        )],
    );
    let admitted = bench.admit(&root(), put).await.unwrap();
    let claim = admitted.chunks.unwrap();
    // Sign the chunks as a client does.
    let key = signing_key("test");
    let mut previous = claim.seed.clone();
    let nothing = hex::encode(&sha256(&[]));
    let mut sign = |algorithm: &str, content: &str| {
        let text = format!("{algorithm}\n{TIME}\n{SCOPE}\n{previous}\n{content}");
        previous = hex::encode(&key.sign(&[text.as_bytes()]));
        previous.clone()
    };
    let chunks: Vec<_> = [&b"ab"[..], b"c", b""]
        .map(|data| {
            let digest = hex::encode(&sha256(&[data]));
            let signature = sign("AWS4-HMAC-SHA256-PAYLOAD", &format!("{nothing}\n{digest}"));
            Chunk { digest, signature }
        })
        .into();
    let digest = hex::encode(&sha256(&[b"x-amz-checksum-crc32:AAAAAA==\n"]));
    let signature = sign("AWS4-HMAC-SHA256-TRAILER", &digest);
    let all = VerifyChunks {
        claim,
        chunks,
        trailer: Some(Chunk { digest, signature }),
    };
    assert!(bench.message(&all).await.is_ok());
    let mut reordered = all.clone();
    reordered.chunks.swap(0, 1);
    assert_eq!(
        bench.message(&reordered).await.unwrap_err().code,
        Code::SignatureDoesNotMatch
    );
    let mut unknown = all;
    unknown.claim.key = "0".repeat(32);
    assert!(bench.message(&unknown).await.is_err());
}
