//! The permissions that a question needs: on its resource, which must belong to the caller's
//! account, and on the principals and policies that the answer describes.

use strongroom_aws::error::KmsException;
use strongroom_aws::text::Where;
use strongroom_core::access::authorize::{
    Denied, Entity, Keys, NamedResource, Requester, ResourceRef, Target, Verdict,
};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{Bound, Caller, Identity, bound};
use strongroom_core::storage::records::decisions::HolderRecord;
use strongroom_policy::{Arn, Denial, PolicyType, Principal};

use crate::explain::{Finding, Resource, Unexplained, bucket_of, caller_with_id};

/// AWS requires this action to evaluate the policies of a principal.
pub(crate) const SIMULATE: &str = "iam:SimulatePrincipalPolicy";

/// Returns the target for a key ID, an alias, an ARN or `*`.
pub(super) fn target(reference: &str) -> Target<'_> {
    Target::Entity(Entity::Concealed(reference, look_up))
}

/// Requires the call's own action on the resource that was evaluated, because an alias may have
/// been moved to another key since the call was authorized. For ListAccess on a key, the
/// permissions of the report can replace a missing Allow.
pub(super) fn require_on_resource(
    call: &Call<'_>,
    reference: &str,
    resource: &Resource,
) -> Result<(), Failure> {
    let action = format!("strongroom:{}", call.op.name);
    let resource_ref = ResourceRef::Own(resource.arn(), resource.tags());
    if let ("ListAccess", Resource::Key(..)) = (call.op.name, resource)
        && let Verdict::Denied(Denied(Denial::Missing(PolicyType::Identity))) =
            Requester::of_call(call)?.decide(&action, &resource_ref, &|_| {})?
        && missing_reads(call, resource)?.is_empty()
        && may_in_account(call, "kms:ListKeys")?
    {
        return Ok(());
    }
    require(call, &action, &resource_ref, reference)
}

/// Returns the actions that the caller lacks to read everything that decides on `resource`.
pub(super) fn missing_reads(
    call: &Call<'_>,
    resource: &Resource,
) -> Result<Vec<&'static str>, Failure> {
    let mut missing = Vec::new();
    for &read in call.core.catalog.needs(resource.service()).reads {
        let is_allowed = match read {
            "kms:ListAliases" => may_in_account(call, read)?,
            _ => may_on(call, read, resource)?,
        };
        missing.extend((!is_allowed).then_some(read));
    }
    Ok(missing)
}

/// Requires [`SIMULATE`] on a principal. A service has no identity-based policies, and needs
/// nothing.
pub(super) fn require_on_principal(call: &Call<'_>, principal: &str) -> Result<(), Failure> {
    if Principal::parse("Service", principal).is_some() {
        return Ok(());
    }
    let found = match bound(call.core, "AWS", principal, call.region.partition())? {
        Bound::ById(_, id) => caller_with_id(call.core, &id, &call.region)?,
        _ if principal == call.caller.account.as_str() => {
            caller_with_id(call.core, principal, &call.region)?
        }
        Bound::AsWritten | Bound::Absent => None,
    };
    let resource_ref = found
        .as_ref()
        .map_or(ResourceRef::Own(principal, &[]), as_resource);
    require(call, SIMULATE, &resource_ref, principal)
}

/// Requires [`SIMULATE`] on the root, user or role behind a past call.
pub(super) fn require_on_holder(call: &Call<'_>, holder: &HolderRecord) -> Result<(), Failure> {
    match caller_with_id(call.core, &holder.id, &call.region)? {
        Some(caller) => require(call, SIMULATE, &as_resource(&caller), &holder.arn),
        None => require_without_tags(call, SIMULATE, &holder.arn),
    }
}

/// Requires `action` on something whose tags are unknown, so a statement that tests them denies.
pub(super) fn require_without_tags(
    call: &Call<'_>,
    action: &str,
    arn: &str,
) -> Result<(), Failure> {
    let target = (&ResourceRef::Own(arn, &[]), Where::Resource(arn));
    Requester::of_call(call)?.require(call, action, target, &|keys| {
        keys.undetermined_prefix("aws:resourcetag/");
        keys.undetermined_prefix("iam:resourcetag/");
    })
}

/// Returns whether the caller has [`SIMULATE`] on a root, user or role.
pub(super) fn may_evaluate(call: &Call<'_>, principal: &Caller) -> Result<bool, Failure> {
    may(call, SIMULATE, &as_resource(principal))
}

/// Returns the ARN and tags by which policies name a principal, or its role if it is a session.
fn as_resource(principal: &Caller) -> ResourceRef<'_> {
    let tags: &[_] = match &principal.identity {
        Identity::User(user) => &user.record.tags,
        Identity::Role(role, _) => &role.record.tags,
        _ => &[],
    };
    ResourceRef::Own(principal.principal_arn(), tags)
}

