//! The URL of an outside service that expects a request at regular intervals.

use std::time::Duration;

use http::Request;
use http::header::{HOST, USER_AGENT};
use http::uri::PathAndQuery;
use http_body_util::Full;
use strongroom_http_client::Endpoint;

use super::{AGENT, DeliveryError, Refusal, exchange};

/// The `[heartbeat]` table.
pub struct Heartbeat {
    /// The scheme, host and port.
    pub endpoint: Endpoint,
    /// The path and query. They can contain a secret, and are never logged.
    pub target: PathAndQuery,
    /// The pause between two requests.
    pub interval: Duration,
}

impl Heartbeat {
    /// Sends one GET request. Any 2xx status is a success.
    pub async fn send(&self) -> Result<(), DeliveryError> {
        let request = Request::get(self.target.as_str())
            .header(HOST, self.endpoint.authority())
            .header(USER_AGENT, AGENT)
            .body(Full::default());
        exchange(&self.endpoint, request)
            .await
            .map_err(|Refusal { error, cause, .. }| {
                tracing::warn!(cause, "the heartbeat was not accepted");
                error
            })
    }
}
