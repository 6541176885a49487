//! Session tags in the nested and the flattened claim format (IAM User Guide, "Passing session tags
//! using AssumeRoleWithWebIdentity"). A token may use both, unless they contradict each other.

use std::collections::BTreeSet;

use strongroom_aws::error::Refusal;
use strongroom_aws::json::Json;
use strongroom_aws::sts::{TagKeyListType, TagListType};
use strongroom_policy::folded;

use super::{Claims, TAGS_CLAIM, claim, items_of, rejected_because, shaped};

pub(super) const FLAT_TAG_PREFIX: &str = "https://aws.amazon.com/tags/principal_tags/";
pub(super) const FLAT_TRANSITIVE_CLAIM: &str = "https://aws.amazon.com/tags/transitive_tag_keys";

/// The tags from the claims that have been read so far. Its methods fail with a reason to show to
/// the client.
#[derive(Default)]
struct Collected<'c> {
    pairs: Vec<(&'c str, &'c str)>,
    transitive: Option<TagKeyListType>,
}

/// Returns the tags and the transitive keys. Errors: IDPRejectedClaim.
pub(super) fn read(
    claims: &Claims,
) -> Result<(Option<TagListType>, Option<TagKeyListType>), Refusal> {
    let mut found = Collected::default();
    for (name, value) in claims {
        let added = match (name.as_ref(), name.strip_prefix(FLAT_TAG_PREFIX)) {
            (TAGS_CLAIM, _) => found.add_nested(value),
            (FLAT_TRANSITIVE_CLAIM, _) => found.set_transitive(value),
            (_, Some(key)) => found.add_tag(key, flat_text(value)),
            (_, None) => continue,
        };
        added.map_err(|reason| rejected_because(name, reason))?;
    }
    if claim(claims, TAGS_CLAIM).is_none_or(|nested| nested.get("transitive_tag_keys").is_none()) {
        found.drop_unused_transitive();
    }
    let tags = found.pairs.iter().map(|&(key, value)| {
        Json::Object(vec![
            ("Key".into(), Json::String(key.into())),
            ("Value".into(), Json::String(value.into())),
        ])
    });
    let tags: TagListType = shaped(&Json::Array(tags.collect())).ok_or_else(|| {
        let reason = "send at most 50 tags, with keys of 1 to 128 and values of up to 256 letters, \
                      digits, spaces and _.:/=+-@";
        rejected_because(TAGS_CLAIM, reason)
    })?;
    Ok(((!tags.0.is_empty()).then_some(tags), found.transitive))
}

fn text<'c>(value: &'c Json<'_>) -> Option<&'c str> {
    match items_of(value) {
        [Json::String(text)] => Some(text),
        _ => None,
    }
}

fn flat_text<'c>(value: &'c Json<'_>) -> Option<&'c str> {
    match items_of(value) {
        [Json::Number(number)] => Some(number),
        [Json::Bool(true)] => Some("true"),
        [Json::Bool(false)] => Some("false"),
        _ => text(value),
    }
}

impl<'c> Collected<'c> {
    /// Drops the transitive keys that name no tag. Providers send a fixed list of transitive keys,
    /// but omit the tags that a user lacks. An entry that joins several keys with spaces is kept,
    /// so that STS refuses it instead of silently ignoring those keys.
    fn drop_unused_transitive(&mut self) {
        let is_tag = |key: &str| self.pairs.iter().any(|(tag, _)| folded(tag) == folded(key));
        if let Some(keys) = &mut self.transitive {
            keys.0
                .retain(|key| is_tag(key.as_str()) || key.as_str().split(' ').any(is_tag));
        }
        self.transitive.take_if(|keys| keys.0.is_empty());
    }

    fn add_nested(&mut self, claim: &'c Json<'_>) -> Result<(), &'static str> {
        let malformed = "it must be an object with only the object principal_tags and the list \
                         transitive_tag_keys";
        let Json::Object(members) = claim else {
            return Err(malformed);
        };
        claim.get("principal_tags").ok_or(malformed)?;
        for (name, member) in members {
            match (name.as_ref(), member) {
                ("principal_tags", Json::Object(tags)) => {
                    for (key, value) in tags {
                        self.add_tag(key, text(value))?;
                    }
                }
                ("transitive_tag_keys", keys) => self.set_transitive(keys)?,
                _ => return Err(malformed),
            }
        }
        Ok(())
    }

    fn add_tag(&mut self, key: &'c str, value: Option<&'c str>) -> Result<(), &'static str> {
        let value = value.ok_or("each tag must have exactly one string as its value")?;
        let (pair, name) = ((key, value), folded(key));
        match self.pairs.iter().find(|(known, _)| folded(known) == name) {
            None => self.pairs.push(pair),
            Some(known) if *known == pair => {}
            Some(_) => return Err("a tag is repeated with another value or case; send it once"),
        }
        Ok(())
    }

    fn set_transitive(&mut self, keys: &Json<'_>) -> Result<(), &'static str> {
        let keys = shaped(&Json::Array(items_of(keys).to_vec()))
            .filter(|read: &TagKeyListType| read.0.len() == items_of(keys).len())
            .ok_or("transitive_tag_keys must list at most 50 tag keys")?;
        let set_of = |keys: &TagKeyListType| -> BTreeSet<String> {
            keys.0.iter().map(|key| folded(key.as_str())).collect()
        };
        if self
            .transitive
            .as_ref()
            .is_some_and(|known| set_of(known) != set_of(&keys))
        {
            return Err("the nested and the flattened transitive_tag_keys differ; send one list");
        }
        self.transitive = Some(keys);
        Ok(())
    }
}
