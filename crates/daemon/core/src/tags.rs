//! The rules that the tags of all services share. Each service has its own limit and errors.

use std::borrow::Cow;
use std::collections::BTreeSet;

use strongroom_policy::folded;

use crate::storage::records::TagRecord;

/// Whether tag keys that differ only in case are different keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyCase {
    /// `Team` and `team` are two keys.
    Sensitive,
    /// `Team` and `team` are one key.
    Insensitive,
}

/// A resource would have more tags than its service allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooManyTags;

impl KeyCase {
    /// Returns the form in which `key` is compared.
    pub fn normalize(self, key: &str) -> Cow<'_, str> {
        match self {
            Self::Sensitive => key.into(),
            Self::Insensitive => folded(key).into(),
        }
    }
}

impl From<(&str, &str)> for TagRecord {
    fn from((key, value): (&str, &str)) -> Self {
        let (key, value) = (key.to_owned(), value.to_owned());
        Self { key, value }
    }
}

/// Adds the tags `added` to `tags`. A tag whose key is already present replaces the old tag in
/// place, and any other tag is appended.
///
/// # Errors
/// [`TooManyTags`] if `tags` then has more than `max` entries. `tags` is changed even so, and the
/// caller must not store it.
pub fn merge(
    tags: &mut Vec<TagRecord>,
    added: impl IntoIterator<Item = TagRecord>,
    case: KeyCase,
    max: usize,
) -> Result<(), TooManyTags> {
    let normalize = |tag: &TagRecord| case.normalize(&tag.key).into_owned();
    let mut keys: Vec<_> = tags.iter().map(normalize).collect();
    for tag in added {
        let key = normalize(&tag);
        match tags.iter_mut().zip(&keys).find(|(_, known)| **known == key) {
            Some((old, _)) => *old = tag,
            None => {
                tags.push(tag);
                keys.push(key);
            }
        }
    }
    (tags.len() <= max).then_some(()).ok_or(TooManyTags)
}

/// Removes the tags that have one of `keys`, and returns whether there were any.
pub fn remove<'k>(
    tags: &mut Vec<TagRecord>,
    keys: impl IntoIterator<Item = &'k str>,
    case: KeyCase,
) -> bool {
    let keys: BTreeSet<_> = keys.into_iter().map(|key| case.normalize(key)).collect();
    let count = tags.len();
    tags.retain(|tag| !keys.contains(&*case.normalize(&tag.key)));
    tags.len() < count
}

/// Returns whether `key` begins with `aws:`, in any case.
pub fn is_reserved(key: &str) -> bool {
    key.get(..4)
        .is_some_and(|prefix| prefix.eq_ignore_ascii_case("aws:"))
}

/// Returns whether a key or value may contain `character`.
pub fn is_tag_character(character: char) -> bool {
    character.is_alphanumeric() || " _.:/=+-@".contains(character)
}

#[cfg(test)]
mod tests;
