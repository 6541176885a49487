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
use http_body_util::Full;
use strongroom_aws::s3::admission::{Message, STORE_HEADER};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::{Clock, Secret};
use strongroom_workers::PerWorker;
use strongroom_workers::socket_client::{SocketClient, SocketError};
use tokio::time::timeout;
use zeroize::Zeroize;

use self::admissions::Queue;
use crate::object::WrappingKey;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum size of a response. The largest reports on each of 1,000 keys to delete.
const RESPONSE_BYTES_MAX: usize = 2 << 20;

const NO_SERVER: &str = "The S3 gateway cannot reach the Strongroom server. Start the server, or \
                         check the gateway's --service option and its log.";

/// A client for the service.
pub struct Service {
    socket: SocketClient,
    /// The name of the gateway's store, which accompanies every request.
    store: Option<HeaderValue>,
    queue: PerWorker<Queue>,
}

impl Service {
    /// Creates a client for `socket`. It connects on first use.
    pub fn new(socket: PathBuf, clock: Arc<dyn Clock>) -> Self {
        Self {
            socket: SocketClient::new(socket, clock, RESPONSE_BYTES_MAX),
            store: None,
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

    /// Sends a periodic message. It logs no failure, because the server may be stopped, sealed or of
    /// an earlier release.
    pub(crate) async fn call_quietly<M: Message>(&self, message: &M) -> Option<M::Reply> {
        let body = serde_json::to_vec(message).ok()?;
        let mut request = Request::new(Full::new(Bytes::from(body)));
        *request.uri_mut() = Uri::from_static(M::PATH);
        self.prepare(&mut request);
        let response = timeout(RESPONSE_TIMEOUT, self.socket.send(request)).await;
        let response = response.ok()?.ok()?;
        match response.status().is_success() {
            true => serde_json::from_slice(response.body()).ok(),
            false => None,
        }
    }

    fn prepare(&self, request: &mut Request<Full<Bytes>>) {
        *request.method_mut() = Method::POST;
        let headers = request.headers_mut();
        headers.insert(HOST, HeaderValue::from_static("localhost"));
        let json = HeaderValue::from_static("application/x-amz-json-1.1");
        headers.insert(CONTENT_TYPE, json);
        if let Some(store) = &self.store {
            headers.insert(STORE_HEADER, store.clone());
        }
    }

    async fn send(&self, mut request: Request<Full<Bytes>>) -> Result<Response<Bytes>, Error> {
        self.prepare(&mut request);
        match timeout(RESPONSE_TIMEOUT, self.socket.send(request)).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(SocketError::Connect(error))) => Err(Error {
                message: NO_SERVER.to_owned(),
                ..unavailable(&error)
            }),
            Ok(Err(SocketError::Exchange(error))) => Err(unavailable(&error)),
            Err(_) => Err(unavailable(&"the request timed out")),
        }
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
