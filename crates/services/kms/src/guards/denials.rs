//! Recognizes the one change of a protected key's policy that needs no approval: adding a Deny of
//! the key's use. A Deny of anything else could keep everybody from ever managing the key again.

use strongroom_core::access::authorize::documents::key_policy_document;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::identity::show;
use strongroom_core::operation::AuditClass;
use strongroom_core::storage::key::Key;
use strongroom_core::unsealed::Core;
use strongroom_policy::{
    Effect, Grammar, Listed, Policy, Statement, matches_pattern, without_deleted_principals,
};

use crate::OPERATIONS;

/// Returns whether `document`, a new policy in its stored form, differs from the policy of `key`
/// only by denying more of the key's use.
pub(super) fn are_all_that_is_added(
    core: &Core,
    key: &Key,
    document: &str,
) -> Result<bool, Failure> {
    let new = Policy::parse_stored(document, Grammar::Key).map_err(|_| Unreadable)?;
    let new = show(&core.records, &new, key.name.region.partition())?;
    // A policy that names a deleted principal cannot be stored again, so the new policy has to omit
    // such principals. Remove them from the old policy too before comparing.
    let old = key_policy_document(core, key)?;
    let old = without_deleted_principals(old.parse().map_err(|_| Unreadable)?);
    let Ok(old) = Policy::parse_stored(&old.to_string(), Grammar::Key) else {
        // The old policy had no statement for a principal that still exists.
        return Ok(false);
    };
    let (before, after) = (old.statements(), new.statements());
    let is_kept = |statement| after.iter().any(|one| replaces(one, statement));
    let is_harmless = |statement| before.contains(statement) || denies_only_use(statement);
    Ok((old.version(), old.id()) == (new.version(), new.id())
        && before.iter().all(is_kept)
        && after.iter().all(is_harmless))
}

/// Returns whether `new` equals `old`, or is the Deny `old` without its conditions, which only
/// denies more. The replacement of a compromised key makes that change.
fn replaces(new: &Statement, old: &Statement) -> bool {
    let unconditional = || Statement {
        conditions: Vec::new(),
        ..old.clone()
    };
    new == old || old.effect == Effect::Deny && *new == unconditional()
}

fn denies_only_use(statement: &Statement) -> bool {
    let Some(Listed::These(patterns)) = &statement.actions else {
        return false;
    };
    let rows = OPERATIONS.iter();
    let management = rows.filter(|row| row.op.audit != AuditClass::Cryptographic);
    let mut actions = management.flat_map(|row| row.op.actions);
    let is_denied = |action: &&str| {
        let action = action.to_ascii_lowercase();
        let mut patterns = patterns.iter();
        patterns.any(|pattern| matches_pattern(&pattern.to_ascii_lowercase(), &action))
    };
    statement.effect == Effect::Deny && !actions.any(is_denied)
}
