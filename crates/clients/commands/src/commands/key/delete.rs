//! `strongroom key delete`. A check that could not run is never shown as an empty result.

use serde_json::{Value, json};
use strongroom_http_client::Service;

use super::recent_use::{self, NAMES_SHOWN_MAX, show};
use super::{Target, dependents, shown};
use crate::api_client::{ApiClient, Asked};
use crate::confirmation::Confirmation;
use crate::json::{self, items, member, text};
use crate::table::printable;
use crate::{BoxError, output};

const CONFIRMATION: Confirmation = Confirmation {
    warning: "The key stops working at once. After the waiting period, nothing that \
         depends on it can be recovered.",
    question: "Schedule its deletion?",
    declined: "the key was not changed",
    action: "schedule its deletion",
};

const LOSS_CONFIRMATION: Confirmation = Confirmation {
    warning: "The key will be deleted even if data still needs it, and at once if its waiting \
         period has already ended. That data cannot be recovered.",
    question: "Destroy the key and its data?",
    declined: "the key was not changed",
    action: "destroy the key and its data",
};
const DAYS_DEFAULT: u8 = 30;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The waiting period, from 7 to 30 days, in which you can cancel the deletion [default: 30]
    #[arg(long, value_parser = clap::value_parser!(u8).range(7..=30))]
    days: Option<u8>,
    /// Delete the key even if data still needs it, which destroys that data
    #[arg(long)]
    confirm_loss: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    target: Target,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let Arguments {
        days,
        confirm_loss,
        yes,
        target,
    } = arguments;
    let mut api_client = target.open()?;
    let key = api_client.describe_key(&target.key)?;
    let arn = text(&key, "Arn");
    let is_pending = matches!(
        text(&key, "KeyState"),
        "PendingDeletion" | "PendingReplicaDeletion"
    );
    if is_pending && (!confirm_loss || days.is_some()) {
        return Err(format!(
            "the key is already scheduled for deletion {}\n  To delete it even if data still needs \
             it, pass --confirm-loss without --days.",
            deletion_time(&key)
        )
        .into());
    }
    show("key", arn);
    show("aliases", &aliases(&mut api_client, arn));
    show("description", text(&key, "Description"));
    let found = dependents::find(&mut api_client, arn);
    recent_use::report(&mut api_client, arn, found.as_ref().ok(), NAMES_SHOWN_MAX);
    match &found {
        Ok(dependents) => show_dependents(dependents),
        Err(error) => show("dependents", &format!("could not be checked: {error}")),
    }
    match (yes, confirm_loss) {
        (true, _) => {}
        (false, true) => LOSS_CONFIRMATION.require()?,
        (false, false) => CONFIRMATION.require()?,
    }
    let scheduled = match is_pending {
        true => key.clone(),
        false => {
            api_client.use_service(Service::KMS)?;
            let input =
                json!({ "KeyId": arn, "PendingWindowInDays": days.unwrap_or(DAYS_DEFAULT) });
            api_client.call(&Asked::about("ScheduleKeyDeletion", arn), &input)?
        }
    };
    let (time, shown_arn) = (deletion_time(&scheduled), printable(arn));
    // AWS, a development server and earlier versions hold no key, so only the server can tell.
    let is_held = found.is_ok_and(|found| found.get("IsHeld").is_some_and(|it| *it == true));
    let outcome = if *confirm_loss {
        send_confirmation(&mut api_client, arn).map_err(|error| {
            format!(
                "the key is scheduled for deletion {time}, but its loss is not confirmed: {error}"
            )
        })?;
        format!(
            "The key will be deleted {time}, or now if that time has passed, even if data still \
             needs it."
        )
    } else if is_held {
        format!(
            "The key is due for deletion {time}. It stays pending and unusable for as long as data \
             of this account needs it, unless you run `strongroom key delete {shown_arn} \
             --confirm-loss`."
        )
    } else {
        format!("The key will be deleted {time}.")
    };
    output::note(&format!(
        "{outcome} To keep it: strongroom key cancel-deletion {shown_arn}"
    ));
    if target.json {
        json::print(&scheduled)?;
    }
    Ok(())
}

fn send_confirmation(api_client: &mut ApiClient, arn: &str) -> Result<Value, BoxError> {
    api_client.switch_to(Service::STRONGROOM)?;
    api_client.call(&Asked::of("ConfirmKeyLoss"), &json!({ "KeyId": arn }))
}

/// Describes the date in a key's metadata, or in the response of ScheduleKeyDeletion.
fn deletion_time(key: &Value) -> String {
    let days = ["PendingWindowInDays", "PendingDeletionWindowInDays"]
        .into_iter()
        .find_map(|name| key.get(name));
    match (key.get("DeletionDate"), days) {
        (Some(date), _) => format!("at {}", shown(date)),
        (None, Some(days)) => format!("{days} days after its last replica"),
        (None, None) => "after its last replica".to_owned(),
    }
}

fn aliases(api_client: &mut ApiClient, arn: &str) -> String {
    let input = json!({ "KeyId": arn });
    match api_client.list_first(&Asked::of("ListAliases"), "Aliases", input, usize::MAX) {
        Ok(aliases) => {
            let names: Vec<&str> = aliases
                .iter()
                .map(|alias| text(alias, "AliasName"))
                .collect();
            names.join(", ")
        }
        Err(error) => format!("could not be checked: {error}"),
    }
}

fn show_dependents(response: &Value) {
    let (groups, gaps) = (
        items(response, "Dependents"),
        items(response, "IncompleteReasons"),
    );
    if groups.is_empty() && gaps.is_empty() {
        show("dependents", "none found");
    }
    for group in groups {
        show(
            "dependents",
            &format!(
                "{} ({}). {}",
                text(group, "Title"),
                member(group, "Count"),
                text(group, "Consequence")
            ),
        );
        let resources = items(group, "Resources");
        for resource in resources.iter().take(NAMES_SHOWN_MAX) {
            show(
                "",
                format!("  {}  {}", text(resource, "Name"), text(resource, "Note")).trim_end(),
            );
        }
        if resources.len() > NAMES_SHOWN_MAX {
            show("", "  and more");
        }
    }
    for gap in gaps {
        show("caution", &shown(gap));
    }
    show("caution", text(response, "NotChecked"));
}
