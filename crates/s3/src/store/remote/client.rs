//! The HTTP client for a remote store. Requests are signed with an unsigned payload, since the
//! ciphertext authenticates itself.

use std::pin::Pin;
use std::sync::{Arc, PoisonError, RwLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Bytes, BytesMut};
use http::header::{CONTENT_LENGTH, HOST};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri};
use http_body::{Body, Frame, SizeHint};
use http_body_util::{BodyExt, Empty, Full};
use hyper::body::Incoming;
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::sigv4::{self, S3};
use strongroom_aws::uri::encode;
use strongroom_base::Clock;
use strongroom_client::{Credentials, Endpoint, Flow, Flowing, Unreachable};
use strongroom_crypto::legacy_digest::Md5;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::pool::ConnectionPool;
use crate::reply;
use crate::request::latin1;
use crate::store::{NULL_VERSION, SealedStream, StoreError};
use crate::xml;

/// Timeout for the response headers of a request that transfers no content.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for the store to receive, copy or assemble an object.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Maximum time that the store may go without sending data.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size of a buffered response. The largest is a listing of 1,000 keys.
const DOCUMENT_BYTES_MAX: usize = 8 << 20;
/// The number of body frames that are queued for the connection.
const QUEUED_FRAMES_MAX: usize = 1;
const METADATA_TOO_LARGE: &str = "The metadata and the object's encrypted key together exceed the \
    limit of the backing store. Shorten the metadata or the encryption context.";
const UNSIGNED: HeaderValue = HeaderValue::from_static("UNSIGNED-PAYLOAD");

/// The bucket, key and query parameters of a request to a remote store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    bucket: String,
    key: String,
    parameters: Vec<(&'static str, String)>,
}

impl Target {
    /// Names an object, or the bucket itself if `key` is empty.
    pub(super) fn new(bucket: &str, key: &str) -> Self {
        Self {
            bucket: bucket.to_owned(),
            key: key.to_owned(),
            parameters: Vec::new(),
        }
    }

    /// Returns a copy with one more query parameter.
    pub(super) fn with(&self, name: &'static str, value: impl ToString) -> Self {
        let mut target = self.clone();
        target.parameters.push((name, value.to_string()));
        target
    }

    /// Returns a copy that names `version`, if one is given.
    pub(super) fn with_version(&self, version: Option<&str>) -> Self {
        match version {
            Some(version) => self.with("versionId", version),
            None => self.clone(),
        }
    }

    /// Returns `BUCKET/KEY?PARAMETERS`, percent-encoded.
    pub(super) fn path(&self) -> String {
        let mut path = String::new();
        encode(self.bucket.as_bytes(), &mut path);
        if !self.key.is_empty() {
            path.push('/');
        }
        for (at, part) in self.key.split('/').enumerate() {
            if at > 0 {
                path.push('/');
            }
            encode(part.as_bytes(), &mut path);
        }
        for (at, (name, value)) in self.parameters.iter().enumerate() {
            path.push(if at == 0 { '?' } else { '&' });
            path.push_str(name);
            path.push('=');
            encode(value.as_bytes(), &mut path);
        }
        path
    }
}

/// Signs requests and sends them over pooled connections.
pub(super) struct Client {
    endpoint: Endpoint,
    pub(super) region: String,
    credentials: RwLock<Credentials>,
    clock: Arc<dyn Clock>,
    pool: ConnectionPool<Flow>,
}

/// A request body and its length.
pub(super) type RequestBody = (Flowing, u64);

pub(super) fn empty_body() -> RequestBody {
    (
        Empty::new().map_err(|never| match never {}).boxed_unsync(),
        0,
    )
}

