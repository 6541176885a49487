//! Conditional requests: `If-Match` and related headers (RFC 9110 §13, as S3 implements it).

use std::borrow::Cow;

use strongroom_aws::s3::{Code, Error};
use strongroom_aws::time::parse_iso8601;
use strongroom_base::UnixMillis;

use super::elements::unquoted;
use crate::request::{Request, invalid_argument};
use crate::store::{Condition, DeleteCondition, StoredObject, Upload};
use crate::time::parse_http_date;

/// The result of evaluating the preconditions of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The object is to be returned.
    Read,
    /// The client's copy is current.
    NotModified,
}

/// Evaluates the preconditions of a read, from the headers whose names begin with `prefix`.
pub(super) fn check(
    request: &Request,
    prefix: &str,
    stored: &StoredObject,
) -> Result<Outcome, Error> {
    let header = |name: &str| request.header(&format!("{prefix}{name}"));
    let date = |name: &str| match request.route.is_read_only() {
        // RFC 9110 §13.1.3: a read ignores an invalid date.
        true => Ok(header(name).and_then(|text| parse_http_date(&text))),
        false => parsed(request, &format!("{prefix}{name}"), timestamp),
    };
    let matches_object = |tags: Cow<'_, str>| matches_etag(&tags, &stored.etag);
    let is_newer = |date: UnixMillis| stored.modified.seconds() > date.seconds();
    let failed = |name: &str| Err(Error::from(Code::PreconditionFailed).with("Condition", name));
    match header("if-match").map(matches_object) {
        Some(false) => return failed("If-Match"),
        // S3 API, GetObject: `If-Match` takes precedence if both are present.
        None if date("if-unmodified-since")?.is_some_and(is_newer) => {
            return failed("If-Unmodified-Since");
        }
        _ => {}
    }
    Ok(match header("if-none-match").map(matches_object) {
        Some(true) => Outcome::NotModified,
        None if date("if-modified-since")?.is_some_and(|date| !is_newer(date)) => {
            Outcome::NotModified
        }
        _ => Outcome::Read,
    })
}

/// Parses the preconditions of a write.
pub(super) fn for_write(request: &Request) -> Result<Condition, Error> {
    let is_absent = match request.header("if-none-match").as_deref() {
        None => false,
        Some("*") => true,
        Some(_) => return Err(unsupported("If-None-Match")),
    };
    let etag = request.header("if-match");
    let etag = etag.map(|tag| unquoted(&tag));
    match etag.as_deref() {
        Some("*") => Err(unsupported("If-Match")),
        _ => Ok(Condition { is_absent, etag }),
    }
}

/// Combines the preconditions of CompleteMultipartUpload with those of CreateMultipartUpload.
pub(super) fn for_completion(request: &Request, upload: &Upload) -> Result<Condition, Error> {
    let mut condition = for_write(request)?;
    for (name, value) in upload.policy_headers.iter().flatten() {
        condition.is_absent |= name == "if-none-match";
        if name == "if-match" && *condition.etag.get_or_insert(unquoted(value)) != unquoted(value) {
            return Err(Error::from(Code::PreconditionFailed).with("Condition", "If-Match"));
        }
    }
    Ok(condition)
}

/// Parses the preconditions of DeleteObject.
pub(super) fn for_delete(request: &Request) -> Result<DeleteCondition, Error> {
    for header in ["If-None-Match", "If-Unmodified-Since"] {
        if request.header(&header.to_ascii_lowercase()).is_some() {
            return Err(unsupported(header));
        }
    }
    Ok(DeleteCondition {
        etag: request.header("if-match").map(|etag| unquoted(&etag)),
        size: parsed(request, "x-amz-if-match-size", |text| text.parse().ok())?,
        modified: parsed(request, "x-amz-if-match-last-modified-time", timestamp)?,
    })
}

/// Parses an optional header. An invalid value is an error, so that no condition is dropped.
pub(super) fn parsed<T>(
    request: &Request,
    name: &str,
    parse: impl Fn(&str) -> Option<T>,
) -> Result<Option<T>, Error> {
    let Some(text) = request.header(name) else {
        return Ok(None);
    };
    let invalid = || invalid_argument(&format!("The value of {name} is invalid."), name, &text);
    parse(text.trim()).map(Some).ok_or_else(invalid)
}

/// Parses an HTTP date or an ISO 8601 timestamp.
pub(super) fn timestamp(text: &str) -> Option<UnixMillis> {
    parse_http_date(text).or_else(|| parse_iso8601(text))
}

fn unsupported(header: &str) -> Error {
    Error::from(Code::NotImplemented).with("Header", header)
}

/// Returns whether `tags`, which is `*` or a list of ETags, matches `etag`.
fn matches_etag(tags: &str, etag: &str) -> bool {
    tags.split(',').any(|tag| {
        let tag = tag.trim();
        let tag = tag.strip_prefix("W/").unwrap_or(tag);
        tag == "*" || tag.trim_matches('"') == etag
    })
}

#[cfg(test)]
mod tests {
    use super::matches_etag;

    #[test]
    fn etag_lists_are_matched() {
        for (tags, expected) in [
            ("\"a\"", true),
            ("a", true),
            ("*", true),
            ("\"b\", W/\"a\"", true),
            ("\"ab\"", false),
            ("", false),
        ] {
            assert_eq!(matches_etag(tags, "a"), expected, "{tags}");
        }
    }
}
