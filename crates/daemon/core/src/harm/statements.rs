//! Compares the statements of policies without evaluating a request. A comparison can report a
//! difference that has no effect, but never misses one.

use std::collections::BTreeSet;
use std::iter::repeat;

use strongroom_base::id::AccountId;
use strongroom_policy::{
    Comparison, Condition, Effect, Listed, Policy, Principal, Statement, matches_pattern,
};

/// A statement, and some of its principals.
pub(super) type Part<'p> = (&'p Statement, Vec<&'p Principal>);

/// Returns the statements of `policy` with `effect` that `other` does not fully cover.
///
/// A statement is covered for a principal if a statement of `other` with the same effect matches at
/// least the same requests of that principal. Each result lists only the principals that are not
/// covered.
pub(super) fn unmatched<'p>(
    effect: Effect,
    policy: Option<&'p Policy>,
    other: Option<&Policy>,
    owner: AccountId,
) -> Vec<Part<'p>> {
    let other = other.filter(|other| policy.is_none_or(|policy| read_alike(policy, other)));
    let parts = with_effect(policy, effect).map(|statement| {
        let wider = Vec::from_iter(with_effect(other, effect).filter(|one| covers(one, statement)));
        let is_matched = |principal: &Principal| {
            wider.iter().any(|wide| match &wide.principals {
                Some(Listed::These(all)) => all.iter().any(|one| includes(one, principal, owner)),
                listed => *listed == statement.principals,
            })
        };
        let named = principals(statement).iter();
        (
            statement,
            Vec::from_iter(named.filter(|one| !is_matched(one))),
        )
    });
    parts.filter(|(_, named)| !named.is_empty()).collect()
}

/// Returns false only if the identity-based policies `new` allow every request that `former` allow.
pub fn may_allow_less(former: &[Policy], new: &[Policy]) -> bool {
    let has_uncovered = |effect, some: &[Policy], others: &[Policy]| {
        some.iter().any(|policy| {
            let alike = Vec::from_iter(others.iter().filter(|other| read_alike(policy, other)));
            with_effect(Some(policy), effect).any(|statement| {
                let mut wider = alike
                    .iter()
                    .flat_map(|&other| with_effect(Some(other), effect));
                !wider.any(|wide| covers(wide, statement))
            })
        })
    };
    has_uncovered(Effect::Allow, former, new) || has_uncovered(Effect::Deny, new, former)
}

pub(super) fn with_effect(
    policy: Option<&Policy>,
    effect: Effect,
) -> impl Iterator<Item = &Statement> {
    let statements = policy.into_iter().flat_map(Policy::statements);
    statements.filter(move |statement| statement.effect == effect)
}

/// Returns the principals that `statement` names. A NotPrincipal counts as everybody.
pub(super) fn principals(statement: &Statement) -> &[Principal] {
    match &statement.principals {
        Some(Listed::These(principals)) => principals,
        Some(Listed::AllBut(_)) => &[Principal::Anyone],
        None => &[],
    }
}

/// Returns whether `wide` names every caller that `narrow` names. The account `owner` does not
/// include its own users and roles: naming one of them allows it without an IAM policy, whereas
/// naming the account does not.
fn includes(wide: &Principal, narrow: &Principal, owner: AccountId) -> bool {
    match (wide, narrow) {
        (Principal::Anyone, narrow) => !matches!(narrow, Principal::Federated(_)),
        (Principal::Account { account, .. }, Principal::Identity { account: own, .. }) => {
            account == own && *account != owner
        }
        (Principal::Account { account, .. }, narrow) => narrow.is_account(account),
        _ => wide == narrow,
    }
}

/// Returns false only if no action is in both statements.
pub(super) fn may_share_action(one: &Statement, other: &Statement) -> bool {
    let (Some(Listed::These(some)), Some(Listed::These(others))) = (&one.actions, &other.actions)
    else {
        return true;
    };
    let (some, others) = (lowercase(some), lowercase(others));
    some.iter()
        .any(|one| others.iter().any(|other| may_overlap(one, other)))
}

/// Returns whether the policies can be compared as text. `${…}` is a variable in one version of the
/// language, and literal text in the other.
fn read_alike(one: &Policy, other: &Policy) -> bool {
    let has_variable = |statement: &Statement| {
        let resources = statement.resources.iter().flat_map(Listed::values);
        let values = statement.conditions.iter().flat_map(|one| &one.values);
        resources.chain(values).any(|text| text.contains("${"))
    };
    let mut statements = one.statements().iter().chain(other.statements());
    one.version() == other.version() || !statements.any(has_variable)
}

