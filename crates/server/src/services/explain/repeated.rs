//! Evaluates a recorded denial again: the same caller, session and request, against the current
//! policies, grants and resource.

use std::sync::Arc;

use strongroom_aws::kms::EncryptionContextType;
use strongroom_base::id::AccountId;
use strongroom_policy::{Arn, MapContext};

use super::asked::{Finding, Posed, Resource, entity_tags, region};
use super::{Unexplained, name_of, reason};
use crate::call::{Call, Source, Via};
use crate::failure::Failure;
use crate::identity::{Caller, Session};
use crate::kms::Kms;
use crate::storage::records::decisions::{DecisionRecord, RequestRecord, ResourceType};

/// The decision that a recorded call would get now.
pub(in crate::services) struct Repeated {
    /// `allowed`, `explicit-deny`, `implicit-deny` or `unknown`.
    pub decision: &'static str,
    /// The cause, as a clause.
    pub reason: String,
}

/// Looks up the resource of `decision`. Returns `None` if it is gone or not in the caller's account.
pub(in crate::services) fn current_resource(
    call: &Call<'_>,
    decision: &DecisionRecord,
) -> Result<Option<Resource>, Failure> {
    let Some(resource_type) = decision.resource_type else {
        return Ok(None);
    };
    let (kms, account, arn) = (call.kms, call.caller.account, &decision.resource);
    let look_up = || {
        let finding = Finding {
            kms,
            caller: &call.caller,
            region: &region(arn, call.region.as_str())?,
            action: &decision.action,
        };
        finding.resource(arn)
    };
    let found = match look_up() {
        Ok(found) => Some(found),
        Err(Unexplained::Question(_) | Unexplained::Refused(_)) => None,
        Err(Unexplained::Failed(failure)) => return Err(failure),
    };
    let is_recorded = |found: &Resource| match (resource_type, found) {
        (ResourceType::Key, Resource::Key(..))
        | (ResourceType::Role, Resource::Role(..))
        | (ResourceType::Other, Resource::Nothing) => true,
        (ResourceType::Bucket, Resource::InBucket(_, bucket)) => bucket.record.account == account,
        (ResourceType::Other, Resource::Secret(secret)) => {
            secret.arn == *arn && secret.record.account == account
        }
        _ => false,
    };
    let found = found.filter(is_recorded);
    if found.is_some() || resource_type != ResourceType::Other {
        return Ok(found);
    }
    let current = match arn.parse::<Arn>() {
        Ok(arn) if arn.service() == "iam" && arn.account() == account.as_str() => {
            entity_tags(&kms.records, account, &arn)?
        }
        _ => None,
    };
    let recorded = || Some(decision.request.as_ref()?.resource_tags.clone());
    let tags = current.or_else(recorded).unwrap_or_default();
    Ok(Some(Resource::Own(arn.clone(), tags)))
}

/// Decides the call of `decision` again. `resource` is the result of [`current_resource`].
pub(in crate::services) fn repeat(
    call: &Call<'_>,
    decision: &DecisionRecord,
    resource: Option<Resource>,
) -> Result<Repeated, Failure> {
    let unknown = |reason: &str| Repeated {
        decision: "unknown",
        reason: reason.to_owned(),
    };
    if decision.resource_type.is_none() {
        return Ok(unknown("the resource belongs to another account"));
    }
    let Some(request) = &decision.request else {
        return Ok(unknown("the audit log does not keep all of its inputs"));
    };
    let Some(resource) = resource else {
        return Ok(unknown("the resource does not exist any more"));
    };
    let Some(caller) = caller(call.kms, call.caller.account, request)? else {
        return Ok(unknown("the principal does not exist any more"));
    };
    let posed = pose(&decision.action, resource, caller, request);
    let requester = posed.requester(call.kms)?;
    let (current, grant) = posed.decide(&requester)?;
    Ok(Repeated {
        decision: name_of(&current),
        reason: reason(&current, grant.as_ref(), &requester),
    })
}

fn caller(
    kms: &Kms,
    account: AccountId,
    request: &RequestRecord,
) -> Result<Option<Caller>, Failure> {
    let (id, region) = (&request.principal_id, &request.region);
    if let Some(session) = &request.session {
        let session = Arc::new(Session::new(session.clone())?);
        return Caller::of_session(&kms.records, session, region);
    }
    if id == account.as_str() {
        return Ok(Some(Caller::root(account, String::new(), region)));
    }
    if request.via.as_ref().is_some_and(|via| via.principal == *id) {
        return Ok(Some(Caller::service(id, account)));
    }
    let user = kms.records.user_with_id(id)?;
    Ok(user.map(|user| Caller::user(user, String::new(), region)))
}

fn pose(action: &str, resource: Resource, caller: Caller, request: &RequestRecord) -> Posed {
    let mut stated = MapContext::new();
    for key in &request.keys {
        match key.values.as_slice() {
            [value] if !key.is_multivalued => stated.set_one(&key.key, value),
            values => stated.set_many(&key.key, values.to_vec()),
        }
    }
    let mut pairs = EncryptionContextType::default();
    for pair in &request.encryption_context {
        let (key, value) = (pair.key.as_str(), pair.value.as_str());
        pairs.0.insert(key.into(), value.into());
    }
    let tags = request.request_tags.iter();
    Posed {
        action: action.to_owned(),
        resource,
        caller,
        source: Source {
            address: request.address,
            user_agent: request.user_agent.clone(),
            is_secure: request.is_secure,
            tls: None,
            via: request.via.as_ref().map(|via| Via {
                principal: via.principal.clone(),
                source_arn: via.source_arn.clone(),
                source_account: via.source_account.clone(),
            }),
            condition_keys: Vec::new(),
        },
        region: request.region.clone(),
        stated,
        pairs,
        tags: tags
            .map(|tag| (tag.key.clone(), tag.value.clone()))
            .collect(),
    }
}
