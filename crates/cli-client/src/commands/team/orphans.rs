//! Lists the permissions that a former owner shared, and offers to revoke them.

use std::io::{self, IsTerminal};

use strongroom_aws::strongroom::{
    AssetList, AssetReference, AssetType, ChangeAccessResponse, HeldPermission, HeldPermissionList,
    RevokeAccessRequest, Text,
};
use strongroom_base::input;

use super::{call, note, texts};
use crate::Failed;
use crate::confirmation::Confirmation;
use crate::customer::Customer;

const CONFIRMATION: Confirmation = Confirmation {
    warning: "Programs that use them will be denied.",
    question: "Revoke them too?",
    declined: "they were kept",
    action: "revoke them",
};

#[derive(clap::Args)]
pub(super) struct Orphans {
    /// Also revoke what they shared and no longer hold themselves, without asking
    #[arg(long)]
    revoke_shared: bool,
}

impl Orphans {
    /// Revokes them if the option or an answer at the terminal says so, and else prints the commands.
    /// Returns whether it has revoked any.
    pub(super) fn offer(
        &self,
        customer: &mut Customer,
        orphaned: Option<&HeldPermissionList>,
        may_ask: bool,
    ) -> Result<bool, Failed> {
        let Some(HeldPermissionList(orphaned)) = orphaned else {
            return Ok(false);
        };
        note(
            "These permissions stay in force, although the owner who shared them no longer holds them:",
        );
        for orphan in orphaned {
            note(&format!(
                "  {}: {orphan}, from {}",
                text(&orphan.holder),
                text(&orphan.given_by)
            ));
        }
        if self.revoke_shared
            || may_ask && io::stdin().is_terminal() && CONFIRMATION.require().is_ok()
        {
            orphaned
                .iter()
                .try_for_each(|orphan| revoke(customer, orphan))?;
            return Ok(true);
        }
        note("To revoke them, run:");
        for orphan in orphaned {
            note(&format!("  {}", command(orphan)?));
        }
        Ok(false)
    }
}

fn revoke(customer: &mut Customer, orphan: &HeldPermission) -> Result<(), Failed> {
    customer.go_to_region(&input::region(region(orphan))?)?;
    let request = RevokeAccessRequest {
        principal: text(&orphan.holder).into(),
        resources: AssetList(vec![AssetReference {
            kind: orphan.kind,
            name: name(orphan).into(),
            level: Some(orphan.level),
        }]),
        own_access_key: None,
        shared_by: Some(text(&orphan.shared_by).into()),
        narrowing: None,
        is_dry_run: None,
    };
    let response: ChangeAccessResponse = call(customer, "RevokeAccess", &request).map_err(|error| {
        format!("{error}\n  this and the later permissions were not revoked; `strongroom access --unused 90d` names them")
    })?;
    for removed in &response.removed.0 {
        note(&format!(
            "Removed from {}: {removed}",
            response.principal.as_str()
        ));
    }
    texts(&response.problems).for_each(note);
    Ok(())
}

fn command(orphan: &HeldPermission) -> Result<String, Failed> {
    Ok(format!(
        "strongroom revoke {} --{}={} --{} --shared-by {} --region {} --keep-others",
        shlex::try_quote(text(&orphan.holder))?,
        orphan.kind.as_str(),
        shlex::try_quote(name(orphan))?,
        orphan.level.as_str(),
        text(&orphan.shared_by),
        region(orphan)
    ))
}

/// An alias can move before the command runs.
fn name(orphan: &HeldPermission) -> &str {
    match orphan.kind {
        AssetType::Key => orphan.pattern.as_str(),
        AssetType::Secret | AssetType::Parameter => orphan.name.as_str(),
    }
}

fn region(orphan: &HeldPermission) -> &str {
    orphan
        .pattern
        .as_str()
        .split(':')
        .nth(3)
        .unwrap_or_default()
}

fn text(member: &Option<Text>) -> &str {
    member.as_ref().map_or("", Text::as_str)
}
