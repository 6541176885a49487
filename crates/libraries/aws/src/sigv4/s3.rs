//! Signatures of requests to S3, in headers and in URLs. They cover the path as it was sent, and say of the body what a header
//! declares: its digest, that it is not signed, or that its chunks are.
//!
//! Source: Amazon S3 API Reference, "Authenticating Requests (AWS Signature Version 4)".

mod mismatch;

use std::borrow::Cow;
use std::collections::BTreeSet;

use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderValue};
use strongroom_base::hex;
use strongroom_base::id::Region;
use strongroom_crypto::digest::sha256;

use super::authorization::{self, Authorization, Credential};
use super::canonical::{self, CONTENT_HASH, Paths};
use super::{
    ALGORITHM, AuthFailure, Claim, Request as Signed, SigningKey, TERMINATOR, date, presigned,
};
use crate::s3::{Code, Error, Form, Request, SIGNING_NAME, SignatureV2, expired};
use crate::text::s3 as text;

/// How far the time of a request may lie from ours, in either direction.
const SKEW_SECONDS_MAX: i64 = 15 * 60;
/// How long a URL is good at most.
const EXPIRES_SECONDS_MAX: i64 = 7 * 24 * 60 * 60;
/// What is declared of a body that nobody signed.
const UNSIGNED: &str = "UNSIGNED-PAYLOAD";
/// What begins the declaration of a body whose chunks are signed.
const SIGNED_CHUNKS: &str = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD";

/// How a request is signed.
pub enum Signature<'a> {
    /// Not at all.
    None,
    /// By version 4, not yet proven.
    Version4(Box<Claim<'a>>),
    /// By version 2, in its URL or its form.
    Version2(SignatureV2<'a>),
}

/// How the signature of `request` reads at `now`, in seconds since the epoch. Errors: of what can be told without a key.
pub fn read(request: &Request, now: i64) -> Result<Signature<'_>, Error> {
    if let Some(form) = &request.form {
        return in_form(form, now);
    }
    let parameters = &request.parameters;
    let is_presigned = presigned::is_presigned(&|name| parameters.get(name));
    let header = request.headers.get(AUTHORIZATION);
    match (header, is_presigned, SignatureV2::is_present(request)) {
        (None, false, false) => Ok(Signature::None),
        (Some(header), false, false) => Ok(version4(in_header(request, header, now)?)),
        (None, true, false) => Ok(version4(in_url(request, now)?)),
        (None, false, true) => SignatureV2::parse(request, now).map(Signature::Version2),
        _ => Err(Error::new(Code::InvalidArgument, text::TWO_SIGNATURES)),
    }
}

fn version4(claim: Claim<'_>) -> Signature<'_> {
    Signature::Version4(Box::new(claim))
}

fn in_header<'a>(
    request: &'a Request,
    header: &'a HeaderValue,
    now: i64,
) -> Result<Claim<'a>, Error> {
    let malformed = |text: &str| {
        let text = format!("{}{text}", text::MALFORMED_HEADER);
        Error::new(Code::AuthorizationHeaderMalformed, text)
    };
    let header = header.to_str().map_err(|_| malformed(""))?;
    if header.split(' ').next() != Some(ALGORITHM) {
        return Err(Error::new(
            Code::InvalidRequest,
            text::UNSUPPORTED_SIGNATURE,
        ));
    }
    let authorization = authorization::parse(header).map_err(|_| malformed(""))?;
    if !request.headers.contains_key(&CONTENT_HASH) {
        let text = text::missing_header(CONTENT_HASH.as_str());
        return Err(Error::new(Code::InvalidRequest, text));
    }
    let (time, basic) = time(request)?;
    check_scope(&authorization.credential, &basic, &malformed)?;
    if now.abs_diff(time) > SKEW_SECONDS_MAX.unsigned_abs() {
        return Err(skewed(&basic, now));
    }
    let token = header_text(request, "x-amz-security-token")?;
    claim(request, authorization, (time, &basic), token, None)
}

