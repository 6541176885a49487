//! Authorizes access to secrets. In the owner's account either an identity policy or the resource
//! policy suffices; other accounts need both, and do not learn whether a secret exists.

use std::sync::Arc;

use strongroom_aws::error::KmsException;
use strongroom_aws::text::{self, Where};
use strongroom_base::id::{AccountId, Region};
use strongroom_policy::{Case, Denial, Outcome, ResourcePolicy};

use super::{Denied, Keys, Requester, Resource, ResourceRef, TargetCheck, Verdict};
use crate::call::Call;
use crate::failure::{Failure, refuse_with};
use crate::storage::records::TagRecord;
use crate::storage::secrets::{SecretAttributes, SecretName};
use crate::unsealed::Core;

/// Stands in for the six random characters at the end of the ARN of a secret that does not exist.
/// `*` and `??????` in a policy match it.
pub const UNKNOWN_SUFFIX: &str = "??????";

impl<'r> TargetCheck<'r, '_> {
    /// Decides on the secret that `reference` names: by name, by ARN, or by ARN without its suffix.
    pub(super) fn secret(&self, reference: &str) -> Result<Resource, Failure> {
        let call = self.call;
        let named = SecretName::of_partial_arn(reference);
        let is_own = named.is_none_or(|name| name.account == call.caller.account);
        let Some(secret) = look_up(call.core, (call.caller.account, &call.region), reference)?
        else {
            return match is_own {
                true => self.absent_secret(reference),
                false => Err(self.unseen()),
            };
        };
        let resource_ref = match (secret.policy(), is_own) {
            (None, false) => return Err(self.unseen()),
            _ => resource_ref(&*secret),
        };
        if is_own {
            call.note_resource(secret.arn().to_owned());
        }
        let fill = |keys: &mut Keys<'r>| {
            (self.fill)(keys);
            condition_keys(&*secret, keys);
        };
        let denied = match decide(self.requester, self.action, &*secret, &fill)? {
            Verdict::Allowed if is_own => return Ok(Resource::Secret(Some(secret))),
            Verdict::Allowed => {
                call.note_foreign_resource(secret.arn().to_owned(), secret.account());
                return Ok(Resource::Secret(Some(secret)));
            }
            Verdict::Denied(denied) => denied,
        };
        if is_own {
            self.note_denial(self.action, &resource_ref, &denied.0, &fill);
        } else if denied.is_of_callers_side() {
            self.note_denial(
                self.action,
                &ResourceRef::Own(reference, &[]),
                &denied.0,
                self.fill,
            );
        } else {
            return Err(self.unseen());
        }
        Err((self.requester).refusal(self.action, Where::Resource(reference), &denied))
    }

    /// Decides on a secret of the caller's account that does not exist.
    fn absent_secret(&self, reference: &str) -> Result<Resource, Failure> {
        let place = (self.call.caller.account, self.call.region.clone());
        let arn = match SecretName::of_partial_arn(reference) {
            Some(_) if SecretName::of_arn(reference).is_some() => reference.to_owned(),
            Some(name) => name.arn(UNKNOWN_SUFFIX),
            None => SecretName::at(&place, reference).arn(UNKNOWN_SUFFIX),
        };
        self.planned_secret(&arn, reference, &[])
    }

    /// Decides on a secret that is to be created. The tags of the request count as the secret's
    /// tags (IAM User Guide, "Define permissions to access AWS resources based on tags").
    pub(super) fn new_secret(&self, name: &str) -> Result<Resource, Failure> {
        let place = (self.call.caller.account, self.call.region.clone());
        let mut keys = Keys::default();
        (self.fill)(&mut keys);
        let tags = keys
            .request_tag_pairs()
            .iter()
            .map(|&(key, value)| TagRecord {
                key: key.to_owned(),
                value: value.to_owned(),
            });
        let arn = SecretName::at(&place, name).arn(UNKNOWN_SUFFIX);
        self.planned_secret(&arn, name, &tags.collect::<Vec<_>>())
    }

    fn planned_secret(
        &self,
        arn: &str,
        reference: &str,
        tags: &[TagRecord],
    ) -> Result<Resource, Failure> {
        let fill = |keys: &mut Keys<'r>| {
            (self.fill)(keys);
            keys.one("secretsmanager:secretid", arn.to_owned());
        };
        self.account(
            &ResourceRef::Own(arn, tags),
            Where::Resource(reference),
            &fill,
        )?;
        Ok(Resource::Secret(None))
    }
}

/// Requires a permission on `secret` beyond those of the operation's targets. `secret` can be the
/// stored secret, or the secret as a change would leave it. `fill` adds the condition keys of the
/// request. Errors: AccessDeniedException.
pub fn require_on_secret<'i>(
    call: &Call<'_>,
    action: &str,
    secret: &dyn SecretAttributes,
    fill: &dyn Fn(&mut Keys<'i>),
) -> Result<(), Failure> {
    let fill = |keys: &mut Keys<'i>| {
        fill(keys);
        condition_keys(secret, keys);
    };
    let is_own = secret.account() == call.caller.account;
    if !is_own && secret.policy().is_none() {
        let text = text::denied_unseen(&call.caller.arn, action);
        return Err(refuse_with(KmsException::AccessDenied, text));
    }
    let requester = Requester::of_call(call)?;
    match decide(&requester, action, secret, &fill)? {
        Verdict::Allowed => Ok(()),
        Verdict::Denied(denied) => {
            if is_own {
                call.note_denial(requester.describe(
                    action,
                    &resource_ref(secret),
                    &denied.0,
                    &fill,
                ));
            }
            Err(requester.refusal(action, Where::Resource(secret.arn()), &denied))
        }
    }
}

