//! Tests that every operation that changes something declares its harms: the security events that
//! it can cause. No way to cause such an event may go without a notification.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use strongroom_core::harm::Urgency;

use crate::services::CATALOG;

#[test]
fn every_operation_that_changes_something_declares_its_harm() {
    let rows = CATALOG.rows().iter();
    let undeclared = rows.filter(|row| !row.op.audit.is_read_only() && row.harms.is_none());
    let names = Vec::from_iter(undeclared.map(|row| (row.op.service.name, row.op.name)));
    assert!(
        names.is_empty(),
        "end their rows with `=> [...]`, as `table!` explains: {names:?}"
    );
}

#[test]
fn no_routine_declaration_hides_an_urgent_one() {
    for row in CATALOG.rows() {
        let harms = row.harms.unwrap_or_default();
        let is_sorted = harms.is_sorted_by_key(|harm| harm.urgency == Urgency::Routine);
        assert!(is_sorted, "{}", row.op.name);
    }
}

#[test]
fn every_change_of_an_identity_is_judged_by_who_administers_after_it() {
    // These operations add no permission, tag or name that a policy of a user or role can depend
    // on.
    let exempt = [
        "AddRoleToInstanceProfile",
        "CreateGroup",
        "CreatePolicy",
        "DeleteAccountPasswordPolicy",
        "DeleteGroup",
        "DeletePolicy",
        "DeletePolicyVersion",
        "DeleteRole",
        "DeleteServiceLinkedRole",
        "DeleteUser",
        "RemoveRoleFromInstanceProfile",
        "TagPolicy",
        "UntagPolicy",
        "UpdateAccountPasswordPolicy",
        "UpdateGroup",
        "UpdateRole",
        "UpdateRoleDescription",
    ];
    let rows = CATALOG.rows().iter();
    let unjudged = rows.filter(|row| {
        let mut harms = row.harms.unwrap_or_default().iter();
        let mut kinds = ["User", "Group", "Role", "Policy"].iter();
        row.op.service.name == "iam"
            && !row.op.audit.is_read_only()
            && kinds.any(|kind| row.op.name.contains(kind))
            && !harms.any(|harm| harm.kind == "administrator_added" && harm.search.is_some())
    });
    assert_eq!(
        BTreeSet::from_iter(unjudged.map(|row| row.op.name)),
        BTreeSet::from(exempt)
    );
}

#[test]
fn every_command_that_an_hsm_audits_declares_its_harm() {
    let mut audited = BTreeSet::new();
    collect_commands(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("../../keys/hsm/src"),
        &mut audited,
    );
    let events = CATALOG.definition("cloudhsm").unwrap().events.iter();
    let commands = events.filter(|(name, _)| name.starts_with("CN_"));
    assert_eq!(
        audited,
        commands.map(|(name, _)| (*name).to_owned()).collect()
    );
}

#[test]
fn the_manual_names_every_kind_of_event() {
    let page =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/operations/notifications.md");
    let page = fs::read_to_string(page).unwrap();
    for declared in CATALOG.declarations() {
        let kind = declared.declaration.kind;
        assert!(page.contains(&format!("`{kind}`")), "{kind}");
    }
}

fn collect_commands(folder: &Path, found: &mut BTreeSet<String>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect_commands(&path, found);
        } else if path.extension().is_some_and(|kind| kind == "rs") {
            let text = fs::read_to_string(path).unwrap();
            found.extend(
                text.split('"')
                    .filter(|word| word.starts_with("CN_"))
                    .map(str::to_owned),
            );
        }
    }
}
