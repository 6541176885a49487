//! The policies of a decision with their documents, so that the statement that decided can be shown.

use strongroom_policy::{
    At, Decision, Denial, Grammar, Outcome, Policy, PolicyType, folded, statement_places,
};

use super::asked::Resource;
use super::{MatchedStatement, PolicyWeighed, Unexplained, type_name};
use crate::access::authorize::Requester;
use crate::failure::{Failure, Unreadable};
use crate::identity::{Document, Holder, Identity, PolicyName, documents_of, show};
use crate::services::kms::policies;

/// Every policy that has a say, in the order in which a decision counts those of its type.
pub(super) struct Weighed(Vec<One>);

struct One {
    policy_type: PolicyType,
    name: String,
    document: String,
    policy: Policy,
}

impl One {
    fn new(
        policy_type: PolicyType,
        name: String,
        document: String,
        grammar: Grammar,
    ) -> Result<Self, Unreadable> {
        let policy = Policy::parse_kept(&document, grammar).map_err(|_| Unreadable)?;
        Ok(Self {
            policy_type,
            name,
            document,
            policy,
        })
    }

    fn own(policy_type: PolicyType, document: Document) -> Result<Self, Unreadable> {
        let name = name_of(&document);
        Self::new(policy_type, name, document.text, Grammar::Identity)
    }

    fn statement(&self, number: usize) -> Option<MatchedStatement> {
        let places = statement_places(&self.document).ok()?;
        let text = self.document.get(places.get(number)?.text.clone())?;
        Some(MatchedStatement {
            policy_type: type_name(self.policy_type).to_owned(),
            policy: self.name.clone(),
            number: number + 1,
            sid: self.policy.statements().get(number)?.sid.clone(),
            text: text.to_owned(),
        })
    }
}

impl Weighed {
    /// Reads every policy that has a say when `requester` decides on `resource`.
    pub(super) fn of(requester: &Requester<'_>, resource: &Resource) -> Result<Self, Unexplained> {
        let mut all = Vec::new();
        all.extend(guardrail(requester)?);
        all.extend(of_resource(requester, resource)?);
        let own = documents_of(&requester.kms.records, &requester.caller)?;
        for (policy_type, documents) in [
            (PolicyType::Identity, own.identity),
            (PolicyType::Boundary, own.boundary.into_iter().collect()),
            (PolicyType::Session, own.session.unwrap_or_default()),
        ] {
            for document in documents {
                all.push(One::own(policy_type, document)?);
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

    /// All of them by name.
    pub(super) fn listed(&self) -> Vec<PolicyWeighed> {
        let all = self.0.iter();
        all.map(|one| PolicyWeighed {
            policy_type: type_name(one.policy_type).to_owned(),
            policy: one.name.clone(),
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

    fn at(&self, at: At) -> Result<MatchedStatement, Failure> {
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

fn guardrail(requester: &Requester<'_>) -> Result<Option<One>, Unexplained> {
    let account = requester.caller.account;
    if matches!(requester.caller.identity, Identity::Service) {
        return Ok(None);
    }
    let record = requester.kms.records.account(&account)?;
    let Some(document) = record.and_then(|stored| stored.record.guardrail) else {
        return Ok(None);
    };
    let name = format!("guardrail of account {account}");
    let guardrail = One::new(PolicyType::Guardrail, name, document, Grammar::Identity)?;
    Ok(Some(guardrail))
}

fn of_resource(requester: &Requester<'_>, resource: &Resource) -> Result<Option<One>, Unexplained> {
    let one = |name, document, grammar| One::new(PolicyType::Resource, name, document, grammar);
    Ok(match resource {
        Resource::Nothing | Resource::Own(..) => None,
        Resource::Key(key, _) => {
            let document = policies::document(requester.kms, key)?;
            Some(one(
                format!("key policy of {}", key.arn),
                document,
                Grammar::Key,
            )?)
        }
        Resource::Secret(secret) => {
            let name = format!("resource policy of {}", secret.arn);
            optional(requester, name, secret.record.policy.as_deref())?
        }
        Resource::InBucket(_, bucket) => {
            let name = format!("bucket policy of {}", bucket.arn());
            optional(requester, name, bucket.record.policy.as_deref())?
        }
        Resource::Role(arn, role) => {
            let trust = Policy::parse_kept(&role.record.trust, Grammar::Trust);
            let trust = trust.map_err(|_| Unreadable)?;
            let shown = show(&requester.kms.records, &trust, requester.region.partition())?;
            let name = format!("trust policy of {arn}");
            Some(one(name, shown.to_pretty(), Grammar::Trust)?)
        }
    })
}

/// Reads the policy of a resource that need not have one.
fn optional(
    requester: &Requester<'_>,
    name: String,
    document: Option<&str>,
) -> Result<Option<One>, Unexplained> {
    let Some(document) = document else {
        return Ok(None);
    };
    let policy = Policy::parse_kept(document, Grammar::Key).map_err(|_| Unreadable)?;
    let shown = show(
        &requester.kms.records,
        &policy,
        requester.region.partition(),
    )?;
    let one = One::new(PolicyType::Resource, name, shown.to_pretty(), Grammar::Key)?;
    Ok(Some(one))
}

fn name_of(document: &Document) -> String {
    let holder = match &document.holder {
        Holder::User(name) => format!("user {name}"),
        Holder::Group(name) => format!("group {name}"),
        Holder::Role(name) => format!("role {name}"),
        Holder::Session => "the session".to_owned(),
        Holder::Root => "the root".to_owned(),
    };
    match &document.name {
        PolicyName::Inline(name) => format!("inline policy {name} of {holder}"),
        PolicyName::Managed(arn) => format!("{arn} of {holder}"),
        PolicyName::Session => "inline policy of the session".to_owned(),
    }
}
