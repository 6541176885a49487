//! The canonical request and the string to sign.

use http::HeaderName;
use strongroom_base::hex;
use strongroom_base::percent::{decode_leniently, encode};
use strongroom_crypto::digest::sha256;

use super::{ALGORITHM, AuthFailure, Request, TERMINATOR};

/// What canonical requests are seldom longer than: an SDK's five headers and a session token.
const CANONICAL_REQUEST_BYTES: usize = 1024;
/// What strings to sign are seldom longer than: the longest Region and service leave some of it.
const STRING_TO_SIGN_BYTES: usize = 192;

/// The scope of a signature: `date/region/service/aws4_request`.
pub(super) fn scope(date: &str, region: &str, service: &str) -> String {
    format!("{date}/{region}/{service}/{TERMINATOR}")
}

/// How a service makes a path canonical.
#[derive(Clone, Copy)]
pub(super) enum Paths {
    /// As every service but S3: without dot segments and empty ones, encoded once more.
    Encoded,
    /// As S3, to which every path is the key of another object: as it was sent. Of the body S3 is told in a header, which may
    /// say that it is not signed.
    AsSent,
}

/// What S3 is told of the body: its SHA-256, or why that is not known.
pub(super) static CONTENT_HASH: HeaderName = HeaderName::from_static("x-amz-content-sha256");

/// The string that is signed for a request.
pub(super) fn string_to_sign(
    request: &Request<'_>,
    signed_headers: &[&str],
    timestamp: &str,
    scope: &str,
    paths: Paths,
) -> Result<Vec<u8>, AuthFailure> {
    let canonical = canonical_request(request, signed_headers, paths)?;
    let mut out = Vec::with_capacity(STRING_TO_SIGN_BYTES);
    for line in [ALGORITHM, timestamp, scope] {
        out.extend_from_slice(line.as_bytes());
        out.push(b'\n');
    }
    hex::append(&sha256(&[&canonical]), &mut out);
    Ok(out)
}

/// The canonical request. Header values may be any bytes, so it is not text.
pub(super) fn canonical_request(
    request: &Request<'_>,
    signed_headers: &[&str],
    paths: Paths,
) -> Result<Vec<u8>, AuthFailure> {
    let mut out = Vec::with_capacity(CANONICAL_REQUEST_BYTES);
    out.extend_from_slice(request.method.as_str().as_bytes());
    out.push(b'\n');
    append_path(request.uri.path(), paths, &mut out);
    out.push(b'\n');
    let query = canonical_query(request.uri.query().unwrap_or_default());
    out.extend_from_slice(query.as_bytes());
    out.push(b'\n');
    for name in signed_headers {
        out.extend_from_slice(name.as_bytes());
        out.push(b':');
        append_value(request, name, &mut out)
            .ok_or_else(|| AuthFailure::AbsentSignedHeader((*name).to_owned()))?;
        out.push(b'\n');
    }
    out.push(b'\n');
    append_joined(
        signed_headers.iter().map(|name| name.as_bytes()),
        b';',
        &mut out,
    );
    out.push(b'\n');
    match (paths, request.headers.get(&CONTENT_HASH)) {
        (Paths::AsSent, Some(declared)) => out.extend_from_slice(declared.as_bytes()),
        _ => hex::append(&request.body_sha256, &mut out),
    }
    Ok(out)
}

fn append_path(path: &str, paths: Paths, out: &mut Vec<u8>) {
    match paths {
        // So are all but those of requests to S3 or in CBOR.
        _ if path == "/" => out.push(b'/'),
        Paths::Encoded => out.extend_from_slice(canonical_path(path).as_bytes()),
        Paths::AsSent => out.extend_from_slice(path.as_bytes()),
    }
}

/// Removes dot segments and empty segments, then encodes what was sent once more: every service but
/// S3 encodes the path twice.
fn canonical_path(path: &str) -> String {
    let mut segments: Vec<&str> = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    let mut out = String::new();
    for segment in &segments {
        out.push('/');
        encode(segment.as_bytes(), &mut out);
    }
    if segments.is_empty() || ends_in_folder(path) {
        out.push('/');
    }
    out
}

fn ends_in_folder(path: &str) -> bool {
    matches!(path.rsplit('/').next(), Some("" | "." | ".."))
}

/// Sorts the parameters by encoded name, then by encoded value.
fn canonical_query(query: &str) -> String {
    if query.is_empty() {
        return String::new();
    }
    let mut parameters: Vec<(String, String)> = query
        .split('&')
        .filter(|parameter| !parameter.is_empty())
        .map(|parameter| parameter.split_once('=').unwrap_or((parameter, "")))
        .map(|(name, value)| (recode(name), recode(value)))
        .collect();
    parameters.sort_unstable();
    let parameters: Vec<String> = parameters
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    parameters.join("&")
}

/// Encodes a text in the one canonical way, however it was encoded.
fn recode(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    encode(&decode_leniently(text.as_bytes()), &mut out);
    out
}

/// Appends the canonical value of a header: each value trimmed and its inner spaces collapsed, all joined by commas.
/// `None` when there is none.
fn append_value(request: &Request<'_>, name: &str, out: &mut Vec<u8>) -> Option<()> {
    let mut values = request.headers.get_all(name).iter();
    let Some(first) = values.next() else {
        let authority = request.uri.authority().filter(|_| name == "host")?;
        out.extend_from_slice(authority.as_str().as_bytes());
        return Some(());
    };
    append_collapsed(first.as_bytes(), out);
    for value in values {
        out.push(b',');
        append_collapsed(value.as_bytes(), out);
    }
    Some(())
}

fn append_collapsed(value: &[u8], out: &mut Vec<u8>) {
    if is_collapsed(value) {
        out.extend_from_slice(value);
        return;
    }
    let words = value.split(|byte| matches!(byte, b' ' | b'\t'));
    append_joined(words.filter(|word| !word.is_empty()), b' ', out);
}

/// Returns whether `value` has no tab, and no space at either end or next to another one. The folds
/// never stop early, so that they are vectorized.
fn is_collapsed(value: &[u8]) -> bool {
    let has_tab = value
        .iter()
        .fold(false, |found, byte| found | (*byte == b'\t'));
    let pairs = value.iter().zip(value.get(1..).unwrap_or_default());
    let has_run = pairs.fold(false, |found, (one, next)| {
        found | ((*one == b' ') & (*next == b' '))
    });
    !has_tab && !has_run && !value.starts_with(b" ") && !value.ends_with(b" ")
}

fn append_joined<'p>(parts: impl Iterator<Item = &'p [u8]>, between: u8, out: &mut Vec<u8>) {
    for (index, part) in parts.enumerate() {
        if index > 0 {
            out.push(between);
        }
        out.extend_from_slice(part);
    }
}
