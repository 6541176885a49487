//! S3 requests, as text (see `split::message`). The service must understand whatever the gateway
//! accepts, and no request may lose a part that protects its target.

use std::net::Ipv4Addr;

use strongroom_aws::s3::{Operation, Request};
use strongroom_aws::sigv4::s3 as signature;
use strongroom_s3_gateway::{Peer, fuzzing};

use crate::split;

/// The time of the seeds' signatures, 2026-01-01T00:00:00Z.
pub(crate) const NOW: i64 = 1_767_225_600;
pub(crate) const PEER: Peer = Peer {
    address: std::net::IpAddr::V4(Ipv4Addr::LOCALHOST),
    is_secure: true,
    is_trusted_loopback: false,
    tls_version: None,
};

pub(crate) fn run(data: &[u8]) {
    let Some(message) = split::message(data) else {
        return;
    };
    let (parts, _) = message.into_parts();
    let head = match fuzzing::request(&parts, PEER) {
        Ok(head) => head,
        Err(error) => return assert!(matches!(error.code.status(), 400..=499 | 501), "{error:?}"),
    };
    let received = serde_json::from_slice(&serde_json::to_vec(&head).unwrap()).unwrap();
    let request = Request::parse(&received).unwrap();
    let operation = request.route.operation;
    let is_copy = matches!(operation, Operation::CopyObject | Operation::UploadPartCopy);
    assert_eq!(request.input.source.is_some(), is_copy);
    if matches!(
        operation,
        Operation::PutObject | Operation::DeleteObject | Operation::DeleteBucket
    ) {
        assert!(!parts.headers.contains_key("x-amz-copy-source"));
        for name in ["acl", "partNumber", "tagging", "uploadId", "uploads"] {
            assert!(!request.parameters.has(name), "{name}");
        }
        for name in ["if-match", "if-none-match", "x-amz-expected-bucket-owner"] {
            assert!(
                !parts.headers.contains_key(name) || request.header(name).is_some(),
                "{name}"
            );
        }
    }
    if let Ok(signature::Signature::None) = signature::read(&request, NOW) {
        assert!(!parts.headers.contains_key("authorization"));
    }
}
