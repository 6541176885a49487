//! The filters of ListSecrets and BatchGetSecretValue.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_aws::secretsmanager::{self as wire, FilterNameStringType as Key};
use strongroom_aws::text::secretsmanager as text;
use strongroom_core::failure::Failure;

use super::rules::invalid_parameter;
use super::views::catalog::{Catalog, Entry, Field, words};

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

    /// Returns the number of values, each of which may be compared with all of an entry.
    pub(super) fn weight(&self) -> usize {
        self.wanted.len() + self.excluded.len()
    }

    /// Returns whether `entry` passes.
    pub(super) fn passes(&self, entry: &Entry) -> bool {
        match self.key {
            Key::Description => self.decide_by_words(&entry.description),
            Key::All => {
                let terms: Vec<&str> = entry.terms().map(|(_, term)| term).collect();
                self.decide_by_words(&terms.join(" ").to_lowercase())
            }
            key => self.decide(|value| {
                let mut terms = entry.terms();
                terms.any(|(of, term)| Some(of) == field(key) && term.starts_with(value))
            }),
        }
    }

    /// Returns a superset of the secrets that pass, possibly with repeats, if the index can narrow
    /// them down to `limit`.
    pub(super) fn candidates(&self, catalog: &Catalog, limit: usize) -> Option<Vec<Arc<Entry>>> {
        let field = field(self.key).filter(|_| !self.wanted.is_empty())?;
        let mut prefixes = Vec::new();
        for value in &self.wanted {
            prefixes.push(match field {
                Field::Description => (field, words(value).next()?),
                _ => (field, value.as_str()),
            });
        }
        prefixes.extend((field == Field::Description).then_some((Field::LongDescription, "")));
        let found = prefixes
            .into_iter()
            .flat_map(|(field, prefix)| catalog.with_prefix(field, prefix));
        let found: Vec<_> = found.take(limit + 1).collect();
        (found.len() <= limit).then(|| found.into_iter().cloned().collect())
    }

    /// A value matches if each of its words begins a word of `text`. Punctuation alone never does.
    fn decide_by_words(&self, text: &str) -> bool {
        let known: BTreeSet<&str> = words(text).collect();
        let is_known = |word| {
            known
                .range(word..)
                .next()
                .is_some_and(|it| it.starts_with(word))
        };
        self.decide(|value| {
            value.is_empty() || (words(value).next().is_some() && words(value).all(is_known))
        })
    }

    fn decide<'f>(&'f self, matches: impl Fn(&'f str) -> bool) -> bool {
        (self.wanted.is_empty() || self.wanted.iter().any(|value| matches(value)))
            && !self.excluded.iter().any(|value| matches(value))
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
