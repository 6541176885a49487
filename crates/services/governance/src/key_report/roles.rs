//! The roles that admit strangers, whatever their permissions are.

use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::{iam_arn, role_arn};
use strongroom_core::storage::records::RoleRecord;
use strongroom_core::threads::aside::aside;

use super::exposure;
use super::listing::After;
use super::model::{ResourceEntry, Section};
use super::page::Page;
use crate::access::directory::trusted_by_name;

/// Fills `page` with open roles, and returns the position of the remaining roles.
pub(super) async fn add(
    call: &Call<'_>,
    page: &mut Page<'_>,
    after: Option<&After>,
) -> Result<Option<After>, Failure> {
    let (account, partition) = (&call.caller.account, call.region.partition());
    if !page.may_list(
        call,
        "Trust policies",
        "iam:ListRoles",
        &iam_arn(partition, account, "role/"),
    )? {
        return Ok(None);
    }
    let mut after = after.and_then(After::cursor);
    loop {
        aside().await;
        let listed = call
            .core
            .records
            .list_entities::<RoleRecord>(account, after.as_ref(), 1)?;
        for role in listed.records {
            if let Some(finding) = exposure::open_roles(trusted_by_name(call, &role)?.open_roles) {
                let entry = ResourceEntry {
                    arn: role_arn(partition, &role.entity),
                    name: role.entity.name,
                    findings: vec![finding],
                    ..ResourceEntry::default()
                };
                page.add_resource(Section::OpenRoles, &entry);
            }
        }
        after = listed.next;
        if after.is_none() || page.is_full() {
            return Ok(after.as_ref().map(After::of));
        }
    }
}
