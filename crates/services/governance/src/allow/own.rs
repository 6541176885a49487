//! DescribeOwnAccess and ListOwnNames: what `allow` gave the caller.
//!
//! INVARIANT: they need no permission, so they name a resource only if `allow` gave it to the
//! caller and the authorizer now lets the caller use it.

use std::collections::BTreeSet;

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    ActionList, AssetType, DescribeOwnAccessRequest, DescribeOwnAccessResponse, HeldPermission,
    HeldPermissionList, HolderType, ListOwnNamesRequest, ListOwnNamesResponse, Marker,
    PlannedDeletion, PlannedDeletionList, Switch,
};
use strongroom_core::access::authorize::{Authorized, Operation, Requester, ResourceRef, Target};
use strongroom_core::call::Call;
use strongroom_core::catalog::Row;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::operation::ResourceKind;
use strongroom_core::threads::aside::aside;
use strongroom_service_secretsmanager::names_with_prefix;
use strongroom_service_ssm::index::NameIndex;
use strongroom_service_ssm::name::relative;

use super::assets::{Asset, Scope};
use super::given::Given;
use super::iam::Iam;
use super::rights::{Right, list_action};
use super::{auditor, holder, is_on};
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::Level;
use crate::access::subject::Subject;
use crate::describe_cluster_status::is_account_listed;
use crate::explain::Resource;
use crate::list_hsm_keys;
use crate::permissions::{may, may_in_account, may_on};
use crate::question::text_list;
use crate::search_keys::first_alias;

