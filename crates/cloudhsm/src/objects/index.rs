//! Finds objects by what they look like: by label, id, class or type; the rest is compared. Knows no rights.

use std::collections::{BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;

use strongroom_hsm_api::attribute::{self as cka, Attributes};

use super::Object;

/// Attributes by which objects are looked for. The same for all would find nothing faster.
const INDEXED: [u32; 4] = [cka::LABEL, cka::ID, cka::CLASS, cka::KEY_TYPE];

/// Handles by hashes of attributes with their values. Two values of the same hash share a list, which costs comparisons.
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

    /// The handles above `after` of objects that may match, in order.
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
    INDEXED.into_iter().filter_map(move |number| {
        let mut hasher = DefaultHasher::new();
        (number, attributes.get(number)?).hash(&mut hasher);
        Some(hasher.finish())
    })
}
