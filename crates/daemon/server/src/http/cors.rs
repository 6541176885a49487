//! CORS for KMS and the other APIs on the public endpoint. It never covers S3, whose buckets have
//! their own rules, or the controls of a development server.

use std::net::IpAddr;

use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri};
use serde::Deserialize;
use strongroom_aws::cbor;

/// How long a browser may cache a preflight response.
const MAX_AGE_SECONDS: u32 = 600;
/// The response headers that SDKs read. They use `date` to correct clock skew.
const EXPOSED: &str = "date, smithy-protocol, x-amzn-errortype, x-amzn-query-error, \
                       x-amzn-requestid, x-strongroom-encoded-authorization-message, \
                       x-strongroom-uncopied";
const NOT_ALLOWED: &str = "This origin may not call the API. Add it to allowed_origins in the \
                           [cors] table. A development server allows only localhost.\n";

/// The origins whose pages may call the APIs.
#[derive(Debug)]
pub enum AllowedOrigins {
    /// Exactly these.
    Listed(Vec<Origin>),
    /// `localhost`, its subdomains and loopback addresses, on any port.
    Localhost,
}

/// A web origin in normalized form (RFC 6454).
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Origin {
    is_https: bool,
    host: String,
    port: u16,
}

impl Origin {
    fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_ascii_lowercase();
        let (scheme, rest) = text.split_once("://")?;
        let (is_https, default_port) = match scheme {
            "http" => (false, 80),
            "https" => (true, 443),
            _ => return None,
        };
        let uri: Uri = text.parse().ok()?;
        let host = uri
            .host()
            .filter(|host| !host.is_empty() && !host.contains(['*', ',', ';']))?;
        let port = match rest.strip_suffix('/').unwrap_or(rest).strip_prefix(host)? {
            "" => default_port,
            port => port.strip_prefix(':')?.parse().ok()?,
        };
        Some(Self {
            is_https,
            host: host.to_owned(),
            port,
        })
    }

    fn is_localhost(&self) -> bool {
        match self.host.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(address) => address.is_loopback(),
            Err(_) => self.host == "localhost" || self.host.ends_with(".localhost"),
        }
    }
}

impl TryFrom<String> for Origin {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text).ok_or(
            "expected an origin such as https://app.example.com, without a path or wildcards",
        )
    }
}

impl AllowedOrigins {
    /// Returns the Origin header of `request` if it is an API request from an allowed origin.
    pub(super) fn check<B>(&self, request: &Request<B>) -> Option<HeaderValue> {
        let header = request.headers().get(ORIGIN)?;
        let origin = Origin::parse(header.to_str().ok()?)?;
        let is_allowed = match self {
            Self::Listed(origins) => origins.contains(&origin),
            Self::Localhost => origin.is_localhost(),
        };
        let path = request.uri().path();
        let is_api = path == "/" || cbor::operation(path).is_some();
        (is_allowed && is_api).then(|| header.clone())
    }
}

/// Returns whether `request` is the preflight of an API call. A form upload to a virtual-hosted
/// bucket is also `POST /`, but has none of the headers that SDKs add.
pub(super) fn is_preflight<B>(request: &Request<B>) -> bool {
    let (uri, headers) = (request.uri(), request.headers());
    if request.method() != Method::OPTIONS
        || headers
            .get(ACCESS_CONTROL_REQUEST_METHOD)
            .is_none_or(|method| method != "POST")
    {
        return false;
    }
    let lists = headers.get_all(ACCESS_CONTROL_REQUEST_HEADERS).iter();
    let mut names = lists.flat_map(|list| list.to_str().unwrap_or_default().split(','));
    names.any(|name| match name.trim().to_ascii_lowercase().as_str() {
        "x-amz-target" | cbor::PROTOCOL_HEADER => true,
        "authorization" | "x-amz-user-agent" => uri.path() == "/" && uri.query().is_none(),
        _ => false,
    })
}

/// Returns the response to a preflight. `origin` is the result of [`AllowedOrigins::check`].
pub(super) fn preflight(
    request: &HeaderMap,
    origin: Option<HeaderValue>,
) -> Response<&'static str> {
    let Some(origin) = origin else {
        let mut response = Response::new(NOT_ALLOWED);
        *response.status_mut() = StatusCode::FORBIDDEN;
        return response;
    };
    let mut response = Response::new("");
    let headers = response.headers_mut();
    allow(headers, origin);
    headers.insert(
        ACCESS_CONTROL_ALLOW_METHODS,
        HeaderValue::from_static("POST"),
    );
    headers.insert(ACCESS_CONTROL_MAX_AGE, MAX_AGE_SECONDS.into());
    for names in request.get_all(ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.append(ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    response
}

/// Lets pages of `origin` read a response. Requests are signed, so cookies are not allowed.
pub(super) fn allow(response: &mut HeaderMap, origin: HeaderValue) {
    response.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    response.insert(
        ACCESS_CONTROL_EXPOSE_HEADERS,
        HeaderValue::from_static(EXPOSED),
    );
    response.append(VARY, HeaderValue::from_static("Origin"));
}

#[cfg(test)]
mod tests;
