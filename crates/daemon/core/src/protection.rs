//! Protected keys and HSM clusters, whose destruction needs the signatures of several approvers
//! (docs/design/protected-keys.md).
//!
//! INVARIANT: every commit of a call passes [`gate`]. A timer's commit does not, so a timer that
//! begins to destroy something must check [`Protection::of`] itself.

pub mod approvers;
pub(crate) mod gate;
pub mod guard;
mod proposal;
pub mod requests;

use strongroom_aws::error::KmsException;
use strongroom_base::UnixMillis;
use strongroom_base::id::AccountId;
use strongroom_store::{Expect, Name, ServiceTable, StoreVersion, Table};

use crate::failure::{Failure, refuse_with};
use crate::storage::key::KeyName;
use crate::storage::records::ProtectionRecord;
use crate::storage::repository::{Changes, Repository};

/// The table with one row for each protected resource, named by its account and the ID of the key
/// or HSM cluster. Related multi-Region keys have the same ID, so they share a row. The row of a
/// cluster remains when the cluster is deleted, and then protects the cluster's backups.
pub const PROTECTIONS: Table = Table::Service(&ServiceTable {
    number: 244,
    name: "Protections",
    holds: None,
});

/// Whether one resource was protected when its row was read.
pub struct Protection {
    account: AccountId,
    row: Name,
    expect: Expect,
    record: Option<ProtectionRecord>,
}

impl Protection {
    /// Reads the protection of the key or cluster `id`.
    pub fn of(records: &Repository, account: AccountId, id: &str) -> Result<Self, Failure> {
        let row = Name::new(PROTECTIONS, &[account.as_str().as_bytes(), id.as_bytes()]);
        let (expect, record) = records.read_replaceable(&row)?;
        Ok(Self {
            account,
            row,
            expect,
            record,
        })
    }

    /// Reads the protection of a key.
    pub fn of_key(records: &Repository, key: &KeyName) -> Result<Self, Failure> {
        Self::of(records, key.account, key.id.as_str())
    }

    /// Returns whether the resource is protected. A damaged row still protects it.
    pub fn is_on(&self) -> bool {
        self.expect != Expect::Absent
    }

    /// Makes `changes` conflict if the protection has begun or ended since it was read.
    pub fn relied_on_by(&self, changes: Changes) -> Changes {
        changes.expecting(self.row.clone(), self.expect)
    }

    /// Returns whether the resource is protected by a readable row.
    pub fn is_intact(&self) -> bool {
        self.record.is_some()
    }

    /// Adds a write of the unchanged protection to `changes` that make something depend on it, such
    /// as a protected key in a protected HSM cluster.
    ///
    /// A concurrent call may have found no such dependent, and be about to end the protection. The
    /// write makes that call conflict. An absent or damaged row is not written, and only has to
    /// remain as it is.
    pub fn renewed_by(&self, changes: Changes) -> Changes {
        match &self.record {
            Some(record) => changes.put(self.row.clone(), self.expect, record),
            None => self.relied_on_by(changes),
        }
    }

    /// Returns the changes that protect the resource `arn`, or `None` if it is protected already.
    ///
    /// # Errors
    /// ValidationException before the upgrade is finalized, or if the account has no approvers.
    pub fn begin(
        &self,
        records: &Repository,
        arn: String,
        now: UnixMillis,
    ) -> Result<Option<Changes>, Failure> {
        if self.is_intact() {
            return Ok(None);
        }
        let refuse = |text| refuse_with(KmsException::Validation, text);
        records.require_version(StoreVersion::V5, "Protecting a resource", refuse)?;
        approvers::require(records, self.account)?;
        Ok(Some(self.begun_by(Changes::default(), arn, now)))
    }

    /// Adds the protection of the resource `arn` to `changes`. The account must have approvers.
    pub fn begun_by(&self, changes: Changes, arn: String, now: UnixMillis) -> Changes {
        let since = now.into();
        changes.put(
            self.row.clone(),
            self.expect,
            &ProtectionRecord { arn, since },
        )
    }

    /// If the resource is protected, adds the deletion of its row to `changes`, which ends the
    /// protection.
    pub fn end(&self, changes: Changes) -> Changes {
        match self.expect {
            Expect::At(version) => changes.delete(self.row.clone(), version),
            Expect::Absent => changes,
        }
    }
}
