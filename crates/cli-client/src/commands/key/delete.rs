//! `strongroom key delete`. A check that could not run is never shown as an empty result.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde_json::{Value, json};
use strongroom_aws::time::iso8601;
use strongroom_client::Service;

use super::{Target, dependents, shown};
use crate::commands::team::uses::{Search, seconds_ago};
use crate::confirmation::Confirmation;
use crate::customer::{Asked, Customer};
use crate::json::{self, items, member, text};
use crate::table::printable;
use crate::{Failed, output};

const NAMES_SHOWN_MAX: usize = 10;
/// The period in which uses are shown.
const RECENT_DAYS: u32 = 90;
/// The beginnings of the operations that use a key, unlike those that manage it.
const USES: [&str; 10] = [
    "Decapsulate",
    "Decrypt",
    "Derive",
    "Encapsulate",
    "Encrypt",
    "Generate",
    "GetPublicKey",
    "ReEncrypt",
    "Sign",
    "Verify",
];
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
    show("last use", &last_use(&mut customer, arn));
    let found = dependents::find(&mut customer, arn);
    match &found {
        Ok(dependents) => show_dependents(dependents),
        Err(error) => show("dependents", &format!("could not be checked: {error}")),
    }
    let users = show_users(&mut customer, arn);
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

fn last_use(customer: &mut Customer, arn: &str) -> String {
    let usage = match customer.try_call("GetKeyLastUsage", &json!({ "KeyId": arn })) {
        Ok(usage) => usage,
        Err(error) => return format!("could not be checked: {error}"),
    };
    let last = member(&usage, "KeyLastUsage");
    match last.get("Timestamp") {
        Some(time) => format!("{} at {}", text(last, "Operation"), shown(time)),
        None => format!(
            "none recorded since {}",
            shown(member(&usage, "TrackingStartDate"))
        ),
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

/// Shows who has used the key lately, and so may have data under it. Returns their number.
fn show_users(customer: &mut Customer, arn: &str) -> usize {
    let search = Search {
        start: seconds_ago(RECENT_DAYS * 24 * 60 * 60),
        end: None,
        outcome: Some("success"),
        principal: None,
        resource: Some(arn),
    };
    let mut last_uses = BTreeMap::new();
    let searched = search.run(customer, |used| {
        let action = used.action.as_str().trim_start_matches("kms:");
        if used.resource.as_str() == arn && USES.iter().any(|verb| action.starts_with(verb)) {
            let this = (used.time.0, action.to_owned());
            let last = last_uses
                .entry(used.principal.as_str().to_owned())
                .or_insert_with(|| this.clone());
            *last = this.max(last.clone());
        }
    });
    let gaps = match searched {
        Ok(gaps) => gaps,
        Err(error) => {
            show("used by", &format!("could not be checked: {error}"));
            return 0;
        }
    };
    let mut users = Vec::from_iter(last_uses);
    users.sort_by_key(|(_, (time, _))| Reverse(*time));
    if users.is_empty() {
        show(
            "used by",
            &format!("no use found in the last {RECENT_DAYS} days"),
        );
    }
    for (principal, (time, action)) in users.iter().take(NAMES_SHOWN_MAX) {
        show(
            "used by",
            &format!("{principal}, last {action} at {}", iso8601(*time)),
        );
    }
    if users.len() > NAMES_SHOWN_MAX {
        show("", &format!("and {} more", users.len() - NAMES_SHOWN_MAX));
    }
    if users
        .iter()
        .any(|(principal, _)| principal.contains(":role/"))
    {
        show(
            "",
            &format!("for the people behind a role: strongroom audit list --key {arn}"),
        );
    }
    gaps.iter().for_each(|gap| show("", gap));
    users.len()
}

/// Uses standard error, like the question that follows.
fn show(title: &str, value: &str) {
    if !value.is_empty() {
        output::note(&format!("{title:<12}  {}", printable(value)));
    }
}
