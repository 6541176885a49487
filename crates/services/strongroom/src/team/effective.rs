//! ListEffectiveAccess: what a principal can use, or who can use a resource, by any policy or grant.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_aws::strongroom::{
    AssetReference, AssetType, EffectiveAccess, EffectiveAccessList, HeldPermission,
    HeldPermissionList, HolderType, ListEffectiveAccessRequest, ListEffectiveAccessResponse,
    Marker, PermissionLevel, Switch,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_policy::matches_pattern;

use super::assets::{self, Asset, Scope};
use super::given::Given;
use super::holder::{self, Holder, SIMULATE};
use super::iam::Iam;
use super::owner::{self, Owner};
use super::probe::{Actor, Certainty, session_names};
use super::rights::{RIGHTS, Right, list_action};
use super::{invalid, is_on, outsiders, trust};
use crate::access::directory::Directory;
use crate::access::evaluator::{Evaluator, Sight};
use crate::access::level::Level;
use crate::paging::Position;
use crate::permissions::may_evaluate;
use crate::question::text_list;
use strongroom_core::identity::role_arn;

/// The pairs of a principal and a resource on one page, unless a prefix has more resources.
const PAIRS_PER_PAGE: usize = 1000;
/// The most rows of a page, with those of the principals who can assume its roles.
const ROWS_PER_PAGE_MAX: usize = 20_000;

pub(crate) struct ListEffectiveAccess;

struct Page<'p> {
    iam: &'p Iam<'p>,
    evaluator: Evaluator<'p>,
    marker: Option<&'p Marker>,
    pairs_max: usize,
    rows: Vec<EffectiveAccess>,
    notes: BTreeSet<String>,
    /// Read when the first role has access.
    directory: Option<Directory>,
    /// The sessions that the rules of each resource name, by its ARN.
    session_names: BTreeMap<String, Vec<String>>,
}

impl Operation for ListEffectiveAccess {
    type Input = ListEffectiveAccessRequest;
    type Output = ListEffectiveAccessResponse;

    fn targets(_: &ListEffectiveAccessRequest) -> Vec<Target<'_>> {
        // `run` authorizes an administrator or an owner.
        Vec::new()
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListEffectiveAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut iam = Iam::new(call)?;
        let mut owner = Owner::or_require(&iam)?;
        if input.principal.is_some() || iam.may_call()? && holder::may_list(&iam, HolderType::User)?
        {
            iam.require_call()?;
            owner = None;
        }
        iam.owned = owner.as_ref().map(Owner::patterns);
        let limit = input.limit.and_then(|limit| usize::try_from(limit.0).ok());
        let is_prefix_only = is_on(input.is_prefix_only);
        let reference = input.resource.as_ref();
        if is_prefix_only && !reference.is_some_and(|named| named.name.as_str().ends_with("/*")) {
            return Err(invalid("PrefixOnly needs a Resource that ends with /*."));
        }
        let mut page = Page {
            iam: &iam,
            evaluator: Evaluator::new(call, Sight::All)?,
            marker: input.marker.as_ref(),
            pairs_max: limit.unwrap_or(PAIRS_PER_PAGE),
            rows: Vec::new(),
            notes: BTreeSet::new(),
            directory: None,
            session_names: BTreeMap::new(),
        };
        let mut arns = Vec::new();
        let next_marker = match (&input.principal, &input.resource) {
            (Some(name), None) => page.add_principal(name.as_str()).await?,
            (None, Some(reference)) if reference.level.is_none() => {
                let scope = match (is_prefix_only, &owner) {
                    (true, None) => Scope::named(call, reference.kind, reference.name.as_str())?,
                    (true, Some(owner)) => {
                        owner.find(&iam, reference).await?;
                        Scope::named(call, reference.kind, reference.name.as_str())?
                    }
                    (false, _) => page.find(owner.as_ref(), reference).await?,
                };
                arns.extend(
                    scope
                        .assets
                        .iter()
                        .map(|asset| asset.resource.arn().to_owned()),
                );
                page.add_resources(&scope).await?
            }
            _ => {
                return Err(invalid(
                    "Specify either a Principal, or a Resource without a Level.",
                ));
            }
        };
        Ok(ListEffectiveAccessResponse {
            access: EffectiveAccessList(page.rows),
            resource_arns: text_list(arns),
            is_owner: owner.map(|_| Switch(true)),
            notes: text_list(Vec::from_iter(page.notes)),
            next_marker,
        })
    }
}

