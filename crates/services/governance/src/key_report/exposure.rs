//! The findings that follow from the access list of a resource.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_service_kms::actions::Actions;

use super::findings::{
    ADMINISTERS_AND_USES, Finding, OPEN_ROLE, OPEN_TO_ACCOUNTS, OPEN_TO_EVERYONE,
};
use super::model::{joined, short_name};
use crate::access::directory::Directory;
use crate::access::subject::Kind;
use crate::access::subjects::List;

/// The permissions that count for the separation of one principal's duties.
#[derive(Default)]
struct Duties {
    /// Its own permissions that no condition limits.
    certain: Actions,
    own: Actions,
    /// The permissions of the roles that it can assume.
    assumed: Actions,
}

/// Adds to each role who can assume it, and returns the findings. Duties are compared only among
/// the actions in `separable`.
pub(super) async fn assess(
    call: &Call<'_>,
    directory: &Directory,
    list: &mut List,
    separable: Actions,
) -> Result<Vec<Finding>, Failure> {
    let (mut findings, mut outsiders, mut roles) = (Vec::new(), Vec::new(), BTreeSet::new());
    let mut duties: BTreeMap<String, Duties> = BTreeMap::new();
    for access in &mut list.rows {
        let (subject, [allowed, conditional]) = (&access.subject, access.on_key);
        if subject.kind == Kind::Everyone {
            findings.push(OPEN_TO_EVERYONE.with(format!(
                "Its policy allows principals of any account, subject to {}.",
                joined(&access.depends_on)
            )));
            continue;
        } else if subject.account != call.caller.account {
            outsiders.push(subject.name.clone());
            continue;
        }
        // Key users commonly manage the grants of AWS services, under a condition.
        // Verifying a signature needs only the public key.
        let actions =
            (allowed & separable) - (conditional & Actions::GRANTS) - Actions::named("kms:Verify");
        if matches!(subject.kind, Kind::User | Kind::Role | Kind::Session) {
            let duties = duties.entry(subject.name.clone()).or_default();
            (duties.own, duties.certain) = (actions, actions - conditional);
        }
        if let Some(role) = subject.role_arn() {
            let trusted = directory.trusted_by(call, role).await?;
            for outsider in &trusted.outsiders {
                outsiders.push(format!("{outsider}, if it can assume {}", short_name(role)));
            }
            roles.extend(trusted.open_roles.iter().cloned());
            for member in &trusted.members {
                duties.entry(member.clone()).or_default().assumed |= actions;
            }
            access.assumable_by.extend(trusted.names());
        }
    }
    findings.extend(open_roles(roles));
    findings.extend(OPEN_TO_ACCOUNTS.naming("Allowed from outside the account", outsiders));
    let both = duties
        .iter()
        .filter_map(|(arn, duties)| Some(format!("{}{}", short_name(arn), duties.conflict()?)));
    findings
        .extend(ADMINISTERS_AND_USES.naming("Can both administer and use the key", both.collect()));
    let mut named = Vec::new();
    for (subject, allowed) in &list.unlisted {
        match (subject.kind, allowed.join(", ")) {
            _ if subject.account == call.caller.account => {}
            (Kind::Everyone, actions) => findings.push(OPEN_TO_EVERYONE.with(format!(
                "Its policy names principals of any account for {actions}."
            ))),
            (_, actions) => named.push(format!("{} for {actions}", subject.name)),
        }
    }
    findings.extend(OPEN_TO_ACCOUNTS.naming("A policy or grant names", named));
    Ok(findings)
}

/// Returns the finding about roles that admit strangers, if there are any.
pub(super) fn open_roles(descriptions: BTreeSet<String>) -> Option<Finding> {
    OPEN_ROLE.naming("A trust policy is too wide", Vec::from_iter(descriptions))
}

impl Duties {
    /// Returns the qualifier of the principal's name, if it has both duties.
    fn conflict(&self) -> Option<&'static str> {
        [
            (self.certain, ""),
            (self.own, " (conditionally)"),
            (self.own | self.assumed, " (by assuming roles)"),
        ]
        .into_iter()
        .find(|(actions, _)| {
            actions.intersects(Actions::USE) && actions.intersects(Actions::ADMINISTRATION)
        })
        .map(|(_, qualifier)| qualifier)
    }
}
