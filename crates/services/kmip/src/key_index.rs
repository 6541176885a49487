//! The KMS keys that the objects of each space are under, and the condition `kmip_keys_mixed`.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::command::{Command, REGION};
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::runner::{Next, Routine};
use strongroom_core::storage::repository::Repository;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::scan::Listed;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding, OCCURRENCES_MAX};
use strongroom_store::Cursor;

use crate::index::{SpaceIndex, hash};
use crate::records::{ObjectRecord, Space};
use crate::tables;
use crate::{members, queries};

pub(crate) const JOB: &str = "the check of KMIP spaces";
const INTERVAL: Duration = Duration::from_secs(2);
/// The pause is at least this many times as long as a round, up to the maximum.
const PAUSE_FACTOR: u32 = 100;
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// The hashed ids of the objects that are not destroyed, by space and key ARN.
#[derive(Default)]
pub(crate) struct KeyIndex(HashMap<Space, BTreeMap<String, HashSet<u64>>>);

impl KeyIndex {
    /// Returns the spaces of all accounts that have objects.
    pub(crate) fn spaces(&self) -> impl Iterator<Item = &Space> {
        self.0.keys()
    }

    pub(crate) fn keys(&self, space: &Space) -> BTreeSet<String> {
        self.0
            .get(space)
            .into_iter()
            .flat_map(BTreeMap::keys)
            .cloned()
            .collect()
    }
}

impl View for KeyIndex {
    type Scope = ();
    type Id = (Space, String);
    type Record = ObjectRecord;

    fn locate(changed: Changed<'_>) -> Option<((), Self::Id)> {
        Some(((), SpaceIndex::locate(changed)?))
    }

    fn list(
        records: &Repository,
        (): &(),
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<ObjectRecord>, Failure> {
        let page = records.list_readable(tables::OBJECTS, &[], after, limit)?;
        Ok(page.without_versions())
    }

    fn read(
        records: &Repository,
        (): &(),
        (space, id): &Self::Id,
    ) -> Result<Option<ObjectRecord>, Failure> {
        Ok(skip_damage(SpaceIndex::read(records, space, id))?.flatten())
    }

    fn insert(&mut self, object: ObjectRecord) {
        if object.deletion.is_none() {
            let keys = self.0.entry(object.space).or_default();
            keys.entry(object.key_arn)
                .or_default()
                .insert(hash(&object.id));
        }
    }

    fn remove(&mut self, (space, id): &Self::Id) {
        let Some(keys) = self.0.get_mut(space) else {
            return;
        };
        keys.retain(|_, ids| {
            ids.remove(&hash(id));
            !ids.is_empty()
        });
        if keys.is_empty() {
            self.0.remove(space);
        }
    }
}

/// Keeps the condition `kmip_keys_mixed` current.
#[derive(Default)]
pub(crate) struct MixedKeys;

impl Routine for MixedKeys {
    async fn round(&mut self, core: Arc<Core>) -> Next {
        let start = core.env.clock.monotonic();
        if core.is_current() {
            let result = report(&core).await;
            core.record_job(JOB, result.as_ref().err());
        }
        let pause = core.env.clock.monotonic().since(start) * PAUSE_FACTOR;
        Next::After(pause.clamp(INTERVAL, PAUSE_MAX))
    }
}

async fn report(core: &Core) -> Result<(), Failure> {
    let mut findings = Vec::new();
    if core.records.has_any(tables::OBJECTS, &[])? {
        let index = core.records.view::<KeyIndex>(&()).await?;
        let mut accounts = HashMap::new();
        for space in index.0.keys() {
            let mut keys = index.keys(space);
            if let Some(key) = skip_damage(queries::space_key(&core.records, space))?.flatten() {
                keys.insert(key);
            } else {
                let spaces = match accounts.entry(space.account) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => {
                        let spaces = members::of_account(&core.records, space.account).await;
                        new.insert(skip_damage(spaces)?.unwrap_or_default())
                    }
                };
                for member in spaces.get(&space.name).into_iter().flatten() {
                    keys.extend(skip_damage(member.key(&core.records, space))?.flatten());
                }
            }
            if keys.len() > 1 && findings.len() < OCCURRENCES_MAX {
                findings.push(finding(space));
            }
            aside().await;
        }
    }
    core.health.post("KMIP spaces", findings);
    Ok(())
}

fn finding(
    Space {
        account,
        region,
        name,
    }: &Space,
) -> Finding {
    let cause = format!(
        "the KMIP space {name} of account {account} uses several KMS keys, so clients may be \
         unable to read some objects, and disabling one key does not stop all"
    );
    let command = Command::strongroom("kmip move").argument(name);
    let next_step = format!(
        "run `{}`",
        command.option(REGION, region).option("key", "KEY")
    );
    Condition::KmipKeysMixed
        .found(cause, next_step)
        .in_account(account)
}
