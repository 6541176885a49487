//! Unseals, accepts and resumes a restored server. Each step is skipped if it has happened.

use std::io::Write;
use std::time::Duration;

use strongroom_backup::Origin;
use strongroom_backup::takeover::Side;
use strongroom_base::{Env, Secret};
use strongroom_server::operators::admin::{Question, StatusAnswer};

use super::process::Process;
use crate::commands::resume::{self, comparison};
use crate::commands::unseal::{boxed, exchange_key, hsms};
use crate::confirmation::Confirmation;
use crate::operator::Server;
use crate::output::{self, Standard};
use crate::table::printable;
use crate::{Failed, admin_env};

/// How long the first backup of the new history is waited for.
const BACKUP_WAIT_MAX: Duration = Duration::from_secs(30);

const DISCARD: Confirmation = Confirmation {
    warning: "These changes stay only in the former journal.",
    question: "Discard them?",
    declined: "the server stays on hold",
    action: "discard them",
};

pub(super) fn run(
    server: &Server,
    process: &mut Process,
    secrets: &[Secret<Vec<u8>>],
    is_confirmed: bool,
) -> Result<(), Failed> {
    if unseal(server, process, secrets)?.state == "unanchored" {
        let origin =
            Origin::read(&server.data()?)?.ok_or("the data folder does not name its backup")?;
        server.ask(&Question::GoBack {
            backup: origin.name(),
        })?;
    }
    admin_env::point_at(server);
    end_hold(server, process, is_confirmed)?;
    if !process.is_temporary() {
        hsms::unseal(server, secrets)?;
    }
    report_health(server, process)
}

fn unseal(
    server: &Server,
    process: &mut Process,
    secrets: &[Secret<Vec<u8>>],
) -> Result<StatusAnswer, Failed> {
    let has_settled =
        |status: &StatusAnswer| !matches!(status.state.as_str(), "restarting" | "opening");
    let (mut status, mut refusal) = (process.wait_for(server, has_settled)?, None);
    for secret in secrets {
        if status.state == "sealed" {
            let sealed = boxed(&exchange_key(&status)?, secret)?;
            // A store that awaits its acceptance is reported as a refusal too.
            refusal = server.ask(&Question::Unseal { sealed }).err();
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

fn end_hold(server: &Server, process: &Process, is_confirmed: bool) -> Result<(), Failed> {
    let (Some(_), listed) = resume::ask(server, &Question::ListHeldWork)? else {
        return Ok(());
    };
    comparison::show(&listed)?;
    let explain = |refusal: String| match process.is_temporary() {
        true => format!(
            "{refusal}\n  before that, start the server with `{}`, and unseal it",
            server.command("serve")
        ),
        false => refusal,
    };
    if let Some(refusal) = listed.refusal {
        return Err(explain(refusal).into());
    }
    // They can be listed only now that the store is open.
    if !is_confirmed
        && listed
            .differences
            .iter()
            .any(|found| found.kept == Some(Side::Store))
    {
        DISCARD.require()?;
    }
    let (work, applied) =
        resume::ask(server, &Question::Resume).map_err(|error| explain(error.to_string()))?;
    comparison::show_if_changed(&listed, &applied)?;
    Ok(resume::show(&work.unwrap_or_default())?)
}

/// Waits until the new history has a backup or a failure, and prints the health conditions.
fn report_health(server: &Server, process: &mut Process) -> Result<(), Failed> {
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
                .flatten()
                .any(|found| found.name == "backup_failed")
            || clock.monotonic().since(start) >= BACKUP_WAIT_MAX
    })?;
    if let Some(last) = status.backup.and_then(|backup| backup.last) {
        writeln!(Standard, "Its first backup is {}.", last.name)?;
    }
    for found in status.conditions.iter().flatten() {
        output::note(&format!(
            "strongroom: warning: {}: {}\n  {}",
            found.name,
            printable(&found.cause),
            printable(&found.next_step)
        ));
    }
    Ok(())
}
