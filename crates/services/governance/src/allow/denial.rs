//! ExplainOwnDenial: why the caller cannot use a key, secret, parameter or folder, and whom to ask.
//!
//! INVARIANT: it needs no permission. Unless `allow` gave the caller the resource, now or earlier,
//! the answer therefore depends only on the request and on the caller's own policies. It names no
//! policy and no group, and no person except the giver of the caller's own permission.

mod history;

use std::collections::BTreeSet;

use strongroom_aws::strongroom::{
    AssetType, ExplainOwnDenialRequest, ExplainOwnDenialResponse, PermissionLevel,
};
use strongroom_aws::time::iso8601;
use strongroom_core::access::authorize::{
    Authorized, Denied, Keys, Operation, Requester, ResourceRef, Target, Verdict,
};
use strongroom_core::access::resolve::{self, Reference};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::Identity;
use strongroom_core::storage::repository::AliasName;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Denial, Outcome, PolicyType};
use strongroom_service_ssm::hiding::BY_PATH;

use super::assets::{Scope, key_reference};
use super::given::Given;
use super::orphans;
use super::policy::{Giver, Permission, covers};
use super::rights::{RIGHTS, Right, list_action};
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::Level;
use crate::access::subject::Subject;
use crate::explain::caller_with_id;
use crate::question::text_list;

const ASK_ADMINISTRATOR: &str = "Ask an administrator.";

pub(crate) struct ExplainOwnDenial;

/// The call that was denied.
struct Attempt<'a> {
    call: &'a Call<'a>,
    scope: Scope,
    action: &'a str,
}

impl Operation for ExplainOwnDenial {
    type Input = ExplainOwnDenialRequest;
    type Output = ExplainOwnDenialResponse;

    fn targets(_: &ExplainOwnDenialRequest) -> Vec<Target<'_>> {
        vec![Target::Caller]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ExplainOwnDenialResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        aside().await;
        let (kind, name) = (input.kind, input.name.as_str());
        let name = match (kind, name.split_once(':')) {
            // A version or a label can follow the name of a parameter.
            (AssetType::Parameter, Some((name, _))) if name != "arn" => name,
            _ => name,
        };
        let mut attempt = Attempt {
            call,
            scope: Scope::named(call, kind, name)?,
            action: input.action.as_str(),
        };
        let requester = Requester::of_call(call)?;
        // A session that a policy restricts must not learn what else its user or role has.
        let is_restricted = requester.policies.own.session.is_some();
        let (mut here, mut regions) = (Vec::new(), BTreeSet::new());
        for given in Given::to(call, &requester.caller)? {
            if is_restricted || !attempt.is_within(&given.permission)? {
                continue;
            }
            match given.permission.region() {
                region if region == call.region.as_str() => here.push(given.permission),
                region => _ = regions.insert(region.to_owned()),
            }
        }
        // A client lists in order to read, so a person who has nothing needs only the default level.
        if here.is_empty() && attempt.action == list_action(kind) {
            let default = Right::find(kind, None)?;
            attempt.action = default.main.first().copied().unwrap_or(attempt.action);
        }
        let cause = match is_restricted {
            true => None,
            false => attempt.explain_shared(&here).await?,
        };
        let elsewhere = (!regions.is_empty()).then(|| {
            let regions = Vec::from_iter(regions.iter().map(String::as_str));
            format!("Shared with you in {}.", regions.join(", "))
        });
        let mut sentences = Vec::from_iter(cause.into_iter().chain(elsewhere));
        if sentences.is_empty() {
            sentences.push(attempt.explain_unshared(&requester)?);
        }
        Ok(ExplainOwnDenialResponse {
            explanation: sentences.join(" ").into(),
            other_regions: text_list(regions),
        })
    }
}

