//! Stores service-owned keys. They are few, and are read when a service requests one.

use strongroom_store::{Cursor, Expect, Name, Table};

use super::{Changes, Listed, Repository};
use crate::failure::Failure;
use crate::storage::records::{ServiceKeyRecord, Stored};

impl Repository {
    /// Returns the key of the service `principal`, if it has one yet.
    pub fn service_key(
        &self,
        principal: &str,
    ) -> Result<Option<Stored<ServiceKeyRecord>>, Failure> {
        self.read(&store_name(principal))
    }

    /// Lists the keys of all services, with their versions.
    pub(crate) fn list_service_keys(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<ServiceKeyRecord>>, Failure> {
        self.list_stored(Table::ServiceKeys, &[], after, limit)
    }
}

impl Changes {
    /// Writes the key of a service.
    pub fn put_service_key(self, expect: Expect, record: &ServiceKeyRecord) -> Self {
        let changes = self.put(store_name(&record.principal), expect, record);
        match expect {
            Expect::Absent => changes.with_key_material(),
            // An existing key is only rewrapped.
            Expect::At(_) => changes,
        }
    }
}

fn store_name(principal: &str) -> Name {
    Name::new(Table::ServiceKeys, &[principal.as_bytes()])
}
