//! Finds what restricts an owner's own access. The permission that it gives has no such restriction,
//! so giving it would weaken a Deny, a boundary or a session policy.
//!
//! Conditions on the caller and its connection are judged by the present request, because whoever
//! receives the permission has rules of their own. A resource's policy and the guardrail also bind
//! that recipient, so they count only where they treat the owner worse than any other user.

use std::sync::Arc;

use strongroom_aws::strongroom::AssetType;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Requester, Thing};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::{CallerPolicies, Policies, iam_arn};
use strongroom_core::threads::aside::aside;
use strongroom_policy::{
    Case, CompiledPolicy, Context, Coverage, Effect, Resource, ResourcePolicy, Undetermined, Values,
};
use strongroom_service_ssm::hiding::BY_PATH;

use super::assets::Scope;
use super::rights::{Right, SHARE};
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::{Level, from_now, owned};
use crate::access::rules::Stated;
use crate::access::subject::{Kind, Subject};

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

const CONNECTION_KEYS: [&str; 2] = ["aws:securetransport", "aws:sourceip"];

/// Any call of the owner on any resource of a folder.
struct AnyCall<'c> {
    stated: Stated<'c>,
    period: [i64; 2],
}

/// Returns an action of `right` and a name in `scope` for which the caller's access is restricted
/// at some time before `end`.
pub(super) async fn restriction(
    call: &Call<'_>,
    scope: &Scope,
    right: &Right,
    end: Option<UnixMillis>,
) -> Result<Option<(&'static str, String)>, Failure> {
    let [now, never] = from_now(call);
    let period = [now, end.map_or(never, |end| now.max(end.seconds() - 1))];
    let requester = Requester::of_call(call)?;
    let owner = Subject::of(call, &requester.caller)?;
    let stated = |key: &str| of_request(&requester, key);
    let folder = scope.pattern.strip_suffix('*');
    let by_path =
        folder.is_some() && right.kind == AssetType::Parameter && !right.on_key.is_empty();
    if let Some(prefix) = folder {
        let context = AnyCall {
            stated: &stated,
            period,
        };
        let resource = Resource {
            arn: Some(prefix),
            owner: call.caller.account,
        };
        let restricted = owner.with_case(resource, ResourcePolicy::None, |case| {
            let mut actions = right.actions().chain(by_path.then_some(BY_PATH));
            actions.find(|action| {
                !is_allowed_throughout(&Case {
                    action,
                    context: &context,
                    ..case
                })
            })
        })?;
        if let Some(action) = restricted {
            return Ok(Some((action, format!("a part of {}", scope.name))));
        }
    }
    let anyone = any_user(call, &requester);
    let of_connection = |key: &str| stated(key).filter(|_| CONNECTION_KEYS.contains(&key));
    let mut evaluator = Evaluator::new(call, Sight::All)?.during(period);
    // The first resource of a folder is its stand-in.
    for asset in scope.assets.iter().skip(folder.is_some().into()) {
        aside().await;
        for action in right.actions().filter(|action| asset.supports(action)) {
            let own = evaluator
                .level(&owner, &asset.resource, action, &stated)
                .await?;
            if own == Level::Always {
                continue;
            }
            let common = evaluator
                .level(&anyone, &asset.resource, action, &of_connection)
                .await?;
            let is_common = match (own, common) {
                (Level::Conditional(own), Level::Conditional(common)) => own.is_subset(&common),
                (own, common) => own == common,
            };
            if action == SHARE || !is_common {
                return Ok(Some((action, asset.name.clone())));
            }
        }
    }
    Ok(None)
}

/// Returns whether the policies of `case` allow its action on every name below its resource.
fn is_allowed_throughout(case: &Case<'_>) -> bool {
    let allows = |policy: &&CompiledPolicy| {
        policy.coverage(Effect::Allow, case, Coverage::Part) == Coverage::Whole
    };
    let denies = |policy: &&CompiledPolicy, undetermined| {
        policy.coverage(Effect::Deny, case, undetermined) != Coverage::Nothing
    };
    let boundary = case.boundary.as_ref().map(std::slice::from_ref);
    let mut own = [Some(case.identity), boundary, case.session]
        .into_iter()
        .flatten();
    let is_limited_by = |guardrail: &&CompiledPolicy| match case.action {
        SHARE => !allows(guardrail) || denies(guardrail, Coverage::Part),
        _ => denies(guardrail, Coverage::Nothing),
    };
    own.all(|policies| {
        policies.iter().any(allows) && !policies.iter().any(|policy| denies(policy, Coverage::Part))
    }) && !case.guardrails.iter().any(is_limited_by)
}

/// Returns a user of the account whose own policies allow everything, and whom no policy names.
fn any_user(call: &Call<'_>, requester: &Requester<'_>) -> Subject {
    let account = call.caller.account;
    // No user can have a space in its name.
    let arn = iam_arn(call.region.partition(), &account, "user/any user");
    let policies = CallerPolicies {
        guardrail: requester.policies.guardrail.clone(),
        own: Policies::default(),
    };
    Subject {
        id: Some(account.to_string()),
        tags: Some(Vec::new()),
        policies: Some(Arc::new(policies)),
        ..Subject::new(Kind::User, arn, account)
    }
}

/// Returns what the present request says about its caller and its connection.
fn of_request(requester: &Requester<'_>, key: &str) -> Option<Values<'static>> {
    if OPEN_KEYS.iter().any(|start| key.starts_with(start)) {
        return None;
    }
    let context = requester.context(SHARE, &Thing::Own("*", &[]), &|_| {});
    context.values(key).ok().map(owned)
}

impl Context for AnyCall<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        (self.stated)(key).ok_or(Undetermined)
    }

    fn period(&self) -> Option<[i64; 2]> {
        Some(self.period)
    }
}
