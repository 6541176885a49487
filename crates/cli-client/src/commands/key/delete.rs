//! `strongroom key delete`. A check that could not run is never shown as an empty result.

use serde_json::{Value, json};
use strongroom_client::Service;

use super::recent_use::{self, NAMES_SHOWN_MAX, show};
use super::{Target, dependents, shown};
use crate::confirmation::Confirmation;
use crate::customer::{Asked, Customer};
use crate::json::{self, items, member, text};
use crate::table::printable;
use crate::{Failed, output};

const CONFIRMATION: Confirmation = Confirmation {
    warning: "The key stops working at once. After the waiting period, nothing that \
         depends on it can be recovered.",
    question: "Schedule its deletion?",
    declined: "the key was not changed",
    action: "schedule its deletion",
};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The waiting period, from 7 to 30 days, in which you can cancel the deletion
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u8).range(7..=30))]
    days: u8,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    target: Target,
}

pub(super) fn run(Arguments { days, yes, target }: &Arguments) -> Result<(), Failed> {
    let mut customer = target.open()?;
    let key = customer.describe_key(&target.key)?;
    let arn = text(&key, "Arn");
    if key.get("DeletionDate").is_some() {
        return Err(format!(
            "the key is already scheduled for deletion at {}",
            shown(member(&key, "DeletionDate"))
        )
        .into());
    }
    show("key", arn);
    show("aliases", &aliases(&mut customer, arn));
    show("description", text(&key, "Description"));
    let users = recent_use::report(&mut customer, arn);
    let found = dependents::find(&mut customer, arn);
    match &found {
        Ok(dependents) => show_dependents(dependents),
        Err(error) => show("dependents", &format!("could not be checked: {error}")),
    }
    if let Ok(dependents) = &found
        && (users == 0 || items(dependents, "Dependents").is_empty())
    {
        show("caution", &shown(member(dependents, "NotChecked")));
    }
    if !yes {
        CONFIRMATION.require()?;
    }
    customer.use_service(Service::KMS)?;
    let input = json!({ "KeyId": arn, "PendingWindowInDays": days });
    let scheduled = customer.call(&Asked::about("ScheduleKeyDeletion", arn), &input)?;
    let time = match scheduled.get("DeletionDate") {
        Some(date) => format!("at {}", shown(date)),
        None => format!("{days} days after its last replica"),
    };
    output::note(&format!(
        "The key will be deleted {time}. To keep it: strongroom key cancel-deletion {}",
        printable(arn)
    ));
    if target.json {
        json::print(&scheduled)?;
    }
    Ok(())
}

fn aliases(customer: &mut Customer, arn: &str) -> String {
    let input = json!({ "KeyId": arn });
    match customer.list_first(&Asked::of("ListAliases"), "Aliases", input, usize::MAX) {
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
}
