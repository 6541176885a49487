//! The HTTP client for a remote store. Requests are signed with an unsigned payload, since the
//! ciphertext authenticates itself.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Bytes, BytesMut};
use http::header::{CONTENT_LENGTH, HOST};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use strongroom_aws::s3::admission::StoreFault;
use strongroom_aws::sigv4::{self, S3};
use strongroom_base::Clock;
use strongroom_crypto::legacy_digest::Md5;
use strongroom_http_client::{
    Backoff, Credentials, Endpoint, Flow, Flowing, Unreachable, is_transient,
};
use strongroom_workers::pool::ConnectionPool;
use tokio::time::timeout;

use super::body::{ChannelBody, RequestBody, empty_body, full_body, pump};
use super::errors::{failed, from_response};
use super::response::parse;
use super::target::Target;
use crate::headers::insert_header;
use crate::store::{SealedStream, StoreError};

/// Timeout for the response headers of a request that transfers no content.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for the store to receive, copy or assemble an object.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Maximum time that the store may go without sending data.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size of a buffered response. The largest is a listing of 1,000 keys.
const DOCUMENT_BYTES_MAX: usize = 8 << 20;
/// The store is reported once it has failed this many writes in a row.
const FAILED_WRITES_REPORTED: u64 = 3;

const UNSIGNED: HeaderValue = HeaderValue::from_static("UNSIGNED-PAYLOAD");

/// Signs requests and sends them over pooled connections.
pub(super) struct Client {
    endpoint: Endpoint,
    pub(super) region: String,
    credentials: RwLock<Credentials>,
    clock: Arc<dyn Clock>,
    pool: ConnectionPool<Flow>,
    /// Whether a request has failed since the last successful probe.
    is_suspect: AtomicBool,
    /// The number of writes in a row that ended in an error of the store.
    failed_writes: AtomicU64,
}

impl Client {
    pub(super) fn new(
        endpoint: Endpoint,
        region: String,
        credentials: Credentials,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self {
            endpoint,
            region,
            credentials: RwLock::new(credentials),
            pool: ConnectionPool::new(Arc::clone(&clock)),
            clock,
            is_suspect: AtomicBool::new(false),
            failed_writes: AtomicU64::new(0),
        }
    }

    /// Returns what is wrong with the store. It is probed only after a failure, because requests
    /// may cost money.
    pub(super) async fn fault(self: &Arc<Self>) -> Option<StoreFault> {
        if self.is_suspect.load(Ordering::Relaxed) {
            // A denial also shows that the store answers, and accepts the signature.
            let probe = self.call(Method::GET, &Target::new("", "")).await;
            if matches!(probe, Err(StoreError::Failed(_))) {
                return Some(StoreFault::Unusable);
            }
            self.is_suspect.store(false, Ordering::Relaxed);
        }
        let failures = self.failed_writes.load(Ordering::Relaxed);
        (failures >= FAILED_WRITES_REPORTED).then_some(StoreFault::Unwritable)
    }

    pub(super) fn set_credentials(&self, credentials: Credentials) {
        *self
            .credentials
            .write()
            .unwrap_or_else(PoisonError::into_inner) = credentials;
    }

    /// Sends a request without headers or body, and returns the body of the response.
    pub(super) async fn call(
        self: &Arc<Self>,
        method: Method,
        target: &Target,
    ) -> Result<Bytes, StoreError> {
        let response = self
            .send(method, target, HeaderMap::new(), empty_body())
            .await?;
        response.bytes().await
    }

    /// Sends a document with PUT. S3 requires Content-MD5 for configurations.
    pub(super) async fn put_document(
        self: &Arc<Self>,
        target: &Target,
        document: Vec<u8>,
    ) -> Result<(), StoreError> {
        let mut md5 = Md5::new();
        md5.update(&document);
        let headers = header_map(&[("content-md5", &STANDARD.encode(md5.finish()))])?;
        let response = self.send(Method::PUT, target, headers, full_body(document));
        response.await?.document().await.map(drop)
    }

