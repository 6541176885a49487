//! AllowAccess and RevokeAccess: rewrite the generated policy of one holder, and check the result.

mod narrowing;

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    AllowAccessRequest, AssetList, AssetType, ChangeAccessResponse, FUTURE_REMEDY,
    HeldPermissionList, HolderType, PermissionLevel, PrincipalName, RevokeAccessRequest,
    SharesChoice, Switch,
};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::locks::WriteGuard;
use strongroom_policy::{counted_characters, matches_pattern};
use strongroom_service_iam::{ACCESS_POLICY, ACCESS_POLICY_CHARACTERS_MAX};

use super::assets::{Scope, describe};
use super::given::Given;
use super::holder::Holder;
use super::iam::Iam;
use super::owner::{self, Owner};
use super::policy::{AccessPolicy, EDITED_REMEDY, Giver, Permission};
use super::relatives::{self, Remarks};
use super::rights::Right;
use super::succession::{Loss, Settlement, Succession};
use super::verification::{self, Goal, Selection};
use super::{invalid, is_on, own_access_key, sessions};
use crate::permissions::SIMULATE;
use crate::question::text_list;

/// Owners cannot fill this much of a policy, so that an administrator can still add to it.
const RESERVED_CHARACTERS: usize = 4096;

pub(crate) struct AllowAccess;
pub(crate) struct RevokeAccess;

/// A change of one holder's policy, under the account's lock.
struct Change<'c> {
    iam: Iam<'c>,
    /// The caller, unless it has the IAM permissions for this change.
    owner: Option<Owner<'c>>,
    guard: Option<WriteGuard>,
    holder: Holder,
    old: AccessPolicy,
    new: AccessPolicy,
    remarks: Remarks,
    shares: Settlement,
    goal: Goal,
    is_dry_run: bool,
}

impl Operation for AllowAccess {
    type Input = AllowAccessRequest;
    type Output = ChangeAccessResponse;

    fn targets(_: &AllowAccessRequest) -> Vec<Target<'_>> {
        vec![Target::rule(owner::require_administrator_or_owner)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ChangeAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (iam, is_dry_run) = (Iam::new(call)?, is_on(input.is_dry_run));
        let has_options = input.duration_seconds.is_some();
        if is_own_access_key(&input.resources, input.own_access_key, has_options)? {
            return own_access_key::change(&iam, &input.principal, Goal::Access, is_dry_run).await;
        }
        let mut change = Change::begin(iam, &input.principal, Goal::Access, is_dry_run).await?;
        let now = call.core.access_time().seconds();
        let end = input
            .duration_seconds
            .map(|seconds| UnixMillis((now + i64::from(seconds.0)) * 1000));
        let mut selections = Vec::new();
        for reference in &input.resources.0 {
            let right = Right::find(reference.kind, reference.level)?;
            let scope = owner::find(&change.iam, change.owner.as_ref(), reference).await?;
            if scope.kind == AssetType::Key {
                scope.require_known(call, "").await?;
                require_supported(&scope, right)?;
            } else if !is_on(input.is_future) {
                scope.require_known(call, FUTURE_REMEDY).await?;
            }
            change.add(&scope, right, end).await?;
            selections.push((scope, vec![right]));
        }
        change.finish(selections).await
    }
}

impl Operation for RevokeAccess {
    type Input = RevokeAccessRequest;
    type Output = ChangeAccessResponse;

    fn targets(_: &RevokeAccessRequest) -> Vec<Target<'_>> {
        vec![Target::rule(owner::require_administrator_or_owner)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ChangeAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let (iam, is_dry_run) = (Iam::new(call)?, is_on(input.is_dry_run));
        if let Some(narrowing) = &input.narrowing {
            return narrowing::run(iam, input, narrowing).await;
        }
        let has_options = input.shared_by.is_some() || input.shares.is_some();
        if is_own_access_key(&input.resources, input.own_access_key, has_options)? {
            return own_access_key::change(&iam, &input.principal, Goal::NoAccess, is_dry_run)
                .await;
        }
        let mut change = Change::begin(iam, &input.principal, Goal::NoAccess, is_dry_run).await?;
        let shared_by = match &input.shared_by {
            Some(name) => Some(change.owner_named(name.as_str()).await?),
            None => None,
        };
        let (mut selections, mut patterns) = (Vec::new(), Vec::new());
        for reference in &input.resources.0 {
            let rights = match reference.level {
                Some(level) => vec![Right::find(reference.kind, Some(level))?],
                None => Right::broadest(reference.kind).collect(),
            };
            let mut scope = owner::named(&change.iam, change.owner.as_ref(), reference)?;
            scope.add_members(&change.iam).await?;
            patterns.push(scope.pattern.clone());
            if change
                .remove(&scope, reference.level, shared_by.as_deref())
                .await?
            {
                selections.push((scope, rights));
            }
        }
        change
            .settle_shares(&patterns, input.shares.as_ref())
            .await?;
        change.finish(selections).await
    }
}

