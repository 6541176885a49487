//! Says why a principal may or may not do something, by the code that decides on requests. The
//! answers quote policies, so only operators and callers with a permission of their own get them.

mod asked;
mod dependence;
mod hidden;
mod named;
mod near_miss;
mod repeated;
mod weighed;

use strongroom_aws::error::Refusal;
use strongroom_core::access::authorize::Requester;
use strongroom_core::access::grants;
use strongroom_core::failure::Failure;
use strongroom_core::identity::Identity;
use strongroom_core::storage::records::{GrantId, KeyState};
use strongroom_core::unsealed::Core;
use strongroom_policy::{Decision, Denial, Outcome, PolicyType, Word};
use strongroom_service_ssm::hiding::BY_PATH;

use dependence::{Dependence, SessionGrants};
use weighed::Weighed;

pub(super) use asked::{
    Finding, PAIR_PREFIXES, Posed, Resource, bucket_of, caller_with_id, session,
};

pub use named::resolve_name;
pub(super) use repeated::{Repeated, current_resource, repeat};
pub use strongroom_aws::strongroom::explanation::{
    ExplainQuestion, Explanation, MatchedStatement, PolicyWeighed,
};

/// Why there is no explanation.
#[derive(Debug)]
pub enum Unexplained {
    /// The question cannot be answered; for the operator.
    Question(String),
    /// The resource cannot be resolved; a real call would fail with this error.
    Refused(Refusal),
    /// The records could not be read.
    Failed(Failure),
}

impl From<Failure> for Unexplained {
    fn from(failure: Failure) -> Self {
        match failure {
            // What resolves keys answers as clients are answered.
            Failure::Refused(refusal) => Self::Refused(refusal),
            other => Self::Failed(other),
        }
    }
}

/// The most values of condition keys in a question.
pub(crate) const CONTEXT_VALUES_MAX: usize = 256;

/// Answers `question` as things are now. Nothing is changed, and no key is made.
pub fn explain(core: &Core, question: &ExplainQuestion) -> Result<Explanation, Unexplained> {
    let answer = Explainer::default().explain(core, question);
    answer.map(|(explanation, _)| explanation)
}

/// Answers the questions of one request, and shares work between them.
#[derive(Default)]
pub(super) struct Explainer(SessionGrants);

impl Explainer {
    /// As [`explain`]. Also returns the resource that was evaluated.
    pub(super) fn explain(
        &mut self,
        core: &Core,
        question: &ExplainQuestion,
    ) -> Result<(Explanation, Resource), Unexplained> {
        let posed = Posed::new(core, question)?;
        let mut explanation = self.evaluate(core, &posed)?;
        // A path has no key.
        if explanation.allowed && posed.action != BY_PATH {
            self.add_key(core, question, &posed, &mut explanation)?;
        }
        Ok((explanation, posed.resource))
    }

    /// Denies a call on a secret or parameter whose key the principal may not use.
    fn add_key(
        &mut self,
        core: &Core,
        question: &ExplainQuestion,
        posed: &Posed,
        explanation: &mut Explanation,
    ) -> Result<(), Unexplained> {
        let need = posed.resource.key_need(core, &posed.action)?;
        let Some(need) = need.filter(|need| !need.is_key_chosen) else {
            return Ok(());
        };
        let mut denial = None;
        for (key, nested) in posed.on_keys(core, &need, &question.context)? {
            let on_key = self.evaluate(core, &nested)?;
            let is_own = key.name.account == posed.caller.account;
            if on_key.allowed {
                if is_own && key.state() != KeyState::Enabled {
                    explanation.notes.push(format!(
                        "its key {} is {:?}, so the call may still fail",
                        key.arn,
                        key.state()
                    ));
                }
                return Ok(());
            }
            denial = Some((on_key, is_own));
        }
        let Some((on_key, is_own)) = denial else {
            return Ok(());
        };
        let (action, key) = (&on_key.action, &on_key.resource);
        let reason = format!("the action itself is allowed, but its value needs {action} on {key}");
        deny(explanation, "implicit-deny", &reason);
        if is_own {
            explanation.reason += &format!(", and {}", on_key.reason);
            (explanation.decision, explanation.missing) = (on_key.decision, on_key.missing);
            // The permission to read the secret's policy does not cover that of its key.
            let statements = on_key.statements.into_iter();
            explanation.statements.extend(
                statements.filter(|statement| statement.policy_type != PolicyType::Resource.id()),
            );
            explanation
                .keys_without_value
                .extend(on_key.keys_without_value);
            for note in on_key.notes {
                if !explanation.notes.contains(&note) {
                    explanation.notes.push(note);
                }
            }
        }
        Ok(())
    }

