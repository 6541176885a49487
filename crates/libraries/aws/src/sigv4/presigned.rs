//! Signatures in URLs: `?X-Amz-Algorithm=…&X-Amz-Credential=…&X-Amz-Date=…&X-Amz-SignedHeaders=…&X-Amz-Signature=…`. Whoever
//! has such a URL can send it, with the headers that it names.
//!
//! Source: AWS IAM User Guide, "Add the signature to the request", query string parameters.

use http::Uri;
use http::uri::PathAndQuery;

use super::authorization::{Authorization, parse_credential};
use super::{ALGORITHM, AuthFailure};
use crate::text::auth as text;

/// The session token, which is signed like every other parameter.
pub(super) const TOKEN: &str = "X-Amz-Security-Token";
const SIGNATURE: &str = "X-Amz-Signature";
const DATE: &str = "X-Amz-Date";

/// Whether a signature, or a part of one, stands among the decoded parameters of a URL.
pub fn is_presigned<'a>(parameter: &dyn Fn(&str) -> Option<&'a str>) -> bool {
    let mut names = ["X-Amz-Algorithm", "X-Amz-Credential", SIGNATURE].into_iter();
    names.any(|name| parameter(name).is_some())
}

/// The signature among the decoded parameters of a URL, and its date. Nothing in it has been checked against the request.
pub(super) fn read<'a>(
    parameter: &dyn Fn(&str) -> Option<&'a str>,
) -> Result<(Authorization<'a>, &'a str), AuthFailure> {
    let mut missing = Vec::new();
    let mut required = |name| {
        let value = parameter(name).filter(|value| !value.is_empty());
        if value.is_none() {
            missing.push(name);
        }
        value.unwrap_or_default()
    };
    let algorithm = required("X-Amz-Algorithm");
    let credential = required("X-Amz-Credential");
    let signature = required(SIGNATURE);
    let signed_headers = required("X-Amz-SignedHeaders");
    let date = required(DATE);
    if !missing.is_empty() {
        let text = text::missing_query_parameters(&missing);
        return Err(AuthFailure::Incomplete(text));
    }
    if algorithm != ALGORITHM {
        let text = text::unsupported_algorithm(algorithm);
        return Err(AuthFailure::Incomplete(text));
    }
    let authorization = Authorization {
        credential: parse_credential(credential)?,
        signed_headers: signed_headers.split(';').collect(),
        signature,
    };
    Ok((authorization, date))
}

/// The URL as it was signed: all but the signature itself.
pub(super) fn without_signature(uri: &Uri) -> Result<Uri, AuthFailure> {
    let is_signature = |part: &&str| part.split('=').next() == Some(SIGNATURE);
    let query = uri.query().unwrap_or_default().split('&');
    let signed: Vec<&str> = query.filter(|part| !is_signature(part)).collect();
    let target = format!("{}?{}", uri.path(), signed.join("&"));
    let mut parts = uri.clone().into_parts();
    // Less of what could be read can be read.
    parts.path_and_query = PathAndQuery::try_from(target).ok();
    Uri::from_parts(parts).map_err(|_| AuthFailure::SignatureMismatch)
}
