//! Replaces a permission with some of its parts, in one write of the policy. It never adds access.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    AccessNarrowing, AssetType, ChangeAccessResponse, RevokeAccessRequest,
};
use strongroom_core::failure::{Failure, refuse_with};

use super::{Change, require_supported};
use crate::allow::assets::Scope;
use crate::allow::iam::Iam;
use crate::allow::policy::{Permission, covers};
use crate::allow::rights::Right;
use crate::allow::verification::Goal;
use crate::allow::{invalid, is_on, owner};

pub(super) async fn run(
    iam: Iam<'_>,
    input: &RevokeAccessRequest,
    AccessNarrowing { wide, parts }: &AccessNarrowing,
) -> Result<ChangeAccessResponse, Failure> {
    let has_options = is_on(input.own_access_key) || input.shared_by.is_some();
    if has_options || !input.resources.0.is_empty() || parts.0.is_empty() {
        return Err(invalid(
            "Specify a Narrowing with at least one part, and without Resources, OwnAccessKey and SharedBy.",
        ));
    }
    let (call, is_dry_run) = (iam.call, is_on(input.is_dry_run));
    let mut change = Change::begin(iam, &input.principal, Goal::NoAccess, is_dry_run).await?;
    if change.owner.is_some() {
        return Err(owner::refusal(
            "Only an administrator can narrow a permission.",
        ));
    }
    let right = Right::find(wide.kind, wide.level)?;
    let scope = Scope::named(call, wide.kind, wide.name.as_str())?;
    scope.note_key(call);
    let described = format!("'{}' on {}", right.level.as_str(), scope.name);
    // What an owner shared must end with that owner, so it cannot become an administrator's.
    let is_meant = |held: &Permission| {
        held.right == right && held.pattern == scope.pattern && held.giver.owner().is_none()
    };
    let Some((_, &end)) = change.new.0.iter().find(|(held, _)| is_meant(held)) else {
        let label = change.holder.label();
        let message =
            format!("No administrator has given {label} {described}. Nothing was changed.");
        return Err(refuse_with(KmsException::NotFound, message));
    };
    change.new.0.retain(|held, _| !is_meant(held));
    for reference in &parts.0 {
        let narrower = Right::find(reference.kind, reference.level)?;
        let part = Scope::named(call, reference.kind, reference.name.as_str())?;
        if !(right.includes(narrower) && covers(&scope.pattern, &part.pattern)) {
            return Err(invalid(format!(
                "'{}' on {} is not a part of {described}. Nothing was changed.",
                narrower.level.as_str(),
                part.name
            )));
        }
        if part.kind == AssetType::Key {
            require_supported(&part, narrower)?;
        }
        change.add(&part, narrower, end).await?;
    }
    change
        .settle_shares(std::slice::from_ref(&scope.pattern), input.shares.as_ref())
        .await?;
    // Access is meant to remain, so there is nothing to verify.
    change.finish(Vec::new()).await
}