/// Returns whether the caller could read the resource's policy through its own service.
pub(super) fn may_read_policy(call: &Call<'_>, resource: &Resource) -> Result<bool, Failure> {
    match resource {
        Resource::Key(..) => may(call, "kms:GetKeyPolicy", &resource.resource_ref()),
        Resource::Secret(_) => may_on(call, "secretsmanager:GetResourcePolicy", resource),
        Resource::InBucket(_, bucket) => may(
            call,
            "s3:GetBucketPolicy",
            &ResourceRef::InBucket(&bucket.arn(), bucket),
        ),
        Resource::Role(arn, _) => may(call, "iam:GetRole", &ResourceRef::Own(arn, resource.tags())),
        Resource::Nothing | Resource::Own(..) => Ok(false),
    }
}

/// No operation returns a guardrail, but a decoded denial quotes its statements.
pub(super) fn may_read_guardrail(call: &Call<'_>) -> Result<bool, Failure> {
    may_in_account(call, "sts:DecodeAuthorizationMessage")
}

/// Returns whether the caller has `action` on `resource_ref`.
pub(super) fn may(
    call: &Call<'_>,
    action: &str,
    resource_ref: &ResourceRef<'_>,
) -> Result<bool, Failure> {
    let verdict = Requester::of_call(call)?.decide(action, resource_ref, &|_| {})?;
    Ok(matches!(verdict, Verdict::Allowed))
}

/// As [`may`], for an action that has no resource.
pub(super) fn may_in_account(call: &Call<'_>, action: &str) -> Result<bool, Failure> {
    may(call, action, &ResourceRef::Own("*", &[]))
}

/// As [`may`], with the condition keys of a secret.
pub(super) fn may_on(call: &Call<'_>, action: &str, resource: &Resource) -> Result<bool, Failure> {
    let resource = resource.for_action(action);
    let fill = |keys: &mut Keys<'_>| resource.condition_keys(keys);
    let (decision, _) = resource.decide(&Requester::of_call(call)?, action, &fill)?;
    Ok(decision.is_allowed())
}

/// A denial names `reference` and not the ARN, which would reveal whether the thing exists.
pub(super) fn require(
    call: &Call<'_>,
    action: &str,
    resource_ref: &ResourceRef<'_>,
    reference: &str,
) -> Result<(), Failure> {
    let target = (resource_ref, Where::Resource(reference));
    Requester::of_call(call)?.require(call, action, target, &|_| {})
}

/// An alias stands for its key, so that it cannot bypass a Deny on that key.
pub(super) fn resource(call: &Call<'_>, reference: &str) -> Result<Resource, Failure> {
    if let Ok(arn) = reference.parse() {
        require_in_scope(call, &arn)?;
    }
    let (core, caller, region) = (call.core, &call.caller, &call.region);
    let finding = Finding {
        core,
        caller,
        region,
        action: "",
    };
    let resource = match finding.resource(reference) {
        Ok(resource) => resource,
        Err(Unexplained::Failed(failure)) => return Err(failure),
        // The operation reports this, once the caller has proved its permission.
        Err(Unexplained::Question(_) | Unexplained::Refused(_)) => {
            Resource::Own(reference.to_owned(), Vec::new())
        }
    };
    if matches!(resource, Resource::Key(..) | Resource::Secret(_)) {
        call.note_resource(resource.arn().to_owned());
    }
    Ok(resource)
}

fn look_up(call: &Call<'_>, reference: &str) -> Result<NamedResource, Failure> {
    let resource = resource(call, reference)?;
    Ok(NamedResource {
        arn: resource.arn().to_owned(),
        tags: resource.tags().to_vec(),
        shared: None,
    })
}

fn require_in_scope(call: &Call<'_>, arn: &Arn) -> Result<(), Failure> {
    let account = call.caller.account;
    let is_own = match (arn.service(), arn.account()) {
        ("s3", _) => bucket_of(call.core, arn)?.is_none_or(|it| it.record.account == account),
        ("iam", "aws") => true,
        (_, owner) => owner == account.as_str(),
    };
    if !is_own {
        let text = "The resource belongs to another account. Its policies cannot be shown to this \
                    account; an operator can run `strongroom explain`.";
        return Err(refuse_with(KmsException::Validation, text));
    }
    match arn.region() {
        "" => Ok(()),
        region if region == call.region.as_str() => Ok(()),
        region => {
            let text = format!("The resource is in {region}. Sign the request for that Region.");
            Err(refuse_with(KmsException::Validation, text))
        }
    }
}