impl<'c> Change<'c> {
    async fn begin(
        mut iam: Iam<'c>,
        principal: &PrincipalName,
        goal: Goal,
        is_dry_run: bool,
    ) -> Result<Self, Failure> {
        let guard = Some(iam.lock().await);
        let verbs: &[_] = match goal {
            Goal::Access => &["Put"],
            Goal::NoAccess => &["Put", "Delete"],
        };
        let owner = Owner::choose(&mut iam, |iam| {
            let holder = Holder::named(iam.call, HolderType::ALL, principal.as_str())?;
            holder.map_or(Ok(false), |holder| holder.may_change(iam, verbs))
        })?;
        let holder = Holder::find(&iam, HolderType::ALL, principal.as_str()).await?;
        if owner.is_none() {
            holder.require(&iam, "iam:Get{}Policy")?;
            holder.require(&iam, SIMULATE)?;
        }
        let old = holder.access_policy().ok_or_else(|| {
            let message = format!(
                "The inline policy {ACCESS_POLICY} of {} was edited by hand, so nothing was changed. \
                 {EDITED_REMEDY}",
                holder.label()
            );
            refuse_with(KmsException::Conflict, message)
        })?;
        let mut new = old.clone();
        new.prune(iam.call.core.access_time());
        Ok(Self {
            iam,
            owner,
            guard,
            holder,
            old,
            new,
            remarks: Remarks::default(),
            shares: Settlement::default(),
            goal,
            is_dry_run,
        })
    }

    /// Adds a permission. Administrators share one of each, and every owner has one of its own.
    async fn add(
        &mut self,
        scope: &Scope,
        right: &'static Right,
        end: Option<UnixMillis>,
    ) -> Result<(), Failure> {
        let giver = match &self.owner {
            Some(owner) if owner.id == self.holder.entity().id => {
                return Err(owner::refusal("You cannot share with yourself."));
            }
            Some(owner) => {
                owner.require_held(scope, right, end).await?;
                Giver::Owner(owner.id.clone())
            }
            None => Giver::Administrator(self.iam.call.caller.unique_id().to_owned()),
        };
        let is_replaced = |held: &Permission| {
            (held.right, &held.pattern, held.giver.owner())
                == (right, &scope.pattern, giver.owner())
        };
        match (self.new.0.iter().find(|(held, _)| is_replaced(held)), end) {
            (Some((_, earlier)), _) if *earlier == end => return Ok(()),
            (Some((_, earlier)), Some(end)) if earlier.is_none_or(|earlier| earlier > end) => {
                let message = format!(
                    "{} already has this access to {} for longer. To shorten it, revoke it first.",
                    self.holder.label(),
                    scope.name
                );
                return Err(refuse_with(KmsException::Conflict, message));
            }
            _ => self.new.0.retain(|held, _| !is_replaced(held)),
        }
        let permission = Permission::new(right, &scope.pattern, giver);
        self.new.0.insert(permission, end);
        Ok(())
    }

    /// Returns the ID of an owner, which may be gone, from that ID or a name.
    async fn owner_named(&self, name: &str) -> Result<String, Failure> {
        if self
            .old
            .0
            .keys()
            .any(|held| held.giver.owner() == Some(name))
        {
            return Ok(name.to_owned());
        }
        let owner = Holder::find(&self.iam, &[HolderType::User, HolderType::Role], name).await?;
        Ok(owner.entity().id.clone())
    }

