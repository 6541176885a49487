//! Decides which changes are admitted when the store or the audit log is nearly full.

use crate::operation::Op;
pub use crate::operation::StoragePriority;

/// The operations that cancel a scheduled deletion. The timers complete a deletion even in a nearly
/// full store, so refusing its cancellation would lose data.
pub const CANCELLATIONS: &[&str] = &[
    "CancelKeyDeletion",
    "RestoreBackup",
    "RestoreCertificateAuthority",
    "RestoreSecret",
];

/// The first words of operations that end access or free space.
const WITHDRAWING_VERBS: &[&str] = &[
    "Deactivate",
    "Delete",
    "Detach",
    "Disable",
    "Disassociate",
    "Disconnect",
    "Remove",
    "Retire",
    "Revoke",
];

/// Other operations that end access.
const WITHDRAWALS: &[&str] = &[
    "ScheduleKeyDeletion",
    "UpdateAccessKey",
    "UpdateAcmeAccount",
    "UpdateCertificateAuthority",
    "UpdateSSHPublicKey",
    "UpdateSigningCertificate",
];

/// Operations that replace a policy. Some access ends in no other way: a key policy cannot be
/// deleted, and only an explicit denial ends the sessions of a role that stays in use.
const POLICY_REPLACEMENTS: &[&str] = &[
    "PutBucketPolicy",
    "PutGroupPolicy",
    "PutKeyPolicy",
    "PutPublicAccessBlock",
    "PutResourcePolicy",
    "PutRolePermissionsBoundary",
    "PutRolePolicy",
    "PutUserPermissionsBoundary",
    "PutUserPolicy",
    "SetDefaultPolicyVersion",
    "UpdateAssumeRolePolicy",
];

impl StoragePriority {
    pub fn of(op: &Op) -> Self {
        let has_verb = |verb: &&str| op.name.starts_with(verb);
        if let Some(declared) = op.priority {
            declared
        } else if CANCELLATIONS.contains(&op.name) {
            Self::Cancellation
        } else if WITHDRAWALS.contains(&op.name)
            || POLICY_REPLACEMENTS.contains(&op.name)
            || WITHDRAWING_VERBS.iter().any(has_verb)
        {
            Self::Withdrawal
        } else {
            Self::Ordinary
        }
    }
}

/// How a change is treated once its account has used up its share of etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overdraft {
    /// It is refused.
    Refused,
    /// It replaces a policy, which can end access but also take space. Such changes may exceed the
    /// share by a fixed number of bytes.
    Policy,
    /// It ends access, and adds only to etcd's revision history, which compaction frees. It is
    /// throttled, unless it deletes a record.
    Throttled,
    /// It cancels a deletion, or is work that was scheduled earlier.
    Allowed,
}

impl Overdraft {
    pub fn of(op: &Op) -> Self {
        match StoragePriority::of(op) {
            StoragePriority::Ordinary => Self::Refused,
            StoragePriority::Withdrawal if POLICY_REPLACEMENTS.contains(&op.name) => Self::Policy,
            StoragePriority::Withdrawal => Self::Throttled,
            StoragePriority::Cancellation => Self::Allowed,
        }
    }
}
