//! The rules for imported key material: which material a key accepts, and how imports, deletions
//! and expiries change the key. The key process unwraps the material, so this module sees only ids
//! and key tokens (encrypted material).
//!
//! *Pending* material is imported, but is not used until a rotation makes it current. *Related
//! keys* are a multi-Region primary key and its replicas.

use std::sync::Arc;

use strongroom_audit::Value;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::ImportType;
use strongroom_aws::text;
use strongroom_base::{UnixMillis, hex};
use strongroom_key_protocol::key::MaterialId;

use crate::failure::Failure;
use crate::keys::material;
use crate::keys::multi_region::{put_related, related};
use crate::keys::rotation::with_service_event;
use crate::state::State;
use crate::storage::key::Key;
use crate::storage::records::{
    KeyRecord, KeySpec, KeyState, MaterialOwnerRecord, MaterialRecord, MaterialRole, Millis,
};
use crate::storage::repository::Changes;

/// Material that the key process has imported for a key, with the client's parameters.
pub struct Incoming {
    pub id: MaterialId,
    /// Its key token. The state in the token matches the key's state.
    pub token: Vec<u8>,
    /// Whether the client declares it new or existing. By default, only a key's first material is
    /// new.
    pub import_type: Option<ImportType>,
    /// The KeyMaterialId that the client expects, in hexadecimal.
    pub expected: Option<String>,
    /// When it expires.
    pub expires: Option<Millis>,
    pub description: Option<String>,
}

/// Returns the changes that import `incoming` into `key`. The caller must hold the guard from
/// [`State::making_token`].
///
/// # Errors
/// IncorrectKeyMaterialException, KMSInvalidStateException.
pub async fn import_material(
    state: &State,
    key: &Arc<Key>,
    incoming: Incoming,
) -> Result<Changes, Failure> {
    let role = match key.material(&incoming.id) {
        Some(known) => {
            require_known(key, &incoming)?;
            known.role
        }
        None => new_material_role(key, &incoming)?,
    };
    let imported = MaterialRecord {
        role,
        expires: incoming.expires,
        description: incoming.description,
        ..MaterialRecord::new(incoming.id, incoming.token)
    };
    match role {
        MaterialRole::Permanent => permanent(state, key, imported).await,
        MaterialRole::TransitVersion => {
            Err(crate::failure::Cause::Invariant("a generated version is imported").into())
        }
        MaterialRole::PendingRotation | MaterialRole::PendingMultiRegionImport => {
            pending(state, key, &imported).await
        }
    }
}

/// Checks a reimport. Fails if the client expected another id, or declared the material new.
fn require_known(key: &Key, incoming: &Incoming) -> Result<(), Refusal> {
    let id = hex::encode(&incoming.id);
    let incorrect = |text| Err(Refusal::new(KmsException::IncorrectKeyMaterial, text));
    match &incoming.expected {
        Some(expected) if *expected != id => incorrect(text::key_material_unexpected(expected)),
        _ if incoming.import_type == Some(ImportType::NewKeyMaterial) => {
            incorrect(text::key_material_not_new(&id, &key.arn))
        }
        _ => Ok(()),
    }
}

/// Returns the role of material that is new to the key, or fails if the key cannot accept it. The
/// first material is used immediately. A symmetric key accepts further materials, one at a time,
/// which stay pending until a rotation.
fn new_material_role(key: &Key, incoming: &Incoming) -> Result<MaterialRole, Refusal> {
    let id = hex::encode(&incoming.id);
    let refused = |exception, text| Err(Refusal::new(exception, text));
    let incorrect = |text| refused(KmsException::IncorrectKeyMaterial, text);
    if let Some(expected) = &incoming.expected {
        return incorrect(if *expected == id {
            text::key_material_not_existing(&id, &key.arn)
        } else {
            text::key_material_unexpected(expected)
        });
    }
    // Only symmetric keys can import more than one material.
    let may_be_new = key.record.spec == KeySpec::SymmetricDefault
        && incoming.import_type == Some(ImportType::NewKeyMaterial);
    match key.record.materials.as_slice() {
        [] if incoming.import_type != Some(ImportType::ExistingKeyMaterial) => {
            Ok(MaterialRole::Permanent)
        }
        [only] if !may_be_new => incorrect(text::key_material_unexpected(&hex::encode(&only.id))),
        _ if !may_be_new => incorrect(text::key_material_not_existing(&id, &key.arn)),
        [.., last] if last.is_pending() => refused(
            KmsException::KmsInvalidState,
            text::other_key_material_pending(&id, &key.arn, &hex::encode(&last.id)),
        ),
        _ => Ok(MaterialRole::PendingMultiRegionImport),
    }
}

