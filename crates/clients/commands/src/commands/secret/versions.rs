//! `strongroom secret versions` and `rollback`.

use serde_json::{Value, json};

use super::Target;
use crate::commands::key::shown;
use crate::json::{self, items, member, text};
use crate::secrets::replacement::has_label;
use crate::secrets::{CURRENT, PLACEHOLDER, PREVIOUS};
use crate::table::table;
use crate::{BoxError, input, output};

#[derive(clap::Args)]
pub(super) struct Rollback {
    /// The version, from `strongroom secret versions`; defaults to the one that was current before
    #[arg(long, value_name = "ID", value_parser = input::identifier)]
    version_id: Option<String>,
    #[command(flatten)]
    target: Target,
}

pub(super) fn list(target: &Target) -> Result<(), BoxError> {
    let mut versions = target.open()?.versions(&target.name)?;
    versions.reverse();
    if target.json {
        return Ok(json::print(&versions.into())?);
    }
    let row = |version| {
        let mut labels: Vec<_> = items(version, "VersionStages")
            .iter()
            .filter_map(Value::as_str)
            .collect();
        if member(version, "NeverCurrent") == &Value::Bool(true) {
            labels.push("(never current)");
        }
        [
            text(version, "VersionId").to_owned(),
            shown(member(version, "CreatedDate")),
            labels.join(", "),
        ]
    };
    let rows: Vec<_> = versions.iter().map(row).collect();
    Ok(output::print(&table(
        ["VERSION", "CREATED", "LABELS"],
        &rows,
    ))?)
}

pub(super) fn roll_back(Rollback { version_id, target }: &Rollback) -> Result<(), BoxError> {
    let (name, mut secrets) = (&target.name, target.open()?);
    let versions = secrets.versions(name)?;
    let labelled = |label| {
        let found = versions.iter().find(|version| has_label(version, label));
        found.map(|version| text(version, "VersionId"))
    };
    let missing =
        || format!("{name} has no such earlier version; see `strongroom secret versions`");
    let wanted = version_id.as_deref().or(labelled(PREVIOUS));
    let (from, to) = labelled(CURRENT).zip(wanted).ok_or_else(missing)?;
    // A version whose key is disabled must not replace one that programs can read.
    secrets
        .find_version(name, Some(to))?
        .filter(|content| content.text() != Some(PLACEHOLDER))
        .ok_or_else(missing)?;
    let outcome = if from == to {
        format!("version {to} is already current")
    } else if secrets.move_label(name, CURRENT, from, Some(to))? {
        format!("version {to} is current; another rollback returns to {from}")
    } else {
        return Err(format!(
            "{name} has just changed, or is a replica, and was not rolled back; see \
             `strongroom secret versions`"
        )
        .into());
    };
    target.report(&json!({ "Name": name, "VersionId": to }), &outcome)
}
