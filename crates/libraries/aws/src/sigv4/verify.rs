//! What a request claims to be, and the proof. A [`Claim`] has passed every check that needs no secret.

use std::borrow::Cow;

use http::header::{self, AUTHORIZATION, HOST};
use http::{HeaderMap, HeaderName, HeaderValue};
use strongroom_base::hex;
use strongroom_base::id::Region;

use super::authorization::{self, Authorization, Credential};
use super::canonical::{CONTENT_HASH, Paths};
use super::{AuthFailure, Request, SigningKey, TERMINATOR, canonical, date, presigned};
use crate::text::auth as text;

/// How far the time of a request may lie from ours, in either direction.
const SKEW_MINUTES_MAX: i64 = 5;
/// The same for services whose clients speak Query. For so long a presigned URL of theirs is good, whatever its X-Amz-Expires
/// says: tokens of `aws eks get-token` say 60 seconds and are used for 14 minutes.
const SKEW_MINUTES_MAX_OF_QUERY: i64 = 15;
const SPEAKING_QUERY: &[&str] = &["iam", "sts"];

static DATE: HeaderName = HeaderName::from_static("x-amz-date");
static TOKEN: HeaderName = HeaderName::from_static("x-amz-security-token");

/// What a signature must be scoped to.
#[derive(Clone, Copy)]
pub struct Expected<'a> {
    /// The signing names of the services that the request may be for.
    pub services: &'a [&'a str],
    /// Whether a Region is served.
    pub region: &'a dyn Fn(&Region) -> bool,
}

/// A request with a well-formed, timely, fully scoped signature that is not yet proven.
pub struct Claim<'a> {
    /// What the signing key depends on, as it was sent: `keyid/date/region/service/aws4_request`.
    pub credential: &'a str,
    /// The access key that is said to have signed.
    pub access_key_id: &'a str,
    /// The day of the scope, `yyyymmdd`.
    pub date: &'a str,
    /// The Region of the scope.
    pub region: Region,
    /// The service of the scope, one of those expected.
    pub service: &'a str,
    /// The time of the request in seconds since the epoch.
    pub timestamp: i64,
    /// The signed session token.
    pub session_token: Option<&'a str>,
    pub(super) string_to_sign: Vec<u8>,
    pub(super) signature: [u8; 32],
}

impl<'a> Claim<'a> {
    /// Reads the claim of a request at `now`, in seconds since the epoch.
    pub fn parse(
        request: &Request<'a>,
        expected: &Expected<'_>,
        now: i64,
    ) -> Result<Self, AuthFailure> {
        let header = authorization_header(request.headers)?;
        check_duplicates(request)?;
        let authorization = authorization::parse(header)?;
        // Without X-Amz-Date the Date header says when the request was signed.
        let date = match request.headers.contains_key(&DATE) {
            true => DATE.as_str(),
            false => "date",
        };
        check_signed_headers(request, &authorization.signed_headers, Some(date))?;
        let time = timestamp(request.headers, header)?;
        let token = session_token(request.headers)?;
        Self::new(request, authorization, time, token, expected, now)
    }

    /// Reads the claim of a request whose signature stands in its URL, at `now`, in seconds since the epoch. `parameter` knows
    /// the decoded parameters of the URL.
    pub fn parse_presigned(
        request: &Request<'a>,
        parameter: &dyn Fn(&str) -> Option<&'a str>,
        expected: &Expected<'_>,
        now: i64,
    ) -> Result<Self, AuthFailure> {
        check_duplicates(request)?;
        let (authorization, date) = presigned::read(parameter)?;
        check_signed_headers(request, &authorization.signed_headers, None)?;
        let time = date::parse_basic(date);
        let time = time.ok_or_else(|| AuthFailure::Incomplete(text::malformed_date(date)))?;
        let uri = presigned::without_signature(request.uri)?;
        let signed = Request {
            uri: &uri,
            ..*request
        };
        let token = parameter(presigned::TOKEN);
        Self::new(
            &signed,
            authorization,
            (time, date.into()),
            token,
            expected,
            now,
        )
    }

    /// The claim of a request with this signature, made at this time and with this token.
    fn new(
        request: &Request<'_>,
        authorization: Authorization<'a>,
        (timestamp, basic): (i64, Cow<'_, str>),
        session_token: Option<&'a str>,
        expected: &Expected<'_>,
        now: i64,
    ) -> Result<Self, AuthFailure> {
        let credential = authorization.credential;
        let region = check_scope(&credential, &basic, expected)?;
        check_time(timestamp, now, credential.service)?;
        check_content_hash(request)?;
        let string_to_sign = canonical::string_to_sign(
            request,
            &authorization.signed_headers,
            &basic,
            credential.scope,
            Paths::Encoded,
        )?;
        Ok(Self {
            credential: credential.text,
            access_key_id: credential.access_key_id,
            date: credential.date,
            region,
            service: credential.service,
            timestamp,
            session_token,
            string_to_sign,
            signature: decode_signature(authorization.signature)?,
        })
    }

    /// Proves the claim with the key of its access key, day, Region and service, in constant time.
    pub fn verify(&self, key: &SigningKey) -> Result<(), AuthFailure> {
        if key.sign(&self.string_to_sign).matches(&self.signature) {
            Ok(())
        } else {
            Err(AuthFailure::SignatureMismatch)
        }
    }
}

fn authorization_header(headers: &HeaderMap) -> Result<&str, AuthFailure> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let value = values.next().ok_or(AuthFailure::MissingToken)?;
    if values.next().is_some() {
        return Err(AuthFailure::DuplicatedHeader(AUTHORIZATION.to_string()));
    }
    value.to_str().map_err(|_| AuthFailure::MissingToken)
}

