//! Rotation: a key gets new current material, in every Region it is in and in one commit. Material that it had
//! is never given up: it goes on decrypting what it encrypted.

use std::sync::Arc;
use std::time::Duration;

use strongroom_audit::Value;
use strongroom_base::{UnixMillis, hex};
use strongroom_hsm_api::key::MaterialId;

use crate::audit::server_events;
use crate::audit::server_events::encoded;
use crate::failure::{Cause, Failure};
use crate::keys::material;
use crate::keys::multi_region::{put_related, related, replicate};
use crate::state::State;
use crate::storage::key::Key;
use crate::storage::records::{
    KeyOrigin, KeyRecord, KeySpec, MaterialOwnerRecord, MaterialRecord, MaterialRole, Millis,
    RotationKind, RotationMark, RotationRecord,
};
use crate::storage::repository::Changes;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Everything that goes with one rotation of `key`, which is no replica, and of all keys related to it: the
/// new current material, the count or the next date, and the service's own audit records. The caller holds
/// [`State::making_token`], and commits.
pub async fn rotate(state: &State, key: &Arc<Key>, kind: RotationKind) -> Result<Changes, Failure> {
    let keys = related(&state.records, key)?;
    let now = state.domain_time();
    let has_pending = key.record.materials.iter().any(MaterialRecord::is_pending);
    let is_symmetric = key.record.spec == KeySpec::SymmetricDefault;
    let mut rotated = match key.record.origin {
        KeyOrigin::AwsKms => with_new_material(state, &keys).await?,
        KeyOrigin::External if !is_symmetric || key.record.is_from_transit() && !has_pending => {
            with_new_material(state, &keys).await?
        }
        KeyOrigin::External => with_pending_material(&keys)?,
        KeyOrigin::CloudHsm | KeyOrigin::ExternalKeyStore => {
            return Err(Cause::Invariant("a key in a custom key store is rotated").into());
        }
    };
    let date: Millis = state.later_time().into();
    for record in &mut rotated {
        // The dates order the versions of a transit key, so none may stay where a wrong clock put it.
        let materials = record.materials.iter_mut();
        for mark in materials.filter_map(|material| material.rotated.as_mut()) {
            mark.date = mark.date.min(date);
        }
        let current = record
            .materials
            .last_mut()
            .ok_or(Cause::Invariant("a rotated key has no material"))?;
        current.rotated = Some(RotationMark { date, kind });
        // In KMS's own API such a key never changes, so its public key can be pinned.
        if !is_symmetric {
            current.role = MaterialRole::TransitVersion;
        }
        match kind {
            RotationKind::Automatic => record.rotation = record.rotation.map(|old| old.after(now)),
            RotationKind::OnDemand => record.on_demand_rotations += 1,
        }
    }
    let mut changes = put_related(
        &state.records,
        Changes::default(),
        keys.iter().zip(&rotated),
    )?;
    for (key, record) in keys.iter().zip(&rotated) {
        let current = record
            .materials
            .last()
            .ok_or(Cause::Invariant("a rotated key has no material"))?;
        if key.material(&current.id).is_none() {
            let owner = MaterialOwnerRecord::of(record);
            changes = changes.put_material_owner(&record.region, &current.id, &owner);
        }
        changes = noted(
            state,
            changes,
            "RotateKey",
            key,
            details(key, kind, &current.id),
        )?;
    }
    match keys.as_slice() {
        [primary, _, ..] => server_events::put_synchronized(&state.env, changes, primary),
        _ => Ok(changes),
    }
}

fn rotation_type(kind: RotationKind) -> &'static str {
    match kind {
        RotationKind::Automatic => "AUTOMATIC",
        RotationKind::OnDemand => "ON_DEMAND",
    }
}

