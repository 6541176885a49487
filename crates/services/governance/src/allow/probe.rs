//! Gives the reason for an answer about a user or role: the statement that decides a real request
//! from where the caller is. The evaluator says whether any other request could be allowed.

use std::collections::BTreeSet;

use strongroom_aws::time::iso8601;
use strongroom_core::access::authorize::documents::PolicyDocument;
use strongroom_core::access::authorize::{Requester, ResourceRef};
use strongroom_core::access::grants;
use strongroom_core::access::needs::KeyNeed;
use strongroom_core::access::spelling::unknown_actions_in;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::{Bound, Caller, bound, federated_user_arn};
use strongroom_core::storage::records::SessionOf;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{At, Decision, Denial, Listed, Outcome, PolicyType, matches_pattern};
use strongroom_service_iam::ACCESS_POLICY;
use strongroom_service_ssm::hiding::{BY_PATH, paths_above};

use super::assets::{Asset, Scope};
use super::given::Given;
use super::holder::Holder;
use super::policy::end_in_sid;
use super::rights::SHARE;
use crate::access::directory::can_assume;
use crate::access::evaluator::Evaluator;
use crate::access::level::Level;
use crate::access::subject::{Kind, Subject, label_of};
use crate::explain::{Posed, Resource, caller_with_id, session};

pub(super) struct Answer {
    /// `Always` if the request that was tried is allowed, and `Conditional` if only another could be.
    pub level: Level,
    /// Names the policy or grant that decides.
    pub reason: String,
}

/// The root, a user or a session.
pub(super) struct Actor<'a> {
    pub label: String,
    call: &'a Call<'a>,
    pub caller: Caller,
    pub subject: Subject,
}

impl<'a> Actor<'a> {
    /// Returns `None` for the ID of a group, or of a user or role that was just deleted.
    pub(super) fn with_id(call: &'a Call<'a>, id: &str) -> Result<Option<Self>, Failure> {
        let Some(caller) = caller_with_id(call.core, id, &call.region)? else {
            return Ok(None);
        };
        Ok(Some(Self {
            label: label_of(caller.principal_arn()),
            call,
            subject: Subject::of_holder(call, &caller)?,
            caller,
        }))
    }

    /// Returns a stand-in for each subfolder or future name in a listed folder that its policies name.
    pub(super) fn future_parts(&self, scope: &Scope) -> Result<Vec<Asset>, Failure> {
        if !scope.is_listed {
            return Ok(Vec::new());
        }
        let mut patterns = BTreeSet::new();
        for document in self.documents(PolicyType::Identity)? {
            let policy = document.parse()?;
            let listed = policy.statements().iter().flat_map(|it| &it.resources);
            patterns.extend(listed.flat_map(Listed::values).cloned());
        }
        Ok(patterns
            .iter()
            .filter_map(|it| scope.stand_in(it))
            .collect())
    }

    /// Returns a warning for each unknown action in the policies that its account wrote for it.
    pub(super) fn unknown_actions(&self) -> Result<Vec<String>, Failure> {
        let mut warnings = Vec::new();
        for policy_type in [PolicyType::Identity, PolicyType::Boundary] {
            for document in self.documents(policy_type)? {
                if !document.name.contains(":iam::aws:policy/") {
                    let unknown = unknown_actions_in(self.call.core.catalog, &document.parse()?);
                    let name = &document.name;
                    warnings.extend(unknown.iter().map(|text| format!("In {name}: {text}")));
                }
            }
        }
        Ok(warnings)
    }

