//! An owner: a user or role to which an administrator gave `--share` on some resources. It gives,
//! revokes and reviews the access to those without any IAM permission.
//!
//! INVARIANT: only a permission from `allow` makes an owner. A wildcard such as `strongroom:*` does
//! not, so no policy from before this feature gains its power. Any other policy can restrict it.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{AssetReference, PermissionLevel};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::access::authorize::{Denied, Requester, Thing, Verdict};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{Document, Identity, documents_of};
use strongroom_policy::{Denial, matches_pattern};

use super::assets::Scope;
use super::given::Given;
use super::iam::Iam;
use super::rights::{Right, SHARE};
use super::sharing;
use crate::permissions::may;

pub(super) struct Owner<'o> {
    call: &'o Call<'o>,
    /// The unique ID of its user or role.
    pub id: String,
    given: Vec<Given>,
    /// The policies on which the checks of this call rest.
    documents: Vec<Document>,
}

impl<'o> Owner<'o> {
    /// Returns the caller as an owner. One who is none must have the operation's own permission.
    pub(super) fn or_require(iam: &Iam<'o>) -> Result<Option<Self>, Failure> {
        let owner = Self::of(iam)?;
        if owner.is_none() {
            iam.require_call()?;
        }
        Ok(owner)
    }

    /// Returns `None` unless the caller may share something now.
    pub(super) fn of(iam: &Iam<'o>) -> Result<Option<Self>, Failure> {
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
                requester.decide(iam.action(), &Thing::Own("*", &[]), &|_| {})?
        {
            return Ok(None);
        }
        // The documents come first, so that a change in between fails the last check.
        let (documents, mut given) = (documents(call)?, Vec::new());
        for one in Given::to(call, &requester.caller)? {
            if !one.is_share()
                || one.permission.region() != call.region.as_str()
                || may_share(call, &one)?
            {
                given.push(one);
            }
        }
        let id = call
            .caller
            .user_id
            .split(':')
            .next()
            .unwrap_or_default()
            .to_owned();
        let is_owner = given.iter().any(Given::is_share);
        Ok(is_owner.then_some(Self {
            call,
            id,
            given,
            documents,
        }))
    }

    /// Returns the patterns that it may share.
    pub(super) fn patterns(&self) -> Vec<String> {
        let shares = self.given.iter().filter(|given| given.is_share());
        shares
            .map(|given| given.permission.pattern.clone())
            .collect()
    }

    pub(super) fn owns(&self, arn: &str) -> bool {
        self.patterns()
            .iter()
            .any(|pattern| matches_pattern(pattern, arn))
    }

    /// Looks up a name inside its share. The refusal is the same whether or not the resource exists.
    pub(super) async fn find(
        &self,
        iam: &Iam<'_>,
        reference: &AssetReference,
    ) -> Result<Scope, Failure> {
        let mut scope = Scope::named(self.call, reference.kind, reference.name.as_str())?;
        let share = Right::find(scope.kind, Some(PermissionLevel::Share))?;
        if !self
            .given
            .iter()
            .any(|given| given.backs(share, &scope.pattern))
        {
            let (kind, region) = (scope.kind.as_str(), &self.call.region);
            return Err(refusal(&format!(
                "The {kind} {} in {region} lies outside what you may share.",
                scope.name
            )));
        }
        scope.add_members(iam).await?;
        let now = self.call.kms.access_time();
        self.require_unrestricted(&scope, share, Some(now)).await?;
        Ok(scope)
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
                    "Your own '{}' on {name} ends at {}. Pass --for with a shorter time.",
                    needed.level.as_str(),
                    iso8601(own)
                )));
            }
            self.require_unrestricted(scope, needed, end).await?;
        }
        Ok(())
    }

    /// Fails if its permissions are no longer those that the checks have seen.
    pub(super) fn require_unchanged(&self) -> Result<(), Failure> {
        let mut is_unchanged = documents(self.call)? == self.documents;
        // A guardrail is not among the documents, and a permission can have ended.
        for share in self.given.iter().filter(|given| given.is_share()) {
            is_unchanged &= share.permission.region() != self.call.region.as_str()
                || may_share(self.call, share)?;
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

/// Looks up a name for an owner, or else for a caller with the operation's own permission.
pub(super) async fn find(
    iam: &Iam<'_>,
    owner: Option<&Owner<'_>>,
    reference: &AssetReference,
) -> Result<Scope, Failure> {
    if let Some(owner) = owner {
        return owner.find(iam, reference).await;
    }
    let mut scope = Scope::named(iam.call, reference.kind, reference.name.as_str())?;
    scope.add_members(iam).await?;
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

/// Asks the authorizer about the resource of `share`, or about the stand-in of its folder.
fn may_share(call: &Call<'_>, share: &Given) -> Result<bool, Failure> {
    let (kind, held) = (share.permission.right.kind, share.describe(call)?);
    let scope = match Scope::named(call, kind, held.name.as_str()) {
        Err(Failure::Refused(_)) => return Ok(false),
        scope => scope?,
    };
    let tags = scope.assets.first().map(|asset| asset.resource.tags());
    may(
        call,
        SHARE,
        &Thing::Own(&share.permission.pattern, tags.unwrap_or_default()),
    )
}

fn documents(call: &Call<'_>) -> Result<Vec<Document>, Failure> {
    let records = &call.kms.records;
    let all = documents_of(records, &*call.caller.now(records)?)?;
    let limits = all
        .boundary
        .into_iter()
        .chain(all.session.into_iter().flatten());
    Ok(all.identity.into_iter().chain(limits).collect())
}
