//! Decides whether a request is allowed (docs/design/authorization.md, "Policy evaluation"). The
//! steps below have the numbers of that section. Any error during evaluation denies the request.

use crate::case::{CallerKind, Case, GrantMatch, ResourcePolicy, Word};
use crate::compiled::{CompiledPolicy, PolicyRequest};
use crate::context::Undetermined;
use crate::decision::{At, Decision, Denial, Matched, Outcome, PolicyType};
use crate::document::Effect;

/// Evaluates `case`. The function is pure: the same case always yields the same decision.
pub fn decide(case: &Case<'_>) -> Decision {
    let weighing = Evaluation {
        case,
        question: PolicyRequest::of(case),
    };
    match weighing.decide() {
        Ok(matched) => Decision {
            outcome: Outcome::Allowed,
            matched,
        },
        Err(denial) => Decision {
            outcome: Outcome::Denied(denial),
            matched: Matched::default(),
        },
    }
}

/// Returns false only if `case` is denied for all values of its undetermined condition keys. This
/// is an upper bound for reports, and must never authorize a request.
pub fn is_possibly_allowed(case: &Case<'_>) -> bool {
    is_allowed_favouring(Effect::Allow, case)
}

/// Returns true only if `case` is allowed for all values of its undetermined condition keys.
pub fn is_always_allowed(case: &Case<'_>) -> bool {
    is_allowed_favouring(Effect::Deny, case)
}

// INVARIANT: an additional matching Allow never turns a decision into a denial, and an additional
// matching Deny never turns it into an allow. Assuming that the undetermined statements of one
// effect match, and the others do not, therefore gives the most or the least permissive result.
fn is_allowed_favouring(effect: Effect, case: &Case<'_>) -> bool {
    let mut question = PolicyRequest::of(case);
    question.favoured = Some(effect);
    Evaluation { case, question }.decide().is_ok()
}

struct Evaluation<'c> {
    case: &'c Case<'c>,
    question: PolicyRequest<'c>,
}

impl<'c> Evaluation<'c> {
    fn decide(&self) -> Result<Matched, Denial> {
        if let Some(at) = self.explicit_deny()? {
            return Err(Denial::Explicit(at));
        }
        let guardrail = self.guardrails()?;
        let matched = match self.combine() {
            Err(Denial::Missing(missing)) => self.grants(missing)?,
            decided => decided?,
        };
        Ok(Matched {
            guardrail,
            ..matched
        })
    }

