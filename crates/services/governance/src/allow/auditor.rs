//! An auditor has the permissions of the key report in place of `strongroom:ListEffectiveAccess`.
//!
//! INVARIANT: like the report, an auditor learns who can use a resource only if it may read
//! everything that decides that.

use std::collections::BTreeSet;

use strongroom_aws::json::Json;
use strongroom_aws::strongroom::{AssetType, HolderType};
use strongroom_core::access::authorize::{Denied, Requester, ResourceRef, Verdict};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::operation::Input;
use strongroom_core::threads::aside::aside;
use strongroom_policy::{Denial, PolicyType};

use super::assets::{self, Asset, Scope};
use super::holder;
use super::iam::Iam;
use crate::access::evaluator::{Evaluator, NeededKey, Sight};
use crate::permissions::SIMULATE;

/// The action that the permissions of an auditor replace.
pub(super) const REVIEW: &str = "strongroom:ListEffectiveAccess";

/// Returns whether the caller may review resources of this `kind` only as an auditor. That replaces a
/// missing Allow, and never outweighs a Deny.
pub(super) fn applies(iam: &Iam<'_>, kind: AssetType) -> Result<bool, Failure> {
    let (call, everything) = (iam.call, ResourceRef::Own("*", &[]));
    let verdict = Requester::of_call(call)?.decide(REVIEW, &everything, &|_| {})?;
    Ok(matches!(
        verdict,
        Verdict::Denied(Denied(Denial::Missing(PolicyType::Identity)))
    ) && assets::may_list(call, kind)?
        && holder::may_list(iam, HolderType::User)?
        && holder::may_list(iam, HolderType::Role)?
        && iam.may(SIMULATE, &everything)?)
}

/// Adds the replicas that the caller could review in their own Regions, and returns a note for the others.
pub(super) async fn add_replicas(
    call: &Call<'_>,
    scope: &mut Scope,
) -> Result<BTreeSet<String>, Failure> {
    let mut omissions = BTreeSet::new();
    for replica in scope.replicas(call).await? {
        aside().await;
        let there = Call::new(
            call.core,
            call.op,
            call.caller.clone(),
            replica.resource.region(call).clone(),
            call.request_id,
            call.source.clone(),
            Input::Json(Json::Null),
        );
        let iam = Iam::new(&there)?;
        let missing = match iam.may_call()? || applies(&iam, replica.kind)? {
            true => missing_read(&mut Evaluator::new(&there, Sight::OfCaller)?, &replica).await?,
            false => Some(REVIEW),
        };
        match missing {
            None => scope.assets.push(replica),
            Some(missing) => _ = omissions.insert(scope.unchecked_replica(missing, &there.region)),
        }
    }
    Ok(omissions)
}

/// Removes the resources that an auditor may not review, and returns a note if there are any.
pub(super) async fn retain_readable(
    iam: &Iam<'_>,
    assets: &mut Vec<Asset>,
) -> Result<Option<String>, Failure> {
    let (mut evaluator, mut note) = (Evaluator::new(iam.call, Sight::OfCaller)?, None);
    for asset in std::mem::take(assets) {
        aside().await;
        match missing_read(&mut evaluator, &asset).await? {
            None => assets.push(asset),
            Some(missing) => {
                let kind = asset.kind.as_str();
                note = Some(format!(
                    "The list omits each {kind} whose access you cannot determine without {missing}."
                ));
            }
        }
    }
    Ok(note)
}

/// Returns something that decides on `asset` or its keys, and that the caller may not read.
async fn missing_read(
    evaluator: &mut Evaluator<'_>,
    asset: &Asset,
) -> Result<Option<&'static str>, Failure> {
    let (call, resource) = (evaluator.call, &asset.resource);
    let rules = evaluator.rules(resource).await?;
    if let Some(read) = rules.hidden.first() {
        return Ok(Some(*read));
    }
    for action in call.core.catalog.needs(resource.service()).actions {
        let need = evaluator.need(resource, action)?;
        for arn in need.iter().flat_map(|need| need.versions.iter().flatten()) {
            if let NeededKey::Unknown(missing) = evaluator.needed_key(arn).await? {
                return Ok(Some(missing));
            }
        }
    }
    Ok(None)
}