/// What the audit tells of a rotation (KMS Developer Guide, "RotateKey").
fn details(key: &Key, kind: RotationKind, current: &MaterialId) -> Value {
    let previous = key.record.used_materials().next_back();
    let previous = previous.map(|previous| ("previousKeyMaterialId", hex::encode(&previous.id)));
    let members = [
        ("rotationType", rotation_type(kind).to_owned()),
        ("keyOrigin", key.record.origin.wire().as_str().to_owned()),
    ];
    let members = members.into_iter().chain(previous).chain([
        ("currentKeyMaterialId", hex::encode(current)),
        ("keyId", key.name.id.to_string()),
    ]);
    Value::Object(
        members
            .map(|(name, text)| (name.to_owned(), text.into()))
            .collect(),
    )
}

/// Rotates a key whose planned date has come.
pub(crate) async fn rotate_by_plan(state: &State, key: &Arc<Key>) -> Result<(), Failure> {
    let _making = state.making_token();
    let changes = rotate(state, key, RotationKind::Automatic).await?;
    state
        .records
        .commit_scheduled(key.name.account, changes)
        .await?;
    tracing::info!(key = %key.arn, "key rotated");
    Ok(())
}

impl RotationRecord {
    /// Rotation that begins at `now`.
    pub fn starting(now: UnixMillis, period_days: u32) -> Self {
        Self {
            period_days,
            next: now.plus(DAY * period_days).into(),
        }
    }

    /// The plan after the rotation at `now`. Dates that were missed meanwhile are not made up for: one
    /// rotation stands for all of them.
    fn after(self, now: UnixMillis) -> Self {
        let period = DAY * self.period_days;
        let planned = UnixMillis::from(self.next);
        let missed = (now.since(planned).as_millis())
            .checked_div(period.as_millis())
            .and_then(|missed| u32::try_from(missed).ok())
            .unwrap_or(0);
        Self {
            next: planned.plus(period * missed).plus(period).into(),
            ..self
        }
    }
}

impl MaterialOwnerRecord {
    /// That a material is of the key that `record` describes.
    pub(crate) fn of(record: &KeyRecord) -> Self {
        Self {
            account: record.account,
            key: record.id.clone(),
        }
    }
}

/// The records of `keys`, the primary first, with material that the key process makes now.
async fn with_new_material(state: &State, keys: &[Arc<Key>]) -> Result<Vec<KeyRecord>, Failure> {
    let primary = keys
        .first()
        .ok_or(Cause::Invariant("a rotation has no key"))?;
    let made = material::generate(state, &primary.record).await?;
    let mut rotated = Vec::with_capacity(keys.len());
    for key in keys {
        let mut record = key.record.clone();
        record.materials.push(if key.name == primary.name {
            made.clone()
        } else {
            replicate(state, &made, &record).await?
        });
        rotated.push(record);
    }
    Ok(rotated)
}

/// The records of `keys` with the material in use that waits for its rotation. Pending material comes last.
fn with_pending_material(keys: &[Arc<Key>]) -> Result<Vec<KeyRecord>, Failure> {
    let with_it = |key: &Arc<Key>| {
        let mut record = key.record.clone();
        let pending = record.materials.last_mut().filter(|one| one.is_pending());
        pending
            .ok_or(Cause::Inconsistent("a related key has no pending material"))?
            .role = MaterialRole::Permanent;
        Ok(record)
    };
    keys.iter().map(with_it).collect()
}

impl MaterialRecord {
    /// Whether it waits for a rotation, and was never in use.
    pub fn is_pending(&self) -> bool {
        match self.role {
            MaterialRole::Permanent | MaterialRole::TransitVersion => false,
            MaterialRole::PendingRotation | MaterialRole::PendingMultiRegionImport => true,
        }
    }
}

/// Adds the audit record of what the service does to `key` by itself.
pub(crate) fn noted(
    state: &State,
    changes: Changes,
    operation: &str,
    key: &Key,
    details: Value,
) -> Result<Changes, Failure> {
    let record = server_events::of_key_with(&state.env, operation, key, details);
    Ok(changes.put_outbox(&record.event_id, &encoded(&record)?))
}
