//! HTTP/1.1 over a Unix socket, as the gateways use it to call the server.

use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use strongroom_base::Clock;
use tokio::net::UnixStream;

use crate::pool::ConnectionPool;

/// A client that reuses its connections.
pub struct SocketClient {
    socket: PathBuf,
    pool: ConnectionPool<SendRequest<Full<Bytes>>>,
    response_bytes_max: usize,
}

/// Why a request has no response.
#[derive(Debug)]
pub enum SocketError {
    /// The socket did not accept a connection.
    Connect(io::Error),
    /// The connection broke, or the response was invalid or too large.
    Exchange(Box<dyn Error + Send + Sync>),
}

impl From<hyper::Error> for SocketError {
    fn from(error: hyper::Error) -> Self {
        Self::Exchange(error.into())
    }
}

impl SocketClient {
    /// Creates a client for `socket`. It connects on first use.
    pub fn new(socket: PathBuf, clock: Arc<dyn Clock>, response_bytes_max: usize) -> Self {
        Self {
            socket,
            pool: ConnectionPool::new(clock),
            response_bytes_max,
        }
    }

    /// Sends `request` at most once, and reads the whole response. The caller sets the timeout.
    ///
    /// # Errors
    /// No complete response arrived.
    pub async fn send(
        &self,
        mut request: Request<Full<Bytes>>,
    ) -> Result<Response<Bytes>, SocketError> {
        loop {
            let (mut connection, is_new) = match self.pool.take(SendRequest::is_ready) {
                Some(connection) => (connection, false),
                None => (self.connect().await?, true),
            };
            connection.ready().await?;
            match connection.try_send_request(request).await {
                Ok(response) => {
                    let (parts, body) = response.into_parts();
                    let body = Limited::new(body, self.response_bytes_max).collect().await;
                    let body = body.map_err(SocketError::Exchange)?.to_bytes();
                    self.pool.put(connection);
                    return Ok(Response::from_parts(parts, body));
                }
                Err(mut failed) => match failed.take_message().filter(|_| !is_new) {
                    // The server closed the idle connection before the request was sent, so retry.
                    Some(unsent) => request = unsent,
                    None => return Err(failed.into_error().into()),
                },
            }
        }
    }

    async fn connect(&self) -> Result<SendRequest<Full<Bytes>>, SocketError> {
        let stream = UnixStream::connect(&self.socket)
            .await
            .map_err(SocketError::Connect)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // Connection errors also surface through `sender`.
        tokio::spawn(async move { drop(connection.await) });
        Ok(sender)
    }
}
