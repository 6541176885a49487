//! The HTTP endpoint of single sign-on: GET returns the settings, and POST runs a step.

use std::sync::Arc;

use http::header::{AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use serde_json::json;
pub use strongroom_aws::strongroom::sign_in::PATH;
use strongroom_aws::strongroom::sign_in::Reply;

use crate::protocol;
use crate::protocol::sign_in::SignIn;
use crate::server::Server;

/// Returns whether `request` is for single sign-on. A signed request with the same path is for an
/// S3 object instead.
pub(super) fn is_requested<B>(request: &Request<B>) -> bool {
    request.uri().path() == PATH
        && (request.method() == Method::GET || request.method() == Method::POST)
        && request.uri().query().is_none()
        && !request.headers().contains_key(AUTHORIZATION)
}

pub(super) async fn answer(
    sign_in: Arc<SignIn>,
    server: Arc<Server>,
    request: protocol::Request,
) -> Response<String> {
    let (status, body) = if request.method == Method::GET {
        (StatusCode::OK, json!(sign_in.settings))
    } else {
        let core = server
            .core()
            .as_ref()
            .map(Arc::downgrade)
            .unwrap_or_default();
        let reply = sign_in.answer(&core, &request.body).await;
        match reply {
            Reply::Failure { .. } => (StatusCode::BAD_REQUEST, json!(reply)),
            _ => (StatusCode::OK, json!(reply)),
        }
    };
    let mut response = Response::new(body.to_string());
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
