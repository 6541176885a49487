//! Ends an ownership together with what the owner shared: the caller revokes those permissions, or
//! hands them to another owner.
//!
//! INVARIANT: the shares are settled before the ownership ends, and under the account's lock. A call
//! that fails in between therefore leaves none without an owner, and can be repeated.
//!
//! INVARIANT: a caller learns no more than the number of the shares whose recipients' policies it may
//! not read.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    HeldPermission, HeldPermissionList, HolderType, SHARES_REMEDY, SharesChoice,
};
use strongroom_base::UnixMillis;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::threads::aside::aside;
use strongroom_service_iam::ACCESS_POLICY;

use super::assets::note_pattern;
use super::given::Given;
use super::holder::Holder;
use super::iam::{Iam, with_remark};
use super::policy::{AccessPolicy, EDITED_REMEDY, Giver, Permission, SHARED_BY, covers};
use super::{invalid, is_on, orphans};

/// The most permissions that a refusal names.
const NAMED_MAX: usize = 10;

/// What some owners are about to lose.
pub(super) enum Loss<'l> {
    /// The policy of `holder` becomes `kept`. The request names the `patterns`.
    Permissions {
        holder: &'l Holder,
        kept: &'l AccessPolicy,
        patterns: &'l [String],
    },
    /// The whole policy of a holder.
    Policy(&'l Holder),
    /// A membership.
    Membership { group: &'l Holder, user: &'l Holder },
    /// A user, group or role is deleted.
    Principal(&'l Holder),
}

/// The permissions that a loss would leave without an owner.
pub(super) struct Succession<'s> {
    iam: &'s Iam<'s>,
    loss: Loss<'s>,
    owners: Vec<Holder>,
    recipients: Vec<Recipient>,
}

struct Recipient {
    holder: Holder,
    policy: AccessPolicy,
    shares: Vec<Given>,
}

/// The outcome of [`Succession::settle`].
#[derive(Default)]
pub(super) struct Settlement {
    /// The permissions that a dry run lacks a choice for.
    pub orphaned: Option<HeldPermissionList>,
    /// Those that were revoked or handed over.
    pub settled: Option<HeldPermissionList>,
    /// Replaces `kept` of [`Loss::Permissions`], which the caller saves itself.
    pub kept: Option<AccessPolicy>,
}

impl<'s> Succession<'s> {
    /// Call it under the account's lock, before the change.
    pub(super) async fn plan(iam: &'s Iam<'s>, loss: Loss<'s>) -> Result<Self, Failure> {
        let call = iam.call;
        let owners = match loss {
            Loss::Membership { user, .. } => vec![user.clone()],
            _ => loss.source().members(call).await?,
        };
        let mut plan = Self {
            iam,
            loss,
            owners,
            recipients: Vec::new(),
        };
        let patterns = plan.loss.patterns();
        if patterns.as_ref().is_some_and(Vec::is_empty) {
            return Ok(plan);
        }
        let is_meant = |pattern: &str| {
            patterns
                .as_ref()
                .is_none_or(|named| named.iter().any(|own| covers(own, pattern)))
        };
        for kind in HolderType::ALL {
            for holder in Holder::all(call, *kind).await? {
                aside().await;
                let Some(policy) = plan.policy_of(&holder)? else {
                    continue;
                };
                let mut shares = Vec::new();
                for shared in Given::in_policy(call, &holder.label(), &policy) {
                    let permission = &shared.permission;
                    if let Some(id) = permission.giver.owner().filter(|id| plan.is_owner(id))
                        && is_meant(&permission.pattern)
                        && !orphans::is_backed(&shared, &plan.remaining(id)?)?
                    {
                        shares.push(shared);
                    }
                }
                if !shares.is_empty() {
                    plan.recipients.push(Recipient {
                        holder,
                        policy,
                        shares,
                    });
                }
            }
        }
        Ok(plan)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.recipients.is_empty()
    }

