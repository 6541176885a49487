use strongroom_core::operation::AuditClass;
use strongroom_core::storage_priority::{CANCELLATIONS, StoragePriority};

use crate::services::{CATALOG, operations};

#[test]
fn every_cancellation_is_an_operation() {
    let found = operations().filter(|op| {
        op.priority.is_none() && StoragePriority::of(op) == StoragePriority::Cancellation
    });
    let mut names: Vec<&str> = found.map(|op| op.name).collect();
    names.sort_unstable();
    assert_eq!(names, CANCELLATIONS);
}

#[test]
fn a_change_with_a_new_verb_needs_a_decision() {
    let ordinary = "Add Allow Associate Attach CancelRotate Change Confirm Connect Copy Create \
            Enable Export Import Initialize Issue Modify Put Renew Replicate Request Resync Rotate \
            Set Start Stop Tag Untag Update Upload";
    for op in operations().filter(|op| op.audit == AuditClass::Mutation) {
        let is_known = ordinary.split(' ').any(|verb| op.name.starts_with(verb));
        let has_priority =
            op.priority.is_some() || StoragePriority::of(op) != StoragePriority::Ordinary;
        assert!(is_known || has_priority, "{}", op.name);
    }
}

#[test]
fn calls_that_can_end_access_may_use_the_reserve() {
    let names = "DeleteAccessKey DetachRolePolicy DisableKey PutBucketPolicy PutGroupPolicy \
            PutKeyPolicy PutPublicAccessBlock PutResourcePolicy PutRolePermissionsBoundary \
            PutRolePolicy PutUserPermissionsBoundary PutUserPolicy RevokeGrant ScheduleKeyDeletion \
            SetDefaultPolicyVersion UpdateAccessKey UpdateAssumeRolePolicy \
            UpdateCertificateAuthority UpdateSSHPublicKey UpdateSigningCertificate";
    for name in names.split(' ') {
        let found = operations().find(|op| op.name == name);
        let priority = found.map(StoragePriority::of);
        assert_eq!(priority, Some(StoragePriority::Withdrawal), "{name}");
    }
}

#[test]
fn declared_priorities_take_effect() {
    for definition in CATALOG.definitions() {
        for (name, priority) in definition.priorities {
            let row = CATALOG.find(definition.service, name).unwrap();
            assert_eq!(StoragePriority::of(&row.op), *priority, "{name}");
        }
    }
}
