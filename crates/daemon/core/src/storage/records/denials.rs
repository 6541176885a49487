//! The content of an encoded authorization message, which only authorized callers can decode.

use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;

use super::text;

/// Why a call was denied.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DenialRecord {
    /// The account whose administrators may decode the message.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The unique id of the caller (`aws:userid`).
    #[n(1)]
    pub principal_id: String,
    /// The name of the caller, if it is a user.
    #[n(2)]
    pub principal_name: Option<String>,
    /// The ARN of the caller.
    #[n(3)]
    pub principal_arn: String,
    #[n(4)]
    pub action: String,
    /// The ARN of the resource, or `*`.
    #[n(5)]
    pub resource: String,
    /// Whether a Deny statement matched. Otherwise no statement allowed the call.
    #[n(6)]
    pub is_explicit: bool,
    /// The text of the Deny statement, unless it is too long.
    #[n(7)]
    pub statement: Option<String>,
    /// The condition keys of the call.
    #[n(8)]
    pub conditions: Vec<ConditionRecord>,
}

/// A condition key of a call.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ConditionRecord {
    #[n(0)]
    pub key: String,
    #[n(1)]
    pub values: Vec<String>,
}

#[cfg(test)]
mod tests;
