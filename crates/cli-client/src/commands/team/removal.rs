//! `user remove`, `group remove` and `role remove`.

mod left_behind;

use std::collections::BTreeMap;

use strongroom_aws::strongroom::{
    EventOutcome, HolderType, RemovePrincipalRequest, RemovePrincipalResponse, ResourceUse, Switch,
    kind_and_name,
};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;

use super::uses::Search;
use super::{call, note, say, texts};
use crate::commands::audit::source;
use crate::confirmation::Confirmation;
use crate::customer::{Api, Customer};
use crate::input::identifier;
use crate::table::table;
use crate::{Failed, output};

/// The beginnings of the actions after which a caller knows a value.
const DISCLOSURES: [&str; 6] = [
    "secretsmanager:CreateSecret",
    "secretsmanager:GetSecretValue",
    "secretsmanager:PutSecretValue",
    "secretsmanager:UpdateSecret",
    "ssm:GetParameter",
    "ssm:PutParameter",
];

const CONFIRMATION: Confirmation = Confirmation {
    warning: "This ends all access through it at once. Adding the name again restores nothing.",
    question: "Remove it?",
    declined: "nothing was removed",
    action: "remove it",
};

#[derive(clap::Args)]
pub(super) struct Remove {
    /// Its name
    #[arg(value_parser = identifier)]
    name: String,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    api: Api,
}

pub(super) fn run(kind: HolderType, arguments: &Remove) -> Result<(), Failed> {
    let mut customer = source::open(&arguments.api, None)?;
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
        is_dry_run: Some(Switch(true)),
    };
    let plan: RemovePrincipalResponse = call(&mut customer, "RemovePrincipal", &input)?;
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
        call(&mut customer, "RemovePrincipal", &input).map_err(|error| {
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
    match kind {
        HolderType::Group => Ok(()),
        HolderType::Role => say("Sessions of other roles that it has assumed stay valid."),
        HolderType::User => {
            let values = list_known_values(&mut customer, &removed).map_err(|error| {
                format!("the user is removed, but the secrets to rotate are unknown: {error}")
            });
            let access = left_behind::list(&mut customer, &removed).map_err(|error| {
                format!("the user is removed, but the access that they gave is unknown: {error}")
            });
            Ok(values.and(access)?)
        }
    }
}

fn list_known_values(
    customer: &mut Customer,
    user: &RemovePrincipalResponse,
) -> Result<(), Failed> {
    let search = Search {
        outcome: Some(EventOutcome::Success),
        start: user.created.0,
        end: None,
        principal: Some(user.id.as_str()),
        resource: None,
    };
    // If a clock was wrong, calls can be dated before the user's creation. The log need not reach
    // that far, so the gaps of this search mean nothing.
    let misdated = Search {
        start: UnixMillis(0),
        end: Some(user.created.0),
        ..search
    };
    let mut known = BTreeMap::new();
    for region in texts(&user.regions) {
        customer.go_to_region(&strongroom_base::input::region(region)?)?;
        let mut add = |used: ResourceUse| {
            let arn = used.resource.as_str();
            let is_value =
                arn != "*" && !arn.ends_with('/') && !arn.contains(":parameter/aws/reference/");
            if is_value
                && DISCLOSURES
                    .iter()
                    .any(|start| used.action.as_str().starts_with(start))
            {
                let last = known
                    .entry((region, used.resource.into_string()))
                    .or_insert(used.time.0);
                *last = used.time.0.max(*last);
            }
        };
        misdated.run(customer, &mut add)?;
        for gap in search.run(customer, &mut add)? {
            say(&format!("The list for {region} may be incomplete: {gap}"))?;
        }
    }
    if known.is_empty() {
        return say("The audit log shows no secret or parameter that this user read or wrote.");
    }
    let rows = Vec::from_iter(known.iter().map(|((region, arn), time)| {
        let (kind, name) =
            kind_and_name(arn).map_or(("", arn.as_str()), |(kind, name)| (kind.as_str(), name));
        [
            kind.to_owned(),
            name.to_owned(),
            (*region).to_owned(),
            iso8601(*time),
        ]
    }));
    say("Rotate these values, which the user has read or written:")?;
    Ok(output::print(&table(
        ["TYPE", "NAME", "REGION", "LAST TIME"],
        &rows,
    ))?)
}
