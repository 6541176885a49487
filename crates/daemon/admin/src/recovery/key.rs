//! Brings a KMS key back from a backup, or the material that it has lost.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use minicbor::{Decode, Encode};
use strongroom_aws::time::iso8601;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::failure::Failure;
use strongroom_core::keys::multi_region::{related, replicate};
use strongroom_core::protection::{Protection, approvers};
use strongroom_core::storage::key::{Key, KeyName, wire_state};
use strongroom_core::storage::records::key_stores::BackingKey;
use strongroom_core::storage::records::{
    AliasRecord, KeyRecord, KeySpec, KeyState, KeyUsage, MaterialOwnerRecord, MaterialRecord,
    MaterialRole, PolicyKind, PolicyRecord,
};
use strongroom_core::storage::repository::{AliasName, Changes, KeyStoreName, Repository};
use strongroom_core::storage::scan;
use strongroom_core::threads::locks::LockClass;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::quotas::ALIASES_PER_KEY_MAX;
use strongroom_service_certificates::acm_pca::authority_of_key;
use strongroom_service_kms::protection::protected_arn;
use strongroom_service_kms::queries::KeyStoreQueries;
use strongroom_service_s3::dependents::remember_recovered_key;
use strongroom_store::{Cursor, Expect, Table};

/// Locks a key ID, so that two Regions cannot both recover a primary.
const RECOVERY_LOCK: LockClass = LockClass("operators:key-recovery");
const DAMAGED: &str = "the key's record is damaged, and a backup cannot replace it on a node or beside \
                       related multi-Region keys; `strongroom status` gives the remedy";

/// A key as a backup has it. Grants are left out, because they may have been revoked since.
#[derive(Clone, Encode, Decode)]
pub(super) struct SavedKey {
    #[n(0)]
    pub record: KeyRecord,
    #[n(1)]
    policy: Option<PolicyRecord>,
    #[n(2)]
    aliases: Vec<String>,
    #[n(3)]
    is_protected: bool,
}

impl SavedKey {
    pub(super) fn read(backup: &Repository, record: KeyRecord) -> Result<Self, Failure> {
        let name = KeyName::of(&record);
        let aliases = backup.list_key_aliases(&name, None, ALIASES_PER_KEY_MAX)?;
        Ok(Self {
            record,
            policy: backup.policy(&name)?.map(|stored| stored.record),
            aliases: aliases
                .records
                .into_iter()
                .map(|alias| alias.name)
                .collect(),
            is_protected: Protection::of_key(backup, &name)?.is_on(),
        })
    }

    /// Commits what the server lacks together with `audit`. Returns notes for the operator.
    pub(super) async fn recover(
        &self,
        core: &Core,
        audit: Changes,
    ) -> Result<Vec<String>, Unchanged> {
        let name = KeyName::of(&self.record);
        let _guard = core.locks.write(RECOVERY_LOCK, &name.id).await;
        let _making = core.making_token();
        let mut notes = Vec::new();
        let (changes, record) = match core.records.replaceable_key(&name)? {
            (Expect::Absent, _) => self.create(core, audit, &mut notes).await?,
            (Expect::At(version), Some(record)) => {
                let key = Arc::new(Key::new(record, version));
                self.merge(core, audit, &key, &mut notes).await?
            }
            (damaged, None) => self.repair(core, audit, damaged, &mut notes).await?,
        };
        core.records.commit(changes.with_key_material()).await?;
        notes.extend(describe(&record));
        Ok(notes)
    }

