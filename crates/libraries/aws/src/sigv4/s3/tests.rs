use std::net::Ipv4Addr;

use strongroom_base::hex;
use strongroom_crypto::digest::sha256;

use super::super::{AuthFailure, SigningKey, date};
use super::{Chunks, Signature, read, wrong_region};
use crate::s3::admission::Head;
use crate::s3::{Code, Error, Request};

const ACCESS_KEY_ID: &str = "AKIAIOSFODNN7EXAMPLE";
const SECRET: &[u8] = b"wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
const NOTHING: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

fn request(method: &str, target: &str, headers: &[(&str, &str)]) -> Request {
    let text = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let head = Head {
        method: method.to_owned(),
        target: target.to_owned(),
        headers: headers.iter().map(text).collect(),
        peer: Ipv4Addr::LOCALHOST.into(),
        is_secure: true,
        is_trusted_loopback: false,
        tls_version: None,
        form: None,
        host_bucket: None,
    };
    Request::parse(&head).ok().unwrap()
}

fn seconds(basic: &str) -> i64 {
    date::parse_basic(basic).unwrap()
}

fn key() -> SigningKey {
    SigningKey::derive(SECRET, "20130524", "us-east-1", "s3")
}

/// The end of a request that has a signature of version 4, which is compared.
fn proven(request: &Request, now: &str) -> Result<(), Error> {
    match read(request, seconds(now))? {
        Signature::Version4(claim) => claim
            .verify(&key())
            .map_err(|failure| claim.refused_by_s3(request, &failure)),
        Signature::None | Signature::Version2(_) => panic!("not by version 4"),
    }
}

fn authorization(signed: &str, signature: &str) -> String {
    format!(
        "AWS4-HMAC-SHA256 Credential={ACCESS_KEY_ID}/20130524/us-east-1/s3/aws4_request,SignedHeaders={signed},Signature={signature}"
    )
}

/// Amazon S3 API Reference, "Authenticating Requests: Using the Authorization Header", example GET Object.
fn get(signature: &str, sent: &[(&str, &str)]) -> Request {
    let signed = "host;range;x-amz-content-sha256;x-amz-date";
    let authorization = authorization(signed, signature);
    let mut headers = vec![
        ("host", "examplebucket.s3.amazonaws.com"),
        ("authorization", authorization.as_str()),
        ("range", "bytes=0-9"),
        ("x-amz-content-sha256", NOTHING),
        ("x-amz-date", "20130524T000000Z"),
    ];
    headers.extend(sent);
    request("GET", "/test.txt", &headers)
}

const GET: &str = "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41";

#[test]
fn a_signature_in_a_header_is_proven() {
    let get = get(GET, &[]);
    assert_eq!(proven(&get, "20130524T001500Z"), Ok(()));
    let late = proven(&get, "20130524T001501Z").unwrap_err();
    assert_eq!(late.code, Code::RequestTimeTooSkewed);
    assert_eq!(late.details[1].1, "2013-05-24T00:15:01Z");
}

#[test]
fn repeated_signed_headers_are_refused_before_they_are_expanded() {
    let authorization = authorization("host;x-amz-content-sha256;x-amz-date;host", GET);
    let headers = [
        ("host", "h"),
        ("authorization", authorization.as_str()),
        ("x-amz-content-sha256", NOTHING),
        ("x-amz-date", "20130524T000000Z"),
    ];
    let sent = request("GET", "/b/k", &headers);
    let refused = read(&sent, seconds("20130524T000000Z")).err();
    assert_eq!(refused, Some(Code::SignatureDoesNotMatch.into()));
}

#[test]
fn what_is_signed_otherwise_is_refused() {
    let check = |request: &Request, code: Code| {
        let error = proven(request, "20130524T000000Z").unwrap_err();
        assert_eq!(error.code, code, "{error:?}");
    };
    check(
        &get(&GET.replace('f', "e"), &[]),
        Code::SignatureDoesNotMatch,
    );
    check(&get("", &[]), Code::SignatureDoesNotMatch);
    check(&get(GET, &[("x-amz-acl", "private")]), Code::AccessDenied);
    let host = ("host", "h");
    let with = |authorization: &str, hash: Option<&str>| {
        let mut headers = vec![host, ("authorization", authorization)];
        headers.push(("x-amz-date", "20130524T000000Z"));
        headers.extend(hash.map(|hash| ("x-amz-content-sha256", hash)));
        request("GET", "/b", &headers)
    };
    let signed = authorization("host;x-amz-content-sha256;x-amz-date", GET);
    check(&with(&signed, None), Code::InvalidRequest);
    check(&with("AWS a:b", Some(NOTHING)), Code::InvalidRequest);
    for (one, other) in [
        ("/s3/", "/kms/"),
        ("aws4_request", "aws5"),
        ("20130524/", "20130525/"),
        ("us-east-1", "us east"),
        ("Credential=", "Credentials="),
    ] {
        let changed = signed.replace(one, other);
        check(
            &with(&changed, Some(NOTHING)),
            Code::AuthorizationHeaderMalformed,
        );
    }
}

const PRESIGNED: &str = "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404";

