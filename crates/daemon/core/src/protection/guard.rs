//! How a service declares which writes to its tables need approval. The *gate*, which every commit
//! of a call passes, applies these rules.

use strongroom_approval::Field;
use strongroom_base::id::AccountId;
use strongroom_store::{Expect, Name};

use crate::failure::{Cause, Failure};
use crate::storage::records::{Record, Stored};
use crate::storage::repository::Repository;
use crate::unsealed::Core;

/// The rules for one table.
#[derive(Clone, Copy)]
pub struct Guard {
    /// Compares one write with the stored record. Returns the write's impact if it would need
    /// approval on a protected resource, and otherwise `None`. Fails for a write that no approval
    /// can allow.
    pub impact: Judge,
    /// Returns a text that identifies the present state of a row. When the text changes, the
    /// approval requests for the row end, so merely using the resource must not change it.
    pub version: fn(&Repository, &Name) -> Result<String, Failure>,
}

/// A function that decides whether a write needs approval, as described at [`Guard::impact`].
pub type Judge = fn(&Write<'_>) -> Result<Option<Impact>, Failure>;

impl Guard {
    /// Returns a guard that uses each row's stored version as its state. It suits a table whose
    /// rows are written only when their resource changes.
    pub const fn new(impact: Judge) -> Self {
        Self {
            impact,
            version: row_version,
        }
    }
}

fn row_version(records: &Repository, row: &Name) -> Result<String, Failure> {
    Ok(match records.current_expectation(row)? {
        Expect::At(version) => version.to_string(),
        Expect::Absent => "0".to_owned(),
    })
}

/// One row that a call is about to write or delete.
pub struct Write<'w> {
    /// The unsealed server, whose records do not have this write yet.
    pub core: &'w Core,
    /// The name of the row.
    pub name: &'w Name,
    pub(super) bytes: Option<&'w [u8]>,
}

/// A change that needs approval if its resource is protected.
///
/// Only `details` may depend on the time or on random values. The caller repeats the call once it
/// is approved, and the other fields must then be the same, or the approval does not match.
pub struct Impact {
    /// The account that owns the resource.
    pub account: AccountId,
    /// The ID of the key or cluster whose protection applies. `None` if it always needs approval.
    pub protected_id: Option<String>,
    /// The ARN of the resource that changes.
    pub arn: String,
    /// The row of the resource, in a table that has a guard. A change of that row ends the approval
    /// request.
    pub row: Name,
    /// What happens, as one or more sentences for the approvers.
    pub words: String,
    /// Further lines for the approvers, which follow from the arguments of the call.
    pub details: Vec<Field>,
}

impl Write<'_> {
    /// Returns whether the row is deleted.
    pub fn is_deletion(&self) -> bool {
        self.bytes.is_none()
    }

    /// Returns the new record, or `None` if the row is deleted.
    pub fn written<R: Record>(&self) -> Result<Option<R>, Failure> {
        Ok(self.bytes.map(R::from_bytes).transpose()?)
    }

    /// Returns the record that it replaces, or `None` if the row is new.
    pub fn stored<R: Record>(&self) -> Result<Option<Stored<R>>, Failure> {
        self.core.records.read(self.name)
    }

    /// Parses the component of the row's name at `index`.
    pub fn component<T: std::str::FromStr>(&self, index: usize) -> Result<T, Failure> {
        let bytes = self.name.components().get(index);
        let parsed = bytes.and_then(|bytes| str::from_utf8(bytes).ok()?.parse().ok());
        parsed.ok_or_else(|| Cause::Invariant("a guarded row has an invalid name").into())
    }
}
