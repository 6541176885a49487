//! Evaluates the permission of a recorded denial again, for the same caller, session and request.
//! The answer is "unknown" unless the request still leads to the same resource, and every input that
//! a policy tests is either recorded or looked up.

use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::Requester;
use strongroom_core::access::authorize::secrets::UNKNOWN_SUFFIX;
use strongroom_core::call::{Call, Source, Via};
use strongroom_core::failure::Failure;
use strongroom_core::identity::{Caller, Session};
use strongroom_core::storage::records::decisions::{DecisionRecord, RequestRecord, ResourceType};
use strongroom_core::storage::secrets::DEFAULT_KEY;
use strongroom_core::storage::session_source::SessionSources;
use strongroom_core::unsealed::Core;
use strongroom_policy::{Arn, Decision, applicable};
use strongroom_service_secretsmanager::repository::SecretRecords;

use super::asked::{Finding, Posed, Resource, caller_with_id, entity, region};
use super::dependence::{Dependence, SessionGrants};
use super::weighed::Weighed;
use super::{Unexplained, name_of, reason};

/// Condition keys that a real call derives from records other than its resource's.
const LOOKED_UP_KEYS: [&str; 3] = [
    "iam:permissionsboundary",
    "kms:reencryptonsamekey",
    "secretsmanager:kmskeyarn",
];
/// The actions on IAM resources that are decided before the resource exists.
const IAM_CREATION: [&str; 3] = ["iam:CreatePolicy", "iam:CreateRole", "iam:CreateUser"];
/// Condition keys that describe the stored state of a secret.
const SECRET_KEYS: [&str; 2] = [
    "secretsmanager:resource/allowrotationlambdaarn",
    "secretsmanager:secretprimaryregion",
];

/// The decision that a recorded call would get now.
pub(crate) struct Repeated {
    /// `allowed`, `explicit-deny`, `implicit-deny` or `unknown`.
    pub decision: &'static str,
    /// The cause, as a clause.
    pub reason: String,
}

/// The resource of a recorded denial, as it is now.
pub(crate) struct CurrentResource {
    pub resource: Resource,
    /// False for the types whose tags explanations do not look up.
    pub has_tags: bool,
}

/// Looks up the resource of `decision`. Returns `None` unless it still has that ARN in the caller's
/// account, or is of a type that needs no lookup.
pub(crate) fn current_resource(
    call: &Call<'_>,
    decision: &DecisionRecord,
) -> Result<Option<CurrentResource>, Failure> {
    let (account, arn) = (call.caller.account, decision.resource.as_str());
    let parsed = arn.parse::<Arn>().ok();
    let own = parsed.filter(|parsed| parsed.account() == account.as_str());
    let untagged = || CurrentResource {
        resource: Resource::Own(arn.to_owned(), Vec::new()),
        has_tags: false,
    };
    let found = match (decision.resource_type, own.as_ref().map(Arn::service)) {
        (None, _) => None,
        (Some(ResourceType::Other), _) if arn == "*" => Some(Resource::Nothing),
        (Some(ResourceType::Other), Some("iam")) if IAM_CREATION.contains(&&*decision.action) => {
            return Ok(Some(untagged()));
        }
        (Some(ResourceType::Other), Some("iam")) => {
            let found = own.map(|own| entity(&call.core.records, account, &own));
            (found.transpose()?.flatten()).map(|(arn, tags)| Resource::Own(arn, tags))
        }
        // A secret's policy does not apply to the actions of other services.
        (Some(ResourceType::Other), Some("secretsmanager"))
            if decision.action.starts_with("secretsmanager:") =>
        {
            // A secret that did not exist is recorded without its suffix.
            let name = arn
                .strip_suffix(UNKNOWN_SUFFIX)
                .and_then(|it| it.strip_suffix('-'));
            match look_up(call, decision, name.unwrap_or(arn))? {
                None if name.is_some() => return Ok(Some(untagged())),
                found => found,
            }
        }
        (Some(ResourceType::Other), Some("ssm")) => look_up(call, decision, arn)?,
        (Some(ResourceType::Other), _) => return Ok(Some(untagged())),
        (Some(_), _) => look_up(call, decision, arn)?,
    };
    let is_recorded = |found: &Resource| match found {
        Resource::InBucket(_, bucket) => bucket.record.account == account,
        found => found.arn() == arn,
    };
    Ok(found.filter(is_recorded).map(|resource| CurrentResource {
        resource,
        has_tags: true,
    }))
}

