//! A sink for an S3 endpoint. Each object is one signed, path-style PUT on a connection of its own.
//! The sink follows no redirects, and never reveals its secret access key.

use std::io;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{
    CONTENT_ENCODING as ENCODING_HEADER, CONTENT_LENGTH, CONTENT_TYPE as TYPE_HEADER,
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, Uri};
use http_body_util::Full;
use strongroom_base::percent::encode;
use strongroom_crypto::digest::sha256;
use strongroom_http_client::{S3Client, Unreachable};
use tokio::time::timeout;

use super::sink::{CONTENT_ENCODING, CONTENT_TYPE, Object, PutFuture, Sink, SinkError};
use crate::encryption::TRAIL_ARN;

pub use strongroom_http_client::S3Options;

/// The timeout for a whole put, including the connection.
const PUT_TIME_MAX: Duration = Duration::from_secs(60);
/// The maximum size of a response body. Only errors have one.
const ERROR_BYTES_MAX: usize = 16 * 1024;
/// Amazon S3 API, PutObject: needed for buckets with Object Lock.
const CHECKSUM: HeaderName = HeaderName::from_static("x-amz-checksum-sha256");
const METADATA_PREFIX: &str = "x-amz-meta-";
const SSE: &str = "x-amz-server-side-encryption";
const SSE_KEY: &str = "x-amz-server-side-encryption-aws-kms-key-id";
const SSE_CONTEXT: &str = "x-amz-server-side-encryption-context";
const SSE_KMS: &str = "aws:kms";

/// A sink that stores objects at an S3 endpoint.
pub struct S3Sink {
    client: S3Client,
}

impl S3Sink {
    /// Returns a sink for an endpoint, without connecting to it.
    ///
    /// # Errors
    /// If the endpoint is not an http or https URL, or there are no certificates to trust.
    pub fn new(options: S3Options) -> io::Result<Self> {
        Ok(Self {
            client: S3Client::new(options)?,
        })
    }

    async fn send(&self, object: &Object) -> Result<(), SinkError> {
        let request = self.request(object)?;
        let mut connection = self
            .client
            .endpoint()
            .connect()
            .await
            .map_err(unreachable)?;
        let answer = connection.send(request, ERROR_BYTES_MAX).await;
        let answer = answer.map_err(unreachable)?;
        judge(&answer)?;
        // Some S3 stores ignore encryption headers.
        let is_encrypted = answer.headers().get(SSE).is_some_and(|sse| sse == SSE_KMS);
        if object.sse_kms.is_some() && !is_encrypted {
            return Err(SinkError::new("EncryptionNotConfirmed"));
        }
        Ok(())
    }

    fn request(&self, object: &Object) -> Result<Request<Full<Bytes>>, SinkError> {
        let path = path(self.client.endpoint().uri(), object)?;
        let mut request = Request::new(Full::new(object.body.clone()));
        *request.method_mut() = Method::PUT;
        *request.uri_mut() = path;
        let hash = sha256(&[&object.body]);
        *request.headers_mut() = self.headers(object, &hash)?;
        let signed = self.client.sign(&mut request, hash);
        signed.map_err(|_| SinkError::new("InvalidCredentials"))?;
        Ok(request)
    }

    fn headers(&self, object: &Object, hash: &[u8; 32]) -> Result<HeaderMap, SinkError> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_LENGTH, HeaderValue::from(object.body.len()));
        headers.insert(TYPE_HEADER, HeaderValue::from_static(CONTENT_TYPE));
        headers.insert(ENCODING_HEADER, HeaderValue::from_static(CONTENT_ENCODING));
        headers.insert(CHECKSUM, value(&STANDARD.encode(hash))?);
        if let Some(sse) = &object.sse_kms {
            let context = serde_json::Value::from_iter([(TRAIL_ARN, sse.trail_arn.as_str())]);
            headers.insert(SSE, HeaderValue::from_static(SSE_KMS));
            headers.insert(SSE_KEY, value(&sse.key_arn)?);
            headers.insert(SSE_CONTEXT, value(&STANDARD.encode(context.to_string()))?);
        }
        for (name, text) in &object.metadata {
            let name = HeaderName::try_from(format!("{METADATA_PREFIX}{name}"));
            headers.insert(name.map_err(|_| SinkError::invalid_name())?, value(text)?);
        }
        Ok(headers)
    }
}

impl Sink for S3Sink {
    fn put<'a>(&'a self, object: &'a Object) -> PutFuture<'a> {
        Box::pin(async move {
            let sending = timeout(PUT_TIME_MAX, self.send(object));
            sending.await.unwrap_or_else(|_| Err(SinkError::timeout()))
        })
    }

    fn supports_sse_kms(&self) -> bool {
        true
    }

    fn access_key_id(&self) -> Option<&str> {
        Some(self.client.access_key_id())
    }
}

fn unreachable(error: Unreachable) -> SinkError {
    match error {
        Unreachable::Timeout => SinkError::timeout(),
        Unreachable::Connect(_) | Unreachable::Ended(_) => SinkError::unreachable(),
        Unreachable::Proxy(error) => {
            tracing::warn!(%error, "cannot reach the S3 delivery endpoint");
            SinkError::new("ProxyFailed")
        }
        Unreachable::Tls(error) => {
            tracing::warn!(%error, "TLS connection to the S3 delivery endpoint failed");
            SinkError::new("TlsFailed")
        }
    }
}

/// Returns `PATH/BUCKET/KEY`, percent-encoded. Refuses empty, `.` and `..` segments, which a server
/// could resolve to another path.
fn path(endpoint: &Uri, object: &Object) -> Result<Uri, SinkError> {
    let Object { bucket, key, .. } = object;
    let parts = std::iter::once(bucket.as_str()).chain(key.split('/'));
    let mut path = endpoint.path().trim_end_matches('/').to_owned();
    for part in parts {
        if matches!(part, "" | "." | "..") {
            return Err(SinkError::invalid_name());
        }
        path.push('/');
        encode(part.as_bytes(), &mut path);
    }
    Uri::try_from(path).map_err(|_| SinkError::invalid_name())
}

fn value(text: &str) -> Result<HeaderValue, SinkError> {
    HeaderValue::from_str(text).map_err(|_| SinkError::invalid_name())
}

fn judge(answer: &Response<Bytes>) -> Result<(), SinkError> {
    let status = answer.status();
    if status.is_success() {
        return Ok(());
    }
    let text = String::from_utf8_lossy(answer.body());
    let code = code_of(&text).map(SinkError::new);
    Err(code.unwrap_or_else(|| SinkError::new(&format!("HttpStatus{}", status.as_u16()))))
}

/// Amazon S3 API Reference, "Error Responses": the Code of the XML body.
fn code_of(text: &str) -> Option<&str> {
    let (_, rest) = text.split_once("<Code>")?;
    rest.split_once("</Code>").map(|(code, _)| code)
}

#[cfg(test)]
mod tests;
