//! `user remove`, `group remove` and `role remove`.

mod left_behind;
mod sign_ins;

use std::collections::{BTreeMap, BTreeSet};

use strongroom_aws::strongroom::{
    EventOutcome, HolderType, RemovePrincipalRequest, RemovePrincipalResponse, ResourceUse, Switch,
    TextList, kind_and_name,
};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;

use super::shares::Shares;
use super::uses::Search;
use super::{call, note, say, texts};
use crate::api_client::{Api, ApiClient};
use crate::commands::audit::source;
use crate::confirmation::Confirmation;
use crate::input::identifier;
use crate::table::{printable, table};
use crate::{BoxError, output};

/// The beginnings of the actions after which a caller knows a value.
const DISCLOSURES: [&str; 11] = [
    "acm:ExportCertificate",
    "acm:ImportCertificate",
    "kmip:Get",
    "kmip:Register",
    "kms:ImportKeyMaterial",
    "secretsmanager:CreateSecret",
    "secretsmanager:GetSecretValue",
    "secretsmanager:PutSecretValue",
    "secretsmanager:UpdateSecret",
    "ssm:GetParameter",
    "ssm:PutParameter",
];

/// Printed with every list of values, so that a short one is no all-clear for anything else.
const EXAMINED: &str = "Only stored values were examined: secrets, parameters, KMIP keys, imported key material, and the \
    private keys that ACM exported or imported. The user may also know data keys and their pairs, S3 objects, HSM keys, and whatever they decrypted.";

/// The most Regions that are searched. A caller can make up any number of them.
const REGIONS_MAX: usize = 64;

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
            match kind == HolderType::User && error.to_string().starts_with("There is no user") {
                true => format!(
                    "{error}\n  for a person who signs in through an identity provider, pass --sso"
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
    let mut removed: RemovePrincipalResponse =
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
        HolderType::User => add_regions(&mut api_client, &mut removed)
            .and_then(|()| list_legacy(&mut api_client, &removed)),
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
    let mut removed: RemovePrincipalResponse = call(&mut api_client, "RemovePrincipal", &input)?;
    texts(&removed.notes).for_each(note);
    add_regions(&mut api_client, &mut removed)?;
    sign_ins::require_known(&mut api_client, &removed)?;
    say(&format!(
        "Ended the sessions of {name}. They can sign in again until the identity provider refuses them."
    ))?;
    list_legacy(&mut api_client, &removed)
}

/// Adds each Region in which the audit log has a call of the person, or says what is not searched.
fn add_regions(
    api_client: &mut ApiClient,
    removed: &mut RemovePrincipalResponse,
) -> Result<(), BoxError> {
    let search = Search {
        outcome: Some(EventOutcome::Success),
        start: UnixMillis(0),
        end: None,
        principal: Some(removed.id.as_str()),
        resource: None,
    };
    let remedy = format!(
        "Run `strongroom audit list --principal {} --region REGION`.",
        printable(removed.id.as_str())
    );
    let mut regions = BTreeSet::from_iter(texts(&removed.regions).map(str::to_owned));
    // The searches in each Region report the gaps of the log.
    match search
        .run_within(api_client, None, drop)
        .map(|coverage| coverage.regions)
    {
        Ok(found) => {
            let mut others = Vec::from_iter(found.difference(&regions).cloned()).into_iter();
            regions.extend(others.by_ref().take(REGIONS_MAX));
            if others.len() > 0 {
                let rest = Vec::from_iter(others).join(", ");
                say(&format!(
                    "The following lists omit the calls in {rest}. {remedy}"
                ))?;
            }
        }
        Err(cause) => {
            let known = Vec::from_iter(texts(&removed.regions)).join(", ");
            say(&format!(
                "The following lists cover only {known}: {cause}. {remedy}"
            ))?;
        }
    }
    removed.regions = TextList(regions.into_iter().map(Into::into).collect());
    Ok(())
}

/// Lists the values that a person knows, and the access that they gave.
fn list_legacy(
    api_client: &mut ApiClient,
    removed: &RemovePrincipalResponse,
) -> Result<(), BoxError> {
    let values = list_known_values(api_client, removed).map_err(|error| {
        format!("the user is removed, but the secrets to rotate are unknown: {error}")
    });
    let access = left_behind::list(api_client, removed).map_err(|error| {
        format!("the user is removed, but the access that they gave is unknown: {error}")
    });
    Ok(values.and(access)?)
}

fn list_known_values(
    api_client: &mut ApiClient,
    user: &RemovePrincipalResponse,
) -> Result<(), BoxError> {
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
        api_client.go_to_region(&strongroom_base::input::region(region)?)?;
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
        misdated.run(api_client, &mut add)?;
        for gap in search.run(api_client, &mut add)? {
            say(&format!("The list for {region} may be incomplete: {gap}"))?;
        }
    }
    say(EXAMINED)?;
    if known.is_empty() {
        return say("The audit log shows no such value that this user read or wrote.");
    }
    let rows = Vec::from_iter(known.iter().map(|((region, arn), time)| {
        let (kind, name) = match (kind_and_name(arn), arn.split_once(":object/")) {
            (Some((kind, name)), _) => (kind.as_str(), name),
            (None, Some((_, name))) => ("KMIP object", name),
            (None, None) if arn.contains(":acm:") => ("certificate", arn.as_str()),
            (None, None) => ("", arn.as_str()),
        };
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
