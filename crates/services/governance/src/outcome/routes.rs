//! Finds the roles that outsiders can assume, directly or through other roles.
//!
//! An *outsider* is another account, everybody, or every user of a shared identity provider. The
//! callers of any other provider, such as the pods of a cluster, count only when an existing role
//! begins to admit more of them. Giving their role a permission is ordinary work.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::harm::reach::{Account, Unchecked};
use strongroom_core::identity::{Role, show};
use strongroom_core::storage::repository::EntityName;
use strongroom_policy::{Grammar, Policy, Principal, public_trust};
use strongroom_service_iam::harms::trusts::{self, Trust};

use super::comparison::{Access, Comparison, READ_COST, member, subject_label};
use crate::access::directory::{Directory, can_assume, with_assumption};
use crate::access::key_policy::{KeyPolicy, admitted};
use crate::access::level::{Level, from_now, open_conditions};
use crate::access::subject::{Kind, Subject};
use crate::access::subjects::others;

/// The beginning of the unique ID of every role.
const ANY_ROLE: &str = "AROA";

/// The labels of the outsiders who can assume one role after the change.
#[derive(Default)]
pub(super) struct Route {
    /// Those to whom the change opens the role's own trust policy.
    pub admitted: BTreeSet<String>,
    /// Those who could not assume it before, or only under other conditions.
    pub new: BTreeSet<String>,
    pub known: BTreeSet<String>,
}

/// A role, with its trust policy as the evaluator needs it for other accounts.
struct Entrance {
    role: Arc<Role>,
    shown: Policy,
    policy: KeyPolicy,
}

/// Returns the routes that the change can have affected, by the unique IDs of their roles.
pub(super) async fn find(
    comparison: &mut Comparison<'_>,
) -> Result<BTreeMap<String, Route>, Unchecked> {
    let (before, after) = (comparison.before.call, comparison.after.call);
    let (touched, records) = (comparison.touched, &after.core.records);
    let account = Account {
        records,
        id: after.caller.account,
        partition: after.region.partition(),
        uncommitted: None,
    };
    let (mut entries, mut inner) = (Vec::new(), Vec::new());
    for trust in trusts::all(account).await? {
        let is_touched = touched.roles.contains(&trust.role);
        if is_touched || trust.may_admit_strangers() {
            entries.push(trust.role.clone());
        }
        if is_touched || trust.may_admit(ANY_ROLE, true) {
            inner.push(trust);
        }
    }
    let is_about_roles = touched.resources.is_empty() && touched.policies.is_empty();
    let mut routes: BTreeMap<String, Route> = BTreeMap::new();
    for name in &entries {
        comparison.budget.spend(READ_COST).await?;
        let Some(role) = records.role(name)? else {
            continue;
        };
        if is_about_roles && !touched.roles.contains(name) {
            let reached = reach(comparison, after, &role, &inner).await?;
            if !reached.values().any(|name| touched.roles.contains(name)) {
                continue;
            }
        }
        let direct = direct_route(comparison, &role).await?;
        if direct.new.is_empty() && direct.known.is_empty() {
            continue;
        }
        let formerly = reach(comparison, before, &role, &inner).await?;
        for id in reach(comparison, after, &role, &inner).await?.into_keys() {
            let is_known = formerly.contains_key(&id);
            let route = routes.entry(id).or_default();
            route.new.extend(direct.new.iter().cloned());
            match is_known {
                true => route.known.extend(direct.known.iter().cloned()),
                false => route.new.extend(direct.known.iter().cloned()),
            }
        }
        let id = role.record.entity.id.clone();
        routes.entry(id).or_default().admitted = direct.admitted;
    }
    Ok(routes)
}

