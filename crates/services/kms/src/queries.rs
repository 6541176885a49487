//! Reads and writes custom key stores, which are cached because each use of their keys reads them.

use std::sync::Arc;

use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::Failure;
use strongroom_core::storage::propagation::Propagation;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, KeyStoreName, Repository};
use strongroom_core::threads::extensions::Extensions;
use strongroom_store::{Expect, Table};

use crate::records::KeyStoreRecord;

/// The number of records per read.
const PAGE_SIZE: usize = 100;

/// One version of a custom key store's record.
pub struct KeyStore {
    pub name: KeyStoreName,
    pub version: u64,
    pub record: KeyStoreRecord,
    /// Whether every node has this version.
    pub propagation: Propagation,
    /// The state of the clients for the store's backend, such as an HSM login. Any change of the
    /// store's record discards that state.
    pub clients: Extensions,
}

/// Reads custom key stores.
pub trait KeyStoreQueries {
    /// Returns the store, if it exists.
    fn key_store(&self, name: &KeyStoreName) -> Result<Option<Arc<KeyStore>>, Failure>;

    /// Returns the stores of an account in a Region.
    fn key_stores(
        &self,
        account: &AccountId,
        region: &Region,
    ) -> Result<Vec<KeyStoreRecord>, Failure>;

    /// Returns the stores of all accounts, and skips damaged records.
    fn all_key_stores(&self) -> Result<Vec<KeyStoreRecord>, Failure>;
}

impl KeyStoreQueries for Repository {
    fn key_store(&self, name: &KeyStoreName) -> Result<Option<Arc<KeyStore>>, Failure> {
        self.cached_key_store(name, || {
            let found = self.read::<KeyStoreRecord>(&name.store_name())?;
            Ok(found.map(|Stored { version, record }| KeyStore {
                name: name.clone(),
                version,
                record,
                propagation: Propagation::new(Table::KeyStores),
                clients: Extensions::default(),
            }))
        })
    }

    fn key_stores(
        &self,
        account: &AccountId,
        region: &Region,
    ) -> Result<Vec<KeyStoreRecord>, Failure> {
        let leading = &[account.as_str().as_bytes(), region.as_str().as_bytes()];
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let page = self.list(Table::KeyStores, leading, after.as_ref(), PAGE_SIZE)?;
            all.extend(page.records);
            after = page.next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }

    fn all_key_stores(&self) -> Result<Vec<KeyStoreRecord>, Failure> {
        Ok(self
            .all_readable(Table::KeyStores)?
            .without_versions()
            .records)
    }
}

/// Writes custom key stores.
pub(crate) trait KeyStoreWrites {
    /// Writes a store.
    fn put_key_store(self, expect: Expect, record: &KeyStoreRecord) -> Self;

    /// Deletes a store.
    fn delete_key_store(self, store: &KeyStore) -> Self;
}

impl KeyStoreWrites for Changes {
    fn put_key_store(self, expect: Expect, record: &KeyStoreRecord) -> Self {
        let name = record.full_name();
        self.put(name.store_name(), expect, record)
            .invalidating_key_store(name)
    }

    fn delete_key_store(self, store: &KeyStore) -> Self {
        self.delete(store.name.store_name(), store.version)
            .invalidating_key_store(store.name.clone())
    }
}