fn in_url(request: &Request, now: i64) -> Result<Claim<'_>, Error> {
    let malformed = |text: &str| {
        let text = format!("{}{text}", text::MALFORMED_CREDENTIAL);
        Error::new(Code::AuthorizationQueryParametersError, text)
    };
    let parameter = |name: &str| request.parameters.get(name);
    let incomplete =
        |text: &str| Error::new(Code::AuthorizationQueryParametersError, text.to_owned());
    let (authorization, basic) =
        presigned::read(&parameter).map_err(|_| incomplete(text::INCOMPLETE_URL))?;
    let time = date::parse_basic(basic).ok_or_else(|| incomplete(text::MALFORMED_URL_DATE))?;
    check_scope(&authorization.credential, basic, &malformed)?;
    let expires = parameter("X-Amz-Expires").ok_or_else(|| incomplete(text::INCOMPLETE_URL))?;
    let expires: i64 = expires
        .parse()
        .map_err(|_| incomplete(text::EXPIRES_NO_NUMBER))?;
    match expires {
        ..0 => return Err(incomplete(text::EXPIRES_NEGATIVE)),
        0..=EXPIRES_SECONDS_MAX => {}
        _ => return Err(incomplete(text::EXPIRES_TOO_LONG)),
    }
    if time > now.saturating_add(SKEW_SECONDS_MAX) {
        return Err(Error::new(Code::AccessDenied, text::NOT_YET_VALID));
    }
    let end = time.saturating_add(expires);
    if now > end {
        return Err(expired(end, now).with("X-Amz-Expires", expires.to_string()));
    }
    let uri = presigned::without_signature(&request.uri).map_err(|_| Code::InvalidUri)?;
    let token = parameter(presigned::TOKEN);
    claim(request, authorization, (time, basic), token, Some(&uri))
}

/// The signature of a form upload covers its policy, which the caller must then check.
fn in_form(form: &Form, now: i64) -> Result<Signature<'_>, Error> {
    let has_any = |names: &[&str]| names.iter().any(|name| form.field(name).is_some());
    let is_version_4 = has_any(&["x-amz-algorithm", "x-amz-credential", "x-amz-signature"]);
    match (is_version_4, has_any(&["awsaccesskeyid", "signature"])) {
        (false, false) => Ok(Signature::None),
        (false, true) => SignatureV2::from_form(form).map(Signature::Version2),
        (true, false) => form_claim(form, now).map(version4),
        (true, true) => Err(Error::new(Code::InvalidArgument, text::TWO_SIGNATURES)),
    }
}

fn form_claim(form: &Form, now: i64) -> Result<Claim<'_>, Error> {
    let invalid = |text: &str| Error::new(Code::InvalidArgument, text);
    let malformed = |text: &str| invalid(&format!("{}{text}", text::MALFORMED_CREDENTIAL));
    if form.required("x-amz-algorithm")? != ALGORITHM {
        return Err(invalid(text::UNSUPPORTED_SIGNATURE));
    }
    let credential = authorization::parse_credential(form.required("x-amz-credential")?);
    let credential = credential.map_err(|_| malformed(""))?;
    let basic = form.required("x-amz-date")?;
    let timestamp = date::parse_basic(basic).ok_or_else(|| invalid(text::MALFORMED_URL_DATE))?;
    check_scope(&credential, basic, &malformed)?;
    if timestamp > now.saturating_add(SKEW_SECONDS_MAX) {
        return Err(Error::new(Code::AccessDenied, text::NOT_YET_VALID));
    }
    let signature = hex::decode_lower(form.required("x-amz-signature")?);
    Ok(Claim {
        credential: credential.text,
        access_key_id: credential.access_key_id,
        date: credential.date,
        region: credential.region.parse().map_err(|_| malformed(""))?,
        service: credential.service,
        timestamp,
        session_token: form.field("x-amz-security-token"),
        string_to_sign: form.required("policy")?.into(),
        signature: signature.ok_or(Code::SignatureDoesNotMatch)?,
    })
}

