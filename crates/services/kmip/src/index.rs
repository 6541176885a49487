//! The attributes of a space's objects in memory, for a Locate without a name.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

use strongroom_aws::kmip::{Scalar, Value};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::scan::Listed;
use strongroom_store::Cursor;

use crate::queries::{self, INDEX_GROUP};
use crate::records::{ObjectRecord, Space, State};
use crate::standard::name;
use crate::tables;

/// The searchable form of an object. Hashes keep its size independent of that of the values.
pub(crate) struct Entry {
    pub state: State,
    pub usage_mask: i64,
    /// The hash of each date's name, and its value.
    pub dates: Box<[(u64, i64)]>,
    /// The [`terms`] of the other attributes, each with the position of its attribute.
    pub terms: Box<[(u64, usize)]>,
}

impl Entry {
    pub(crate) fn of(object: &ObjectRecord) -> Self {
        let (mut dates, mut hashed) = (Vec::new(), Vec::new());
        for (position, (name, value)) in object.attributes.iter().enumerate() {
            match value {
                Value::Scalar(Scalar::DateTime(date)) => dates.push((hash(name), *date)),
                _ => hashed.extend(terms(name, value).into_iter().map(|term| (term, position))),
            }
        }
        Self {
            state: object.state,
            usage_mask: object.number(name::USAGE_MASK).unwrap_or(0),
            dates: dates.into(),
            terms: hashed.into(),
        }
    }

    /// Returns the values of the date attribute whose name has this hash.
    pub(crate) fn dates(&self, name: u64) -> impl Iterator<Item = i64> {
        self.dates
            .iter()
            .filter_map(move |(own, date)| (*own == name).then_some(*date))
    }
}

/// Hashes each field separately, because a filter may contain only some fields of a structure.
pub(crate) fn terms(name: &str, value: &Value) -> Vec<u64> {
    match value {
        Value::Structure(fields) if !fields.is_empty() => {
            fields.iter().map(|field| hash((name, field))).collect()
        }
        _ => vec![hash((name, value))],
    }
}

pub(crate) fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The objects of one space. A damaged record makes it fail, because a client that misses its key
/// creates another.
#[derive(Default)]
pub(crate) struct SpaceIndex {
    /// Those that are not destroyed, by creation time and id.
    pub entries: BTreeMap<(Millis, String), Entry>,
    created: HashMap<String, Millis>,
}

impl SpaceIndex {
    /// Returns the number of objects, including destroyed ones.
    pub(crate) fn count(&self) -> usize {
        self.created.len()
    }
}

impl View for SpaceIndex {
    type Scope = Space;
    type Id = String;
    type Record = ObjectRecord;

    fn locate(changed: Changed<'_>) -> Option<(Space, String)> {
        match changed {
            Changed::Member(INDEX_GROUP, member) => minicbor::decode(member).ok(),
            _ => None,
        }
    }

    fn list(
        records: &Repository,
        space: &Space,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<ObjectRecord>, Failure> {
        records.list(tables::OBJECTS, &queries::components(space), after, limit)
    }

    fn read(
        records: &Repository,
        space: &Space,
        id: &String,
    ) -> Result<Option<ObjectRecord>, Failure> {
        Ok(queries::object(records, space, id)?.map(|stored| stored.record))
    }

    fn insert(&mut self, object: ObjectRecord) {
        if object.deletion.is_none() {
            self.entries
                .insert((object.created, object.id.clone()), Entry::of(&object));
        }
        self.created.insert(object.id, object.created);
    }

    fn remove(&mut self, id: &String) {
        if let Some((id, created)) = self.created.remove_entry(id) {
            self.entries.remove(&(created, id));
        }
    }
}
