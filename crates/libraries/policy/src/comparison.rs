//! Compares the same request under two sets of policies. Reports use this; decisions never do.

use crate::case::{Case, Word};
use crate::clause::Clause;
use crate::compiled::{CompiledPolicy, PolicyRequest};
use crate::decide::{is_always_allowed, is_possibly_allowed};
use crate::decision::PolicyType;
use crate::document::Effect;

/// The conditions on which a request depends, because their keys are undetermined.
pub struct OpenConditions {
    has_boundary: bool,
    has_guardrail: bool,
    allows: Vec<Term>,
    denies: Vec<Term>,
}

/// A statement that matches for some values of the undetermined condition keys.
struct Term {
    policy_type: PolicyType,
    word: Word,
    /// Its conditions on those keys.
    clauses: Vec<Clause>,
}

/// Returns whether the policies of `after` may allow more than those of `before`. They do if, for
/// some values of the undetermined condition keys, `after` is allowed and `before` is denied. In
/// doubt it returns true.
pub fn allows_more(before: &Case<'_>, after: &Case<'_>) -> bool {
    is_possibly_allowed(after)
        && !is_always_allowed(before)
        && (!is_possibly_allowed(before)
            || OpenConditions::of(after).allow_more_than(&OpenConditions::of(before)))
}

impl OpenConditions {
    /// Returns the conditions of `case`, which must be allowed for some values of their keys.
    pub fn of(case: &Case<'_>) -> Self {
        let mut allows = terms(case, Effect::Allow);
        let is_of_guardrail = |term: &Term| term.policy_type == PolicyType::Guardrail;
        // A guardrail that allows the request without conditions limits it only by its denials.
        let is_unconditional = |term: &Term| is_of_guardrail(term) && term.clauses.is_empty();
        if case.guardrails.len() == 1 && allows.iter().any(is_unconditional) {
            allows.retain(|term| !is_of_guardrail(term));
        }
        Self {
            has_boundary: case.boundary.is_some(),
            has_guardrail: allows.iter().any(is_of_guardrail),
            allows,
            denies: terms(case, Effect::Deny),
        }
    }

    /// Returns false only if `other` allows every request that these conditions allow.
    pub fn allow_more_than(&self, other: &Self) -> bool {
        let is_new = |new: &Term| {
            let is_first_limit = new.policy_type == PolicyType::Boundary && !other.has_boundary
                || new.policy_type == PolicyType::Guardrail && !other.has_guardrail;
            !is_first_limit
                && !other.allows.iter().any(|old| {
                    old.policy_type == new.policy_type && old.word >= new.word && old.includes(new)
                })
        };
        let is_lifted = |old: &Term| !self.denies.iter().any(|new| new.includes(old));
        other.has_boundary && !self.has_boundary
            || other.has_guardrail && !self.has_guardrail
            || self.allows.iter().any(is_new)
            || other.denies.iter().any(is_lifted)
    }
}

impl Term {
    /// Returns whether the conditions of `other` imply those of this statement, so that it matches
    /// whenever `other` does.
    fn includes(&self, other: &Self) -> bool {
        let mut clauses = self.clauses.iter();
        clauses.all(|weak| other.clauses.iter().any(|strong| strong.implies(weak)))
    }
}

fn terms<'c>(case: &Case<'c>, effect: Effect) -> Vec<Term> {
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
            let found = policy.open_clauses(effect, &question).into_iter();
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
