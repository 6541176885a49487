//! Publishes the settings for single sign-on. They hold no secret and grant nothing: a client still
//! has to call AssumeRoleWithWebIdentity.

use bytes::Bytes;
use http::header::{AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response};
use http_body_util::Full;

/// The path of the settings at the server's endpoint.
pub const PATH: &str = "/.well-known/strongroom/sign-in";

/// Returns whether `request` asks for the settings. A signed request is for an S3 object.
pub(super) fn is_requested<B>(request: &Request<B>) -> bool {
    request.method() == Method::GET
        && request.uri().path() == PATH
        && request.uri().query().is_none()
        && !request.headers().contains_key(AUTHORIZATION)
}

pub(super) fn response(document: &Bytes) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(document.clone()));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