const NAMES_PER_PAGE: usize = 100;
const LIST_ALARMS: &str = "cloudwatch:DescribeAlarms";
const READ_STATUS: &str = "strongroom:DescribeClusterStatus";
/// The actions on the whole account with which a client begins to explore it.
const ACCOUNT_ACTIONS: [&str; 24] = [
    "acm-pca:ListCertificateAuthorities",
    "acm:ListCertificates",
    "cloudhsm:DescribeClusters",
    "cloudtrail:DescribeTrails",
    "cloudtrail:LookupEvents",
    "cloudwatch:ListDashboards",
    "cloudwatch:ListMetrics",
    "iam:ListOpenIDConnectProviders",
    "iam:ListPolicies",
    "kmip:ListObjects",
    "kms:DescribeCustomKeyStores",
    "kms:ListKeys",
    "s3:ListAllMyBuckets",
    "secretsmanager:ListSecrets",
    "ssm:DescribeParameters",
    "strongroom:AllowAccess",
    READ_STATUS,
    "strongroom:DescribeHealth",
    "strongroom:ExplainAccess",
    "strongroom:ListApprovalRequests",
    "strongroom:ListEffectiveAccess",
    "strongroom:ListPrincipals",
    "strongroom:RevokeAccess",
    "sts:DecodeAuthorizationMessage",
];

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
        let denied = match (&input.resource, &input.actions) {
            (Some(arn), Some(actions)) => denied_on(call, arn.as_str(), actions).await?,
            (None, None) => denied_actions(call)?,
            _ => {
                return Err(super::invalid(
                    "Specify both a Resource and Actions, or neither.",
                ));
            }
        };
        let (mut permissions, mut regions) = (Vec::new(), BTreeSet::new());
        for given in given_to_caller(call)? {
            aside().await;
            match given.permission.region() {
                region if region != call.region.as_str() => {
                    regions.insert(region.to_owned());
                }
                _ => permissions.extend(in_effect(call, &given)?),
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
    if kind != AssetType::Key && prefix.ends_with("/*") && !prefix.starts_with("arn:") {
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
    Err(refuse_with(
        KmsException::AccessDenied,
        "You have no access to this prefix. DescribeOwnAccess lists those that you were given.",
    ))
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

/// Returns those of `actions` that no request of the caller could have on a key, secret or parameter.
/// It reveals no more about the resource's existence than those requests would.
async fn denied_on(
    call: &Call<'_>,
    arn: &str,
    actions: &ActionList,
) -> Result<Vec<String>, Failure> {
    let service = arn.split(':').nth(2);
    if service == Some("cloudhsm") {
        return denied_on_cluster(call, arn, actions);
    }
    let is_its = |kind: &&AssetType| list_action(**kind).split(':').next() == service;
    let refusal =
        || super::invalid("Resource must be the ARN of a key, secret, parameter or HSM cluster.");
    let kind = *AssetType::ALL.iter().find(is_its).ok_or_else(refusal)?;
    let asset = Scope::if_valid(call, kind, arn)?.and_then(|mut scope| scope.assets.pop());
    let (subject, mut denied) = (Subject::of(call, &call.caller)?, Vec::new());
    let mut evaluator = Evaluator::new(call, Sight::All)?;
    for action in &actions.0 {
        let action = action.as_str();
        let is_on_resource = call.core.catalog.rows().iter().any(|Row { op, .. }| {
            service == Some(op.service.name)
                && !matches!(op.resource, ResourceKind::Account | ResourceKind::Nothing)
                && op.actions.contains(&action)
        });
        if let Some(asset) = asset.as_ref().filter(|_| is_on_resource) {
            let rules = evaluator.rules(&asset.resource).await?;
            if evaluator
                .permission(&subject, &rules, action, &|_| None)
                .await?
                != Level::Never
            {
                continue;
            }
        }
        denied.push(action.to_owned());
    }
    Ok(denied)
}

fn denied_on_cluster(
    call: &Call<'_>,
    arn: &str,
    actions: &ActionList,
) -> Result<Vec<String>, Failure> {
    let action = list_hsm_keys::ACTION;
    if actions.0.iter().any(|asked| asked.as_str() != action) {
        return Err(super::invalid(format!(
            "For an HSM cluster, the only action is {action}."
        )));
    }
    let is_denied = !list_hsm_keys::is_allowed(call, arn)?;
    Ok(Vec::from_iter(is_denied.then(|| action.to_owned())))
}

/// Returns whether a policy of the caller could allow the IAM call that `action` makes.
fn can_write_policies(call: &Call<'_>, action: &str) -> Result<bool, Failure> {
    let verbs: &[&str] = match action {
        "strongroom:AllowAccess" => &["Put"],
        "strongroom:RevokeAccess" => &["Put", "Delete"],
        _ => return Ok(true),
    };
    let mut needed = verbs
        .iter()
        .flat_map(|verb| ["User", "Group", "Role"].map(|kind| format!("iam:{verb}{kind}Policy")));
    let subject = Subject::of(call, &call.caller)?;
    Ok(needed.any(|action| subject.could_have(&action)))
}

fn denied_actions(call: &Call<'_>) -> Result<Vec<String>, Failure> {
    // Neither IAM nor this service serves these actions to such a session, whatever its policies say.
    let is_unserved = |action: &str| {
        call.caller.is_user_session()
            && (action.starts_with("iam:") || action.starts_with("strongroom:"))
    };
    let (iam, mut denied) = (Iam::new(call)?, Vec::new());
    for action in ACCOUNT_ACTIONS {
        let is_withheld =
            is_unserved(action) || (action == READ_STATUS && !is_account_listed(call));
        let is_allowed = may_in_account(call, action)?
            || action == auditor::REVIEW && auditor::applies(&iam, AssetType::Key)?;
        if is_withheld || !is_allowed || !can_write_policies(call, action)? {
            denied.push(action.to_owned());
        }
    }
    let (region, account) = (&call.region, call.caller.account);
    let alarms = format!(
        "arn:{}:cloudwatch:{region}:{account}:alarm:*",
        region.partition()
    );
    if !may(call, LIST_ALARMS, &ResourceRef::Own(&alarms, &[]))? {
        denied.push(LIST_ALARMS.to_owned());
    }
    for kind in HolderType::ALL {
        let action = holder::list_action(*kind);
        if is_unserved(&action) || !holder::may_list(&iam, *kind)? {
            denied.push(action);
        }
    }
    Ok(denied)
}
