//! Signature Version 2 for presigned URLs and form uploads, which version 1 of the AWS CLI and
//! boto3 still generate.
//!
//! Source: S3 User Guide, "Signing and authenticating REST requests (AWS signature version 2)".

use std::collections::BTreeMap;

use super::address::percent_decode;
use super::headers::{decode, latin1};
use super::redaction::hide_secrets;
use super::{Code, Error, Form, Request};
use crate::text::s3 as text;
use crate::time::iso8601;

/// The query parameters that the signature covers. The holder of a URL can change all others.
const SIGNED_PARAMETERS: &[&str] = &[
    "accelerate",
    "acl",
    "attributes",
    "cors",
    "delete",
    "encryption",
    "lifecycle",
    "location",
    "logging",
    "notification",
    "object-lock",
    "partNumber",
    "policy",
    "replication",
    "requestPayment",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "restore",
    "select",
    "select-type",
    "tagging",
    "torrent",
    "uploadId",
    "uploads",
    "versionId",
    "versioning",
    "versions",
    "website",
];

/// An unverified Signature Version 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SignatureV2<'a> {
    /// The access key ID of the claimed signer.
    pub access_key_id: &'a str,
    /// The session token.
    pub session_token: Option<&'a str>,
    /// The HMAC-SHA1 in base64.
    pub signature: &'a str,
    /// The `Expires` of a URL, in seconds since the epoch. A form expires with its policy.
    expires: Option<i64>,
}

impl<'a> SignatureV2<'a> {
    /// Returns whether `request` has any Signature Version 2 parameter.
    pub fn is_present(request: &Request) -> bool {
        let mut names = ["AWSAccessKeyId", "Signature"].into_iter();
        names.any(|name| request.parameters.has(name))
    }

    /// Parses the signature of a presigned URL at `now`, in seconds since the epoch. Fails with
    /// AccessDenied if the URL is incomplete or expired.
    pub fn parse(request: &'a Request, now: i64) -> Result<Self, Error> {
        let denied = |text: &str| Error::new(Code::AccessDenied, text);
        let parameter = |name| {
            let value = request.parameters.get(name);
            let value = value.filter(|value| !value.is_empty());
            value.ok_or_else(|| denied(text::INCOMPLETE_V2_URL))
        };
        if !is_unambiguous(request) {
            return Err(Error::new(
                Code::InvalidRequest,
                text::UNSUPPORTED_SIGNATURE,
            ));
        }
        let sent = parameter("Expires")?;
        let expires = sent.parse::<i64>();
        let expires = expires.map_err(|_| denied(&text::invalid_expires(sent)))?;
        let parsed = Self {
            access_key_id: parameter("AWSAccessKeyId")?,
            session_token: request.header("x-amz-security-token"),
            signature: parameter("Signature")?,
            expires: Some(expires),
        };
        match now > expires {
            true => Err(expired(expires, now)),
            false => Ok(parsed),
        }
    }

    /// Parses the signature of a form upload. Fails with InvalidArgument if a field is missing.
    pub(crate) fn from_form(form: &'a Form) -> Result<Self, Error> {
        form.required("policy")?;
        Ok(Self {
            access_key_id: form.required("awsaccesskeyid")?,
            session_token: form.field("x-amz-security-token"),
            signature: form.required("signature")?,
            expires: None,
        })
    }

    /// Returns the string that the signature covers.
    pub fn string_to_sign(&self, request: &Request) -> String {
        let Some(expires) = self.expires else {
            let policy = request.form.as_ref().and_then(|form| form.field("policy"));
            return policy.unwrap_or_default().to_owned();
        };
        let header = |name| request.header_text(name).unwrap_or_default();
        let method = &request.method;
        let (md5, content_type) = (header("content-md5"), header("content-type"));
        let mut signed = format!("{method}\n{md5}\n{content_type}\n{expires}\n");
        for (name, value) in amz_headers(request) {
            signed.push_str(&format!("{name}:{}\n", value.trim()));
        }
        signed.push_str(&canonical_resource(request));
        signed
    }

    /// Returns the error for a wrong signature.
    pub fn mismatch(&self, request: &Request) -> Error {
        Error::from(Code::SignatureDoesNotMatch)
            .with("AWSAccessKeyId", self.access_key_id)
            .with("StringToSign", hide_secrets(&self.string_to_sign(request)))
            .with("SignatureProvided", self.signature)
    }
}

/// Returns the error for a presigned URL that expired at `end`.
pub(crate) fn expired(end: i64, now: i64) -> Error {
    let time = |seconds: i64| iso8601(strongroom_base::UnixMillis(seconds.saturating_mul(1000)));
    Error::new(Code::AccessDenied, text::EXPIRED)
        .with("Expires", time(end))
        .with("ServerTime", time(now))
}

