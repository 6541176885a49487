//! The secrets of an account in a Region, in each order of ListSecrets and by the terms that its
//! prefix filters select.

use std::collections::{BTreeSet, HashMap};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use strongroom_aws::secretsmanager::{SortByType, SortOrderType};
use strongroom_base::id::Region;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::TagRecord;
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::scan::Listed;
use strongroom_core::storage::secrets::{Place, SecretName};
use strongroom_store::Cursor;

use crate::records::secrets::SecretRecord;
use crate::repository::SecretRecords;

/// The maximum number of words of a description that are indexed.
const INDEXED_WORDS_MAX: usize = 16;

/// A place in one order: a time, or 0 in the order of names, and the name.
pub(crate) type Position = (i64, Arc<str>);

/// What filters and orders need to know of a secret.
pub(crate) struct Entry {
    pub name: Arc<str>,
    /// In lowercase.
    pub description: String,
    pub tags: Vec<TagRecord>,
    pub primary_region: Option<Box<Region>>,
    pub is_deleted: bool,
    created: i64,
    changed: i64,
    accessed: i64,
}

/// The attribute that a term comes from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Field {
    Name,
    /// A word of the description, in lowercase.
    Description,
    /// The empty term, in place of the words of a description that has too many to index.
    LongDescription,
    TagKey,
    TagValue,
    PrimaryRegion,
}

/// The secrets of an account in a Region.
#[derive(Default)]
pub(crate) struct Catalog {
    entries: HashMap<Arc<str>, Arc<Entry>>,
    orders: HashMap<SortByType, BTreeSet<Position>>,
    /// Fields, terms and the names of their secrets.
    terms: BTreeSet<(Field, Arc<str>, Arc<str>)>,
}

impl Entry {
    /// Returns the position of the secret in `order`.
    pub(crate) fn position(&self, order: SortByType) -> Position {
        let time = match order {
            SortByType::CreatedDate => self.created,
            SortByType::LastAccessedDate => self.accessed,
            SortByType::LastChangedDate => self.changed,
            SortByType::Name => 0,
        };
        (time, Arc::clone(&self.name))
    }

    /// Returns the terms of the secret.
    pub(crate) fn terms(&self) -> impl Iterator<Item = (Field, &str)> {
        let tags = self.tags.iter();
        let tags =
            tags.flat_map(|tag| [(Field::TagKey, &*tag.key), (Field::TagValue, &*tag.value)]);
        let region = self.primary_region.iter();
        std::iter::once((Field::Name, &*self.name))
            .chain(words(&self.description).map(|word| (Field::Description, word)))
            .chain(tags)
            .chain(region.map(|region| (Field::PrimaryRegion, region.as_str())))
    }

    /// Returns the number of bytes that a filter may examine.
    pub(crate) fn size(&self) -> usize {
        let tags = self.tags.iter().map(|tag| tag.key.len() + tag.value.len());
        self.name.len() + self.description.len() + tags.sum::<usize>()
    }

    fn index_entries(&self) -> impl Iterator<Item = (Field, Arc<str>, Arc<str>)> {
        let is_long = words(&self.description).nth(INDEXED_WORDS_MAX).is_some();
        let terms = self
            .terms()
            .filter(move |(field, _)| !is_long || *field != Field::Description);
        let terms = terms.chain(is_long.then_some((Field::LongDescription, "")));
        terms.map(|(field, term)| match field {
            Field::Name => (field, Arc::clone(&self.name), Arc::clone(&self.name)),
            _ => (field, term.into(), Arc::clone(&self.name)),
        })
    }
}

/// Splits `text` at everything but letters and digits.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split(|character: char| !character.is_alphanumeric());
    parts.filter(|word| !word.is_empty())
}

impl Catalog {
    /// Returns the number of secrets.
    pub(crate) fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the secrets after `after`, in order.
    pub(crate) fn walk(
        &self,
        (order, direction): (SortByType, SortOrderType),
        after: Option<&Position>,
    ) -> Box<dyn Iterator<Item = &Arc<Entry>> + Send + '_> {
        let Some(positions) = self.orders.get(&order) else {
            return Box::new(std::iter::empty());
        };
        let after = after.map_or(Unbounded, Excluded);
        let entry = |(_, name): &Position| self.entries.get(name);
        match direction {
            SortOrderType::Asc => Box::new(positions.range((after, Unbounded)).filter_map(entry)),
            SortOrderType::Desc => {
                Box::new(positions.range((Unbounded, after)).rev().filter_map(entry))
            }
        }
    }

    /// Returns a secret for each term of `field` that begins with `prefix`.
    pub(crate) fn with_prefix<'c>(
        &'c self,
        field: Field,
        prefix: &'c str,
    ) -> impl Iterator<Item = &'c Arc<Entry>> {
        let terms = self.terms.range((field, prefix.into(), "".into())..);
        let terms = terms.take_while(move |(of, term, _)| *of == field && term.starts_with(prefix));
        terms.filter_map(|(_, _, name)| self.entries.get(name))
    }
}

impl View for Catalog {
    type Scope = Place;
    type Id = String;
    type Record = SecretRecord;

    fn locate(changed: Changed<'_>) -> Option<(Place, String)> {
        match changed {
            Changed::Secret(name) => Some((name.place(), name.name.clone())),
            Changed::Key(_) | Changed::Role(_) | Changed::Member(..) => None,
        }
    }

    fn list(
        records: &Repository,
        place: &Place,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretRecord>, Failure> {
        records.list_secrets(place, after, limit)
    }

    fn read(
        records: &Repository,
        place: &Place,
        name: &String,
    ) -> Result<Option<SecretRecord>, Failure> {
        records.secret_record(&SecretName::at(place, name))
    }

    fn insert(&mut self, record: SecretRecord) {
        let entry = Entry {
            primary_region: record.primary_region().map(Box::new),
            name: record.name.into(),
            description: record.description.unwrap_or_default().to_lowercase(),
            tags: record.tags,
            is_deleted: record.deletion.is_some(),
            created: record.created.0,
            changed: record.changed.0,
            accessed: record.accessed.map_or(0, |day| day.0),
        };
        for order in SortByType::ALL {
            let positions = self.orders.entry(*order).or_default();
            positions.insert(entry.position(*order));
        }
        self.terms.extend(entry.index_entries());
        self.entries
            .insert(Arc::clone(&entry.name), Arc::new(entry));
    }

    fn remove(&mut self, name: &String) {
        let Some(entry) = self.entries.remove(name.as_str()) else {
            return;
        };
        for order in SortByType::ALL {
            let positions = self.orders.entry(*order).or_default();
            positions.remove(&entry.position(*order));
        }
        for term in entry.index_entries() {
            self.terms.remove(&term);
        }
    }
}
