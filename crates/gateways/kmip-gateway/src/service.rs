//! The client for the server's KMIP socket.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http::request::Builder;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use serde_json::Value;
use strongroom_aws::kmip::{Client, READY_PATH, TARGET_PREFIX, result_reason};
use strongroom_base::Clock;
use strongroom_kmip_protocol::{Call, Failure, Reason, Version};
use strongroom_workers::socket_client::{SocketClient, SocketError};
use tokio::sync::Semaphore;
use tokio::time::timeout;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// Short enough that a client still tries its next server if this one hangs.
const READY_TIMEOUT: Duration = Duration::from_secs(4);
const OUTPUT_BYTES_MAX: usize = 2 << 20;
/// The socket admits 256 connections, including the idle ones of each worker.
const CALLS_MAX: usize = 128;

/// A client for the service.
pub struct Service {
    socket: SocketClient,
    calls: Semaphore,
}

/// Why the server gave no result. A change may or may not have happened.
#[derive(Debug)]
pub enum Unavailable {
    /// The exchange failed.
    Socket(SocketError),
    /// The server did not respond in time.
    Timeout,
    /// The server is sealed, or not ready for another reason.
    NotReady,
    /// The socket belongs to another service.
    WrongSocket,
}

impl Service {
    /// Creates a client for `socket`. It connects on first use.
    pub fn new(socket: PathBuf, clock: Arc<dyn Clock>) -> Self {
        Self {
            socket: SocketClient::new(socket, clock, OUTPUT_BYTES_MAX),
            calls: Semaphore::new(CALLS_MAX),
        }
    }

    /// Sends a message of the gateway itself, which has no output.
    ///
    /// # Errors
    /// The server did not accept it.
    pub async fn post(&self, path: &str, body: &[u8]) -> Result<(), Unavailable> {
        match self.send(Request::post(path), body).await?.status() {
            StatusCode::OK => Ok(()),
            _ => Err(Unavailable::WrongSocket),
        }
    }

    /// Asks whether the server is ready for clients.
    pub(crate) async fn check_ready(&self) -> Result<(), Unavailable> {
        timeout(READY_TIMEOUT, self.post(READY_PATH, &[]))
            .await
            .map_err(|_| Unavailable::Timeout)?
    }

    /// Performs a batch item for `client`, and returns its JSON output.
    pub(crate) async fn call(
        &self,
        client: &Client,
        version: Version,
        call: &Call<'_>,
    ) -> Result<Result<Bytes, Failure>, Unavailable> {
        let request = Request::post("/")
            .header(
                "x-amz-target",
                format!("{TARGET_PREFIX}.{:?}", call.operation),
            )
            .header(AUTHORIZATION, client.authorization())
            .header(USER_AGENT, format!("KMIP/{version}"));
        let response = self.send(request, call.input.expose()).await?;
        if response.status().is_success() {
            return Ok(Ok(response.into_body()));
        }
        let error: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let text = |name: &str| error.get(name).and_then(Value::as_str);
        let name = text("__type").ok_or(Unavailable::WrongSocket)?;
        let message = text("message").or_else(|| text("Message")).unwrap_or(name);
        Ok(Err(Reason(result_reason(name)).because(message)))
    }

    async fn send(&self, request: Builder, body: &[u8]) -> Result<Response<Bytes>, Unavailable> {
        let request = request
            .header(HOST, "localhost")
            .header(CONTENT_TYPE, "application/x-amz-json-1.1")
            .body(Full::new(Bytes::copy_from_slice(body)))
            .map_err(|error| Unavailable::Socket(SocketError::Exchange(error.into())))?;
        let exchange = async {
            let _permit = self.calls.acquire().await;
            self.socket.send(request).await.map_err(Unavailable::Socket)
        };
        let response = timeout(RESPONSE_TIMEOUT, exchange)
            .await
            .map_err(|_| Unavailable::Timeout)??;
        match response.status() {
            StatusCode::SERVICE_UNAVAILABLE => Err(Unavailable::NotReady),
            _ => Ok(response),
        }
    }
}

impl fmt::Display for Unavailable {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(SocketError::Connect(error)) => write!(
                out,
                "cannot reach the server: {error}; start it, or compare --service with its [[service]] table"
            ),
            Self::Socket(SocketError::Exchange(error)) => {
                write!(out, "the call to the server failed: {error}")
            }
            Self::Timeout => out.write_str("the server did not respond in time"),
            Self::NotReady => {
                out.write_str("the server is sealed or unavailable; run `strongroom status`")
            }
            Self::WrongSocket => out.write_str(
                "--service is not a KMIP socket; its principal must be ACCOUNT.kmip.amazonaws.com",
            ),
        }
    }
}

impl std::error::Error for Unavailable {}
