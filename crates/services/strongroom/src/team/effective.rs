//! ListEffectiveAccess: what a principal can use, or who can use a resource, by any policy or grant.

use std::collections::BTreeSet;

use strongroom_aws::strongroom::{
    AssetType, EffectiveAccess, EffectiveAccessList, HolderType, ListEffectiveAccessRequest,
    ListEffectiveAccessResponse, Marker,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;

use super::assets::{self, Asset, Scope};
use super::holder::{self, Holder, SIMULATE};
use super::iam::Iam;
use super::paging::Position;
use super::probe::Actor;
use super::rights::{RIGHTS, Right, list_action};
use super::{invalid, outsiders, trust};
use crate::permissions::may_evaluate;
use crate::question::text_list;

/// The pairs of a principal and a resource on one page, unless a prefix has more resources.
const PAIRS_PER_PAGE: usize = 1000;

pub(crate) struct ListEffectiveAccess;

struct Page<'p> {
    iam: &'p Iam<'p>,
    marker: Option<&'p Marker>,
    rows: Vec<EffectiveAccess>,
    notes: BTreeSet<String>,
}

impl Operation for ListEffectiveAccess {
    type Input = ListEffectiveAccessRequest;
    type Output = ListEffectiveAccessResponse;

    fn targets(_: &ListEffectiveAccessRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListEffectiveAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let iam = Iam::new(call)?;
        let mut page = Page {
            iam: &iam,
            marker: input.marker.as_ref(),
            rows: Vec::new(),
            notes: BTreeSet::new(),
        };
        let mut arns = Vec::new();
        let next_marker = match (&input.principal, &input.resource) {
            (Some(name), None) => page.add_principal(name.as_str()).await?,
            (None, Some(reference)) if reference.level.is_none() => {
                let scope = Scope::find(call, reference).await?;
                scope.require_known(call, "").await?;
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
        let listed = scan::page(position.after.clone(), PAIRS_PER_PAGE, |after, limit| {
            Asset::list(call, kind, after, limit)
        })
        .await?;
        self.add(&actor, &listed.records).await?;
        Ok(position.next(call, listed.next.as_ref()))
    }

    async fn add_resources(&mut self, scope: &Scope) -> Result<Option<Marker>, Failure> {
        let (iam, call) = (self.iam, self.iam.call);
        if self.marker.is_none() {
            self.notes.extend(scope.gap(call)?);
            self.notes.extend(scope.notes(call)?);
            for asset in &scope.assets {
                aside().await;
                self.notes.extend(outsiders::notes(call, asset).await?);
            }
            match Actor::root(call)? {
                Some(root) if may_evaluate(call, &root.id)? => {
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
        let count = PAIRS_PER_PAGE.div_ceil(scope.assets.len().max(1));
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
            }
            if self.rows.len() > known {
                for trusted in trust::describe(call, holder)? {
                    self.notes
                        .insert(format!("{} trusts {trusted}.", holder.label()));
                }
            }
        }
        Ok(position.next(call, listed.next.as_ref()))
    }

    async fn add(&mut self, actor: &Actor<'_>, assets: &[Asset]) -> Result<(), Failure> {
        for asset in assets {
            aside().await;
            for right in Right::broadest(asset.kind) {
                self.rows.extend(row(actor, asset, right)?);
            }
        }
        Ok(())
    }

    fn note_omission(&mut self) {
        self.notes.insert(format!("The list omits principals: you need iam:ListUsers, iam:ListRoles, and {SIMULATE} on each."));
    }
}

/// Describes the part of `broad` that `actor` has, by the narrowest level that covers it.
fn row(
    actor: &Actor<'_>,
    asset: &Asset,
    broad: &'static Right,
) -> Result<Option<EffectiveAccess>, Failure> {
    let (mut actions, mut reasons) = (Vec::new(), Vec::new());
    for action in broad.evidence().filter(|action| asset.supports(action)) {
        let answer = actor.ask(action, &asset.resource)?;
        if answer.is_possible() {
            actions.push(action);
            if !reasons.contains(&answer.reason) {
                reasons.push(answer.reason);
            }
        }
    }
    if actions.is_empty() {
        return Ok(None);
    }
    let right = RIGHTS
        .iter()
        .find(|right| actions.iter().all(|action| right.main.contains(action)))
        .unwrap_or(broad);
    let mut reason = reasons.join("; ");
    if right
        .main
        .iter()
        .any(|action| asset.supports(action) && !actions.contains(action))
    {
        reason = format!("only {}: {reason}", actions.join(", "));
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
    }))
}
