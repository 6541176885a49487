//! Finds the statements whose conditions alone decide whether they match. Explanations use this;
//! decisions never do.

use crate::case::{Case, Word};
use crate::compiled::{CompiledPolicy, Question};
use crate::decision::{At, PolicyType};
use crate::document::Effect;

/// A statement that names the caller, the action and the resource of a case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Applicable {
    /// Its position.
    pub at: At,
    /// Its effect.
    pub effect: Effect,
    /// How closely it names the caller.
    pub word: Word,
}

/// Returns the statements of all policies of `case` that apply to it, ignoring their conditions.
pub fn applicable(case: &Case<'_>) -> Vec<Applicable> {
    let question = Question::of(case);
    let (resource, boundary) = (case.resource_policy.policy(), case.own_boundary());
    let types: [(_, &[&CompiledPolicy]); 5] = [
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
                found.push(Applicable { at, effect, word });
            }
        }
    }
    found
}
