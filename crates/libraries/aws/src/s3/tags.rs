//! Object tags, as the `x-amz-tagging` header and the `Tagging` document carry them, and the rules
//! that they share with bucket tags.

use std::collections::BTreeSet;

use super::document::{Element, Malformed};
use super::{Code, Error, pairs};
use crate::text::s3 as text;

/// S3 User Guide, "Categorizing your storage using tags".
const TAGS_MAX: usize = 10;
const KEY_CHARACTERS_MAX: usize = 128;
const VALUE_CHARACTERS_MAX: usize = 256;

/// Keys and values.
pub type Tags = Vec<(String, String)>;

/// Parses `a=b&c=d`. Fails with InvalidArgument, InvalidTag or BadRequest.
pub(super) fn from_header(header: &str) -> Result<Tags, Error> {
    let tags = pairs(header).map_err(|_| {
        Error::new(
            Code::InvalidArgument,
            "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.",
        )
        .with("ArgumentName", "x-amz-tagging")
    })?;
    validate(tags)
}

/// Parses a `Tagging` document. Fails with MalformedXML, InvalidTag or BadRequest.
pub fn from_xml(document: &[u8]) -> Result<Tags, Error> {
    let tags = Element::parse(document).and_then(|root| match root.children.as_slice() {
        [set] if root.name == "Tagging" && set.name == "TagSet" => {
            set.children.iter().map(tag).collect()
        }
        _ => Err(Malformed),
    });
    validate(tags.map_err(|Malformed| Code::MalformedXml)?)
}

/// Returns the message of InvalidTag, if a key or value is invalid or a key is repeated.
pub fn find_fault<'t>(tags: impl Iterator<Item = (&'t str, &'t str)>) -> Option<&'static str> {
    let mut keys = BTreeSet::new();
    for (key, value) in tags {
        if key.is_empty() || key.chars().count() > KEY_CHARACTERS_MAX {
            return Some(text::INVALID_TAG_KEY);
        }
        if value.chars().count() > VALUE_CHARACTERS_MAX {
            return Some(text::INVALID_TAG_VALUE);
        }
        if key.starts_with("aws:") {
            return Some(text::SYSTEM_TAG);
        }
        if !keys.insert(key) {
            return Some(text::REPEATED_TAG_KEY);
        }
    }
    None
}

fn tag(element: &Element) -> Result<(String, String), Malformed> {
    let is_member = |it: &Element| matches!(&*it.name, "Key" | "Value") && it.children.is_empty();
    if element.name != "Tag" || !element.children.iter().all(is_member) {
        return Err(Malformed);
    }
    let text = |member: Option<&Element>| member.map(|it| it.text.clone()).unwrap_or_default();
    Ok((text(element.only("Key")?), text(element.only("Value")?)))
}

fn validate(tags: Tags) -> Result<Tags, Error> {
    if tags.len() > TAGS_MAX {
        let message = "Object tags cannot be greater than 10";
        return Err(Error::new(Code::BadRequest, message));
    }
    match find_fault(tags.iter().map(|(key, value)| (&**key, &**value))) {
        Some(message) => Err(Error::new(Code::InvalidTag, message)),
        None => Ok(tags),
    }
}