    /// Removes the permissions on `scope` that have this level and this owner, where those are named.
    /// Returns whether the caller may learn what access remains.
    async fn remove(
        &mut self,
        scope: &Scope,
        level: Option<PermissionLevel>,
        shared_by: Option<&str>,
    ) -> Result<bool, Failure> {
        let is_meant = |held: &Permission| {
            held.pattern == scope.pattern
                && level.is_none_or(|level| level == held.right.level)
                && shared_by.is_none_or(|id| held.giver.owner() == Some(id))
        };
        if let Some(owner) = &self.owner {
            if level == Some(PermissionLevel::Share) {
                return Err(owner::refusal("Only an administrator can revoke 'share'."));
            }
            if let Err(restriction) = owner.require_whole(scope).await {
                // A restriction on a part of a folder does not keep an owner from taking back what it
                // gave on the whole. A restriction on what the request names does.
                let is_own =
                    |held: &Permission| is_meant(held) && held.giver.owner() == Some(&owner.id);
                let (call, folder) = (self.iam.call, &scope.pattern);
                if !scope.is_prefix()
                    || !self.new.0.keys().any(is_own)
                    || !owner::may_share(call, scope.kind, &scope.name, folder)?
                {
                    return Err(restriction);
                }
                self.new.0.retain(|held, _| !is_own(held));
                self.remarks.problems.push(format!(
                    "A policy withholds a part of {} from you, so this covers only what you shared. Ask an administrator to check for other access.",
                    scope.name
                ));
                return Ok(false);
            }
        }
        // The permission on a deleted resource can still be revoked.
        if self.old.0.keys().all(|held| held.pattern != scope.pattern) {
            scope.require_known(self.iam.call, "").await?;
        }
        let mut meant = Given::in_policy(self.iam.call, &self.holder.label(), &self.new);
        meant.retain(|held| is_meant(&held.permission));
        let (mut has_removed, mut obstacle) = (false, None);
        for held in meant {
            match &self.owner {
                Some(_) if held.is_share() => {}
                Some(owner) if !owner.could_give_again(&held, &self.holder, scope).await? => {
                    obstacle = Some(format!(
                        "Only an administrator can revoke {} from {}, because you could not give it again.",
                        held.describe(self.iam.call)?,
                        self.holder.label()
                    ));
                }
                _ => has_removed |= self.new.0.remove(&held.permission).is_some(),
            }
        }
        match obstacle {
            Some(obstacle) if !has_removed => return Err(owner::refusal(&obstacle)),
            obstacle => self.remarks.problems.extend(obstacle),
        }
        Ok(true)
    }

    /// Settles what the holder or its members shared within `patterns`, and will no longer hold.
    async fn settle_shares(
        &mut self,
        patterns: &[String],
        choice: Option<&SharesChoice>,
    ) -> Result<(), Failure> {
        // Only what an administrator gave can be shared.
        let is_lost =
            |held: &Permission| held.giver.owner().is_none() && !self.new.0.contains_key(held);
        if choice.is_none() && !self.old.0.keys().any(is_lost) {
            return Ok(());
        }
        let (holder, kept) = (&self.holder, &self.new);
        let succession = Succession::plan(
            &self.iam,
            Loss::Permissions {
                holder,
                kept,
                patterns,
            },
        )
        .await?;
        if self.owner.is_some() && !succession.is_empty() {
            return Err(owner::refusal(
                "Another owner has shared from this permission, so only an administrator can revoke it.",
            ));
        }
        self.shares = succession.settle(choice, self.is_dry_run).await?;
        if let Some(kept) = self.shares.kept.take() {
            self.new = kept;
        }
        Ok(())
    }

    /// Names the earlier permissions that stay in force on the same resources, or on their
    /// namesakes in another Region.
    fn overlaps(&self, selections: &[Selection]) -> Result<Vec<String>, Failure> {
        let (call, mut notes) = (self.iam.call, Vec::new());
        for (permission, end) in &self.new.0 {
            let region = permission.region();
            let local = permission.pattern.replacen(region, call.region.as_str(), 1);
            let overlaps = |(scope, _): &Selection| {
                matches_pattern(&local, &scope.pattern) || matches_pattern(&scope.pattern, &local)
            };
            if self.old.0.get(permission) == Some(end)
                && selections.iter().any(overlaps)
                && self.iam.may_show(&permission.pattern)
            {
                notes.push(format!(
                    "{} keeps '{}' on {} in {region}.",
                    self.holder.label(),
                    permission.right.level.as_str(),
                    describe(call, permission, *end)?.name.as_str()
                ));
            }
        }
        Ok(notes)
    }

    async fn finish(
        mut self,
        mut selections: Vec<Selection>,
    ) -> Result<ChangeAccessResponse, Failure> {
        let call = self.iam.call;
        self.remarks.notes = self.overlaps(&selections)?;
        let document = self.new.text();
        if self.new != self.old {
            self.save(document.as_deref()).await?;
        }
        self.guard = None;
        for (scope, _) in &selections {
            let notes = scope.notes(call, self.goal == Goal::Access)?;
            self.remarks.notes.extend(notes);
        }
        self.remarks.notes.dedup();
        if !self.is_dry_run {
            let members = self.holder.members(call).await?;
            self.check(&members, &mut selections).await?;
            if self.goal == Goal::NoAccess {
                // The check has seen only the roles that they can still assume.
                let notes = sessions::end_disallowed(call, &members).await?;
                self.remarks.notes.extend(notes);
            }
        }
        Ok(ChangeAccessResponse {
            principal: self.holder.label().into(),
            policy_name: ACCESS_POLICY.into(),
            // It names the holder's other resources.
            policy: document.filter(|_| self.owner.is_none()).map(Into::into),
            added: self.difference(&self.new, &self.old)?,
            removed: self.difference(&self.old, &self.new)?,
            orphaned: self.shares.orphaned,
            settled: self.shares.settled,
            problems: text_list(self.remarks.problems),
            notes: text_list(self.remarks.notes),
        })
    }