impl Page<'_> {
    async fn add_principal(&mut self, name: &str) -> Result<Option<Marker>, Failure> {
        let (iam, call) = (self.iam, self.iam.call);
        let holder = Holder::find(iam, HolderType::ALL, name).await?;
        holder.require(iam, SIMULATE)?;
        let Some(actor) = Actor::of(call, &holder)? else {
            self.notes.insert(
                "A group makes no calls. Ask about a member to see what takes effect.".to_owned(),
            );
            return Ok(None);
        };
        if self.marker.is_none() {
            self.notes.extend(actor.unknown_actions()?);
            self.notes.insert(format!(
                "The list covers only this account's resources in {}. Pass --region for another Region.",
                call.region
            ));
            for (role, _) in actor
                .assumable(&Holder::all(call, HolderType::Role).await?)
                .await?
            {
                let name = if role.is_visible(iam)? {
                    role.label()
                } else {
                    "a role".to_owned()
                };
                self.notes
                    .insert(format!("{} can also assume {name}.", actor.label));
            }
        }
        let position = Position::parse(call, AssetType::ALL, self.marker)?;
        let kind = position.list;
        if !assets::may_list(call, kind)? {
            self.notes.insert(format!(
                "The list omits all {}s: you lack {}.",
                kind.as_str(),
                list_action(kind)
            ));
            return Ok(position.next(call, None));
        }
        let listed = scan::page(position.after.clone(), self.pairs_max, |after, limit| {
            Asset::list(call, kind, after, limit)
        })
        .await?;
        self.add(&actor, &listed.records).await?;
        Ok(position.next(call, listed.next.as_ref()))
    }

    async fn find(
        &mut self,
        owner: Option<&Owner<'_>>,
        reference: &AssetReference,
    ) -> Result<Scope, Failure> {
        let call = self.iam.call;
        let mut scope = owner::find(self.iam, owner, reference).await?;
        scope.require_known(call, "").await?;
        self.notes.extend(scope.add_replicas(self.iam).await?);
        if self.marker.is_none() {
            self.notes.extend(scope.gap());
            self.notes.extend(scope.notes(call));
        }
        Ok(scope)
    }

    async fn add_resources(&mut self, scope: &Scope) -> Result<Option<Marker>, Failure> {
        let (iam, call) = (self.iam, self.iam.call);
        if self.marker.is_none() {
            for asset in &scope.assets {
                aside().await;
                self.notes.extend(outsiders::notes(call, asset).await?);
            }
            match Actor::root(call)? {
                root if iam.owned.is_some() || may_evaluate(call, &root.id)? => {
                    self.add(&root, &scope.assets).await?
                }
                _ => self.note_omission(),
            }
        }
        let position = Position::parse(call, &[HolderType::User, HolderType::Role], self.marker)?;
        let kind = position.list;
        if !holder::may_list(iam, kind)? {
            self.note_omission();
            return Ok(position.next(call, None));
        }
        let count = self.pairs_max.div_ceil(scope.assets.len().max(1));
        let listed = scan::page(position.after.clone(), count, |after, limit| {
            Holder::list(call, kind, after, limit)
        })
        .await?;
        for holder in &listed.records {
            let known = self.rows.len();
            if !holder.is_visible(iam)? {
                self.note_omission();
            } else if let Some(actor) = Actor::of(call, holder)? {
                self.add(&actor, &scope.assets).await?;
                self.add(&actor, &future_parts(scope, &actor)?).await?;
            }
            if self.rows.len() > known && holder.kind() == HolderType::Role {
                self.add_assumers(holder, known).await?;
                // An owner learns nothing about a role but its name.
                for trusted in trust::describe(call, holder)?
                    .iter()
                    .filter(|_| iam.owned.is_none())
                {
                    self.notes
                        .insert(format!("{} trusts {trusted}.", holder.label()));
                }
            }
        }
        Ok(position.next(call, listed.next.as_ref()))
    }

    /// Repeats the rows from `first` on, which are those of `role`, for each who can assume it.
    async fn add_assumers(&mut self, role: &Holder, first: usize) -> Result<(), Failure> {
        let call = self.iam.call;
        let directory = match &mut self.directory {
            Some(directory) => directory,
            unread if self.iam.owned.is_some() => unread.insert(Directory::read_all(call).await?),
            unread => unread.insert(Directory::read(call).await?),
        };
        let arn = role_arn(call.region.partition(), role.entity());
        let trusted = directory.trusted_by(call, &arn).await?;
        let (label, rows) = (
            role.label(),
            Vec::from_iter(self.rows.iter().skip(first).cloned()),
        );
        self.notes.extend(trusted.outsiders.iter().map(|outsider| {
            format!("{outsider} can assume {label}, if its own policies allow that.")
        }));
        if self.rows.len() + trusted.members.len() * rows.len() > ROWS_PER_PAGE_MAX {
            self.notes.insert(format!(
                "The list omits the {} principals who can assume {label}. `strongroom report` names them.",
                trusted.members.len()
            ));
            return Ok(());
        }
        for arn in &trusted.members {
            let member = directory.members.get(arn);
            let Some(id) = member.and_then(|member| member.subject.id.as_deref()) else {
                continue;
            };
            let kind = if arn.contains(":role/") {
                "role"
            } else {
                "user"
            };
            let principal = format!("{kind}/{}", arn.rsplit('/').next().unwrap_or_default());
            self.rows.extend(rows.iter().map(|row| EffectiveAccess {
                principal: principal.as_str().into(),
                principal_id: id.into(),
                reason: format!("by assuming {label}").into(),
                permissions: None,
                role: Some(label.as_str().into()),
                ..row.clone()
            }));
        }
        Ok(())
    }

    async fn add(&mut self, actor: &Actor<'_>, assets: &[Asset]) -> Result<(), Failure> {
        let mut rows = Vec::new();
        for asset in assets {
            aside().await;
            let arn = asset.resource.arn();
            if !self.session_names.contains_key(arn) {
                let names = session_names(&mut self.evaluator, asset).await?;
                self.session_names.insert(arn.to_owned(), names);
            }
            let names = self.session_names.get(arn).map_or(&[][..], Vec::as_slice);
            let sessions = actor.sessions_among(names)?;
            for right in Right::broadest(asset.kind) {
                let own = row(&mut self.evaluator, actor, asset, right).await?;
                for session in &sessions {
                    let more = row(&mut self.evaluator, session, asset, right).await?;
                    let is_more = |more: &EffectiveAccess| {
                        own.as_ref().is_none_or(|own| own.actions != more.actions)
                    };
                    rows.extend(more.filter(is_more).map(|more| EffectiveAccess {
                        principal: actor.label.as_str().into(),
                        principal_id: actor.id.as_str().into(),
                        reason: format!("as {}: {}", session.label, more.reason.as_str()).into(),
                        ..more
                    }));
                }
                rows.extend(own);
            }
        }
        if rows.is_empty() {
            return Ok(());
        }
        let given = actor.given()?;
        for mut row in rows {
            aside().await;
            let sources = given.iter().filter(|given| is_source(given, &row));
            let sources: Vec<_> = sources
                .map(|given| {
                    Ok(HeldPermission {
                        is_removable: Some(Switch(given.is_removable(self.iam)?)),
                        ..given.describe(self.iam.call)?
                    })
                })
                .collect::<Result<_, Failure>>()?;
            row.permissions = (!sources.is_empty()).then_some(HeldPermissionList(sources));
            self.rows.push(row);
        }
        Ok(())
    }

    fn note_omission(&mut self) {
        self.notes.insert(format!("The list omits principals: you need iam:ListUsers, iam:ListRoles, and {SIMULATE} on each."));
    }
}

