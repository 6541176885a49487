//! Finds the policies that let another account, or everybody, do more with a bucket or a backup of
//! an HSM. Those principals are called *outsiders* here. This module compares statements, so it can
//! report access that does not exist, but never misses any.

use std::collections::BTreeSet;

use strongroom_audit::Value;
use strongroom_base::id::AccountId;
use strongroom_policy::{Comparison, Condition, Effect, Grammar, Policy, Principal, Statement};

use super::statements::{may_share_action, principals, unmatched, with_effect};
use super::subject::{Subject, enumerate};
use crate::identity::show;
use crate::unsealed::Core;

/// The name of the event for a resource that was opened to an outsider.
pub const OPENED: &str = "resource_opened";

/// The parameters that hold the policy of a resource.
const DOCUMENTS: [&str; 5] = [
    "assumeRolePolicyDocument",
    "bucketPolicy",
    "policy",
    "policyDocument",
    "resourcePolicy",
];
/// The condition keys that equal the caller's account.
const ACCOUNT_KEYS: [&str; 2] = ["aws:PrincipalAccount", "kms:CallerAccount"];
const EVERYBODY: &str = "everybody";

/// Describes the outsiders to whom the call's policy allows more than the stored `former` one.
pub fn by_policy(subject: &Subject<'_>, former: Option<&str>) -> Option<String> {
    let (former, new) = (
        former.and_then(|text| shown(subject, text)),
        new_policy(subject)?,
    );
    let outsiders = new_outsiders(subject.core, subject.owner(), former.as_ref(), &new);
    outsiders.first()?;
    let outsiders = enumerate(outsiders);
    Some(format!("A policy opens a resource to {outsiders}."))
}

/// Returns whether `policy` lets the service principal `name` act for other accounts than `owner`.
pub fn serves_other_accounts(policy: &Policy, owner: AccountId, name: &str) -> bool {
    with_effect(Some(policy), Effect::Allow).any(|statement| {
        let mut services = principals(statement).iter().filter_map(service);
        services.any(|service| service == name) && !has_own_source(owner, statement)
    })
}

/// Returns the resource or trust policy that the call saves.
pub fn new_policy(subject: &Subject<'_>) -> Option<Policy> {
    let text = match DOCUMENTS.iter().find_map(|name| subject.value(name))? {
        Value::Text(text) => text.clone(),
        json => serde_json::to_string(json).ok()?,
    };
    shown(subject, &text)
}

/// Returns whether the call's policy may allow anybody more than the stored `former` one.
pub fn is_wider(subject: &Subject<'_>, former: &str) -> bool {
    let (former, new, owner) = (shown(subject, former), new_policy(subject), subject.owner());
    let (former, new) = (former.as_ref(), new.as_ref());
    !unmatched(Effect::Allow, new, former, owner).is_empty()
        || !unmatched(Effect::Deny, former, new, owner).is_empty()
}

/// Parses a policy, and replaces the unique IDs of its principals with their ARNs where possible,
/// so that a stored policy can be compared with a submitted one.
pub(super) fn shown(subject: &Subject<'_>, text: &str) -> Option<Policy> {
    let grammar = match subject.record.service.as_str() {
        "iam" => Grammar::Trust,
        _ => Grammar::Key,
    };
    let policy = Policy::parse_stored(text, grammar).ok()?;
    let partition = subject.record.region.partition();
    let shown = subject
        .core
        .and_then(|core| show(&core.records, &policy, partition).ok());
    Some(shown.unwrap_or(policy))
}

