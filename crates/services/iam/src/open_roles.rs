//! Reports roles that trust every customer of a shared identity provider. IAM refuses such a trust
//! policy, but one that an earlier version accepted stays in force, as in AWS. Like AWS, it also
//! accepts one that trusts every account of a public issuer, such as Google.

use std::collections::HashMap;

use strongroom_base::command::quoted;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::records::RoleRecord;
use strongroom_core::storage::repository::views::{Changed, View};
use strongroom_core::storage::repository::{EntityName, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, Finding, OCCURRENCES_MAX};
use strongroom_policy::{Grammar, Policy, public_trust};
use strongroom_store::{Cursor, Table};

pub(crate) const JOB: &str = "the check of trust policies";

/// The open roles of all accounts.
#[derive(Default)]
struct OpenRoles(HashMap<EntityName, Finding>);

impl View for OpenRoles {
    type Scope = ();
    type Id = EntityName;
    type Record = RoleRecord;

    fn locate(changed: Changed<'_>) -> Option<((), EntityName)> {
        match changed {
            Changed::Role(name) => Some(((), name.clone())),
            Changed::Key(_) | Changed::Secret(_) | Changed::Member(..) => None,
        }
    }

    fn list(
        records: &Repository,
        (): &(),
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<RoleRecord>, Failure> {
        let page = records.list_readable(Table::Roles, &[], after, limit)?;
        Ok(page.without_versions())
    }

    fn read(
        records: &Repository,
        (): &(),
        name: &EntityName,
    ) -> Result<Option<RoleRecord>, Failure> {
        let role = skip_damage(records.role(name))?.flatten();
        Ok(role.map(|role| role.record.clone()))
    }

    fn insert(&mut self, role: RoleRecord) {
        if let Some(finding) = finding(&role) {
            self.0.insert(role.entity.name(), finding);
        }
    }

    fn remove(&mut self, name: &EntityName) {
        self.0.remove(name);
    }
}

/// Updates the condition `role_trust_open`.
pub(crate) async fn report(core: &Core) -> Result<(), Failure> {
    let roles = core.records.view::<OpenRoles>(&()).await?;
    let findings = roles.0.values().take(OCCURRENCES_MAX).cloned();
    core.health.post("open roles", findings);
    Ok(())
}

fn finding(role: &RoleRecord) -> Option<Finding> {
    // A policy that cannot be parsed admits nobody.
    let open = public_trust(&Policy::parse_stored(&role.trust, Grammar::Trust).ok()?)?;
    let (name, account) = (&role.entity.name, role.entity.account);
    let finding = Condition::RoleTrustOpen.found(
        format!(
            "the role {name} of account {account} allows every customer of {}",
            open.principal
        ),
        format!(
            "name your organization in a condition on {} with `aws iam update-assume-role-policy \
             --role-name {} --policy-document file://FILE`, or delete the role",
            open.keys.join(" or "),
            quoted(name)
        ),
    );
    Some(finding.in_account(account))
}

#[cfg(test)]
mod tests;
