//! Answers CORS preflights and adds CORS headers to responses. The service holds the rules, and is
//! consulted only for requests with an Origin header.

use std::sync::Arc;

use http::header::{ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY};
use http::{HeaderValue, Method, Request, StatusCode};
use strongroom_aws::s3::admission::{CorsMatch, MatchCors};
use strongroom_aws::s3::{Address, Code, Error};

use crate::body::Incoming;
use crate::dispatch;
use crate::gateway::Gateway;
use crate::headers::insert_header;
use crate::reply::{self, Reply};
use crate::request::{Ids, Peer, host_bucket};

/// Maximum number of headers that a preflight may announce. No request can have more.
const REQUESTED_HEADERS_MAX: usize = 100;
const VARIES_BY: &str = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method";

/// Handles `request` and applies the CORS rules of its bucket, also to error responses.
pub(crate) async fn handle(
    gateway: &Arc<Gateway>,
    request: Request<Incoming>,
    peer: Peer,
) -> Reply {
    let in_host = host_bucket(request.headers(), &gateway.domains);
    let query = parse(&request, in_host.as_deref());
    let matched = match &query {
        Some(query) => gateway.service.call(query).await.map(Some),
        None => Ok(None),
    };
    let mut reply = match request.method() == Method::OPTIONS {
        true => preflight(&matched, request.uri().path()),
        false => dispatch::handle(gateway, request, peer, in_host).await,
    };
    if let Ok(Some(CorsMatch::Allowed(headers))) = matched {
        for (name, value) in headers {
            // The values come from request headers and from validated rules.
            let _ = insert_header(reply.headers_mut(), &name, &value);
        }
    }
    if query.is_some() {
        reply
            .headers_mut()
            .append(VARY, HeaderValue::from_static(VARIES_BY));
    }
    reply
}

fn preflight(matched: &Result<Option<CorsMatch>, Error>, path: &str) -> Reply {
    let error = match matched {
        Ok(Some(CorsMatch::Allowed(_))) => return reply::empty(StatusCode::OK),
        Ok(Some(CorsMatch::Forbidden)) => &Error::from(Code::AccessForbidden),
        Ok(None) => &Error::from(Code::BadRequest),
        Err(error) => error,
    };
    reply::error(error, path, &Ids::default())
}

/// Returns `None` unless `request` is a well-formed cross-origin request.
fn parse(request: &Request<Incoming>, in_host: Option<&str>) -> Option<MatchCors> {
    let header = |name| request.headers().get(name)?.to_str().ok();
    let origin = header(ORIGIN)?;
    // As on AWS, the announced method takes precedence even outside a preflight.
    let method = match header(ACCESS_CONTROL_REQUEST_METHOD) {
        Some(method) => method,
        None if request.method() == Method::OPTIONS => return None,
        None => request.method().as_str(),
    };
    let mut headers = Vec::new();
    for list in request.headers().get_all(ACCESS_CONTROL_REQUEST_HEADERS) {
        let names = list.to_str().ok()?.split(',').map(str::trim);
        headers.extend(
            names
                .filter(|name| !name.is_empty())
                .map(str::to_ascii_lowercase),
        );
    }
    let address = Address::parse(request.uri().path(), in_host).ok()?;
    (headers.len() <= REQUESTED_HEADERS_MAX).then(|| MatchCors {
        bucket: address.bucket.unwrap_or_default(),
        origin: origin.to_owned(),
        method: method.to_owned(),
        headers,
    })
}
