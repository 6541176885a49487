//! The keys that lack imported material because it has expired. A key's own record does not
//! distinguish an expiry from a requested deletion. The table grants and revokes nothing, so
//! earlier releases can safely ignore it, and using it requires no new store version.

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;
use strongroom_store::{Cursor, Expect, Table};

use super::{Changes, Repository, key_store_name};
use crate::failure::Failure;
use crate::storage::key::KeyName;
use crate::storage::records::{KeyOrigin, KeyRecord, Millis, records};
use crate::storage::scan::{Listed, RECORDS_AT_ONCE};

/// Records that a key's material expired. Earlier releases never remove this record, so it can be
/// stale, and readers must check the key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ExpiredKeyRecord {
    #[n(0)]
    pub key: KeyName,
    /// When its material expired.
    #[n(1)]
    pub time: Millis,
}

records!(ExpiredKeyRecord);

impl Repository {
    /// Reads one page of the expiry records of `account`, or of all accounts if it is `None`.
    pub fn list_expired_keys(
        &self,
        account: Option<&AccountId>,
        after: Option<&Cursor>,
    ) -> Result<Listed<ExpiredKeyRecord>, Failure> {
        let leading = account.map(|account| account.as_str().as_bytes());
        let page = self.list_readable(
            Table::ExpiredKeys,
            leading.as_slice(),
            after,
            RECORDS_AT_ONCE,
        )?;
        Ok(page.without_versions())
    }

    /// Adds to `changes` that material of `key` expired at `time`.
    pub(crate) fn put_expiry(
        &self,
        changes: Changes,
        key: &KeyName,
        time: Millis,
    ) -> Result<Changes, Failure> {
        let name = key_store_name(Table::ExpiredKeys, key);
        let (expect, _) = self.read_replaceable::<ExpiredKeyRecord>(&name)?;
        let key = key.clone();
        Ok(changes.put(name, expect, &ExpiredKeyRecord { key, time }))
    }

    /// Adds to `changes` the removal of the expiry record of `key`, if there is one.
    pub(crate) fn remove_expiry(
        &self,
        changes: Changes,
        key: &KeyRecord,
    ) -> Result<Changes, Failure> {
        if key.origin != KeyOrigin::External {
            return Ok(changes);
        }
        let name = key_store_name(Table::ExpiredKeys, &KeyName::of(key));
        Ok(match self.read_replaceable::<ExpiredKeyRecord>(&name)? {
            (Expect::At(version), _) => changes.delete(name, version),
            (Expect::Absent, _) => changes,
        })
    }
}
