//! Captures a denial for the audit log at the moment of the decision. The policies, the session and
//! most condition keys cannot be recovered from the event afterwards.

use strongroom_policy::{Arn, At, Context, Denial, PolicyType, Values, unmet};

use super::conditions::RequestContext;
use super::denial_details::condition;
use super::documents::PolicyDocument;
use super::{Denied, Requester, ResourceRef};
use crate::failure::Failure;
use crate::identity::{Caller, Identity, root_arn, user_arn};
use crate::storage::records::decisions::{
    DecisionRecord, HolderRecord, RequestKeyRecord, RequestRecord, ResourceType, StatementRecord,
    ViaRecord,
};
use crate::storage::records::{ConditionRecord, SessionRecord, TagRecord};

/// The most statements that one record quotes.
const STATEMENTS_MAX: usize = 5;
/// The condition key for the seconds since the caller used MFA. Its value is recorded with the
/// denial, because a later evaluation of the same request would compute a greater age.
const MFA_AGE: &str = "aws:multifactorauthage";

/// Returns the record of a denial, or `None` if the caller's account may not learn its cause.
pub(super) fn decision(
    requester: &Requester<'_>,
    resource_ref: &ResourceRef<'_>,
    denial: &Denial,
    context: &RequestContext<'_, '_>,
) -> Option<DecisionRecord> {
    let caller = &requester.caller;
    // This combination stands for a role that does not exist. No policy was evaluated for it, so
    // there is no decision to record.
    let is_absent = matches!(resource_ref, ResourceRef::Own(..))
        && *denial == Denial::Missing(PolicyType::Resource);
    if is_absent || context.owner != caller.account {
        return None;
    }
    let mut record = DecisionRecord {
        principal: caller.arn.clone(),
        action: context.action.to_owned(),
        resource: resource_ref.arn().unwrap_or("*").to_owned(),
        resource_type: None,
        is_explicit: matches!(denial, Denial::Explicit(_)),
        reason: denial.to_string(),
        missing: None,
        policies: Vec::new(),
        statements: Vec::new(),
        request: None,
        holder: holder(caller),
    };
    if let Denial::Missing(policy_type) = denial {
        record.missing = Some(policy_type.id().to_owned());
    }
    // For another account's key or secret, `resource_ref` holds only the ARN. It lacks the policy
    // and tags that the decision used, so no statements can be quoted.
    if is_foreign(requester, &record.resource) && Denied(*denial).is_of_callers_side() {
        return Some(record);
    }
    record.resource_type = Some(match resource_ref {
        ResourceRef::Own(..) | ResourceRef::OwnIn(_) | ResourceRef::Shared(..) => {
            ResourceType::Other
        }
        ResourceRef::Key(_) | ResourceRef::KeyUnder(..) => ResourceType::Key,
        ResourceRef::Guarded(..) => ResourceType::Role,
        ResourceRef::InBucket(..) => ResourceType::Bucket,
    });
    record.request = request(requester, context);
    if let Err(failure) = quote(requester, resource_ref, denial, context, &mut record) {
        tracing::warn!(%failure, "the statements of a denial cannot be recorded");
    }
    Some(record)
}

fn holder(caller: &Caller) -> Option<HolderRecord> {
    let partition = caller.partition();
    let (id, arn) = match &caller.identity {
        Identity::Root | Identity::FederatedUser(None) => (
            caller.account.as_str(),
            root_arn(partition, &caller.account),
        ),
        Identity::User(user) | Identity::FederatedUser(Some(user)) => {
            let entity = &user.record.entity;
            (entity.id.as_str(), user_arn(partition, entity))
        }
        Identity::Role(role, arn) => (role.record.entity.id.as_str(), arn.clone()),
        Identity::Service | Identity::Web(_) | Identity::FormerRole(_) | Identity::Anonymous => {
            return None;
        }
    };
    let id = id.to_owned();
    Some(HolderRecord { id, arn })
}

fn is_foreign(requester: &Requester<'_>, resource: &str) -> bool {
    let own = ["", "aws", requester.caller.account.as_str()];
    (resource.parse::<Arn>()).is_ok_and(|arn| !own.contains(&arn.account()))
}