/// Imports or reimports material that is in use. Related keys are not affected.
async fn permanent(
    state: &State,
    key: &Arc<Key>,
    imported: MaterialRecord,
) -> Result<Changes, Failure> {
    let id = imported.id;
    let mut record = key.record.clone();
    record.take(imported);
    let next = record.state_of_material();
    let record = material::in_state(state, record, next).await?;
    let changes = (state.records).change_key(Changes::default(), key, &record)?;
    Ok(owned(changes, key, &record, &id))
}

/// Imports pending material into this key, and lists it without a token in the related keys that do
/// not know it yet.
async fn pending(
    state: &State,
    key: &Arc<Key>,
    imported: &MaterialRecord,
) -> Result<Changes, Failure> {
    let mut own = key.record.clone();
    own.take(imported.clone());
    let next = own.state_of_material();
    let own = material::in_state(state, own, next).await?;
    change_pending(state, key, &imported.id, |record| {
        if record.region == own.region {
            record.clone_from(&own);
        } else if record.materials.iter().all(|one| one.id != imported.id) {
            record.materials.push(MaterialRecord {
                token: None,
                expires: None,
                description: None,
                ..imported.clone()
            });
        }
    })
}

/// Returns the changes that delete the material `id` of `key`, or `None` if it is already deleted.
/// The caller must hold the guard from [`State::making_token`].
pub async fn delete(
    state: &State,
    key: &Arc<Key>,
    id: &MaterialId,
) -> Result<Option<Changes>, Failure> {
    let pending = key.material(id).is_some_and(MaterialRecord::is_pending);
    if pending && !key.is_replica() {
        let forgotten = |record: &mut KeyRecord| record.materials.retain(|one| one.id != *id);
        return change_pending(state, key, id, forgotten).map(Some);
    }
    if key.material(id).is_none_or(|one| one.token.is_none()) {
        return Ok(None);
    }
    if pending {
        return change_pending(state, key, id, |record| {
            if record.region == key.name.region {
                record.remove_tokens(|one| one.id == *id);
            }
        })
        .map(Some);
    }
    let record = without(state, key, |one| one.id == *id).await?;
    let changes = (state.records).change_key(Changes::default(), key, &record)?;
    match key.record.has_all_material() {
        // The key had all its material, so a stored record that says its material has expired is
        // stale. An earlier release leaves that record behind when it reimports material. Remove
        // it, so that this deletion is not reported as an expiry.
        true => state.records.remove_expiry(changes, &record).map(Some),
        false => Ok(Some(changes)),
    }
}

/// Deletes the expired materials of `key`, except pending ones. `due` is the earliest expiry.
pub(crate) async fn expire(state: &State, key: &Arc<Key>, due: Millis) -> Result<(), Failure> {
    let _making = state.making_token();
    let now = state.deletion_time();
    let is_over = |one: &MaterialRecord| !one.is_pending() && one.is_over(now);
    let record = without(state, key, is_over).await?;
    let mut changes = (state.records).change_key(Changes::default(), key, &record)?;
    changes = state.records.put_expiry(changes, &key.name, due)?;
    for expired in key.record.materials.iter().filter(|one| is_over(one)) {
        let details = Value::texts([
            ("keyId", key.name.id.as_str()),
            ("keyMaterialId", hex::encode(&expired.id).as_str()),
        ]);
        changes = with_service_event(state, changes, "DeleteExpiredKeyMaterial", key, details)?;
    }
    state.records.commit(changes.using_reserve()).await?;
    tracing::info!(key = %key.arn, "imported key material expired");
    Ok(())
}