    async fn create(
        &self,
        core: &Core,
        changes: Changes,
        notes: &mut Vec<String>,
    ) -> Result<(Changes, KeyRecord), Unchanged> {
        let name = KeyName::of(&self.record);
        if let Some(primary) = surviving_primary(core, &self.record, 0).await? {
            return refuse(&format!(
                "its primary key {primary} exists; call ReplicateKey on that key, which gives this \
                 ARN and the primary's generated material, and then recover any other material"
            ));
        }
        let record = self.standalone(core).await?;
        let changes = join_key_store(&core.records, changes, &record)?;
        if record.spec == KeySpec::SymmetricDefault {
            remember_recovered_key(core, &name).await?;
        }
        core.take_room_for_key(name.account, &name.region).await?;
        let mut changes = put(&core.records, changes, Expect::Absent, &record)?;
        if let Some(policy) = &self.policy {
            changes = changes.put_policy(&name, Expect::Absent, policy);
        }
        notes.push(
            "The key is back with the backup's policy and tags, and without grants.".to_owned(),
        );
        if self.is_protected {
            changes = protect(core, changes, &record, notes)?;
        }
        if record.multi_region.is_some() {
            notes.push(
                "It is a primary key; ReplicateKey brings back its other Regions.".to_owned(),
            );
        }
        let now = core.env.clock.now().into();
        for alias in &self.aliases {
            let place = AliasName {
                account: name.account,
                region: name.region.clone(),
                name: alias.clone(),
            };
            if core.records.alias(&place)?.is_some() {
                notes.push(format!("{alias} now names another key, and is unchanged."));
                continue;
            }
            let new = AliasRecord {
                name: alias.clone(),
                target: name.id.clone(),
                created: now,
                updated: now,
            };
            changes = changes
                .put_alias(&place, Expect::Absent, &new)
                .put_key_alias(&name, alias);
            notes.push(format!("{alias} names it again."));
        }
        Ok((changes, record))
    }

    /// Replaces a damaged record. The key's policy, aliases and grants are other records, and stay.
    async fn repair(
        &self,
        core: &Core,
        changes: Changes,
        expect: Expect,
        notes: &mut Vec<String>,
    ) -> Result<(Changes, KeyRecord), Unchanged> {
        // etcd or a related key may have material that the backup lacks.
        if core.nodes().is_some() || surviving_primary(core, &self.record, 1).await?.is_some() {
            return refuse(DAMAGED);
        }
        let mut record = self.standalone(core).await?;
        record.policy = match core.records.policy(&KeyName::of(&record))? {
            Some(_) => PolicyKind::Custom,
            None if record.managed_for.is_some() => PolicyKind::AwsManaged,
            None => PolicyKind::Default,
        };
        notes.push(
            "The key's damaged record is replaced. Its policy, aliases and grants are unchanged; its \
             tags and material are those of the backup, so repeat any later rotation.".to_owned(),
        );
        Ok((put(&core.records, changes, expect, &record)?, record))
    }

    /// Adds the missing material to `key`, and to its related keys, which decrypt for each other.
    async fn merge(
        &self,
        core: &Core,
        mut changes: Changes,
        key: &Arc<Key>,
        notes: &mut Vec<String>,
    ) -> Result<(Changes, KeyRecord), Unchanged> {
        let mut missing = self.unexpired_materials(core);
        missing.retain(|saved| {
            let known = key.material(&saved.id).filter(|known| !known.is_pending());
            saved.token.is_some()
                && known.map_or(!saved.is_pending(), |known| known.token.is_none())
        });
        if missing.is_empty() {
            return refuse(&format!(
                "nothing to recover: the key exists in the state {}, and this backup has no further \
                 unexpired material for it",
                wire_state(key.record.state).as_str()
            ));
        }
        let record = with_materials(core, key.record.clone(), &missing).await?;
        if record.spec != KeySpec::SymmetricDefault && record.permanent_materials().count() > 1 {
            return refuse(
                "other material was imported into this key; use the backup's on a restored copy",
            );
        }
        changes = put(&core.records, changes, Expect::At(key.version), &record)?;
        for other in related(&core.records, key)? {
            // Each Region imports for itself, so one that has or had no material gets none.
            if other.name != key.name && other.current_material().is_some() {
                let mut new = missing.clone();
                new.retain(|saved| {
                    other
                        .material(&saved.id)
                        .is_none_or(MaterialRecord::is_pending)
                });
                let merged = with_materials(core, other.record.clone(), &new).await?;
                changes = put(&core.records, changes, Expect::At(other.version), &merged)?;
            }
        }
        notes.push(format!(
            "The key's missing materials ({}) are back.",
            missing.len()
        ));
        if key.record.has_all_material() {
            notes.push(String::from(match record.spec {
                KeySpec::SymmetricDefault => "They only decrypt; the current material is unchanged.",
                _ => {
                    "They are versions on the Vault port; rotate the key there, or it uses an earlier \
                     one. Versions from after the restore now have higher numbers, and their \
                     signatures and HMACs verify only under those."
                }
            }));
        }
        Ok((changes, record))
    }