/// The claim with this signature; `uri` is what a signature in the URL covers.
fn claim<'a>(
    request: &'a Request,
    authorization: Authorization<'a>,
    (timestamp, basic): (i64, &str),
    session_token: Option<&'a str>,
    uri: Option<&http::Uri>,
) -> Result<Claim<'a>, Error> {
    let names = &authorization.signed_headers;
    require_signed(request, names)?;
    // A name that is repeated would let a small request expand to a huge canonical request.
    if !names.is_sorted_by(|name, next| name < next)
        && BTreeSet::from_iter(names).len() < names.len()
    {
        return Err(Code::SignatureDoesNotMatch.into());
    }
    let headers = with_content_hash(request)?;
    let signed = Signed {
        method: &request.method,
        uri: uri.unwrap_or(&request.uri),
        headers: &headers,
        body_sha256: [0; 32],
    };
    let credential = authorization.credential;
    let scope = credential.scope;
    let string_to_sign = canonical::string_to_sign(&signed, names, basic, scope, Paths::AsSent);
    let region: Result<Region, _> = credential.region.parse();
    Ok(Claim {
        credential: credential.text,
        access_key_id: credential.access_key_id,
        date: credential.date,
        region: region.map_err(|_| Code::AuthorizationHeaderMalformed)?,
        service: credential.service,
        timestamp,
        session_token,
        string_to_sign: string_to_sign.map_err(|_| Code::SignatureDoesNotMatch)?,
        signature: hex::decode_lower(authorization.signature).ok_or(Code::SignatureDoesNotMatch)?,
    })
}

/// Returns the request's headers with the payload hash, which a presigned URL only implies.
fn with_content_hash(request: &Request) -> Result<Cow<'_, HeaderMap>, Error> {
    let mut headers = Cow::Borrowed(&request.headers);
    if !headers.contains_key(&CONTENT_HASH) {
        let declared = request.header(CONTENT_HASH.as_str()).unwrap_or(UNSIGNED);
        let declared = HeaderValue::from_str(declared).map_err(|_| Code::InvalidArgument)?;
        headers.to_mut().insert(&CONTENT_HASH, declared);
    }
    Ok(headers)
}

/// The `x-amz-…` headers must be signed, and the host.
fn require_signed(request: &Request, signed: &[&str]) -> Result<(), Error> {
    let present = request.headers.keys().map(|name| name.as_str());
    // A header that repeats a parameter has the same value, and the parameter is signed.
    let deciding = present.filter(|name| name.starts_with("x-amz-") && !request.is_in_url(name));
    let mut unsigned = std::iter::once("host")
        .chain(deciding)
        .filter(|name| !signed.contains(name));
    match unsigned.next() {
        None => Ok(()),
        Some(name) => {
            Err(Error::new(Code::AccessDenied, text::UNSIGNED_HEADERS)
                .with("HeadersNotSigned", name))
        }
    }
}

fn check_scope(
    scope: &Credential<'_>,
    basic: &str,
    malformed: &dyn Fn(&str) -> Error,
) -> Result<(), Error> {
    if scope.terminator != TERMINATOR {
        return Err(malformed(&text::other_terminator(scope.terminator)));
    }
    if scope.service != SIGNING_NAME {
        return Err(malformed(&text::other_service(scope.service)));
    }
    if basic.get(..8) != Some(scope.date) {
        return Err(malformed(&text::other_date(scope.date, basic)));
    }
    match scope.region.parse::<Region>() {
        Ok(_) => Ok(()),
        Err(_) => Err(malformed(&text::no_region(scope.region))),
    }
}

/// The time of the request: in seconds since the epoch, and in ISO 8601 basic format.
fn time(request: &Request) -> Result<(i64, Cow<'_, str>), Error> {
    let invalid = || Error::new(Code::AccessDenied, text::NO_DATE);
    let basic = header_text(request, "x-amz-date")?;
    let sent = basic
        .or(header_text(request, "date")?)
        .ok_or_else(invalid)?;
    if let Some(time) = date::parse_basic(sent) {
        return Ok((time, sent.into()));
    }
    let time = date::parse_http(sent).filter(|_| basic.is_none());
    let time = time.ok_or_else(invalid)?;
    Ok((time, date::format_basic(time).into()))
}

fn header_text<'a>(request: &'a Request, name: &str) -> Result<Option<&'a str>, Error> {
    let value = request.headers.get(name).map(HeaderValue::to_str);
    value.transpose().map_err(|_| Code::InvalidRequest.into())
}

