//! Gives the reason for an answer about a user or role: the statement that decides a real request
//! from where the caller is. The evaluator says whether any other request could be allowed.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_aws::time::iso8601;
use strongroom_core::access::authorize::{Keys, Requester, Thing};
use strongroom_core::access::grants;
use strongroom_core::access::spelling::unknown_actions_in;
use strongroom_core::call::{Call, Source};
use strongroom_core::failure::Failure;
use strongroom_core::identity::{Bound, Caller, bound, federated_user_arn, policies_of};
use strongroom_core::threads::aside::aside;
use strongroom_policy::{At, Decision, Denial, Listed, Outcome, PolicyType, matches_pattern};
use strongroom_service_iam::ACCESS_POLICY;
use strongroom_service_ssm::hiding::{BY_PATH, paths_above};

use super::assets::Asset;
use super::given::Given;
use super::holder::Holder;
use super::policy::end_in_sid;
use super::rights::{Right, SHARE};
use crate::access::directory::{can_assume, subject_with_id};
use crate::access::evaluator::{Evaluator, NeededKey};
use crate::access::level::Level;
use crate::access::subject::{Kind, Subject};
use crate::explain::{KeyUse, Resource, caller_with_id, federated_user};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Certainty {
    Denied,
    /// Only a different request could be allowed.
    Conditional,
    Allowed,
}

#[derive(Clone)]
pub(super) struct Answer {
    pub certainty: Certainty,
    /// Names the policy or grant that decides.
    pub reason: String,
}

/// The root, a user or a new session of a role.
pub(super) struct Actor<'a> {
    pub label: String,
    pub id: String,
    call: &'a Call<'a>,
    caller: Caller,
    pub subject: Subject,
}

impl<'a> Actor<'a> {
    /// Returns `None` for a group, and for a holder that was just deleted.
    pub(super) fn of(call: &'a Call<'a>, holder: &Holder) -> Result<Option<Self>, Failure> {
        let id = &holder.entity().id;
        let both = caller_with_id(call.kms, id, &call.region)?.zip(subject_with_id(call, id)?);
        Ok(both.map(|(caller, subject)| Self {
            label: holder.label(),
            id: id.clone(),
            call,
            caller,
            subject,
        }))
    }

    pub(super) fn root(call: &'a Call<'a>) -> Result<Self, Failure> {
        let caller = Caller::root(call.caller.account, String::new(), &call.region);
        Ok(Self {
            label: "root".to_owned(),
            ..Self::new(call, caller)?
        })
    }

    fn new(call: &'a Call<'a>, caller: Caller) -> Result<Self, Failure> {
        let subject = Subject::of(call, &caller)?;
        let (label, id) = (caller.arn.clone(), subject.id.clone().unwrap_or_default());
        Ok(Self {
            label,
            id,
            call,
            caller,
            subject,
        })
    }

    /// Returns the permissions that `allow` gave it or its groups.
    pub(super) fn given(&self) -> Result<Vec<Given>, Failure> {
        Given::to(self.call, &self.caller)
    }

    /// Returns the resources of the statements in its identity-based policies.
    pub(super) fn patterns(&self) -> Result<BTreeSet<String>, Failure> {
        let mut patterns = BTreeSet::new();
        for document in self
            .requester(&self.call.source)?
            .documents(&Thing::Own("*", &[]), PolicyType::Identity)?
        {
            let policy = document.parse()?;
            let listed = policy
                .statements()
                .iter()
                .flat_map(|statement| &statement.resources);
            patterns.extend(listed.flat_map(Listed::values).cloned());
        }
        Ok(patterns)
    }

    /// Returns a warning for each unknown action in the policies that its account wrote for it.
    pub(super) fn unknown_actions(&self) -> Result<Vec<String>, Failure> {
        let (requester, mut warnings) = (self.requester(&self.call.source)?, Vec::new());
        for policy_type in [PolicyType::Identity, PolicyType::Boundary] {
            for document in requester.documents(&Thing::Own("*", &[]), policy_type)? {
                if !document.name.contains(":iam::aws:policy/") {
                    let unknown = unknown_actions_in(self.call.kms.catalog, &document.parse()?);
                    let name = &document.name;
                    warnings.extend(unknown.iter().map(|text| format!("In {name}: {text}")));
                }
            }
        }
        Ok(warnings)
    }

