//! DescribeOwnAccess and ListOwnNames: what `allow` gave the caller, and the actions that it lacks.
//!
//! INVARIANT: they need no permission, so they name a resource only if `allow` gave it to the
//! caller and the authorizer now lets the caller use it.

mod actions;
mod resources;

use std::collections::BTreeSet;

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    ActionCheckResult, ActionCheckResultList, AssetType, DescribeOwnAccessRequest,
    DescribeOwnAccessResponse, HeldPermission, HeldPermissionList, ListOwnNamesRequest,
    ListOwnNamesResponse, Marker, PlannedDeletion, PlannedDeletionList, Switch,
};
use strongroom_core::access::authorize::{Authorized, Operation, Requester, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::aside::aside;
use strongroom_service_secretsmanager::names_with_prefix;
use strongroom_service_ssm::index::NameIndex;
use strongroom_service_ssm::name::relative;

use super::assets::{Asset, Scope};
use super::given::Given;
use super::iam::Iam;
use super::is_on;
use super::rights::Right;
use crate::explain::Resource;
use crate::permissions::may_on;
use crate::question::text_list;
use crate::search_keys::{alias_names, first_alias};
use actions::OwnActions;

const NAMES_PER_PAGE: usize = 100;

pub(crate) struct DescribeOwnAccess;
pub(crate) struct ListOwnNames;

impl Operation for DescribeOwnAccess {
    type Input = DescribeOwnAccessRequest;
    type Output = DescribeOwnAccessResponse;

    fn targets(_: &DescribeOwnAccessRequest) -> Vec<Target<'_>> {
        vec![Target::Caller]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeOwnAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        aside().await;
        let resource = match (&input.resource, &input.actions) {
            (Some(arn), Some(_)) => arn.as_str(),
            (None, None) => "*",
            _ => {
                return Err(super::invalid(
                    "Specify both a Resource and Actions, or neither.",
                ));
            }
        };
        let (iam, all_given) = (Iam::new(call)?, given_to_caller(call)?);
        let mut own = OwnActions::new(&iam, &all_given)?;
        let denied = own.denied(resource, input.actions.as_ref()).await?;
        let mut results = Vec::new();
        for check in input.checks.as_ref().map_or(&[][..], |checks| &checks.0) {
            let denied = own.denied(check.resource.as_str(), check.actions.as_ref());
            let denied_actions = text_list(denied.await?);
            results.push(ActionCheckResult { denied_actions });
        }
        let (mut permissions, mut regions) = (Vec::new(), BTreeSet::new());
        for given in &all_given {
            aside().await;
            match given.permission.region() {
                region if region != call.region.as_str() => {
                    regions.insert(region.to_owned());
                }
                _ => permissions.extend(in_effect(call, given)?),
            }
        }
        let start = input.prefix.as_ref().map_or("", |start| start.as_str());
        permissions
            .retain(|it| input.kind.is_none_or(|kind| kind == it.kind) && it.has_names_in(start));
        let is_whole = input.kind == Some(AssetType::Secret)
            && has_whole_folder(call, &permissions, start).await?;
        Ok(DescribeOwnAccessResponse {
            has_whole_folder: is_whole.then_some(Switch(true)),
            permissions: HeldPermissionList(permissions),
            other_regions: text_list(regions),
            denied_actions: text_list(denied),
            results: (!results.is_empty()).then_some(ActionCheckResultList(results)),
        })
    }
}

impl Operation for ListOwnNames {
    type Input = ListOwnNamesRequest;
    type Output = ListOwnNamesResponse;

    fn targets(_: &ListOwnNamesRequest) -> Vec<Target<'_>> {
        vec![Target::Caller]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListOwnNamesResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (kind, prefix) = (input.kind, input.prefix.as_str());
        aside().await;
        if kind == AssetType::Key {
            return Ok(ListOwnNamesResponse {
                names: text_list(aliases_of_given_key(call, prefix)?),
                next_marker: None,
                planned_deletions: None,
            });
        }
        let rights = rights_on_prefix(call, kind, prefix)?;
        // The marker is the last name that was returned, so it reveals no other.
        let mut after = input.marker.as_ref().map_or("", Marker::as_str).to_owned();
        let includes_deleted = is_on(input.includes_planned_deletion);
        let (mut names, mut deletions) = (Vec::new(), Vec::new());
        while names.len() < NAMES_PER_PAGE {
            let candidates = names_after(call, kind, (prefix, &after), includes_deleted).await?;
            let Some(last) = candidates.last() else {
                break;
            };
            after.clone_from(last);
            for name in candidates {
                aside().await;
                let scope = Scope::named(call, kind, &name)?;
                if names.len() < NAMES_PER_PAGE && is_usable(call, &scope, &rights)? {
                    let date = scope.assets.first().and_then(Asset::deletion_date);
                    deletions.extend(date.map(|deletion_date| PlannedDeletion {
                        name: name.as_str().into(),
                        deletion_date,
                    }));
                    names.push(name);
                }
            }
        }
        let last = names.get(NAMES_PER_PAGE - 1);
        Ok(ListOwnNamesResponse {
            next_marker: last.map(|name| name.as_str().into()),
            names: text_list(names),
            planned_deletions: includes_deleted.then_some(PlannedDeletionList(deletions)),
        })
    }
}

fn given_to_caller(call: &Call<'_>) -> Result<Vec<Given>, Failure> {
    Given::to(call, &Requester::of_call(call)?.caller)
}