/// Returns the outsiders who have a new Allow, or one that a Deny no longer limits.
fn new_outsiders(
    core: Option<&Core>,
    owner: AccountId,
    former: Option<&Policy>,
    new: &Policy,
) -> BTreeSet<String> {
    let mut gains = unmatched(Effect::Allow, Some(new), former, owner);
    for (deny, mut freed) in unmatched(Effect::Deny, former, Some(new), owner) {
        freed.retain(|one| service(one).is_some() || outsider(core, owner, one).is_some());
        let is_freed = |named: &&Principal| freed.iter().any(|one| may_overlap(one, named));
        for allow in with_effect(Some(new), Effect::Allow) {
            if may_share_action(deny, allow) {
                gains.push((allow, principals(allow).iter().filter(is_freed).collect()));
            }
        }
    }
    let mut outsiders = BTreeSet::new();
    for (statement, named) in gains {
        let conditions = &statement.conditions;
        if conditions.iter().any(|one| confines_to(owner, one)) {
            continue;
        }
        if !has_own_source(owner, statement) {
            let services = named.iter().filter_map(|one| service(one));
            outsiders.extend(services.map(|name| format!("other accounts through {name}")));
        }
        for name in named.iter().filter_map(|one| outsider(core, owner, one)) {
            outsiders.insert(match name == EVERYBODY && !conditions.is_empty() {
                true => format!("{name} who meets its conditions"),
                false => name,
            });
        }
    }
    outsiders
}

/// Returns `false` only if no caller can match both principals.
fn may_overlap(one: &Principal, other: &Principal) -> bool {
    match (account_in(one), account_in(other)) {
        (Some(one), Some(other)) => one == other,
        _ => true,
    }
}

fn account_in(principal: &Principal) -> Option<AccountId> {
    match principal {
        Principal::Account { account, .. } | Principal::Identity { account, .. } => Some(*account),
        _ => None,
    }
}

/// Returns the name of `principal` if it is an AWS service principal, which can act for any
/// account.
///
/// Strongroom's disk service cannot do that. Its name does not end in `.amazonaws.com`, so it gives
/// `None`.
fn service(principal: &Principal) -> Option<&str> {
    match principal {
        Principal::Service(name) if name.ends_with(".amazonaws.com") => Some(name),
        _ => None,
    }
}

/// A service principal can act for other accounts, unless a condition limits `aws:SourceAccount` or
/// `aws:SourceArn` to the owner.
fn has_own_source(owner: AccountId, statement: &Statement) -> bool {
    let mut conditions = statement.conditions.iter();
    conditions.any(|condition| has_source(owner, condition))
}

/// Returns whether a service meets `condition` only when it acts for `owner`.
fn has_source(owner: AccountId, condition: &Condition) -> bool {
    use Comparison::{ArnEquals, ArnLike, StringEquals, StringLike};
    let Condition { operator, key, .. } = condition;
    let is_own = |value: &String| match key.to_ascii_lowercase().as_str() {
        "aws:sourceaccount" => value == owner.as_str(),
        "aws:sourcearn" => value.split(':').nth(4) == Some(owner.as_str()),
        _ => false,
    };
    matches!(
        operator.comparison,
        ArnEquals | ArnLike | StringEquals | StringLike
    ) && operator.set.is_none()
        && !operator.if_exists
        && condition.values.iter().all(is_own)
}

fn confines_to(
    owner: AccountId,
    Condition {
        operator,
        key,
        values,
    }: &Condition,
) -> bool {
    matches!(
        operator.comparison,
        Comparison::StringEquals | Comparison::StringLike
    ) && operator.set.is_none()
        && !operator.if_exists
        && ACCOUNT_KEYS
            .iter()
            .any(|known| known.eq_ignore_ascii_case(key))
        && values.iter().all(|value| value == owner.as_str())
}

fn outsider(core: Option<&Core>, owner: AccountId, principal: &Principal) -> Option<String> {
    match principal {
        Principal::Anyone => Some(EVERYBODY.to_owned()),
        Principal::Account { account, .. } | Principal::Identity { account, .. } => {
            (*account != owner).then(|| format!("account {account}"))
        }
        Principal::UniqueId(id) => {
            (core.and_then(|core| account_of(core, id)) != Some(owner)).then(|| id.clone())
        }
        Principal::CanonicalUser(id) => Some(format!("the canonical user {id}")),
        Principal::Service(_) | Principal::Federated(_) => None,
    }
}

/// Returns the account of the user or role with this unique ID. Returns `None` if its record is
/// missing or unreadable, and the principal then counts as an outsider.
fn account_of(core: &Core, id: &str) -> Option<AccountId> {
    core.records.account_of_entity(id.split(':').next()?).ok()?
}

#[cfg(test)]
mod tests;