    /// Returns the backup's key, disabled, with no scheduled deletion and no related keys.
    async fn standalone(&self, core: &Core) -> Result<KeyRecord, Failure> {
        let mut record = KeyRecord {
            deletion: None,
            pending_window_days: None,
            loss_confirmed: None,
            materials: self.unexpired_materials(core),
            ..self.record.clone()
        };
        if let Some(regions) = &mut record.multi_region {
            regions.primary = record.region.clone();
            regions.replicas.clear();
        }
        // A CA may have adopted it after the backup.
        if record.usage == KeyUsage::SignVerify
            && let Some(id) = authority_of_key(core, &KeyName::of(&record)).await?
        {
            record.certificate_authority = Some(id);
        }
        record.state = match record.policy {
            // Nobody could enable it.
            PolicyKind::AwsManaged => KeyState::Enabled,
            _ => record.resting_state(),
        };
        for mut material in std::mem::take(&mut record.materials) {
            if material.is_pending() && material.token.is_some() {
                material.role = MaterialRole::PendingRotation;
            }
            let material = replicate(core, &material, &record).await?;
            record.materials.push(material);
        }
        Ok(record)
    }

    /// Returns all materials, without the tokens of those that have expired.
    fn unexpired_materials(&self, core: &Core) -> Vec<MaterialRecord> {
        let now = core.later_time().into();
        let mut materials = self.record.materials.clone();
        for material in &mut materials {
            if material.expires.take_if(|date| *date <= now).is_some() {
                material.token = None;
            }
        }
        materials
    }
}

/// Adds the protection of a recovered key to `changes`. After a restore to an earlier time, its
/// account may have no approvers, and nobody could then end the protection.
fn protect(
    core: &Core,
    changes: Changes,
    record: &KeyRecord,
    notes: &mut Vec<String>,
) -> Result<Changes, Failure> {
    let key = Key::new(record.clone(), 0);
    if approvers::of(&core.records, record.account)?.is_none() {
        notes.push(format!(
            "It is no longer protected, because its account has no approvers. Enrol them with \
             `strongroom account set-approvers {}`, and run `strongroom key protect {}`.",
            record.account, key.arn
        ));
        return Ok(changes);
    }
    notes.push("It is protected again, so a change of its policy needs approval.".to_owned());
    let protection = Protection::of_key(&core.records, &key.name)?;
    Ok(protection.begun_by(changes, protected_arn(&key), core.env.clock.now()))
}

/// INVARIANT: the current material stays current. Someone who has left may know the backup's.
async fn with_materials(
    core: &Core,
    mut record: KeyRecord,
    missing: &[MaterialRecord],
) -> Result<KeyRecord, Unchanged> {
    let current = record.current_material().map(|material| material.id);
    for saved in missing {
        let saved = replicate(core, saved, &record).await?;
        let materials = &mut record.materials;
        materials.retain(|known| known.id != saved.id || !known.is_pending());
        if let Some(known) = materials.iter_mut().find(|known| known.id == saved.id) {
            (known.token, known.expires) = (saved.token, saved.expires);
        } else if saved.expires.is_some() && current.is_some() {
            return refuse(
                "the missing material expires, which would stop the whole key; import it as new \
                 material and rotate to it, or use it on a restored copy",
            );
        } else {
            let index = materials
                .iter()
                .position(|known| Some(known.id) == current || known.is_pending());
            materials.insert(index.unwrap_or(materials.len()), saved);
        }
    }
    if record.state == KeyState::PendingImport {
        record.state = record.resting_state();
    }
    Ok(record)
}

