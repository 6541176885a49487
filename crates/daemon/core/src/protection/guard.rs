//! How a service tells the gate which writes to its tables need approval.

use strongroom_base::id::AccountId;
use strongroom_store::Name;

use crate::failure::{Cause, Failure};
use crate::storage::records::{Record, Stored};
use crate::unsealed::Core;

/// Compares one write with the stored record, and returns its effect if a protection covers that.
///
/// It must not depend on the time or on random values, because the repeated call has to give the
/// same result.
pub type Guard = fn(&Write<'_>) -> Result<Option<Effect>, Failure>;

/// One row that a call is about to write or delete.
pub struct Write<'w> {
    /// The state before the commit.
    pub core: &'w Core,
    pub(super) name: &'w Name,
    pub(super) bytes: Option<&'w [u8]>,
}

/// A change that needs approval if its resource is protected.
pub struct Effect {
    /// The account that owns the resource.
    pub account: AccountId,
    /// The ID of the key or cluster whose protection applies. `None` if it always needs approval.
    pub protected_id: Option<String>,
    /// The ARN of the resource that changes.
    pub arn: String,
    /// Identifies the present state of the resource. Its mere use must not change this.
    pub version: String,
    /// What happens, as one or more sentences for the approvers.
    pub words: String,
}

impl Write<'_> {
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
