//! Stores OpenID Connect identity providers. They are few and are read when a session begins, so
//! they are not cached here.

use strongroom_base::id::AccountId;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::{Changes, Listed, Repository};
use crate::failure::Failure;
use crate::storage::records::{AddedProviderRecord, OidcProviderRecord, Stored};

const PAGE_SIZE: usize = 100;

impl Repository {
    /// Returns the record that `account` has for the provider with this host and path, if any.
    pub fn oidc_provider(
        &self,
        account: &AccountId,
        host: &str,
    ) -> Result<Option<Stored<OidcProviderRecord>>, Failure> {
        self.read(&store_name(account, host))
    }

    /// Lists the provider records of an account, including those marked as deleted.
    pub(crate) fn list_oidc_providers(
        &self,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<OidcProviderRecord>, Failure> {
        let account = account.as_str().as_bytes();
        self.list(Table::OidcProviders, &[account], after, limit)
    }

    /// Returns the provider that an operator has added with this issuer.
    pub(crate) fn added_provider(
        &self,
        issuer: &str,
    ) -> Result<Option<AddedProviderRecord>, Failure> {
        let stored = self.read(&added_provider_name(issuer))?;
        Ok(stored.map(|stored| stored.record))
    }

    /// Returns the providers that operators have added, without damaged ones.
    pub(crate) fn added_providers(&self) -> Result<Vec<AddedProviderRecord>, Failure> {
        let (mut found, mut after) = (Vec::new(), None);
        loop {
            let page = self.list_readable::<AddedProviderRecord>(
                Table::AddedProviders,
                &[],
                after.as_ref(),
                PAGE_SIZE,
            )?;
            found.extend(page.records.into_iter().map(|stored| stored.record));
            after = page.next;
            if after.is_none() {
                return Ok(found);
            }
        }
    }
}

impl Changes {
    /// Writes an account's record of a provider.
    pub fn put_oidc_provider(self, expect: Expect, record: &OidcProviderRecord) -> Self {
        self.put(store_name(&record.account, &record.host), expect, record)
    }
}

/// Returns the name of the record of an added provider.
pub fn added_provider_name(issuer: &str) -> Name {
    Name::new(Table::AddedProviders, &[issuer.as_bytes()])
}

fn store_name(account: &AccountId, host: &str) -> Name {
    let account = account.as_str().as_bytes();
    Name::new(Table::OidcProviders, &[account, host.as_bytes()])
}
