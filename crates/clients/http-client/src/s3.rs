//! An S3 endpoint, and the access key that signs requests to it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use http::header::{DATE, HOST};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Uri};
use strongroom_aws::sigv4::{self, Credentials, S3};
use strongroom_aws::time::typed;
use strongroom_base::{Clock, Secret, hex};

use crate::endpoint::Endpoint;
use crate::tls::Trusted;

const CONTENT_HASH: HeaderName = HeaderName::from_static("x-amz-content-sha256");

/// Where an S3 store is, and who calls it.
pub struct S3Options {
    /// The endpoint, `http://host:port` or `https://host`; a path in it is put before the bucket.
    pub endpoint: Uri,
    /// The Region of signatures.
    pub region: String,
    /// The access key id.
    pub access_key_id: String,
    /// The secret access key.
    pub secret_access_key: Secret<Vec<u8>>,
    /// Whose certificates are trusted; those of the system without it.
    pub trusted: Option<Trusted>,
    /// Tells the time of signatures.
    pub clock: Arc<dyn Clock>,
}

/// Signs requests to an S3 endpoint.
pub struct S3Client {
    endpoint: Endpoint,
    region: String,
    access_key_id: String,
    secret_access_key: Secret<Vec<u8>>,
    clock: Arc<dyn Clock>,
    /// How far the store's clock is ahead of `clock`.
    skew_seconds: AtomicI64,
}

impl S3Client {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// If the endpoint is not an http or https URL, or there are no certificates to trust.
    pub fn new(options: S3Options) -> io::Result<Self> {
        Ok(Self {
            endpoint: Endpoint::new(options.endpoint, options.trusted)?,
            region: options.region,
            access_key_id: options.access_key_id,
            secret_access_key: options.secret_access_key,
            clock: options.clock,
            skew_seconds: AtomicI64::new(0),
        })
    }

    /// Returns a client with the same credentials and trusted certificates for another `host`.
    ///
    /// # Errors
    /// If that is no host name.
    pub fn with_host(&self, host: &str) -> io::Result<Self> {
        Ok(Self {
            endpoint: self.endpoint.with_host(host)?,
            region: self.region.clone(),
            access_key_id: self.access_key_id.clone(),
            secret_access_key: Secret::new(self.secret_access_key.expose().clone()),
            clock: Arc::clone(&self.clock),
            skew_seconds: AtomicI64::new(self.skew_seconds.load(Ordering::Relaxed)),
        })
    }

    /// Returns where to send requests.
    pub fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Returns the ID of the access key.
    pub fn access_key_id(&self) -> &str {
        &self.access_key_id
    }

    /// Adds the host, the hash of the body and a signature of all headers to `request`.
    ///
    /// # Errors
    /// If the Region or the access key ID cannot be part of a header.
    pub fn sign<B>(&self, request: &mut Request<B>, body_sha256: [u8; 32]) -> io::Result<()> {
        let (method, uri) = (request.method().clone(), request.uri().clone());
        let value = |text: &str| HeaderValue::from_str(text).map_err(io::Error::other);
        let headers = request.headers_mut();
        headers.insert(HOST, value(self.endpoint.authority())?);
        headers.insert(CONTENT_HASH, value(&hex::encode(&body_sha256))?);
        let credentials = Credentials {
            access_key_id: &self.access_key_id,
            secret_access_key: self.secret_access_key.expose(),
            session_token: None,
        };
        let skew = self.skew_seconds.load(Ordering::Relaxed);
        let now = self.clock.now().seconds().saturating_add(skew);
        let scope = (self.region.as_str(), S3);
        sigv4::sign(
            &method,
            &uri,
            headers,
            body_sha256,
            &credentials,
            scope,
            now,
        )
        .map_err(|_| io::Error::other("the Region or the access key ID is invalid"))
    }

    /// Signs later requests with the store's time, as the headers of a response state it. AWS's
    /// SDKs do the same after `RequestTimeTooSkewed`.
    pub fn follow_clock(&self, response: &HeaderMap) {
        let date = response.get(DATE).and_then(|date| date.to_str().ok());
        if let Some(time) = date.and_then(|date| typed::time(date).ok()) {
            let skew = time.seconds().saturating_sub(self.clock.now().seconds());
            self.skew_seconds.store(skew, Ordering::Relaxed);
        }
    }
}
