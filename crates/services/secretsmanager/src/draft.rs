//! A change of a secret that is not committed yet.

use std::sync::Arc;

use strongroom_base::Env;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::repository::Changes;

use super::encryption::{DataKey, Keyring, Plaintext};
use super::queries::{SecretQueries, SecretWrites};
use super::records::secrets::{SecretRecord, SecretValueRecord, ValueId};
use super::secret::Secret;
use super::versions;

/// The new record of a secret, and what is committed with it.
pub(super) struct Draft {
    /// The secret as it was read. Absent for a new one.
    pub old: Option<Arc<Secret>>,
    pub record: SecretRecord,
    pub new_version: Option<NewVersion>,
    /// The ARNs of the replicas that the change creates.
    pub new_replicas: Vec<String>,
    /// New values, other secrets and audit records.
    pub changes: Changes,
}

/// The version that a change adds.
pub(super) struct NewVersion {
    pub id: String,
    pub data_key: DataKey,
    /// The ARN of its KMS key.
    pub key_arn: String,
    pub value_bytes: usize,
}

impl Draft {
    /// Begins the creation of a secret.
    pub(super) fn new(record: SecretRecord) -> Self {
        Self {
            old: None,
            record,
            new_version: None,
            new_replicas: Vec::new(),
            changes: Changes::default(),
        }
    }

    /// Begins a change of `secret`.
    pub(super) fn of(secret: &Arc<Secret>) -> Self {
        Self {
            old: Some(Arc::clone(secret)),
            ..Self::new(secret.record.clone())
        }
    }

    /// Encrypts `plaintext` and adds it as the version `id`, without a label.
    pub(super) async fn add_version(
        &mut self,
        call: &Call<'_>,
        id: &str,
        plaintext: Plaintext<'_>,
    ) -> Result<(), Failure> {
        let (arn, key_id) = (&self.record.arn(), self.record.kms_key_id.as_deref());
        let (value, data_key) = Keyring { call, arn }.encrypt(key_id, id, plaintext).await?;
        let key_arn = value.keys.first().map(|key| key.key_arn.clone());
        let key_arn = key_arn.ok_or(Cause::Invariant("a new value has no data key"))?;
        let value_bytes = value.size();
        let value = self.add_value(&call.core.env, &value);
        versions::add(&mut self.record, id, value, call.core.later_time().into());
        if let Some(added) = self.record.versions.last_mut() {
            added.is_placeholder = plaintext.is_placeholder().then_some(true);
        }
        self.new_version = Some(NewVersion {
            id: id.to_owned(),
            data_key,
            key_arn,
            value_bytes,
        });
        Ok(())
    }

    /// Stores `value`. A version of the record must refer to the returned id.
    pub(super) fn add_value(&mut self, env: &Env, value: &SecretValueRecord) -> ValueId {
        let id = ValueId(env.random_bytes());
        self.changes = std::mem::take(&mut self.changes).put_secret_value(id, value);
        id
    }

    /// Adds the replacement of another secret to the commit.
    pub(super) fn change_other(
        &mut self,
        call: &Call<'_>,
        old: Option<&Secret>,
        new: Option<&SecretRecord>,
    ) -> Result<(), Failure> {
        let changes = std::mem::take(&mut self.changes);
        self.changes = call.core.records.change_secret(changes, old, new)?;
        Ok(())
    }
}
