//! AllowAccess and RevokeAccess: rewrite the generated policy of one holder, and check the result.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    AllowAccessRequest, AssetType, ChangeAccessResponse, HeldPermissionList, HolderType,
    PrincipalName, RevokeAccessRequest,
};
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::locks::WriteGuard;
use strongroom_policy::{counted_characters, matches_pattern};
use strongroom_service_iam::{ACCESS_POLICY, ACCESS_POLICY_CHARACTERS_MAX};

use super::assets::{Scope, describe};
use super::holder::{Holder, SIMULATE};
use super::iam::Iam;
use super::policy::AccessPolicy;
use super::rights::Right;
use super::verification::{self, Goal, Selection};
use super::{invalid, is_on, relatives};
use crate::question::text_list;

pub(crate) struct AllowAccess;
pub(crate) struct RevokeAccess;

/// A change of one holder's policy, under the account's lock.
struct Change<'c> {
    iam: &'c Iam<'c>,
    guard: WriteGuard,
    holder: Holder,
    old: AccessPolicy,
    new: AccessPolicy,
    notes: Vec<String>,
    is_dry_run: bool,
}

impl Operation for AllowAccess {
    type Input = AllowAccessRequest;
    type Output = ChangeAccessResponse;

    fn targets(_: &AllowAccessRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ChangeAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut selections = Vec::new();
        for reference in &input.resources.0 {
            let right = Right::find(reference.kind, reference.level)?;
            let scope = Scope::find(call, reference).await?;
            if scope.kind == AssetType::Key {
                scope.require_known(call, "").await?;
                require_supported(&scope, right)?;
            } else if !is_on(input.is_future) {
                scope
                    .require_known(call, " If it is yet to be created, pass --future.")
                    .await?;
            }
            selections.push((scope, vec![right]));
        }
        let iam = Iam::new(call)?;
        let mut change = Change::begin(&iam, &input.principal).await?;
        change.is_dry_run = is_on(input.is_dry_run);
        let now = call.kms.access_time().seconds();
        let end = input
            .duration_seconds
            .map(|seconds| UnixMillis((now + i64::from(seconds.0)) * 1000));
        for (scope, rights) in &selections {
            for right in rights {
                let earlier = change.new.0.insert((*right, scope.pattern.clone()), end);
                if let (Some(earlier), Some(end)) = (earlier, end)
                    && earlier.is_none_or(|earlier| earlier > end)
                {
                    let message = format!(
                        "{} already has this access to {} for longer. To shorten it, revoke it first.",
                        change.holder.label(),
                        scope.name
                    );
                    return Err(refuse_with(KmsException::Conflict, message));
                }
            }
        }
        change.note_overlaps(&selections)?;
        change.finish(selections, Goal::Access).await
    }
}

impl Operation for RevokeAccess {
    type Input = RevokeAccessRequest;
    type Output = ChangeAccessResponse;

    fn targets(_: &RevokeAccessRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ChangeAccessResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let iam = Iam::new(call)?;
        let mut change = Change::begin(&iam, &input.principal).await?;
        change.is_dry_run = is_on(input.is_dry_run);
        let mut selections = Vec::new();
        for reference in &input.resources.0 {
            let rights = match reference.level {
                Some(level) => vec![Right::find(reference.kind, Some(level))?],
                None => Right::broadest(reference.kind).collect(),
            };
            let scope = Scope::find(call, reference).await?;
            // The permission on a deleted resource can still be revoked.
            if change
                .old
                .0
                .keys()
                .all(|(_, pattern)| *pattern != scope.pattern)
            {
                scope.require_known(call, "").await?;
            }
            change.new.0.retain(|(right, pattern), _| {
                *pattern != scope.pattern
                    || reference.level.is_some_and(|level| level != right.level)
            });
            selections.push((scope, rights));
        }
        change.note_overlaps(&selections)?;
        change.finish(selections, Goal::NoAccess).await
    }
}

impl<'c> Change<'c> {
    async fn begin(iam: &'c Iam<'c>, principal: &PrincipalName) -> Result<Self, Failure> {
        let guard = iam.lock().await;
        let holder = Holder::find(iam, HolderType::ALL, principal.as_str()).await?;
        holder.require(iam, "iam:Get{}Policy")?;
        holder.require(iam, SIMULATE)?;
        let old = holder.access_policy().ok_or_else(|| {
            let message = format!(
                "The inline policy {ACCESS_POLICY} of {} was edited by hand, so nothing was changed. \
                 Save the statements that you need under another name, and delete that policy.",
                holder.label()
            );
            refuse_with(KmsException::Conflict, message)
        })?;
        let mut new = old.clone();
        new.prune(iam.call.kms.access_time());
        Ok(Self {
            iam,
            guard,
            holder,
            old,
            new,
            notes: Vec::new(),
            is_dry_run: false,
        })
    }

