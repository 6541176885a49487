//! `strongroom upgrade`: shows the stored version, and finalizes an upgrade.

use std::io::Write;

use strongroom_admin::socket::{request, status_lines};
use strongroom_admin::upgrade::{UpgradeState, UpgradeStatus};

use crate::BoxError;
use crate::confirmation::Confirmation;
use crate::operator::Server;
use crate::output::Standard;
use crate::table::printable;

const CONFIRMATION: Confirmation = Confirmation {
    warning: "This cannot be undone: older programs will refuse the store and its later backups.",
    question: "Finalize?",
    declined: "the upgrade was not finalized",
    action: "finalize it",
};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Show the stored version and the next step
    Status {
        #[command(flatten)]
        server: Server,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Raise the stored version, which ends the option to roll back
    ///
    /// Every node must serve with the new program. Afterwards, older programs refuse the store and
    /// its later backups.
    Finalize {
        #[command(flatten)]
        server: Server,
        /// Finalize without asking
        #[arg(long)]
        yes: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let (status, json) = match &arguments.action {
        Action::Status { server, json } => (read(server)?, *json),
        Action::Finalize { server, yes, json } => (finalize(server, *yes)?, *json),
    };
    if json {
        return Ok(writeln!(
            Standard,
            "{}",
            serde_json::to_string_pretty(&status)?
        )?);
    }
    Ok(super::status::print(&status_lines::of_upgrade(&status))?)
}

fn read(server: &Server) -> Result<UpgradeStatus, BoxError> {
    let status = server.ask(request::Status {})?;
    if let Some(upgrade) = status.upgrade {
        return Ok(upgrade);
    }
    let reason = match status.store {
        None if status.state == "sealed" => {
            format!("the server is sealed; run `{}`", server.command("unseal"))
        }
        _ => format!(
            "the server cannot read its store; see `{}`",
            server.command("status")
        ),
    };
    Err(reason.into())
}

fn finalize(server: &Server, is_confirmed: bool) -> Result<UpgradeStatus, BoxError> {
    let before = read(server)?;
    match before.state {
        UpgradeState::Finalized => return Ok(before),
        // The leader checks this too, but only after the operator has confirmed.
        UpgradeState::Waiting => {
            let obstacles = printable(&before.next_step.unwrap_or_default());
            return Err(format!("nothing was changed: {obstacles}").into());
        }
        UpgradeState::Ready if is_confirmed => {}
        UpgradeState::Ready => CONFIRMATION.require()?,
    }
    let version = before.program_version;
    server.ask(request::FinalizeUpgrade { version })
}
