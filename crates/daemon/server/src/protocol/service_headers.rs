//! Parses the headers of requests from a trusted local service, such as the S3 gateway. Each such
//! service has its own Unix socket, which identifies it, so it need not sign its requests.
//!
//! The `Authorization` header says whether the service calls under its own identity, or for a
//! client that the server has authenticated. Two further headers can name the resource, and its
//! account, for which the service calls. These headers are trusted only on a service's socket, and
//! are never read from other requests.

use std::str::FromStr;
use std::sync::Arc;

use http::HeaderMap;
use http::header::AUTHORIZATION;
use strongroom_aws::sigv4::AuthFailure;
use strongroom_aws::text::auth as text;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::call::Via;
use strongroom_policy::Arn;

use super::header;

const SCHEME: &str = "Strongroom-Service";
/// The authorization scheme of requests that the S3 gateway makes on behalf of its clients.
const FORWARD_SCHEME: &str = "Strongroom-Forward";
const SOURCE_ARN: &str = "x-amz-source-arn";
const SOURCE_ACCOUNT: &str = "x-amz-source-account";

/// Returns whether the service calls as itself, in which case the request is unsigned.
pub(super) fn is_itself(headers: &HeaderMap) -> bool {
    let scheme = header(headers, AUTHORIZATION.as_str()).and_then(|value| value.split(' ').next());
    scheme == Some(SCHEME)
}

/// Returns the session of the caller on whose behalf the S3 gateway calls:
/// `Authorization: Strongroom-Forward SESSION`.
pub(super) fn forwarded(headers: &HeaderMap) -> Option<&str> {
    let (scheme, session) = header(headers, AUTHORIZATION.as_str())?.split_once(' ')?;
    (scheme == FORWARD_SCHEME).then_some(session)
}

/// Returns the Region that a service calls, and the account on whose behalf it does so:
/// `Authorization: Strongroom-Service Region=us-east-1, Account=111122223333`.
pub(super) fn scope(headers: &HeaderMap) -> Result<(Region, AccountId), AuthFailure> {
    // If a header appeared twice, it would be ambiguous which value counts. No signature covers the
    // headers of these requests, so refuse any repeated header here.
    let mut names = headers.keys();
    if let Some(name) = names.find(|name| headers.get_all(*name).iter().count() > 1) {
        return Err(AuthFailure::DuplicatedHeader(name.to_string()));
    }
    let value = header(headers, AUTHORIZATION.as_str()).unwrap_or_default();
    let malformed = || AuthFailure::Incomplete(text::malformed_service_scope(value));
    let parameters = value.strip_prefix(SCHEME).unwrap_or_default();
    let (region, account) = parameters.split_once(',').ok_or_else(malformed)?;
    Ok((
        parameter(region, "Region").ok_or_else(malformed)?,
        parameter(account, "Account").ok_or_else(malformed)?,
    ))
}

fn parameter<T: FromStr>(text: &str, name: &str) -> Option<T> {
    let (given, value) = text.trim().split_once('=')?;
    value.parse().ok().filter(|_| given == name)
}

/// Returns the source ARN and account that the service `principal` states, for its own call or for
/// one that it passes on.
pub(super) fn via(principal: &Arc<str>, headers: &HeaderMap) -> Result<Via, AuthFailure> {
    Ok(Via {
        principal: principal.to_string(),
        source_arn: stated::<Arn>(headers, SOURCE_ARN)?,
        source_account: stated::<AccountId>(headers, SOURCE_ACCOUNT)?,
    })
}

/// Returns the text of an optional header, which must parse as a `T`.
fn stated<T: FromStr>(headers: &HeaderMap, name: &str) -> Result<Option<String>, AuthFailure> {
    let Some(value) = headers.get(name) else {
        return Ok(None);
    };
    let text = value.to_str().ok().filter(|text| text.parse::<T>().is_ok());
    match text {
        Some(text) => Ok(Some(text.to_owned())),
        None => Err(AuthFailure::Incomplete(text::malformed_header(name))),
    }
}

#[cfg(test)]
mod tests;
