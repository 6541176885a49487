//! Answers the console's reads of bucket settings, so that the console needs no S3 gateway. Objects
//! are never served.

use http::{HeaderName, Response, StatusCode};

use strongroom_aws::s3::admission::{BucketResponse, Head, TlsVersion};
use strongroom_aws::s3::{Code, Error, header_value, latin1};
use strongroom_base::id::uuid;
use strongroom_service_s3::messages;

use super::{Channel, Request};
use crate::server::Server;

/// Answers a path-style S3 request. Any other operation fails with MethodNotAllowed.
pub(crate) async fn answer(server: &Server, request: Request) -> Response<String> {
    let unavailable = match &server.serving() {
        Ok(core) => {
            let head = head(&request);
            return response(messages::read_bucket(core, head, request.body.to_vec()).await);
        }
        Err(restriction) => restriction.client_message(),
    };
    let error = Error::new(Code::ServiceUnavailable, unavailable);
    response(BucketResponse {
        status: error.code.status(),
        headers: vec![("content-type".to_owned(), "application/xml".to_owned())],
        body: error.body(request.uri.path(), &uuid(&*server.env.random), ""),
        bucket: None,
    })
}

fn head(request: &Request) -> Head {
    let headers = request.headers.iter();
    let headers = headers.map(|(name, it)| (name.to_string(), latin1(it.as_bytes()).into_owned()));
    let mut headers: Vec<_> = headers.collect();
    // The signature covers the host, which HTTP/2 sends as part of the target.
    if let Some(authority) = request.uri.authority()
        && !request.headers.contains_key(http::header::HOST)
    {
        headers.push(("host".to_owned(), authority.to_string()));
    }
    let tls = match &request.peer.channel {
        Channel::Tls(tls) => Some(tls),
        Channel::Clear | Channel::Service(_) => None,
    };
    let target = request.uri.path_and_query();
    Head {
        method: request.method.to_string(),
        target: target.map_or("/", |target| target.as_str()).to_owned(),
        headers,
        peer: request.peer.address,
        is_secure: tls.is_some(),
        is_trusted_loopback: false,
        host_bucket: None,
        tls_version: tls.and_then(|tls| TlsVersion::parse(&tls.version)),
        form: None,
    }
}

fn response(reply: BucketResponse) -> Response<String> {
    let mut response = Response::new(reply.body);
    let status = StatusCode::from_u16(reply.status);
    *response.status_mut() = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    for (name, value) in reply.headers {
        if let (Ok(name), Some(value)) = (HeaderName::try_from(name), header_value(&value)) {
            response.headers_mut().append(name, value);
        }
    }
    response
}