    /// Returns the sessions that it can start, and that a policy or grant of `resource` or its keys
    /// names. Whoever starts a session chooses its name.
    pub(super) async fn sessions(
        &self,
        evaluator: &mut Evaluator<'_>,
        resource: &Resource,
    ) -> Result<Vec<Self>, Failure> {
        let (call, own, mut sessions) = (self.call, self.caller.unique_id(), Vec::new());
        let (partition, account) = (call.region.partition(), &self.caller.account);
        let start = match self.subject.kind {
            Kind::Role => format!("arn:{partition}:sts::{account}:assumed-role/"),
            Kind::User if self.subject.could_have("sts:GetFederationToken") => {
                federated_user_arn(partition, account, "")
            }
            _ => return Ok(sessions),
        };
        let all = evaluator.rules_with_keys(resource).await?;
        let named = all.iter().flat_map(|rules| {
            let from_start = rules.classes.names.range(start.clone()..);
            from_start.map_while(|arn| arn.strip_prefix(&start))
        });
        for name in BTreeSet::from_iter(named) {
            let label = format!("{start}{name}");
            let caller = match bound(call.core, "AWS", &label, partition)? {
                _ if self.subject.kind == Kind::User => session(
                    call.core,
                    SessionOf::FederatedByUser(own.to_owned()),
                    name,
                    &call.region,
                )?,
                Bound::ById(_, id) => {
                    caller_with_id(call.core, &id, &call.region)?.filter(|it| it.unique_id() == own)
                }
                Bound::AsWritten | Bound::Absent => None,
            };
            if let Some(caller) = caller {
                let subject = Subject::of(call, &caller)?;
                sessions.push(Self {
                    label,
                    call,
                    caller,
                    subject,
                });
            }
        }
        Ok(sessions)
    }

    /// Returns those of `roles` that it can assume, directly or through each other.
    pub(super) async fn assumable<'r>(
        &self,
        roles: &'r [Holder],
    ) -> Result<Vec<&'r Holder>, Failure> {
        let (call, own) = (self.call, self.caller.unique_id());
        let mut rest = Vec::from_iter(roles.iter().filter(|role| role.entity().id != own));
        let (mut reached, mut pending) = (Vec::new(), vec![self.subject.clone()]);
        while let Some(subject) = pending.pop() {
            for role in std::mem::take(&mut rest) {
                aside().await;
                match call.core.records.role_with_id(&role.entity().id)? {
                    Some(record) if can_assume(call, &subject, &record)? => {
                        pending
                            .extend(Self::with_id(call, &role.entity().id)?.map(|it| it.subject));
                        reached.push(role);
                    }
                    _ => rest.push(role),
                }
            }
        }
        Ok(reached)
    }

    /// Explains the `level` that the evaluator found for `action` and the use of KMS that it needs.
    pub(super) fn explain(
        &self,
        evaluator: &mut Evaluator<'_>,
        level: Level,
        action: &'static str,
        resource: &Resource,
    ) -> Result<Answer, Failure> {
        let is_owned = |given: &Given| {
            given.is_share() && matches_pattern(&given.permission.pattern, resource.arn())
        };
        if action == SHARE && !Given::to(self.call, &self.caller)?.iter().any(is_owned) {
            let (level, reason) = (
                Level::Never,
                "only the level 'share' makes an owner".to_owned(),
            );
            return Ok(Answer { level, reason });
        }
        let mut answer = self.on_resource(action, resource)?;
        if answer.level == Level::Always
            && let Some(need) = evaluator.need(resource, action)?
        {
            answer = self
                .denial_on_keys(&self.pose(action, resource), &need)?
                .unwrap_or(answer);
        }
        let open = match (&level, &answer.level) {
            (Level::Never, Level::Always) if action == BY_PATH => {
                let reason = "a Deny hides it from its path".to_owned();
                return Ok(Answer { level, reason });
            }
            (Level::Never, _) | (_, Level::Always) => return Ok(answer),
            (Level::Conditional(open), _) => Vec::from_iter(open.iter().cloned()).join(", "),
            (Level::Always, _) => "the request".to_owned(),
        };
        Ok(Answer {
            level: Level::depending_on(&open),
            reason: format!("it depends on {open}; otherwise {}", answer.reason),
        })
    }

    fn on_resource(&self, action: &str, resource: &Resource) -> Result<Answer, Failure> {
        for path in paths_above(resource.arn(), true).filter(|_| action == BY_PATH) {
            let answer =
                self.decide(&self.pose(action, &Resource::Own(path.to_owned(), Vec::new())))?;
            if answer.level == Level::Always {
                return Ok(answer);
            }
        }
        self.decide(&self.pose(action, resource))
    }

    /// Returns a denial if it may use none of the keys that `posed` needs.
    fn denial_on_keys(&self, posed: &Posed, need: &KeyNeed) -> Result<Option<Answer>, Failure> {
        let (core, mut denial) = (self.call.core, None);

        for (key, nested) in posed.on_keys(core, need, &[])? {
            let mut answer = self.decide(&nested)?;
            if answer.level == Level::Always {
                return Ok(None);
            }
            let cause = match key.name.account == self.caller.account {
                true => answer.reason.as_str(),
                false => "both accounts must allow it",
            };
            answer.reason = format!(
                "it needs {} on key {}: {cause}",
                need.action,
                key.name.id.as_str()
            );
            denial = Some(answer);
        }
        Ok(denial)
    }

    fn documents(&self, policy_type: PolicyType) -> Result<Vec<PolicyDocument>, Failure> {
        let posed = self.pose("", &Resource::Nothing);
        posed
            .requester(self.call.core)?
            .documents(&posed.resource.resource_ref(), policy_type)
    }

    fn pose(&self, action: &str, resource: &Resource) -> Posed {
        let (source, region) = (self.call.source.clone(), resource.region(self.call));
        Posed::plain(&self.caller, action, resource, source, region)
    }

    fn decide(&self, posed: &Posed) -> Result<Answer, Failure> {
        let requester = posed.requester(self.call.core)?;
        let (decision, grant) = posed.decide(&requester)?;
        let (level, grant) = match decision.is_allowed() {
            true => (Level::Always, grant),
            false => (Level::Never, None),
        };
        let reason = match grant {
            Some(grant) => format!("grant {}", grants::id_text(&grant)),
            None => reason(&requester, &posed.resource.resource_ref(), &decision)?,
        };
        Ok(Answer { level, reason })
    }
}