    /// Returns the sessions among `names` that it can start. Whoever starts one chooses its name.
    pub(super) fn sessions_among(&self, names: &[String]) -> Result<Vec<Self>, Failure> {
        let (call, mut sessions) = (self.call, Vec::new());
        let (partition, region) = (call.region.partition(), &call.region);
        for name in names {
            let federated = federated_user_arn(partition, &self.caller.account, "");
            let caller = match (self.subject.kind, name.strip_prefix(&federated)) {
                (Kind::User, Some(name)) if self.subject.could_have("sts:GetFederationToken") => {
                    federated_user(call.kms, &self.id, name, region)?
                }
                (Kind::Role, None) => match bound(call.kms, "AWS", name, partition)? {
                    Bound::ById(_, id) if id.split(':').next() == Some(&self.id) => {
                        caller_with_id(call.kms, &id, region)?
                    }
                    _ => None,
                },
                _ => None,
            };
            sessions.extend(caller.map(|caller| Self::new(call, caller)).transpose()?);
        }
        Ok(sessions)
    }

    /// Judges `action` together with the use of KMS that it needs.
    pub(super) async fn ask(
        &self,
        evaluator: &mut Evaluator<'_>,
        action: &'static str,
        resource: &Resource,
    ) -> Result<Answer, Failure> {
        let is_owned = |given: &Given| {
            given.is_share() && matches_pattern(&given.permission.pattern, resource.arn())
        };
        if action == SHARE && !self.given()?.iter().any(is_owned) {
            let reason = "only `allow --share` makes an owner".to_owned();
            return Ok(Answer {
                certainty: Certainty::Denied,
                reason,
            });
        }
        let level = evaluator
            .level(&self.subject, resource, action, &|_| None)
            .await?;
        let mut answer = self.on_resource(action, resource)?;
        if answer.certainty == Certainty::Allowed
            && let Some(need) = evaluator.need(resource, action)?
        {
            let key_use = KeyUse::new(self.call.kms, resource, &need)?;
            answer = self.denial_on_keys(&key_use)?.unwrap_or(answer);
        }
        let open = match (level, answer.certainty) {
            (Level::Never, Certainty::Allowed) if action == BY_PATH => {
                let reason = "a Deny hides it from its path".to_owned();
                return Ok(Answer {
                    certainty: Certainty::Denied,
                    reason,
                });
            }
            (Level::Never, _) | (_, Certainty::Allowed) => return Ok(answer),
            (Level::Conditional(open), _) => Vec::from_iter(open).join(", "),
            (Level::Always, _) => "the request".to_owned(),
        };
        Ok(Answer {
            certainty: Certainty::Conditional,
            reason: format!("it depends on {open}; otherwise {}", answer.reason),
        })
    }

    fn on_resource(&self, action: &str, resource: &Resource) -> Result<Answer, Failure> {
        if action == BY_PATH {
            for path in paths_above(resource.arn(), true) {
                let answer =
                    self.decide(action, &Resource::Own(path.to_owned(), Vec::new()), None)?;
                if answer.certainty == Certainty::Allowed {
                    return Ok(answer);
                }
            }
        }
        self.decide(action, resource, None)
    }

    /// Returns a denial if it may use none of the keys.
    fn denial_on_keys(&self, key_use: &KeyUse) -> Result<Option<Answer>, Failure> {
        let mut denial = None;
        for key in &key_use.keys {
            let (action, resource) = (key_use.action, Resource::Key(Arc::clone(key), None));
            let Answer {
                certainty,
                mut reason,
            } = self.decide(action, &resource, Some(key_use))?;
            if certainty == Certainty::Allowed {
                return Ok(None);
            }
            if key.name.account != self.caller.account {
                "both accounts must allow it".clone_into(&mut reason);
            }
            let reason = format!(
                "it needs {action} on key {}: {reason}",
                key.name.id.as_str()
            );
            denial = Some(Answer { certainty, reason });
        }
        Ok(denial)
    }

    /// Returns those of `roles` that it can assume, directly or through each other.
    pub(super) async fn assumable(&self, roles: &[Holder]) -> Result<Vec<(Holder, Self)>, Failure> {
        let mut rest = Vec::from_iter(roles.iter().filter(|role| role.entity().id != self.id));
        let mut reached: Vec<(Holder, Self)> = Vec::new();
        let mut done = 0_usize;
        loop {
            let actor = match done.checked_sub(1).map(|index| reached.get(index)) {
                None => self,
                Some(Some((_, actor))) => actor,
                Some(None) => return Ok(reached),
            };
            let mut found = Vec::new();
            for role in std::mem::take(&mut rest) {
                aside().await;
                match self.call.kms.records.role_with_id(&role.entity().id)? {
                    Some(record) if can_assume(self.call, &actor.subject, &record)? => {
                        found.extend(Self::of(self.call, role)?.map(|actor| (role.clone(), actor)));
                    }
                    _ => rest.push(role),
                }
            }
            reached.extend(found);
            done += 1;
        }
    }

