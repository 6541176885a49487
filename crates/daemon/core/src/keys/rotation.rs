//! Key rotation, which gives a key new current material in all of its Regions in one commit.
//! Earlier material is kept, so that it still decrypts its ciphertexts.

use std::sync::Arc;
use std::time::Duration;

use strongroom_audit::Value;
use strongroom_base::{UnixMillis, hex};
use strongroom_key_protocol::key::MaterialId;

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

/// Returns the changes for one rotation of `key`, which must not be a replica, and of its replicas.
/// The changes contain the new current material, the audit records, and either the count of
/// on-demand rotations or the date of the next automatic one. The caller must hold the guard from
/// [`State::making_token`] until it has committed the changes.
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
        // The Vault API orders a key's versions by their rotation dates. A wrong clock may have
        // dated an earlier rotation in the future, so move such dates back to that of this
        // rotation.
        let materials = record.materials.iter_mut();
        for mark in materials.filter_map(|material| material.rotated.as_mut()) {
            mark.date = mark.date.min(date);
        }
        let current = record
            .materials
            .last_mut()
            .ok_or(Cause::Invariant("a rotated key has no material"))?;
        current.rotated = Some(RotationMark { date, kind });
        // For an asymmetric or HMAC key, the new material is used only by the Vault API, and by KMS
        // calls that select it with `KeyVersion`. Other KMS calls keep using the first material, so
        // that their clients can pin the public key.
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
        changes = with_service_event(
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

/// Returns the details of a rotation's audit record (KMS Developer Guide, "RotateKey").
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

/// Rotates a key whose automatic rotation is due.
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
    /// Returns a schedule whose first period begins at `now`.
    pub fn starting(now: UnixMillis, period_days: u32) -> Self {
        Self {
            period_days,
            next: now.plus(DAY * period_days).into(),
        }
    }

    /// Returns the schedule after a rotation at `now`. If several dates were missed, this one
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
    /// Returns the index entry for a material of the key that `record` describes.
    pub(crate) fn of(record: &KeyRecord) -> Self {
        Self {
            account: record.account,
            key: record.id.clone(),
        }
    }
}

/// Returns the records of `keys` with newly generated material. The primary must come first.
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

/// Returns the records of `keys` with their pending material made current. Pending material is
/// always the last in a record.
fn with_pending_material(keys: &[Arc<Key>]) -> Result<Vec<KeyRecord>, Failure> {
    let promote_pending = |key: &Arc<Key>| {
        let mut record = key.record.clone();
        let pending = record.materials.last_mut().filter(|one| one.is_pending());
        pending
            .ok_or(Cause::Inconsistent("a related key has no pending material"))?
            .role = MaterialRole::Permanent;
        Ok(record)
    };
    keys.iter().map(promote_pending).collect()
}

impl MaterialRecord {
    /// Returns whether the material is pending rotation, and has never been in use.
    pub fn is_pending(&self) -> bool {
        match self.role {
            MaterialRole::Permanent | MaterialRole::TransitVersion => false,
            MaterialRole::PendingRotation | MaterialRole::PendingMultiRegionImport => true,
        }
    }
}

/// Adds to `changes` the audit record of an operation that the server performs on `key` without a
/// caller, such as a rotation or the deletion of expired material.
pub(crate) fn with_service_event(
    state: &State,
    changes: Changes,
    operation: &str,
    key: &Key,
    details: Value,
) -> Result<Changes, Failure> {
    let record = server_events::of_key_with(&state.env, operation, key, details);
    Ok(changes.put_outbox(&record.event_id, &encoded(&record)?))
}
