//! Decides who can assume one role before and after a change.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::harm::reach::Unchecked;
use strongroom_core::identity::{Role, show};
use strongroom_policy::{Grammar, Policy, Principal, public_trust};

use super::comparison::{Both, Comparison, READ_COST};
use super::requests::Access;
use crate::access::directory::{Directory, with_assumption};
use crate::access::key_policy::{KeyPolicy, admitted};
use crate::access::level::{Known, Level, from_now, open_conditions};
use crate::access::subject::{Kind, Subject};
use crate::access::subjects::others;

/// A role, with its trust policy as the evaluator needs it.
pub(super) struct Entrance {
    role: Arc<Role>,
    shown: Policy,
    policy: KeyPolicy,
}

impl Entrance {
    /// Returns both sides of `role`, which is the role after the change.
    pub(super) async fn both(
        comparison: &mut Comparison<'_>,
        role: &Arc<Role>,
    ) -> Result<Both<Self>, Unchecked> {
        comparison.budget.spend(2 * READ_COST).await?;
        let (before, after) = (comparison.before.call, comparison.after.call);
        let former = before.core.records.role_with_id(&role.record.entity.id)?;
        Ok(Both {
            before: former.map(|role| Self::of(before, role)).transpose()?,
            after: Self::of(after, Arc::clone(role))?,
        })
    }

    /// Returns the requests of `caller` with the `stated` values that assume the role.
    pub(super) fn access(
        &self,
        call: &Call<'_>,
        caller: &Subject,
        stated: Known<'_>,
    ) -> Result<Access, Failure> {
        let (role, trust, period) = (&self.role.record, &self.policy.compiled, from_now(call));
        with_assumption(call, caller, role, trust, |case, of_role| {
            let known = |key: &str| of_role(key).or_else(|| stated(key));
            let conditions = match Level::of(case, &[], period, &known) {
                Level::Never => return Access::default(),
                Level::Conditional(_) => vec![open_conditions(case, period, &known)],
                Level::Always => Vec::new(),
            };
            Access {
                is_possible: true,
                conditions: [conditions, Vec::new()],
            }
        })
    }

    /// Returns the shared identity provider all of whose users it admits.
    pub(super) fn public_provider(&self) -> Option<String> {
        public_trust(&self.shown).map(|open| open.principal)
    }

    fn of(call: &Call<'_>, role: Arc<Role>) -> Result<Self, Failure> {
        let partition = call.region.partition();
        let stored = Policy::parse_stored(&role.record.trust, Grammar::Trust);
        let shown = show(
            &call.core.records,
            &stored.map_err(|_| Unreadable)?,
            partition,
        )?;
        Ok(Self {
            policy: KeyPolicy::of(&shown, partition),
            shown,
            role,
        })
    }
}

impl Both<Entrance> {
    /// Returns the subjects that the trust policy tells apart on either side, except services and
    /// the account's own users and roles.
    pub(super) async fn others(
        &self,
        comparison: &mut Comparison<'_>,
    ) -> Result<Vec<Subject>, Unchecked> {
        let call = comparison.after.call;
        let (own, mut classes) = (call.caller.account, self.after.policy.classes.clone());
        if let Some(before) = &self.before {
            classes.refine(&before.policy.classes);
        }
        let mut all = others(call, &Directory::default(), &classes).await?;
        all.retain(|subject| subject.account != own || subject.kind == Kind::Session);
        let providers = self.providers().into_iter();
        all.extend(providers.map(|name| Subject::new(Kind::Provider, name.clone(), own)));
        comparison.budget.spend(2 * all.len()).await?;
        Ok(all)
    }

    fn providers(&self) -> BTreeSet<&String> {
        let mut names = BTreeSet::new();
        for side in self.before.iter().chain([&self.after]) {
            for principal in admitted(&side.shown) {
                if let Principal::Federated(name) = principal {
                    names.insert(name);
                }
            }
        }
        names
    }
}

/// Returns the host and path of the identity provider with this ARN.
pub(super) fn issuer_of(provider: &str) -> &str {
    let parts = provider.split_once(":oidc-provider/");
    parts.map_or(provider, |(_, issuer)| issuer)
}
