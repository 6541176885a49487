use strongroom_core::operation::ResourceKind;

use super::Actions;

#[test]
fn every_operation_that_uses_or_changes_a_key_is_reported() {
    let rows = crate::DEFINITION.tables.iter().copied().flatten();
    for op in rows.map(|row| &row.op) {
        let is_read = ["Describe", "Get", "List"]
            .iter()
            .any(|verb| op.name.starts_with(verb));
        if is_read || matches!(op.resource, ResourceKind::Account | ResourceKind::Grant) {
            continue;
        }
        let action = Actions::ALL.filter(|action| action == op.actions[0]);
        assert!(!action.is_empty(), "{}", op.name);
        let is_shared = action.intersects(Actions::USE | Actions::GRANTS);
        assert_eq!(
            is_shared,
            op.resource.reaches_other_accounts(),
            "{}",
            op.name
        );
    }
}