impl Attempt<'_> {
    /// Returns whether `permission` is on the resource, or on its namesake in another Region.
    fn is_within(&self, permission: &Permission) -> Result<bool, Failure> {
        let (call, scope, region) = (self.call, &self.scope, permission.region());
        if permission.right.kind != scope.kind {
            return Ok(false);
        }
        if scope.kind == AssetType::Key
            && let Reference::Alias(alias) = key_reference(call, &scope.name)?
            && let Ok(region) = region.parse()
        {
            let alias = Reference::Alias(AliasName { region, ..alias });
            return match resolve::key(&call.core.records, &alias) {
                Err(Failure::Refused(_)) => Ok(false),
                key => Ok(key?.arn == permission.pattern),
            };
        }
        let local = permission.pattern.replacen(region, call.region.as_str(), 1);
        Ok(covers(&local, &scope.pattern))
    }

    fn is_allowed_by(&self, right: &Right) -> bool {
        let is_read = right.kind == AssetType::Parameter && !right.on_key.is_empty();
        right.actions().any(|action| action == self.action)
            || is_read && self.action == BY_PATH
            || right.level == PermissionLevel::List && self.action == list_action(right.kind)
    }

    /// Explains it by the caller's permissions `here`, or by one that has ended.
    async fn explain_shared(&self, here: &[Permission]) -> Result<Option<String>, Failure> {
        let call = self.call;
        if self.scope.assets.is_empty() {
            return Ok(None);
        }
        if let Some(held) = here.iter().find(|held| self.is_allowed_by(held.right)) {
            let access = self.access_from(&held.giver)?;
            return Ok(Some(match self.obstacle(held.right).await? {
                Some(obstacle) => {
                    format!("{access} is blocked now by {obstacle}. {ASK_ADMINISTRATOR}")
                }
                None => format!(
                    "{access} includes this call. If it is denied again, a policy restricts its details. {ASK_ADMINISTRATOR}"
                ),
            }));
        }
        let is_cause = |ended: &Permission| {
            ended.right.kind == self.scope.kind
                && covers(&ended.pattern, &self.scope.pattern)
                && (here.is_empty() || self.is_allowed_by(ended.right))
        };
        let (permission, cause) = match (history::last_ended(call, &is_cause).await?, here.first())
        {
            (Some((ended, time)), _) => (ended, format!("ended at {}", iso8601(time))),
            (None, Some(held)) => {
                let level = held.right.level.as_str();
                let cause = format!("has the level '{level}', which does not include this call");
                (held.clone(), cause)
            }
            (None, None) => return Ok(None),
        };
        Ok(Some(format!(
            "{} {cause}. {}",
            self.access_from(&permission.giver)?,
            self.remedy(Some(&permission.giver))?
        )))
    }

    /// Names what keeps the caller from using a `right` that it holds.
    async fn obstacle(&self, right: &Right) -> Result<Option<String>, Failure> {
        let Some(asset) = self.scope.assets.first() else {
            return Ok(None);
        };
        let (call, resource) = (self.call, asset.resource.for_action(self.action));
        let fill = |keys: &mut Keys<'_>| resource.condition_keys(keys);
        let (decision, _) = resource.decide(&Requester::of_call(call)?, self.action, &fill)?;
        if let Outcome::Denied(denial) = decision.outcome {
            return Ok(Some(self.source_of(denial)));
        }
        let Some(action) = right.actions().find(|action| *action == self.action) else {
            return Ok(None);
        };
        let subject = Subject::of(call, &call.caller)?;
        let mut evaluator = Evaluator::new(call, Sight::All)?;
        let level = evaluator.level(&subject, &resource, action).await?;
        let kind = self.scope.kind.as_str();
        Ok((level == Level::Never).then(|| format!("a restriction on the KMS key of the {kind}")))
    }

    /// Asks only the caller's own policies, about a resource without tags or a policy.
    fn explain_unshared(&self, requester: &Requester<'_>) -> Result<String, Failure> {
        let (region, kind) = (&self.call.region, self.scope.kind.as_str());
        let arn = match self.scope.pattern.as_str() {
            // An alias that names no key.
            "" => {
                let (partition, account) = (region.partition(), self.call.caller.account);
                format!("arn:{partition}:kms:{region}:{account}:key/*")
            }
            pattern => pattern.to_owned(),
        };
        let verdict = requester.decide(self.action, &ResourceRef::Own(&arn, &[]), &|_| {})?;
        Ok(match verdict {
            Verdict::Denied(Denied(Denial::Missing(PolicyType::Identity))) => format!(
                "You have no permission for this call in {region}. Check the name. {}",
                self.remedy(None)?
            ),
            Verdict::Denied(Denied(denial)) => {
                let source = self.source_of(denial);
                format!("This call is blocked by {source}. {ASK_ADMINISTRATOR}")
            }
            Verdict::Allowed => format!(
                "Your own policies allow this call, but a condition, or a policy of the {kind} or of a key \
                 that the call needs, can still deny it. {ASK_ADMINISTRATOR}"
            ),
        })
    }

    fn source_of(&self, denial: Denial) -> String {
        let policy_type = match denial {
            Denial::Explicit(at) => at.policy_type,
            Denial::Missing(policy_type) => policy_type,
            Denial::Undetermined => return "a condition of a policy".to_owned(),
        };
        match policy_type {
            PolicyType::Guardrail => "the guardrail of your account".to_owned(),
            PolicyType::Resource => format!("the policy of the {}", self.scope.kind.as_str()),
            PolicyType::Identity => "one of your own policies".to_owned(),
            PolicyType::Boundary => "your permissions boundary".to_owned(),
            PolicyType::Session => "the policy of your session".to_owned(),
        }
    }

    /// Says which level to request, and from whom. It names `giver` only if that could give it.
    fn remedy(&self, giver: Option<&Giver>) -> Result<String, Failure> {
        let (kind, pattern) = (self.scope.kind, &self.scope.pattern);
        // Several levels include the actions that only describe a resource.
        let default = Right::find(kind, None)?;
        let needed = match default.auxiliary.contains(&self.action) {
            true => Some(default),
            false => RIGHTS
                .iter()
                .find(|right| right.kind == kind && self.is_allowed_by(right)),
        };
        let Some(needed) = needed else {
            return Ok(format!(
                "Ask an administrator for a policy that allows {}, because no level includes it.",
                self.action
            ));
        };
        let person = match giver {
            _ if needed.level == PermissionLevel::List => None,
            None => Some("its owner".to_owned()),
            Some(owner @ Giver::Owner(id)) => {
                let own = orphans::given_to(self.call, id)?;
                let holds = |right| own.iter().any(|given| given.backs(right, pattern));
                let share = Right::find(kind, Some(PermissionLevel::Share))?;
                self.name_of(owner)?
                    .filter(|_| holds(needed) && holds(share))
            }
            Some(administrator) => self.name_of(administrator)?,
        };
        Ok(format!(
            "Ask {}an administrator for the level '{}'.",
            person.map(|name| name + " or ").unwrap_or_default(),
            needed.level.as_str()
        ))
    }

    fn access_from(&self, giver: &Giver) -> Result<String, Failure> {
        let source = self.name_of(giver)?.map(|name| format!(" from {name}"));
        Ok(format!("Your access{}", source.unwrap_or_default()))
    }

    /// Returns `None` for the root, and for a giver that is gone or was not recorded.
    fn name_of(&self, giver: &Giver) -> Result<Option<String>, Failure> {
        let (Giver::Administrator(id) | Giver::Owner(id)) = giver else {
            return Ok(None);
        };
        let giver = caller_with_id(self.call.core, id, &self.call.region)?;
        let own = giver.filter(|giver| giver.account == self.call.caller.account);
        Ok(own.and_then(|giver| match &giver.identity {
            Identity::User(user) => Some(user.record.entity.name.clone()),
            Identity::Role(role, _) => Some(format!("the role {}", role.record.entity.name)),
            _ => None,
        }))
    }
}