/// Returns a body that is held in memory.
pub(super) fn full_body(body: impl Into<Bytes>) -> RequestBody {
    let body = body.into();
    let length = body.len() as u64;
    (
        Full::new(body)
            .map_err(|never| match never {})
            .boxed_unsync(),
        length,
    )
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
        }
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

    async fn exchange(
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
        let request = self.request(method, target, headers, sent)?;
        let mut flow = match self.pool.take(Flow::is_ready) {
            Some(flow) => flow,
            None => self.endpoint.open_flow().await.map_err(|it| failed(&it))?,
        };
        let response = timeout(limit, flow.send(request)).await;
        let response = response.unwrap_or(Err(Unreachable::Timeout));
        let (parts, body) = response.map_err(|it| failed(&it))?.into_parts();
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

pub(super) fn failed(error: &dyn std::fmt::Display) -> StoreError {
    StoreError::Failed(format!("the S3 store: {error}"))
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

/// Calls `visit` with the path below `root` and the text of each element. A response that is empty,
/// truncated or has another root is a failure of the store, not of the client.
pub(super) fn parse(
    document: &[u8],
    root: &str,
    mut visit: impl FnMut(&str, String),
) -> Result<(), StoreError> {
    let read = xml::read(document.trim_ascii_start(), |path, text| {
        match path.split_once('/').unwrap_or((path, "")) {
            (found, _) if found != root => return Err(Code::MalformedXml.into()),
            (_, below) => visit(below, text),
        }
        Ok(())
    });
    read.map_err(|_| failed(&format!("a response is not a complete {root}")))
}

/// Returns the text of a required element, without surrounding quotes.
pub(super) fn element(document: &[u8], root: &str, name: &str) -> Result<String, StoreError> {
    let mut found = None;
    parse(document, root, |path, text| {
        if path == name && !text.is_empty() {
            found = Some(text.trim_matches('"').to_owned());
        }
    })?;
    found.ok_or_else(|| failed(&format!("{root} has no {name}")))
}

pub(super) fn header_map(pairs: &[(&str, &str)]) -> Result<HeaderMap, StoreError> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        reply::insert(&mut headers, name, value).map_err(StoreError::Client)?;
    }
    Ok(headers)
}

pub(super) fn unsupported(feature: &str) -> StoreError {
    let message = format!("The backing store does not support {feature}.");
    StoreError::Client(Error::new(Code::NotImplemented, message))
}

/// Returns whether the store lacks an optional call, or the gateway's credentials do not allow it.
pub(super) fn is_unavailable(error: &StoreError) -> bool {
    matches!(error, StoreError::Denied) || is_unsupported(error)
}

pub(super) fn is_unsupported(error: &StoreError) -> bool {
    matches!(error, StoreError::Client(error) if error.code == Code::NotImplemented)
}

