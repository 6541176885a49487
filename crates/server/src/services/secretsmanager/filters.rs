//! The filters of ListSecrets and BatchGetSecretValue.

use strongroom_aws::secretsmanager::{self as wire, FilterNameStringType as Key};
use strongroom_aws::text::secretsmanager as text;

use super::rules::invalid_parameter;
use crate::failure::Failure;
use crate::storage::secrets::catalog::{Catalog, Entry, Field, words};

/// A secret passes if it matches one of `wanted`, or there are none, and none of `excluded`.
pub(super) struct Filter {
    key: Key,
    wanted: Vec<String>,
    excluded: Vec<String>,
}

impl Filter {
    /// Reads a filter of a request.
    pub(super) fn parse(filter: &wire::Filter) -> Result<Self, Failure> {
        let (Some(key), Some(values)) = (filter.key, &filter.values) else {
            return Err(invalid_parameter(text::INCOMPLETE_FILTER));
        };
        let (mut wanted, mut excluded) = (Vec::new(), Vec::new());
        for value in &values.0 {
            let value = match key {
                Key::Description | Key::All => value.as_str().to_lowercase(),
                _ => value.as_str().to_owned(),
            };
            match value.strip_prefix('!') {
                Some(negated) => excluded.push(negated.to_owned()),
                None => wanted.push(value),
            }
        }
        Ok(Self {
            key,
            wanted,
            excluded,
        })
    }

    /// Returns whether `entry` passes.
    pub(super) fn passes(&self, entry: &Entry) -> bool {
        let matches = |value: &String| self.matches(entry, value);
        (self.wanted.is_empty() || self.wanted.iter().any(matches))
            && !self.excluded.iter().any(matches)
    }

    /// Returns a superset of the secrets that pass, possibly with repeats, if the index can narrow
    /// them down to `limit`.
    pub(super) fn candidates<'c>(
        &'c self,
        catalog: &'c Catalog,
        limit: usize,
    ) -> Option<Vec<&'c Entry>> {
        let field = field(self.key).filter(|_| !self.wanted.is_empty())?;
        let mut found = Vec::new();
        for value in &self.wanted {
            let prefix = match field {
                Field::Description => words(value).next()?,
                _ => value,
            };
            found.extend(catalog.with_prefix(field, prefix).take(limit + 1));
            if found.len() > limit {
                return None;
            }
        }
        Some(found)
    }

    fn matches(&self, entry: &Entry, value: &str) -> bool {
        match self.key {
            Key::Description => has_word_prefix(&entry.description, value),
            Key::All => words(value).all(|word| {
                entry
                    .terms()
                    .any(|(_, term)| has_word_prefix(&term.to_lowercase(), word))
            }),
            key => {
                let mut terms = entry.terms();
                terms.any(|(of, term)| Some(of) == field(key) && term.starts_with(value))
            }
        }
    }
}

fn field(key: Key) -> Option<Field> {
    match key {
        Key::Description => Some(Field::Description),
        Key::Name => Some(Field::Name),
        Key::TagKey => Some(Field::TagKey),
        Key::TagValue => Some(Field::TagValue),
        Key::PrimaryRegion => Some(Field::PrimaryRegion),
        // No service owns a secret here.
        Key::OwningService | Key::All => None,
    }
}

/// Returns whether `prefix` occurs in `text` other than in the middle of a word.
fn has_word_prefix(text: &str, prefix: &str) -> bool {
    let mut is_inside = false;
    text.char_indices().any(|(index, character)| {
        let was_inside = std::mem::replace(&mut is_inside, character.is_alphanumeric());
        !was_inside
            && text
                .get(index..)
                .is_some_and(|rest| rest.starts_with(prefix))
    })
}