    /// Step 1: finds the first matching Deny in any policy.
    fn explicit_deny(&self) -> Result<Option<At>, Undetermined> {
        let case = self.case;
        let boundary = case.boundary.as_slice();
        let resource = case.resource_policy.policy();
        for (policy_type, policies) in [
            (PolicyType::Guardrail, self.own_policies(case.guardrails)),
            (PolicyType::Resource, resource.as_slice()),
            (PolicyType::Identity, self.own_policies(case.identity)),
            (PolicyType::Boundary, self.own_policies(boundary)),
            (
                PolicyType::Session,
                self.own_policies(case.session.unwrap_or_default()),
            ),
        ] {
            let found = self.first(Effect::Deny, policy_type, policies)?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Returns `policies`, or none if the caller is a service or a web identity. Such callers have
    /// no policies of their own.
    fn own_policies<'p>(&self, policies: &'p [&'p CompiledPolicy]) -> &'p [&'p CompiledPolicy] {
        if self.case.caller.kind.is_outside_accounts() {
            return &[];
        }
        policies
    }

    /// Step 2: every guardrail must allow the request. Returns the last guardrail's matching Allow.
    fn guardrails(&self) -> Result<Option<At>, Denial> {
        if self.case.caller.kind.is_outside_accounts() {
            return Ok(None);
        }
        let mut last = None;
        for (policy, compiled) in self.case.guardrails.iter().enumerate() {
            let policy_type = PolicyType::Guardrail;
            let statement = compiled.first_matching(Effect::Allow, &self.question)?;
            let statement = statement.ok_or(Denial::Missing(policy_type))?;
            last = Some(At {
                policy_type,
                policy,
                statement,
            });
        }
        Ok(last)
    }

    /// Steps 3 and 4: combines the resource policy with the caller's own policies.
    fn combine(&self) -> Result<Matched, Denial> {
        let Some(policy) = self.case.resource_policy.policy() else {
            return self.without_resource_policy();
        };
        let Some((word, statement)) = policy.word(&self.question)? else {
            return self.unnamed();
        };
        let path = self.path(word)?;
        let beside = matches!(self.case.resource_policy, ResourcePolicy::Beside(_));
        if beside && path == Path::IdentityAndLimits && self.is_same_account() {
            return self.own();
        }
        let policy_type = PolicyType::Resource;
        let resource = Some(At {
            policy_type,
            policy: 0,
            statement,
        });
        Ok(Matched {
            resource,
            word: Some(word),
            ..self.follow(path)?
        })
    }

    fn without_resource_policy(&self) -> Result<Matched, Denial> {
        if self.is_same_account() {
            return self.own();
        }
        Err(Denial::Missing(PolicyType::Resource))
    }

    /// Decides a request for which the resource policy has no matching Allow.
    fn unnamed(&self) -> Result<Matched, Denial> {
        match self.case.resource_policy {
            ResourcePolicy::Beside(_) => self.without_resource_policy(),
            ResourcePolicy::Sole(_) | ResourcePolicy::None => {
                Err(Denial::Missing(PolicyType::Resource))
            }
        }
    }

    /// Returns which of the caller's policies must also allow the request, given how directly the
    /// resource policy names the caller.
    fn path(&self, word: Word) -> Result<Path, Denial> {
        if self.case.caller.kind.is_outside_accounts() {
            return match word {
                Word::Direct => Ok(Path::Unconditional),
                Word::Role | Word::Account => Err(Denial::Missing(PolicyType::Resource)),
            };
        }
        if self.is_same_account() {
            Ok(Path::at_home(word))
        } else {
            Ok(Path::IdentityAndLimits)
        }
    }

    /// Step 5: tries the grants. `missing` is the policy type that lacked an Allow in step 4.
    fn grants(&self, missing: PolicyType) -> Result<Matched, Denial> {
        let mut reason = missing;
        for (index, grant) in self.case.grants.iter().enumerate() {
            match self.follow(self.grant_path(grant)) {
                Err(Denial::Missing(missing)) => reason = missing,
                decided => {
                    return Ok(Matched {
                        grant: Some(index),
                        ..decided?
                    });
                }
            }
        }
        Err(Denial::Missing(reason))
    }

    fn grant_path(&self, grant: &GrantMatch) -> Path {
        let outside = self.case.caller.kind.is_outside_accounts();
        let own_issuer = grant.issuer == self.case.caller.account;
        if outside || self.is_same_account() || own_issuer {
            Path::at_home(grant.speaks)
        } else {
            Path::IdentityAndLimits
        }
    }

    fn follow(&self, path: Path) -> Result<Matched, Denial> {
        match path {
            Path::Unconditional => Ok(Matched::default()),
            Path::Limits => self.limits(),
            Path::IdentityAndLimits => self.own(),
        }
    }

    fn own(&self) -> Result<Matched, Denial> {
        let identity = self.identity()?;
        Ok(Matched {
            identity,
            ..self.limits()?
        })
    }

    fn limits(&self) -> Result<Matched, Denial> {
        let boundary = match &self.case.boundary {
            Some(boundary) => Some(self.allow(PolicyType::Boundary, &[boundary])?),
            None => None,
        };
        let session = match self.case.session {
            Some(policies) => Some(self.allow(PolicyType::Session, policies)?),
            None => None,
        };
        Ok(Matched {
            boundary,
            session,
            ..Matched::default()
        })
    }

    fn identity(&self) -> Result<Option<At>, Denial> {
        match self.case.caller.kind {
            CallerKind::Root => Ok(None),
            CallerKind::Service { .. } | CallerKind::WebIdentity { .. } => {
                Err(Denial::Missing(PolicyType::Resource))
            }
            CallerKind::User { .. }
            | CallerKind::RoleSession { .. }
            | CallerKind::FederatedUser => self
                .allow(PolicyType::Identity, self.case.identity)
                .map(Some),
        }
    }

    fn allow(
        &self,
        policy_type: PolicyType,
        policies: &[&'c CompiledPolicy],
    ) -> Result<At, Denial> {
        let found = self.first(Effect::Allow, policy_type, policies)?;
        found.ok_or(Denial::Missing(policy_type))
    }

    fn first(
        &self,
        effect: Effect,
        policy_type: PolicyType,
        policies: &[&'c CompiledPolicy],
    ) -> Result<Option<At>, Undetermined> {
        for (policy, compiled) in policies.iter().enumerate() {
            if let Some(statement) = compiled.first_matching(effect, &self.question)? {
                return Ok(Some(At {
                    policy_type,
                    policy,
                    statement,
                }));
            }
        }
        Ok(None)
    }

    /// Whether the caller belongs to the account that owns the resource.
    fn is_same_account(&self) -> bool {
        self.case.caller.account == self.case.resource.owner
    }
}

/// The policies that must also allow a request after a resource policy or a grant has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Path {
    /// No further policy.
    Unconditional,
    /// The permissions boundary, then the session policies.
    Limits,
    /// The identity policies, then the permissions boundary, then the session policies.
    IdentityAndLimits,
}

impl Path {
    /// Returns the path for access that needs no permission from a second account. `word` is how
    /// directly the resource policy or the grant names the caller.
    fn at_home(word: Word) -> Self {
        match word {
            Word::Direct => Self::Unconditional,
            Word::Role => Self::Limits,
            Word::Account => Self::IdentityAndLimits,
        }
    }
}

#[cfg(test)]
mod tests;
