//! The findings that follow from the access list of a key.

use std::collections::BTreeMap;

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;

use super::actions::Actions;
use super::directory::Directory;
use super::findings::{ADMINISTERS_AND_USES, Finding, OPEN_TO_ACCOUNTS, OPEN_TO_EVERYONE};
use super::model::{Access, short_name};
use super::subject::{Kind, Subject};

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
    list: &mut [(Subject, Access)],
    separable: Actions,
) -> Result<Vec<Finding>, Failure> {
    let (mut findings, mut outsiders) = (Vec::new(), Vec::new());
    let mut duties: BTreeMap<String, Duties> = BTreeMap::new();
    for (subject, access) in list {
        if subject.kind == Kind::Everyone {
            let conditions = access.conditions();
            findings.push(OPEN_TO_EVERYONE.with(format!(
                "The key policy allows principals of any account, subject to {conditions}."
            )));
            continue;
        }
        if subject.account != call.caller.account {
            outsiders.push(subject.name.clone());
            continue;
        }
        // Key users commonly manage the grants of AWS services, under a condition.
        let actions = ((access.uses | access.administer) & separable)
            - (access.conditional & Actions::GRANTS);
        if matches!(subject.kind, Kind::User | Kind::Role | Kind::Session) {
            let duties = duties.entry(subject.name.clone()).or_default();
            (duties.own, duties.certain) = (actions, actions - access.conditional);
        }
        if let Some(role) = subject.role_arn() {
            let trusted = directory.trusted_by(call, role).await?;
            for member in &trusted.members {
                duties.entry(member.clone()).or_default().assumed |= actions;
            }
            for outsider in &trusted.outsiders {
                outsiders.push(format!("{outsider}, if it can assume {}", short_name(role)));
            }
            access.assumable_by = [trusted.members, trusted.outsiders, trusted.providers]
                .into_iter()
                .flatten()
                .collect();
        }
    }
    let both = duties
        .iter()
        .filter_map(|(arn, duties)| Some(format!("{}{}", short_name(arn), duties.conflict()?)));
    findings.extend(OPEN_TO_ACCOUNTS.naming("Allowed from outside the account", outsiders));
    findings
        .extend(ADMINISTERS_AND_USES.naming("Can both administer and use the key", both.collect()));
    Ok(findings)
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
