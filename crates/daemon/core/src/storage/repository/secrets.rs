//! The records of secrets, which are cached because authorization reads them. Their values and
//! timers belong to Secrets Manager.

use std::sync::Arc;

use strongroom_store::{Cursor, Expect, Name, Table};

use super::damage::FromRow;
use super::{Changes, Invalidation, Listed, Repository, cached};
use crate::failure::{Failure, Unreadable};
use crate::storage::records::Stored;
use crate::storage::records::secrets::{SecretRecord, SecretValueRecord};
use crate::storage::secrets::{Place, Secret, SecretName};

impl FromRow for Secret {
    fn from_row(row: &strongroom_store::Record) -> Result<Self, Unreadable> {
        Self::load(Stored::from_row(row)?)
    }
}

impl Repository {
    /// Returns the secret with this name.
    pub fn secret(&self, name: &SecretName) -> Result<Option<Arc<Secret>>, Failure> {
        cached(&self.secrets, name, || self.read_row(&store_name(name)))
    }

    /// Keeps the encrypted value of the current version with the cached `secret`.
    pub fn cache_current_value(&self, secret: &Secret, value: &Arc<SecretValueRecord>) {
        if secret.current.set(Arc::clone(value)).is_ok() {
            self.secrets.grow(&secret.record.full_name(), value.size());
        }
    }

    /// Returns the secret with this complete ARN.
    pub fn secret_with_arn(&self, arn: &str) -> Result<Option<Arc<Secret>>, Failure> {
        let Some(name) = SecretName::of_arn(arn) else {
            return Ok(None);
        };
        Ok(self.secret(&name)?.filter(|secret| secret.arn == arn))
    }

    /// Reads the record of a secret, bypassing the cache.
    pub fn secret_record(&self, name: &SecretName) -> Result<Option<SecretRecord>, Failure> {
        let stored = self.read(&store_name(name))?;
        Ok(stored.map(|stored| stored.record))
    }

    /// Reads one page of the secrets in `place`, in store order.
    pub fn list_secrets(
        &self,
        (account, region): &Place,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretRecord>, Failure> {
        let leading = [account.as_str().as_bytes(), region.as_str().as_bytes()];
        self.list(Table::Secrets, &leading, after, limit)
    }
}

impl Changes {
    /// Writes the record of a secret, but not its values or its timer.
    pub fn put_secret(self, expect: Expect, record: &SecretRecord) -> Self {
        let name = record.full_name();
        self.put(store_name(&name), expect, record)
            .touching(Invalidation::Secret(name))
    }

    /// Deletes the record of a secret, but not its values or its timer.
    pub fn delete_secret(self, secret: &Secret) -> Self {
        let name = secret.record.full_name();
        self.delete(store_name(&name), secret.version)
            .touching(Invalidation::Secret(name))
    }
}

fn store_name(secret: &SecretName) -> Name {
    let (account, region) = (secret.account.as_str(), secret.region.as_str());
    Name::new(
        Table::Secrets,
        &[account, region, &secret.name].map(str::as_bytes),
    )
}
