//! ListAccess: the decisions on one resource for the account's root, users and roles.

mod key;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::strongroom::{
    ActionResult, ActionResultList, Allowed, ListAccessRequest, ListAccessResponse, Marker,
    PrincipalAccess, PrincipalAccessList, PrincipalType,
};
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{role_arn, root_arn, user_arn};
use strongroom_core::storage::records::{RoleRecord, UserRecord};
use strongroom_core::storage::repository::EntityRecord;
use strongroom_core::threads::aside::aside;
use strongroom_store::Cursor;

use super::paging::Position;
use super::permissions;
use super::question::{Question, check_context, text_list};
use crate::explain::{Explanation, Resource};
use key::KeyAccess;

const PAGE_SIZE_DEFAULT: usize = 50;

pub(super) struct ListAccess;

/// A principal to evaluate.
struct Candidate {
    kind: PrincipalType,
    id: String,
    name: String,
    arn: String,
}

/// The principals of a page.
#[derive(Default)]
struct Page {
    candidates: Vec<Candidate>,
    next: Option<Marker>,
}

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
        let page = Page::read(
            call,
            input.marker.clone(),
            limit.unwrap_or(PAGE_SIZE_DEFAULT),
        )?;
        let mut key = match &resource {
            Resource::Key(..) => Some(KeyAccess::read(call, &resource).await?),
            _ => None,
        };
        let others = match (
            &mut key,
            input.include_others.is_some_and(|includes| includes.0),
        ) {
            (_, false) => None,
            (Some(key), true) => Some(key.others().await?),
            (None, true) => {
                return Err(refuse_with(
                    KmsException::Validation,
                    "IncludeOthers needs an existing KMS key as the Resource.",
                ));
            }
        };
        let mut question = Question::new(call, input.resource.as_str(), input.context.as_ref());
        let mut evaluated: Option<String> = None;
        let mut principals = Vec::with_capacity(page.candidates.len());
        'candidates: for candidate in page.candidates {
            let may_evaluate = permissions::may_evaluate(call, &candidate.arn)?;
            let mut results = Vec::with_capacity(input.actions.0.len());
            for action in input.actions.0.iter().filter(|_| may_evaluate) {
                aside().await;
                let Some((explanation, _)) = question.ask(&candidate.arn, action.as_str())? else {
                    // It was deleted or renamed after the page was read.
                    continue 'candidates;
                };
                evaluated.get_or_insert_with(|| explanation.resource.clone());
                results.push(result(explanation));
            }
            if let Some(key) = &mut key {
                key.add_levels(&candidate.id, input.context.as_ref(), &mut results)
                    .await?;
            }
            principals.push(PrincipalAccess {
                arn: candidate.arn.into(),
                name: candidate.name.into(),
                kind: candidate.kind,
                results: ActionResultList(results),
            });
        }
        // A caller who may evaluate nobody in the whole list learns which permission is missing.
        if let Some(first) = principals.first()
            && input.marker.is_none()
            && page.next.is_none()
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
            next_marker: page.next,
        })
    }
}

impl Page {
    fn read(call: &Call<'_>, marker: Option<Marker>, limit: usize) -> Result<Self, Failure> {
        let (mut page, account) = (
            Self {
                next: marker,
                ..Self::default()
            },
            call.caller.account,
        );
        loop {
            let position = Position::parse(call, PrincipalType::ALL, page.next.as_ref())?;
            let (after, left) = (position.after.as_ref(), limit - page.candidates.len());
            let rest = match position.list {
                kind @ PrincipalType::Root => {
                    let (id, name) = (account.to_string(), "root".to_owned());
                    let arn = root_arn(call.region.partition(), &account);
                    page.candidates.push(Candidate {
                        kind,
                        id,
                        name,
                        arn,
                    });
                    None
                }
                kind @ PrincipalType::User => page.add::<UserRecord>(call, kind, after, left)?,
                kind @ PrincipalType::Role => page.add::<RoleRecord>(call, kind, after, left)?,
            };
            page.next = position.next(call, rest.as_ref());
            if page.next.is_none() || page.candidates.len() >= limit {
                return Ok(page);
            }
        }
    }

    /// Adds up to `limit` users or roles. Returns the cursor of the others, if there are any.
    fn add<R: EntityRecord>(
        &mut self,
        call: &Call<'_>,
        kind: PrincipalType,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Option<Cursor>, Failure> {
        let (records, partition) = (&call.kms.records, call.region.partition());
        let listed = records.list_entities::<R>(&call.caller.account, after, limit)?;
        for entity in listed.records.iter().map(R::entity) {
            let arn = match kind {
                PrincipalType::Role => role_arn(partition, entity),
                PrincipalType::Root | PrincipalType::User => user_arn(partition, entity),
            };
            let (id, name) = (entity.id.clone(), entity.name.clone());
            self.candidates.push(Candidate {
                kind,
                id,
                name,
                arn,
            });
        }
        Ok(listed.next)
    }
}

fn result(explanation: Explanation) -> ActionResult {
    ActionResult {
        action: explanation.action.into(),
        access: None,
        depends_on: None,
        allowed: Allowed(explanation.allowed),
        decision: explanation.decision.into(),
        reason: explanation.reason.into(),
        grant_id: explanation.grant.map(Into::into),
        related_grant_ids: text_list(explanation.related_grants),
        missing_context_keys: text_list(explanation.keys_without_value),
        notes: text_list(explanation.notes),
    }
}
