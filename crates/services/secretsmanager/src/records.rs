//! The stored form of secrets, their timers and their discarded values.

pub mod secrets;

use minicbor::{Decode, Encode};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::storage::records::{Millis, records, text};

use secrets::ValueId;

/// When a secret needs attention.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SecretTimerRecord {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[n(2)]
    pub name: String,
    #[n(3)]
    pub due: Millis,
    /// The ARN of the function to invoke, if a step of a rotation is what is due.
    #[n(4)]
    pub function: Option<String>,
    /// Present and true if the secret's rotation is overdue.
    #[n(5)]
    pub is_overdue: Option<bool>,
    /// Present and true if one of the secret's replicas has the status Failed.
    #[n(6)]
    pub has_failed_replica: Option<bool>,
    /// Present if the secret is nearly full. Older programs neither write nor update it.
    #[n(7)]
    pub writes_left: Option<usize>,
}

/// Values to delete, which were too many for the commit that removed their versions.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DiscardedValuesRecord {
    /// The first one names this record.
    #[n(0)]
    pub values: Vec<ValueId>,
}

records!(SecretTimerRecord, DiscardedValuesRecord);

#[cfg(test)]
mod tests;
