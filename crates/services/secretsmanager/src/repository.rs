//! Reads and writes the records of secrets, which are cached because authorization reads them.

use std::sync::Arc;

use strongroom_base::id::{AccountId, Region};
use strongroom_core::access::authorize::secrets;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, FromRow, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_core::storage::secrets::{Place, SecretAttributes, SecretName};
use strongroom_core::unsealed::Core;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::records::secrets::SecretRecord;
use super::secret::Secret;

impl FromRow for Secret {
    fn from_row(row: &strongroom_store::Record) -> Result<Self, Unreadable> {
        Self::load(Stored::from_row(row)?)
    }
}

/// Reads the records of secrets.
pub trait SecretRecords {
    /// Returns the secret with this name.
    fn secret(&self, name: &SecretName) -> Result<Option<Arc<Secret>>, Failure>;

    /// Returns the secret with this complete ARN.
    fn secret_with_arn(&self, arn: &str) -> Result<Option<Arc<Secret>>, Failure>;

    /// Reads the record of a secret, bypassing the cache.
    fn secret_record(&self, name: &SecretName) -> Result<Option<SecretRecord>, Failure>;

    /// Reads one page of the secrets in `place`, in store order.
    fn list_secrets(
        &self,
        place: &Place,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretRecord>, Failure>;
}

impl SecretRecords for Repository {
    fn secret(&self, name: &SecretName) -> Result<Option<Arc<Secret>>, Failure> {
        self.cached_secret(name, || self.read_row::<Secret>(&store_name(name)))
    }

    fn secret_with_arn(&self, arn: &str) -> Result<Option<Arc<Secret>>, Failure> {
        let Some(name) = SecretName::of_arn(arn) else {
            return Ok(None);
        };
        Ok(self.secret(&name)?.filter(|secret| secret.arn == arn))
    }

    fn secret_record(&self, name: &SecretName) -> Result<Option<SecretRecord>, Failure> {
        let stored = self.read(&store_name(name))?;
        Ok(stored.map(|stored| stored.record))
    }

    fn list_secrets(
        &self,
        (account, region): &Place,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<SecretRecord>, Failure> {
        let leading = [account.as_str().as_bytes(), region.as_str().as_bytes()];
        self.list(Table::Secrets, &leading, after, limit)
    }
}

/// Writes the records of secrets, but not their values or their timers.
pub trait SecretChanges {
    /// Writes the record of a secret.
    fn put_secret(self, expect: Expect, record: &SecretRecord) -> Self;

    /// Deletes the record of a secret.
    fn delete_secret(self, secret: &Secret) -> Self;
}

impl SecretChanges for Changes {
    fn put_secret(self, expect: Expect, record: &SecretRecord) -> Self {
        let name = record.full_name();
        self.put(store_name(&name), expect, record)
            .invalidating_secret(name)
    }

    fn delete_secret(self, secret: &Secret) -> Self {
        let name = secret.record.full_name();
        self.delete(store_name(&name), secret.version)
            .invalidating_secret(name)
    }
}

/// Returns the secret that `reference` means to a caller in `place`, as authorization resolves it.
pub fn look_up(
    core: &Core,
    place: (AccountId, &Region),
    reference: &str,
) -> Result<Option<Arc<Secret>>, Failure> {
    let found = secrets::look_up(core, place, reference)?;
    found.map(Secret::downcast).transpose()
}

/// Returns the secret with this name to the core.
pub(crate) fn attributes(
    records: &Repository,
    name: &SecretName,
) -> Result<Option<Arc<dyn SecretAttributes>>, Failure> {
    let found = records.secret(name)?;
    Ok(found.map(|secret| secret as Arc<dyn SecretAttributes>))
}

fn store_name(secret: &SecretName) -> Name {
    let (account, region) = (secret.account.as_str(), secret.region.as_str());
    Name::new(
        Table::Secrets,
        &[account, region, &secret.name].map(str::as_bytes),
    )
}
