//! What the encoded message of a denied call says, for those who may decode it.

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;

use super::text;

/// Why a call was denied.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DenialRecord {
    /// The account whose administrators may know.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The unique id of who called, aws:userid.
    #[n(1)]
    pub principal_id: String,
    /// The name of a user who called.
    #[n(2)]
    pub principal_name: Option<String>,
    /// The ARN of who called.
    #[n(3)]
    pub principal_arn: String,
    /// The action.
    #[n(4)]
    pub action: String,
    /// The ARN of what it is on, or `*`.
    #[n(5)]
    pub resource: String,
    /// Whether a statement denies; else none allows.
    #[n(6)]
    pub is_explicit: bool,
    /// That statement as its document has it, unless it is too long.
    #[n(7)]
    pub statement: Option<String>,
    /// The condition keys of the call.
    #[n(8)]
    pub conditions: Vec<ConditionRecord>,
}

/// A condition key of a call.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ConditionRecord {
    /// The key.
    #[n(0)]
    pub key: String,
    /// Its values.
    #[n(1)]
    pub values: Vec<String>,
}

#[cfg(test)]
mod tests;
