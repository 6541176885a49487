//! Requests as bytes that are ready to send: signed ahead of time, and again before the signature grows old.

#[cfg(test)]
mod tests;

use std::time::{Duration, Instant, SystemTime};

use http::header::{CONTENT_TYPE, HOST};
use http::{HeaderMap, HeaderValue, Method, Uri};
use strongroom_aws::{cloudtrail, cloudwatch, kms, sigv4};
use strongroom_base::hex;
use strongroom_crypto::digest::sha256;

use crate::{Outcome, fault};

/// A signature is good for five minutes (SigV4, request time); it is renewed long before.
const SIGNATURE_AGE_MAX: Duration = Duration::from_secs(100);

/// Who signs, and for whom.
#[derive(Clone, Debug)]
pub struct Signer {
    /// The Host header.
    pub host: String,
    /// The access key id.
    pub access_key_id: String,
    /// The secret access key.
    pub secret_access_key: String,
    /// The token of temporary credentials.
    pub session_token: Option<String>,
    /// The Region.
    pub region: String,
}

/// An API of AWS, and how its operations are called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Api {
    /// Its name in signatures.
    pub service: &'static str,
    /// What its bodies are.
    pub content_type: &'static str,
    /// What a target begins with. Without one the body names the operation.
    pub target_prefix: Option<&'static str>,
}

/// The Key Management Service.
pub const KMS: Api = Api {
    service: "kms",
    content_type: kms::CONTENT_TYPE,
    target_prefix: Some(kms::TARGET_PREFIX),
};
/// Identity and Access Management.
pub const IAM: Api = Api {
    service: "iam",
    content_type: "application/x-www-form-urlencoded",
    target_prefix: None,
};
/// CloudTrail.
pub const CLOUDTRAIL: Api = Api {
    service: "cloudtrail",
    content_type: kms::CONTENT_TYPE,
    target_prefix: Some(cloudtrail::TARGET_PREFIX),
};
/// CloudWatch.
pub const CLOUDWATCH: Api = Api {
    service: "monitoring",
    content_type: cloudwatch::CONTENT_TYPE,
    target_prefix: Some(cloudwatch::TARGET_PREFIX),
};

/// Secrets Manager.
pub const SECRETS_MANAGER: Api = Api {
    service: "secretsmanager",
    content_type: kms::CONTENT_TYPE,
    target_prefix: Some("secretsmanager"),
};
/// Parameter Store.
pub const PARAMETER_STORE: Api = Api {
    service: "ssm",
    content_type: kms::CONTENT_TYPE,
    target_prefix: Some("AmazonSSM"),
};
/// The Resource Groups Tagging API.
pub const TAGGING: Api = Api {
    service: "tagging",
    content_type: kms::CONTENT_TYPE,
    target_prefix: Some("ResourceGroupsTaggingAPI_20170126"),
};

/// The XKS proxy API, whose paths name the operations.
const XKS: Api = Api {
    service: strongroom_xks::SERVICE,
    content_type: strongroom_xks::CONTENT_TYPE,
    target_prefix: None,
};

/// S3, whose methods and paths name the operations.
const S3: Api = Api {
    service: "s3",
    content_type: "application/octet-stream",
    target_prefix: None,
};

/// What is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// An operation of KMS with its body, signed.
    Kms(String, String),
    /// An operation of this API with its body, signed.
    Aws(Api, String, String),
    /// A request to an XKS proxy: path and body, signed.
    Xks(String, String),
    /// A PutObject of S3: path and content, signed.
    Put(String, String),
    /// An unsigned POST, or GET if the body is empty: path, additional headers as `NAME: VALUE`, and body.
    Raw(String, Vec<String>, String),
}

impl Signer {
    /// Head and body of a request, signed now.
    pub fn bytes(&self, call: &Call) -> Outcome<Vec<u8>> {
        match call {
            Call::Kms(action, body) => self.signed(&KMS, "/", action, body),
            Call::Aws(api, action, body) => self.signed(api, "/", action, body),
            Call::Xks(path, body) => self.signed(&XKS, path, "", body),
            Call::Put(path, body) => self.signed(&S3, path, "", body),
            Call::Raw(path, headers, body) => Ok(raw(&self.host, path, headers, body)),
        }
    }