    fn requester<'r>(&'r self, source: &'r Source) -> Result<Requester<'r>, Failure> {
        Ok(Requester {
            kms: self.call.kms,
            caller: Cow::Borrowed(&self.caller),
            region: &self.call.region,
            source,
            policies: policies_of(&self.call.kms.records, &self.caller)?,
            shown: &[],
            stated: None,
        })
    }

    /// Decides on a direct request, or on the one that a service makes for `key_use`.
    fn decide<'r>(
        &self,
        action: &str,
        resource: &Resource,
        key_use: Option<&'r KeyUse>,
    ) -> Result<Answer, Failure> {
        let resource = &resource.for_action(action);
        let source = key_use.map_or(&self.call.source, |key_use| &key_use.source);
        let requester = Requester {
            region: resource.region(self.call),
            ..self.requester(source)?
        };
        let fill = |keys: &mut Keys<'r>| {
            keys.encryption_context(key_use.map(|key_use| &key_use.context));
            resource.condition_keys(keys);
        };
        let (decision, grant) = resource.decide(&requester, action, &fill)?;
        Ok(Answer {
            certainty: if decision.is_allowed() {
                Certainty::Allowed
            } else {
                Certainty::Denied
            },
            reason: match grant.filter(|_| decision.is_allowed()) {
                Some(grant) => format!("grant {}", grants::id_text(&grant)),
                None => reason(&requester, &resource.thing(), &decision)?,
            },
        })
    }
}

/// Returns the role sessions and federated users that a policy or grant of `asset` or its keys names.
pub(super) async fn session_names(
    evaluator: &mut Evaluator<'_>,
    asset: &Asset,
) -> Result<Vec<String>, Failure> {
    let mut all = vec![evaluator.rules(&asset.resource).await?];
    for action in Right::broadest(asset.kind).flat_map(Right::evidence) {
        let need = evaluator.need(&asset.resource, action)?;
        for arn in need.iter().flat_map(|need| need.versions.iter().flatten()) {
            if let NeededKey::Known(rules) = evaluator.needed_key(arn).await? {
                all.push(rules);
            }
        }
    }
    let names = all.iter().flat_map(|rules| &rules.classes.names);
    let sessions = names.filter(|name| name.split(':').nth(2) == Some("sts"));
    Ok(Vec::from_iter(BTreeSet::from_iter(sessions.cloned())))
}

fn reason(
    requester: &Requester<'_>,
    thing: &Thing<'_>,
    decision: &Decision,
) -> Result<String, Failure> {
    Ok(match decision.outcome {
        Outcome::Allowed => match decision.matched.identity.or(decision.matched.resource) {
            Some(at) => statement(requester, thing, at)?,
            None => "owns the account".to_owned(),
        },
        Outcome::Denied(Denial::Explicit(at)) => {
            format!("{} denies it", statement(requester, thing, at)?)
        }
        Outcome::Denied(Denial::Missing(PolicyType::Resource))
            if matches!(thing, Thing::Key(_)) =>
        {
            "the key policy allows neither this principal nor its account".to_owned()
        }
        Outcome::Denied(Denial::Missing(
            limit @ (PolicyType::Boundary | PolicyType::Guardrail),
        )) => {
            let documents = requester.documents(thing, limit)?;
            let name = documents.first().map_or("", |document| &document.name);
            format!("the {limit} ({name}) does not allow it")
        }
        Outcome::Denied(denial) => denial.to_string(),
    })
}

fn statement(requester: &Requester<'_>, thing: &Thing<'_>, at: At) -> Result<String, Failure> {
    let number = at.statement + 1;
    match (at.policy_type, thing) {
        (PolicyType::Resource, Thing::Key(_)) => {
            return Ok(format!("statement {number} of the key policy"));
        }
        (PolicyType::Resource, _) => {
            return Ok(format!("statement {number} of the resource policy"));
        }
        _ => {}
    }
    let documents = requester.documents(thing, at.policy_type)?;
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
