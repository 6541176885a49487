//! Extracts values from the headers and XML bodies that a remote store returns.

use http::HeaderMap;
use strongroom_aws::s3::{Code, latin1};

use super::errors::failed;
use crate::store::{NULL_VERSION, StoreError};
use crate::xml;

/// Calls `visit` with the path below `root` and the text of each element. A response that is empty,
/// truncated or has another root is a failure of the store, not of the client.
pub(super) fn parse(
    document: &[u8],
    root: &str,
    mut visit: impl FnMut(&str, String),
) -> Result<(), StoreError> {
    let read = xml::read(document.trim_ascii_start(), |path, text| {
        match path.split_once('/').unwrap_or((path, "")) {
            (found, _) if found != root => return Err(Code::MalformedXml.into()),
            (_, below) => visit(below, text),
        }
        Ok(())
    });
    read.map_err(|_| failed(&format!("a response is not a complete {root}")))
}

/// Returns the text of a required element, without surrounding quotes.
pub(super) fn element(document: &[u8], root: &str, name: &str) -> Result<String, StoreError> {
    let mut found = None;
    parse(document, root, |path, text| {
        if path == name && !text.is_empty() {
            found = Some(text.trim_matches('"').to_owned());
        }
    })?;
    found.ok_or_else(|| failed(&format!("{root} has no {name}")))
}

/// Returns a header value, in which each character stands for one byte.
pub(super) fn header(headers: &HeaderMap, name: &str) -> Option<String> {
    let value = headers.get(name)?;
    Some(latin1(value.as_bytes()).into_owned())
}

/// Returns the ETag of a response, without quotes.
pub(super) fn etag(headers: &HeaderMap) -> Result<String, StoreError> {
    let etag = header(headers, "etag").ok_or_else(|| failed(&"a response has no ETag"))?;
    Ok(etag.trim_matches('"').to_owned())
}

/// Returns the version ID of a response, or the null version.
pub(super) fn version_id(headers: &HeaderMap) -> String {
    header(headers, "x-amz-version-id").unwrap_or_else(|| NULL_VERSION.to_owned())
}

/// Returns whether a response to HEAD describes a directory. An encrypted object is never empty.
pub(super) fn is_directory(headers: &HeaderMap) -> bool {
    header(headers, "content-length").is_none_or(|length| length == "0")
}
