//! Decides whether a principal can take any permission in its account: by giving it to itself, by
//! making a credential for another user, or by a chain of roles whose last can do either.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_core::failure::Failure;
use strongroom_core::harm::reach::{
    ANYBODY, Account, Budget, DECISIONS_MAX, Principal, Request, Unchecked,
};
use strongroom_core::identity::{Named, Role, iam_arn, role_arn};
use strongroom_policy::ResourcePolicy;

use super::trusts::{self, Trust};

const ASSUME_ROLE: &str = "sts:AssumeRole";
/// Every action on which the answer depends. One that only removes or tags gives nothing by itself,
/// and is judged when it is used.
pub(super) const ACTIONS: [&str; 15] = [
    ASSUME_ROLE,
    "iam:CreateAccessKey",
    "iam:CreateLoginProfile",
    "iam:UpdateLoginProfile",
    "iam:UploadSigningCertificate",
    "iam:AddUserToGroup",
    "iam:AttachGroupPolicy",
    "iam:AttachRolePolicy",
    "iam:AttachUserPolicy",
    "iam:CreatePolicyVersion",
    "iam:PutGroupPolicy",
    "iam:PutRolePolicy",
    "iam:PutUserPolicy",
    "iam:SetDefaultPolicyVersion",
    "iam:UpdateAssumeRolePolicy",
];
/// The cost of reading the policies of a principal, in decisions.
pub(super) const READ_COST: usize = 4;

/// The questions about one state of an account, which share a budget and the roles that administer.
pub(super) struct Search<'s> {
    account: Account<'s>,
    pub(super) budget: Budget,
    trusts: Option<Arc<[Arc<Trust>]>>,
    administering: Option<Arc<[Target]>>,
}

/// A role that somebody may assume.
#[derive(Clone)]
struct Target {
    trust: Arc<Trust>,
    arn: String,
    role: Arc<Role>,
    /// The role before the change, unless it is new.
    former: Option<Arc<Role>>,
}

/// A principal after a change, and before it unless it is new.
#[derive(Clone, Copy)]
pub(super) struct Change<'c> {
    pub(super) before: Option<&'c Principal>,
    pub(super) after: &'c Principal,
}

impl<'s> Search<'s> {
    pub(super) fn new(account: Account<'s>) -> Self {
        Self {
            account,
            budget: Budget::new(DECISIONS_MAX),
            trusts: None,
            administering: None,
        }
    }

    /// Conditions count as met, because the principal may be able to meet them.
    pub(super) async fn is_administrator(
        &mut self,
        principal: &Principal,
    ) -> Result<bool, Unchecked> {
        self.promotes(Change::creating(principal)).await
    }