/// Returns the key's record without the tokens of the materials that `is_gone` selects, and with
/// the resulting state.
async fn without(
    state: &State,
    key: &Key,
    is_gone: impl Fn(&MaterialRecord) -> bool,
) -> Result<KeyRecord, Failure> {
    let mut record = key.record.clone();
    record.remove_tokens(is_gone);
    let next = record.state_of_material();
    material::in_state(state, record, next).await
}

/// Makes a change to the pending material `id` in all related keys.
fn change_pending(
    state: &State,
    key: &Arc<Key>,
    id: &MaterialId,
    change: impl Fn(&mut KeyRecord),
) -> Result<Changes, Failure> {
    let keys = related(&state.records, key)?;
    let mut changed: Vec<KeyRecord> = keys.iter().map(|key| key.record.clone()).collect();
    changed.iter_mut().for_each(change);
    settle_pending(&mut changed);
    let changes = put_related(
        &state.records,
        Changes::default(),
        keys.iter().zip(&changed),
    )?;
    let both = keys.iter().zip(&changed);
    Ok(both.fold(changes, |changes, (key, record)| {
        owned(changes, key, record, id)
    }))
}

/// Marks pending material as ready for rotation if and only if all related keys have it. See KMS
/// Developer Guide, on-demand rotation of multi-Region keys with imported material.
pub(crate) fn settle_pending(related: &mut [KeyRecord]) {
    let is_here = |material: &MaterialRecord| !material.is_pending() || material.token.is_some();
    let is_everywhere = related.iter().all(|key| key.materials.iter().all(is_here));
    let role = if is_everywhere {
        MaterialRole::PendingRotation
    } else {
        MaterialRole::PendingMultiRegionImport
    };
    let materials = related.iter_mut().flat_map(|key| &mut key.materials);
    materials
        .filter(|material| material.is_pending())
        .for_each(|material| material.role = role);
}

/// Adds or removes the entry for the material `id` in the index that maps materials to their keys,
/// if `record`, the new record of `key`, adds or removes that material.
fn owned(changes: Changes, key: &Key, record: &KeyRecord, id: &MaterialId) -> Changes {
    let was = key.material(id).is_some();
    let is = record.materials.iter().any(|one| one.id == *id);
    match (was, is) {
        (false, true) => {
            changes.put_material_owner(&record.region, id, &MaterialOwnerRecord::of(record))
        }
        (true, false) => changes.delete_material_owner(&record.region, id),
        (true, true) | (false, false) => changes,
    }
}

impl MaterialRecord {
    fn is_over(&self, now: UnixMillis) -> bool {
        let expires = self.expires.filter(|_| self.token.is_some());
        expires.is_some_and(|expires| UnixMillis::from(expires) <= now)
    }
}

impl KeyRecord {
    /// Adds a material, or replaces the one with the same id.
    fn take(&mut self, imported: MaterialRecord) {
        match (self.materials.iter_mut()).find(|one| one.id == imported.id) {
            Some(known) => {
                // KMS API, ImportKeyMaterial: without a new description, the previous one is kept.
                let description = imported.description.or_else(|| known.description.take());
                *known = MaterialRecord {
                    rotated: known.rotated,
                    description,
                    ..imported
                }
            }
            None => self.materials.push(imported),
        }
    }

    /// Removes the tokens of the materials that `is_gone` selects, but keeps their entries.
    fn remove_tokens(&mut self, is_gone: impl Fn(&MaterialRecord) -> bool) {
        for gone in self.materials.iter_mut().filter(|one| is_gone(one)) {
            gone.token = None;
            gone.expires = None;
        }
    }

    /// Returns the key's state after an import or a deletion of material. As recorded from live
    /// AWS, even a disabled key becomes Enabled once it has all of its material.
    fn state_of_material(&self) -> KeyState {
        match self.state {
            KeyState::PendingDeletion | KeyState::PendingReplicaDeletion => self.state,
            KeyState::Enabled | KeyState::Disabled | KeyState::PendingImport => {
                if self.has_all_material() {
                    KeyState::Enabled
                } else {
                    KeyState::PendingImport
                }
            }
        }
    }
}