fn reason(
    requester: &Requester<'_>,
    resource_ref: &ResourceRef<'_>,
    decision: &Decision,
) -> Result<String, Failure> {
    Ok(match decision.outcome {
        Outcome::Allowed => match decision.matched.identity.or(decision.matched.resource) {
            Some(at) => statement(requester, resource_ref, at)?,
            None => "owns the account".to_owned(),
        },
        Outcome::Denied(Denial::Explicit(at)) => {
            format!("{} denies it", statement(requester, resource_ref, at)?)
        }
        Outcome::Denied(Denial::Missing(PolicyType::Resource))
            if matches!(resource_ref, ResourceRef::Key(_)) =>
        {
            "the key policy allows neither this principal nor its account".to_owned()
        }
        Outcome::Denied(Denial::Missing(
            limit @ (PolicyType::Boundary | PolicyType::Guardrail),
        )) => {
            let documents = requester.documents(resource_ref, limit)?;
            let name = documents.first().map_or("", |document| &document.name);
            format!("the {limit} ({name}) does not allow it")
        }
        Outcome::Denied(denial) => denial.to_string(),
    })
}

fn statement(
    requester: &Requester<'_>,
    resource_ref: &ResourceRef<'_>,
    at: At,
) -> Result<String, Failure> {
    let number = at.statement + 1;
    if at.policy_type == PolicyType::Resource {
        let is_key = matches!(resource_ref, ResourceRef::Key(_));
        let kind = if is_key { "key" } else { "resource" };
        return Ok(format!("statement {number} of the {kind} policy"));
    }
    let documents = requester.documents(resource_ref, at.policy_type)?;
    // Another call may have removed the policy since the decision.
    let name = documents
        .get(at.policy)
        .map_or("a policy", |document| &document.name);
    let policy = requester
        .policies
        .own
        .identity
        .get(at.policy)
        .map(|named| &named.policy);
    let holder = name.strip_prefix(&format!("inline policy {ACCESS_POLICY} of "));
    Ok(match holder {
        Some(holder) => {
            let sid = policy.and_then(|policy| policy.sid(at.statement));
            let until = sid
                .and_then(end_in_sid)
                .map(|end| format!(", until {}", iso8601(end)));
            format!("`allow` for {holder}{}", until.unwrap_or_default())
        }
        None => format!("statement {number} of {name}"),
    })
}
