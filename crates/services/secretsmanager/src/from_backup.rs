//! Brings a secret back from a backup, or the versions that it has lost. Values stay encrypted
//! under their KMS keys.

use std::collections::BTreeMap;
use std::sync::Arc;

use minicbor::{Decode, Encode};
use strongroom_aws::time::iso8601;
use strongroom_core::access::guardrails::Unchanged;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{Record, Stored};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::unsealed::Core;

use super::change::{RECORD_BYTES_MAX, lock_for_timer, save_for_timer};
use super::creation::SECRETS_MAX;
use super::deletion::{DAY, WINDOW_DAYS};
use super::draft::Draft;
pub use super::encryption::{context, open};
use super::queries::SecretQueries;
use super::records::secrets::{DeletionRecord, SecretRecord, SecretValueRecord, VersionRecord};
use super::repository::SecretRecords;
use super::retention::{self, VERSIONS_KEPT, keeps_versions};
use super::rules::is_regional_replica;
use super::secret::{CURRENT, Secret};
use super::versions::{NO_VALUE, VERSIONS_MAX};
use super::views::catalog::Catalog;
use super::{deleted_versions, runs, vault_settings};

/// So many of the largest values fit in one commit of a cluster.
const VALUES_PER_COMMIT: usize = 8;

/// A secret as a backup has it.
#[derive(Clone, Encode, Decode)]
pub struct SavedSecret {
    /// Its metadata.
    #[n(0)]
    pub record: SecretRecord,
    /// Its values, by version ID.
    #[n(1)]
    pub values: BTreeMap<String, SecretValueRecord>,
}

impl SavedSecret {
    /// Reads the values of a secret from the records of a backup.
    pub fn read(backup: &Repository, stored: Stored<SecretRecord>) -> Result<Self, Failure> {
        let secret = Secret::load(stored)?;
        let mut values = BTreeMap::new();
        for version in &secret.record.versions {
            // Versions without a number belong to a rotation in progress.
            if let (Some(value), Some(_)) = (version.value, version.number) {
                let value = backup.secret_value(&secret, value)?;
                values.insert(version.id.clone(), Arc::unwrap_or_clone(value));
            }
        }
        Ok(Self {
            record: secret.record,
            values,
        })
    }

    /// Stores what the server lacks, with `audit` in the first commit. Returns notes for the operator.
    pub async fn recover(&self, core: &Core, audit: Changes) -> Result<Vec<String>, Unchanged> {
        let name = self.record.full_name();
        let _guard = lock_for_timer(core, &name).await;
        let mut draft = self.begin(core).await?;
        let missing = self.missing(&draft)?;
        let notes = notes(&draft, &missing);
        let is_new = draft.old.is_none();
        let mut batches = missing.chunks(VALUES_PER_COMMIT);
        draft.changes = audit;
        self.store(core, draft, batches.next().unwrap_or_default(), is_new)
            .await?;
        let rest = async {
            for batch in batches {
                let secret = core.records.secret(&name)?.ok_or(Failure::Conflict)?;
                self.store(core, Draft::of(&secret), batch, is_new).await?;
            }
            Ok(notes)
        };
        rest.await.map_err(|failure: Failure| {
            Unchanged::Refused(format!(
                "only some versions were recovered: {failure}; run this command again, and \
                 check the labels"
            ))
        })
    }

    async fn begin(&self, core: &Core) -> Result<Draft, Unchanged> {
        let name = self.record.full_name();
        let reason = match core.records.secret(&name) {
            Ok(Some(secret)) if secret.record.suffix != self.record.suffix => format!(
                "its name now belongs to {}; copy that secret's value to another name, delete it \
                 with ForceDeleteWithoutRecovery, and try again",
                secret.arn
            ),
            Ok(Some(secret)) => match &secret.record.primary {
                Some(primary) => format!("this secret is a replica; recover {} instead", primary.arn),
                None => return Ok(Draft::of(&secret)),
            },
            Ok(None) => {
                if core.records.view::<Catalog>(&name.place()).await?.count() < SECRETS_MAX {
                    return Ok(Draft::new(self.without_versions(core)));
                }
                format!("the account has {SECRETS_MAX} secrets in this Region; delete one first")
            }
            Err(failure) if failure.is_damage() => {
                "the server's record of this secret is damaged; `strongroom status` gives the remedy".to_owned()
            }
            Err(failure) => return Err(failure.into()),
        };
        Err(Unchanged::Refused(reason))
    }

    /// Returns a secret that stands alone, and that nobody can read before RestoreSecret.
    fn without_versions(&self, core: &Core) -> SecretRecord {
        let mut record = self.record.clone();
        runs::turn_off(&mut record);
        if let Some(primary) = record.primary.take() {
            if !is_regional_replica(&self.record) {
                retention::inherit(&mut record, None);
            } else if record.policy.is_some() {
                record
                    .policy_origins
                    .get_or_insert_default()
                    .push(primary.arn);
            }
        }
        SecretRecord {
            versions: Vec::new(),
            labels: Vec::new(),
            replicas: Vec::new(),
            deletion: Some(DeletionRecord {
                requested: core.env.clock.now().into(),
                due: core.later_time().plus(DAY * *WINDOW_DAYS.end()).into(),
            }),
            ..record
        }
    }