/// Returns the outsiders whom the trust policy of `role` admits.
async fn direct_route(
    comparison: &mut Comparison<'_>,
    role: &Arc<Role>,
) -> Result<Route, Unchecked> {
    let (before, after) = (comparison.before.call, comparison.after.call);
    let own = after.caller.account;
    let entrance = Entrance::of(after, Arc::clone(role))?;
    let former = before.core.records.role_with_id(&role.record.entity.id)?;
    let former = former.map(|role| Entrance::of(before, role)).transpose()?;
    let mut classes = entrance.policy.classes.clone();
    if let Some(former) = &former {
        classes.refine(&former.policy.classes);
    }
    let mut callers = others(after, &Directory::default(), &classes).await?;
    callers.retain(|caller| caller.account != own);
    for principal in admitted(&entrance.shown) {
        if let Principal::Federated(name) = principal {
            callers.push(Subject::new(Kind::Provider, name.clone(), own));
        }
    }
    comparison
        .budget
        .spend(2 * (READ_COST + callers.len()))
        .await?;
    let public = public_trust(&entrance.shown).map(|open| open.principal);
    let mut route = Route::default();
    for caller in &callers {
        let access = entrance.access(after, caller)?;
        let earlier = former.as_ref().map(|former| former.access(before, caller));
        let is_new = access.exceeds(&earlier.transpose()?.unwrap_or_default());
        let issuer = caller
            .name
            .rsplit(":oidc-provider/")
            .next()
            .unwrap_or_default();
        let label = match caller.kind {
            _ if !access.is_possible => continue,
            Kind::Provider if public.as_ref() == Some(&caller.name) => {
                format!("every user of {issuer}")
            }
            Kind::Provider => {
                let label = format!("more callers of {issuer}");
                route
                    .new
                    .extend((is_new && former.is_some()).then_some(label));
                continue;
            }
            _ => outsider_label(after, caller, access.is_conditional()),
        };
        if is_new {
            route.admitted.insert(label.clone());
            route.new.insert(label);
        } else {
            route.known.insert(label);
        }
    }
    Ok(route)
}

/// Returns the unique IDs and names of `start` and of the roles that its sessions can reach in the
/// state of `call`. `inner` has every role that may admit another.
async fn reach(
    comparison: &mut Comparison<'_>,
    call: &Call<'_>,
    start: &Role,
    inner: &[Arc<Trust>],
) -> Result<BTreeMap<String, EntityName>, Unchecked> {
    let (entity, touched) = (&start.record.entity, comparison.touched);
    let mut found = BTreeMap::from([(entity.id.clone(), entity.name())]);
    let mut pending = vec![entity.id.clone()];
    while let Some(id) = pending.pop() {
        comparison
            .budget
            .spend(READ_COST + inner.len() / 64)
            .await?;
        let Some(subject) = member(call, &id)? else {
            continue;
        };
        let is_delegate = subject.could_have("sts:AssumeRole");
        for trust in inner {
            // `inner` describes the state after the change.
            if !trust.may_admit(&id, is_delegate) && !touched.roles.contains(&trust.role) {
                continue;
            }
            comparison.budget.spend(2).await?;
            if let Some(role) = call.core.records.role(&trust.role)?
                && !found.contains_key(&role.record.entity.id)
                && can_assume(call, &subject, &role)?
            {
                found.insert(role.record.entity.id.clone(), trust.role.clone());
                pending.push(role.record.entity.id.clone());
            }
        }
    }
    Ok(found)
}

/// Names another account, a service that acts for other accounts, or everybody.
pub(super) fn outsider_label(call: &Call<'_>, subject: &Subject, is_conditional: bool) -> String {
    let label = subject_label(call.caller.account, subject);
    match subject.kind {
        Kind::Everyone if is_conditional => format!("{label} who meets its conditions"),
        Kind::Service => format!("other accounts through {label}"),
        _ => label,
    }
}

impl Entrance {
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

    /// Returns the requests of `caller` that assume the role.
    fn access(&self, call: &Call<'_>, caller: &Subject) -> Result<Access, Failure> {
        let (role, trust, period) = (&self.role.record, &self.policy.compiled, from_now(call));
        with_assumption(call, caller, role, trust, |case, known| {
            let conditions = match Level::of(case, &[], period, known) {
                Level::Never => return Access::default(),
                Level::Conditional(_) => vec![open_conditions(case, period, known)],
                Level::Always => Vec::new(),
            };
            Access {
                is_possible: true,
                conditions: [conditions, Vec::new()],
            }
        })
    }
}
