//! ListAccess: the decisions on one resource for the account's root, users and roles.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::strongroom::{
    AccessLevel, ActionResult, ActionResultList, Allowed, ContextEntryList, ListAccessRequest,
    ListAccessResponse, Marker, OtherPrincipal, OtherPrincipalList, PrincipalAccess,
    PrincipalAccessList, PrincipalType,
};
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::aside::aside;
use strongroom_policy::Values;
use strongroom_service_kms::actions::Actions;

use super::paging::Position;
use super::permissions;
use super::question::{Question, check_context, text_list};
use crate::access::directory::{Directory, list_ids};
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::{Level, one};
use crate::access::subject::Subject;
use crate::access::subjects::List;
use crate::explain::{Explanation, Resource, caller_with_id};

const PAGE_SIZE_DEFAULT: usize = 50;

pub(super) struct ListAccess;

/// The type and the unique ID of a principal to evaluate.
type Candidate = (PrincipalType, String);

impl Operation for ListAccess {
    type Input = ListAccessRequest;
    type Output = ListAccessResponse;

    fn targets(_: &ListAccessRequest) -> Vec<Target<'_>> {
        // `run` authorizes the resource, for which either of two sets of permissions suffices.
        vec![
            Target::Entity(Entity::New("user", "/", "")),
            Target::Entity(Entity::New("role", "/", "")),
        ]
    }

    fn check(input: &ListAccessRequest) -> Result<(), Refusal> {
        check_context(input.context.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let resource = permissions::resource(call, input.resource.as_str())?;
        permissions::require_on_resource(call, input.resource.as_str(), &resource)?;
        let limit = input.limit.and_then(|limit| usize::try_from(limit.0).ok());
        aside().await;
        let (candidates, next_marker) = page(
            call,
            input.marker.clone(),
            limit.unwrap_or(PAGE_SIZE_DEFAULT),
        )?;
        let stated = |key: &str| stated(input.context.as_ref()?, key);
        let mut evaluator = Evaluator::new(call, Sight::All)?.stating(&stated);
        let others = match input.include_others.is_some_and(|includes| includes.0) {
            true => Some(others(call, &resource).await?),
            false => None,
        };
        let mut question = Question::new(call, input.resource.as_str(), input.context.as_ref());
        let mut evaluated: Option<String> = None;
        let mut principals = Vec::with_capacity(candidates.len());
        'candidates: for (kind, id) in candidates {
            let Some(caller) = caller_with_id(call.core, &id, &call.region)? else {
                continue;
            };
            let subject = Subject::of_holder(call, &caller)?;
            let may_evaluate = permissions::may_evaluate(call, &caller)?;
            let mut results = Vec::with_capacity(input.actions.0.len());
            for action in input.actions.0.iter().filter(|_| may_evaluate) {
                aside().await;
                let Some((explanation, _)) = question.ask(&subject.name, action.as_str())? else {
                    // It was deleted or renamed after the page was read.
                    continue 'candidates;
                };
                evaluated.get_or_insert_with(|| explanation.resource.clone());
                let on_key = Actions::named(&explanation.action).iter().next();
                let level = match (&resource, on_key) {
                    (Resource::Key(..), Some((_, action))) => {
                        Some(evaluator.level(&subject, &resource, action).await?)
                    }
                    _ => None,
                };
                results.push(result(explanation, level));
            }
            principals.push(PrincipalAccess {
                name: subject
                    .name
                    .rsplit([':', '/'])
                    .next()
                    .unwrap_or_default()
                    .into(),
                arn: subject.name.into(),
                kind,
                results: ActionResultList(results),
            });
        }
        // A caller who may evaluate nobody in the whole list learns which permission is missing.
        if let Some(first) = principals.first()
            && input.marker.is_none()
            && next_marker.is_none()
            && evaluated.is_none()
        {
            permissions::require_on_principal(call, first.arn.as_str())?;
        }
        Ok(ListAccessResponse {
            resource: evaluated
                .as_deref()
                .unwrap_or(input.resource.as_str())
                .into(),
            principals: PrincipalAccessList(principals),
            others,
            next_marker,
        })
    }
}

/// Reads up to `limit` principals from `marker` on, and the marker of the rest.
fn page(
    call: &Call<'_>,
    mut marker: Option<Marker>,
    limit: usize,
) -> Result<(Vec<Candidate>, Option<Marker>), Failure> {
    let mut found = Vec::new();
    loop {
        let position = Position::parse(call, PrincipalType::ALL, marker.as_ref())?;
        let (kind, after) = (position.list, position.after.as_ref());
        let listed = list_ids(call, kind, after, limit - found.len())?;
        found.extend(listed.records.into_iter().map(|id| (kind, id)));
        marker = position.next(call, listed.next.as_ref());
        if marker.is_none() || found.len() >= limit {
            return Ok((found, marker));
        }
    }
}

/// Returns the rest of the report's access list, which reveals the key's policy and grants.
async fn others(call: &Call<'_>, key: &Resource) -> Result<OtherPrincipalList, Failure> {
    if !matches!(key, Resource::Key(..)) {
        let text = "IncludeOthers needs an existing KMS key as the Resource.";
        return Err(refuse_with(KmsException::Validation, text));
    }
    for action in ["kms:GetKeyPolicy", "kms:ListGrants"] {
        permissions::require(call, action, &key.resource_ref(), key.arn())?;
    }
    let directory = Directory::read(call, Sight::OfCaller).await?;
    let evaluator = &mut Evaluator::new(call, Sight::All)?;
    let mut list = List::read(evaluator, &directory, key, &[]).await?;
    list.rows
        .retain(|row| !directory.members.contains_key(&row.principal));
    let unknown = || ["any conditions, and their own policies".to_owned()].into();
    let other = |(subject, operations, open): (Subject, _, Option<_>)| OtherPrincipal {
        kind: subject.kind.label().into(),
        principal: subject.name.into(),
        actions: text_list(operations),
        depends_on: text_list(open.unwrap_or_else(unknown)),
    };
    Ok(OtherPrincipalList(
        list.into_operations().map(other).collect(),
    ))
}

fn stated(context: &ContextEntryList, key: &str) -> Option<Values<'static>> {
    let entries = context.0.iter().map(|entry| {
        let values = match entry.values.0.as_slice() {
            [value] => one(value.as_str()),
            values => Values::Many(
                values
                    .iter()
                    .map(|value| value.as_str().to_owned().into())
                    .collect(),
            ),
        };
        (entry.key.as_str(), values)
    });
    Some(Values::named(entries, key)).filter(|values| *values != Values::Absent)
}

/// An action on a key also has a `level`, which holds for all requests.
fn result(explanation: Explanation, level: Option<Level>) -> ActionResult {
    let level = level.map(|level| match level {
        Level::Always => (AccessLevel::Always, Vec::new()),
        Level::Conditional(open) => (AccessLevel::Conditional, Vec::from_iter(open)),
        Level::Never => (AccessLevel::Never, Vec::new()),
    });
    let (access, open) = level.unzip();
    ActionResult {
        action: explanation.action.into(),
        access,
        depends_on: open.map(text_list),
        allowed: Allowed(explanation.allowed),
        decision: explanation.decision.into(),
        reason: explanation.reason.into(),
        grant_id: explanation.grant.map(Into::into),
        related_grant_ids: text_list(explanation.related_grants),
        missing_context_keys: text_list(explanation.keys_without_value),
        notes: text_list(explanation.notes),
    }
}