/// Returns the key, secret, role or bucket that `reference` names in the Region of `decision`.
fn look_up(
    call: &Call<'_>,
    decision: &DecisionRecord,
    reference: &str,
) -> Result<Option<Resource>, Failure> {
    let found = region(&decision.resource, call.region.as_str()).and_then(|region| {
        let finding = Finding {
            core: call.core,
            caller: &call.caller,
            region: &region,
            action: &decision.action,
        };
        finding.resource(reference)
    });
    match found {
        // A parameter has no policy of its own.
        Ok(found) if decision.action.starts_with("ssm:") => Ok(Some(found)),
        Ok(Resource::Own(..)) | Err(Unexplained::Question(_) | Unexplained::Refused(_)) => Ok(None),
        Ok(found) => Ok(Some(found)),
        Err(Unexplained::Failed(failure)) => Err(failure),
    }
}

/// Returns whether the alias or secret through which the call reached a key still names that key.
fn leads_to_same_key(
    call: &Call<'_>,
    decision: &DecisionRecord,
    request: &RequestRecord,
) -> Result<bool, Failure> {
    let aliases = request
        .keys
        .iter()
        .filter(|it| it.key == "kms:requestalias");
    let mut references: Vec<_> = aliases.flat_map(|it| it.values.clone()).collect();
    let pairs = request.encryption_context.iter();
    for pair in pairs.filter(|pair| request.via.is_some() && pair.key == "SecretARN") {
        let Some(secret) = call.core.records.secret_with_arn(&pair.value)? else {
            return Ok(false);
        };
        let key_id = secret.record.kms_key_id.as_deref();
        references.push(key_id.unwrap_or(DEFAULT_KEY).to_owned());
    }
    for reference in references {
        let found = look_up(call, decision, &reference)?;
        if found.is_none_or(|found| found.arn() != decision.resource) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Decides the permission of `decision` again. `current` is the result of [`current_resource`].
pub(crate) fn repeat(
    call: &Call<'_>,
    decision: &DecisionRecord,
    current: Option<CurrentResource>,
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
    let Some(CurrentResource { resource, has_tags }) = current else {
        return Ok(unknown(
            "the resource cannot be looked up under the recorded ARN",
        ));
    };
    if matches!(resource, Resource::Key(..)) && !leads_to_same_key(call, decision, request)? {
        return Ok(unknown(
            "the alias or secret of the call does not name this key",
        ));
    }
    let Some(caller) = caller(call.core, call.caller.account, request)? else {
        return Ok(unknown("the principal no longer exists"));
    };
    let posed = pose(&decision.action, &resource, &caller, request);
    let requester = posed.requester(call.core)?;
    let (current, grant) = posed.decide(&requester)?;
    let is_unknown =
        |key: &str| LOOKED_UP_KEYS.contains(&key) || (key.contains(":resourcetag/") && !has_tags);
    if let Some(input) = unknown_input(&posed, &requester, &current, &is_unknown)? {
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
    is_unknown: &dyn Fn(&str) -> bool,
) -> Result<Option<String>, Failure> {
    let (resource_ref, fill) = (posed.resource.resource_ref(), posed.fill());
    let context = requester.context(&posed.action, &resource_ref, &fill);
    let weighed = Weighed::of(requester, &posed.resource)?;
    let statements = requester.statements(&posed.action, &resource_ref, &context, applicable)?;
    let mut tested = statements
        .iter()
        .flat_map(|it| weighed.condition_keys(it.at));
    if let Some(key) = tested.find(|key| is_unknown(key)) {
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
    core: &Core,
    account: AccountId,
    request: &RequestRecord,
) -> Result<Option<Caller>, Failure> {
    let (id, region) = (&request.principal_id, &request.region);
    if let Some(session) = &request.session {
        let mut session = session.clone();
        // The principal outlasts the sources of its session.
        session.sources = Some(SessionSources::NONE);
        let session = Arc::new(Session::new(session)?);
        return Caller::of_session(&core.records, session, region);
    }

    if request.via.as_ref().is_some_and(|via| via.principal == *id) {
        return Ok(Some(Caller::service(id, account)));
    }
    // Without its recorded session, the call of a role cannot be repeated.
    let caller = caller_with_id(core, id, region)?;
    Ok(caller.filter(|caller| caller.session.is_none() && caller.account == account))
}

fn pose(action: &str, resource: &Resource, caller: &Caller, request: &RequestRecord) -> Posed {
    let source = Source {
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
    };
    let mut posed = Posed::plain(caller, action, resource, source, &request.region);
    for key in &request.keys {
        match key.values.as_slice() {
            // An existing secret supplies its own.
            _ if matches!(resource, Resource::Secret(_))
                && SECRET_KEYS.contains(&key.key.as_str()) => {}
            [value] if !key.is_multivalued => posed.stated.set_one(&key.key, value),
            values => posed.stated.set_many(&key.key, values.to_vec()),
        }
    }
    for pair in &request.encryption_context {
        let (key, value) = (pair.key.as_str(), pair.value.as_str());
        posed.pairs.0.insert(key.into(), value.into());
    }
    let tags = request.request_tags.iter();
    posed
        .tags
        .extend(tags.map(|tag| (tag.key.clone(), tag.value.clone())));
    posed
}