fn skewed(sent: &str, now: i64) -> Error {
    Error::from(Code::RequestTimeTooSkewed)
        .with("RequestTime", sent)
        .with("ServerTime", extended(now))
        .with(
            "MaxAllowedSkewMilliseconds",
            (SKEW_SECONDS_MAX * 1000).to_string(),
        )
}

/// A time as errors tell it: `2026-11-22T10:00:00Z`.
fn extended(seconds: i64) -> String {
    crate::time::iso8601(strongroom_base::UnixMillis(seconds.saturating_mul(1000)))
}

impl Claim<'_> {
    /// What S3 answers when the claim is not proven: with what should have been signed, so that its maker can compare.
    pub fn refused_by_s3(&self, request: &Request, failure: &AuthFailure) -> Error {
        let key = self.access_key_id;
        match failure {
            AuthFailure::ExpiredSession => Code::ExpiredToken.into(),
            AuthFailure::UnknownAccessKey if self.session_token.is_some() => {
                Code::InvalidToken.into()
            }
            AuthFailure::UnknownAccessKey => {
                Error::from(Code::InvalidAccessKeyId).with("AWSAccessKeyId", key)
            }
            _ => {
                let error = Error::from(Code::SignatureDoesNotMatch)
                    .with("AWSAccessKeyId", key)
                    .with(
                        "StringToSign",
                        String::from_utf8_lossy(&self.string_to_sign),
                    )
                    .with("SignatureProvided", hex::encode(&self.signature));
                match mismatch::canonical_request(request) {
                    Some(canonical) => error.with("CanonicalRequest", canonical),
                    None => error,
                }
            }
        }
    }

    /// The signature, which that of the first chunk covers.
    pub fn signature(&self) -> String {
        hex::encode(&self.signature)
    }
}

/// That a request is signed for another Region than its bucket's, which SDKs follow.
pub fn wrong_region(signed: &Region, region: &Region) -> Error {
    let text = text::wrong_region(signed.as_str(), region.as_str());
    Error::new(Code::AuthorizationHeaderMalformed, text).with("Region", region.as_str())
}

/// Whether the chunks of the body are signed.
pub fn has_signed_chunks(request: &Request) -> bool {
    let declared = request.header(CONTENT_HASH.as_str());
    declared.is_some_and(|declared| declared.starts_with(SIGNED_CHUNKS))
}

/// The signatures of a body's chunks, each of which covers the one before.
pub struct Chunks<'k> {
    key: &'k SigningKey,
    /// `date LF scope`.
    place: String,
    previous: String,
}

impl<'k> Chunks<'k> {
    /// The chunks that follow what has the signature `previous`: the request, or an earlier chunk. `timestamp` is that of the request in
    /// seconds since the epoch, `scope` what follows the access key in its credential.
    pub fn after(key: &'k SigningKey, timestamp: i64, scope: &str, previous: &str) -> Self {
        Self {
            key,
            place: format!("{}\n{scope}", date::format_basic(timestamp)),
            previous: previous.to_owned(),
        }
    }

    /// Verifies the next chunk, whose data has this SHA-256 in hexadecimal. Errors: SignatureDoesNotMatch.
    pub fn verify(&mut self, digest: &str, signature: &str) -> Result<(), Error> {
        let nothing = hex::encode(&sha256(&[]));
        self.follow(
            "AWS4-HMAC-SHA256-PAYLOAD",
            &format!("{nothing}\n{digest}"),
            signature,
        )
    }

    /// Verifies the trailer, whose lines have this SHA-256. Errors: SignatureDoesNotMatch.
    pub fn verify_trailer(&mut self, digest: &str, signature: &str) -> Result<(), Error> {
        self.follow("AWS4-HMAC-SHA256-TRAILER", digest, signature)
    }

    fn follow(&mut self, algorithm: &str, content: &str, signature: &str) -> Result<(), Error> {
        let text = format!("{algorithm}\n{}\n{}\n{content}", self.place, self.previous);
        let given: Option<[u8; 32]> = hex::decode_lower(signature);
        match given.is_some_and(|given| self.key.sign(text.as_bytes()).matches(&given)) {
            true => {
                signature.clone_into(&mut self.previous);
                Ok(())
            }
            false => Err(Code::SignatureDoesNotMatch.into()),
        }
    }
}

#[cfg(test)]
mod tests;
