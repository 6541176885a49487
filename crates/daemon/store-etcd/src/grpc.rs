//! gRPC calls over one HTTP/2 connection ("gRPC over HTTP2" in the gRPC documentation). Callers
//! set the timeouts.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, Request};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use prost::Message;
use strongroom_base::grpc::{MEDIA_TYPE, PREFIX_BYTES, message_length, prefix};
use strongroom_store::scale_to_lease;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::failure::Failure;
use crate::messages::Method;

const MESSAGE_BYTES_MAX: usize = 32 << 20;
/// etcd closes connections that ping more often than every 5 s (`--grpc-keepalive-min-time`).
const PING_INTERVAL: Duration = Duration::from_secs(10);
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// A connection. It closes when its last clone and its last stream are dropped.
#[derive(Clone)]
pub(crate) struct Channel {
    sender: SendRequest<Full<Bytes>>,
    origin: String,
}

/// The messages of a response.
pub(crate) struct Responses {
    body: Incoming,
    buffer: BytesMut,
}

impl Channel {
    /// Starts HTTP/2 on `stream`. `origin` is the scheme and authority of requests.
    pub(crate) async fn open(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        origin: String,
        lease: Duration,
    ) -> Result<Self, Failure> {
        let (sender, connection) = Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(scale_to_lease(PING_TIMEOUT, lease))
            .handshake(TokioIo::new(stream))
            .await
            .map_err(disconnected)?;
        // Each call learns of the connection's failure through its own stream.
        tokio::spawn(connection);
        Ok(Self { sender, origin })
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.sender.is_closed()
    }

    pub(crate) async fn call<M: Method>(&self, request: &M) -> Result<M::Response, Failure> {
        let mut responses = self.send(M::PATH, request).await?;
        let response = responses.next().await?.ok_or(Failure::NotEtcd)?;
        // The status follows the message.
        match responses.next::<M::Response>().await? {
            None => Ok(response),
            Some(_) => Err(Failure::NotEtcd),
        }
    }

    /// Starts a call with a single request. etcd continues a watch after its requests have ended.
    pub(crate) async fn send(
        &self,
        path: &str,
        message: &impl Message,
    ) -> Result<Responses, Failure> {
        let request = Request::post(format!("{}{path}", self.origin))
            .header(CONTENT_TYPE, MEDIA_TYPE)
            .header(TE, "trailers")
            // A member that is cut off from the majority then fails calls and ends watches.
            .header("hasleader", "true")
            .body(Full::new(encode(message)?))
            .map_err(|error| Failure::Invalid(error.to_string()))?;
        let response = self.sender.clone().send_request(request).await;
        let (head, body) = response.map_err(disconnected)?.into_parts();
        let content_type = head.headers.get(CONTENT_TYPE);
        if !content_type.is_some_and(|value| value.as_bytes().starts_with(MEDIA_TYPE.as_bytes())) {
            return Err(Failure::NotEtcd);
        }
        // A response without messages has its status in the headers.
        status(&head.headers).transpose()?;
        let buffer = BytesMut::new();
        Ok(Responses { body, buffer })
    }
}

impl Responses {
    /// Returns the next message, or `None` after the status OK.
    pub(crate) async fn next<M: Message + Default>(&mut self) -> Result<Option<M>, Failure> {
        loop {
            if let Some(message) = take_message(&mut self.buffer)? {
                return M::decode(message).map(Some).map_err(|_| Failure::NotEtcd);
            }
            let frame = self.body.frame().await.ok_or_else(ended)?;
            match frame.map_err(disconnected)?.into_data() {
                Ok(data) => self.buffer.put(data),
                Err(frame) => {
                    frame.trailers_ref().and_then(status).ok_or_else(ended)??;
                    return Ok(None);
                }
            }
        }
    }
}

/// The failure of a stream that ends where a message or a status is due.
pub(crate) fn ended() -> Failure {
    Failure::Interrupted("the response ended early".to_owned())
}

fn encode(message: &impl Message) -> Result<Bytes, Failure> {
    let length = message.encoded_len();
    let mut bytes = BytesMut::with_capacity(PREFIX_BYTES + length);
    bytes.put_slice(&prefix(length).ok_or(Failure::RequestTooLarge)?);
    let encoded = message.encode(&mut bytes);
    encoded.map_err(|_| Failure::RequestTooLarge)?;
    Ok(bytes.freeze())
}

/// Removes the first message from `buffer`, if it is complete.
fn take_message(buffer: &mut BytesMut) -> Result<Option<Bytes>, Failure> {
    let Some(prefix) = buffer.first_chunk() else {
        return Ok(None);
    };
    // The client offers no compression.
    let length = message_length(*prefix).ok_or(Failure::NotEtcd)?;
    if length > MESSAGE_BYTES_MAX {
        return Err(Failure::ResponseTooLarge);
    }
    if buffer.len() < PREFIX_BYTES + length {
        return Ok(None);
    }
    buffer.advance(PREFIX_BYTES);
    Ok(Some(buffer.split_to(length).freeze()))
}

/// The status in `headers`, if they have one.
fn status(headers: &HeaderMap) -> Option<Result<(), Failure>> {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let message = text("grpc-message").unwrap_or_default();
    Some(match text("grpc-status")?.parse() {
        Ok(0) => Ok(()),
        Ok(code) => Err(Failure::from_status(code, message)),
        Err(_) => Err(Failure::NotEtcd),
    })
}

fn disconnected(error: hyper::Error) -> Failure {
    Failure::Disconnected(error.to_string())
}

#[cfg(test)]
mod tests;
