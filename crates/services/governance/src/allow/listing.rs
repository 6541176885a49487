//! ListPrincipals: users, groups and roles, with what their own policies say.

use strongroom_aws::strongroom::{
    AccessKeySummary, AccessKeySummaryList, AssetType, EventTime, HeldPermissionList, HolderType,
    LevelDefinition, LevelDefinitionList, ListPrincipalsRequest, ListPrincipalsResponse,
    PrincipalSummary, PrincipalSummaryList, Switch, TextList, WrittenStatement,
    WrittenStatementList,
};
use strongroom_core::access::authorize::{Authorized, Operation, ResourceRef, Target};
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::identity::{Identity, account_policy};
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Effect, Grammar, Listed, Policy, Statement, matches_pattern};
use strongroom_service_iam::ACCESS_POLICY;
use strongroom_service_iam::credential_report::Credentials;
use strongroom_service_ssm::hiding::BY_PATH;

use super::assets::describe;
use super::given::Given;
use super::holder::Holder;
use super::iam::Iam;
use super::owner::Owner;
use super::rights::{RIGHTS, Right};
use super::trust;
use crate::paging::Position;
use crate::question::text_list;

const PAGE_SIZE: usize = 100;
const DETAILS: &str = "iam:GetAccountAuthorizationDetails";

pub(crate) struct ListPrincipals;

impl Operation for ListPrincipals {
    type Input = ListPrincipalsRequest;
    type Output = ListPrincipalsResponse;

    fn targets(input: &ListPrincipalsRequest) -> Vec<Target<'_>> {
        vec![Target::rule(|call| {
            authorize(&mut Iam::new(call)?, input).map(drop)
        })]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListPrincipalsResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut iam = Iam::new(call)?;
        let has_names_only = authorize(&mut iam, input)?;
        let kinds = input
            .kind
            .as_ref()
            .map_or(HolderType::ALL, std::slice::from_ref);
        let (holders, next_marker) = match &input.principal {
            Some(name) => (vec![Holder::find(&iam, kinds, name.as_str()).await?], None),
            None => {
                let position = Position::parse(call, kinds, input.marker.as_ref())?;
                let listed = scan::page(position.after.clone(), PAGE_SIZE, |after, limit| {
                    Holder::list(call, position.list, after, limit)
                })
                .await?;
                (listed.records, position.next(call, listed.next.as_ref()))
            }
        };
        let mut principals = Vec::new();
        for holder in &holders {
            aside().await;
            let names = names(holder, access_keys(&iam, holder).await?);
            principals.push(if has_names_only {
                names
            } else {
                with_details(&iam, holder, names)?
            });
        }
        Ok(ListPrincipalsResponse {
            principals: PrincipalSummaryList(principals),
            levels: LevelDefinitionList(
                RIGHTS
                    .iter()
                    .filter(|right| right.is_basic())
                    .map(definition)
                    .collect(),
            ),
            has_names_only: has_names_only.then_some(Switch(true)),
            next_marker,
        })
    }
}

/// Requires the permission to list principals, and returns whether it covers only their names.
fn authorize(iam: &mut Iam<'_>, input: &ListPrincipalsRequest) -> Result<bool, Failure> {
    let everything = ResourceRef::Own("*", &[]);
    let has_names_only = !(iam.may_call()? && iam.may(DETAILS, &everything)?)
        && (asks_for_own_keys(iam, input)? || Owner::choose(iam, |_| Ok(false))?.is_some());
    if !has_names_only {
        iam.require(DETAILS, &everything, "*")?;
    }
    Ok(has_names_only)
}

/// Returns whether a user names itself, and may list its own access keys.
fn asks_for_own_keys(iam: &Iam<'_>, input: &ListPrincipalsRequest) -> Result<bool, Failure> {
    let (Identity::User(user), Some(name)) = (&iam.call.caller.identity, &input.principal) else {
        return Ok(false);
    };
    let own = Holder::User(user.record.clone());
    Ok(input.kind == Some(HolderType::User)
        && name.as_str().eq_ignore_ascii_case(&own.entity().name)
        && own.may(iam, "iam:ListAccessKeys")?)
}

fn definition(right: &Right) -> LevelDefinition {
    let actions = right
        .actions()
        .chain((right.kind == AssetType::Parameter).then_some(BY_PATH));
    LevelDefinition {
        kind: right.kind,
        level: right.level,
        actions: text_list(actions),
    }
}

