//! The policies of a decision with their documents, so that the statement that decided can be shown.

use strongroom_core::access::authorize::Requester;
use strongroom_core::access::authorize::documents::PolicyDocument;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::alias_arn;
use strongroom_core::unsealed::Core;
use strongroom_policy::{At, Decision, Denial, Outcome, Policy, PolicyType, folded};

use super::asked::{Posed, Resource};
use super::near_miss;
use super::{MatchedStatement, PolicyWeighed};

const NEAR_MISSES_MAX: usize = 5;
/// The most aliases of a key that statements are compared with.
const ALIASES_MAX: usize = 50;

/// Every policy that has a say, in the order in which a decision counts those of its type.
pub(super) struct Weighed(Vec<One>);

struct One {
    policy_type: PolicyType,
    document: PolicyDocument,
    policy: Policy,
}

impl One {
    fn statement(&self, number: usize) -> Option<MatchedStatement> {
        Some(MatchedStatement {
            policy_type: self.policy_type.id().to_owned(),
            policy: self.document.name.clone(),
            number: number + 1,
            sid: self.policy.statements().get(number)?.sid.clone(),
            text: self.document.statement(number)?.to_owned(),
        })
    }
}

impl Weighed {
    /// Reads every policy that has a say when `requester` decides on `resource`.
    pub(super) fn of(requester: &Requester<'_>, resource: &Resource) -> Result<Self, Failure> {
        let mut all = Vec::new();
        for policy_type in PolicyType::ALL {
            for document in requester.documents(&resource.resource_ref(), policy_type)? {
                all.push(One {
                    policy_type,
                    policy: document.parse()?,
                    document,
                });
            }
        }
        Ok(Self(all))
    }

    /// Returns the condition keys and variables of one statement, in lower case.
    pub(super) fn condition_keys(&self, at: At) -> Vec<String> {
        let keys = self.policy(at).and_then(|One { policy, .. }| {
            let statement = policy.statements().get(at.statement..=at.statement)?;
            Some(policy.condition_keys_of(statement))
        });
        keys.iter().flatten().map(|key| folded(key)).collect()
    }

    /// Describes the statements of the `missing` type that nearly allow the request.
    pub(super) fn near_misses(
        &self,
        core: &Core,
        posed: &Posed,
        missing: PolicyType,
    ) -> Result<Vec<String>, Failure> {
        let (mut found, mut aliases) = (Vec::new(), Vec::new());
        // Reading the other policies takes a permission of its own.
        if !matches!(missing, PolicyType::Identity | PolicyType::Boundary) {
            return Ok(found);
        }
        if let Resource::Key(key, _) = &posed.resource {
            let listed = core
                .records
                .list_key_aliases(&key.name, None, ALIASES_MAX)?
                .records;
            aliases.extend(
                listed
                    .iter()
                    .map(|alias| alias_arn(&key.name.region, &key.name.account, &alias.name)),
            );
        }
        for one in self.0.iter().filter(|one| one.policy_type == missing) {
            for (number, statement) in (1_usize..).zip(one.policy.statements()) {
                if let Some(mistake) =
                    near_miss::mistake(statement, &posed.action, &posed.resource, &aliases)
                {
                    found.push(format!(
                        "statement {number} of {} {mistake}",
                        one.document.name
                    ));
                }
            }
        }
        found.truncate(NEAR_MISSES_MAX);
        Ok(found)
    }

    /// All of them by name.
    pub(super) fn listed(&self) -> Vec<PolicyWeighed> {
        let all = self.0.iter();
        all.map(|one| PolicyWeighed {
            policy_type: one.policy_type.id().to_owned(),
            policy: one.document.name.clone(),
        })
        .collect()
    }

    /// The statements that made `decision`. Fails when a policy was changed since it was decided by.
    pub(super) fn statements(&self, decision: &Decision) -> Result<Vec<MatchedStatement>, Failure> {
        let matched = &decision.matched;
        let ats = match decision.outcome {
            Outcome::Denied(Denial::Explicit(at)) => vec![at],
            Outcome::Denied(Denial::Missing(_) | Denial::Undetermined) => Vec::new(),
            Outcome::Allowed => [
                matched.guardrail,
                matched.resource,
                matched.identity,
                matched.boundary,
                matched.session,
            ]
            .into_iter()
            .flatten()
            .collect(),
        };
        ats.into_iter().map(|at| self.at(at)).collect()
    }

    pub(super) fn at(&self, at: At) -> Result<MatchedStatement, Failure> {
        let found = self.policy(at).and_then(|one| one.statement(at.statement));
        found.ok_or(Failure::Conflict)
    }

    fn policy(&self, at: At) -> Option<&One> {
        let mut of_type = self
            .0
            .iter()
            .filter(|one| one.policy_type == at.policy_type);
        of_type.nth(at.policy)
    }
}
