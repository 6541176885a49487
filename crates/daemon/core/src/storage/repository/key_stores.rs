//! The index of the keys in each custom key store, and the cache in which the KMS service keeps the
//! stores. The index is in the core because the core updates it when it deletes a key. In this
//! file, *store* means a custom key store.

use std::any::Any;
use std::sync::Arc;

use minicbor::{Decode, Encode};
use strongroom_base::hex;
use strongroom_base::id::{AccountId, Region};
use strongroom_store::{Cursor, Expect, Name, Table};

use super::members::cached_erased;
use super::{Changes, Invalidation, Repository};
use crate::failure::Failure;
use crate::storage::records::key_stores::{
    BackingKey, DiscardedHsmKeyRecord, KeyStoreKeyRecord, KeyStoreLink,
};
use crate::storage::records::{KeyRecord, Stored, text};
use crate::storage::scan::Listed;

/// The number of records per read.
const PAGE_SIZE: usize = 100;

/// The full name of a store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct KeyStoreName {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[n(2)]
    pub id: String,
}

impl KeyStoreName {
    /// Returns the name of the store that contains a key.
    pub fn of_key(key: &KeyRecord, link: &KeyStoreLink) -> Self {
        Self {
            account: key.account,
            region: key.region.clone(),
            id: link.store.clone(),
        }
    }

    fn components(&self) -> [&[u8]; 3] {
        [
            self.account.as_str(),
            self.region.as_str(),
            self.id.as_str(),
        ]
        .map(str::as_bytes)
    }

    /// Returns the name under which the database keeps the custom key store's own record.
    pub fn store_name(&self) -> Name {
        Name::new(Table::KeyStores, &self.components())
    }

    fn member_name(&self, table: Table, member: &str) -> Name {
        let [account, region, id] = self.components();
        Name::new(table, &[account, region, id, member.as_bytes()])
    }
}

impl Repository {
    /// Returns the cached store, or calls `read`. Every commit that changes the store must name it
    /// with [`Changes::invalidating_key_store`].
    pub fn cached_key_store<V: Any + Send + Sync>(
        &self,
        name: &KeyStoreName,
        read: impl FnOnce() -> Result<Option<V>, Failure>,
    ) -> Result<Option<Arc<V>>, Failure> {
        cached_erased(&self.key_stores, name, read)
    }

    /// Returns whether a store contains a key in any state.
    pub fn key_store_has_keys(&self, store: &KeyStoreName) -> Result<bool, Failure> {
        self.has_any(Table::KeyStoreKeys, &store.components())
    }

    /// Returns one page of the keys of a store, without damaged entries.
    pub fn list_key_store_keys(
        &self,
        store: &KeyStoreName,
        after: Option<&Cursor>,
    ) -> Result<Listed<KeyStoreKeyRecord>, Failure> {
        let page =
            self.list_readable(Table::KeyStoreKeys, &store.components(), after, PAGE_SIZE)?;
        Ok(page.without_versions())
    }

    /// Returns whether a key of the store is associated with this external key.
    pub fn is_external_key_in_use(&self, store: &KeyStoreName, id: &str) -> Result<bool, Failure> {
        let name = store.member_name(Table::KeyStoreKeys, id);
        Ok(self.read::<KeyStoreKeyRecord>(&name)?.is_some())
    }

    /// Returns one page of the HSM keys that are still to be destroyed, without damaged entries.
    pub fn discarded_hsm_keys(
        &self,
        store: &KeyStoreName,
    ) -> Result<Vec<Stored<DiscardedHsmKeyRecord>>, Failure> {
        let page = self.list_readable(
            Table::DiscardedHsmKeys,
            &store.components(),
            None,
            PAGE_SIZE,
        )?;
        Ok(page.records)
    }
}

impl Changes {
    /// Invalidates the cached store on every node.
    pub fn invalidating_key_store(self, store: KeyStoreName) -> Self {
        self.touching(Invalidation::KeyStore(store))
    }

    /// Adds a new key to its store, which must still have this `version`.
    pub fn join_key_store(self, store: &KeyStoreName, version: u64, key: &KeyRecord) -> Self {
        let Some(link) = &key.key_store else {
            return self;
        };
        let name = store.member_name(Table::KeyStoreKeys, member(key, link));
        let key = key.id.clone();
        self.relying_on(store.store_name(), version).put(
            name,
            Expect::Absent,
            &KeyStoreKeyRecord { key },
        )
    }

    /// Removes a deleted key from its store, if it has one. If KMS generated the backing key in an
    /// HSM or token, also records that the backing key is to be destroyed.
    pub(crate) fn leave_key_store(self, key: &KeyRecord) -> Self {
        let Some(link) = &key.key_store else {
            return self;
        };
        let store = KeyStoreName::of_key(key, link);
        let changes = self.delete(store.member_name(Table::KeyStoreKeys, member(key, link)), 1);
        let (handle, token_key) = match &link.backing_key {
            BackingKey::Handle(handle) => (*handle, None),
            BackingKey::Token(object) if object.offer.is_none() => (0, Some(object.name)),
            BackingKey::Token(_) | BackingKey::External(_) => return changes,
        };
        let key = key.id.clone();
        let discarded = DiscardedHsmKeyRecord {
            key,
            handle,
            token_key,
        };
        changes.put(
            discarded_name(&store, &discarded),
            Expect::Absent,
            &discarded,
        )
    }

    pub fn delete_discarded_hsm_key(
        self,
        store: &KeyStoreName,
        discarded: &Stored<DiscardedHsmKeyRecord>,
    ) -> Self {
        self.delete(discarded_name(store, &discarded.record), discarded.version)
    }
}

/// Returns the name of the key's entry in the index of its store: the id of its external key if it
/// has one, and otherwise its own id. A second KMS key for the same external key therefore
/// conflicts.
fn member<'k>(key: &'k KeyRecord, link: &'k KeyStoreLink) -> &'k str {
    link.backing_key.external_id().unwrap_or(key.id.as_str())
}

fn discarded_name(store: &KeyStoreName, discarded: &DiscardedHsmKeyRecord) -> Name {
    let member = match &discarded.token_key {
        Some(name) => hex::encode(name),
        None => discarded.handle.to_string(),
    };
    store.member_name(Table::DiscardedHsmKeys, &member)
}