/// Returns a user's access keys in the order of their creation, if the caller may see them.
async fn access_keys(
    iam: &Iam<'_>,
    holder: &Holder,
) -> Result<Option<AccessKeySummaryList>, Failure> {
    let Holder::User(user) = holder else {
        return Ok(None);
    };
    for action in ["iam:ListAccessKeys", "iam:GetAccessKeyLastUsed"] {
        if !iam.may(action, &ResourceRef::Own(&holder.arn(), &user.tags))? {
            return Ok(None);
        }
    }
    let mut keys = Credentials::read(iam.call, Some(user)).await?.access_keys;
    // Their dates depend on the clock.
    keys.sort_by_key(|key| user.access_keys.iter().position(|id| *id == key.id));
    let summaries = keys.into_iter().map(|key| AccessKeySummary {
        id: key.id.into(),
        is_active: Switch(key.is_active),
        created: EventTime(key.created.into()),
        last_used: key.last_use.map(|used| EventTime(used.time.into())),
    });
    Ok(Some(AccessKeySummaryList(summaries.collect())))
}

fn names(holder: &Holder, access_keys: Option<AccessKeySummaryList>) -> PrincipalSummary {
    let entity = holder.entity();
    PrincipalSummary {
        kind: holder.kind(),
        name: entity.name.as_str().into(),
        arn: holder.arn().into(),
        id: entity.id.as_str().into(),
        created: EventTime(entity.created.into()),
        groups: TextList::default(),
        trusts: TextList::default(),
        access_keys,
        policies: TextList::default(),
        permissions: HeldPermissionList(Vec::new()),
        statements: WrittenStatementList(Vec::new()),
    }
}

fn with_details(
    iam: &Iam<'_>,
    holder: &Holder,
    names: PrincipalSummary,
) -> Result<PrincipalSummary, Failure> {
    let call = iam.call;
    let (policies, statements) = written_policies(iam, holder)?;
    let given = Given::of(call, holder, "");
    let permissions = given
        .iter()
        .map(|given| describe(call, &given.permission, given.end));
    Ok(PrincipalSummary {
        groups: text_list(holder.group_names(call)?),
        trusts: text_list(trust::describe(call, holder)?),
        policies: text_list(policies),
        permissions: HeldPermissionList(permissions.collect::<Result<_, _>>()?),
        statements: WrittenStatementList(statements),
        ..names
    })
}

/// Returns the names of the policies that `allow` did not write, and their Allow statements.
pub(super) fn written_policies(
    iam: &Iam<'_>,
    holder: &Holder,
) -> Result<(Vec<String>, Vec<WrittenStatement>), Failure> {
    let (mut policies, mut statements) = (Vec::new(), Vec::new());
    let mut add = |name: &str, document: &str| -> Result<(), Unreadable> {
        let policy = Policy::parse_stored(document, Grammar::Identity).map_err(|_| Unreadable)?;
        for (index, statement) in policy.statements().iter().enumerate() {
            statements.extend(written(
                format!("statement {} of {name}", index + 1),
                statement,
            ));
        }
        policies.push(name.to_owned());
        Ok(())
    };
    for policy in &holder.policies().inline {
        if !policy.name.eq_ignore_ascii_case(ACCESS_POLICY) || holder.access_policy().is_none() {
            add(&policy.name, &policy.document)?;
        }
    }
    for reference in &holder.policies().attached {
        let policy = account_policy(&iam.call.core.records, &iam.home.caller, reference)?;
        add(policy.name(), policy.document()?)?;
    }
    Ok((policies, statements))
}

/// Describes an Allow of some access to keys, secrets or parameters. The patterns may cover more
/// than the statement does, so that it never looks unused by mistake.
fn written(name: String, statement: &Statement) -> Option<WrittenStatement> {
    let listed = statement
        .actions
        .as_ref()
        .filter(|_| statement.effect == Effect::Allow)?;
    let actions = Vec::from_iter(
        listed
            .values()
            .iter()
            .map(|action| action.to_ascii_lowercase()),
    );
    let is_positive = matches!(listed, Listed::These(_));
    RIGHTS
        .iter()
        .filter(|right| right.is_basic())
        .flat_map(Right::evidence)
        .find(|action| {
            let action = action.to_ascii_lowercase();
            actions
                .iter()
                .any(|pattern| matches_pattern(pattern, &action))
                == is_positive
        })?;
    let everything = || vec!["*".to_owned()];
    let patterns = match statement.resources.as_ref()? {
        Listed::These(patterns) => patterns.iter().map(|pattern| widened(pattern)).collect(),
        Listed::AllBut(_) => everything(),
    };
    Some(WrittenStatement {
        name: name.into(),
        actions: text_list(if is_positive { actions } else { everything() }),
        patterns: text_list(patterns),
    })
}

/// Replaces a variable and all that follows it, or the missing parts of an ARN, with a wildcard.
fn widened(pattern: &str) -> String {
    match pattern.split_once("${") {
        Some((start, _)) => format!("{start}*"),
        None if pattern.matches(':').count() < 5 && !pattern.ends_with('*') => {
            format!("{pattern}*")
        }
        None => pattern.to_owned(),
    }
}
