//! Strict parsing of the elements of request documents.

use strongroom_aws::s3::{Code, Error};

/// Stores the value of an element. Fails if it is invalid (`None`) or the element is repeated.
pub(super) fn set_once<T>(slot: &mut Option<T>, value: Option<T>) -> Result<(), Error> {
    match value.map(|value| slot.replace(value)) {
        Some(None) => Ok(()),
        _ => Err(Code::MalformedXml.into()),
    }
}

/// Parses an XML Schema boolean, ignoring case.
pub(super) fn boolean(text: &str) -> Option<bool> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "1" => Some(true),
        "false" | "0" => Some(false),
        _ => None,
    }
}

/// Strips the quotes from an ETag.
pub(super) fn unquoted(etag: &str) -> String {
    etag.trim().trim_matches('"').to_owned()
}