    /// Revokes them or hands them over. Without a choice, it refuses all but a dry run.
    pub(super) async fn settle(
        mut self,
        choice: Option<&SharesChoice>,
        is_dry_run: bool,
    ) -> Result<Settlement, Failure> {
        let successor = match choice.map(|choice| (is_on(choice.is_revoked), &choice.successor)) {
            None | Some((true, None)) => None,
            Some((false, Some(name))) => Some(find_successor(self.iam, name.as_str()).await?),
            Some(_) => return Err(invalid("Shares needs either Revoke or HandOverTo.")),
        };
        if self.is_empty() {
            return Ok(Settlement::default());
        }
        self.require_readable()?;
        let shares = self.shares().map(|shared| shared.describe(self.iam.call));
        let described = HeldPermissionList(shares.collect::<Result<_, _>>()?);
        match choice {
            None if is_dry_run => {
                return Ok(Settlement {
                    orphaned: Some(described),
                    ..Settlement::default()
                });
            }
            None => return Err(missing_choice(&described.0)),
            Some(_) => {}
        }
        for shared in self.shares() {
            note_pattern(self.iam.call, &shared.permission.pattern);
        }
        if let Some(successor) = &successor {
            self.require_backing(successor)?;
        }
        let (mut steps, mut kept) = (Vec::new(), None);
        for mut recipient in std::mem::take(&mut self.recipients) {
            recipient.settle(successor.as_ref());
            match self.loss {
                Loss::Permissions { holder, .. } if is_same(holder, &recipient.holder) => {
                    kept = Some(recipient.policy);
                }
                _ => steps.push(recipient.holder.saving(recipient.policy.text().as_deref())),
            }
        }
        for step in &steps {
            let result = self.iam.rehearse(step).await;
            result.map_err(|failure| {
                with_remark(
                    failure,
                    "It holds what the owner shared, so ask an administrator who may change its \
                     policies. Nothing was changed.",
                )
            })?;
        }
        for step in steps.iter().filter(|_| !is_dry_run) {
            let result = self.iam.run(step).await;
            result.map_err(|failure| {
                with_remark(
                    failure,
                    "The ownership has not ended. Run the command again.",
                )
            })?;
        }
        Ok(Settlement {
            orphaned: None,
            settled: Some(described),
            kept,
        })
    }

    fn shares(&self) -> impl Iterator<Item = &Given> {
        self.recipients
            .iter()
            .flat_map(|recipient| &recipient.shares)
    }

    /// Requires that the caller may read every policy that has one of the shares.
    fn require_readable(&self) -> Result<(), Failure> {
        let mut hidden = 0_usize;
        for recipient in &self.recipients {
            if !may_read(self.iam, &recipient.holder)? {
                hidden += recipient.shares.len();
            }
        }
        if hidden == 0 {
            return Ok(());
        }
        let message = format!(
            "This ends an ownership, and you may not read {hidden} of the permissions that the owner \
             shared. Ask an administrator who may read and change the policies of their recipients, or \
             call IAM directly, which leaves them in force. Nothing was changed."
        );
        Err(refuse_with(KmsException::Conflict, message))
    }

    fn is_owner(&self, id: &str) -> bool {
        self.owners.iter().any(|owner| owner.entity().id == id)
    }

    /// Returns the policy that `holder` will have, unless that cannot contain a share.
    fn policy_of(&self, holder: &Holder) -> Result<Option<AccessPolicy>, Failure> {
        match self.loss {
            Loss::Permissions {
                holder: own, kept, ..
            } if is_same(own, holder) => return Ok(Some(kept.clone())),
            Loss::Policy(own) | Loss::Principal(own) if is_same(own, holder) => return Ok(None),
            _ => {}
        }
        // Parsing is slow.
        let has_share = |text: &&str| {
            let mut givers = text.split(SHARED_BY).skip(1);
            givers.any(|rest| {
                self.owners
                    .iter()
                    .any(|it| rest.starts_with(it.entity().id.as_str()))
            })
        };
        let Some(text) = holder.access_document().filter(has_share) else {
            return Ok(None);
        };
        if let Some(policy) = AccessPolicy::parse(text) {
            return Ok(Some(policy));
        }
        let label = match self.iam.owned.is_some() || may_read(self.iam, holder)? {
            true => holder.label(),
            false => "a principal whose policies you may not read".to_owned(),
        };
        let message = format!(
            "The inline policy {ACCESS_POLICY} of {label} has a share of this owner, but was edited by \
             hand, so nothing was changed, and that share cannot be revoked. \
             {EDITED_REMEDY} Then repeat this change."
        );
        Err(refuse_with(KmsException::Conflict, message))
    }

