//! The stored state of the condition `needed_key_pending_deletion`. It grants and revokes nothing,
//! so it needs no stored version.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{Millis, records};
use strongroom_store::{Name, Table};

/// A reported key. A cancelled deletion leaves it disabled, and a completed one leaves nothing to
/// search for, so this record outlasts both.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct NeededKeyRecord {
    #[n(0)]
    pub(crate) key: KeyName,
    /// The titles of the kinds of its live dependents, by the ID of their account.
    #[n(1)]
    pub(crate) kinds: BTreeMap<String, Vec<String>>,
    /// The domain time at which it was first found to be deleted.
    #[n(2)]
    pub(crate) lost: Option<Millis>,
}

records!(NeededKeyRecord);

impl NeededKeyRecord {
    pub(crate) fn name(key: &KeyName) -> Name {
        Name::new(Table::NeededKeys, &[key.arn().as_bytes()])
    }
}

#[cfg(test)]
mod tests;