    /// Sends HEAD, and returns the response whatever its status.
    pub(super) async fn head(
        self: &Arc<Self>,
        target: &Target,
    ) -> Result<(StatusCode, HeaderMap), StoreError> {
        let response = self.exchange(Method::HEAD, target, HeaderMap::new(), empty_body());
        let mut response = response.await?;
        response.next().await?;
        Ok((response.status, response.headers))
    }

    /// Returns the headers of an object, or `None` if it does not exist.
    pub(super) async fn stat(
        self: &Arc<Self>,
        target: &Target,
    ) -> Result<Option<HeaderMap>, StoreError> {
        match self.head(target).await? {
            (StatusCode::OK, headers) => Ok(Some(headers)),
            // S3 API, HeadObject: 405 for the version of a delete marker.
            (StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED, _) => Ok(None),
            (status, _) => Err(from_response(status, &[])),
        }
    }

    /// Sends a request, and returns a successful response as soon as it begins.
    pub(super) async fn send(
        self: &Arc<Self>,
        method: Method,
        target: &Target,
        headers: HeaderMap,
        sent: RequestBody,
    ) -> Result<Response, StoreError> {
        let response = self.exchange(method, target, headers, sent).await?;
        match response.status {
            status if status.is_success() => Ok(response),
            status => Err(from_response(status, &response.bytes().await?)),
        }
    }

    /// Sends a request, and notes its outcome for [`Client::fault`].
    async fn exchange(
        self: &Arc<Self>,
        method: Method,
        target: &Target,
        headers: HeaderMap,
        sent: RequestBody,
    ) -> Result<Response, StoreError> {
        let is_write = method == Method::PUT;
        let response = self.transmit(method, target, headers, sent).await;
        match response.as_ref().map(|it| it.status.as_u16()) {
            Ok(200..300) if is_write => self.failed_writes.store(0, Ordering::Relaxed),
            Ok(500 | 507) if is_write => {
                self.failed_writes.fetch_add(1, Ordering::Relaxed);
            }
            Ok(403 | 500 | 502..) | Err(_) => self.is_suspect.store(true, Ordering::Relaxed),
            Ok(_) => {}
        }
        response
    }

    /// Repeats a read after a transient failure. Only the caller can repeat a write, whose body is
    /// not kept.
    async fn transmit(
        self: &Arc<Self>,
        method: Method,
        target: &Target,
        headers: HeaderMap,
        sent: RequestBody,
    ) -> Result<Response, StoreError> {
        let limit = match sent.1 {
            0 if !headers.contains_key("x-amz-copy-source") => RESPONSE_TIMEOUT,
            _ => TRANSFER_TIMEOUT,
        };
        let is_read = method == Method::GET || method == Method::HEAD;
        let (mut backoff, mut sent) = (Backoff::default(), sent);
        loop {
            let request = self.request(method.clone(), target, headers.clone(), sent)?;
            let outcome = self.attempt(request, limit).await;
            let may_pass = match &outcome {
                Ok(response) => is_transient(response.status),
                Err(cause) => cause.is_transient(),
            };
            if !(is_read && may_pass && backoff.wait().await) {
                return outcome.map_err(|cause| failed(&cause));
            }
            sent = empty_body();
        }
    }

    async fn attempt(
        self: &Arc<Self>,
        request: Request<Flowing>,
        limit: Duration,
    ) -> Result<Response, Unreachable> {
        let mut flow = match self.pool.take(Flow::is_ready) {
            Some(flow) => flow,
            None => self.endpoint.open_flow().await?,
        };
        let response = timeout(limit, flow.send(request)).await;
        let response = response.unwrap_or(Err(Unreachable::Timeout));
        let (parts, body) = response?.into_parts();
        Ok(Response {
            client: Arc::clone(self),
            flow: Some(flow),
            status: parts.status,
            headers: parts.headers,
            body,
        })
    }

