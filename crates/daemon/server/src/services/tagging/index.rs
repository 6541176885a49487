//! The tagged keys, secrets and parameters of an account in a Region, indexed by tag.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Deref;
use std::sync::Arc;

use strongroom_base::id::KeyId;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{KeyRecord, TagRecord};
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, Current, View};
use strongroom_core::storage::scan::Listed;
use strongroom_core::storage::secrets::{Place, SecretName};
use strongroom_core::threads::aside::aside;
use strongroom_service_secretsmanager::records::secrets::SecretRecord;
use strongroom_service_secretsmanager::repository::SecretRecords;
use strongroom_service_ssm::index::NameIndex;
use strongroom_service_ssm::name::ParameterName;
use strongroom_service_ssm::records::ParameterRecord;
use strongroom_store::Cursor;
use tokio::sync::OwnedMappedMutexGuard;

/// The number of resources that are examined before the task yields to other work.
const RESOURCES_AT_ONCE: usize = 64;

/// A resource with at least one tag.
#[derive(Clone)]
pub(super) struct Tagged {
    pub arn: String,
    pub tags: Vec<TagRecord>,
}

/// Selects the resources that have the tag `key` with one of `values`, or with any value if there
/// are none.
pub(super) struct TagFilter<'f> {
    pub key: &'f str,
    pub values: BTreeSet<&'f str>,
}

/// A type of resource, in the order of GetResources.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Key,
    Secret,
    Parameter,
}

type IndexGuard = Box<dyn Deref<Target = TagIndex> + Send>;

impl Kind {
    pub(super) const ALL: [Self; 3] = [Self::Key, Self::Secret, Self::Parameter];

    /// Returns the type that a filter names.
    pub(super) fn named(name: &str) -> Option<Self> {
        match name {
            "kms" | "kms:key" => Some(Self::Key),
            "secretsmanager" | "secretsmanager:secret" => Some(Self::Secret),
            "ssm" | "ssm:parameter" => Some(Self::Parameter),
            _ => None,
        }
    }

    /// Returns the type and the id of a resource.
    pub(super) fn of_arn(arn: &str) -> Option<(Self, String)> {
        let secret = SecretName::of_arn(arn).map(|secret| (Self::Secret, secret.name));
        secret
            .or_else(|| Some((Self::Parameter, ParameterName::of_arn(arn)?.path)))
            .or_else(|| Some((Self::Key, arn.rsplit_once(":key/")?.1.to_owned())))
    }

    /// Locks and returns the index of this type of resource, for the caller's account and the
    /// Region of the call.
    pub(super) async fn index(self, call: &Call<'_>) -> Result<IndexGuard, Failure> {
        fn erase<V: View>(view: Current<V>, part: fn(&mut V) -> &mut TagIndex) -> IndexGuard {
            Box::new(OwnedMappedMutexGuard::map(view, part))
        }
        let (records, place) = (
            &call.core.records,
            (call.caller.account, call.region.clone()),
        );
        Ok(match self {
            Self::Key => erase(records.view(&place).await?, |KeyTags(index)| index),
            Self::Secret => erase(records.view(&place).await?, |SecretTags(index)| index),
            Self::Parameter => erase(records.view(&place).await?, |ParameterTags(index)| index),
        })
    }
}

type Ids = BTreeSet<Arc<str>>;

/// The resources that have one tag key.
#[derive(Default)]
struct Holders {
    all: Ids,
    by_value: BTreeMap<String, Ids>,
}

/// Resources by id and by tag. An id is a key id, or the name of a secret or parameter.
#[derive(Default)]
pub(super) struct TagIndex {
    resources: BTreeMap<Arc<str>, Tagged>,
    by_key: BTreeMap<String, Holders>,
}

impl TagIndex {
    /// Returns the resource with this id.
    pub(super) fn get(&self, id: &str) -> Option<&Tagged> {
        self.resources.get(id)
    }

