//! Compares the same request under two sets of policies. Reports use this; decisions never do.

use crate::case::{Case, Word};
use crate::clause::Clause;
use crate::compiled::{CompiledPolicy, PolicyRequest};
use crate::decide::{is_always_allowed, is_possibly_allowed};
use crate::decision::PolicyType;
use crate::document::Effect;

/// A statement that matches for some values of the undetermined condition keys.
struct Term<'c> {
    policy_type: PolicyType,
    word: Word,
    clauses: &'c [Clause],
}

/// Returns whether the policies of `after` may allow more than those of `before`. They do if, for
/// some values of the undetermined condition keys, `after` is allowed and `before` is denied. In
/// doubt it returns true.
pub fn allows_more(before: &Case<'_>, after: &Case<'_>) -> bool {
    if !is_possibly_allowed(after) || is_always_allowed(before) {
        return false;
    }
    if !is_possibly_allowed(before) || before.boundary.is_some() && after.boundary.is_none() {
        return true;
    }
    // The result depends on conditions. Assume that a caller can satisfy any new condition.
    let [old_allows, old_denies] = [Effect::Allow, Effect::Deny].map(|one| terms(before, one));
    let [new_allows, new_denies] = [Effect::Allow, Effect::Deny].map(|one| terms(after, one));
    let is_new = |new: &Term<'_>| {
        let is_first_limit = new.policy_type == PolicyType::Boundary && before.boundary.is_none();
        !is_first_limit
            && !old_allows.iter().any(|old| {
                old.policy_type == new.policy_type && old.word >= new.word && old.includes(new)
            })
    };
    let is_lifted = |old: &Term<'_>| !new_denies.iter().any(|new| new.includes(old));
    new_allows.iter().any(is_new) || old_denies.iter().any(is_lifted)
}

impl Term<'_> {
    /// Returns whether all conditions of this statement are also conditions of `other`, so that it
    /// matches whenever `other` does.
    fn includes(&self, other: &Term<'_>) -> bool {
        let mut clauses = self.clauses.iter();
        clauses.all(|clause| other.clauses.contains(clause))
    }
}

fn terms<'c>(case: &Case<'c>, effect: Effect) -> Vec<Term<'c>> {
    let mut question = PolicyRequest::of(case);
    question.favoured = Some(effect);
    let (resource, boundary) = (case.resource_policy.policy(), case.own_boundary());
    let types: [(_, &[&'c CompiledPolicy]); 5] = [
        (PolicyType::Guardrail, case.guardrails),
        (PolicyType::Resource, resource.as_slice()),
        (PolicyType::Identity, case.identity),
        (PolicyType::Boundary, boundary.as_slice()),
        (PolicyType::Session, case.session.unwrap_or_default()),
    ];
    let mut terms = Vec::new();
    for (policy_type, policies) in types {
        for policy in policies {
            let found = policy.matching_clauses(effect, &question).into_iter();
            terms.extend(found.map(|(word, clauses)| Term {
                policy_type,
                word,
                clauses,
            }));
        }
    }
    terms
}

#[cfg(test)]
mod tests;
