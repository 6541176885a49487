//! Finds what restricts an owner's own access. The permission that it gives has no such restriction,
//! so giving it would weaken a Deny, a boundary or a session policy.
//!
//! Conditions on the caller and its connection are judged by the present request, because whoever
//! receives the permission has rules of their own. Any other restriction on the shared resources and
//! their present keys counts, also one that would bind the recipient too.

use strongroom_aws::strongroom::AssetType;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Requester, ResourceRef};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Case, CompiledPolicy, Context, Coverage, Effect, ResourcePolicy, Values};
use strongroom_service_ssm::hiding::BY_PATH;

use super::assets::Scope;
use super::rights::{Right, SHARE};
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::{Level, from_now, one, owned};
use crate::access::routes::route_values;
use crate::access::rules::Stated;
use crate::access::subject::Subject;

/// The beginnings of the condition keys that describe a resource, the content or route of a call, or
/// its time. The present request says nothing about their values in the recipient's calls.
const OPEN_KEYS: [&str; 10] = [
    "aws:calledvia",
    "aws:currenttime",
    "aws:epochtime",
    "aws:requesttag/",
    "aws:resourcetag/",
    "aws:tagkeys",
    "aws:via",
    "kms:",
    "secretsmanager:",
    "ssm:",
];

/// Returns an action of `right` for which the caller's access is restricted at some time before `end`,
/// and the name in `scope` that this affects. A restriction on keys affects all of them.
pub(super) async fn restriction(
    call: &Call<'_>,
    scope: &Scope,
    right: &Right,
    end: Option<UnixMillis>,
) -> Result<Option<(&'static str, Option<String>)>, Failure> {
    let [now, never] = from_now(call);
    let period = [now, end.map_or(never, |end| now.max(end.seconds() - 1))];
    let requester = Requester::of_call(call)?;
    let owner = Subject::of(call, &requester.caller)?;
    let stated = |key: &str| match key {
        // The level `delete` includes no other deletion.
        "secretsmanager:forcedeletewithoutrecovery" => Some(one("false")),
        _ => of_request(&requester, key),
    };
    let restricted = |prefix: &str, actions: &[&'static str], stated: Stated<'_>, is_guarded| {
        let resource = (prefix, call.caller.account);
        owner.with_case(resource, ResourcePolicy::None, |case| {
            actions.iter().copied().find(|action| {
                let guardrails = if is_guarded { case.guardrails } else { &[] };
                let case = Case {
                    action,
                    guardrails,
                    ..case
                };
                Level::unless(&case, period, stated, |case| Ok(is_restricted(case)))
                    != Level::Always
            })
        })
    };
    // The tags of a resource that is yet to be created are unknown.
    let is_open = scope.is_prefix() || !scope.exists;
    if is_open {
        let by_path = right.kind == AssetType::Parameter && !right.on_key.is_empty();
        let actions = Vec::from_iter(right.actions().chain(by_path.then_some(BY_PATH)));
        let prefix = scope.pattern.trim_end_matches(['*', '?']);
        if let Some(action) = restricted(prefix, &actions, &stated, true)? {
            return Ok(Some((action, Some(format!("a part of {}", scope.name)))));
        }
    }
    // The permission names no key, so it follows a secret or parameter to any key. That key's policy
    // and the guardrail then judge the recipient, but the owner's own policies do not.
    let service = scope.pattern.split(':').nth(2).unwrap_or_default();
    let through_service = |key: &str| {
        route_values(call.core.catalog, Some(service), &call.region, key)
            .filter(|_| !key.starts_with("kms:encryptioncontext"))
            .or_else(|| stated(key))
    };
    let keys = format!(
        "arn:{}:kms:{}:{}:key/",
        call.region.partition(),
        call.region,
        call.caller.account
    );
    if let Some(action) = restricted(&keys, right.on_key, &through_service, false)? {
        return Ok(Some((action, None)));
    }
    let mut evaluator = Evaluator::new(call, Sight::All)?
        .during(period)
        .stating(&stated)
        .ignoring_deletions();
    // The first resource is then a stand-in.
    for asset in scope.assets.iter().skip(is_open.into()) {
        aside().await;
        for action in right.actions().filter(|action| asset.supports(action)) {
            let level = evaluator.level(&owner, &asset.resource, action).await?;
            if level != Level::Always {
                return Ok(Some((action, Some(asset.name.clone()))));
            }
        }
    }
    Ok(None)
}

/// Returns whether a policy of `case` can deny its action on some name below its resource. The Allow
/// among the identity-based policies is the permission that the owner shares from.
fn is_restricted(case: &Case<'_>) -> bool {
    let allows = |policy: &&CompiledPolicy| {
        policy.coverage(Effect::Allow, case, Coverage::Part) == Coverage::Whole
    };
    let denies = |policy: &&CompiledPolicy| {
        policy.coverage(Effect::Deny, case, Coverage::Part) != Coverage::Nothing
    };
    let boundary = case.boundary.as_ref().map(std::slice::from_ref);
    let guardrails = case.guardrails.iter().map(std::slice::from_ref);
    let mut limits = boundary.into_iter().chain(case.session).chain(guardrails);
    case.identity.iter().any(denies)
        || limits.any(|policies| !policies.iter().any(allows) || policies.iter().any(denies))
}

/// Returns what the present request says about its caller and its connection.
fn of_request(requester: &Requester<'_>, key: &str) -> Option<Values<'static>> {
    if OPEN_KEYS.iter().any(|start| key.starts_with(start)) {
        return None;
    }
    let context = requester.context(SHARE, &ResourceRef::Own("*", &[]), &|_| {});
    context.values(key).ok().map(owned)
}