    /// Returns the first `limit` resources after the id `after` that match all `filters`.
    pub(super) async fn find(
        &self,
        filters: &[TagFilter<'_>],
        after: &str,
        limit: usize,
    ) -> Vec<Tagged> {
        let range = (Excluded(after), Unbounded);
        let fewest = filters
            .iter()
            .map(|filter| self.candidates(filter))
            .min_by_key(|sets| sets.iter().map(|ids| ids.len()).sum::<usize>());
        let Some(sets) = fewest else {
            let all = self.resources.range::<str, _>(range);
            return all.take(limit).map(|(_, found)| found.clone()).collect();
        };
        let (mut found, mut examined) = (BTreeMap::new(), 0_usize);
        for ids in sets {
            let mut left = limit;
            for id in ids.range::<str, _>(range) {
                examined += 1;
                if examined.is_multiple_of(RESOURCES_AT_ONCE) {
                    aside().await;
                }
                if let Some(one) = self.get(id)
                    && filters.iter().all(|filter| filter.matches(one))
                {
                    found.insert(id, one);
                    left = left.saturating_sub(1);
                }
                if left == 0 {
                    break;
                }
            }
        }
        found.into_values().take(limit).cloned().collect()
    }

    /// Returns the first `limit` tag keys after `after`.
    pub(super) fn keys(&self, after: Option<&str>, limit: usize) -> Vec<String> {
        names(&self.by_key, after, limit)
    }

    /// Returns the first `limit` values of the tag `key` after `after`.
    pub(super) fn values(&self, key: &str, after: Option<&str>, limit: usize) -> Vec<String> {
        let holders = self.by_key.get(key);
        holders.map_or_else(Vec::new, |holders| names(&holders.by_value, after, limit))
    }

    fn candidates(&self, filter: &TagFilter<'_>) -> Vec<&Ids> {
        let Some(holders) = self.by_key.get(filter.key) else {
            return Vec::new();
        };
        if filter.values.is_empty() {
            return vec![&holders.all];
        }
        let values = filter.values.iter();
        values
            .filter_map(|value| holders.by_value.get(*value))
            .collect()
    }

    fn insert(&mut self, id: &str, arn: String, tags: Vec<TagRecord>) {
        if tags.is_empty() {
            return;
        }
        let id: Arc<str> = id.into();
        for tag in &tags {
            let holders = self.by_key.entry(tag.key.clone()).or_default();
            holders.all.insert(Arc::clone(&id));
            let with_value = holders.by_value.entry(tag.value.clone()).or_default();
            with_value.insert(Arc::clone(&id));
        }
        self.resources.insert(id, Tagged { arn, tags });
    }

    fn remove(&mut self, id: &str) {
        for tag in self
            .resources
            .remove(id)
            .into_iter()
            .flat_map(|one| one.tags)
        {
            let Some(holders) = self.by_key.get_mut(&tag.key) else {
                continue;
            };
            holders.all.remove(id);
            let with_value = holders.by_value.get_mut(&tag.value);
            if with_value.is_some_and(|ids| ids.remove(id) && ids.is_empty()) {
                holders.by_value.remove(&tag.value);
            }
            if holders.all.is_empty() {
                self.by_key.remove(&tag.key);
            }
        }
    }
}

impl TagFilter<'_> {
    fn matches(&self, resource: &Tagged) -> bool {
        resource.tags.iter().any(|tag| {
            tag.key == self.key
                && (self.values.is_empty() || self.values.contains(tag.value.as_str()))
        })
    }
}

fn names<V>(map: &BTreeMap<String, V>, after: Option<&str>, limit: usize) -> Vec<String> {
    let rest = map.range::<str, _>((after.map_or(Unbounded, Excluded), Unbounded));
    rest.take(limit).map(|(name, _)| name.clone()).collect()
}

#[derive(Default)]
struct KeyTags(TagIndex);

impl View for KeyTags {
    type Scope = Place;
    type Id = KeyId;
    type Record = KeyRecord;

    fn locate(changed: Changed<'_>) -> Option<(Place, KeyId)> {
        match changed {
            Changed::Key(name) => Some(((name.account, name.region.clone()), name.id.clone())),
            Changed::Secret(_) | Changed::Role(_) | Changed::Member(..) => None,
        }
    }

    fn list(
        records: &Repository,
        (account, region): &Place,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<KeyRecord>, Failure> {
        records.list_keys(account, region, after, limit)
    }

    fn read(
        records: &Repository,
        (account, region): &Place,
        id: &KeyId,
    ) -> Result<Option<KeyRecord>, Failure> {
        let name = KeyName {
            account: *account,
            region: region.clone(),
            id: id.clone(),
        };
        Ok(records.key(&name)?.map(|key| key.record.clone()))
    }

    fn insert(&mut self, record: KeyRecord) {
        let arn = KeyName::of(&record).arn();
        self.0.insert(record.id.as_str(), arn, record.tags);
    }

    fn remove(&mut self, id: &KeyId) {
        self.0.remove(id.as_str());
    }
}

#[derive(Default)]
struct SecretTags(TagIndex);

impl View for SecretTags {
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
        self.0.insert(&record.name, record.arn(), record.tags);
    }

    fn remove(&mut self, name: &String) {
        self.0.remove(name);
    }
}

#[derive(Default)]
struct ParameterTags(TagIndex);

impl View for ParameterTags {
    type Scope = Place;
    type Id = String;
    type Record = ParameterRecord;

    fn locate(changed: Changed<'_>) -> Option<(Place, String)> {
        NameIndex::locate(changed)
    }

    fn list(
        records: &Repository,
        place: &Place,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<ParameterRecord>, Failure> {
        NameIndex::list(records, place, after, limit)
    }

    fn read(
        records: &Repository,
        place: &Place,
        path: &String,
    ) -> Result<Option<ParameterRecord>, Failure> {
        NameIndex::read(records, place, path)
    }

    fn insert(&mut self, ParameterRecord { name, tags, .. }: ParameterRecord) {
        self.0.insert(&name.path, name.arn(), tags);
    }

    fn remove(&mut self, path: &String) {
        self.0.remove(path);
    }
}