    fn evaluate(&mut self, core: &Core, posed: &Posed) -> Result<Explanation, Unexplained> {
        let requester = posed.requester(core)?;
        let weighed = Weighed::of(&requester, &posed.resource)?;
        let (decision, grant) = posed.decide(&requester)?;
        let dependence = Dependence::of((posed, &requester), (&decision, &weighed), &mut self.0)?;
        let mut notes = posed.notes(core, &dependence.keys);
        notes.extend(dependence.notes(&posed.action));
        if let Outcome::Denied(Denial::Missing(missing)) = decision.outcome {
            notes.extend(weighed.near_misses(core, posed, missing)?);
        }
        let mut explanation = Explanation {
            allowed: decision.is_allowed(),
            decision: name_of(&decision).to_owned(),
            principal: requester.caller.arn.clone(),
            action: posed.action.clone(),
            resource: posed.resource.arn().to_owned(),
            reason: reason(&decision, grant.as_ref(), &requester),
            missing: missing(&decision).map(str::to_owned),
            grant: (grant.as_ref().filter(|_| decision.is_allowed())).map(grants::id_text),
            related_grants: (dependence.grants.iter().map(|(id, _)| grants::id_text(id))).collect(),
            statements: weighed.statements(&decision)?,
            message: posed.message(&requester, &decision),
            policies: weighed.listed(),
            keys_without_value: dependence.keys.into_iter().collect(),
            notes,
        };
        hidden::add(posed, &requester, &weighed, &mut explanation)?;
        if !posed.is_in_reach(core) {
            out_of_reach(&mut explanation, posed, &requester);
        }
        if requester.policies.own.boundary.is_some() {
            note_not_principal(&mut explanation);
        }
        Ok(explanation)
    }
}

/// IAM User Guide, "NotPrincipal": who reads the statement that denies may find the principal among those that
/// it seems to spare.
fn note_not_principal(explanation: &mut Explanation) {
    let mut statements = explanation.statements.iter();
    if statements.any(|one| one.text.contains("\"NotPrincipal\"")) {
        let text = "a Deny with NotPrincipal denies every principal that has a permissions boundary, \
                        even those that it lists";
        explanation.notes.push(text.to_owned());
    }
}

/// KMS Developer Guide, "Allowing users in other accounts to use a KMS key": whatever policies say, other
/// operations do not reach there.
fn out_of_reach(explanation: &mut Explanation, posed: &Posed, requester: &Requester<'_>) {
    let reason = "this action cannot be used on keys of other accounts";
    deny(explanation, "implicit-deny", reason);
    explanation.missing = None;
    explanation.grant = None;
    explanation.message = Some(posed.unseen(requester));
}

/// Overrules the decision, and drops the statements that made it.
fn deny(explanation: &mut Explanation, decision: &str, reason: &str) {
    explanation.allowed = false;
    (explanation.decision, explanation.reason) = (decision.to_owned(), reason.to_owned());
    explanation.statements.clear();
}

fn name_of(decision: &Decision) -> &'static str {
    match decision.outcome {
        Outcome::Allowed => "allowed",
        Outcome::Denied(Denial::Explicit(_)) => "explicit-deny",
        Outcome::Denied(Denial::Missing(_) | Denial::Undetermined) => "implicit-deny",
    }
}

fn missing(decision: &Decision) -> Option<&'static str> {
    match decision.outcome {
        Outcome::Denied(Denial::Missing(policy_type)) => Some(policy_type.id()),
        _ => None,
    }
}

fn reason(decision: &Decision, grant: Option<&GrantId>, requester: &Requester<'_>) -> String {
    match (&decision.outcome, grant) {
        (Outcome::Denied(denial), _) => denial.to_string(),
        (Outcome::Allowed, Some(grant)) => {
            format!("the grant {} on the key allows it", grants::id_text(grant))
        }
        (Outcome::Allowed, None) => allowed_because(decision, requester).to_owned(),
    }
}

fn allowed_because(decision: &Decision, requester: &Requester<'_>) -> &'static str {
    let matched = &decision.matched;
    match (matched.word, matched.identity.is_some()) {
        (Some(Word::Direct), false) => "the resource-based policy allows this principal",
        (Some(Word::Direct), true) => {
            "the resource-based policy and an identity-based policy both allow it"
        }
        (Some(Word::Role), false) => {
            "the resource-based policy allows the role, within its boundary and session policies"
        }
        (Some(Word::Role), true) => {
            "the resource-based policy and an identity-based policy both allow the role"
        }
        (Some(Word::Account), true) => {
            "the resource-based policy delegates to the account, and an identity-based policy allows it"
        }
        (Some(Word::Account), false) => {
            "the resource-based policy delegates to the account, and this is its root user"
        }
        (None, true) => "an identity-based policy allows it",
        (None, false) if matches!(requester.caller.identity, Identity::Root) => {
            "this is the root user of the account"
        }
        (None, false) => "no policy restricts it",
    }
}

#[cfg(test)]
mod tests;