/// Amazon S3 API Reference, "Authenticating Requests: Using Query Parameters", the example.
#[test]
fn a_signature_in_a_url_is_proven_until_it_ends() {
    let host = ("host", "examplebucket.s3.amazonaws.com");
    let check = |target: &str, headers: &[(&str, &str)], now: &str, end: Option<(Code, &str)>| {
        let found = proven(&request("GET", target, headers), now).err();
        let found = found
            .as_ref()
            .map(|error| (error.code, error.message.as_str()));
        assert_eq!(found, end, "{target} {now}");
    };
    check(PRESIGNED, &[host], "20130525T000000Z", None);
    check(PRESIGNED, &[host], "20130523T234500Z", None);
    let denied = |text| Some((Code::AccessDenied, text));
    check(
        PRESIGNED,
        &[host],
        "20130525T000001Z",
        denied("Request has expired"),
    );
    check(
        PRESIGNED,
        &[host],
        "20130523T234459Z",
        denied("Request is not valid yet"),
    );
    let unsigned = "There were headers present in the request which were not signed";
    let acl = ("x-amz-acl", "private");
    check(
        PRESIGNED,
        &[host, acl],
        "20130524T000000Z",
        denied(unsigned),
    );
    for (expires, text) in [
        (
            "604801",
            "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds",
        ),
        ("-1", "X-Amz-Expires must be non-negative"),
        ("x", "X-Amz-Expires should be a number"),
    ] {
        let target = PRESIGNED.replace("86400", expires);
        let end = Some((Code::AuthorizationQueryParametersError, text));
        check(&target, &[host], "20130524T000000Z", end);
    }
    let longer = request("GET", &format!("{PRESIGNED}&prefix=a"), &[host]);
    let error = proven(&longer, "20130524T000000Z").unwrap_err();
    assert_eq!(error.code, Code::SignatureDoesNotMatch);
}

/// Amazon S3 API Reference, "Signature Calculations for the Authorization Header: Transferring Payload in Multiple Chunks", the example.
#[test]
fn chunks_follow_the_request_and_each_other() {
    let seed = "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9";
    let signed = "content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class";
    let put = request(
        "PUT",
        "/examplebucket/chunkObject.txt",
        &[
            ("host", "s3.amazonaws.com"),
            ("x-amz-date", "20130524T000000Z"),
            ("x-amz-storage-class", "REDUCED_REDUNDANCY"),
            ("authorization", &authorization(signed, seed)),
            ("x-amz-content-sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"),
            ("content-encoding", "aws-chunked"),
            ("x-amz-decoded-content-length", "66560"),
            ("content-length", "66824"),
        ],
    );
    assert_eq!(proven(&put, "20130524T000000Z"), Ok(()));
    assert!(super::has_signed_chunks(&put));
    let digest = |length: usize| hex::encode(&sha256(&[&vec![b'a'; length]]));
    let chunks = [
        (
            65_536,
            "ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
        ),
        (
            1024,
            "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
        ),
        (
            0,
            "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9",
        ),
    ];
    let (key, time) = (key(), seconds("20130524T000000Z"));
    let scope = "20130524/us-east-1/s3/aws4_request";
    let mut following = Chunks::after(&key, time, scope, seed);
    for (length, signature) in chunks {
        assert_eq!(following.verify(&digest(length), signature), Ok(()));
    }
    // Left out, or in another order, they do not follow.
    let mut following = Chunks::after(&key, time, scope, seed);
    let (length, signature) = chunks[1];
    assert!(following.verify(&digest(length), signature).is_err());
    assert!(following.verify_trailer(&digest(length), "").is_err());
}

#[test]
fn signatures_are_told_apart() {
    let target = "/b/k?AWSAccessKeyId=AKIAX&Signature=a%2Bb%3D&Expires=1369353600";
    let now = seconds("20130524T000000Z");
    let sent = request("GET", target, &[]);
    let found = read(&sent, now);
    assert!(matches!(found, Ok(Signature::Version2(link)) if link.signature == "a+b="));
    let two = request("GET", target, &[("authorization", "AWS a:b")]);
    let refused = read(&two, now).err().map(|error| error.code);
    assert_eq!(refused, Some(Code::InvalidArgument));
    let unsigned = request("GET", "/b/k?versionId=1", &[]);
    assert!(matches!(read(&unsigned, now), Ok(Signature::None)));
}

#[test]
fn refusals_are_those_of_s3() {
    let sent = get(GET, &[]);
    let Ok(Signature::Version4(claim)) = read(&sent, seconds("20130524T000000Z")) else {
        panic!("not by version 4");
    };
    for (failure, code) in [
        (AuthFailure::UnknownAccessKey, Code::InvalidAccessKeyId),
        (AuthFailure::ExpiredSession, Code::ExpiredToken),
        (AuthFailure::SignatureMismatch, Code::SignatureDoesNotMatch),
    ] {
        assert_eq!(claim.refused_by_s3(&sent, &failure).code, code);
    }
    let region = |name: &str| name.parse().unwrap();
    let error = wrong_region(&region("us-east-1"), &region("eu-west-1"));
    assert_eq!(
        error.message,
        "The authorization header is malformed; the region 'us-east-1' is wrong; expecting 'eu-west-1'"
    );
    assert_eq!(
        error.details,
        [("Region".to_owned(), "eu-west-1".to_owned())]
    );
}