// Two readers could take different values of these for the true one.
fn check_duplicates(request: &Request<'_>) -> Result<(), AuthFailure> {
    let deciding = |name: &str| {
        matches!(name, "host" | "date" | "content-type" | "content-length")
            || name.starts_with("x-amz-")
    };
    let repeats = request.headers.len() > request.headers.keys_len();
    for name in request.headers.keys().filter(|_| repeats) {
        let values = request.headers.get_all(name).iter();
        if deciding(name.as_str()) && values.count() > 1 {
            return Err(AuthFailure::DuplicatedHeader(name.to_string()));
        }
    }
    match (request.headers.get(HOST), request.uri.authority()) {
        (Some(host), Some(authority)) if host.as_bytes() != authority.as_str().as_bytes() => {
            Err(AuthFailure::DuplicatedHeader(HOST.to_string()))
        }
        _ => Ok(()),
    }
}

/// `date` is the header that says when the request was signed, if one does.
fn check_signed_headers(
    request: &Request<'_>,
    signed: &[&str],
    date: Option<&str>,
) -> Result<(), AuthFailure> {
    let lower = signed
        .iter()
        .all(|name| !name.is_empty() && !name.bytes().any(|byte| byte.is_ascii_uppercase()));
    if !lower || !signed.is_sorted_by(|one, next| one < next) {
        return Err(AuthFailure::UnorderedSignedHeaders);
    }
    let present = request.headers.keys().map(|name| name.as_str());
    let deciding = present.filter(|name| name.starts_with("x-amz-") || Some(*name) == date);
    for name in std::iter::once("host").chain(deciding) {
        if !signed.contains(&name) {
            return Err(AuthFailure::UnsignedHeader(name.to_owned()));
        }
    }
    Ok(())
}

/// The time of the request: in seconds since the epoch, and in ISO 8601 basic format.
fn timestamp<'a>(
    headers: &'a HeaderMap,
    authorization: &str,
) -> Result<(i64, Cow<'a, str>), AuthFailure> {
    let basic = headers.get(&DATE);
    let sent = basic.or_else(|| headers.get(header::DATE));
    let sent = sent.ok_or_else(|| AuthFailure::Incomplete(text::missing_date(authorization)))?;
    let malformed = |sent: &str| AuthFailure::Incomplete(text::malformed_date(sent));
    let sent = sent.to_str().map_err(|_| malformed(""))?;
    if let Some(time) = date::parse_basic(sent) {
        return Ok((time, sent.into()));
    }
    let time = date::parse_http(sent).filter(|_| basic.is_none());
    let time = time.ok_or_else(|| malformed(sent))?;
    Ok((time, date::format_basic(time).into()))
}

fn check_scope(
    scope: &Credential<'_>,
    timestamp: &str,
    expected: &Expected<'_>,
) -> Result<Region, AuthFailure> {
    if scope.terminator != TERMINATOR {
        let terminator = scope.terminator.to_owned();
        return Err(AuthFailure::ScopeTerminator(terminator));
    }
    if timestamp.get(..8) != Some(scope.date) {
        return Err(AuthFailure::ScopeDate {
            scope: scope.date.to_owned(),
            timestamp: timestamp.to_owned(),
        });
    }
    let region: Option<Region> = scope.region.parse().ok();
    let region = region
        .filter(|region| (expected.region)(region))
        .ok_or_else(|| AuthFailure::ScopeRegion(scope.region.to_owned()))?;
    if !expected.services.contains(&scope.service) {
        let services = expected.services.iter().map(|name| (*name).to_owned());
        return Err(AuthFailure::ScopeService(services.collect()));
    }
    Ok(region)
}

fn check_time(timestamp: i64, now: i64, service: &str) -> Result<(), AuthFailure> {
    let minutes = match SPEAKING_QUERY.contains(&service) {
        true => SKEW_MINUTES_MAX_OF_QUERY,
        false => SKEW_MINUTES_MAX,
    };
    let earliest = now.saturating_sub(minutes * 60);
    let latest = now.saturating_add(minutes * 60);
    if timestamp < earliest {
        return Err(AuthFailure::Expired {
            timestamp: date::format_basic(timestamp),
            earliest: date::format_basic(earliest),
            now: date::format_basic(now),
            minutes,
        });
    }
    if timestamp > latest {
        return Err(AuthFailure::NotYetCurrent {
            timestamp: date::format_basic(timestamp),
            latest: date::format_basic(latest),
            now: date::format_basic(now),
            minutes,
        });
    }
    Ok(())
}

// Only S3 has payloads that are not signed.
fn check_content_hash(request: &Request<'_>) -> Result<(), AuthFailure> {
    let Some(sent) = request.headers.get(&CONTENT_HASH) else {
        return Ok(());
    };
    let sent = sent.to_str().ok().and_then(hex::decode_lower);
    match sent == Some(request.body_sha256) {
        true => Ok(()),
        false => Err(AuthFailure::ContentHash),
    }
}

fn session_token(headers: &HeaderMap) -> Result<Option<&str>, AuthFailure> {
    headers
        .get(&TOKEN)
        .map(HeaderValue::to_str)
        .transpose()
        .map_err(|_| AuthFailure::UnknownAccessKey)
}

fn decode_signature(text: &str) -> Result<[u8; 32], AuthFailure> {
    hex::decode_lower(text).ok_or(AuthFailure::SignatureMismatch)
}