/// Returns a stand-in for each subfolder or future name in the folder `scope` that a policy of `actor` names.
fn future_parts(scope: &Scope, actor: &Actor<'_>) -> Result<Vec<Asset>, Failure> {
    if !scope.is_listed {
        return Ok(Vec::new());
    }
    let is_listed = |pattern: &str| {
        let mut arns = scope.assets.iter().map(|asset| asset.resource.arn());
        matches_pattern(pattern, &scope.pattern)
            || !pattern.ends_with("/*") && arns.any(|arn| matches_pattern(pattern, arn))
    };
    let folder = scope
        .pattern
        .splitn(6, ':')
        .last()
        .unwrap_or_default()
        .trim_end_matches('*');
    let mut patterns = actor.patterns()?;
    patterns.retain(|pattern| {
        pattern.splitn(6, ':').nth(5).is_some_and(|name| {
            name.starts_with(folder)
                || name
                    .split_once('*')
                    .is_some_and(|(start, _)| folder.starts_with(start))
        })
    });
    let parts = patterns
        .iter()
        .filter_map(|pattern| scope.stand_in(pattern).filter(|_| !is_listed(pattern)));
    Ok(parts.collect())
}

/// Describes the part of `broad` that `actor` has, by the narrowest level that covers it.
async fn row(
    evaluator: &mut Evaluator<'_>,
    actor: &Actor<'_>,
    asset: &Asset,
    broad: &'static Right,
) -> Result<Option<EffectiveAccess>, Failure> {
    let (mut actions, mut reasons) = (Vec::new(), Vec::new());
    for action in broad.evidence() {
        if evaluator
            .level(&actor.subject, &asset.resource, action, &|_| None)
            .await?
            == Level::Never
        {
            continue;
        }
        let answer = actor.ask(evaluator, action, &asset.resource).await?;
        if answer.certainty != Certainty::Denied {
            actions.push(action);
            if !reasons.contains(&answer.reason) {
                reasons.push(answer.reason);
            }
        }
    }
    if actions.is_empty() {
        return Ok(None);
    }
    let mut covering = RIGHTS.iter().filter(|right| {
        right.kind == broad.kind && actions.iter().all(|action| right.main.contains(action))
    });
    // Clients of version 0.6.0 can read the answer until somebody gives a later level.
    let is_given = |right| {
        actor
            .given()
            .is_ok_and(|all| all.iter().any(|given| given.permission.right == right))
    };
    let right = covering
        .find(|right| right.is_released() || is_given(*right))
        .unwrap_or(broad);
    let mut reason = reasons.join("; ");
    if right
        .main
        .iter()
        .any(|action| asset.is_meant_for(action) && !actions.contains(action))
    {
        reason = format!("only {}: {reason}", actions.join(", "));
    }
    // The level `write` deletes nothing.
    if right.level == PermissionLevel::Write
        && let Ok(delete) = Right::find(right.kind, Some(PermissionLevel::Delete))
        && is_given(delete)
        && delete.main.iter().any(|action| actions.contains(action))
    {
        reason = format!("also delete: {reason}");
    }
    Ok(Some(EffectiveAccess {
        principal: actor.label.as_str().into(),
        principal_id: actor.id.as_str().into(),
        kind: asset.kind,
        name: asset.name.as_str().into(),
        arn: asset.resource.arn().into(),
        level: right.level,
        actions: text_list(actions.into_iter().map(str::to_owned).collect()),
        reason: reason.into(),
        permissions: None,
        role: None,
    }))
}

/// Returns whether `given` allows some of the actions of `row` on its resource.
fn is_source(given: &Given, row: &EffectiveAccess) -> bool {
    let (right, pattern) = (given.permission.right, &given.permission.pattern);
    let is_in_row = |action: &str| row.actions.0.iter().any(|own| own.as_str() == action);
    matches_pattern(pattern, row.arn.as_str()) && right.actions().any(is_in_row)
}
