//! Object tags, as the `x-amz-tagging` header and the `Tagging` document carry them.

use std::collections::BTreeSet;

use super::document::{Element, Malformed};
use super::{Code, Error, pairs};

/// S3 User Guide, "Categorizing your storage using tags".
const TAGS_MAX: usize = 10;
const KEY_CHARACTERS_MAX: usize = 128;
const VALUE_CHARACTERS_MAX: usize = 256;

/// Keys and values.
pub type Tags = Vec<(String, String)>;

/// Parses `a=b&c=d`. Fails with InvalidArgument or InvalidTag.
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

/// Parses a `Tagging` document. Fails with MalformedXML or InvalidTag.
pub fn from_xml(document: &[u8]) -> Result<Tags, Error> {
    let tags = Element::parse(document).and_then(|root| match root.children.as_slice() {
        [set] if root.name == "Tagging" && set.name == "TagSet" => {
            set.children.iter().map(tag).collect()
        }
        _ => Err(Malformed),
    });
    validate(tags.map_err(|Malformed| Code::MalformedXml)?)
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
    let refused = |message: &str| Err(Error::new(Code::InvalidTag, message));
    if tags.len() > TAGS_MAX {
        return refused("Object tags cannot be greater than 10");
    }
    let mut keys = BTreeSet::new();
    for (key, value) in &tags {
        if key.is_empty() || key.chars().count() > KEY_CHARACTERS_MAX {
            return refused("The TagKey you have provided is invalid");
        }
        if value.chars().count() > VALUE_CHARACTERS_MAX {
            return refused("The TagValue you have provided is invalid");
        }
        if key.starts_with("aws:") {
            return refused("System tags cannot be added/updated by requester");
        }
        if !keys.insert(key) {
            return refused("Cannot provide multiple Tags with the same key");
        }
    }
    Ok(tags)
}
