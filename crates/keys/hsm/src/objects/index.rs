//! An index of objects by label, id, class and key type. Callers compare the remaining attributes
//! and apply authorization.

use std::collections::{BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;

use strongroom_key_protocol::attribute::{self as cka, Attributes};

use super::Object;

/// The attributes that applications commonly search by.
const INDEXED: [u32; 4] = [cka::LABEL, cka::ID, cka::CLASS, cka::KEY_TYPE];

/// Maps the hash of an attribute and its value to handles. A collision only adds candidates.
#[derive(Default)]
pub(crate) struct Index {
    all: BTreeSet<u64>,
    lists: HashMap<u64, BTreeSet<u64>>,
}

impl Index {
    pub(crate) fn insert(&mut self, object: &Object) {
        self.all.insert(object.handle);
        for term in terms(object.attributes()) {
            self.lists.entry(term).or_default().insert(object.handle);
        }
    }

    pub(crate) fn remove(&mut self, object: &Object) {
        self.all.remove(&object.handle);
        for term in terms(object.attributes()) {
            if let Some(list) = self.lists.get_mut(&term) {
                list.remove(&object.handle);
                if list.is_empty() {
                    self.lists.remove(&term);
                }
            }
        }
    }

    /// Returns the handles of the objects whose indexed attribute `number` may have this value.
    pub(crate) fn candidates_with(&self, number: u32, value: &[u8]) -> Option<&BTreeSet<u64>> {
        self.lists.get(&term(number, value))
    }

    /// Returns the handles above `after` of the objects that may match, in order.
    pub(crate) fn candidates(
        &self,
        template: Attributes<'_>,
        after: u64,
    ) -> impl Iterator<Item = u64> {
        let mut shortest = Some(&self.all);
        for term in terms(template) {
            let list = self.lists.get(&term);
            shortest = match (shortest, list) {
                (Some(shortest), Some(list)) if shortest.len() <= list.len() => Some(shortest),
                (Some(_), list) => list,
                (None, _) => None,
            };
        }
        let range = (Bound::Excluded(after), Bound::Unbounded);
        shortest
            .into_iter()
            .flat_map(move |list| list.range(range).copied())
    }
}

fn terms(attributes: Attributes<'_>) -> impl Iterator<Item = u64> {
    INDEXED
        .into_iter()
        .filter_map(move |number| Some(term(number, attributes.get(number)?)))
}

fn term(number: u32, value: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    (number, value).hash(&mut hasher);
    hasher.finish()
}
