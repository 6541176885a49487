//! Rejects requests for AWS services that this listener does not provide. The error depends only
//! on the request's head, so it needs no authentication and a sealed server returns it too.

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONNECTION, EXPECT, TRANSFER_ENCODING};
use http::{HeaderValue, Method, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use strongroom_aws::s3::control;
use strongroom_aws::sigv4::S3;
use strongroom_aws::unsupported;
use strongroom_base::id::uuid;
use strongroom_core::metrics::Rejection;

use crate::development::controls;
use crate::server::Server;
use crate::{protocol, services};

const OTHER_PORTS: &str = "This port serves Strongroom's AWS APIs, for the AWS CLI and SDKs. The web \
     console, and /metrics, /health and /ready, have their own ports: see [console] and [metrics] \
     in the configuration, or the message that the server prints when it starts.";

/// Returns the error response if `request` is for a service that is not provided here.
pub(super) fn rejection<B>(server: &Server, request: &Request<B>) -> Option<Response<Full<Bytes>>> {
    let (uri, headers) = (request.uri(), request.headers());
    // A call to a provided API with the wrong scope gets AWS's signature error instead.
    if protocol::has_known_target(headers) || uri.path().starts_with(controls::PREFIX) {
        return None;
    }
    if is_for_other_port(request) {
        return Some(unsupported::plain_text(OTHER_PORTS).map(Full::from));
    }
    let name =
        unsupported::signing_name(uri, headers).or_else(|| unsupported::unsigned_name(headers))?;
    let is_provided = name != S3
        && services::service(|service| service.name.eq_ignore_ascii_case(name)).is_some();
    if is_provided {
        return None;
    }
    let request_id = uuid(&*server.env.random);
    server.metrics().note_rejection(Rejection::UnknownOperation);
    tracing::debug!(request_id, "request for an unsupported service rejected");
    let message = message(name, uri.path());
    let mut response = unsupported::response(uri, headers, name, &message, &request_id);
    if headers.contains_key(TRANSFER_ENCODING) || headers.contains_key(EXPECT) {
        // RFC 9112 §6.3: a proxy may disagree about where the next request starts.
        response
            .headers_mut()
            .insert(CONNECTION, HeaderValue::from_static("close"));
    }
    Some(response.map(Full::from))
}

/// Discards a request body. Most clients finish an upload before they read the response.
pub(super) async fn discard(request: Request<Incoming>) {
    // A client that sent `Expect` is waiting for 100 Continue. Reading the body would make hyper
    // send that status, and so invite an upload that is not wanted.
    if request.headers().contains_key(EXPECT) {
        return;
    }
    let mut body = request.into_body();
    while let Some(Ok(_)) = body.frame().await {}
}

/// Returns whether `request` comes from a browser's address bar or from a monitor.
fn is_for_other_port<B>(request: &Request<B>) -> bool {
    let (uri, headers) = (request.uri(), request.headers());
    if request.method() != Method::GET
        || uri.query().is_some()
        || headers.contains_key(AUTHORIZATION)
    {
        return false;
    }
    let accept = headers.get(ACCEPT);
    accept.is_some_and(|types| types.as_bytes().starts_with(b"text/html"))
        || matches!(uri.path(), "/metrics" | "/health" | "/ready")
}

fn message(name: &str, path: &str) -> String {
    if name == S3 {
        let variable = match path.starts_with(control::PATH_PREFIX) {
            true => "AWS_ENDPOINT_URL_S3_CONTROL",
            false => "AWS_ENDPOINT_URL_S3",
        };
        return format!(
            "Strongroom does not provide the service 's3' at this endpoint. Run `strongroom s3` \
             and set {variable} to its address."
        );
    }
    let provided: Vec<_> = services::services().map(|service| service.name).collect();
    format!(
        "Strongroom does not provide the service '{name}'. It provides {}. To send only some \
         services to Strongroom, set variables such as AWS_ENDPOINT_URL_KMS and \
         AWS_ENDPOINT_URL_STS instead of AWS_ENDPOINT_URL.",
        provided.join(", ")
    )
}