/// Returns whether `wide` matches every request that `narrow` matches, whoever calls.
fn covers(wide: &Statement, narrow: &Statement) -> bool {
    let actions = |statement: &Statement| match statement.actions.as_ref()? {
        Listed::These(patterns) => Some(Listed::These(lowercase(patterns))),
        Listed::AllBut(patterns) => Some(Listed::AllBut(lowercase(patterns))),
    };
    let is_implied = |weak: &Condition| narrow.conditions.iter().any(|one| implies(one, weak));
    wide.conditions.iter().all(is_implied)
        && RESOURCES.list_all(wide.resources.as_ref(), narrow.resources.as_ref())
        && ACTIONS.list_all(actions(wide).as_ref(), actions(narrow).as_ref())
}

fn implies(strong: &Condition, weak: &Condition) -> bool {
    let [strong_values, weak_values] = [strong, weak].map(|one| BTreeSet::from_iter(&one.values));
    strong.operator == weak.operator
        && strong.key == weak.key
        && match strong.operator.comparison {
            Comparison::StringEquals | Comparison::StringLike => {
                strong_values.is_subset(&weak_values)
            }
            _ => strong_values == weak_values,
        }
}

/// Compares two patterns of an Action or Resource element. In doubt, `includes` returns false and
/// `may_overlap` returns true, so that a statement counts as not covered.
struct Patterns {
    includes: fn(wide: &str, narrow: &str) -> bool,
    may_overlap: fn(&str, &str) -> bool,
}

const ACTIONS: Patterns = Patterns {
    // `narrow` is matched as plain text. A `?` in `wide` would then match a `*` in `narrow`,
    // although the `*` covers more, so patterns with `?` must be equal.
    includes: |wide, narrow| wide == narrow || !wide.contains('?') && matches_pattern(wide, narrow),
    may_overlap,
};

const RESOURCES: Patterns = Patterns {
    includes: includes_resource,
    may_overlap: |_, _| true,
};

impl Patterns {
    fn list_all(&self, wide: Option<&Listed<String>>, narrow: Option<&Listed<String>>) -> bool {
        let is_within = |some: &[String], all: &[String]| {
            some.iter()
                .all(|one| all.iter().any(|wide| (self.includes)(wide, one)))
        };
        match (wide, narrow) {
            (Some(Listed::These(all)), Some(Listed::These(some))) => is_within(some, all),
            (Some(Listed::AllBut(few)), Some(Listed::AllBut(many))) => is_within(few, many),
            (Some(Listed::These(all)), Some(Listed::AllBut(_))) => all.iter().any(|one| one == "*"),
            (Some(Listed::AllBut(excluded)), Some(Listed::These(some))) => !excluded
                .iter()
                .any(|one| some.iter().any(|other| (self.may_overlap)(one, other))),
            (wide, narrow) => wide.is_none() && narrow.is_none(),
        }
    }
}

/// Returns whether the pattern `wide` matches every ARN that `narrow` matches. A wildcard matches
/// only within one of an ARN's six parts. Only a `*` at the end of a part is interpreted; parts
/// with other wildcards must be equal.
fn includes_resource(wide: &str, narrow: &str) -> bool {
    let includes_part = |(wide, narrow): (&str, &str)| {
        let prefix = wide.strip_suffix('*');
        let prefix = prefix.filter(|prefix| !prefix.contains(['*', '?', '$']));
        wide == narrow || prefix.is_some_and(|prefix| narrow.starts_with(prefix))
    };
    // The parts that an incomplete ARN lacks are `*`.
    let parts = |arn| str::splitn(arn, 6, ':').chain(repeat("*")).take(6);
    parts(wide).zip(parts(narrow)).all(includes_part)
}

fn may_overlap(one: &str, other: &str) -> bool {
    let start = |pattern: &str| pattern.find(['*', '?', '$']);
    match (start(one), start(other)) {
        (None, None) => one == other,
        // Every match of a pattern begins with the text before its first wildcard. So the patterns
        // can overlap only if they agree up to the earlier wildcard.
        (first, second) => {
            let length = first.into_iter().chain(second).min().unwrap_or_default();
            one.get(..length) == other.get(..length)
        }
    }
}

fn lowercase(patterns: &[String]) -> Vec<String> {
    patterns
        .iter()
        .map(|one| one.to_ascii_lowercase())
        .collect()
}

#[cfg(test)]
mod tests;
