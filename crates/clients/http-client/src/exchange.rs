//! Unsigned HTTP requests for tokens and keys, limited in time and size. Redirects are not followed.

use std::fmt;
use std::net::Ipv4Addr;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use http::{HeaderValue, Method, Request, Response, Uri};
use strongroom_aws::xml::uri_encode;
use strongroom_base::Secret;
use tokio::time::timeout;

use crate::{Backoff, Endpoint, Trusted, Unreachable, is_transient};

/// How long the server waits for a provider.
pub const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_KIB_MAX: usize = 256;
/// How `http_body_util` reports a body over its limit.
const LIMIT_EXCEEDED: &str = "length limit exceeded";

/// One request.
pub struct Exchange<'e> {
    /// A URL that [`secure_origin`] accepts.
    pub url: &'e str,
    /// An encoded form to post; without one, the method is GET.
    pub form: Option<&'e str>,
    /// The value of the Authorization header.
    pub authorization: Option<Secret<String>>,
    /// The certificates to trust instead of the system's.
    pub trusted: Option<Trusted>,
}

/// Why there is no response.
#[derive(Debug)]
pub enum ExchangeError {
    /// The request could not be built.
    Invalid(String),
    /// The connection failed.
    Unreachable(Unreachable),
    /// The body exceeds the limit.
    TooLarge,
}

impl fmt::Display for ExchangeError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(reason) => out.write_str(reason),
            Self::Unreachable(error) => write!(out, "{error}"),
            Self::TooLarge => write!(out, "the response is larger than {RESPONSE_KIB_MAX} KiB"),
        }
    }
}

impl Exchange<'_> {
    /// Sends the request on a new connection, and waits up to `limit` for the whole response.
    /// A GET is repeated after a transient failure. A form is not, because its code is valid once.
    pub async fn send(self, limit: Duration) -> Result<Response<Bytes>, ExchangeError> {
        self.send_as("application/x-www-form-urlencoded", limit)
            .await
    }

    /// As [`Self::send`], with a body of another `content_type` in place of the form.
    pub async fn send_as(
        self,
        content_type: &'static str,
        limit: Duration,
    ) -> Result<Response<Bytes>, ExchangeError> {
        self.send_with(Method::POST, content_type, limit).await
    }

    /// As [`Self::send_as`], with another `method` for the body.
    pub async fn send_with(
        self,
        method: Method,
        content_type: &'static str,
        limit: Duration,
    ) -> Result<Response<Bytes>, ExchangeError> {
        let origin =
            secure_origin(self.url).map_err(|reason| invalid(format!("the URL {reason}")))?;
        let origin: Uri = origin.parse().map_err(invalid)?;
        let endpoint = Endpoint::new(origin, self.trusted).map_err(invalid)?;
        let mut request = Request::get(target_of(self.url))
            .header(HOST, endpoint.authority())
            .header(USER_AGENT, "Strongroom");
        if self.form.is_some() {
            request = request.method(method).header(CONTENT_TYPE, content_type);
        }
        if let Some(authorization) = &self.authorization {
            let mut value = HeaderValue::from_str(authorization.expose()).map_err(invalid)?;
            value.set_sensitive(true);
            request = request.header(AUTHORIZATION, value);
        }
        let body = self.form.unwrap_or_default().to_owned();
        let request = request.body(Bytes::from(body)).map_err(invalid)?;
        let attempt = || async {
            let mut connection = endpoint.connect().await?;
            connection
                .send(request.clone().map(Into::into), RESPONSE_KIB_MAX << 10)
                .await
        };
        let exchange = async {
            let mut backoff = Backoff::default();
            loop {
                let outcome = attempt().await;
                let may_pass = match &outcome {
                    Ok(response) => is_transient(response.status()),
                    Err(Unreachable::Ended(reason)) => reason != LIMIT_EXCEEDED,
                    Err(cause) => cause.is_transient(),
                };
                if !(self.form.is_none() && may_pass && backoff.wait().await) {
                    return outcome;
                }
            }
        };
        match timeout(limit, exchange)
            .await
            .unwrap_or(Err(Unreachable::Timeout))
        {
            Err(Unreachable::Ended(reason)) if reason == LIMIT_EXCEEDED => {
                Err(ExchangeError::TooLarge)
            }
            outcome => outcome.map_err(ExchangeError::Unreachable),
        }
    }
}

/// Encodes a form or a query.
pub fn encode(pairs: &[(&str, &str)]) -> String {
    let pairs: Vec<String> = pairs
        .iter()
        .map(|(name, value)| format!("{name}={}", uri_encode(value)))
        .collect();
    pairs.join("&")
}

/// Returns the origin of a URL that may receive tokens, in a form that is safe in a Content
/// Security Policy. The error continues a sentence that names the URL.
pub fn secure_origin(url: &str) -> Result<String, &'static str> {
    let refused = "must be an https URL, or an http URL of this machine, without a user name";
    let uri: Uri = url.parse().map_err(|_| refused)?;
    let (scheme, authority) = uri.scheme_str().zip(uri.authority()).ok_or(refused)?;
    let host = authority.host();
    let is_loopback = ["localhost", "[::1]"].contains(&host)
        || host
            .parse()
            .is_ok_and(|address: Ipv4Addr| address.is_loopback());
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
    let is_secure = scheme == "https" || (scheme == "http" && is_loopback);
    if !is_secure || !authority.as_str().bytes().all(is_plain) {
        return Err(refused);
    }
    Ok(format!("{scheme}://{authority}"))
}

/// Returns the path and query of a URL.
pub fn target_of(url: &str) -> String {
    let uri: Uri = url.parse().unwrap_or_default();
    let query = uri.query().map(|query| format!("?{query}"));
    format!("{}{}", uri.path(), query.unwrap_or_default())
}

fn invalid(reason: impl fmt::Display) -> ExchangeError {
    ExchangeError::Invalid(reason.to_string())
}
