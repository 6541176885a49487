//! Decides which changes are admitted when the store or the audit log is nearly full.

use crate::operation::Op;

/// The timers complete a scheduled deletion even in a nearly full store, so refusing one of these
/// would lose data.
const CANCELLATIONS: &[&str] = &[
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
];

/// How much free space a change needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoragePriority {
    /// It may not use any reserve.
    Ordinary,
    /// It ends access or frees space, and may use the reserve of etcd.
    Withdrawal,
    /// It cancels a scheduled deletion, and is attempted as long as the store accepts writes.
    Cancellation,
}

impl StoragePriority {
    pub(crate) fn of(op: &Op) -> Self {
        let has_verb = |verb: &&str| op.name.starts_with(verb);
        if CANCELLATIONS.contains(&op.name) {
            Self::Cancellation
        } else if WITHDRAWALS.contains(&op.name) || WITHDRAWING_VERBS.iter().any(has_verb) {
            Self::Withdrawal
        } else {
            Self::Ordinary
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CANCELLATIONS, StoragePriority};
    use crate::operation::AuditClass;
    use crate::services::operations;

    #[test]
    fn every_cancellation_is_an_operation() {
        let found =
            operations().filter(|op| StoragePriority::of(op) == StoragePriority::Cancellation);
        let mut names: Vec<&str> = found.map(|op| op.name).collect();
        names.sort_unstable();
        assert_eq!(names, CANCELLATIONS);
    }

    #[test]
    fn a_change_with_a_new_verb_needs_a_decision() {
        let ordinary = "Add Associate Attach CancelRotate Change Connect Copy Create Enable Import \
            Initialize Issue Modify Put Replicate Resync Rotate Set Start Stop Tag Untag Update \
            Upload";
        for op in operations().filter(|op| op.audit == AuditClass::Mutation) {
            let is_known = ordinary.split(' ').any(|verb| op.name.starts_with(verb));
            let has_priority = StoragePriority::of(op) != StoragePriority::Ordinary;
            assert!(is_known || has_priority, "{}", op.name);
        }
    }
}
