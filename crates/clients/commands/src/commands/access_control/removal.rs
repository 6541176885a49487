//! `user remove`, `group remove` and `role remove`.

pub(super) mod left_behind;
mod sign_ins;

use strongroom_aws::strongroom::{
    HolderType, RemovePrincipalRequest, RemovePrincipalResponse, Switch,
};

use super::shares::Shares;
use super::{call, note, say, texts};
use crate::BoxError;
use crate::api_client::Api;
use crate::commands::audit::source;
use crate::confirmation::Confirmation;
use crate::input::identifier;
use left_behind::LeftBehind;

const CONFIRMATION: Confirmation = Confirmation {
    warning: "This ends all access through it at once. Adding the name again restores nothing.",
    question: "Remove it?",
    declined: "nothing was removed",
    action: "remove it",
};

const SIGN_OUT: Confirmation = Confirmation {
    warning: "This ends all sessions of the person at once. Disable them at the identity provider first, or they can sign in again.",
    question: "End the sessions?",
    declined: "no session was ended",
    action: "end them",
};

#[derive(clap::Args)]
#[group(skip)]
pub(super) struct Remove {
    /// Its name
    #[arg(value_parser = identifier)]
    name: String,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    shares: Shares,
    #[command(flatten)]
    api: Api,
}

pub(super) fn run(kind: HolderType, arguments: &Remove) -> Result<(), BoxError> {
    let mut api_client = source::open(&arguments.api, None)?;
    let name = arguments
        .name
        .strip_prefix(&format!("{}/", kind.as_str()))
        .unwrap_or(&arguments.name);
    if name.contains('/') {
        return Err(format!("expected the name of a {}, without a path", kind.as_str()).into());
    }
    let principal = format!("{}/{name}", kind.as_str());
    let mut input = RemovePrincipalRequest {
        principal: principal.as_str().into(),
        id: None,
        is_single_sign_on: None,
        shares: arguments.shares.choice(),
        is_dry_run: Some(Switch(true)),
    };
    let plan: RemovePrincipalResponse =
        call(&mut api_client, "RemovePrincipal", &input).map_err(|error| {
            match kind == HolderType::User && error.to_string().starts_with("There is no user")
        {
            true => format!(
                "{error}\n  for a person who signs in through an identity provider, pass --sso\n  \
                     for a user who is already removed, run: strongroom user left-behind {name}"
            )
            .into(),
            false => error,
        }
        })?;
    note(&format!(
        "{} holds{}",
        plan.arn.as_str(),
        if plan.holdings.0.is_empty() {
            " nothing."
        } else {
            ":"
        }
    ));
    texts(&plan.holdings).for_each(|holding| note(&format!("  {holding}")));
    arguments.shares.report(plan.settled.as_ref());
    arguments.shares.require_none(plan.orphaned.as_ref())?;
    if !arguments.yes {
        CONFIRMATION.require()?;
    }
    if kind == HolderType::User {
        note(&format!(
            "To see this user's calls later: strongroom audit list --principal {}",
            plan.id.as_str()
        ));
    }
    (input.id, input.is_dry_run) = (Some(plan.id.as_str().into()), None);
    let removed: RemovePrincipalResponse =
        call(&mut api_client, "RemovePrincipal", &input).map_err(|error| {
            format!("{error}\n  the removal may be incomplete, and role sessions may still work; run this command again")
        })?;
    texts(&removed.notes).for_each(note);
    // A note can say that some sessions stay valid.
    say(
        &match kind != HolderType::Group && removed.notes.0.is_empty() {
            true => format!("Removed {principal}, and ended its sessions."),
            false => format!("Removed {principal}."),
        },
    )?;
    let shared = arguments.shares.require_none(removed.orphaned.as_ref());
    let rest = match kind {
        HolderType::Group | HolderType::Role => Ok(()),
        HolderType::User => {
            let id = removed.id.as_str();
            LeftBehind::read(&mut api_client, name, Some((id, removed.created)))
                .map_err(|error| unlisted(&error, id))
                .and_then(|found| found.print())
        }
    };
    rest.and(shared)
}

/// Ends the sessions of a person who signs in through an identity provider.
pub(super) fn person(arguments: &Remove) -> Result<(), BoxError> {
    let (mut api_client, name) = (source::open(&arguments.api, None)?, arguments.name.as_str());
    if !arguments.yes {
        SIGN_OUT.require()?;
    }
    let input = RemovePrincipalRequest {
        principal: name.into(),
        id: None,
        is_single_sign_on: Some(Switch(true)),
        shares: arguments.shares.choice(),
        is_dry_run: None,
    };
    let removed: RemovePrincipalResponse = call(&mut api_client, "RemovePrincipal", &input)?;
    texts(&removed.notes).for_each(note);
    let found = LeftBehind::read(&mut api_client, name, None);
    let found = found.map_err(|error| unlisted(&error, name))?;
    sign_ins::require_known(&mut api_client, name, found.regions())?;
    say(&format!(
        "Ended the sessions of {name}. They can sign in again until the identity provider refuses them."
    ))?;
    found.print()
}

/// Explains that the lists are missing after a removal, and how to get them.
fn unlisted(error: &BoxError, principal: &str) -> BoxError {
    format!(
        "the access has ended, but the secrets to rotate are unknown: {error}\n  \
         to list them later: strongroom user left-behind {principal}"
    )
    .into()
}
