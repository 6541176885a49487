//! The access decision of a denied call, as its audit record keeps it.

use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use minicbor::{Decode, Encode};
use strongroom_base::id::Region;

use super::{ConditionRecord, Record, SessionRecord, TagRecord, text};
use crate::failure::Unreadable;

/// The maximum size of a stored decision. It bounds what one denied call adds to the audit log.
pub(crate) const DECISION_BYTES_MAX: usize = 16 * 1024;

/// The permission that was denied, and why.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DecisionRecord {
    /// The caller's ARN, or the name of a service or identity provider.
    #[n(0)]
    pub principal: String,
    /// The action, which can differ from the operation and belong to another service.
    #[n(1)]
    pub action: String,
    /// The ARN of the resource, or `*`.
    #[n(2)]
    pub resource: String,
    /// How to look the resource up, or `None` if it belongs to another account.
    #[n(3)]
    pub resource_type: Option<ResourceType>,
    /// Whether a Deny matched.
    #[n(4)]
    pub is_explicit: bool,
    /// The reason for the denial, worded as part of a sentence.
    #[n(5)]
    pub reason: String,
    /// The type of policy that lacked an Allow.
    #[n(6)]
    pub missing: Option<String>,
    /// The names of the policies of that type.
    #[n(7)]
    pub policies: Vec<String>,
    /// The Deny statement that matched. If none did, the statements whose conditions were not met.
    #[n(8)]
    pub statements: Vec<StatementRecord>,
    /// The inputs for evaluating the request again, or `None` if the decision cannot be repeated.
    #[n(9)]
    pub request: Option<RequestRecord>,
    /// The root, user or role whose policies the caller had; `None` for a service or a provider.
    #[n(10)]
    pub holder: Option<HolderRecord>,
}

/// The root, user or role behind a caller.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HolderRecord {
    /// Its unique ID, or the account ID of a root.
    #[n(0)]
    pub id: String,
    /// Its IAM ARN at the time of the call.
    #[n(1)]
    pub arn: String,
}

/// How the resource of a decision is looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum ResourceType {
    /// A secret, a resource without a policy of its own, or one that did not exist yet.
    #[n(0)]
    Other,
    /// A KMS key.
    #[n(1)]
    Key,
    /// A role to be assumed.
    #[n(2)]
    Role,
    #[n(3)]
    Bucket,
}

/// A statement as it was at the time of the call.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StatementRecord {
    /// The type of its policy.
    #[n(0)]
    pub policy_type: String,
    /// The name of its policy.
    #[n(1)]
    pub policy: String,
    /// Its position in the policy, from 1.
    #[n(2)]
    pub number: usize,
    #[n(3)]
    pub sid: Option<String>,
    /// Its JSON, unless the record would be too large.
    #[n(4)]
    pub text: Option<String>,
    /// The condition keys that it tests, with the call's values. A key that the call lacked has no
    /// values.
    #[n(5)]
    pub conditions: Vec<ConditionRecord>,
}

/// The inputs of a decision that come from the request, not from stored records.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RequestRecord {
    /// `aws:userid`.
    #[n(0)]
    pub principal_id: String,
    /// The caller's session, without its secret.
    #[n(1)]
    pub session: Option<SessionRecord>,
    /// `aws:RequestedRegion`.
    #[cbor(n(2), with = "text")]
    pub region: Region,
    /// The peer's address.
    #[cbor(n(3), with = "text")]
    pub address: IpAddr,
    /// `aws:UserAgent`.
    #[n(4)]
    pub user_agent: String,
    /// `aws:SecureTransport`.
    #[n(5)]
    pub is_secure: bool,
    /// The service that made or forwarded the call.
    #[n(6)]
    pub via: Option<ViaRecord>,
    /// The other condition keys of the input.
    #[n(7)]
    pub keys: Vec<RequestKeyRecord>,
    /// The pairs of the encryption context.
    #[n(8)]
    pub encryption_context: Vec<TagRecord>,
    /// The tags in the request.
    #[n(9)]
    pub request_tags: Vec<TagRecord>,
}

/// A service that made or forwarded a call.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ViaRecord {
    #[n(0)]
    pub principal: String,
    /// `aws:SourceArn`.
    #[n(1)]
    pub source_arn: Option<String>,
    /// `aws:SourceAccount`.
    #[n(2)]
    pub source_account: Option<String>,
}

/// A condition key of a request.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RequestKeyRecord {
    /// Its name, in lowercase.
    #[n(0)]
    pub key: String,
    #[n(1)]
    pub values: Vec<String>,
    /// Whether it is a set, even if it has one value.
    #[n(2)]
    pub is_multivalued: bool,
}

impl Record for DecisionRecord {}

impl DecisionRecord {
    /// Encodes the record as base64. While it is too large, this omits first `request`, then the
    /// conditions of its statements, and then their text. Returns `None` if it still does not fit.
    pub(crate) fn to_text(&self) -> Option<String> {
        let reductions: [fn(&mut Self); 4] = [
            |_| {},
            |record| record.request = None,
            |record| (record.statements.iter_mut()).for_each(|it| it.conditions.clear()),
            |record| (record.statements.iter_mut()).for_each(|it| it.text = None),
        ];
        let mut record = self.clone();
        reductions.iter().find_map(|reduce| {
            reduce(&mut record);
            let bytes = record.to_bytes();
            (bytes.len() <= DECISION_BYTES_MAX).then(|| STANDARD_NO_PAD.encode(bytes))
        })
    }

    /// Decodes the result of [`Self::to_text`].
    pub fn from_text(text: &str) -> Result<Self, Unreadable> {
        Self::from_bytes(&STANDARD_NO_PAD.decode(text).map_err(|_| Unreadable)?)
    }
}

#[cfg(test)]
mod tests;
