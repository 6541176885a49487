//! Unseals, accepts and resumes a restored server. Each step is skipped if it has happened.

use std::io;
use std::time::Duration;

use serde_json::json;
use strongroom_admin::socket::{StatusAnswer, request};
use strongroom_backup::Origin;
use strongroom_backup::journal::Doubt;
use strongroom_backup::takeover::Side;
use strongroom_base::{Env, Secret};
use strongroom_core::restriction::{Activity, Restriction};

use super::process::Process;
use super::{Arguments, Restored};
use crate::commands::resume::{self, comparison};
use crate::commands::unseal::{boxed, exchange_key, hsms};
use crate::confirmation::Confirmation;
use crate::findings::Findings;
use crate::operator::Server;
use crate::output::{self, Standard};
use crate::table::printable;
use crate::{BoxError, admin_env};

/// How long the first backup of the new history is waited for.
const BACKUP_WAIT_MAX: Duration = Duration::from_secs(30);

const DISCARD: Confirmation = Confirmation {
    warning: "These changes stay only in the former journal.",
    question: "Discard them?",
    declined: "the server stays on hold",
    action: "discard them",
};

pub(super) fn run(
    out: &mut Findings,
    arguments: &Arguments,
    process: &mut Process,
    Restored { secrets, doubts }: &mut Restored,
) -> Result<(), BoxError> {
    let server = &arguments.server;
    open_on_hold(server, process, secrets)?;
    admin_env::point_at(server);
    end_hold(out, arguments, doubts)?;
    if !process.is_temporary() {
        match out.is_json() {
            true => hsms::unseal(&mut io::stderr(), server, secrets)?,
            false => hsms::unseal(&mut Standard, server, secrets)?,
        }
    }
    report_health(out, server, process)
}

/// Unseals the server, and accepts its restored store.
pub(super) fn open_on_hold(
    server: &Server,
    process: &mut Process,
    secrets: &[Secret<Vec<u8>>],
) -> Result<(), BoxError> {
    if unseal(server, process, secrets)?.state == "unanchored" {
        let origin =
            Origin::read(&server.data()?)?.ok_or("the data folder does not name its backup")?;
        server.ask(request::GoBack {
            backup: origin.name(),
        })?;
    }
    Ok(())
}

fn unseal(
    server: &Server,
    process: &mut Process,
    secrets: &[Secret<Vec<u8>>],
) -> Result<StatusAnswer, BoxError> {
    let has_settled =
        |status: &StatusAnswer| !matches!(status.state.as_str(), "restarting" | "opening");
    let (mut status, mut refusal) = (process.wait_for(server, has_settled)?, None);
    for secret in secrets {
        if status.state == "sealed" {
            let sealed = boxed(&exchange_key(&status)?, secret)?;
            // A store that awaits its acceptance is reported as a refusal too.
            refusal = server.ask(request::Unseal { sealed }).err();
            status = process.wait_for(server, |status| refusal.is_some() || has_settled(status))?;
        }
    }
    match status.state.as_str() {
        "open" | "unanchored" => Ok(status),
        state => Err(refusal.unwrap_or_else(|| {
            format!("the server is {state}; see `{}`", server.command("status")).into()
        })),
    }
}

fn end_hold(
    out: &mut Findings,
    arguments: &Arguments,
    doubts: &mut Vec<String>,
) -> Result<(), BoxError> {
    let (server, keep) = (&arguments.server, arguments.keep);
    let (work, listed) = resume::ask(server, keep, true, None)?;
    if work.is_none() || listed.needs_settling {
        doubts.push(
            "the server had already been resumed, so its losses cannot be listed again; run \
             `strongroom backup recover --list`"
                .to_owned(),
        );
        return Ok(());
    }
    match out.is_json() {
        true => out.set("comparison", json!(listed)),
        false => comparison::show(&listed)?,
    }
    if let Some(refusal) = listed.refusal {
        return Err(format!(
            "{refusal}\n  instead of `resume`, you can add --keep to this command"
        )
        .into());
    }
    // They can be listed only now that the store is open.
    if !arguments.yes
        && listed
            .differences
            .iter()
            .any(|found| found.losses().is_some())
    {
        DISCARD.require()?;
    }
    // With --yes, nobody has agreed to that list, and the final one is reported below.
    let agreed_keys = (!arguments.yes).then_some(listed.lost_keys());
    let (work, applied) = resume::ask(server, keep, false, agreed_keys)?;
    if applied
        .differences
        .iter()
        .any(|found| found.kept == Some(Side::Journal))
    {
        doubts.retain(|doubt| *doubt != Doubt::NoJournal.to_string());
    }
    for warning in applied.warnings.iter().map(|warning| printable(warning)) {
        if !doubts.contains(&warning) {
            doubts.push(warning);
        }
    }
    if applied.lost_keys() > 0 {
        doubts.push("the listed keys and secrets were discarded".to_owned());
    }
    if out.is_json() {
        out.set("comparison", json!(applied));
        out.set("work", json!(work.unwrap_or_default()));
        return Ok(());
    }
    comparison::show_if_changed(&listed, &applied)?;
    Ok(resume::show(&work.unwrap_or_default())?)
}

/// Waits until the new history has a backup or a failure, and prints the health conditions.
fn report_health(
    out: &mut Findings,
    server: &Server,
    process: &mut Process,
) -> Result<(), BoxError> {
    let clock = Env::system().clock;
    let start = clock.monotonic();
    let status = process.wait_for(server, |status| {
        status
            .backup
            .as_ref()
            .is_none_or(|backup| backup.last.is_some())
            || status
                .conditions
                .iter()
                .any(|found| found.name == "backup_failed")
            || clock.monotonic().since(start) >= BACKUP_WAIT_MAX
    })?;
    if let Some(last) = status.backup.and_then(|backup| backup.last) {
        out.add("new backup", last.name)?;
    }
    out.set("conditions", json!(status.conditions));
    for found in &status.conditions {
        output::note(&format!(
            "strongroom: warning: {}: {}\n  {}",
            found.name,
            printable(&found.cause),
            printable(&found.next_step)
        ));
    }
    match status.restrictions.get(Activity::RunSchedules.name()) {
        Some(cause) if cause == Restriction::Unmigrated.name() => {
            Err("the server serves no calls until it has migrated its store".into())
        }
        Some(_) => Err(
            "the server is on hold again; stop any other server that writes to the target".into(),
        ),
        None => Ok(()),
    }
}