    /// Returns whether `change` gives its principal a way to administer that it lacked.
    ///
    /// INVARIANT: a chain of roles that is new has a step that is new, so asking this of every
    /// principal and role that a commit affects finds every new administrator.
    pub(super) async fn promotes(&mut self, change: Change<'_>) -> Result<bool, Unchecked> {
        if self.promotes_directly(change).await? {
            return Ok(true);
        }
        let (id, is_delegate) = (&change.after.id, change.after.could_allow(ASSUME_ROLE));
        if self.administering.is_none() {
            let trusts = self.trusts().await?;
            self.budget.spend(trusts.len() / 64).await?;
            if !trusts.iter().any(|trust| trust.may_admit(id, is_delegate)) {
                return Ok(false);
            }
        }
        let targets = self.administering_roles().await?;
        for target in targets.iter() {
            let may_admit = target.trust.may_admit(id, is_delegate);
            self.budget.spend(usize::from(may_admit)).await?;
            if may_admit && target.is_gained_by(change) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// As [`Self::promotes`], without roles.
    pub(super) async fn promotes_directly(
        &mut self,
        change: Change<'_>,
    ) -> Result<bool, Unchecked> {
        let mut actions = ACTIONS.to_vec();
        actions.retain(|action| *action != ASSUME_ROLE && change.after.could_allow(action));
        if actions.is_empty() {
            return Ok(false);
        }
        let own_name = change.after.arn.rsplit('/').next();
        for name in resources(change, &actions) {
            self.budget.spend(actions.len()).await?;
            let arn = iam_arn(self.account.partition, &self.account.id, &name);
            // People manage their own credentials.
            let is_other_user = name.starts_with("user/") && name.rsplit('/').next() != own_name;
            let is_gained = |action: &&str| {
                let request = Request {
                    action,
                    arn: &arn,
                    owner: self.account.id,
                    tags: None,
                    policy: ResourcePolicy::None,
                    grants: &[],
                };
                (is_other_user || !is_takeover(action))
                    && change
                        .after
                        .gains(&request, change.before.map(|before| (before, &request)))
            };
            if actions.iter().any(is_gained) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the roles that administer, or from which a chain leads to one that does.
    async fn administering_roles(&mut self) -> Result<Arc<[Target]>, Unchecked> {
        if let Some(known) = &self.administering {
            return Ok(Arc::clone(known));
        }
        let (mut found, mut others) = (Vec::new(), Vec::new());
        let trusts = self.trusts().await?;
        for trust in trusts.iter() {
            self.budget.spend(READ_COST).await?;
            let Some(target) = self.target(trust)? else {
                continue;
            };
            let session = self.account.role(&target.role)?;
            if self.promotes_directly(Change::creating(&session)).await? {
                found.push(target);
            } else {
                others.push((session.could_allow(ASSUME_ROLE), session, target));
            }
        }
        let mut pending = found.clone();
        while let Some(next) = pending.pop() {
            let mut index = 0;
            while let Some((is_delegate, session, _)) = others.get(index) {
                let may_admit = next.trust.may_admit(&session.id, *is_delegate);
                if may_admit && next.is_gained_by(Change::creating(session)) {
                    let (_, _, target) = others.swap_remove(index);
                    pending.push(target.clone());
                    found.push(target);
                } else {
                    index += 1;
                }
                self.budget.spend(usize::from(may_admit)).await?;
            }
        }
        Ok(Arc::clone(self.administering.insert(found.into())))
    }

    async fn trusts(&mut self) -> Result<Arc<[Arc<Trust>]>, Failure> {
        if let Some(known) = &self.trusts {
            return Ok(Arc::clone(known));
        }
        let all = trusts::all(self.account).await?;
        Ok(Arc::clone(self.trusts.insert(all.into())))
    }

    fn target(&self, trust: &Arc<Trust>) -> Result<Option<Target>, Failure> {
        let former = self.account.records.role(&trust.role)?;
        let mut written = self.account.uncommitted.iter().flat_map(|all| &all.roles);
        let role = written.find(|role| role.record.entity.name() == trust.role);
        Ok(role.or(former.as_ref()).cloned().map(|role| Target {
            trust: Arc::clone(trust),
            arn: role_arn(self.account.partition, &role.record.entity),
            role,
            former,
        }))
    }
}

impl<'c> Change<'c> {
    pub(super) fn creating(after: &'c Principal) -> Self {
        Self {
            before: None,
            after,
        }
    }

    /// Returns false if nothing that the search reads of the principal has changed.
    pub(super) fn matters(self) -> bool {
        let (Some(before), after) = (self.before, self.after) else {
            return true;
        };
        let (old, new) = (relevant(before), relevant(after));
        let is_same = |(old, new): (&Named, &Named)| old.policy.is_same_for(&new.policy, &ACTIONS);
        let has_same_boundary = match (&before.policies.boundary, &after.policies.boundary) {
            (Some(old), Some(new)) => is_same((old, new)),
            (old, new) => old.is_none() && new.is_none(),
        };
        (&before.arn, &before.tags) != (&after.arn, &after.tags)
            || !has_same_boundary
            || old.len() != new.len()
            || !old.into_iter().zip(new).all(is_same)
    }
}

impl Target {
    fn is_gained_by(&self, Change { before, after }: Change<'_>) -> bool {
        let request = self.request(&self.role);
        let former = self.former.as_deref().map(|role| self.request(role));
        // Whoever assumes a role chooses the name of the session.
        after.gains(&request, before.zip(former.as_ref()))
            || self.trust.sessions(&after.id).any(|id| {
                let before = before.map(|before| before.in_session(id));
                after
                    .in_session(id)
                    .gains(&request, before.as_ref().zip(former.as_ref()))
            })
    }

    fn request<'r>(&'r self, role: &'r Role) -> Request<'r> {
        Request {
            action: ASSUME_ROLE,
            arn: &self.arn,
            owner: role.record.entity.account,
            tags: Some(&role.record.tags),
            policy: ResourcePolicy::Sole(&role.trust),
            grants: &[],
        }
    }
}

/// Returns the identity-based policies that say anything about [`ACTIONS`].
pub(super) fn relevant(principal: &Principal) -> Vec<&Named> {
    let identity = principal.policies.identity.iter();
    identity
        .filter(|named| named.policy.mentions(&ACTIONS))
        .collect()
}

/// Returns whether `action` makes a credential, rather than changing permissions.
fn is_takeover(action: &str) -> bool {
    ["AccessKey", "LoginProfile", "SigningCertificate"]
        .iter()
        .any(|credential| action.ends_with(credential))
}

/// Returns the IAM resources to ask about: one of each type, the principal itself, and one for each
/// pattern in its policies.
fn resources(change: Change<'_>, actions: &[&str]) -> BTreeSet<String> {
    let mut names = BTreeSet::from(["user/*", "group/*", "role/*", "policy/*"].map(String::from));
    for principal in change.before.into_iter().chain([change.after]) {
        let policies = &principal.policies;
        for named in policies.identity.iter().chain(&policies.boundary) {
            names.extend(named.policy.resources("iam", actions, principal));
        }
    }
    names.extend(change.after.arn.splitn(6, ':').nth(5).map(str::to_owned));
    let other = format!("{ANYBODY}-else");
    let names = names.iter().map(|name| name.replace('*', &other));
    names.collect()
}
