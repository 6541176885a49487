//! The findings that follow from the access list of a key or secret.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_service_kms::actions::Actions;

use super::findings::{
    ADMINISTERS_AND_USES, Finding, OPEN_ROLE, OPEN_TO_ACCOUNTS, OPEN_TO_EVERYONE,
};
use super::model::{joined, short_name};
use crate::access::directory::{Directory, Trusted};
use crate::access::subject::{Kind, Subject};
use crate::access::subjects::Access;

/// Those outside the account who have access to a resource.
#[derive(Default)]
pub(super) struct Outsiders {
    everyone: Option<Finding>,
    named: Vec<String>,
    open_roles: BTreeSet<String>,
}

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
    let mut outsiders = Outsiders::default();
    let mut duties: BTreeMap<String, Duties> = BTreeMap::new();
    for (subject, access) in list {
        let trusted = outsiders
            .add(call, directory, subject, &access.depends_on)
            .await?;
        if subject.account != call.caller.account {
            continue;
        }
        // Key users commonly manage the grants of AWS services, under a condition.
        // Verifying a signature needs only the public key.
        let actions = ((access.uses | access.administer) & separable)
            - (access.conditional & Actions::GRANTS)
            - Actions::named("kms:Verify");
        if matches!(subject.kind, Kind::User | Kind::Role | Kind::Session) {
            let duties = duties.entry(subject.name.clone()).or_default();
            (duties.own, duties.certain) = (actions, actions - access.conditional);
        }
        for member in &trusted.members {
            duties.entry(member.clone()).or_default().assumed |= actions;
        }
        access.assumable_by.extend(trusted.names());
    }
    let both = duties
        .iter()
        .filter_map(|(arn, duties)| Some(format!("{}{}", short_name(arn), duties.conflict()?)));
    let mut findings = outsiders.findings();
    findings
        .extend(ADMINISTERS_AND_USES.naming("Can both administer and use the key", both.collect()));
    Ok(findings)
}

/// Returns the findings about outsiders who are not on the access list, but have other operations.
pub(super) fn other_actions(
    call: &Call<'_>,
    unlisted: Vec<(Subject, BTreeSet<String>)>,
) -> Vec<Finding> {
    let (mut findings, mut named) = (Vec::new(), Vec::new());
    for (subject, allowed) in unlisted {
        match (subject.kind, joined(&allowed).as_str()) {
            _ if subject.account == call.caller.account => {}
            (Kind::Everyone, actions) => findings.push(OPEN_TO_EVERYONE.with(format!(
                "Its policy names principals of any account for {actions}."
            ))),
            (_, actions) => named.push(format!("{} for {actions}", subject.name)),
        }
    }
    findings.extend(OPEN_TO_ACCOUNTS.naming("A policy or grant names", named));
    findings
}

/// Returns the finding about roles that admit strangers, if there are any.
pub(super) fn open_roles(descriptions: BTreeSet<String>) -> Option<Finding> {
    OPEN_ROLE.naming("A trust policy is too wide", Vec::from_iter(descriptions))
}

impl Outsiders {
    /// Considers a subject with access, and returns who can assume it if it is a role.
    pub(super) async fn add(
        &mut self,
        call: &Call<'_>,
        directory: &Directory,
        subject: &Subject,
        depends_on: &BTreeSet<String>,
    ) -> Result<Trusted, Failure> {
        if subject.kind == Kind::Everyone {
            self.everyone = Some(OPEN_TO_EVERYONE.with(format!(
                "Its policy allows principals of any account, subject to {}.",
                joined(depends_on)
            )));
        } else if subject.account != call.caller.account {
            self.named.push(subject.name.clone());
        } else if let Some(role) = subject.role_arn() {
            let trusted = directory.trusted_by(call, role).await?;
            for outsider in &trusted.outsiders {
                self.named
                    .push(format!("{outsider}, if it can assume {}", short_name(role)));
            }
            self.open_roles.extend(trusted.open_roles.iter().cloned());
            return Ok(trusted);
        }
        Ok(Trusted::default())
    }

    pub(super) fn findings(self) -> Vec<Finding> {
        let named = OPEN_TO_ACCOUNTS.naming("Allowed from outside the account", self.named);
        [self.everyone, open_roles(self.open_roles), named]
            .into_iter()
            .flatten()
            .collect()
    }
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
