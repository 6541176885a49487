//! The choice about the permissions that an owner shared, for the commands that end an ownership.

use strongroom_aws::strongroom::{HeldPermission, HeldPermissionList, SharesChoice, Switch, Text};

use super::note;
use crate::BoxError;
use crate::input::identifier;

#[derive(clap::Args)]
pub(super) struct Shares {
    /// If this ends an ownership, also revoke what the owner shared from it
    #[arg(long)]
    revoke_shared: bool,
    /// If this ends an ownership, hand what the owner shared from it to this other owner
    #[arg(long, value_name = "NAME", value_parser = identifier, conflicts_with = "revoke_shared")]
    hand_over_to: Option<String>,
}

impl Shares {
    pub(super) fn choice(&self) -> Option<SharesChoice> {
        (self.revoke_shared || self.hand_over_to.is_some()).then(|| SharesChoice {
            is_revoked: self.revoke_shared.then_some(Switch(true)),
            successor: self.hand_over_to.as_deref().map(Into::into),
        })
    }

    /// Lists the permissions that a change has settled.
    pub(super) fn report(&self, settled: Option<&HeldPermissionList>) {
        let heading = match &self.hand_over_to {
            Some(successor) => format!("Shared permissions that go to the owner {successor}:"),
            None => "Shared permissions that end too:".to_owned(),
        };
        list(&heading, settled);
    }

    /// Fails if a change leaves permissions without an owner. Only a dry run or an earlier server does.
    pub(super) fn require_none(
        &self,
        orphaned: Option<&HeldPermissionList>,
    ) -> Result<(), BoxError> {
        list("Shared permissions that lose their owner:", orphaned);
        match (orphaned, self.choice()) {
            (None, _) => Ok(()),
            (Some(_), None) => Err("pass --revoke-shared to revoke them too, or --hand-over-to NAME \
                                    to make another owner responsible for them"
                .into()),
            (Some(_), Some(_)) => Err("this server is too old to end them; revoke each with \
                                       `strongroom revoke`, as `strongroom access --unused 90d` names them"
                .into()),
        }
    }
}

fn list(heading: &str, permissions: Option<&HeldPermissionList>) {
    let Some(HeldPermissionList(permissions)) = permissions else {
        return;
    };
    note(heading);
    for held @ HeldPermission {
        holder, given_by, ..
    } in permissions
    {
        let [holder, owner] = [holder, given_by].map(|name| name.as_ref().map_or("", Text::as_str));
        note(&format!("  {holder}: {held}, from {owner}"));
    }
}