/// Writes `record`, and the index entries by which Decrypt finds its materials.
fn put(
    records: &Repository,
    mut changes: Changes,
    expect: Expect,
    record: &KeyRecord,
) -> Result<Changes, Failure> {
    let owner = MaterialOwnerRecord {
        account: record.account,
        key: record.id.clone(),
    };
    for material in &record.materials {
        if records
            .material_owner(&record.region, &material.id)?
            .is_none()
        {
            changes = changes.put_material_owner(&record.region, &material.id, &owner);
        }
    }
    records.replace_key(changes, expect, record)
}

/// Returns the ARN of the primary of a multi-Region key, which may have moved since the backup.
/// Fails if more than `damaged_max` keys of the account are damaged, because one may be related.
async fn surviving_primary(
    core: &Core,
    saved: &KeyRecord,
    damaged_max: usize,
) -> Result<Option<String>, Failure> {
    if saved.multi_region.is_none() {
        return Ok(None);
    }
    let account = [saved.account.as_str().as_bytes()];
    let damaged = AtomicUsize::new(0);
    let read = |after: Option<&Cursor>, limit| {
        let page = core
            .records
            .list_readable(Table::Keys, &account, after, limit)?;
        if damaged.fetch_add(page.skipped, Ordering::Relaxed) + page.skipped > damaged_max {
            page.require_complete()?;
        }
        Ok(page.without_versions())
    };
    let mut primary = None;
    scan::each(None, read, |key: KeyRecord| match key.multi_region {
        Some(regions) if key.id == saved.id => {
            primary = Some(KeyName::of(saved).in_region(&regions.primary).arn());
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    })
    .await?;
    Ok(primary)
}

fn join_key_store(
    records: &Repository,
    changes: Changes,
    record: &KeyRecord,
) -> Result<Changes, Unchanged> {
    let Some(link) = &record.key_store else {
        return Ok(changes);
    };
    let name = KeyStoreName::of_key(record, link);
    match (&link.backing_key, records.key_store(&name)?) {
        (BackingKey::Handle(_), _) => {
            refuse("its material was in a CloudHSM cluster; use the key on a restored copy")
        }
        (BackingKey::Token(object), _) if object.offer.is_none() => refuse(
            "its material was in a token, which no backup contains; restore the token with the \
             vendor's tools, and use the key on a restored copy",
        ),
        (backing_key, Some(store))
            if let Some(id) = backing_key.external_id()
                && !records.is_external_key_in_use(&name, id)? =>
        {
            Ok(changes.join_key_store(&store.name, store.version, record))
        }
        (BackingKey::External(_) | BackingKey::Token(_), _) => refuse(
            "its key store was deleted, or its external key belongs to another KMS key; use the key \
             on a restored copy",
        ),
    }
}

/// Says what the owner must do to use the key, and until when it lasts.
fn describe(record: &KeyRecord) -> impl Iterator<Item = String> {
    let state = match record.state {
        KeyState::Enabled => "It is enabled.",
        KeyState::Disabled => "It is disabled. Review its policy, and call EnableKey.",
        KeyState::PendingImport => {
            "Imported material has expired or is missing. Call ImportKeyMaterial."
        }
        KeyState::PendingDeletion | KeyState::PendingReplicaDeletion => {
            "It will still be deleted, unless you call CancelKeyDeletion."
        }
    };
    let expiry = record
        .permanent_materials()
        .filter_map(|material| material.expires)
        .min();
    let expiry = expiry.map(|date| {
        format!(
            "It stops working at {}, when imported material expires.",
            iso8601(date.into())
        )
    });
    std::iter::once(state.to_owned()).chain(expiry)
}

fn refuse<T>(reason: &str) -> Result<T, Unchanged> {
    Err(Unchanged::Refused(reason.to_owned()))
}