/// Adds to `record` the Deny that matched. If there is none, it adds the names of the policies that
/// lack an Allow, and the statements whose conditions failed or were undetermined.
fn quote(
    requester: &Requester<'_>,
    resource_ref: &ResourceRef<'_>,
    denial: &Denial,
    context: &RequestContext<'_, '_>,
    record: &mut DecisionRecord,
) -> Result<(), Failure> {
    let positions = match denial {
        Denial::Explicit(at) => vec![*at],
        Denial::Missing(_) | Denial::Undetermined => {
            let found = requester.statements(context.action, resource_ref, context, unmet)?;
            found.iter().take(STATEMENTS_MAX).map(|it| it.at).collect()
        }
    };
    for policy_type in PolicyType::ALL {
        let is_missing = *denial == Denial::Missing(policy_type);
        let of_type = || positions.iter().filter(|at| at.policy_type == policy_type);
        if !is_missing && of_type().next().is_none() {
            continue;
        }
        let documents = requester.documents(resource_ref, policy_type)?;
        for at in of_type() {
            let document = documents.get(at.policy);
            let quoted = document.and_then(|document| statement(document, at, context));
            record.statements.push(quoted.ok_or(Failure::Conflict)?);
        }
        if is_missing {
            record.policies = documents.into_iter().map(|it| it.name).collect();
        }
    }
    Ok(())
}

fn statement(
    document: &PolicyDocument,
    at: &At,
    context: &RequestContext<'_, '_>,
) -> Option<StatementRecord> {
    let policy = document.parse().ok()?;
    let parsed = policy.statements().get(at.statement..=at.statement)?;
    let tested = policy.condition_keys_of(parsed).into_iter().map(|key| {
        let values = Vec::new();
        condition(context, &key).unwrap_or(ConditionRecord { key, values })
    });
    // A JSON string cannot span lines, so this removes only indentation.
    let text = document.statement(at.statement)?.lines().map(str::trim);
    Some(StatementRecord {
        policy_type: at.policy_type.id().to_owned(),
        policy: document.name.clone(),
        number: at.statement + 1,
        sid: parsed.first()?.sid.clone(),
        text: Some(text.collect()),
        conditions: tested.collect(),
    })
}

/// Returns the inputs of the decision that came with the request rather than from the store, so
/// that the decision can be evaluated again. Returns `None` if one of them cannot be recorded.
fn request(requester: &Requester<'_>, context: &RequestContext<'_, '_>) -> Option<RequestRecord> {
    let (caller, source, keys) = (&requester.caller, requester.source, context.keys());
    if matches!(caller.identity, Identity::Web(_)) || !keys.are_plain() {
        return None;
    }
    let of_source = source.condition_keys.iter().map(|(name, _)| *name);
    let mut recorded = Vec::new();
    for name in keys.names().chain(of_source).chain([MFA_AGE]) {
        let (values, is_multivalued) = match context.values(name).ok()? {
            Values::Absent => continue,
            Values::One(value) => (vec![value], false),
            Values::Many(values) => (values, true),
            Values::Spellings(_) => return None,
        };
        recorded.push(RequestKeyRecord {
            key: name.to_owned(),
            values: values.into_iter().map(Into::into).collect(),
            is_multivalued,
        });
    }
    let pairs = |pairs: &[(&str, &str)]| {
        let owned = pairs.iter().map(|&(key, value)| TagRecord {
            key: key.to_owned(),
            value: value.to_owned(),
        });
        owned.collect()
    };
    Some(RequestRecord {
        principal_id: caller.user_id.clone(),
        session: caller.session.as_ref().map(|session| SessionRecord {
            secret: Vec::new(),
            padding: None,
            sources: None,
            ..session.record.clone()
        }),
        region: context.region.clone(),
        address: source.address,
        user_agent: source.user_agent.clone(),
        is_secure: source.is_secure,
        via: source.via.as_ref().map(|via| ViaRecord {
            principal: via.principal.clone(),
            source_arn: via.source_arn.clone(),
            source_account: via.source_account.clone(),
        }),
        keys: recorded,
        encryption_context: pairs(keys.context_pairs()),
        request_tags: pairs(keys.request_tag_pairs()),
    })
}
