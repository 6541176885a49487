//! Finds the statements whose conditions alone decide whether they match. Explanations use this;
//! decisions never do.

use crate::case::{Case, Word};
use crate::compiled::{CompiledPolicy, PolicyRequest};
use crate::context::Undetermined;
use crate::decision::{At, PolicyType};
use crate::document::Effect;

/// A statement that matches the caller, the action and the resource of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Applicable {
    /// Its location among the policies of the request.
    pub at: At,
    /// Its effect.
    pub effect: Effect,
    /// How directly it names the caller.
    pub word: Word,
}

/// Returns the statements of all policies of `case` that apply to it, ignoring their conditions.
pub fn applicable(case: &Case<'_>) -> Vec<Applicable> {
    select(case, |_, _, _| true)
}

/// Returns the applicable statements that explain a denial without a matching Deny: each Allow
/// whose conditions do not hold, and each statement that tests a value that cannot be determined.
pub fn unmet(case: &Case<'_>) -> Vec<Applicable> {
    select(case, |compiled, found, question| {
        match compiled.statement_matches(found.at.statement, question) {
            Ok(is_match) => !is_match && found.effect == Effect::Allow,
            Err(Undetermined) => true,
        }
    })
}

fn select<'c>(
    case: &Case<'c>,
    is_wanted: impl Fn(&'c CompiledPolicy, &Applicable, &PolicyRequest<'c>) -> bool,
) -> Vec<Applicable> {
    let question = PolicyRequest::of(case);
    let (resource, boundary) = (case.resource_policy.policy(), case.own_boundary());
    let types: [(_, &[&'c CompiledPolicy]); 5] = [
        (PolicyType::Guardrail, case.guardrails),
        (PolicyType::Resource, resource.as_slice()),
        (PolicyType::Identity, case.identity),
        (PolicyType::Boundary, boundary.as_slice()),
        (PolicyType::Session, case.session.unwrap_or_default()),
    ];
    let mut found = Vec::new();
    for (policy_type, policies) in types {
        for (policy, compiled) in policies.iter().enumerate() {
            for (statement, effect, word) in compiled.applicable(&question) {
                let at = At {
                    policy_type,
                    policy,
                    statement,
                };
                let one = Applicable { at, effect, word };
                if is_wanted(compiled, &one, &question) {
                    found.push(one);
                }
            }
        }
    }
    found
}