/// Requires `action` on `arn`, which may be `*`, in addition to the permissions of the operation's
/// targets. Only identity policies can allow it. Errors: AccessDeniedException.
pub fn require_on_arn(call: &Call<'_>, action: &str, arn: &str) -> Result<(), Failure> {
    let (requester, resource_ref) = (Requester::of_call(call)?, ResourceRef::Own(arn, &[]));
    let place = resource_ref.arn().map_or(Where::Nowhere, Where::Resource);
    requester.require(call, action, (&resource_ref, place), &|_| {})
}

/// Authorizes `action` on `secret`.
///
/// A replica in another Region has a copy of its primary's policy. A Deny in that policy that names
/// the primary's ARN therefore applies to the replica too, even after the replica is promoted to a
/// standalone secret.
pub fn decide<'i>(
    requester: &Requester<'_>,
    action: &str,
    secret: &dyn SecretAttributes,
    fill: &dyn Fn(&mut Keys<'i>),
) -> Result<Verdict, Failure> {
    let verdict = requester.decide(action, &resource_ref(secret), fill)?;
    let (Some(policy), Verdict::Allowed) = (secret.policy(), &verdict) else {
        return Ok(verdict);
    };
    for arn in policy_origins(secret) {
        let as_primary = ResourceRef::Shared(arn, secret.account(), policy, secret.tags());
        let fill = |keys: &mut Keys<'i>| {
            // `fill` sets this condition key too, but the value that is added first takes
            // precedence.
            keys.one("secretsmanager:secretid", arn.to_owned());
            fill(keys);
        };
        // Only the resource policy is replicated. Other policies refer to the replica by its own
        // ARN.
        let decision = strongroom_policy::decide(&Case {
            action,
            resource: strongroom_policy::Resource {
                arn: Some(arn),
                owner: secret.account(),
            },
            caller: &requester.caller.principal(),
            context: &requester.context(action, &as_primary, &fill),
            guardrails: &[],
            resource_policy: ResourcePolicy::Beside(policy),
            identity: &[],
            boundary: None,
            session: None,
            grants: &[],
        });
        if let Outcome::Denied(denial @ (Denial::Explicit(_) | Denial::Undetermined)) =
            decision.outcome
        {
            return Ok(Verdict::Denied(Denied(denial)));
        }
    }
    Ok(verdict)
}

/// Returns the ARNs of the secret's current and former primaries. A Deny in the secret's policy
/// that names one of them applies to the secret too: see [`decide`].
pub fn policy_origins(secret: &dyn SecretAttributes) -> impl Iterator<Item = &str> {
    let primary = secret.primary_arn();
    let primary = primary.filter(|_| secret.primary_region().is_some());
    let former = secret.former_primaries().iter().map(String::as_str);
    former.chain(primary)
}

/// Returns the secret that `reference` means to a caller of `account` in `region`. An ARN is first
/// tried as a complete one, with the random suffix, and then as one without. The text alone cannot
/// decide that, because a name may itself end in a hyphen and six characters.
pub fn look_up(
    core: &Core,
    (account, region): (AccountId, &Region),
    reference: &str,
) -> Result<Option<Arc<dyn SecretAttributes>>, Failure> {
    let Some(name) = SecretName::of_partial_arn(reference) else {
        let name = SecretName::at(&(account, region.clone()), reference);
        return core.catalog.secret(&core.records, &name);
    };
    if name.region != *region {
        return Ok(None);
    }
    match core.catalog.secret_with_arn(&core.records, reference)? {
        Some(secret) => Ok(Some(secret)),
        None => core.catalog.secret(&core.records, &name),
    }
}

/// Returns a secret as a resource for authorization. One without a policy must belong to the
/// caller's account.
pub fn resource_ref(secret: &dyn SecretAttributes) -> ResourceRef<'_> {
    match secret.policy() {
        Some(policy) => ResourceRef::Shared(secret.arn(), secret.account(), policy, secret.tags()),
        None => ResourceRef::Own(secret.arn(), secret.tags()),
    }
}

/// Adds the condition keys that describe `secret` (Service Authorization Reference, "Condition keys
/// for AWS Secrets Manager").
pub fn condition_keys(secret: &dyn SecretAttributes, keys: &mut Keys<'_>) {
    keys.one("secretsmanager:secretid", secret.arn().to_owned());
    keys.maybe(
        "secretsmanager:secretprimaryregion",
        secret.primary_region().map(|region| region.to_string()),
    );
    keys.maybe(
        "secretsmanager:resource/allowrotationlambdaarn",
        secret.rotation_function().map(str::to_owned),
    );
}
