//! Signatures in URLs, as botocore makes them.

use http::{HeaderMap, HeaderValue, Method, Uri};
use strongroom_aws::query;
use strongroom_aws::sigv4::{AuthFailure, Claim, Expected, Request, SigningKey, is_presigned};
use strongroom_crypto::digest::sha256;

/// 2025-01-01T00:10:00Z
const NOW: i64 = 1_735_690_200;
/// Made by botocore 1.44.5 for AKIAEXAMPLE and the secret `secret`, with the header `x-k8s-aws-id: cluster`.
const IDENTITY: &str = "/?Action=GetCallerIdentity&Version=2011-06-15&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAEXAMPLE%2F20250101%2Feu-west-1%2Fsts%2Faws4_request&X-Amz-Date=20250101T001000Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host%3Bx-k8s-aws-id&X-Amz-Signature=41ef3c39a3312bb5a92ff796ca0f384efe5ebe3d3c8d8075f9858ce900030752";
/// The same with a session token, for a POST without a body.
const WITH_TOKEN: &str = "/?Action=GetAccessKeyInfo&Version=2011-06-15&AccessKeyId=a%20b%2Bc%2F%C3%A9&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAEXAMPLE%2F20250101%2Feu-west-1%2Fsts%2Faws4_request&X-Amz-Date=20250101T001000Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host%3Bx-k8s-aws-id&X-Amz-Security-Token=token%2F%2F%2B%3D%3D&X-Amz-Signature=eaa120889935451188ac804e5b2b5d7143604ae8be37ddd542443c87961c2c77";

#[derive(Clone)]
struct Sent {
    method: Method,
    url: String,
    cluster: Option<&'static str>,
    body: &'static [u8],
    now: i64,
}

impl Sent {
    fn get(url: &str) -> Self {
        Self {
            method: Method::GET,
            url: url.to_owned(),
            cluster: Some("cluster"),
            body: b"",
            now: NOW,
        }
    }

    fn changed(&self, from: &str, to: &str) -> Self {
        assert!(self.url.contains(from), "{from}");
        Self {
            url: self.url.replacen(from, to, 1),
            ..self.clone()
        }
    }

    /// The session token of a request whose signature is right.
    fn verify(&self) -> Result<Option<String>, AuthFailure> {
        let uri: Uri = self.url.parse().unwrap();
        let mut headers = HeaderMap::new();
        headers.insert("host", HeaderValue::from_static("localhost:4599"));
        if let Some(cluster) = self.cluster {
            headers.insert("x-k8s-aws-id", HeaderValue::from_static(cluster));
        }
        let request = Request {
            method: &self.method,
            uri: &uri,
            headers: &headers,
            body_sha256: sha256(&[self.body]),
        };
        let expected = Expected {
            services: &["sts"],
            region: &|_| true,
        };
        let form = query::parse_with_url(uri.query().unwrap(), b"").unwrap();
        let parameter = |name: &str| form.get(name);
        let claim = Claim::parse_presigned(&request, &parameter, &expected, self.now)?;
        let (date, region) = (claim.date, claim.region.as_str());
        claim.verify(&SigningKey::derive(b"secret", date, region, claim.service))?;
        Ok(claim.session_token.map(str::to_owned))
    }
}

#[test]
fn what_botocore_signed_is_taken() {
    assert_eq!(Sent::get(IDENTITY).verify(), Ok(None));
    let post = Sent {
        method: Method::POST,
        ..Sent::get(WITH_TOKEN)
    };
    assert_eq!(post.verify(), Ok(Some("token//+==".to_owned())));
}

#[test]
fn what_is_changed_is_not() {
    let sent = Sent::get(IDENTITY);
    let mismatch = Err(AuthFailure::SignatureMismatch);
    for (from, to) in [
        ("GetCallerIdentity", "GetSessionToken"),
        ("Expires=60", "Expires=61"),
        ("41ef", "41ee"),
        ("&X-Amz-Signature", "&a=1&X-Amz-Signature"),
    ] {
        assert_eq!(sent.changed(from, to).verify(), mismatch, "{to}");
    }
    let post = Sent {
        method: Method::POST,
        ..sent.clone()
    };
    assert_eq!(post.verify(), mismatch);
    let with_body = Sent {
        body: b"a",
        ..sent.clone()
    };
    assert_eq!(with_body.verify(), mismatch);
    let other = Sent {
        cluster: Some("other"),
        ..sent.clone()
    };
    assert_eq!(other.verify(), mismatch);
    let without = Sent {
        cluster: None,
        ..sent.clone()
    };
    let absent = AuthFailure::AbsentSignedHeader("x-k8s-aws-id".into());
    assert_eq!(without.verify(), Err(absent));
    let unsigned = sent.changed("host%3B", "");
    assert_eq!(
        unsigned.verify(),
        Err(AuthFailure::UnsignedHeader("host".into()))
    );
}

/// The token of `aws eks get-token` says 60 seconds, and is used for 14 minutes.
#[test]
fn a_url_is_good_for_a_quarter_of_an_hour() {
    let at = |now| Sent {
        now,
        ..Sent::get(IDENTITY)
    };
    for seconds in [-900, 0, 61, 840, 900] {
        assert_eq!(at(NOW + seconds).verify(), Ok(None), "{seconds}");
    }
    let late = at(NOW + 901).verify().unwrap_err();
    assert_eq!(
        late.message(),
        "Signature expired: 20250101T001000Z is now earlier than 20250101T001001Z (20250101T002501Z - 15 min.)"
    );
    let early = at(NOW - 901).verify().unwrap_err();
    assert_eq!(
        early.message(),
        "Signature not yet current: 20250101T001000Z is still later than 20250101T000959Z (20241231T235459Z + 15 min.)"
    );
}

#[test]
fn what_is_missing_is_named() {
    let sent = Sent::get(IDENTITY);
    let check = |sent: Sent, text: &str| {
        let failure = sent.verify().unwrap_err();
        assert_eq!(failure.query().code, "IncompleteSignature");
        assert_eq!(failure.message(), text);
    };
    check(
        sent.changed("X-Amz-Algorithm=AWS4-HMAC-SHA256&", "")
            .changed("&X-Amz-Signature=", "&X="),
        "AWS query-string parameters must include 'X-Amz-Algorithm'. AWS query-string parameters must include 'X-Amz-Signature'. Re-examine the query-string parameters.",
    );
    check(
        sent.changed("20250101T001000Z", "now"),
        "Date must be in ISO-8601 'basic format'. Got 'now'. See http://en.wikipedia.org/wiki/ISO_8601",
    );
    check(
        sent.changed("AWS4-HMAC-SHA256", "AWS4-ECDSA-P256-SHA256"),
        "Unsupported AWS 'algorithm': 'AWS4-ECDSA-P256-SHA256'.",
    );
}

#[test]
fn a_part_of_a_signature_is_enough_to_be_meant() {
    for (name, expected) in [
        ("X-Amz-Signature", true),
        ("X-Amz-Credential", true),
        ("X-Amz-Algorithm", true),
        ("X-Amz-Expires", false),
    ] {
        let parameter = |asked: &str| (asked == name).then_some("");
        assert_eq!(is_presigned(&parameter), expected, "{name}");
    }
}
