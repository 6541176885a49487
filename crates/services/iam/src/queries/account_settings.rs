//! What accounts have set, and whose an alias is. They are read when somebody manages them, so nothing is cached.

use strongroom_base::id::AccountId;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_store::{Expect, Name, Table};

use crate::records::{AccountAliasRecord, AccountSettingsRecord};

/// Reads the settings and aliases of accounts.
pub(crate) trait SettingsQueries {
    /// What an account has set, unless it never set anything.
    fn account_settings(
        &self,
        account: &AccountId,
    ) -> Result<Option<Stored<AccountSettingsRecord>>, Failure>;

    /// Whose this alias is, unless it is nobody's.
    fn account_alias(&self, alias: &str) -> Result<Option<Stored<AccountAliasRecord>>, Failure>;
}

impl SettingsQueries for Repository {
    fn account_settings(
        &self,
        account: &AccountId,
    ) -> Result<Option<Stored<AccountSettingsRecord>>, Failure> {
        self.read(&settings_store_name(account))
    }

    fn account_alias(&self, alias: &str) -> Result<Option<Stored<AccountAliasRecord>>, Failure> {
        self.read(&alias_store_name(alias))
    }
}

/// Writes the settings and aliases of accounts.
pub(crate) trait SettingsWrites {
    /// Writes what an account has set.
    fn put_account_settings(
        self,
        account: &AccountId,
        expect: Expect,
        record: &AccountSettingsRecord,
    ) -> Self;

    /// Gives an alias that is nobody's to an account.
    fn create_account_alias(self, alias: &str, account: AccountId) -> Self;

    /// Takes an alias from its account.
    fn delete_account_alias(self, alias: &str, version: u64) -> Self;
}

impl SettingsWrites for Changes {
    fn put_account_settings(
        self,
        account: &AccountId,
        expect: Expect,
        record: &AccountSettingsRecord,
    ) -> Self {
        self.put(settings_store_name(account), expect, record)
    }

    fn create_account_alias(self, alias: &str, account: AccountId) -> Self {
        let record = AccountAliasRecord { account };
        self.put(alias_store_name(alias), Expect::Absent, &record)
    }

    fn delete_account_alias(self, alias: &str, version: u64) -> Self {
        self.delete(alias_store_name(alias), version)
    }
}

fn settings_store_name(account: &AccountId) -> Name {
    Name::new(Table::AccountSettings, &[account.as_str().as_bytes()])
}

fn alias_store_name(alias: &str) -> Name {
    Name::new(Table::AccountAliases, &[alias.as_bytes()])
}
