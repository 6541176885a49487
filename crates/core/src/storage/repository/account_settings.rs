//! What accounts have set, and whose an alias is. They are read when somebody manages them, so nothing is cached.

use strongroom_base::id::AccountId;
use strongroom_store::{Expect, Name, Table};

use super::{Changes, Repository};
use crate::failure::Failure;
use crate::storage::records::{AccountAliasRecord, AccountSettingsRecord, Stored};

impl Repository {
    /// What an account has set, unless it never set anything.
    pub fn account_settings(
        &self,
        account: &AccountId,
    ) -> Result<Option<Stored<AccountSettingsRecord>>, Failure> {
        self.read(&settings_store_name(account))
    }

    /// Whose this alias is, unless it is nobody's.
    pub fn account_alias(
        &self,
        alias: &str,
    ) -> Result<Option<Stored<AccountAliasRecord>>, Failure> {
        self.read(&alias_store_name(alias))
    }
}

impl Changes {
    /// Writes what an account has set.
    pub fn put_account_settings(
        self,
        account: &AccountId,
        expect: Expect,
        record: &AccountSettingsRecord,
    ) -> Self {
        self.put(settings_store_name(account), expect, record)
    }

    /// Gives an alias that is nobody's to an account.
    pub fn create_account_alias(self, alias: &str, account: AccountId) -> Self {
        let record = AccountAliasRecord { account };
        self.put(alias_store_name(alias), Expect::Absent, &record)
    }

    /// Takes an alias from its account.
    pub fn delete_account_alias(self, alias: &str, version: u64) -> Self {
        self.delete(alias_store_name(alias), version)
    }
}

fn settings_store_name(account: &AccountId) -> Name {
    Name::new(Table::AccountSettings, &[account.as_str().as_bytes()])
}

fn alias_store_name(alias: &str) -> Name {
    Name::new(Table::AccountAliases, &[alias.as_bytes()])
}
