//! The client for the service's S3 socket, which only the gateway can reach. It carries admission
//! messages, and KMS calls on behalf of a request's caller.

mod admissions;
mod kms;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST};
use http::{HeaderValue, Method, Request, Response, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use strongroom_aws::s3::admission::{Message, STORE_HEADER};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::{Clock, Secret};
use strongroom_workers::PerWorker;
use tokio::net::UnixStream;
use tokio::time::timeout;
use zeroize::Zeroize;

use self::admissions::Queue;
use crate::object::WrappingKey;
use crate::pool::ConnectionPool;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response. The largest reports on each of 1,000 keys to delete.
const RESPONSE_BYTES_MAX: usize = 2 << 20;

const NO_SERVER: &str = "The S3 gateway cannot reach the Strongroom server. Start the server, or \
                         check the gateway's --service option and its log.";

/// A client for the service.
pub struct Service {
    socket: PathBuf,
    /// The name of the gateway's store, which accompanies every request.
    store: Option<HeaderValue>,
    pool: ConnectionPool<SendRequest<Full<Bytes>>>,
    queue: PerWorker<Queue>,
}

impl Service {
    /// Creates a client for `socket`. It connects on first use.
    pub fn new(socket: PathBuf, clock: Arc<dyn Clock>) -> Self {
        Self {
            socket,
            store: None,
            pool: ConnectionPool::new(clock),
            queue: PerWorker::new(Queue::default),
        }
    }

    /// Names the gateway's store to the service, as [`STORE_HEADER`] describes.
    #[must_use]
    pub fn with_store(self, name: HeaderValue) -> Self {
        let store = Some(name);
        Self { store, ..self }
    }

    /// Whether the service knows which store the gateway uses.
    pub(crate) fn names_store(&self) -> bool {
        self.store.is_some()
    }

    /// Sends a message and returns its reply.
    pub async fn call<M: Message>(&self, message: &M) -> Result<M::Reply, Error> {
        let body = serde_json::to_vec(message).map_err(|error| unavailable(&error))?;
        self.call_serialized::<M>(body).await
    }

    /// Sends a message that is already serialized as JSON.
    async fn call_serialized<M: Message>(&self, body: Vec<u8>) -> Result<M::Reply, Error> {
        let mut request = Request::new(Full::new(Bytes::from(body)));
        *request.uri_mut() = Uri::from_static(M::PATH);
        let response = self.send(request).await?;
        if response.status().is_success() {
            return serde_json::from_slice(response.body()).map_err(|error| unavailable(&error));
        }
        let error = serde_json::from_slice(response.body());
        Err(error.unwrap_or_else(|_| unavailable(&response.status())))
    }

    async fn send(&self, mut request: Request<Full<Bytes>>) -> Result<Response<Bytes>, Error> {
        *request.method_mut() = Method::POST;
        let headers = request.headers_mut();
        headers.insert(HOST, HeaderValue::from_static("localhost"));
        let json = HeaderValue::from_static("application/x-amz-json-1.1");
        headers.insert(CONTENT_TYPE, json);
        if let Some(store) = &self.store {
            headers.insert(STORE_HEADER, store.clone());
        }
        let response = timeout(RESPONSE_TIMEOUT, self.exchange(request)).await;
        response.unwrap_or_else(|_| Err(unavailable(&"the request timed out")))
    }

    async fn exchange(&self, mut request: Request<Full<Bytes>>) -> Result<Response<Bytes>, Error> {
        loop {
            let (mut connection, is_new) = match self.pool.take(SendRequest::is_ready) {
                Some(connection) => (connection, false),
                None => (self.connect().await?, true),
            };
            connection.ready().await.map_err(|it| unavailable(&it))?;
            match connection.try_send_request(request).await {
                Ok(response) => {
                    let (parts, body) = response.into_parts();
                    let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await;
                    let body = body.map_err(|error| unavailable(&error))?.to_bytes();
                    self.pool.put(connection);
                    return Ok(Response::from_parts(parts, body));
                }
                Err(mut failed) => match failed.take_message().filter(|_| !is_new) {
                    // The service closed the idle connection before the request was sent, so retry.
                    Some(unsent) => request = unsent,
                    None => return Err(unavailable(failed.error())),
                },
            }
        }
    }

    async fn connect(&self) -> Result<SendRequest<Full<Bytes>>, Error> {
        let stream = UnixStream::connect(&self.socket).await;
        let stream = stream.map_err(|error| Error {
            message: NO_SERVER.to_owned(),
            ..unavailable(&error)
        })?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|error| unavailable(&error))?;
        // Connection errors also surface through `sender`.
        tokio::spawn(async move { drop(connection.await) });
        Ok(sender)
    }
}

/// Decodes a 32-byte key from base64, and zeroizes the text.
pub(crate) fn wrapping_key(mut text: String) -> Result<WrappingKey, Error> {
    let bytes = STANDARD.decode(&text).map(Secret::new);
    text.zeroize();
    let bytes = bytes.map_err(|error| unavailable(&error))?;
    let key = Secret::from_slice(bytes.expose());
    key.map(Arc::new)
        .ok_or_else(|| unavailable(&"a key is not 32 bytes long"))
}

/// Logs `reason` and returns ServiceUnavailable, which does not reveal it.
fn unavailable(reason: &dyn std::fmt::Display) -> Error {
    tracing::warn!(%reason, "a request to the service failed");
    Code::ServiceUnavailable.into()
}
