//! Connections for bodies of any length: they flow both ways at the pace of whoever reads them, and nothing is kept.

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;

use crate::endpoint::{Endpoint, Unreachable};

/// The body of a request.
pub type Flowing = UnsyncBoxBody<Bytes, Box<dyn std::error::Error + Send + Sync>>;

/// A connection; it ends with this value and the answers that came over it.
pub struct Flow(SendRequest<Flowing>);

impl Endpoint {
    /// A new connection for bodies of any length.
    ///
    /// # Errors
    /// [`Unreachable`], as it says.
    pub async fn open_flow(&self) -> Result<Flow, Unreachable> {
        let stream = self.open_in_time().await?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|error| Unreachable::Ended(error.to_string()))?;
        // That it ended, a request learns from its own part of it.
        tokio::spawn(async move { drop(connection.await) });
        Ok(Flow(sender))
    }
}

impl Flow {
    /// Whether another request can be sent now.
    pub fn is_ready(&self) -> bool {
        self.0.is_ready()
    }

    /// Sends a request, and returns the answer as soon as it begins.
    ///
    /// # Errors
    /// [`Unreachable::Ended`] when the connection ends first, or the body has an error.
    pub async fn send(
        &mut self,
        request: Request<Flowing>,
    ) -> Result<Response<Incoming>, Unreachable> {
        let ended = |error: hyper::Error| Unreachable::Ended(error.to_string());
        self.0.ready().await.map_err(ended)?;
        self.0.send_request(request).await.map_err(ended)
    }
}
