//! Finds the roles that outsiders can assume, directly or through other roles.
//!
//! An *outsider* is another account, everybody, or every user of a shared identity provider. The
//! callers of any other provider, such as the pods of a cluster, count only when an existing role
//! begins to admit more of them. Giving their role a permission is ordinary work.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strongroom_core::call::Call;
use strongroom_core::harm::reach::Unchecked;
use strongroom_core::identity::Role;
use strongroom_core::storage::repository::EntityName;
use strongroom_service_iam::harms::trusts::Trust;

use super::comparison::{Comparison, READ_COST, member};
use super::entrance::{Entrance, issuer_of};
use super::names::subject_label;
use crate::access::directory::can_assume;
use crate::access::subject::{Kind, Subject};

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

/// Returns the routes that the change can have affected, by the unique IDs of their roles.
pub(super) async fn find(
    comparison: &mut Comparison<'_>,
) -> Result<BTreeMap<String, Route>, Unchecked> {
    let (before, after) = (comparison.before.call, comparison.after.call);
    let (touched, records) = (comparison.touched, &after.core.records);
    let (mut entries, mut inner) = (Vec::new(), Vec::new());
    for trust in comparison.trusts().await? {
        let is_touched = touched.roles.contains(&trust.role);
        if is_touched || trust.may_admit_strangers() {
            entries.push(trust.role.clone());
        }
        if is_touched || trust.may_admit(ANY_ROLE, true) {
            inner.push(trust);
        }
    }
    let mut routes: BTreeMap<String, Route> = BTreeMap::new();
    for name in &entries {
        comparison.budget.spend(READ_COST).await?;
        let Some(role) = records.role(name)? else {
            continue;
        };
        if !touched.affects_any_role() && !touched.roles.contains(name) {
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
    let entrance = Entrance::both(comparison, role).await?;
    let mut callers = entrance.others(comparison).await?;
    callers
        .retain(|caller| caller.kind == Kind::Provider || caller.account != after.caller.account);
    let (public, former) = (entrance.after.public_provider(), entrance.before.as_ref());
    let mut route = Route::default();
    for caller in &callers {
        let access = entrance.after.access(after, caller, &|_| None)?;
        let earlier = former.map(|former| former.access(before, caller, &|_| None));
        let is_new = access.exceeds(&earlier.transpose()?.unwrap_or_default());
        let issuer = issuer_of(&caller.name);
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
