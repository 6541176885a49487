//! The part of a key that searches keep in memory, within one budget for all accounts.

use std::sync::Arc;

use strongroom_aws::kms as wire;
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::key_reads::KeyFacts;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::{KeyName, wire_state};
use strongroom_core::storage::records::{KeyRecord, KeyState, Millis};
use strongroom_core::storage::repository::{KeyStoreName, Repository};
use strongroom_core::unsealed::Core;
use strongroom_policy::StatementPool;
use strongroom_service_kms::queries::KeyStoreQueries;
use strongroom_service_kms::records::ConnectionState;

use super::budget::Budget;

pub(super) struct Summary {
    pub facts: KeyFacts,
    /// In lower case.
    pub description: Box<str>,
    pub created: Millis,
    pub deletion: Option<Millis>,
    pub material_date: Option<Millis>,
    pub next_rotation: Option<Millis>,
    pub is_aws_managed: bool,
    state: KeyState,
    expires: Option<Millis>,
    store: Option<Box<KeyStoreName>>,
    pub bytes: usize,
    account: AccountId,
    budget: Arc<Budget>,
}

impl Summary {
    /// Returns `None` if the key has been deleted.
    pub(super) fn read(
        core: &Core,
        name: &KeyName,
        statements: &mut StatementPool,
    ) -> Result<Option<Box<Self>>, Failure> {
        let Some(record) = core.records.key_record(name)? else {
            return Ok(None);
        };
        let (facts, bytes) = match KeyFacts::read(&core.records, &record, statements) {
            Err(_) if core.records.key_record(name)?.is_none() => return Ok(None),
            read => read?,
        };
        let summary = Self {
            facts,
            description: record.description.to_lowercase().into(),
            created: record.created,
            deletion: record.deletion,
            material_date: material_date(&core.records, &record)?,
            next_rotation: record.active_rotation().map(|rotation| rotation.next),
            is_aws_managed: record.managed_for.is_some(),
            state: record.state,
            expires: record.expiration().flatten(),
            store: record
                .key_store
                .as_ref()
                .map(|link| Box::new(KeyStoreName::of_key(&record, link))),
            bytes: bytes + size_of::<Self>() + record.description.len(),
            account: name.account,
            budget: core.extensions.get(),
        };
        summary.budget.add(name.account, summary.bytes);
        Ok(Some(Box::new(summary)))
    }

    /// Returns the state that DescribeKey shows, which can change without a change of the key.
    pub(super) fn state(
        &self,
        records: &Repository,
        now: Millis,
    ) -> Result<wire::KeyState, Failure> {
        if let Some(name) = &self.store
            && self.state != KeyState::PendingDeletion
            && records
                .key_store(name)?
                .is_none_or(|store| store.record.state != ConnectionState::Connected)
        {
            return Ok(wire::KeyState::Unavailable);
        }
        let has_expired = self.expires.is_some_and(|time| time <= now);
        Ok(match self.state {
            KeyState::Enabled | KeyState::Disabled if has_expired => wire::KeyState::PendingImport,
            state => wire_state(state),
        })
    }
}

impl Drop for Summary {
    fn drop(&mut self) {
        self.budget.remove(self.account, self.bytes);
    }
}

/// Returns the time of the last rotation, or else of the key's creation. The material of a replica
/// is as old as the oldest related key.
pub(super) fn material_date(
    records: &Repository,
    record: &KeyRecord,
) -> Result<Option<Millis>, Failure> {
    let Some(material) = record.current_material() else {
        return Ok(None);
    };
    if let Some(rotation) = material.rotated {
        return Ok(Some(rotation.date));
    }
    let mut oldest = record.created;
    if let Some(regions) = &record.multi_region {
        for region in regions
            .replicas
            .iter()
            .map(|name| &name.0)
            .chain([&regions.primary])
        {
            if let Some(related) = records.key_record(&KeyName::of(record).in_region(region))? {
                oldest = oldest.min(related.created);
            }
        }
    }
    Ok(Some(oldest))
}
