//! `strongroom resume`: lists the work that a restored server holds back, and ends the hold.

pub(super) mod comparison;

use std::io::{self, Write};

use serde_json::{Map, Value, json};
use strongroom_admin::resume::WorkGroup;
use strongroom_admin::socket::request;
use strongroom_backup::takeover::{Comparison, Side};

use super::unseal::hsms;
use crate::BoxError;
use crate::confirmation::Confirmation;
use crate::operator::Server;
use crate::output::{self, Standard};
use crate::table::printable;

const CONFIRMATION: Confirmation = Confirmation {
    warning: "Resume only if the original server is gone for good. A resumed test copy \
        changes the original's database passwords and destroys its token keys.",
    question: "Resume?",
    declined: "the server stays on hold",
    action: "resume it",
};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    server: Server,
    /// If the store and the backup journal differ, keep this side and discard the changes of the other
    #[arg(long, value_name = "SIDE")]
    keep: Option<Keep>,
    /// Only list the work that is waiting, and the differences from the journal
    #[arg(long, group = "decision")]
    dry_run: bool,
    /// Resume without asking
    #[arg(long, group = "decision")]
    yes: bool,
    /// Print JSON; requires --dry-run or --yes
    #[arg(long, requires = "decision")]
    json: bool,
}

#[derive(Clone, Copy, clap::ValueEnum)]
pub(super) enum Keep {
    Store,
    Journal,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let server = &arguments.server;
    if arguments.json {
        let (groups, comparison) = ask(server, arguments.keep, arguments.dry_run, None)?;
        let mut report = Map::from_iter([
            (
                "on_hold".to_owned(),
                json!(groups.is_some() && !comparison.needs_settling && !arguments.yes),
            ),
            ("work".to_owned(), json!(groups.unwrap_or_default())),
        ]);
        if comparison != Comparison::default() {
            report.insert("comparison".to_owned(), json!(comparison));
        }
        return Ok(writeln!(Standard, "{:#}", Value::Object(report))?);
    }
    let (groups, listed) = ask(server, arguments.keep, true, None)?;
    if groups.is_none() && listed.refusal.is_none() {
        return Ok(writeln!(
            Standard,
            "The server is not on hold. Nothing changed."
        )?);
    }
    comparison::show(&listed)?;
    if let Some(groups) = groups.as_ref().filter(|_| !arguments.yes) {
        show(groups)?;
    }
    if arguments.dry_run {
        if let Some(refusal) = &listed.refusal {
            writeln!(Standard, "It cannot be resumed as it is: {refusal}")?;
        }
        let state = if groups.is_some() && !listed.needs_settling {
            "The server stays on hold."
        } else {
            "Nothing changed."
        };
        return Ok(writeln!(Standard, "{state}")?);
    }
    if let Some(refusal) = listed.refusal {
        return Err(refusal.into());
    }
    if !arguments.yes {
        CONFIRMATION.require()?;
    }
    let (groups, applied) = ask(server, arguments.keep, false, Some(listed.lost_keys()))?;
    comparison::show_if_changed(&listed, &applied)?;
    let has_caught_up = applied
        .differences
        .iter()
        .any(|found| found.kept == Some(Side::Journal));
    if let Some(groups) = groups.filter(|_| arguments.yes || has_caught_up) {
        show(&groups)?;
    }
    writeln!(Standard, "The server is resumed.")?;
    if has_caught_up || arguments.keep.is_some() {
        hsms::report_sealed(server)?;
    }
    Ok(())
}

/// Describes the hold that follows a restore, on standard error: scripts read the other output.
pub(super) fn announce(server: &Server) {
    output::note(&format!(
        "The server is on hold: it serves calls, but makes no backups, deliveries, rotations or \
         deletions.\nUnless it is a test copy, run: {}",
        server.command("resume")
    ));
}

/// Describes the revocations that a server may lack whose state is that of `time`.
pub(super) fn what_to_repeat(time: &str) -> String {
    format!(
        "If anybody disabled a key, removed a user or otherwise ended access after {time}, repeat \
         that on this server: the former one could not copy it."
    )
}

/// Lists the held work, or resumes it, and compares the store with its journals.
pub(super) fn ask(
    server: &Server,
    keep: Option<Keep>,
    is_dry_run: bool,
    listed_keys: Option<usize>,
) -> Result<(Option<Vec<WorkGroup>>, Comparison), BoxError> {
    let side = keep.map(|keep| match keep {
        Keep::Store => Side::Store,
        Keep::Journal => Side::Journal,
    });
    let work = match side {
        Some(side) => server.ask(request::ResumeKeeping {
            side,
            is_dry_run,
            listed_keys,
        })?,
        None if is_dry_run => server.ask(request::ListHeldWork {})?,
        None => server.ask(request::Resume {})?,
    };
    Ok((work.groups, work.comparison))
}

pub(super) fn show(groups: &[WorkGroup]) -> io::Result<()> {
    if groups.is_empty() {
        return writeln!(Standard, "No deletion, rotation or delivery is waiting.");
    }
    for group in groups {
        writeln!(Standard, "{}:", group.effect)?;
        for item in &group.items {
            let date = item.date.as_ref().map(|date| format!("{date}  "));
            writeln!(
                Standard,
                "  {}{}",
                date.unwrap_or_default(),
                printable(&item.resource)
            )?;
        }
        if group.count > group.items.len() {
            writeln!(Standard, "  and {} more", group.count - group.items.len())?;
        }
    }
    Ok(())
}