    /// Sends a PUT whose body is read from `stream`.
    pub(super) async fn send_stream(
        self: &Arc<Self>,
        target: &Target,
        headers: HeaderMap,
        length: u64,
        stream: &mut dyn SealedStream,
    ) -> Result<Response, StoreError> {
        let (pieces, body) = ChannelBody::new(length);
        let sent = (body.boxed_unsync(), length);
        let mut sending = std::pin::pin!(self.send(Method::PUT, target, headers, sent));
        let mut pumping = std::pin::pin!(pump(stream, pieces));
        tokio::select! {
            pumped = &mut pumping => {
                // On an error the body stays incomplete, which fails the request.
                pumped?;
                sending.await
            }
            response = &mut sending => {
                let response = response?;
                // The store has received the whole body, so the stream is at its end.
                pumping.await?;
                Ok(response)
            }
        }
    }

    fn request(
        &self,
        method: Method,
        target: &Target,
        mut headers: HeaderMap,
        (body, length): RequestBody,
    ) -> Result<Request<Flowing>, StoreError> {
        let base = self.endpoint.uri().path().trim_end_matches('/');
        let uri = Uri::try_from(format!("{base}/{}", target.path())).map_err(|it| failed(&it))?;
        let host = HeaderValue::from_str(self.endpoint.authority()).map_err(|it| failed(&it))?;
        headers.insert(HOST, host);
        headers.insert("x-amz-content-sha256", UNSIGNED);
        if method == Method::PUT || method == Method::POST {
            headers.insert(CONTENT_LENGTH, HeaderValue::from(length));
        }
        let current = self
            .credentials
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        let credentials = sigv4::Credentials {
            access_key_id: &current.access_key_id,
            secret_access_key: current.secret_access_key.expose(),
            session_token: (current.session_token.as_ref()).map(|it| it.expose().as_str()),
        };
        let (scope, now) = ((self.region.as_str(), S3), self.clock.now().seconds());
        sigv4::sign(
            &method,
            &uri,
            &mut headers,
            [0; 32],
            &credentials,
            scope,
            now,
        )
        .map_err(|_| StoreError::Failed("a request cannot be signed".to_owned()))?;
        let mut request = Request::new(body);
        *request.method_mut() = method;
        *request.uri_mut() = uri;
        *request.headers_mut() = headers;
        Ok(request)
    }
}

/// A response whose body may still be arriving.
pub(super) struct Response {
    client: Arc<Client>,
    flow: Option<Flow>,
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    body: Incoming,
}

impl Response {
    /// Returns the next data of the body, or `None` at its end.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, StoreError> {
        loop {
            let frame = timeout(READ_TIMEOUT, self.body.frame()).await;
            let Some(frame) = frame.map_err(|it| failed(&it))? else {
                if let Some(flow) = self.flow.take() {
                    self.client.pool.put(flow);
                }
                return Ok(None);
            };
            match frame.map_err(|it| failed(&it))?.into_data() {
                Ok(data) if !data.is_empty() => return Ok(Some(data)),
                _ => {}
            }
        }
    }

    /// Reads the whole body. S3 sends whitespace for minutes while it copies or assembles.
    pub(super) async fn bytes(mut self) -> Result<Bytes, StoreError> {
        let read = async {
            let mut body = BytesMut::new();
            while let Some(data) = self.next().await? {
                body.extend_from_slice(&data);
                if body.len() > DOCUMENT_BYTES_MAX {
                    return Err(failed(&"a response is too long"));
                }
            }
            Ok(body.freeze())
        };
        timeout(TRANSFER_TIMEOUT, read)
            .await
            .map_err(|it| failed(&it))?
    }

    /// Reads the whole response. S3 may report an error in the body of a 200 response.
    pub(super) async fn document(mut self) -> Result<(HeaderMap, Bytes), StoreError> {
        let (status, headers) = (self.status, std::mem::take(&mut self.headers));
        let body = self.bytes().await?;
        match parse(&body, "Error", |_, _| {}) {
            Ok(()) => Err(from_response(status, &body)),
            Err(_) => Ok((headers, body)),
        }
    }
}

pub(super) fn header_map(pairs: &[(&str, &str)]) -> Result<HeaderMap, StoreError> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        insert_header(&mut headers, name, value).map_err(StoreError::Client)?;
    }
    Ok(headers)
}
