use std::time::{Duration, Instant};

use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};
use strongroom_aws::sigv4::{Claim, Expected, Request, SigningKey};
use strongroom_crypto::digest::sha256;

use super::{CLOUDTRAIL, CLOUDWATCH, Call, IAM, Prepared, SIGNATURE_AGE_MAX, Signer, wall_seconds};

fn signer() -> Signer {
    Signer {
        host: "127.0.0.1:8080".to_owned(),
        access_key_id: "AKIDEXAMPLE".to_owned(),
        secret_access_key: "secret".to_owned(),
        session_token: None,
        region: "us-east-1".to_owned(),
    }
}

/// The headers of a request, and its body.
fn taken_apart(bytes: &[u8]) -> (HeaderMap, String) {
    let text = std::str::from_utf8(bytes).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    let headers = head.lines().skip(1).map(|line| {
        let (name, value) = line.split_once(": ").unwrap();
        let name = HeaderName::from_bytes(name.as_bytes()).unwrap();
        (name, HeaderValue::from_str(value).unwrap())
    });
    (headers.collect(), body.to_owned())
}

#[test]
fn the_service_accepts_what_is_signed() {
    let call = Call::Kms("Encrypt".to_owned(), r#"{"KeyId":"k"}"#.to_owned());
    let (headers, body) = taken_apart(&signer().bytes(&call).unwrap());
    assert_eq!(headers["content-length"], body.len().to_string());
    let request = Request {
        method: &Method::POST,
        uri: &Uri::from_static("/"),
        headers: &headers,
        body_sha256: sha256(&[body.as_bytes()]),
    };
    let expected = Expected {
        services: &["kms"],
        region: &|_| true,
    };
    let claim = Claim::parse(&request, &expected, wall_seconds().unwrap()).unwrap();
    let day = &headers["x-amz-date"].to_str().unwrap()[..8];
    let key = SigningKey::derive(b"secret", day, "us-east-1", "kms");
    assert_eq!(claim.verify(&key), Ok(()));
}

#[test]
fn each_api_is_called_in_its_way() {
    for (api, target) in [
        (
            CLOUDTRAIL,
            Some("com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101.X"),
        ),
        (CLOUDWATCH, Some("GraniteServiceVersion20100801.X")),
        (IAM, None),
    ] {
        let call = Call::Aws(api, "X".to_owned(), "body".to_owned());
        let (headers, body) = taken_apart(&signer().bytes(&call).unwrap());
        let named = headers.get("x-amz-target");
        assert_eq!(named.map(|named| named.to_str().unwrap()), target);
        assert_eq!(headers["content-type"], api.content_type);
        let scope = format!("/us-east-1/{}/aws4_request", api.service);
        assert!(headers["authorization"].to_str().unwrap().contains(&scope));
        assert_eq!(body, "body");
    }
}

#[test]
fn old_signatures_are_renewed() {
    let call = Call::Kms("Encrypt".to_owned(), "{}".to_owned());
    let mut prepared = Prepared::new(&signer(), call).unwrap();
    let spoiled = b"spoiled".to_vec();
    prepared.bytes.clone_from(&spoiled);
    let now = Instant::now();
    assert_eq!(prepared.fresh(&signer(), now).unwrap(), spoiled);
    let later = now + SIGNATURE_AGE_MAX + Duration::from_secs(1);
    assert_ne!(prepared.fresh(&signer(), later).unwrap(), spoiled);
}

#[test]
fn a_raw_request_is_not_signed() {
    let call = Call::Raw(
        "/x".to_owned(),
        vec!["token: t".to_owned()],
        "[1]".to_owned(),
    );
    let bytes = signer().bytes(&call).unwrap();
    assert!(bytes.starts_with(b"POST /x HTTP/1.1\r\nhost: 127.0.0.1:8080\r\n"));
    let (headers, body) = taken_apart(&bytes);
    assert_eq!((body.as_str(), headers.len()), ("[1]", 4));
    assert_eq!(headers["token"], "t");
}