    /// Remarks on what defeats the goal for the holder's `members`.
    async fn check(
        &mut self,
        members: &[Holder],
        selections: &mut [Selection],
    ) -> Result<(), Failure> {
        let (iam, remarks) = (&self.iam, &mut self.remarks);
        if members.is_empty() {
            remarks
                .notes
                .push("The group has no members, so nobody's access was checked.".to_owned());
        }
        for (scope, rights) in selections
            .iter_mut()
            .filter(|_| self.goal == Goal::NoAccess)
        {
            for relative in relatives::find(iam.call, scope, &self.new, remarks).await? {
                match iam.may_show(relative.resource.arn()) {
                    true => scope.assets.push(relative),
                    false => remarks.problems.push(format!(
                        "A former key or another version of {} lies outside what you may share, and was not checked.",
                        scope.name
                    )),
                }
            }
            remarks.problems.dedup();
            remarks.problems.extend(scope.add_replicas(iam).await?);
            if members.is_empty() {
                remarks
                    .problems
                    .extend(kept_for_members(&self.new, scope, rights));
            }
        }
        remarks
            .problems
            .extend(verification::problems(iam, members, selections, self.goal).await?);
        Ok(())
    }

    async fn save(&self, document: Option<&str>) -> Result<(), Failure> {
        let (call, holder) = (self.iam.call, &self.holder);
        let limit = match self.owner.is_some() && self.goal == Goal::Access {
            true => ACCESS_POLICY_CHARACTERS_MAX - RESERVED_CHARACTERS,
            false => ACCESS_POLICY_CHARACTERS_MAX,
        };
        let step = match document {
            Some(document) if counted_characters(document) > limit => {
                let label = holder.label();
                let message = format!(
                    "The policy of {label} would exceed {limit} characters, so nothing was changed. \
                     Replace single names with a prefix such as shop/*, or give some of the access \
                     to a group."
                );
                return Err(refuse_with(KmsException::LimitExceeded, message));
            }
            _ => holder.saving(document),
        };
        let Some(owner) = &self.owner else {
            return self.iam.send(&step, self.is_dry_run, None).await;
        };
        // INVARIANT: an owner overwrites only the text that it has parsed, which has no Deny.
        let is_current = || {
            let current = Holder::read(call, holder.kind(), &holder.entity().name)?;
            let state = |holder: &Holder| {
                (
                    holder.entity().id.clone(),
                    holder.access_document().map(str::to_owned),
                )
            };
            match current.as_ref().map(state) == Some(state(holder)) {
                true => owner.require_unchanged(),
                false => Err(owner::changed_meanwhile()),
            }
        };
        self.iam
            .send(&step, self.is_dry_run, Some(&is_current))
            .await
    }

    fn difference(
        &self,
        policy: &AccessPolicy,
        other: &AccessPolicy,
    ) -> Result<HeldPermissionList, Failure> {
        let only = policy.0.iter().filter(|(permission, end)| {
            other.0.get(*permission) != Some(*end) && self.iam.may_show(&permission.pattern)
        });
        let described = only.map(|(permission, end)| describe(self.iam.call, permission, *end));
        Ok(HeldPermissionList(described.collect::<Result<_, _>>()?))
    }
}

/// Returns whether the request is about the holder's own access key, and refuses any mixture.
fn is_own_access_key(
    resources: &AssetList,
    is_asked: Option<Switch>,
    has_options: bool,
) -> Result<bool, Failure> {
    match (resources.0.is_empty(), is_on(is_asked)) {
        (false, false) => Ok(false),
        (true, true) if !has_options => Ok(true),
        _ => Err(invalid(
            "Specify either Resources, or OwnAccessKey without DurationSeconds, SharedBy and Shares.",
        )),
    }
}

fn require_supported(key: &Scope, right: &Right) -> Result<(), Failure> {
    if key.supports(right) {
        return Ok(());
    }
    Err(invalid(format!(
        "The key {} does not support '{}'. Check its usage with `strongroom key describe`.",
        key.name,
        right.level.as_str()
    )))
}

/// Names the resources of `scope` on which the `policy` of a group still gives a part of `rights`.
fn kept_for_members(policy: &AccessPolicy, scope: &Scope, rights: &[&Right]) -> Vec<String> {
    let overlaps = |held: &Right| {
        rights.iter().any(|right| match right.level {
            PermissionLevel::List => held.includes(right),
            _ => held.actions().any(|action| right.main.contains(&action)),
        })
    };
    let kept = Vec::from_iter(policy.0.keys().filter(|held| overlaps(held.right)));
    let assets = scope.assets.iter().filter(|asset| {
        kept.iter()
            .any(|held| matches_pattern(&held.pattern, asset.resource.arn()))
    });
    Vec::from_iter(assets.map(|asset| {
        format!(
            "Whoever joins the group still gets access to {}.",
            asset.name
        )
    }))
}
