//! Calls against a server on a real socket that answers as it is told.

use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_base::env::SystemClock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::{Credentials, KmsClient, RequestError};
use crate::Endpoint;

/// Gives these answers in turn, each to one request of the same connection, and returns the requests.
/// After a server error it expects a new connection.
async fn server(answers: &'static [(u16, &'static str)]) -> (String, JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}/base", listener.local_addr().unwrap());
    let serving = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut requests = Vec::new();
        let mut has_failed = false;
        for (status, body) in answers {
            if std::mem::replace(&mut has_failed, *status >= 500) {
                (stream, _) = listener.accept().await.unwrap();
            }
            let mut request = String::new();
            while !request.ends_with("{}") {
                let mut bytes = [0; 4096];
                let length = stream.read(&mut bytes).await.unwrap();
                assert!(length > 0, "{request}");
                request += std::str::from_utf8(&bytes[..length]).unwrap();
            }
            requests.push(request);
            let length = body.len();
            let answer = format!("HTTP/1.1 {status} X\r\ncontent-length: {length}\r\n\r\n{body}");
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
        requests
    });
    (endpoint, serving)
}

fn client(endpoint: &str) -> KmsClient {
    let credentials = Credentials {
        access_key_id: "AKIAIOSFODNN7EXAMPLE".to_owned(),
        secret_access_key: Secret::new(b"wJalrXUtnFEMI/K7MDENG".to_vec()),
        session_token: Some(Secret::new("token".to_owned())),
    };
    let endpoint = Endpoint::new(endpoint.parse().unwrap(), None).unwrap();
    let region = "eu-west-1".parse().unwrap();
    KmsClient::new(
        endpoint,
        region,
        Arc::new(credentials),
        Arc::new(SystemClock),
    )
}

#[tokio::test]
async fn calls_are_signed_and_share_a_connection() {
    let (endpoint, serving) = server(&[(200, r#"{"Keys":[]}"#), (200, "")]).await;
    let mut client = client(&endpoint);
    assert_eq!(
        &client.call("ListKeys", b"{}").await.unwrap()[..],
        br#"{"Keys":[]}"#
    );
    assert!(client.call("DeleteAlias", b"{}").await.unwrap().is_empty());
    let requests = serving.await.unwrap();
    for (request, operation) in requests.iter().zip(["ListKeys", "DeleteAlias"]) {
        assert!(request.starts_with("POST /base HTTP/1.1\r\n"), "{request}");
        for expected in [
            format!("x-amz-target: TrentService.{operation}\r\n"),
            "content-type: application/x-amz-json-1.1\r\n".to_owned(),
            "x-amz-security-token: token\r\n".to_owned(),
            "authorization: AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/".to_owned(),
            "/eu-west-1/kms/aws4_request, SignedHeaders=content-length;content-type;host;"
                .to_owned(),
        ] {
            assert!(request.contains(&expected), "{expected}\n{request}");
        }
        assert!(!request.contains("wJalr"), "{request}");
    }
}

#[tokio::test]
async fn a_read_is_repeated_three_times_after_a_server_error() {
    let (endpoint, _serving) = server(&[(503, ""), (500, ""), (502, ""), (200, "{}")]).await;
    assert!(client(&endpoint).call("Decrypt", b"{}").await.is_ok());
    let (endpoint, _serving) = server(&[(503, ""); 4]).await;
    let refused = client(&endpoint).call("ListKeys", b"{}").await.unwrap_err();
    assert_eq!(refused.to_string(), "HTTP status 503 Service Unavailable");
}

#[tokio::test]
async fn a_change_is_repeated_only_if_it_was_throttled() {
    let throttled = (400, r#"{"__type":"ThrottlingException","message":"slow"}"#);
    let failed = (500, r#"{"__type":"KMSInternalException"}"#);
    let (endpoint, serving) = server(Box::leak(Box::new([throttled, (200, "{}")]))).await;
    assert!(client(&endpoint).call("CreateKey", b"{}").await.is_ok());
    assert_eq!(serving.await.unwrap().len(), 2);
    let (endpoint, serving) = server(Box::leak(Box::new([failed]))).await;
    let refused = client(&endpoint).call("CreateKey", b"{}").await;
    assert_eq!(refused.unwrap_err().to_string(), "KMSInternalException");
    assert_eq!(serving.await.unwrap().len(), 1);
}

#[tokio::test]
async fn refusals_have_a_code_and_a_message() {
    for (status, body, expected) in [
        (
            400,
            r#"{"__type":"com.amazonaws.kms#NotFoundException","message":"no"}"#,
            "NotFoundException: no",
        ),
        (
            400,
            r#"{"__type":"AccessDeniedException","Message":"no"}"#,
            "AccessDeniedException: no",
        ),
        (502, "<html>", "HTTP status 502 Bad Gateway"),
        (301, "", "HTTP status 301 Moved Permanently"),
    ] {
        let (endpoint, _serving) = server(Box::leak(Box::new([(status, body)]))).await;
        let refused = client(&endpoint).call("DisableKey", b"{}").await;
        assert_eq!(refused.unwrap_err().to_string(), expected);
    }
}

#[tokio::test]
async fn nobody_there_and_a_connection_that_ends_are_told() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let hanging_up = tokio::spawn(async move { drop(listener.accept().await) });
    for _ in 0..2 {
        let refused = client(&endpoint).call("ListKeys", b"{}").await;
        assert!(
            matches!(refused, Err(RequestError::Unreachable(_))),
            "{refused:?}"
        );
    }
    hanging_up.await.unwrap();
}
