//! Stores the keys that sign the audit log. They are few and rarely read, so they are not cached
//! here.

use strongroom_store::{Expect, Name, Table};

use super::{Changes, Readable, Repository};
use crate::failure::Failure;
use crate::storage::records::{AuditKeyRecord, Stored};

/// The maximum number of audit signing keys, including replaced ones. It is enough for three
/// decades of digest keys.
pub const AUDIT_KEYS_MAX: usize = 400;

impl Repository {
    /// Returns all current and former audit signing keys.
    pub fn list_audit_keys(&self) -> Result<Vec<Stored<AuditKeyRecord>>, Failure> {
        let listed = self.list_stored(Table::AuditKeys, &[], None, AUDIT_KEYS_MAX)?;
        Ok(listed.records)
    }

    /// As [`Repository::list_audit_keys`], but skips damaged records.
    pub(crate) fn readable_audit_keys(&self) -> Result<Readable<AuditKeyRecord>, Failure> {
        self.all_readable(Table::AuditKeys)
    }
}

impl Changes {
    /// Writes a key that signs the audit log.
    pub fn put_audit_key(self, expect: Expect, record: &AuditKeyRecord) -> Self {
        self.put(audit_key_store_name(record), expect, record)
    }

    /// Deletes a key that signed the audit log.
    pub(crate) fn delete_audit_key(self, stored: &Stored<AuditKeyRecord>) -> Self {
        self.delete(audit_key_store_name(&stored.record), stored.version)
    }
}

fn audit_key_store_name(record: &AuditKeyRecord) -> Name {
    Name::new(Table::AuditKeys, &[&record.id])
}