/// Describes a permission, unless its resource is gone or another policy takes it away.
fn in_effect(call: &Call<'_>, given: &Given) -> Result<Option<HeldPermission>, Failure> {
    let (right, pattern) = (given.permission.right, &given.permission.pattern);
    let mut held = given.describe(call)?;
    if call.caller.is_user_session() {
        // IAM does not tell such a session the groups of its user.
        held.holder = None;
    }
    let name = match right.kind {
        AssetType::Key => pattern.as_str(),
        AssetType::Secret | AssetType::Parameter => held.name.as_str(),
    };
    // Somebody can have written a pattern of their own into the generated policy.
    let Some(scope) = Scope::if_valid(call, right.kind, name)? else {
        return Ok(None);
    };
    let is_present = scope.pattern == *pattern && (scope.exists || scope.is_prefix());
    if !is_present || !is_usable(call, &scope, &[right])? {
        return Ok(None);
    }
    if let Some(Resource::Key(key, _)) = scope.assets.first().map(|asset| &asset.resource)
        && let Some(alias) = first_alias(call, &key.name)?
    {
        held.name = alias.into();
    }
    held.deletion_date = scope.assets.first().and_then(Asset::deletion_date);
    Ok(Some(held))
}

/// Returns the caller's rights on exactly this prefix. The denial is the same whether or not
/// anything is below it.
fn rights_on_prefix(
    call: &Call<'_>,
    kind: AssetType,
    prefix: &str,
) -> Result<Vec<&'static Right>, Failure> {
    let mut rights = Vec::new();
    if prefix.ends_with("/*") && !prefix.starts_with("arn:") {
        let scope = Scope::named(call, kind, prefix)?;
        for Given { permission, .. } in given_to_caller(call)? {
            if permission.right.kind == kind && permission.pattern == scope.pattern {
                rights.push(permission.right);
            }
        }
        if is_usable(call, &scope, &rights)? {
            return Ok(rights);
        }
    }
    Err(not_given())
}

/// Returns the aliases of the key with this ARN. The denial is the same whether or not it exists.
fn aliases_of_given_key(call: &Call<'_>, arn: &str) -> Result<Vec<String>, Failure> {
    for Given { permission, .. } in given_to_caller(call)? {
        if permission.right.kind == AssetType::Key
            && permission.pattern == arn
            && permission.region() == call.region.as_str()
            && let Some(scope) = Scope::if_valid(call, AssetType::Key, arn)?
            && is_usable(call, &scope, &[permission.right])?
            && let Some(Resource::Key(key, _)) = scope.assets.first().map(|asset| &asset.resource)
        {
            return alias_names(call, &key.name);
        }
    }
    Err(not_given())
}

fn not_given() -> Failure {
    refuse_with(
        KmsException::AccessDenied,
        "You have no access to this prefix. DescribeOwnAccess lists those that you were given.",
    )
}

/// Returns whether `permissions` let the caller use every secret in `folder`. Only a permission on
/// a prefix that includes the folder counts, and only whole folders are examined, so that the
/// answer does not spell out the name of another secret.
async fn has_whole_folder(
    call: &Call<'_>,
    permissions: &[HeldPermission],
    folder: &str,
) -> Result<bool, Failure> {
    let (kind, mut rights) = (AssetType::Secret, Vec::new());
    for prefix in permissions.iter().map(|held| held.name.as_str()) {
        let stem = prefix.strip_suffix('*').filter(|stem| stem.ends_with('/'));
        if stem.is_some_and(|stem| folder.starts_with(stem)) {
            rights.extend(rights_on_prefix(call, kind, prefix)?);
        }
    }
    if rights.is_empty() || !folder.ends_with('/') {
        return Ok(false);
    }
    let mut after = String::new();
    loop {
        let names = names_after(call, kind, (folder, &after), false).await?;
        let Some(last) = names.last() else {
            return Ok(true);
        };
        after.clone_from(last);
        for name in names {
            aside().await;
            if !is_usable(call, &Scope::named(call, kind, &name)?, &rights)? {
                return Ok(false);
            }
        }
    }
}

async fn names_after(
    call: &Call<'_>,
    kind: AssetType,
    (prefix, after): (&str, &str),
    includes_deleted: bool,
) -> Result<Vec<String>, Failure> {
    let (records, stem) = (&call.core.records, prefix.trim_end_matches('*'));
    let place = (call.caller.account, call.region.clone());
    if kind == AssetType::Secret {
        return names_with_prefix(
            records,
            &place,
            (stem, after),
            includes_deleted,
            NAMES_PER_PAGE,
        )
        .await;
    }
    let index = records.view::<NameIndex>(&place).await?;
    let paths = index.with_prefix(relative(stem), relative(after), NAMES_PER_PAGE);
    Ok(paths.iter().map(|path| format!("/{path}")).collect())
}

/// Returns whether the caller has some of `rights` on the resource, or on a prefix's stand-in.
fn is_usable(call: &Call<'_>, scope: &Scope, rights: &[&'static Right]) -> Result<bool, Failure> {
    let Some(asset) = scope.assets.first() else {
        return Ok(false);
    };
    for action in rights.iter().flat_map(|right| right.main) {
        if asset.supports(action) && may_on(call, action, &asset.resource)? {
            return Ok(true);
        }
    }
    Ok(false)
}
