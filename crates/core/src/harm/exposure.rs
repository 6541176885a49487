//! Finds the policies and grants that open a resource to another account or to everybody. It reads
//! only their Allow statements, and so can report too much but not too little.

use std::collections::BTreeSet;

use strongroom_audit::Value;
use strongroom_base::id::AccountId;
use strongroom_policy::{
    Comparison, Condition, Effect, Grammar, Listed, Policy, Principal, Statement, public_trust,
};

use super::subject::Subject;
use crate::identity::show;
use crate::kms::Kms;

/// The kind of these events.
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
const OUTSIDERS_SHOWN_MAX: usize = 5;

/// Describes whom the policy of the call lets in, unless all are of the resource's account, or it
/// allows no more than the `former` document.
pub fn by_policy(subject: &Subject<'_>, former: Option<&str>) -> Option<String> {
    if allows_nothing_new(subject, former) {
        return None;
    }
    let outsiders = match new_policy(subject) {
        Some(policy) => of_policy(subject.kms, subject.owner(), &policy),
        // It was too large for the record.
        None => ["principals that could not be checked".to_owned()].into(),
    };
    sentence("A policy", &outsiders)
}

/// As [`by_policy`], for a grant to `grantee`.
pub fn by_grant(subject: &Subject<'_>, grantee: &str) -> Option<String> {
    let grantee = Principal::parse("AWS", grantee)?;
    let outsider = outsider(subject.kms, subject.owner(), &grantee);
    sentence("A grant", &BTreeSet::from_iter(outsider))
}

/// Returns the resource or trust policy that the call saves.
pub fn new_policy(subject: &Subject<'_>) -> Option<Policy> {
    let text = match DOCUMENTS.iter().find_map(|name| subject.value(name))? {
        Value::Text(text) => text.clone(),
        json => serde_json::to_string(json).ok()?,
    };
    Policy::parse_kept(&text, grammar(subject)).ok()
}

/// Returns whether the call's policy has no Allow statement that the `former` document lacks, and
/// all of its Deny statements. Deployments save the same policy again and again.
pub fn allows_nothing_new(subject: &Subject<'_>, former: Option<&str>) -> bool {
    let compare = || {
        let stored = Policy::parse_kept(former?, grammar(subject)).ok()?;
        let partition = subject.record.region.partition();
        let former = comparable(&show(&subject.kms?.records, &stored, partition).ok()?);
        let new = comparable(&new_policy(subject)?);
        let is_within = |effect, some: &[Statement], all: &[Statement]| {
            some.iter()
                .all(|statement| statement.effect != effect || all.contains(statement))
        };
        Some(is_within(Effect::Allow, &new, &former) && is_within(Effect::Deny, &former, &new))
    };
    compare().unwrap_or(false)
}

/// Returns the statements without their IDs, and with one spelling for each account.
fn comparable(policy: &Policy) -> Vec<Statement> {
    let mut statements = policy.statements().to_vec();
    for statement in &mut statements {
        statement.sid = None;
        if let Some(Listed::These(principals) | Listed::AllBut(principals)) =
            &mut statement.principals
        {
            for principal in principals {
                if let Principal::Account { partition, .. } = principal {
                    *partition = None;
                }
            }
        }
    }
    statements
}

fn grammar(subject: &Subject<'_>) -> Grammar {
    match subject.record.service.as_str() {
        "iam" => Grammar::Trust,
        _ => Grammar::Key,
    }
}

fn sentence(means: &str, outsiders: &BTreeSet<String>) -> Option<String> {
    outsiders.first()?;
    let shown = outsiders.iter().take(OUTSIDERS_SHOWN_MAX);
    let mut names = Vec::from_iter(shown.map(String::as_str));
    names.extend((outsiders.len() > OUTSIDERS_SHOWN_MAX).then_some("others"));
    Some(format!("{means} opens a resource to {}.", names.join(", ")))
}

fn of_policy(kms: Option<&Kms>, owner: AccountId, policy: &Policy) -> BTreeSet<String> {
    let mut outsiders = BTreeSet::new();
    for statement in policy.statements() {
        let conditions = &statement.conditions;
        if statement.effect == Effect::Deny || conditions.iter().any(|it| confines_to(owner, it)) {
            continue;
        }
        let principals = match &statement.principals {
            Some(Listed::These(principals)) => principals.as_slice(),
            Some(Listed::AllBut(_)) => &[Principal::Anyone],
            None => &[],
        };
        for name in principals
            .iter()
            .filter_map(|principal| outsider(kms, owner, principal))
        {
            outsiders.insert(match name == EVERYBODY && !conditions.is_empty() {
                true => format!("{name} who meets its conditions"),
                false => name,
            });
        }
    }
    outsiders.extend(
        public_trust(policy).map(|_| "every user of a shared identity provider".to_owned()),
    );
    outsiders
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

fn outsider(kms: Option<&Kms>, owner: AccountId, principal: &Principal) -> Option<String> {
    match principal {
        Principal::Anyone => Some(EVERYBODY.to_owned()),
        Principal::Account { account, .. } | Principal::Identity { account, .. } => {
            (*account != owner).then(|| format!("account {account}"))
        }
        Principal::UniqueId(id) => {
            (kms.and_then(|kms| account_of(kms, id)) != Some(owner)).then(|| id.clone())
        }
        Principal::CanonicalUser(id) => Some(format!("the canonical user {id}")),
        Principal::Service(_) | Principal::Federated(_) => None,
    }
}

/// A record that cannot be read leaves the principal an outsider.
fn account_of(kms: &Kms, id: &str) -> Option<AccountId> {
    let id = id.split(':').next()?;
    match kms.records.user_with_id(id).ok()? {
        Some(user) => Some(user.record.entity.account),
        None => Some(kms.records.role_with_id(id).ok()??.record.entity.account),
    }
}

#[cfg(test)]
mod tests;
