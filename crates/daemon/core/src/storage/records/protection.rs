//! The stored form of protections, approvers and approval requests. All exist since stored version 5.

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_base::id::AccountId;

use super::{Millis, text};

/// The protection of a key and its related multi-Region keys, or of an HSM cluster and its backups.
/// Destroying a protected resource needs the signatures of several approvers.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ProtectionRecord {
    /// The ARN of the resource. That of a multi-Region key has `*` in place of the Region.
    #[n(0)]
    pub arn: String,
    /// When the protection began.
    #[n(1)]
    pub since: Millis,
}

/// The approvers of an account.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ApproversRecord {
    /// The account.
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    /// The approvers, sorted by name.
    #[n(1)]
    pub approvers: Vec<ApproverRecord>,
    /// How many of them must sign a request.
    #[n(2)]
    pub threshold: u8,
}

/// One approver.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ApproverRecord {
    /// The name that audit records show.
    #[n(0)]
    pub name: String,
    /// The DER SubjectPublicKeyInfo.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub public_key: Vec<u8>,
}

/// A call that was refused until enough approvers have signed it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ApprovalRequestRecord {
    /// The random ID by which people name it.
    #[n(0)]
    pub id: String,
    /// The account that owns the resource.
    #[cbor(n(1), with = "text")]
    pub account: AccountId,
    /// The SHA-256 hash of everything that the repeated call must have in common with this one.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub binding: [u8; 32],
    /// The version of the [`ApproversRecord`] under which it is valid.
    #[n(3)]
    pub approvers_version: u64,
    /// The ARN of the root, user or role that called.
    #[n(4)]
    pub caller: String,
    /// The service and the operation, such as `kms:ScheduleKeyDeletion`.
    #[n(5)]
    pub operation: String,
    /// The ARN of the resource.
    #[n(6)]
    pub resource: String,
    /// The effect of the call, in sentences.
    #[n(7)]
    pub summary: String,
    /// The text that approvers sign.
    #[n(8)]
    pub text: String,
    /// When it was first refused.
    #[n(9)]
    pub created: Millis,
    /// When it expires, with its signatures.
    #[n(10)]
    pub expires: Millis,
    /// The names of the approvers whose signatures were verified.
    #[n(11)]
    pub signers: Vec<String>,
    /// The rows of the affected resources and of their protections, as they were when the request
    /// was filed. A change of one of them ends the request.
    #[n(12)]
    pub basis: Vec<RowStateRecord>,
    /// The proven domain time at which it was filed. `created` may come from a clock that was ahead.
    #[n(13)]
    pub created_in_domain: Millis,
}

/// The state of a row when a request was filed.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RowStateRecord {
    /// The number of its table.
    #[n(0)]
    pub table: u8,
    /// The components of its name.
    #[n(1)]
    pub components: Vec<ByteVec>,
    /// A text that identifies the row's state, as computed by `Guard::version` for its table.
    #[n(2)]
    pub version: String,
}