    /// Returns the versions that `draft` lacks, with the current and other labelled ones first.
    fn missing(&self, draft: &Draft) -> Result<Vec<VersionRecord>, Unchanged> {
        let mut saved = self.record.clone();
        if draft.old.is_none() {
            // The secret comes back scheduled for deletion.
            deleted_versions::keep_one(&mut saved);
        }
        let mut missing = saved.versions.clone();
        missing.retain(|version| {
            let known = draft.record.version(&version.id);
            version.number.is_some() && known.is_none_or(|known| known.value.is_none())
        });
        missing.sort_by_key(|version| {
            let is_current = saved.labelled(CURRENT) == Some(&version.id);
            (!is_current, saved.labels_of(&version.id).next().is_none())
        });
        if draft.old.is_none() {
            return Ok(missing);
        }
        // They may have become current after the backup.
        for version in &mut missing {
            version.never_current = None;
        }
        let mut merged = draft.record.clone();
        merged.versions.extend_from_slice(&missing);
        let reason = if missing.is_empty() {
            "nothing to recover: the secret has every version of this backup; if it is scheduled \
             for deletion, call RestoreSecret"
        } else if merged.versions.len() > VERSIONS_MAX || merged.to_bytes().len() > RECORD_BYTES_MAX
        {
            "the secret has no room for the backup's versions; read them from a restored copy"
        } else if merged.versions.len() > VERSIONS_KEPT && !keeps_versions(&merged) {
            "with so many versions, its next write would delete the oldest; give the secret the tag \
             strongroom:keep-versions first"
        } else if missing
            .iter()
            .any(|version| self.is_beyond_limit(&draft.record, version))
        {
            "the secret's next write would destroy versions beyond its max_versions; remove the tag \
             strongroom:max-versions first"
        } else {
            return Ok(missing);
        };
        Err(Unchanged::Refused(reason.to_owned()))
    }

    /// Returns whether the next write would prune `version`, or others because it gets a new number.
    fn is_beyond_limit(&self, record: &SecretRecord, version: &VersionRecord) -> bool {
        let last = record.last_number.max(self.record.last_number);
        vault_settings::max_versions(record).is_some_and(|count| {
            let newest_pruned = last.saturating_add(1).saturating_sub(count);
            version.number <= Some(newest_pruned) || is_number_taken(record, version)
        })
    }

    async fn store(
        &self,
        core: &Core,
        mut draft: Draft,
        batch: &[VersionRecord],
        with_labels: bool,
    ) -> Result<(), Failure> {
        draft.record.last_number = draft.record.last_number.max(self.record.last_number);
        for mut version in batch.iter().cloned() {
            let value = self.values.get(&version.id).ok_or(NO_VALUE)?;
            // It gets a new ID, because the old one may still be listed for deletion.
            version.value = Some(draft.add_value(&core.env, value));
            let record = &mut draft.record;
            if is_number_taken(record, &version) {
                record.last_number = record.last_number.saturating_add(1);
                version.number = Some(record.last_number);
            }
            if with_labels {
                let labels = self.record.labels.iter();
                record.labels.extend(
                    labels
                        .filter(|label| label.version_id == version.id)
                        .cloned(),
                );
            }
            record.versions.retain(|known| known.id != version.id);
            record.versions.push(version);
        }
        draft
            .record
            .versions
            .sort_by_key(|version| (version.created, version.number));
        draft.record.changed = core.env.clock.now().into();
        draft.changes = draft.changes.with_key_material();
        save_for_timer(core, draft).await
    }
}

/// After a rollback, a secret gives out its version numbers again.
fn is_number_taken(record: &SecretRecord, version: &VersionRecord) -> bool {
    record
        .versions
        .iter()
        .any(|known| known.number == version.number)
}

fn notes(draft: &Draft, missing: &[VersionRecord]) -> Vec<String> {
    let (record, count) = (&draft.record, missing.len());
    let mut notes = vec![match draft.old {
        None => format!(
            "The secret is back with its versions ({count}), and the backup's policy and tags. \
             Rotation is off, and it has no replicas."
        ),
        Some(_) => format!(
            "The secret's missing versions ({count}) are back, without labels. ListSecretVersionIds \
             shows them with IncludeDeprecated; label those that you want to keep."
        ),
    }];
    if missing
        .iter()
        .any(|version| is_number_taken(record, version))
    {
        notes.push("Versions whose Vault version number was reused have a new one.".to_owned());
    }
    if let Some(deletion) = record.deletion {
        let date = iso8601(deletion.due.into());
        notes.push(format!(
            "Call RestoreSecret to use it. Otherwise it is deleted at {date}."
        ));
    }
    notes
}