    /// Returns the permissions that the user or role with the unique ID `id` will have.
    fn remaining(&self, id: &str) -> Result<Vec<Given>, Failure> {
        let (call, label) = (self.iam.call, self.loss.source().label());
        let mut given = orphans::given_to(call, id)?;
        if self.is_owner(id) {
            given.retain(|own| own.holder != label);
            match self.loss {
                Loss::Permissions { kept, .. } => {
                    given.extend(Given::in_policy(call, &label, kept))
                }
                Loss::Principal(Holder::User(_)) => given.clear(),
                _ => {}
            }
        }
        Ok(given)
    }

    /// Requires that `successor` could have shared each permission itself.
    fn require_backing(&self, successor: &Holder) -> Result<(), Failure> {
        let (call, given) = (self.iam.call, self.remaining(&successor.entity().id)?);
        for shared in self.shares() {
            if !orphans::is_backed(shared, &given)? {
                let message = format!(
                    "{} cannot take over {}, because it would not hold that level and 'share' for as \
                     long. First give it both, or choose another owner. Nothing was changed.",
                    successor.label(),
                    shared.describe(call)?
                );
                return Err(refuse_with(KmsException::Conflict, message));
            }
        }
        Ok(())
    }
}

impl Loss<'_> {
    /// Returns the holder of the policy that the owners lose.
    fn source(&self) -> &Holder {
        match self {
            Self::Permissions { holder, .. }
            | Self::Policy(holder)
            | Self::Membership { group: holder, .. }
            | Self::Principal(holder) => holder,
        }
    }

    /// Returns the patterns outside which the loss changes no share, unless the owner itself ends.
    fn patterns(&self) -> Option<Vec<String>> {
        match self {
            Self::Permissions { patterns, .. } => Some(patterns.to_vec()),
            Self::Principal(Holder::User(_) | Holder::Role(_)) => None,
            _ => {
                // A policy that was edited by hand may give any ownership.
                let policy = self.source().access_policy()?;
                Some(Vec::from_iter(
                    policy.0.into_keys().map(|held| held.pattern),
                ))
            }
        }
    }
}

impl Recipient {
    fn settle(&mut self, successor: Option<&Holder>) {
        // An owner needs no share of its own, and cannot give itself one.
        let successor = successor.filter(|successor| !is_same(successor, &self.holder));
        for Given {
            permission, end, ..
        } in &self.shares
        {
            self.policy.0.remove(permission);
            if let Some(successor) = successor {
                let giver = Giver::Owner(successor.entity().id.clone());
                let handed = Permission {
                    giver,
                    ..permission.clone()
                };
                let known = self.policy.0.entry(handed).or_insert(*end);
                *known = known
                    .zip(*end)
                    .map(|(known, end)| UnixMillis::max(known, end));
            }
        }
    }
}

/// Returns whether the operation has an action of its own, and the caller has that.
fn may_read_all(iam: &Iam<'_>) -> Result<bool, Failure> {
    Ok(iam.action().starts_with("strongroom:") && iam.may_call()?)
}

/// Returns whether the caller may learn which permissions `holder` has.
fn may_read(iam: &Iam<'_>, holder: &Holder) -> Result<bool, Failure> {
    Ok(may_read_all(iam)? || holder.may(iam, "iam:Get{}Policy")?)
}

/// Finds the new owner. One whose policies the caller may not read is refused like a missing one.
async fn find_successor(iam: &Iam<'_>, name: &str) -> Result<Holder, Failure> {
    let kinds = [HolderType::User, HolderType::Role];
    if may_read_all(iam)? {
        return Holder::find(iam, &kinds, name).await;
    }
    if let Ok(Some(holder)) = Holder::named(iam.call, &kinds, name)
        && may_read(iam, &holder)?
    {
        return Ok(holder);
    }
    Err(invalid(
        "HandOverTo must name one user or role whose policies you may read, as user/NAME or \
         role/NAME. Nothing was changed.",
    ))
}

fn is_same(one: &Holder, other: &Holder) -> bool {
    one.entity().id == other.entity().id
}

fn missing_choice(shares: &[HeldPermission]) -> Failure {
    let named = shares.iter().take(NAMED_MAX).map(|shared| {
        let holder = shared.holder.as_ref().map_or("", |holder| holder.as_str());
        format!("{shared} with {holder}")
    });
    let more = shares.len().saturating_sub(NAMED_MAX);
    let all = named.chain((more > 0).then(|| format!("{more} more")));
    let message = format!(
        "This ends the ownership of someone who has shared {}. {SHARES_REMEDY} Nothing was changed.",
        Vec::from_iter(all).join(", ")
    );
    refuse_with(KmsException::Conflict, message)
}
