//! The canonical request in SignatureDoesNotMatch, which a client can compare with its own. Unlike
//! AWS's, it hides secrets.

use http::header::AUTHORIZATION;

use super::with_content_hash;
use crate::s3::{Request, hide_secrets};
use crate::sigv4::canonical::{self, Paths};
use crate::sigv4::{Request as Signed, authorization, presigned};

/// Returns `None` for a form upload, which has no canonical request.
pub(super) fn canonical_request(request: &Request) -> Option<String> {
    if request.form.is_some() {
        return None;
    }
    let (authorization, uri) = match request.headers.get(AUTHORIZATION) {
        Some(header) => {
            let authorization = authorization::parse(header.to_str().ok()?).ok()?;
            (authorization, request.uri.clone())
        }
        None => {
            let parameter = |name: &str| request.parameters.get(name);
            let (authorization, _) = presigned::read(&parameter).ok()?;
            (
                authorization,
                presigned::without_signature(&request.uri).ok()?,
            )
        }
    };
    let headers = with_content_hash(request).ok()?;
    let signed = Signed {
        method: &request.method,
        uri: &uri,
        headers: &headers,
        body_sha256: [0; 32],
    };
    let names = &authorization.signed_headers;
    let bytes = canonical::canonical_request(&signed, names, Paths::AsSent).ok()?;
    Some(hide_secrets(&String::from_utf8_lossy(&bytes)))
}
