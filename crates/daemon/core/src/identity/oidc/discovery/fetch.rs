//! Fetches and validates a provider's metadata and keys (OpenID Connect Discovery §4).

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use http::StatusCode;
use serde_json::{Map, Value};
use strongroom_aws::strongroom::sign_in::Metadata;
use strongroom_base::Secret;
use tokio::time::Instant;

use super::Discovery;
use strongroom_http_client::exchange::{Exchange, TIMEOUT, secure_origin, target_of};

/// The most characters of a provider's text that a message repeats.
const QUOTE_LENGTH_MAX: usize = 300;
/// The members of a JWK that verification reads.
const KEY_MEMBERS: [&str; 9] = ["alg", "crv", "e", "kid", "kty", "n", "use", "x", "y"];

/// Why a document cannot be used, for the operator.
pub struct FetchError {
    url: String,
    reason: String,
}

impl fmt::Display for FetchError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {}", self.url, self.reason)
    }
}

impl Discovery {
    /// Returns whether the server may call a URL from the metadata. An HTTPS URL is allowed. A
    /// plain HTTP URL must be on this machine, and is allowed only if the provider's configured URL
    /// is plain HTTP too.
    pub fn may_call(&self, url: &str) -> bool {
        secure_origin(url).is_ok_and(|origin| {
            origin.starts_with("https:") || self.options.url.starts_with("http:")
        })
    }

    /// Fetches and installs the keys, and returns them as a JWK set in a stable form.
    pub async fn fetch(&self) -> Result<String, FetchError> {
        let (url, deadline) = (&self.options.url, Instant::now() + TIMEOUT);
        let body = self.get(url, deadline).await?;
        let metadata: Metadata = serde_json::from_slice(&body)
            .map_err(|_| failed(url, "the response is not OpenID Connect metadata"))?;
        let issuer = metadata.issuer.as_deref().unwrap_or_default();
        if issuer != self.options.issuer {
            let reason = format!("the metadata names another issuer, \"{}\"", quote(issuer));
            return Err(failed(url, reason));
        }
        let keys_url = self
            .keys_url(&metadata)
            .ok_or_else(|| failed(url, "the metadata has no https jwks_uri"))?;
        let is_moved = metadata.jwks_uri.as_ref() != Some(&keys_url);
        self.metadata.store(Some(Arc::new(metadata)));
        let body = self.get(&keys_url, deadline).await.map_err(|mut error| {
            if is_moved {
                error.reason.push_str(
                    "; jwks_uri names another host, which is asked only without token_file (in the \
                     chart, with an empty oidc.apiServer)",
                );
            }
            error
        })?;
        let set =
            stable_form(&body).ok_or_else(|| failed(&keys_url, "the keys are not a JWK set"))?;
        self.install(&body)
            .map_err(|reason| failed(&keys_url, reason))?;
        Ok(set)
    }

    fn keys_url(&self, metadata: &Metadata) -> Option<String> {
        let named = metadata
            .jwks_uri
            .as_deref()
            .filter(|url| self.may_call(url))?;
        if self.options.token.is_none() {
            return Some(named.to_owned());
        }
        // The bearer token may go only to the configured origin, so the keys are fetched there.
        // That works for Kubernetes, whose `jwks_uri` names one API server, but which serves the
        // keys at every address.
        let origin = secure_origin(&self.options.url).ok()?;
        Some(format!("{origin}{}", target_of(named)))
    }

    async fn get(&self, url: &str, deadline: Instant) -> Result<Bytes, FetchError> {
        let token = self.options.token.as_ref().map(|read| read()).transpose();
        let token = token.map_err(|fault| failed(url, fault))?;
        let exchange = Exchange {
            url,
            form: None,
            authorization: token.map(|token| Secret::new(format!("Bearer {}", token.expose()))),
            trusted: self.options.trusted.clone(),
        };
        let limit = deadline.saturating_duration_since(Instant::now());
        let response = exchange
            .send(limit)
            .await
            .map_err(|error| failed(url, error))?;
        let status = response.status();
        let hint = match status {
            StatusCode::OK => return Ok(response.into_body()),
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => "; it may need a valid token_file",
            _ if status.is_redirection() => "; redirects are not followed",
            _ => "",
        };
        Err(failed(
            url,
            format!("HTTP status {}{hint}", status.as_u16()),
        ))
    }
}

/// Drops certificates and sorts the keys, so that an unchanged set is not stored again.
fn stable_form(set: &[u8]) -> Option<String> {
    let set: Value = serde_json::from_slice(set).ok()?;
    let reduce = |key: &Value| {
        let member = |name: &str| Some((name.to_owned(), key.get(name)?.clone()));
        let members: Map<String, Value> = KEY_MEMBERS.into_iter().filter_map(member).collect();
        Value::Object(members).to_string()
    };
    let mut keys: Vec<String> = set.get("keys")?.as_array()?.iter().map(reduce).collect();
    keys.sort_unstable();
    Some(format!("{{\"keys\":[{}]}}", keys.join(",")))
}

fn failed(url: &str, reason: impl fmt::Display) -> FetchError {
    FetchError {
        url: quote(url),
        reason: reason.to_string(),
    }
}

fn quote(text: &str) -> String {
    text.escape_debug().take(QUOTE_LENGTH_MAX).collect()
}
