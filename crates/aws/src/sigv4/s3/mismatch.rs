//! The canonical request in SignatureDoesNotMatch, which a client can compare with its own. Unlike
//! AWS's, it hides secrets, because clients log errors.

use http::header::AUTHORIZATION;

use super::with_content_hash;
use crate::s3::Request;
use crate::sigv4::canonical::{self, Paths};
use crate::sigv4::{Request as Signed, authorization, presigned};

/// The headers and parameters whose values are hidden.
const SECRETS: [&str; 3] = [
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-security-token",
    "x-amz-server-side-encryption-customer-key",
];
const HIDDEN: &str = "HIDDEN";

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
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<String> = text.split('\n').map(hide_secrets).collect();
    Some(lines.join("\n"))
}

/// A line is a header, the query, or has no secrets.
fn hide_secrets(line: &str) -> String {
    let header = hide(line, ':');
    let parameters: Vec<String> = header.split('&').map(|pair| hide(pair, '=')).collect();
    parameters.join("&")
}

fn hide(field: &str, separator: char) -> String {
    let is_secret = |name: &str| {
        SECRETS
            .iter()
            .any(|secret| secret.eq_ignore_ascii_case(name))
    };
    match field.split_once(separator) {
        Some((name, _)) if is_secret(name) => format!("{name}{separator}{HIDDEN}"),
        _ => field.to_owned(),
    }
}