/// Returns whether the signature determines the operation and its target. It does not if the
/// subresource is unsigned, or if a value swallows the next parameter: values are signed unescaped.
fn is_unambiguous(request: &Request) -> bool {
    let is_signed = |name: &str| SIGNED_PARAMETERS.contains(&name);
    let hides_parameter = |value: &str| {
        let mut rest = value.split('&').skip(1);
        rest.any(|part| is_signed(part.split('=').next().unwrap_or_default()))
    };
    let (mut selectors, mut parameters) = (request.route.query.iter(), request.parameters.all());
    selectors.all(|name| is_signed(name) || *name == "list-type")
        && !parameters.any(|(name, value)| is_signed(name) && hides_parameter(value))
}

/// Returns the `x-amz-` headers and query parameters, sorted by name.
fn amz_headers(request: &Request) -> BTreeMap<String, String> {
    let headers = request.headers.keys().map(|name| {
        let values = request.headers.get_all(name).iter();
        let values: Vec<_> = values.map(|value| latin1(value.as_bytes())).collect();
        (name.to_string(), decode(&values.join(",")).into_owned())
    });
    let parameters = request.parameters.all();
    headers
        .chain(parameters.map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned())))
        .filter(|(name, _)| name.starts_with("x-amz-"))
        .collect()
}

/// Returns the canonicalized resource: the raw path including the bucket, and the signed parameters
/// sorted by name.
fn canonical_resource(request: &Request) -> String {
    let path = request.uri.path();
    let mut resource = match (&request.host_bucket, path) {
        (Some(bucket), path) => format!("/{bucket}{path}"),
        (None, path) => path.to_owned(),
    };
    let query = request.uri.query().unwrap_or_default().split('&');
    let parts = query.map(|part| {
        part.split_once('=')
            .map_or((part, None), |(name, value)| (name, Some(value)))
    });
    let mut signed: Vec<_> = parts
        .map(|(name, value)| (percent_decode(name).unwrap_or_default(), value))
        .filter(|(name, _)| SIGNED_PARAMETERS.contains(&&**name))
        .collect();
    signed.sort_unstable();
    for (index, (name, value)) in signed.into_iter().enumerate() {
        resource.push(if index == 0 { '?' } else { '&' });
        resource.push_str(&name);
        if let Some(value) = value {
            resource.push('=');
            // Invalid escapes were rejected when the request was parsed.
            resource.push_str(&percent_decode(value).unwrap_or_default());
        }
    }
    resource
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use strongroom_crypto::hmac::verify_sha1;

    use super::super::admission::Head;
    use super::super::{Code, Request};
    use super::SignatureV2;

    const SECRET: &[u8] = b"wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";

    fn request(target: &str, headers: &[(&str, &str)], host_bucket: Option<&str>) -> Request {
        let text = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        let head = Head {
            method: "GET".to_owned(),
            target: target.to_owned(),
            headers: headers.iter().map(text).collect(),
            peer: Ipv4Addr::LOCALHOST.into(),
            is_secure: true,
            is_trusted_loopback: false,
            tls_version: None,
            form: None,
            host_bucket: host_bucket.map(str::to_owned),
        };
        Request::parse(&head).ok().unwrap()
    }

    /// The query string example of S3 User Guide, "Signing and authenticating REST requests".
    #[test]
    fn the_documented_example_verifies() {
        let target = "/photos/puppy.jpg?AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620";
        let sent = request(target, &[], Some("johnsmith"));
        let parsed = SignatureV2::parse(&sent, 1_175_139_620).unwrap();
        let signed = parsed.string_to_sign(&sent);
        let signature = STANDARD.decode(parsed.signature).unwrap();
        assert_eq!(verify_sha1(SECRET, signed.as_bytes(), &signature), Ok(()));
        let expired = SignatureV2::parse(&sent, 1_175_139_621).unwrap_err();
        assert_eq!(
            (expired.code, expired.message.as_str()),
            (Code::AccessDenied, "Request has expired")
        );
    }

    #[test]
    fn the_signature_covers_subresources_and_amz_headers() {
        let sent = request(
            "/b/a%20b?versionId=1%2F2&x=y&AWSAccessKeyId=A&Signature=S&Expires=7&x-amz-security-token=T&acl",
            &[("content-type", "text/plain"), ("x-amz-acl", " private")],
            None,
        );
        let parsed = SignatureV2::parse(&sent, 7).unwrap();
        assert_eq!(parsed.session_token, Some("T"));
        assert_eq!(
            parsed.string_to_sign(&sent),
            "GET\n\ntext/plain\n7\nx-amz-acl:private\nx-amz-security-token:T\n/b/a%20b?acl&versionId=1/2"
        );
        let incomplete = request("/b/a?AWSAccessKeyId=A&Expires=7", &[], None);
        assert!(
            SignatureV2::is_present(&incomplete) && SignatureV2::parse(&incomplete, 7).is_err()
        );
    }
}