    /// Names the earlier permissions that stay in force on the same resources, or on their
    /// namesakes in another Region.
    fn note_overlaps(&mut self, selections: &[Selection]) -> Result<(), Failure> {
        let call = self.iam.call;
        for (permission, end) in &self.new.0 {
            let (right, pattern) = permission;
            let region = pattern.split(':').nth(3).unwrap_or_default();
            let local = pattern.replacen(region, call.region.as_str(), 1);
            let overlaps = |(scope, _): &Selection| {
                matches_pattern(&local, &scope.pattern) || matches_pattern(&scope.pattern, &local)
            };
            if self.old.0.get(permission) == Some(end) && selections.iter().any(overlaps) {
                self.notes.push(format!(
                    "{} keeps '{}' on {} in {region}.",
                    self.holder.label(),
                    right.level.as_str(),
                    describe(call, permission, *end)?.name.as_str()
                ));
            }
        }
        Ok(())
    }

    async fn finish(
        mut self,
        mut selections: Vec<Selection>,
        goal: Goal,
    ) -> Result<ChangeAccessResponse, Failure> {
        let call = self.iam.call;
        let document = self.new.document().map(|document| format!("{document:#}"));
        if self.new != self.old {
            self.save(document.as_deref()).await?;
        }
        drop(self.guard);
        for (scope, _) in &selections {
            self.notes.extend(scope.notes(call)?);
            if goal == Goal::Access && scope.is_replicated() {
                self.notes.push(format!(
                    "The replicas of {} have permissions of their own. Repeat this with each --region.",
                    scope.name
                ));
            }
        }
        self.notes.dedup();
        let mut problems = Vec::new();
        if !self.is_dry_run {
            let members = self.holder.members(call).await?;
            if members.is_empty() {
                self.notes
                    .push("The group has no members, so nobody's access was checked.".to_owned());
            }
            if goal == Goal::NoAccess {
                let mut doubts = relatives::Doubts {
                    notes: &mut self.notes,
                    problems: &mut problems,
                };
                for (scope, _) in &mut selections {
                    let relatives = relatives::find(call, scope, &self.new, &mut doubts).await?;
                    scope.assets.extend(relatives);
                    doubts.problems.extend(scope.add_replicas(call).await?);
                }
            }
            problems.extend(verification::problems(self.iam, &members, &selections, goal).await?);
        }
        Ok(ChangeAccessResponse {
            principal: self.holder.label().into(),
            policy_name: ACCESS_POLICY.into(),
            policy: document.map(Into::into),
            added: difference(call, &self.new, &self.old)?,
            removed: difference(call, &self.old, &self.new)?,
            orphaned: None,
            problems: text_list(problems),
            notes: text_list(self.notes),
        })
    }

    async fn save(&self, document: Option<&str>) -> Result<(), Failure> {
        let name = ("PolicyName", ACCESS_POLICY);
        let step = match document {
            Some(document) if counted_characters(document) > ACCESS_POLICY_CHARACTERS_MAX => {
                let message = format!(
                    "The policy of {} would exceed {ACCESS_POLICY_CHARACTERS_MAX} characters, so nothing was changed. \
                     Replace single names with a prefix such as shop/*, or give some of the access to a group.",
                    self.holder.label()
                );
                return Err(refuse_with(KmsException::LimitExceeded, message));
            }
            Some(document) => self
                .holder
                .step("Put{}Policy", &[name, ("PolicyDocument", document)]),
            None => self.holder.step("Delete{}Policy", &[name]),
        };
        match self.is_dry_run {
            true => self.iam.rehearse(&step).await,
            false => self.iam.run(&step).await,
        }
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

fn difference(
    call: &Call<'_>,
    policy: &AccessPolicy,
    other: &AccessPolicy,
) -> Result<HeldPermissionList, Failure> {
    let only = policy
        .0
        .iter()
        .filter(|(permission, end)| other.0.get(*permission) != Some(*end));
    let described = only.map(|(permission, end)| describe(call, permission, *end));
    Ok(HeldPermissionList(described.collect::<Result<_, _>>()?))
}