/// Maps an error response of the store.
pub(super) fn from_response(status: StatusCode, body: &[u8]) -> StoreError {
    let (mut code, mut message) = (String::new(), String::new());
    // A malformed body may still have yielded a code.
    let _ = xml::read(body, |path, text| {
        match path {
            "Error/Code" => code = text,
            "Error/Message" => message = text,
            _ => {}
        }
        Ok(())
    });
    let relayed = |code, message: &str| StoreError::Client(Error::new(code, message));
    match (code.as_str(), status) {
        ("BucketAlreadyExists" | "BucketAlreadyOwnedByYou", _) => StoreError::ForeignBucket,
        ("AccessDenied", _) => StoreError::Denied,
        ("TooManyBuckets", _) => relayed(Code::TooManyBuckets, &message),
        ("InvalidBucketName", _) => relayed(Code::InvalidBucketName, &message),
        ("InvalidArgument", _) => relayed(Code::InvalidArgument, &message),
        ("InvalidTag", _) => relayed(Code::InvalidTag, &message),
        ("EntityTooLarge", _) => relayed(Code::EntityTooLarge, &message),
        // Ranges are computed from the length that the object had.
        (_, StatusCode::RANGE_NOT_SATISFIABLE) => StoreError::Replaced,
        ("SlowDown", _) => StoreError::Client(Code::SlowDown.into()),
        ("ConditionalRequestConflict", _) => {
            StoreError::Client(Code::ConditionalRequestConflict.into())
        }
        ("MetadataTooLarge" | "RequestHeaderSectionTooLarge", _) => {
            relayed(Code::MetadataTooLarge, METADATA_TOO_LARGE)
        }
        ("NotImplemented", _) | (_, StatusCode::NOT_IMPLEMENTED) => unsupported("this request"),
        ("AuthorizationHeaderMalformed", _)
        | (_, StatusCode::MOVED_PERMANENTLY | StatusCode::TEMPORARY_REDIRECT) => {
            failed(&"the bucket is in another Region; check --store and --store-region")
        }
        ("NoSuchBucket", _) => StoreError::NoSuchBucket,
        ("BucketNotEmpty", _) => StoreError::NotEmpty,
        ("NoSuchUpload", _) => StoreError::NoSuchUpload,
        ("InvalidPart", _) => StoreError::NoSuchPart,
        ("PreconditionFailed", _) | (_, StatusCode::PRECONDITION_FAILED) => {
            StoreError::PreconditionFailed
        }
        // These include keys that the store cannot represent.
        (
            "InvalidRequest"
            | "KeyTooLongError"
            | "InvalidObjectState"
            | "ExistingObjectIsDirectory"
            | "ExistingObjectIsFile",
            _,
        ) => relayed(Code::InvalidRequest, &message),
        ("NoSuchKey" | "NoSuchVersion", _) | ("", StatusCode::NOT_FOUND) => {
            StoreError::NoSuchObject
        }
        _ => failed(&format!("{status} {code}: {message}")),
    }
}

/// A request body that is fed through a channel by [`pump`].
struct ChannelBody {
    pieces: mpsc::Receiver<Bytes>,
    remaining: u64,
}

impl ChannelBody {
    fn new(length: u64) -> (mpsc::Sender<Bytes>, Self) {
        let (sender, pieces) = mpsc::channel(QUEUED_FRAMES_MAX);
        let remaining = length;
        (sender, Self { pieces, remaining })
    }
}

/// Buffers a whole stream, and returns it once it is verified.
pub(super) async fn buffer(stream: &mut dyn SealedStream) -> Result<BytesMut, StoreError> {
    let mut buffered = BytesMut::new();
    while let Some(piece) = stream.next().await? {
        buffered.extend_from_slice(&piece);
    }
    Ok(buffered)
}

async fn pump(
    stream: &mut dyn SealedStream,
    pieces: mpsc::Sender<Bytes>,
) -> Result<(), StoreError> {
    while let Some(piece) = stream.next().await? {
        if pieces.send(piece).await.is_err() {
            // The store responded early or the connection closed. The request reports the error.
            return Ok(());
        }
    }
    Ok(())
}

impl Body for ChannelBody {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if self.remaining == 0 {
            return Poll::Ready(None);
        }
        let Some(piece) = ready!(self.pieces.poll_recv(context)) else {
            return Poll::Ready(Some(Err("the body ended early".into())));
        };
        self.remaining = self.remaining.saturating_sub(piece.len() as u64);
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.remaining == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.remaining)
    }
}

/// Returns a header value, in which each character stands for one byte.
pub(super) fn header(headers: &HeaderMap, name: &str) -> Option<String> {
    let value = headers.get(name)?;
    Some(latin1(value.as_bytes()).into_owned())
}

/// Returns the ETag of a response, without quotes.
pub(super) fn etag(headers: &HeaderMap) -> Result<String, StoreError> {
    let etag = header(headers, "etag").ok_or_else(|| failed(&"a response has no ETag"))?;
    Ok(etag.trim_matches('"').to_owned())
}

/// Returns the version ID of a response, or the null version.
pub(super) fn version_id(headers: &HeaderMap) -> String {
    header(headers, "x-amz-version-id").unwrap_or_else(|| NULL_VERSION.to_owned())
}
