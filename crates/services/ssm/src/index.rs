//! The names of a Region's parameters in order. The store has only their hashes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};

use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::scan::Listed;
use strongroom_core::storage::secrets::Place;
use strongroom_store::Cursor;

use crate::name::{LEVELS_MAX, ParameterName};
use crate::queries::{self, GROUP, PARAMETERS};
use crate::records::{ParameterRecord, Tier};

/// A damaged record makes it fail, because an application must not start with part of its settings.
#[derive(Default)]
pub struct NameIndex {
    /// By their number of slashes, so that a list of children passes over no deeper names.
    levels: [BTreeMap<Box<str>, Tier>; LEVELS_MAX],
    standard_count: usize,
}

/// A set of names, which have no leading slash.
pub(crate) enum Names {
    One(String),
    /// Those that have this prefix, and no slash after it.
    Children(String),
    /// All that have this prefix.
    Prefixed(String),
}

impl Names {
    pub(crate) fn contains(&self, name: &str) -> bool {
        match self {
            Self::One(own) => name == own,
            Self::Children(prefix) => name
                .strip_prefix(prefix)
                .is_some_and(|rest| !rest.contains('/')),
            Self::Prefixed(prefix) => name.starts_with(prefix),
        }
    }
}

impl NameIndex {
    pub(crate) fn has_room(&self, tier: Tier) -> bool {
        let all: usize = self.levels.iter().map(BTreeMap::len).sum();
        let count = match tier {
            Tier::Standard => self.standard_count,
            Tier::Advanced => all - self.standard_count,
        };
        count < tier.count_max()
    }

    /// Returns the first `limit` names after `after` that are in any of `sets`.
    pub(crate) fn find(&self, sets: &[Names], after: &str, limit: usize) -> Vec<String> {
        let mut found = BTreeSet::new();
        for set in sets {
            let (Names::One(first) | Names::Children(first) | Names::Prefixed(first)) = set;
            let start = if first.as_str() > after {
                Included(first.as_str())
            } else {
                Excluded(after)
            };
            // On one level, the members of a set are adjacent.
            for level in &self.levels {
                let names = level
                    .range::<str, _>((start, Unbounded))
                    .map(|(name, _)| &**name);
                found.extend(names.take_while(|name| set.contains(name)).take(limit));
            }
        }
        found.into_iter().take(limit).map(str::to_owned).collect()
    }

    fn level(&mut self, name: &str) -> Option<&mut BTreeMap<Box<str>, Tier>> {
        self.levels.get_mut(name.matches('/').count())
    }
}

impl View for NameIndex {
    type Scope = Place;
    type Id = String;
    type Record = ParameterRecord;

    fn locate(changed: Changed<'_>) -> Option<(Place, String)> {
        let Changed::Member(GROUP, member) = changed else {
            return None;
        };
        let name: ParameterName = minicbor::decode(member).ok()?;
        Some((name.place(), name.path))
    }

    fn list(
        records: &Repository,
        (account, region): &Place,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<ParameterRecord>, Failure> {
        let leading = [account.as_str(), region.as_str()].map(str::as_bytes);
        records.list(PARAMETERS, &leading, after, limit)
    }

    fn read(
        records: &Repository,
        place: &Place,
        path: &String,
    ) -> Result<Option<ParameterRecord>, Failure> {
        let stored = records.read(&queries::row(&ParameterName::at(place, path)))?;
        Ok(stored.map(|stored| stored.record))
    }

    fn insert(&mut self, ParameterRecord { name, latest, .. }: ParameterRecord) {
        if let Some(level) = self.level(&name.path) {
            level.insert(name.path.into(), latest.tier);
            self.standard_count += usize::from(latest.tier == Tier::Standard);
        }
    }

    fn remove(&mut self, path: &String) {
        let tier = self
            .level(path)
            .and_then(|level| level.remove(path.as_str()));
        self.standard_count -= usize::from(tier == Some(Tier::Standard));
    }
}
