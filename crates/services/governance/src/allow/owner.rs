//! An owner: a user or role to which an administrator gave `--share` on some resources. It gives,
//! revokes and reviews the access to those without any IAM permission.
//!
//! INVARIANT: only a permission from `allow` makes an owner. A wildcard such as `strongroom:*` does
//! not, so no policy from before this feature gains its power. Any other policy can restrict it.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{AssetReference, AssetType, PermissionLevel};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Denied, Requester, ResourceRef, Verdict};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{Document, Identity, documents_of};
use strongroom_policy::Denial;

use super::assets::Scope;
use super::given::Given;
use super::holder::Holder;
use super::iam::Iam;
use super::rights::{Right, SHARE};
use super::{orphans, sharing};
use crate::permissions::may;

pub(super) struct Owner<'o> {
    call: &'o Call<'o>,
    /// The unique ID of its user or role.
    pub id: String,
    given: Vec<Given>,

    /// The policies on which the checks of this call rest.
    documents: Vec<Document>,
}

/// Requires that the caller has the operation's own permission, or may share something.
pub(super) fn require_administrator_or_owner(call: &Call<'_>) -> Result<(), Failure> {
    Owner::choose(&mut Iam::new(call)?, |_| Ok(true)).map(drop)
}

impl<'o> Owner<'o> {
    /// Authorizes the caller as an administrator, or else as an owner, which it then returns.
    ///
    /// An administrator has the operation's own permission. One who is also an owner acts as that
    /// unless `suffices` finds that its IAM permissions are enough for this call.
    pub(super) fn choose(
        iam: &mut Iam<'o>,
        suffices: impl FnOnce(&Iam<'o>) -> Result<bool, Failure>,
    ) -> Result<Option<Self>, Failure> {
        iam.owned = None;
        match Self::of(iam)? {
            Some(owner) if !iam.may_call()? || !suffices(iam)? => {
                let shares = owner.given.iter().filter(|given| given.is_share());
                iam.owned = Some(
                    shares
                        .map(|given| given.permission.pattern.clone())
                        .collect(),
                );
                Ok(Some(owner))
            }
            _ => iam.require_call().map(|()| None),
        }
    }

    /// Returns `None` unless the caller may share something now.
    fn of(iam: &Iam<'o>) -> Result<Option<Self>, Failure> {
        let (call, requester) = (iam.call, Requester::of_call(iam.call)?);
        let mut identity = requester.policies.own.identity.iter();
        if !matches!(call.caller.identity, Identity::User(_) | Identity::Role(..))
            || !identity.any(|named| named.policy.could_allow(SHARE))
        {
            return Ok(None);
        }
        // A Deny of the operation holds for an owner too. It needs no access to the whole audit log.
        if iam.action().starts_with("strongroom:")
            && let Verdict::Denied(Denied(Denial::Explicit(_) | Denial::Undetermined)) =
                requester.decide(iam.action(), &ResourceRef::Own("*", &[]), &|_| {})?
        {
            return Ok(None);
        }
        // The documents come first, so that a change in between fails the last check.
        let (documents, mut given) = (documents(call)?, Vec::new());
        for one in Given::to(call, &requester.caller)? {
            if is_in_force(call, &one)? {
                given.push(one);
            }
        }
        let id = call.caller.unique_id().to_owned();
        let is_owner = given.iter().any(Given::is_share);
        Ok(is_owner.then_some(Self {
            call,
            id,
            given,
            documents,
        }))
    }

    /// Requires that no policy restricts its sharing of any part of `scope`, which has its members.
    pub(super) async fn require_whole(&self, scope: &Scope) -> Result<(), Failure> {
        let share = Right::find(scope.kind, Some(PermissionLevel::Share))?;
        let now = self.call.core.access_time();
        self.require_unrestricted(scope, share, Some(now)).await
    }

    /// Requires that it holds `right` on all of `scope`, and may share it, until `end`.
    pub(super) async fn require_held(
        &self,
        scope: &Scope,
        right: &'static Right,
        end: Option<UnixMillis>,
    ) -> Result<(), Failure> {
        let (level, name) = (right.level.as_str(), &scope.name);
        if matches!(right.level, PermissionLevel::Share | PermissionLevel::List) {
            return Err(refusal(&format!(
                "Only an administrator can give '{level}'."
            )));
        }
        for needed in [
            right,
            Right::find(scope.kind, Some(PermissionLevel::Share))?,
        ] {
            let backing = self
                .given
                .iter()
                .filter(|given| given.backs(needed, &scope.pattern));
            let Some(longest) = backing.max_by_key(|given| (given.end.is_none(), given.end)) else {
                return Err(refusal(&format!(
                    "You cannot give '{level}' on {name}, because no administrator has given you that level with `allow`."
                )));
            };
            if let Some(own) = longest.end.filter(|_| !longest.lasts_until(end)) {
                return Err(refusal(&format!(
                    "Your own '{}' on {name} ends at {}. Choose a shorter time.",
                    needed.level.as_str(),
                    iso8601(own)
                )));
            }
            self.require_unrestricted(scope, needed, end).await?;
        }
        Ok(())
    }

    /// Returns whether it shared `held`, or would still have the permissions to give it again.
    pub(super) fn may_remove(&self, held: &Given) -> Result<bool, Failure> {
        let permission = &held.permission;
        Ok(permission.giver.owner() == Some(&self.id)
            || !matches!(
                permission.right.level,
                PermissionLevel::Share | PermissionLevel::List
            ) && !held.is_needed_to_share(&self.given)
                && orphans::is_backed(held, &self.given)?)
    }

    /// As [`Self::may_remove`], and also requires that no other owner needs `held`, and that no
    /// policy would keep it from giving `held` back to `holder`.
    pub(super) async fn could_give_again(
        &self,
        held: &Given,
        holder: &Holder,
        scope: &Scope,
    ) -> Result<bool, Failure> {
        let permission = &held.permission;
        if permission.giver.owner() == Some(&self.id) {
            return Ok(true);
        }
        if !self.may_remove(held)? || holder.entity().id == self.id {
            return Ok(false);
        }
        for member in holder.members(self.call).await? {
            if held.is_needed_to_share(&orphans::given_to(self.call, &member.entity().id)?) {
                return Ok(false);
            }
        }
        let restriction =
            sharing::restriction(self.call, scope, permission.right, held.end).await?;
        Ok(restriction.is_none())
    }

    /// Fails if its permissions are no longer those that the checks have seen.
    pub(super) fn require_unchanged(&self) -> Result<(), Failure> {
        let mut is_unchanged = documents(self.call)? == self.documents;
        // A guardrail is not among the documents, and a permission can have ended.
        for given in &self.given {
            is_unchanged &= is_in_force(self.call, given)?;
        }
        match is_unchanged {
            true => Ok(()),
            false => Err(changed_meanwhile()),
        }
    }

    async fn require_unrestricted(
        &self,
        scope: &Scope,
        right: &Right,
        end: Option<UnixMillis>,
    ) -> Result<(), Failure> {
        match sharing::restriction(self.call, scope, right, end).await? {
            None => Ok(()),
            Some((action, None)) => Err(refusal(&format!(
                "One of your own policies restricts {action} on some keys, and {} could move to one of them. \
                 Ask an administrator to give this permission, or to move that restriction into the key policies.",
                scope.name
            ))),
            Some((action, Some(name))) => Err(refusal(&format!(
                "A policy restricts your own {action} on {name}, so '{}' on {} lies outside what you may share. \
                 Name single resources that it does not restrict, or ask an administrator.",
                right.level.as_str(),
                scope.name
            ))),
        }
    }
}

/// Looks up a name, which for an owner must lie inside its share. A folder has only its stand-in.
/// The refusal is the same whether or not the resource exists.
pub(super) fn named(
    iam: &Iam<'_>,
    owner: Option<&Owner<'_>>,
    reference: &AssetReference,
) -> Result<Scope, Failure> {
    let scope = Scope::named(iam.call, reference.kind, reference.name.as_str())?;
    scope.note_key(iam.call);
    let share = Right::find(scope.kind, Some(PermissionLevel::Share))?;
    let backs = |given: &Given| given.backs(share, &scope.pattern);
    if owner.is_some_and(|owner| !owner.given.iter().any(backs)) {
        let (kind, region) = (scope.kind.as_str(), &iam.call.region);
        return Err(refusal(&format!(
            "The {kind} {} in {region} lies outside what you may share.",
            scope.name
        )));
    }
    Ok(scope)
}

/// As [`named`], with the members of a folder, none of which a policy may withhold from an owner.
pub(super) async fn find(
    iam: &Iam<'_>,
    owner: Option<&Owner<'_>>,
    reference: &AssetReference,
) -> Result<Scope, Failure> {
    let mut scope = named(iam, owner, reference)?;
    scope.add_members(iam).await?;
    if let Some(owner) = owner {
        owner.require_whole(&scope).await?;
    }
    Ok(scope)
}

pub(super) fn refusal(cause: &str) -> Failure {
    refuse_with(
        KmsException::AccessDenied,
        format!("{cause} Nothing was changed."),
    )
}

pub(super) fn changed_meanwhile() -> Failure {
    let message = "The permissions changed during this call, so nothing was changed. Run it again.";
    refuse_with(KmsException::Conflict, message)
}

/// Returns false for a share in this Region that a policy takes away.
fn is_in_force(call: &Call<'_>, given: &Given) -> Result<bool, Failure> {
    let permission = &given.permission;
    if !given.is_share() || permission.region() != call.region.as_str() {
        return Ok(true);
    }
    let name = given.describe(call)?.name;
    may_share(
        call,
        permission.right.kind,
        name.as_str(),
        &permission.pattern,
    )
}

/// Asks the authorizer about `arn`, with the tags of the resource that has this name now.
pub(super) fn may_share(
    call: &Call<'_>,
    kind: AssetType,
    name: &str,
    arn: &str,
) -> Result<bool, Failure> {
    let Some(scope) = Scope::if_valid(call, kind, name)? else {
        return Ok(false);
    };
    let tags = scope.assets.first().map(|asset| asset.resource.tags());
    may(
        call,
        SHARE,
        &ResourceRef::Own(arn, tags.unwrap_or_default()),
    )
}

fn documents(call: &Call<'_>) -> Result<Vec<Document>, Failure> {
    let records = &call.core.records;
    let all = documents_of(records, &*call.caller.now(records)?)?;
    let limits = all
        .boundary
        .into_iter()
        .chain(all.session.into_iter().flatten());
    Ok(all.identity.into_iter().chain(limits).collect())
}
