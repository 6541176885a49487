//! Maps an object's attributes to the headers of a remote store. The envelope is stored as user
//! metadata.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use strongroom_aws::s3::{Code, Error, latin1};
use strongroom_base::percent::encode;

use super::response::parse;
use crate::headers::insert_header;
use crate::store::{Attributes, Condition, NOT_OURS, StoreError};
use crate::xml::Xml;

/// Holds the envelope, followed by a dot and the sealed checksum if there is one.
pub(super) const ENVELOPE: &str = "x-amz-meta-strongroom";
const METADATA_PREFIX: &str = "x-amz-meta-";
const STORED_HEADERS: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
    "x-amz-website-redirect-location",
];

/// Returns the request headers for writing an object.
pub(super) fn to_headers(
    attributes: &Attributes,
    condition: &Condition,
) -> Result<HeaderMap, StoreError> {
    if attributes.headers.iter().any(|(name, _)| name == ENVELOPE) {
        let message = format!("The gateway reserves {ENVELOPE}. Use another metadata name.");
        return Err(StoreError::Client(Error::new(
            Code::InvalidArgument,
            message,
        )));
    }
    if attributes.has_unknown_tags {
        return Err(StoreError::Denied);
    }
    let mut headers = conditions(condition)?;
    let mut envelope = STANDARD.encode(&attributes.envelope);
    if !attributes.checksum.is_empty() {
        envelope.push('.');
        envelope.push_str(&STANDARD.encode(&attributes.checksum));
    }
    let envelope = (ENVELOPE.to_owned(), envelope);
    for (name, value) in attributes.headers.iter().chain([&envelope]) {
        insert_header(&mut headers, name, value).map_err(StoreError::Client)?;
    }
    let mut tags = String::new();
    for (key, value) in &attributes.tags {
        if !tags.is_empty() {
            tags.push('&');
        }
        encode(key.as_bytes(), &mut tags);
        tags.push('=');
        encode(value.as_bytes(), &mut tags);
    }
    if !tags.is_empty() {
        insert_header(&mut headers, "x-amz-tagging", &tags).map_err(StoreError::Client)?;
    }
    Ok(headers)
}

/// Returns the precondition headers of a write.
pub(super) fn conditions(condition: &Condition) -> Result<HeaderMap, StoreError> {
    let mut headers = HeaderMap::new();
    let etag = condition.etag.as_ref().map(|etag| format!("\"{etag}\""));
    let absent = condition.is_absent.then(|| "*".to_owned());
    for (name, value) in [("if-match", etag), ("if-none-match", absent)] {
        if let Some(value) = value {
            insert_header(&mut headers, name, &value).map_err(StoreError::Client)?;
        }
    }
    Ok(headers)
}

/// Parses an object's attributes, except its tags, from response headers.
pub(super) fn from_headers(headers: &HeaderMap) -> Result<Attributes, StoreError> {
    let mut attributes = Attributes::default();
    for (name, value) in headers {
        let (name, value) = (name.as_str(), latin1(value.as_bytes()));
        if name == ENVELOPE {
            let decode = |text: &str| {
                let bytes = STANDARD.decode(text);
                bytes.map_err(|_| StoreError::Corrupt("the envelope of an object"))
            };
            let (envelope, checksum) = value.split_once('.').unwrap_or((&value, ""));
            attributes.envelope = decode(envelope)?;
            attributes.checksum = decode(checksum)?;
        } else if STORED_HEADERS.contains(&name) || name.starts_with(METADATA_PREFIX) {
            attributes
                .headers
                .push((name.to_owned(), value.into_owned()));
        }
    }
    match attributes.envelope.is_empty() {
        false => Ok(attributes),
        true => Err(StoreError::Corrupt(NOT_OURS)),
    }
}

/// Serializes a `Tagging` document.
pub(super) fn write_tags(tags: &[(String, String)]) -> String {
    let mut xml = Xml::result("Tagging");
    xml.open("TagSet");
    for (key, value) in tags {
        xml.open("Tag")
            .text("Key", key)
            .text("Value", value)
            .close();
    }
    xml.finish()
}

/// Parses a `Tagging` document.
pub(super) fn read_tags(document: &[u8]) -> Result<Vec<(String, String)>, StoreError> {
    let (mut tags, mut key, mut value) = (Vec::new(), String::new(), String::new());
    parse(document, "Tagging", |path, text| match path {
        "TagSet/Tag/Key" => key = text,
        "TagSet/Tag/Value" => value = text,
        "TagSet/Tag" => {
            tags.push((std::mem::take(&mut key), std::mem::take(&mut value)));
        }
        _ => {}
    })?;
    Ok(tags)
}
