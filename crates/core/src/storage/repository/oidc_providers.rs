//! What accounts say of identity providers, in the store. Few, and read when a session begins: not cached here.

use strongroom_base::id::AccountId;
use strongroom_store::{Cursor, Expect, Name, Table};

use super::{Changes, Listed, Repository};
use crate::failure::Failure;
use crate::storage::records::{OidcProviderRecord, Stored};

impl Repository {
    /// What `account` says of the provider with this host and path; nothing when it never did.
    pub fn oidc_provider(
        &self,
        account: &AccountId,
        host: &str,
    ) -> Result<Option<Stored<OidcProviderRecord>>, Failure> {
        self.read(&store_name(account, host))
    }

    /// Everything that an account says of providers.
    pub(crate) fn list_oidc_providers(
        &self,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<OidcProviderRecord>, Failure> {
        let account = account.as_str().as_bytes();
        self.list(Table::OidcProviders, &[account], after, limit)
    }
}

impl Changes {
    /// Writes what an account says of a provider.
    pub fn put_oidc_provider(self, expect: Expect, record: &OidcProviderRecord) -> Self {
        self.put(store_name(&record.account, &record.host), expect, record)
    }
}

fn store_name(account: &AccountId, host: &str) -> Name {
    let account = account.as_str().as_bytes();
    Name::new(Table::OidcProviders, &[account, host.as_bytes()])
}
