//! The names of a Region's parameters in order. The store has only their hashes.

use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Included, Unbounded};

use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::scan::Listed;
use strongroom_core::storage::secrets::Place;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::quotas;
use strongroom_store::Cursor;

use crate::name::{LEVELS_MAX, ParameterName};
use crate::queries::{self, GROUP, PARAMETERS};
use crate::records::ParameterRecord;

/// A damaged record makes it fail, because an application must not start with part of its settings.
#[derive(Default)]
pub struct NameIndex {
    /// By their number of slashes, so that a list of children passes over no deeper names.
    levels: [BTreeSet<Box<str>>; LEVELS_MAX],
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
    /// Returns whether the quota allows one more parameter in `place`.
    pub(crate) async fn has_room(core: &Core, place: &Place) -> Result<bool, Failure> {
        let index = core.records.view::<Self>(place).await?;
        let count: usize = index.levels.iter().map(BTreeSet::len).sum();
        Ok(count < quotas::parameters(core.quotas().as_deref()))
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
                    .map(|name| &**name);
                found.extend(names.take_while(|name| set.contains(name)).take(limit));
            }
        }
        found.into_iter().take(limit).map(str::to_owned).collect()
    }

    /// Returns the first `limit` names after `after` that begin with `prefix`.
    pub fn with_prefix(&self, prefix: &str, after: &str, limit: usize) -> Vec<String> {
        self.find(&[Names::Prefixed(prefix.to_owned())], after, limit)
    }

    fn level(&mut self, name: &str) -> Option<&mut BTreeSet<Box<str>>> {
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

    fn insert(&mut self, ParameterRecord { name, .. }: ParameterRecord) {
        if let Some(level) = self.level(&name.path) {
            level.insert(name.path.into());
        }
    }

    fn remove(&mut self, path: &String) {
        if let Some(level) = self.level(path) {
            level.remove(path.as_str());
        }
    }
}
