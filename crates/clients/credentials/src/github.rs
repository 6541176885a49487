//! Requests the OpenID Connect token of a job of GitHub Actions (GitHub Docs, "OpenID Connect
//! reference"). No message shows the request's URL or credential.

use std::time::Duration;

use http::StatusCode;
use serde::Deserialize;
use strongroom_base::Secret;
use strongroom_http_client::exchange::{Exchange, encode};

use crate::BoxError;

/// The runner sets both in a job with the permission `id-token: write`.
pub const REQUEST_VARIABLES: [&str; 2] = [
    "ACTIONS_ID_TOKEN_REQUEST_URL",
    "ACTIONS_ID_TOKEN_REQUEST_TOKEN",
];
/// The name of this source of credentials, for people.
pub const SOURCE: &str = "GitHub Actions";
const AUDIENCE_VARIABLE: &str = "STRONGROOM_AUDIENCE";
const DEFAULT_AUDIENCE: &str = "sts.amazonaws.com";
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(30);

/// The means by which a job gets its tokens.
pub struct Job {
    url: String,
    credential: Secret<String>,
}

#[derive(Deserialize)]
struct Response {
    value: String,
}

impl Job {
    /// Returns `None` outside a job, and in one without the permission.
    pub(super) fn find(variable: &dyn Fn(&str) -> Option<String>) -> Option<Self> {
        let [url, credential] = REQUEST_VARIABLES.map(variable);
        let (url, audience) = (url?, variable(AUDIENCE_VARIABLE));
        let query = encode(&[("audience", audience.as_deref().unwrap_or(DEFAULT_AUDIENCE))]);
        let separator = if url.contains('?') { '&' } else { '?' };
        Some(Self {
            url: format!("{url}{separator}{query}"),
            credential: Secret::new(credential?),
        })
    }

    /// Returns a new token.
    pub(super) async fn request_token(&self) -> Result<Secret<String>, BoxError> {
        let fault = |reason: String| format!("cannot get the job's token from GitHub: {reason}");
        let exchange = Exchange {
            url: &self.url,
            form: None,
            authorization: Some(Secret::new(format!("Bearer {}", self.credential.expose()))),
            // AWS_CA_BUNDLE is for the server.
            trusted: None,
        };
        let response = exchange.send(RESPONSE_TIME_MAX).await;
        let response = response.map_err(|error| fault(error.to_string()))?;
        if response.status() != StatusCode::OK {
            let status = response.status().as_u16();
            return Err(fault(format!(
                "HTTP status {status}; the job must still run, and have `id-token: write`"
            ))
            .into());
        }
        let Response { value } = serde_json::from_slice(response.body())
            .map_err(|_| fault("the response has no token".to_owned()))?;
        Ok(Secret::new(value))
    }
}
