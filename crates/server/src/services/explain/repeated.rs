//! Evaluates a recorded denial again: the same caller, session and request, against the current
//! policies, grants and resource.

use std::sync::Arc;

use strongroom_aws::kms::EncryptionContextType;
use strongroom_base::id::AccountId;
use strongroom_policy::{Arn, Decision, MapContext, applicable};

use super::asked::{Finding, Posed, Resource, entity_tags, region};
use super::dependence::{Dependence, SessionGrants};
use super::weighed::Weighed;
use super::{Unexplained, name_of, reason};
use crate::access::authorize::Requester;
use crate::access::authorize::secrets::UNKNOWN_SUFFIX;
use crate::call::{Call, Source, Via};
use crate::failure::Failure;
use crate::identity::{Caller, Session};
use crate::kms::Kms;
use crate::storage::records::decisions::{DecisionRecord, RequestRecord, ResourceType};

/// Condition keys that a real call derives from records other than its resource's.
const LOOKED_UP_KEYS: [&str; 3] = [
    "iam:permissionsboundary",
    "kms:reencryptonsamekey",
    "secretsmanager:kmskeyarn",
];
/// Condition keys that describe the stored state of a secret.
const SECRET_KEYS: [&str; 2] = [
    "secretsmanager:resource/allowrotationlambdaarn",
    "secretsmanager:secretprimaryregion",
];

/// The decision that a recorded call would get now.
pub(in crate::services) struct Repeated {
    /// `allowed`, `explicit-deny`, `implicit-deny` or `unknown`.
    pub decision: &'static str,
    /// The cause, as a clause.
    pub reason: String,
}

/// Looks up the resource of `decision`. Returns `None` if it was deleted or replaced, or is not in
/// the caller's account.
pub(in crate::services) fn current_resource(
    call: &Call<'_>,
    decision: &DecisionRecord,
) -> Result<Option<Resource>, Failure> {
    let (kms, account, arn) = (call.kms, call.caller.account, &decision.resource);
    let look_up = |arn: &str| {
        let found = region(arn, call.region.as_str()).and_then(|region| {
            let finding = Finding {
                kms,
                caller: &call.caller,
                region: &region,
                action: &decision.action,
            };
            finding.resource(arn)
        });
        match found {
            Ok(found) => Ok(Some(found)),
            Err(Unexplained::Question(_) | Unexplained::Refused(_)) => Ok(None),
            Err(Unexplained::Failed(failure)) => Err(failure),
        }
    };
    let is_secret = |found: &Resource| matches!(found, Resource::Secret(_));
    let plain = |tags| Some(Resource::Own(arn.clone(), tags));
    Ok(match (decision.resource_type, arn.parse::<Arn>()) {
        (None, _) => None,
        (Some(ResourceType::Key), _) => look_up(arn)?,
        (Some(ResourceType::Role), _) => {
            look_up(arn)?.filter(|it| matches!(it, Resource::Role(..)))
        }
        (Some(ResourceType::Bucket), _) => look_up(arn)?.filter(
            |it| matches!(it, Resource::InBucket(_, bucket) if bucket.record.account == account),
        ),
        (Some(ResourceType::Other), _) if arn == "*" => Some(Resource::Nothing),
        (Some(ResourceType::Other), Ok(parsed)) if parsed.account() == account.as_str() => {
            match (parsed.service(), arn.strip_suffix(UNKNOWN_SUFFIX)) {
                // The secret did not exist, and would now have an ARN and perhaps a policy.
                ("secretsmanager", Some(name)) => {
                    let found = look_up(name.strip_suffix('-').unwrap_or(name))?;
                    plain(Vec::new()).filter(|_| !found.as_ref().is_some_and(is_secret))
                }
                ("secretsmanager", None) => {
                    look_up(arn)?.filter(|it| is_secret(it) && it.arn() == arn)
                }
                ("iam", _) => {
                    plain(entity_tags(&kms.records, account, &parsed)?.unwrap_or_default())
                }
                _ => plain(Vec::new()),
            }
        }
        (Some(ResourceType::Other), _) => plain(Vec::new()),
    })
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
        return Ok(unknown(
            "the resource was created or deleted after the call",
        ));
    };
    let Some(caller) = caller(call.kms, call.caller.account, request)? else {
        return Ok(unknown("the principal does not exist any more"));
    };
    let posed = pose(&decision.action, resource, caller, request);
    let requester = posed.requester(call.kms)?;
    let (current, grant) = posed.decide(&requester)?;
    if let Some(input) = unknown_input(&posed, &requester, &current)? {
        return Ok(unknown(&format!(
            "it depends on {input}, which is not looked up again"
        )));
    }
    Ok(Repeated {
        decision: name_of(&current),
        reason: reason(&current, grant.as_ref(), &requester),
    })
}

/// Names an input that a current policy or grant tests, and that neither the record nor the
/// resource supplies.
fn unknown_input(
    posed: &Posed,
    requester: &Requester<'_>,
    current: &Decision,
) -> Result<Option<String>, Failure> {
    let (thing, fill) = (posed.resource.thing(), posed.fill());
    let context = requester.context(&posed.action, &thing, &fill);
    let weighed = Weighed::of(requester, &posed.resource)?;
    let has_current_tags = match &posed.resource {
        Resource::Own(arn, _) => match arn.parse::<Arn>() {
            Ok(arn) if arn.service() == "iam" => {
                entity_tags(&requester.kms.records, posed.caller.account, &arn)?.is_some()
            }
            _ => false,
        },
        _ => true,
    };
    let statements = requester.statements(&posed.action, &thing, &context, applicable)?;
    let mut tested = statements
        .iter()
        .flat_map(|it| weighed.condition_keys(it.at));
    let is_unknown = |key: &String| {
        LOOKED_UP_KEYS.contains(&key.as_str())
            || (key.contains(":resourcetag/") && !has_current_tags)
    };
    if let Some(key) = tested.find(is_unknown) {
        return Ok(Some(key));
    }
    if posed.action != "kms:CreateGrant" {
        return Ok(None);
    }
    let sessions = &mut SessionGrants::default();
    let dependence = Dependence::of((posed, requester), (current, &weighed), sessions)?;
    Ok((!dependence.grants.is_empty()).then(|| "the scope of a parent grant".to_owned()))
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
    // An existing secret supplies its own.
    let is_secret = matches!(resource, Resource::Secret(_));
    for key in &request.keys {
        if is_secret && SECRET_KEYS.contains(&key.key.as_str()) {
            continue;
        }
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