    fn signed(&self, api: &Api, path: &str, action: &str, body: &str) -> Outcome<Vec<u8>> {
        let mut headers = HeaderMap::new();
        let value = |text: &str| HeaderValue::from_str(text).map_err(fault(text.to_owned()));
        headers.insert(HOST, value(&self.host)?);
        headers.insert(CONTENT_TYPE, value(api.content_type)?);
        if let Some(prefix) = api.target_prefix {
            headers.insert("x-amz-target", value(&format!("{prefix}.{action}"))?);
        }
        let (digest, scope) = (sha256(&[body.as_bytes()]), (&*self.region, api.service));
        let mut method = Method::POST;
        if *api == S3 {
            method = Method::PUT;
            headers.insert("x-amz-content-sha256", value(&hex::encode(&digest))?);
        }
        let uri = Uri::try_from(path).map_err(fault(path))?;
        let credentials = sigv4::Credentials {
            access_key_id: &self.access_key_id,
            secret_access_key: self.secret_access_key.as_bytes(),
            session_token: self.session_token.as_deref(),
        };
        let now = wall_seconds()?;
        sigv4::sign(
            &method,
            &uri,
            &mut headers,
            digest,
            &credentials,
            scope,
            now,
        )
        .map_err(|error| error.message())?;
        let mut bytes = format!("{method} {path} HTTP/1.1\r\n").into_bytes();
        write_headers(&headers, &mut bytes);
        // What SDKs send beside it.
        bytes.extend_from_slice(
            format!(
                "user-agent: strongroom-load md/rust lang/rust\r\naccept-encoding: identity\r\n\
                 amz-sdk-request: attempt=1\r\n\
                 amz-sdk-invocation-id: 1234abcd-12ab-34cd-56ef-1234567890ab\r\n\
                 content-length: {}\r\n\r\n{body}",
                body.len()
            )
            .as_bytes(),
        );
        Ok(bytes)
    }
}

fn write_headers(headers: &HeaderMap, bytes: &mut Vec<u8>) {
    for (name, value) in headers {
        bytes.extend_from_slice(name.as_str().as_bytes());
        bytes.extend_from_slice(b": ");
        bytes.extend_from_slice(value.as_bytes());
        bytes.extend_from_slice(b"\r\n");
    }
}

fn raw(host: &str, path: &str, headers: &[String], body: &str) -> Vec<u8> {
    let length = body.len();
    let method = if body.is_empty() { "GET" } else { "POST" };
    let headers: String = headers.iter().flat_map(|line| [line, "\r\n"]).collect();
    format!(
        "{method} {path} HTTP/1.1\r\nhost: {host}\r\n{headers}content-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
    )
    .into_bytes()
}

/// The time, in seconds since the Unix epoch.
fn wall_seconds() -> Outcome<i64> {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    let seconds = since.map_err(fault("the clock"))?.as_secs();
    i64::try_from(seconds).map_err(fault("the clock"))
}

/// A request that is sent again and again.
#[derive(Debug)]
pub struct Prepared {
    call: Call,
    bytes: Vec<u8>,
    signed: Instant,
}

impl Prepared {
    /// Signs a call.
    pub fn new(signer: &Signer, call: Call) -> Outcome<Self> {
        Ok(Self {
            bytes: signer.bytes(&call)?,
            call,
            signed: Instant::now(),
        })
    }

    /// The bytes, with a signature that is good for minutes at `now`.
    pub fn fresh(&mut self, signer: &Signer, now: Instant) -> Outcome<&[u8]> {
        if now.saturating_duration_since(self.signed) > SIGNATURE_AGE_MAX {
            self.bytes = signer.bytes(&self.call)?;
            self.signed = now;
        }
        Ok(&self.bytes)
    }
}
