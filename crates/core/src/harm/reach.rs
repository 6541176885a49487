//! Asks the evaluator of real requests whether a principal could ever be allowed an action, under
//! policies that need not be stored yet. No answer here authorizes anything.

use std::borrow::Cow;

use strongroom_base::id::AccountId;
use strongroom_policy::{
    Caller, CallerKind, Case, CompiledPolicy, Context, Resource, ResourcePolicy, Undetermined,
    Values, is_possibly_allowed,
};

use super::subject::Subject;
use crate::identity::root_arn;

/// A principal with the policies that it has, or would have.
pub struct Probe<'p> {
    pub caller: Caller<'p>,
    pub identity: &'p [&'p CompiledPolicy],
    pub boundary: Option<&'p CompiledPolicy>,
}

impl Probe<'_> {
    /// Returns whether any request for `action` on `arn`, of the caller's account, is allowed.
    pub fn could(&self, action: &str, arn: &str, policy: ResourcePolicy<'_>) -> bool {
        is_possibly_allowed(&Case {
            action,
            resource: Resource {
                arn: Some(arn),
                owner: self.caller.account,
            },
            caller: &self.caller,
            context: self,
            // Only an operator changes a guardrail, and it then affects everybody at once.
            guardrails: &[],
            resource_policy: policy,
            identity: self.identity,
            boundary: self.boundary,
            session: None,
            grants: &[],
        })
    }
}

/// A principal cannot choose its identity. Every other condition key counts as its choice.
impl Context for Probe<'_> {
    fn values(&self, key: &str) -> Result<Values<'_>, Undetermined> {
        let caller = &self.caller;
        let value = match (key, caller.kind) {
            ("aws:principalaccount" | "aws:resourceaccount" | "kms:calleraccount", _) => {
                caller.account.as_str()
            }
            ("aws:userid", CallerKind::User { id }) => id,
            ("aws:username", CallerKind::User { .. }) => {
                caller.arn.rsplit('/').next().unwrap_or_default()
            }
            ("aws:username", _) => return Ok(Values::Absent),
            _ => return Err(Undetermined),
        };
        Ok(Values::One(Cow::Borrowed(value)))
    }
}

/// Returns the first of `actions` on `arn` that the `owner` loses with the `new` policy. The root
/// user stands for everybody whose access comes from IAM policies.
pub fn lost_action(
    subject: &Subject<'_>,
    (arn, owner): (&str, AccountId),
    actions: &[&'static str],
    (former, new): (ResourcePolicy<'_>, ResourcePolicy<'_>),
) -> Option<&'static str> {
    let root = root_arn(subject.record.region.partition(), &owner);
    let probe = Probe {
        caller: Caller {
            account: owner,
            arn: &root,
            kind: CallerKind::Root,
        },
        identity: &[],
        boundary: None,
    };
    let is_lost =
        |action: &&str| probe.could(action, arn, former) && !probe.could(action, arn, new);
    actions.iter().copied().find(is_lost)
}
