//! Serves `GET /crl/ID.crl`. A CRL is public and signed, so nobody authenticates.

use bytes::Bytes;
use http::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderValue, Method, Response, StatusCode};
use strongroom_core::failure::Failure;
use strongroom_service_certificates::acm_pca::crls;

use super::Request;
use crate::server::Server;

/// RFC 2585 §4.2.
const CRL_CONTENT_TYPE: &str = "application/pkix-crl";

/// Answers a request to the CRL listener.
pub(crate) async fn answer(server: &Server, request: &Request) -> Response<Bytes> {
    if request.method != Method::GET && request.method != Method::HEAD {
        let mut response = error(StatusCode::METHOD_NOT_ALLOWED, "Use GET.\n");
        let allowed = HeaderValue::from_static("GET, HEAD");
        response.headers_mut().insert(ALLOW, allowed);
        return response;
    }
    let Ok(core) = server.serving() else {
        let message = "The server is sealed, or is not in contact with its cluster.\n";
        return error(StatusCode::SERVICE_UNAVAILABLE, message);
    };
    let file = request.uri.path().strip_prefix("/crl/");
    let id = file.and_then(|file| file.strip_suffix(".crl"));
    match crls::of_id(&core, id.unwrap_or_default()).await {
        Ok(Some(crl)) => response(StatusCode::OK, CRL_CONTENT_TYPE, crl.der),
        Ok(None) => error(
            StatusCode::NOT_FOUND,
            "No CA publishes a CRL at this path.\n",
        ),
        Err(Failure::Refused(_)) => {
            let message = "The CRL cannot be signed, because the CA's key is not enabled.\n";
            error(StatusCode::SERVICE_UNAVAILABLE, message)
        }
        Err(failure) => {
            tracing::error!(%failure, "a CRL could not be built");
            error(
                StatusCode::INTERNAL_SERVER_ERROR,
                "The CRL could not be built.\n",
            )
        }
    }
}

fn error(status: StatusCode, message: &'static str) -> Response<Bytes> {
    response(status, "text/plain", message.into())
}

fn response(status: StatusCode, content_type: &'static str, body: Bytes) -> Response<Bytes> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    // A proxy's cached copy must not hide a revocation.
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    response
}
